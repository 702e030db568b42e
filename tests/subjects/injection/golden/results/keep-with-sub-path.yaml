apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-secrets
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-init-container: vault-init
    pod.boostport.com/vault-keep: 'true'
    pod.boostport.com/vault-secret-files: tls.crt=pki/issue/web?common_name=web#certificate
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
    - mountPath: /etc/tls.crt
      name: vault-secrets
      subPath: tls.crt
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
    - name: INIT_CONTAINERS
      value: migrate
    - name: POD_MOUNTS
      value: |-
        migrate:vault-secrets:
        proxy:vault-secrets:
        app:vault-secrets:tls.crt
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
    - name: INIT_CONTAINERS
      value: migrate
    - name: POD_MOUNTS
      value: |-
        migrate:vault-secrets:
        proxy:vault-secrets:
        app:vault-secrets:tls.crt
    image: localhost/kubernetes-vault/init:golden
    imagePullPolicy: IfNotPresent
    name: vault-keep
    resources:
      limits:
        cpu: 250m
        memory: 64Mi
      requests:
        cpu: 10m
        memory: 8Mi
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
  - image: app
    imagePullPolicy: Always
    name: migrate
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /vault/secrets
      name: vault-secrets
      readOnly: true
  - image: proxy
    imagePullPolicy: Always
    name: proxy
    resources: {}
    restartPolicy: Always
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /vault/secrets
      name: vault-secrets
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
