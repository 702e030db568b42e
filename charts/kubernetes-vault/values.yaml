# What is set up in Vault. `kubernetes-vault init` writes it, with more keys: docs/installation-file.md.
installation:
  # The controller then uses the mounts NAME, NAME-jwt and NAME-pki, logs in with its service account, and gives each
  # namespace only its own AppRoles. Without a name, it uses a static token, or what `config` says.
  name: ""
  # The mount of the KV store, such as `secret`. With either login, it replaces ~ in a reference such as
  # vault:~/shop/web#password. If empty, a pod with such a reference is refused: docs/several-clusters.md.
  store: ""

# The pods to serve: a namespace, or "~" and a regular expression, such as "~^team-". If empty, all namespaces. Required
# for a controller without installation.name.
watchNamespace: ""

vault:
  # Vault's address, as pods reach it. If empty, the `addr` key of the Secret.
  addr: ""
  # The Secret with the keys `addr` and `token`. No value takes a token, because Helm stores values in the cluster.
  existingSecret: kubernetes-vault
  # The names of these two keys in the Secret.
  secretKeys:
    addr: addr
    token: token
  # The CA certificate that verifies Vault: --set-file vault.caCert=ca.crt. If empty, the public CAs.
  caCert: ""
  # `classical` turns off the post-quantum key exchange with Vault, for the controller, the pods and the watcher. Set it
  # only behind a firewall that drops a long TLS hello: docs/vault.md.
  keyExchange: post-quantum
  # Vault's PKI. It replaces the mount `pki` in config.raft.tls and config.prometheus.tls. If empty, that of `installation`.
  pkiMount: ""

# Which pods may have which AppRoles: docs/bindings.md. Changes apply without a restart. A map by name, which applies in
# the order of its names: Helm merges the maps of several values files, and `null` removes an entry. A list also works,
# but replaces the bindings of all earlier files. A pattern in watchNamespace needs at least one binding.
bindings:
  # With installation.name, a pod must prove its identity, and gets only the AppRoles of its own namespace: shop may have
  # shop.web. Your keys replace those of that binding.
  namespaces: {}

# The ConfigMap with the controller's CA, which the controller writes into the pods' namespaces.
caConfigMap:
  labels: {}

# Opens port 45680, at which running pods ask for another secret_id: docs/sidecar.md.
calls:
  enabled: true

# The service mesh of this release's namespace: istio, istio-ambient or linkerd. Leave it empty if only applications are
# in a mesh, unless that is Istio with REGISTRY_ONLY. Your podAnnotations and podLabels win over those that it sets:
# docs/service-mesh.md.
mesh: ""

# Lets the controller restart the workloads that have vault-on-change: restart. An admission policy limits it to one
# annotation. Needs Kubernetes 1.30: docs/rotation.md.
restarts:
  enabled: false
  # A pod that is not ready, and that no rollout would replace, restarts its containers after a change. The pods of these
  # workloads then run only on nodes of Kubernetes 1.36 or later.
  inPlace: false
  # The number of rollouts at the same time, up to 100. With 0, there is no limit.
  inFlight: 0
  # The least time between two restarts of one workload, such as 10m. If empty: five quick restarts, then one a minute.
  interval: ""
  # Also restarts Argo Rollouts. Their controller evicts a pod before it starts the next.
  rollouts: false

# A Deployment that compares the pods with Vault, and serves the result as metrics. It reads no value: docs/watcher.md.
watcher:
  enabled: false
  # Required: a list of names, or "*". The watcher may read the logs of all pods there.
  namespaces: []
  # Tells each sidecar of a change within seconds. An admission policy limits the watcher to one annotation.
  refresh: false
  # Refreshes only the pods with these labels, such as "tier!=database".
  refreshSelector: ""
  # How often it asks Vault for each path of those pods, up to 60. Each request is in its audit log: docs/vault.md#size-vault.
  # With `auto`, that is from once a minute to every 3 s, by the number of pods that share the path.
  refreshIntervalSeconds: 5
  # Its login with its service account. `kubernetes-vault apply` creates the role.
  vault:
    # Vault's JWT auth or Kubernetes auth. If empty, that of the controller or of the installation.
    mount: ""
    role: kubernetes-vault-watcher
    audience: kubernetes-vault-login
    requestsPerSecond: 20
  # More variables, such as [{name: VAULT_NAMESPACE, value: platform}].
  env: []
  podAnnotations: {}
  resources:
    requests:
      cpu: 20m
      memory: 64Mi
    limits:
      memory: 512Mi

# false installs no controller: only the policies of serviceAccountLogin, and the watcher.
controller:
  enabled: true

# Admission policies for the label pod.boostport.com/vault-role, whose pods log in to Vault with their service account:
# docs/service-account-login.md. They also use vault.addr, vault.caCert, and the values for containers in `injection`.
serviceAccountLogin:
  # For your own roles in Vault. For those of the installation, set installation.serviceAccountLogin instead, which gives
  # `mount` and `audience`.
  enabled: false
  # false leaves out the MutatingAdmissionPolicy, for a cluster without that API.
  injection: true
  # The path of Vault's Kubernetes auth or JWT auth.
  mount: kubernetes
  # The type of that mount: kubernetes or jwt. Required, unless the path is `jwt`. For Kubernetes auth, the token
  # for the login lasts a year, or until its pod is deleted, because OpenBao checks it again at each renewal.
  method: ""
  # Of the token for the login: the `audience` of your roles. If empty, that of the API server.
  audience: ""
  # A ConfigMap in each pod's namespace with Vault's CA, instead of vault.caCert. Running pods follow its changes.
  caConfigMap:
    name: ""
    key: ca.crt
  # States that each role that these pods can use has an audience. Only then do they get a token for the controller,
  # for restarts and Events: a role without an audience would accept that token.
  rolesHaveAudience: false

# Admission policies that add the init container to each pod with the label pod.boostport.com/vault-approle:
# docs/annotations.md.
injection:
  # Installs the MutatingAdmissionPolicy, if there is a controller. Needs Kubernetes 1.36, or 1.34 with its feature gate.
  enabled: true
  validation:
    # Installs the ValidatingAdmissionPolicies, which refuse a pod or workload that cannot work. Turn them off only before
    # Kubernetes 1.30, or if you may install nothing outside of one namespace. That for pods stays after `helm uninstall`.
    enabled: true
  # If a labelled pod reads a vault: reference from a Secret or ConfigMap that it has not named in vault-resolve:
  # `refuse` keeps the pod from starting, and `ignore` does not look. docs/references.md
  unresolvedReferences: refuse
  # If a new workload has a vault: reference in a variable and lacks the label, or a Secret from Helm has one and lacks our
  # mark: `refuse`, or `ignore` while bank-vaults resolves such references without annotations. docs/annotations.md
  missingLabel: refuse
  # The labels that another installation serves in the same namespaces, such as [vault-role]. A workload with such a
  # label is then not refused because its login is off.
  loginsOfOthers: []
  # The init container's image. The keys are those of `image`.
  image:
    repository: localhost/kubernetes-vault/init
    tag: ""
    digest: ""
    pullPolicy: IfNotPresent
  # Added to each labelled pod. These Secrets must exist in the pod's namespace.
  imagePullSecrets: []
  # The ConfigMap in the pod's namespace that has the role_id of each AppRole, with the AppRole's name as key.
  roleIdConfigMap: kubernetes-vault-role-ids
  # Of the added containers. Any client that reaches the init container's port can send 32 messages of 1 MiB.
  # A ResourceQuota may require the CPU limit.
  resources:
    requests:
      cpu: 10m
      memory: 8Mi
    limits:
      cpu: 250m
      memory: 64Mi
  # Added to the securityContext of these containers, such as {runAsGroup: 65532, capabilities: {drop: [ALL, NET_RAW]}}.
  # The user and group that a pod names, or that its files need, win: docs/annotations.md.
  securityContext: {}
  # More variables for the added containers, such as [{name: VAULT_ADDR, value: "https://vault.example:8200"}].
  env: []
  # Of the MutatingAdmissionPolicy: v1 or v1beta1. If empty, the newest that the cluster has. `helm template` without a
  # cluster needs it.
  apiVersion: ""

# Configuration keys (docs/configuration.md) under `vault`, `bindings`, `raft`, `prometheus.tls`, `log` and `limits`.
# They override the chart's defaults. vault.tls.required=false allows a Vault without TLS, also without a controller.
config: {}

tls:
  # A Secret with certificates, which is mounted at /tls.
  existingSecret: ""

# 1, 3 or 5; 0 stops the controller. With `persistence`, read docs/operations.md#replicas before you reduce it.
replicaCount: 3

image:
  repository: localhost/kubernetes-vault/controller
  # If empty, the chart's appVersion.
  tag: ""
  # sha256:... To use `tag` instead, set this to "".
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# As in other charts, `global.imageRegistry` replaces the registry of the image, and `global.imagePullSecrets` are added.

# The name of all objects. Change it only for a second installation in the same namespace.
fullnameOverride: kubernetes-vault
# Labels of all objects.
commonLabels: {}
podLabels: {}
podAnnotations: {}
# Annotations of the StatefulSet.
annotations: {}
service:
  annotations: {}

serviceAccount:
  create: true
  # If empty, the name of the other objects.
  name: ""
  annotations: {}
rbac:
  create: true
  # A ClusterRole for TokenReviews, for tokens that the cluster's published keys cannot verify: docs/bindings.md#tokenreview.
  # Turn it off only if you may create no ClusterRole.
  tokenReview: true

# Without user and group ids: OpenShift chooses them, and elsewhere the image names them.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
# No CPU limit: throttling delays heartbeats and causes elections.
resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi

nodeSelector: {}
tolerations: []
# With installation.name, it is added to a rule that needs a node for each replica. Otherwise, if it is empty, replicas prefer
# different nodes. Here and in topologySpreadConstraints, "{name}" means fullnameOverride.
affinity: {}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {matchLabels: {app.kubernetes.io/name: "{name}"}}
priorityClassName: ""
priorityClass:
  # Creates `priorityClassName`, or a class with the name of the other objects. It is cluster-scoped.
  # A class named system-* is never created, because Kubernetes provides it.
  create: true

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# More objects for the release: a list, or a map by name. Each is an object or a string, and Helm renders it as a
# template. Helm stores values in the cluster, so put no secret here.
extraObjects: {}

# Keeps the ledger of deliveries on a persistent volume for each replica. Kubernetes cannot change this for an
# existing StatefulSet: delete that first.
persistence:
  enabled: false
  # If empty, the cluster's default.
  storageClassName: ""
  size: 1Gi

# For more than one replica. Needs Kubernetes 1.21.
podDisruptionBudget:
  enabled: true
# Only replicas may connect to the ports between replicas, and only prometheusNamespace may scrape metrics.
networkPolicy:
  enabled: true
  prometheusNamespace: monitoring
  # More ingress rules.
  extraIngress: []
  # Egress rules for Vault and the API server. With any rule here, the controller can connect only to these, to DNS,
  # to other replicas, and to port 50000 of the pods that it serves.
  extraEgress: []

# serviceMonitor and prometheusRule need the Prometheus operator.
serviceMonitor:
  enabled: false
  labels: {}
  # The Secret with `ca.crt`, `tls.crt` and `tls.key` of Prometheus. Required if metrics are served over https.
  tlsSecret: ""
  # The Secret with the `ca.crt` that verifies the replicas. If empty, tlsSecret.
  caSecret: ""
  # cert-manager writes and renews tlsSecret, by default `kubernetes-vault-scraper`: docs/operations.md#the-certificate-of-prometheus.
  certManager:
    enabled: false
    # An issuer whose CA the metrics endpoint trusts, such as {kind: Issuer, name: kubernetes-vault-scraper}.
    issuerRef: {}
    # The installation's PKI role `prometheus` allows no more.
    duration: 2160h
  # Such as 30s. If empty, the defaults of Prometheus.
  interval: ""
  scrapeTimeout: ""
  # Labels of the Service that Prometheus adds to each metric.
  targetLabels: []
  # These follow the chart's own relabeling, which sets `instance` to the pod's name.
  relabelings: []
  metricRelabelings: []
prometheusRule:
  enabled: false
  labels: {}
  # Alerts to leave out, such as {KubernetesVaultAbsent: true}.
  disabled: {}
  # Labels of each alert, such as {team: platform}.
  additionalRuleLabels: {}
  # The address at which your operators read this repository. It is the prefix of each runbook_url.
  runbookUrl: ""
grafanaDashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"
