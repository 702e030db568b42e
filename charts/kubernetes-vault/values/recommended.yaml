# The installation of docs/install.md. It needs no Secret. Set up Vault with vault/install.sh or deploy/terraform,
# and set vault.addr, and vault.caCert for a private CA.
replicaCount: 3

# A pod must prove its identity, and gets only the AppRoles of its own namespace: shop may have shop.web.
watchNamespace: "~.*"
bindingsRequired: true
bindings:
  namespaces:
    approles: ["{namespace}.*"]
    namespaces: ["*"]
    authenticated: true
rbac:
  tokenReview: true
calls:
  enabled: true
injection:
  enabled: true

vault:
  pkiMount: kubernetes-vault-pki
config:
  vault:
    approleMount: kubernetes-vault
    # Vault's JWT auth takes the same request as its Kubernetes auth, and never calls the cluster.
    kubernetesAuth: {mount: kubernetes-vault-jwt, role: kubernetes-vault, tokenPath: /var/run/secrets/vault/token}
    tls: {required: true}
  # The chart replaces `pki` with vault.pkiMount.
  raft:
    tls: {vaultCertBackend: pki, vaultCertRole: kubernetes-vault-peer}
  prometheus:
    tls: {vaultCertBackend: pki, vaultCertRole: kubernetes-vault-metrics, vaultCABackends: [pki]}
# The token for the login. The API server does not accept its audience. Helm replaces lists: repeat both if you add more.
extraVolumes:
  - name: vault-login
    projected:
      sources:
        - serviceAccountToken: {audience: kubernetes-vault-login, expirationSeconds: 600, path: token}
extraVolumeMounts:
  - {name: vault-login, mountPath: /var/run/secrets/vault, readOnly: true}

priorityClass:
  create: true
networkPolicy:
  enabled: true
# Never two on one node: losing a node then costs one replica, and the other two are a majority.
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/name: "{name}"}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {matchLabels: {app.kubernetes.io/name: "{name}"}}
