apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-env,vault-kubelet
    pod.boostport.com/vault-login-container: vault-init
    pod.boostport.com/vault-on-change: restart
    pod.boostport.com/vault-role: web
  labels:
    pod.boostport.com/vault-role: web
  name: web
spec:
  automountServiceAccountToken: false
  containers:
  - env:
    - name: PASSWORD
      valueFrom:
        fileKeyRef:
          key: PASSWORD
          optional: true
          path: app.env
          volumeName: vault-env
    - name: PASSWORD
    - name: PASSWORD
      valueFrom:
        fileKeyRef:
          key: PASSWORD
          optional: true
          path: app.env
          volumeName: vault-env
    - name: VAULT_NEEDS_KUBELET_1_35
      valueFrom:
        fileKeyRef:
          key: VAULT_NO_EMPTY_VALUE
          optional: true
          path: app.env
          volumeName: vault-env
    - name: VAULT_NEEDS_KUBELET_1_35
      valueFrom:
        fileKeyRef:
          key: VAULT_NEEDS_KUBELET_1_35
          optional: false
          path: app.env
          volumeName: vault-env
    - name: VAULT_NEEDS_KUBELET_1_35
      valueFrom:
        fileKeyRef:
          key: VAULT_NO_EMPTY_VALUE
          optional: true
          path: app.env
          volumeName: vault-env
    image: app
    imagePullPolicy: Always
    name: app
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /.vault-kubelet
      name: vault-kubelet
      readOnly: true
      subPathExpr: $(VAULT_NEEDS_KUBELET_1_35)
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - env:
    - name: VAULT_AUTH_ROLE
      value: web
    - name: SECRET_ENV
      value: app/PASSWORD=secret/shop/db#password
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: DUPLICATE_VARIABLES
      value: first
    - name: DUPLICATE_VARIABLES
      value: $(DUPLICATE_VARIABLES),last
    - name: ON_CHANGE
      value: restart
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
    - mountPath: /var/run/secrets/kubernetes-vault
      name: vault-identity
      readOnly: true
    - mountPath: /vault/env
      name: vault-env
  - args:
    - keep
    env:
    - name: VAULT_AUTH_ROLE
      value: web
    - name: SECRET_ENV
      value: app/PASSWORD=secret/shop/db#password
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: DUPLICATE_VARIABLES
      value: first
    - name: DUPLICATE_VARIABLES
      value: $(DUPLICATE_VARIABLES),last
    - name: ON_CHANGE
      value: restart
    - name: VAULT_ADDR
      value: https://vault.example
    - name: VAULT_AUTH_METHOD
      value: kubernetes
    - name: VAULT_AUTH_MOUNT
      value: kubernetes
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
    - mountPath: /var/run/secrets/vault-login
      name: vault-login
      readOnly: true
    - mountPath: /var/run/secrets/kubernetes-vault
      name: vault-identity
      readOnly: true
    - mountPath: /vault/env
      name: vault-env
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
      - downwardAPI:
          items:
          - fieldRef:
              apiVersion: v1
              fieldPath: metadata.annotations['pod.boostport.com/vault-refresh']
            path: refresh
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
          optional: true
  - emptyDir:
      medium: Memory
      sizeLimit: 32Mi
    name: vault-env
  - emptyDir:
      medium: Memory
      sizeLimit: 1Mi
    name: vault-kubelet
