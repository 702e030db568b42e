# For the sample application, and a Vault that may lack TLS. Only pods that prove their identity get a token, and only of the AppRoles below.
watchNamespace: default
replicaCount: 1
bindings:
  - name: sample-app
    approles: [sample-app]
    namespaces: [default]
    authenticated: true
config:
  vault:
    tls: {required: false}
