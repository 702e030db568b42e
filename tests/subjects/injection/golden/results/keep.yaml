apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes: vault-secrets
    backup.velero.io/backup-volumes-excludes: vault-credentials
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-cpu: 100m
    pod.boostport.com/vault-credentials: token
    pod.boostport.com/vault-init-container: vault-init
    pod.boostport.com/vault-keep: 'true'
    pod.boostport.com/vault-memory: 32Mi
    pod.boostport.com/vault-refresh-interval: 30s
    pod.boostport.com/vault-run-as-user: '1000'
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
    - mountPath: /var/run/secrets/boostport.com
      name: vault-credentials
      readOnly: true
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
    - name: BARE_TOKEN
      value: 'true'
    - name: SECRET_REFRESH_INTERVAL
      value: 30s
    image: localhost/kubernetes-vault/init:golden
    imagePullPolicy: IfNotPresent
    name: vault-init
    resources:
      limits:
        cpu: 100m
        memory: 32Mi
      requests:
        cpu: 100m
        memory: 32Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      runAsUser: 1000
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
    - name: BARE_TOKEN
      value: 'true'
    - name: SECRET_REFRESH_INTERVAL
      value: 30s
    image: localhost/kubernetes-vault/init:golden
    imagePullPolicy: IfNotPresent
    name: vault-keep
    resources:
      limits:
        cpu: 100m
        memory: 32Mi
      requests:
        cpu: 100m
        memory: 32Mi
    restartPolicy: Always
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      runAsUser: 1000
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
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  serviceAccount: default
  serviceAccountName: default
  terminationGracePeriodSeconds: 600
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
          expirationSeconds: 3000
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
