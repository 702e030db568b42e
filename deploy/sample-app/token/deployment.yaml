# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# An application that gets a Vault token from the init container and reads a secret with it: see its log.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sample-app
  namespace: default
  labels:
    app.kubernetes.io/name: sample-app
spec:
  replicas: 1
  # Once the rollout is complete, the log shows the secret.
  minReadySeconds: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: sample-app
  template:
    metadata:
      labels:
        app.kubernetes.io/name: sample-app
      # Which AppRole, and which of the init containers below waits for its secret_id.
      annotations:
        pod.boostport.com/vault-approle: sample-app
        pod.boostport.com/vault-init-container: install
    spec:
      # Neither container talks to the Kubernetes API.
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: install
          image: localhost/kubernetes-vault/init:0.11.0
          imagePullPolicy: IfNotPresent
          env:
            # An identifier, not a secret: a login also needs a secret_id.
            - name: VAULT_ROLE_ID
              valueFrom:
                secretKeyRef:
                  name: sample-app
                  key: role-id
            # With these three, a push for another pod is refused.
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
          ports:
            # The controller connects to this port. Block all other clients.
            - containerPort: 50000
          resources:
            # Any client that reaches the port can send 32 messages of 1 MiB. The container must not run out of memory.
            limits:
              memory: 64Mi
            requests:
              cpu: 10m
              memory: 8Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: credentials
              mountPath: /var/run/secrets/boostport.com
            - name: identity
              mountPath: /var/run/secrets/kubernetes-vault
              readOnly: true
      containers:
        - name: sample-app
          image: localhost/kubernetes-vault/sample-app:0.11.0
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 64Mi
            requests:
              cpu: 10m
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: credentials
              mountPath: /var/run/secrets/boostport.com
              readOnly: true
      volumes:
        # In memory, so that its content never reaches a disk.
        - name: credentials
          emptyDir:
            medium: Memory
            sizeLimit: 2Mi
        # With this, the pod and the controller authenticate each other. The audience names the controller's namespace
        # and Service. The controller writes the ConfigMap.
        - name: identity
          projected:
            sources:
              - serviceAccountToken:
                  audience: kubernetes-vault://kubernetes-vault/kubernetes-vault
                  expirationSeconds: 600
                  path: token
              - configMap:
                  name: kubernetes-vault-ca
