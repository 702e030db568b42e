apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-env,vault-kubelet
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-escaped: app/ESCAPED
    pod.boostport.com/vault-init-container: vault-init
  labels:
    pod.boostport.com/vault-approle: shop.db
  name: web
spec:
  automountServiceAccountToken: false
  containers:
  - args:
    - --url=redis://:$(PASSWORD)@cache
    - --key=vault:secret/shop/db#key
    - --address=https://vault:8200/v1
    command:
    - /bin/sh
    - -ec
    - run $(PASSWORD)
    env:
    - name: VAULT_REFERENCE_1_1
      valueFrom:
        fileKeyRef:
          key: VAULT_REFERENCE_1_1
          optional: true
          path: app.env
          volumeName: vault-env
    - name: VAULT_REFERENCE_1_1
    - name: VAULT_REFERENCE_1_1
      valueFrom:
        fileKeyRef:
          key: VAULT_REFERENCE_1_1
          optional: true
          path: app.env
          volumeName: vault-env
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
    - name: URL
      value: postgres://app:$(VAULT_REFERENCE_1_1)@db/shop
    - name: NO_KEY
      value: a ${vault:secret/shop/db}
    - name: NO_BRACES
      value: app:vault:secret/shop/db#password@db
    - name: ESCAPED
      value: vault:secret/shop/db#password
    - name: IMAGE
      value: hashicorp/vault:1.19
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
    - name: VAULT_ROLE_ID
      valueFrom:
        configMapKeyRef:
          key: shop.db
          name: kubernetes-vault-role-ids
    - name: CALL_AFTER
      value: 2s
    - name: SECRET_ENV
      value: |-
        app/PASSWORD=secret/shop/db#password
        app/VAULT_REFERENCE_1_1=secret/shop/db#password # in URL
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: DUPLICATE_VARIABLES
      value: first
    - name: DUPLICATE_VARIABLES
      value: $(DUPLICATE_VARIABLES),last
    - name: REVOKE_UNUSED_TOKEN
      value: 'true'
    - name: POD_TEXT_0
      value: |-
        app variable URL
        postgres://app:$$(VAULT_REFERENCE_1_1)@db/shop
    - name: POD_TEXT_1
      value: |-
        app variable NO_KEY
        a $${vault:secret/shop/db}
    - name: POD_TEXT_2
      value: |-
        app variable ESCAPED
        vault::secret/shop/db#password
    - name: POD_TEXT_3
      value: |-
        app variable NO_BRACES
        app:vault:secret/shop/db#password@db
    - name: POD_TEXT_4
      value: |-
        app words
        /bin/sh
        -ec
        _
        --url=redis://:$$(PASSWORD)@cache
        --key=vault:secret/shop/db#key
        --address=https://vault:8200/v1
    - name: POD_TEXT_5
      value: |-
        app argument 2
        run $$(PASSWORD)
    - name: POD_TEXT_6
      value: |-
        app argument 3
        --url=redis://:$$(PASSWORD)@cache
    - name: POD_TEXT_7
      value: |-
        app argument 4
        --key=vault:secret/shop/db#key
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
