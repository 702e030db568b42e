apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials
    pod.boostport.com/vault-login-container: vault-init
    pod.boostport.com/vault-role: web
  labels:
    pod.boostport.com/vault-role: web
  name: web
spec:
  automountServiceAccountToken: false
  containers:
  - image: app
    imagePullPolicy: Always
    name: app
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/boostport.com
      name: vault-credentials
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - env:
    - name: VAULT_AUTH_ROLE
      value: web
    - name: BARE_TOKEN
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
