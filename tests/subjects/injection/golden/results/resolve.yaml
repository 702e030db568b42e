apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-env,config,vault-kubelet
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-init-container: vault-init
    pod.boostport.com/vault-resolve: secret/db, configmap/web
    pod.boostport.com/vault-unresolved-references: refuse
  labels:
    pod.boostport.com/vault-approle: shop.db
  name: web
spec:
  automountServiceAccountToken: false
  containers:
  - env:
    - name: PASSWORD
      valueFrom:
        secretKeyRef:
          key: password
          name: db
    - name: PASSWORD
      valueFrom:
        fileKeyRef:
          key: VAULT_KEY_0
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
    envFrom:
    - configMapRef:
        name: settings
      prefix: APP_
    image: app
    imagePullPolicy: Always
    name: app
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /etc/app.yaml
      name: config
      readOnly: true
      subPath: app.yaml
    - mountPath: /.vault-kubelet
      name: vault-kubelet
      readOnly: true
      subPathExpr: $(VAULT_NEEDS_KUBELET_1_35)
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
    - name: POD_NAME
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.name
    - name: POD_NAMESPACE
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.namespace
    - name: POD_IP
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIP
    - name: SECRET_RESOLVE
      value: secret/db,configmap/web
    - name: POD_OBJECTS
      value: |-
        configmap/web required volume config 288
        container app
        mount config app.yaml
        configmap/settings required envFrom APP_
        env PASSWORD
        secret/db required key 0 password
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: DUPLICATE_VARIABLES
      value: first
    - name: DUPLICATE_VARIABLES
      value: $(DUPLICATE_VARIABLES),last
    - name: REVOKE_UNUSED_TOKEN
      value: 'true'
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
      runAsGroup: 0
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
    - mountPath: /vault/env
      name: vault-env
    - mountPath: /vault/objects/configmap/web
      name: vault-object-0
      readOnly: true
    - mountPath: /vault/objects/configmap/settings
      name: vault-object-1
      readOnly: true
    - mountPath: /vault/objects/secret/db
      name: vault-object-2
      readOnly: true
    - mountPath: /vault/objects/copy/config
      name: config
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
      sizeLimit: 32Mi
    name: config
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
  - emptyDir:
      medium: Memory
      sizeLimit: 32Mi
    name: vault-env
  - emptyDir:
      medium: Memory
      sizeLimit: 1Mi
    name: vault-kubelet
  - configMap:
      defaultMode: 292
      name: web
      optional: false
    name: vault-object-0
  - configMap:
      defaultMode: 292
      name: settings
      optional: true
    name: vault-object-1
  - name: vault-object-2
    secret:
      defaultMode: 292
      optional: false
      secretName: db
