apiVersion: v1
kind: Pod
metadata:
  annotations:
    backup.velero.io/backup-volumes-excludes: vault-credentials,vault-env,vault-kubelet
    pod.boostport.com/vault-approle: shop.queue
    pod.boostport.com/vault-init-container: vault-init
    pod.boostport.com/vault-on-change: restart
    pod.boostport.com/vault-readiness: 'true'
  labels:
    pod.boostport.com/vault-approle: shop.queue
  name: queue-0
spec:
  containers:
  - env:
    - name: USER
      valueFrom:
        fileKeyRef:
          key: USER
          optional: true
          path: app.env
          volumeName: vault-env
    - name: USER
    - name: USER
      valueFrom:
        fileKeyRef:
          key: USER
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
    image: app:1
    imagePullPolicy: IfNotPresent
    name: app
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access
      readOnly: true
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
          key: shop.queue
          name: kubernetes-vault-role-ids
    - name: CALL_AFTER
      value: 2s
    - name: SECRET_ENV
      value: app/USER=database/creds/queue#username
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: DUPLICATE_VARIABLES
      value: first
    - name: DUPLICATE_VARIABLES
      value: $(DUPLICATE_VARIABLES),last
    - name: ON_CHANGE
      value: restart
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
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access
      readOnly: true
  - args:
    - keep
    env:
    - name: VAULT_ROLE_ID
      valueFrom:
        configMapKeyRef:
          key: shop.queue
          name: kubernetes-vault-role-ids
    - name: CALL_AFTER
      value: 2s
    - name: SECRET_ENV
      value: app/USER=database/creds/queue#username
    - name: SETTINGS_FROM_LABEL
      value: 'true'
    - name: DUPLICATE_VARIABLES
      value: first
    - name: DUPLICATE_VARIABLES
      value: $(DUPLICATE_VARIABLES),last
    - name: ON_CHANGE
      value: restart
    image: localhost/kubernetes-vault/init:golden
    imagePullPolicy: IfNotPresent
    name: vault-keep
    readinessProbe:
      exec:
        command:
        - /kubernetes-vault-init
        - ready
        - --follow-controller
      failureThreshold: 3
      periodSeconds: 5
      successThreshold: 1
      timeoutSeconds: 5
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
    - mountPath: /vault/env
      name: vault-env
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
    name: vault-env
  - emptyDir:
      medium: Memory
      sizeLimit: 1Mi
    name: vault-kubelet
