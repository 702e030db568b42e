# The manual of this chart is docs/kubernetes-secrets.md. It needs an installation of the chart kubernetes-vault.

# The writer logs in with this AppRole, such as shop.secrets.
approle: ""
# Or it logs in with its service account and this role: docs/service-account-login.md.
role: ""

# The Secrets to write, by their names. Each needs `from`, `data`, or both.
secrets: {}
#   web:
#     # Each key of this secret becomes a key of the Secret.
#     from: ~/shop/web
#     # Further keys. A value is a reference, a text with references, or plain text.
#     data:
#       DATABASE_URL: postgres://web:${vault:~/shop/db#password}@db/shop
#     type: Opaque
#     labels: {}
#     annotations: {}
#     # With true, the Secret stays when its entry or its release is removed.
#     keep: false
#     # With true, the writer replaces the values and the owner of a Secret that already exists. This includes `keep`.
#     takeOver: false

# How often the writer reads each KV secret again, and tries one that Vault has refused.
refreshInterval: 1m

# This is the init image. The writer's pod gets the pull secrets of the other chart's injection.imagePullSecrets.
image:
  repository: localhost/kubernetes-vault/init
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent

serviceAccount:
  create: true
  # If empty, RELEASE-writer. Each pod with this account may read and change the Secrets.
  name: ""

rbac:
  # With false, an administrator applies templates/rbac.yaml, and does that again for each new Secret.
  create: true

# These two are for the container `writer`. The other chart sets them for vault-init and vault-keep.
resources:
  requests: {cpu: 10m, memory: 8Mi}
  limits: {cpu: "1", memory: 128Mi}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  readOnlyRootFilesystem: true
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# These are for the writer's pod.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
