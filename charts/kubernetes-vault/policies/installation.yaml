# The spec of the ValidatingAdmissionPolicy that refuses an upgrade with the values of another installation.
#
# The chart adds the namespace and the name of its hook, and the variables `id` and `name`.
failurePolicy: Fail
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [configmaps]
      scope: "*"
variables: []
validations:
  - expression: variables.id in [object.?data.?id.orValue(''), object.?data.?replaces.orValue('')]
    messageExpression: >-
      'this release belongs to the installation ' + variables.name + ' with the id ' + variables.id +
      ', and these values have another installation.id: check the cluster, and the values file'
