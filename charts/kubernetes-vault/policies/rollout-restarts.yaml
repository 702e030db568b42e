# The spec of the ValidatingAdmissionPolicy under which the controller can change one field of an Argo Rollout.
# It works like restarts.yaml, and needs no CRD.
failurePolicy: Fail
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - {apiGroups: [argoproj.io], apiVersions: ["*"], operations: [UPDATE], resources: [rollouts], scope: "*"}
variables:
  # A Rollout with workloadRef has no template, so its own annotation counts too.
  - name: asks
    expression: |-
      [dyn(oldObject), dyn(oldObject.spec).?template.orValue({})].exists(part,
        part.?metadata.?annotations[?'pod.boostport.com/vault-on-change'].orValue('') == 'restart')
  - name: levels
    expression: |-
      [
        [dyn(object), dyn(oldObject), dyn(['metadata', 'spec'])],
        [dyn(object.metadata), dyn(oldObject.metadata), dyn(['generation', 'managedFields', 'resourceVersion'])],
        [dyn(object.spec), dyn(oldObject.spec), dyn(['restartAt'])]
      ]
validations:
  - expression: variables.watched && variables.asks
    message: >-
      kubernetes-vault may change only a Rollout in a namespace that it serves, which has
      pod.boostport.com/vault-on-change: restart
  - expression: |-
      variables.levels.all(level,
        level[0].all(key, key in level[2] || key in level[1] && level[0][key] == level[1][key]) &&
        level[1].all(key, key in level[2] || key in level[0]))
    message: kubernetes-vault may change only spec.restartAt
  - expression: |-
      string(dyn(object.spec).?restartAt.orValue('')).matches(r'^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$')
    message: kubernetes-vault may change only spec.restartAt, and only to a time in UTC
