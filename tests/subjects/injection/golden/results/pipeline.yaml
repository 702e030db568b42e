apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-env,vault-kubelet
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-containers: step
    pod.boostport.com/vault-init-container: vault-init
    pod.boostport.com/vault-literal-env: 'false'
    pod.boostport.com/vault-secret-env: app/KEY=secret/shop/deploy#key
  labels:
    pod.boostport.com/vault-approle: shop.db
    tekton.dev/taskRun: build
  name: web
spec:
  automountServiceAccountToken: false
  containers:
  - env:
    - name: KEY
      valueFrom:
        fileKeyRef:
          key: KEY
          optional: true
          path: app.env
          volumeName: vault-env
    - name: KEY
    - name: KEY
      valueFrom:
        fileKeyRef:
          key: KEY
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
    - secretRef:
        name: db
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
  - env:
    - name: VAULT_REFERENCE_0_1
      valueFrom:
        fileKeyRef:
          key: VAULT_REFERENCE_0_1
          optional: true
          path: step.env
          volumeName: vault-env
    - name: VAULT_REFERENCE_0_1
    - name: VAULT_REFERENCE_0_1
      valueFrom:
        fileKeyRef:
          key: VAULT_REFERENCE_0_1
          optional: true
          path: step.env
          volumeName: vault-env
    - name: TITLE
      value: Use $(VAULT_REFERENCE_0_1)
    - name: VAULT_NEEDS_KUBELET_1_35
      valueFrom:
        fileKeyRef:
          key: VAULT_NO_EMPTY_VALUE
          optional: true
          path: step.env
          volumeName: vault-env
    - name: VAULT_NEEDS_KUBELET_1_35
      valueFrom:
        fileKeyRef:
          key: VAULT_NEEDS_KUBELET_1_35
          optional: false
          path: step.env
          volumeName: vault-env
    - name: VAULT_NEEDS_KUBELET_1_35
      valueFrom:
        fileKeyRef:
          key: VAULT_NO_EMPTY_VALUE
          optional: true
          path: step.env
          volumeName: vault-env
    image: app
    imagePullPolicy: Always
    name: step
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
    - name: VAULT_ROLE_ID
      valueFrom:
        configMapKeyRef:
          key: shop.db
          name: kubernetes-vault-role-ids
    - name: CALL_AFTER
      value: 2s
    - name: SECRET_ENV
      value: |-
        app/KEY=secret/shop/deploy#key
        step/VAULT_REFERENCE_0_1=secret/shop/deploy#key # in TITLE
    - name: POD_OBJECTS
      value: "container app\nsecret/db required envFrom \nenv KEY\ncontainer step"
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: ADDED_VARIABLES
      value: app/KEY
    - name: DUPLICATE_VARIABLES
      value: first
    - name: DUPLICATE_VARIABLES
      value: $(DUPLICATE_VARIABLES),last
    - name: REVOKE_UNUSED_TOKEN
      value: 'true'
    - name: POD_TEXT_0
      value: |-
        step variable TITLE
        Use $$(VAULT_REFERENCE_0_1)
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
    - mountPath: /vault/env
      name: vault-env
    - mountPath: /vault/objects/secret/db
      name: vault-object-0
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
  - emptyDir:
      medium: Memory
      sizeLimit: 32Mi
    name: vault-env
  - emptyDir:
      medium: Memory
      sizeLimit: 1Mi
    name: vault-kubelet
  - name: vault-object-0
    secret:
      defaultMode: 292
      optional: true
      secretName: db
