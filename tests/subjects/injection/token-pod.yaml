# The `spec` of a pod with only the label, as the API server stores it. Other fields of the `spec` do not change.
initContainers:
  - name: vault-init
    image: localhost/kubernetes-vault/init:VERSION
    imagePullPolicy: IfNotPresent
    env:
      - {name: VAULT_ROLE_ID, valueFrom: {configMapKeyRef: {name: kubernetes-vault-role-ids, key: shop.db}}}
      - {name: CALL_AFTER, value: 2s}
      - {name: BARE_TOKEN, value: "true"}
    resources:
      requests: {cpu: 10m, memory: 8Mi}
      limits: {cpu: 250m, memory: 64Mi}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      seccompProfile: {type: RuntimeDefault}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
      - {name: vault-credentials, mountPath: /var/run/secrets/boostport.com}
      - {name: vault-identity, mountPath: /var/run/secrets/kubernetes-vault, readOnly: true}
containers:
  - name: app
    image: app:1
    imagePullPolicy: IfNotPresent
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
      - {name: vault-credentials, mountPath: /var/run/secrets/boostport.com, readOnly: true}
volumes:
  - {name: vault-credentials, emptyDir: {medium: Memory, sizeLimit: 2Mi}}
  - name: vault-identity
    projected:
      defaultMode: 420
      sources:
        - serviceAccountToken:
            {audience: "kubernetes-vault://shared/kubernetes-vault", expirationSeconds: 600, path: token}
        - configMap: {name: kubernetes-vault-ca}
