{% set name = "sample-app" if mode == "token" else "sample-app-" ~ mode %}
{% if mode == "token" %}
# An application that gets a Vault token from the init container and reads a secret with it: see its log.
{% elif mode == "secret-id" %}
# An application that gets its secret_id from the init container, logs in with it, and reads a secret: see its log.
{% else %}
# An application that gets a wrapping token from the init container, unwraps its secret_id, logs in with it, and reads a
# secret: see its log. If another client has unwrapped it first, the application's login fails, so the theft is noticed.
{% endif %}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ name }}
  namespace: {{ namespace }}
  labels:
    app.kubernetes.io/name: {{ name }}
spec:
  replicas: 1
  # Once the rollout is complete, the log shows the secret.
  minReadySeconds: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ name }}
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
          image: {{ init_image }}
          imagePullPolicy: IfNotPresent
          env:
            # An identifier, not a secret: a login also needs a secret_id.
            - name: VAULT_ROLE_ID
              valueFrom:
                secretKeyRef:
                  name: {{ secret }}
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
            {% if vault_addr %}
            # Overrides the address in a push, so that no other client of port 50000 can send this pod to another Vault.
            - name: VAULT_ADDR
              value: {{ vault_addr }}
            {% endif %}
            {% if mode == "secret-id" %}
            # The application logs in by itself.
            - name: RETRIEVE_TOKEN
              value: "false"
            {% elif mode == "wrapped-secret-id" %}
            # The application unwraps its secret_id, and logs in, by itself.
            - name: RETRIEVE_TOKEN
              value: "false"
            - name: UNWRAP_SECRET
              value: "false"
            {% endif %}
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
            {% if controller_namespace %}
            - name: identity
              mountPath: /var/run/secrets/kubernetes-vault
              readOnly: true
            {% endif %}
      containers:
        - name: sample-app
          image: {{ sample_app_image }}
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
        {% if controller_namespace %}
        # With this, the pod and the controller authenticate each other. The audience names the controller's namespace
        # and Service. The controller writes the ConfigMap.
        - name: identity
          projected:
            sources:
              - serviceAccountToken:
                  audience: {{ "kubernetes-vault://" ~ controller_namespace ~ "/kubernetes-vault" }}
                  {# The minimum that Kubernetes allows. #}
                  expirationSeconds: 600
                  path: token
              - configMap:
                  name: kubernetes-vault-ca
        {% endif %}
