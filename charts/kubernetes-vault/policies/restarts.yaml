# The spec of the ValidatingAdmissionPolicy under which the controller can change one annotation: docs/security.md.
#
# The chart adds the condition that selects the controller's requests, and the variable `watched`. The controller
# recognises the start of the messages.
failurePolicy: Fail
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [daemonsets, deployments, statefulsets]
      scope: "*"
variables:
  - name: timestamp
    expression: "'kubectl.kubernetes.io/restartedAt'"
  - name: annotations
    expression: object.spec.template.metadata.?annotations.orValue({})
  - name: oldAnnotations
    expression: oldObject.spec.template.metadata.?annotations.orValue({})
  # Each as [new, old, the keys that may differ]. They are compared as maps, which also covers the fields of later
  # versions of Kubernetes. The API server changes the metadata that is skipped here, and ignores the status.
  - name: levels
    expression: |-
      [
        [dyn(object), dyn(oldObject), dyn(['metadata', 'spec', 'status'])],
        [dyn(object.metadata), dyn(oldObject.metadata), dyn(['annotations', 'generation', 'managedFields', 'resourceVersion'])],
        [
          dyn(object.metadata.?annotations.orValue({})),
          dyn(oldObject.metadata.?annotations.orValue({})),
          dyn(request.kind.kind == 'DaemonSet' ? ['deprecated.daemonset.template.generation'] : [])
        ],
        [dyn(object.spec), dyn(oldObject.spec), dyn(['template'])],
        [dyn(object.spec.template), dyn(oldObject.spec.template), dyn(['metadata'])],
        [dyn(object.spec.template.metadata), dyn(oldObject.spec.template.metadata), dyn(['annotations'])],
        [dyn(variables.annotations), dyn(variables.oldAnnotations), dyn([variables.timestamp])]
      ]
validations:
  - expression: variables.watched && variables.oldAnnotations[?'pod.boostport.com/vault-on-change'].orValue('') == 'restart'
    message: >-
      kubernetes-vault may change only a workload in a namespace that it serves, whose pod template has
      pod.boostport.com/vault-on-change: restart
  - expression: |-
      variables.levels.all(level,
        level[0].all(key, key in level[2] || key in level[1] && level[0][key] == level[1][key]) &&
        level[1].all(key, key in level[2] || key in level[0]))
    message: kubernetes-vault may change only the annotation kubectl.kubernetes.io/restartedAt of the pod template
  # A container can read an annotation, so it must not carry other text.
  - expression: |-
      variables.annotations[?variables.timestamp].orValue('').matches(r'^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,3})?Z$')
    message: kubernetes-vault may change only the annotation kubectl.kubernetes.io/restartedAt, and only to a time
