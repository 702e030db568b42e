apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-secrets
    pod.boostport.com/vault-login-container: vault-init
    pod.boostport.com/vault-role: web
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
    pod.boostport.com/vault-secrets-path: /run/secrets
  labels:
    pod.boostport.com/vault-role: web
  name: web
spec:
  containers:
  - image: app
    imagePullPolicy: Always
    name: app
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access
      readOnly: true
    - mountPath: /run/secrets
      name: vault-secrets
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - env:
    - name: VAULT_AUTH_ROLE
      value: web
    - name: SECRET_FILES
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.annotations['pod.boostport.com/vault-secret-files']
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: SECRETS_PATH_CONFLICT
      value: app
    - name: REVOKE_UNUSED_TOKEN
      value: 'true'
    - name: VAULT_ADDR
      value: https://vault.example
    - name: VAULT_AUTH_METHOD
      value: kubernetes
    - name: VAULT_AUTH_MOUNT
      value: kubernetes
    image: localhost/kubernetes-vault/init:golden
    imagePullPolicy: IfNotPresent
    name: vault-init
    resources:
      limits:
        cpu: 250m
        memory: 64Mi
      requests:
        cpu: 10m
        memory: 8Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      seccompProfile:
        type: RuntimeDefault
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/boostport.com
      name: vault-credentials
    - mountPath: /var/run/secrets/vault-login
      name: vault-login
      readOnly: true
    - mountPath: /vault/secrets
      name: vault-secrets
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access
      readOnly: true
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  serviceAccount: default
  serviceAccountName: default
  terminationGracePeriodSeconds: 30
  tolerations:
  - effect: NoExecute
    key: node.kubernetes.io/not-ready
    operator: Exists
    tolerationSeconds: 300
  - effect: NoExecute
    key: node.kubernetes.io/unreachable
    operator: Exists
    tolerationSeconds: 300
  volumes:
  - name: kube-api-access
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken:
          expirationSeconds: 3607
          path: token
      - configMap:
          items:
          - key: ca.crt
            path: ca.crt
          name: kube-root-ca.crt
      - downwardAPI:
          items:
          - fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
            path: namespace
  - emptyDir:
      medium: Memory
      sizeLimit: 2Mi
    name: vault-credentials
  - name: vault-login
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken:
          expirationSeconds: 31536000
          path: token
  - emptyDir:
      medium: Memory
      sizeLimit: 32Mi
    name: vault-secrets
