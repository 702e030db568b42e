apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-credentials: wrapped-secret-id
    pod.boostport.com/vault-init-container: vault-init
  labels:
    pod.boostport.com/vault-approle: shop.db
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
  hostNetwork: true
  initContainers:
  - env:
    - name: VAULT_ROLE_ID
      valueFrom:
        configMapKeyRef:
          key: shop.db
          name: kubernetes-vault-role-ids
    - name: RETRIEVE_TOKEN
      value: 'false'
    - name: UNWRAP_SECRET
      value: 'false'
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
    - mountPath: /var/run/secrets/kubernetes-vault
      name: vault-identity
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
  - name: vault-identity
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken:
          audience: kubernetes-vault://golden/kubernetes-vault
          expirationSeconds: 600
          path: token
      - configMap:
          name: kubernetes-vault-ca
