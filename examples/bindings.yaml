# Which pods may have which AppRoles, for a profile of deploy/: docs/bindings.md.
bindings:
  # The namespace team-a may have the AppRoles team-a and team-a.*.
  - name: own-approles
    approles: ["{namespace}", "{namespace}.*"]
    namespaces: ["*"]
    authenticated: true
  - name: sample-app
    approles: [sample-app]
    namespaces: [default, team-a]
    authenticated: true
