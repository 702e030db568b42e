# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kubernetes-vault
  namespace: kubernetes-vault
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  # Three tolerate the loss of one. Two are no better than one, because only one of them votes.
  replicas: 3
  # All replicas start at once: none is ready before they have found each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
  serviceName: kubernetes-vault
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kubernetes-vault
      annotations:
        # A new replica needs no old volume. With several replicas, the disruption budget protects the quorum.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: raft
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            # Never two on one node: losing a node then costs one replica, and the other two are a majority. This needs
            # as many nodes as replicas: a replica without a node stays pending.
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/name: kubernetes-vault
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        # Spread over zones, for the same reason. With one zone, or nodes without labels, this has no effect.
        - labelSelector:
            matchLabels:
              app.kubernetes.io/name: kubernetes-vault
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      # No pod that needs a secret starts while no controller runs, so the controller is scheduled first.
      priorityClassName: kubernetes-vault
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
            - name: tls
              mountPath: /tls
              readOnly: true
            - name: bindings
              mountPath: /etc/kubernetes-vault/bindings
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: kubernetes-vault
        # Deleted with its pod: the other replicas have the same data. A cluster that has lost all of its storage starts
        # with an empty ledger, and no secret is lost. For persistent volumes, use volumeClaimTemplates, and set
        # fsGroup: 65532.
        - name: raft
          emptyDir: {}
        # vault-ca.crt: the CA that signed Vault's certificate.
        - name: tls
          secret:
            secretName: kubernetes-vault-tls
        - name: bindings
          configMap:
            name: kubernetes-vault-bindings
            # Without it, the controller says what is missing, and exits.
            optional: true
