# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kubernetes-vault
  namespace: team-a
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
  # The old replica stops first. Otherwise the new one would wait to form a cluster with it.
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kubernetes-vault
      annotations:
        # A new replica needs no old volume. With several replicas, the disruption budget protects the quorum.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: raft
    spec:
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: kubernetes-vault
      # Time to finish pushes in progress (10 s) and to leave the cluster cleanly.
      terminationGracePeriodSeconds: 30
      containers:
        - name: kubernetes-vault
          image: localhost/kubernetes-vault/controller:0.11.0
          imagePullPolicy: IfNotPresent
          command: [kubernetes-vault]
          args: ["--config=/kubernetes-vault/kubernetes-vault.yml"]
          # `kubectl exec POD -- kubernetes-vault status` looks for the configuration here.
          workingDir: /kubernetes-vault
          env:
            # From the Secret that you create. The controller cannot read Secrets: the kubelet passes the values in.
            - name: VAULT_ADDR
              valueFrom:
                secretKeyRef:
                  name: kubernetes-vault
                  key: addr
            - name: VAULT_TOKEN
              valueFrom:
                secretKeyRef:
                  name: kubernetes-vault
                  key: token
            # Tells the controller which of the Service's pods it is.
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
            # For its metrics certificate, if Vault's PKI issues one.
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: metrics
              containerPort: 9090
            - name: health
              containerPort: 8080
            - name: gossip
              containerPort: 45678
            - name: raft
              containerPort: 45679
          # About 30 MiB, plus 4 KiB per starting pod: docs/benchmarks.md. No CPU limit: throttling delays heartbeats.
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
          livenessProbe:
            httpGet:
              path: /livez
              port: 8080
            periodSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: 8080
            periodSeconds: 5
          # It needs no privileges, and writes to raftDir only.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          startupProbe:
            # A first start may wait for the API server, and for Vault to issue a certificate.
            failureThreshold: 300
            httpGet:
              path: /startupz
              port: 8080
            periodSeconds: 1
          # If it exits with an error, `kubectl describe pod` shows the end of its log.
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: config
              mountPath: /kubernetes-vault
              readOnly: true
            - name: raft
              mountPath: /var/lib/kubernetes-vault
      volumes:
        - name: config
          configMap:
            name: kubernetes-vault
        # raftDir: the ledger of deliveries survives a restart of the container.
        - name: raft
          emptyDir: {}
