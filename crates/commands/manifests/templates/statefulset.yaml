{# deployment.yaml has the same pod, and replaces the blocks. #}
{% block workload %}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  # Three tolerate the loss of one. Two are no better than one, because only one of them votes.
  replicas: {{ replicas }}
  # All replicas start at once: none is ready before they have found each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
  serviceName: kubernetes-vault
{% endblock %}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kubernetes-vault
      annotations:
        # A new replica needs no old volume. With several replicas, the disruption budget protects the quorum.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: raft
    spec:
      {% block placement %}
      {% if has_tls %}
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
      {% else %}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            # On different nodes if there are enough, so that losing a node costs one replica.
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: kubernetes-vault
                topologyKey: kubernetes.io/hostname
              weight: 100
      {% endif %}
      {% endblock %}
      {# No user and group ids: OpenShift gives each namespace its own range, and rejects pods that name others. #}
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: kubernetes-vault
      # Time to finish pushes in progress (10 s) and to leave the cluster cleanly.
      terminationGracePeriodSeconds: 30
      containers:
        - name: kubernetes-vault
          image: {{ controller_image }}
          imagePullPolicy: IfNotPresent
          command: [kubernetes-vault]
          args: ["--config=/kubernetes-vault/kubernetes-vault.yml"]
          # `kubectl exec POD -- kubernetes-vault status` looks for the configuration here.
          workingDir: /kubernetes-vault
          env:
            # From the Secret that you create. The controller cannot read Secrets: the kubelet passes the values in.
            {% if not vault_addr %}
            - name: VAULT_ADDR
              valueFrom:
                secretKeyRef:
                  name: {{ secret }}
                  key: addr
            {% endif %}
            - name: VAULT_TOKEN
              valueFrom:
                secretKeyRef:
                  name: {{ secret }}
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
            {% if has_tls %}
            - name: tls
              mountPath: /tls
              readOnly: true
            {% endif %}
            {% if bindings %}
            {# A separate directory, because the kubelet never updates a subPath mount. #}
            - name: bindings
              mountPath: /etc/kubernetes-vault/bindings
              readOnly: true
            {% endif %}
      volumes:
        - name: config
          configMap:
            name: {{ config_map }}
        {% block storage_comment %}
        # Deleted with its pod: the other replicas have the same data. A cluster that has lost all of its storage starts
        # with an empty ledger, and no secret is lost. For persistent volumes, use volumeClaimTemplates, and set
        # fsGroup: 65532.
        {% endblock %}
        - name: raft
          emptyDir: {}
        {% if has_tls %}
        # vault-ca.crt: the CA that signed Vault's certificate.
        {% if profile == "external-ca" %}
        # metrics.crt, metrics.key, peer.crt and peer.key. ca.crt: the CA that signed these and Prometheus' certificate.
        {% endif %}
        - name: tls
          secret:
            secretName: {{ tls_secret }}
        {% endif %}
        {% if bindings %}
        - name: bindings
          configMap:
            name: {{ config_map ~ "-bindings" }}
            # Without it, the controller says what is missing, and exits.
            optional: true
        {% endif %}
