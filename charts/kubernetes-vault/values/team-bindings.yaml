# Bindings for static-token.yaml or static-token-external-ca.yaml. A pod must prove its identity, and gets only the AppRoles of its own
# namespace: team-a may have team-a and team-a.web. Add more bindings by name, in values files of your own.
watchNamespace: "~^team-"
bindings:
  teams:
    approles: ["{namespace}", "{namespace}.*"]
    namespaces: ["team-*"]
    authenticated: true
