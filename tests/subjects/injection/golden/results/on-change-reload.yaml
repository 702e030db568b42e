apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-secrets
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-init-container: vault-init
    pod.boostport.com/vault-on-change: http://127.0.0.1:9090/-/reload
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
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
    - mountPath: /vault/secrets
      name: vault-secrets
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - env:
    - name: VAULT_ROLE_ID
      valueFrom:
        configMapKeyRef:
          key: shop.db
          name: kubernetes-vault-role-ids
    - name: CALL_AFTER
      value: 2s
    - name: SECRET_FILES
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.annotations['pod.boostport.com/vault-secret-files']
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: ON_CHANGE
      value: http://127.0.0.1:9090/-/reload
    image: localhost/kubernetes-vault/init:golden
    imagePullPolicy: IfNotPresent
    name: vault-init
    resources: {}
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
    - mountPath: /vault/secrets
      name: vault-secrets
  - args:
    - keep
    env:
    - name: VAULT_ROLE_ID
      valueFrom:
        configMapKeyRef:
          key: shop.db
          name: kubernetes-vault-role-ids
    - name: CALL_AFTER
      value: 2s
    - name: SECRET_FILES
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.annotations['pod.boostport.com/vault-secret-files']
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: ON_CHANGE
      value: http://127.0.0.1:9090/-/reload
    image: localhost/kubernetes-vault/init:golden
    imagePullPolicy: IfNotPresent
    name: vault-keep
    resources: {}
    restartPolicy: Always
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
    - mountPath: /vault/secrets
      name: vault-secrets
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  resources:
    limits:
      cpu: '1'
      memory: 256Mi
    requests:
      cpu: '1'
      memory: 256Mi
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
      - downwardAPI:
          items:
          - fieldRef:
              apiVersion: v1
              fieldPath: metadata.annotations['pod.boostport.com/vault-refresh']
            path: refresh
  - emptyDir:
      medium: Memory
      sizeLimit: 32Mi
    name: vault-secrets
