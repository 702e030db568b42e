# What each labelled pod gets. Change the audience and the name of the CA's ConfigMap if the controller has another
# namespace or name.
- op: add
  path: /init
  value:
    name: vault-init
    image: localhost/kubernetes-vault/init:0.11.0
    imagePullPolicy: IfNotPresent
    env:
      - name: VAULT_ROLE_ID
        valueFrom: {configMapKeyRef: {name: kubernetes-vault-role-ids}}
    resources:
      requests: {cpu: 10m, memory: 8Mi}
      limits: {cpu: 250m, memory: 64Mi}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      seccompProfile: {type: RuntimeDefault}
    volumeMounts:
      - {name: vault-credentials, mountPath: /var/run/secrets/boostport.com}
      - {name: vault-identity, mountPath: /var/run/secrets/kubernetes-vault, readOnly: true}
- op: add
  path: /pod/spec/volumes/-
  value: {name: vault-credentials, emptyDir: {medium: Memory, sizeLimit: 2Mi}}
- op: add
  path: /pod/spec/volumes/-
  value:
    name: vault-identity
    projected:
      sources:
        - serviceAccountToken:
            audience: kubernetes-vault://kubernetes-vault/kubernetes-vault
            expirationSeconds: 600
            path: token
        - configMap: {name: kubernetes-vault-ca}
