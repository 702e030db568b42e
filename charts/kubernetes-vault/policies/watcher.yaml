# The spec of the ValidatingAdmissionPolicy under which the watcher can change one annotation: docs/security.md.
#
# The chart adds the condition that selects the watcher's requests. The watcher recognises the start of the messages.
failurePolicy: Fail
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [pods]
      scope: "*"
variables:
  - name: refresh
    expression: "'pod.boostport.com/vault-refresh'"
  - name: annotations
    expression: object.metadata.?annotations.orValue({})
  # Each as [new, old, the keys that may differ]. They are compared as maps, which also covers the fields of later
  # versions of Kubernetes. The API server changes the metadata that is skipped here, and ignores the status.
  - name: levels
    expression: |-
      [
        [dyn(object), dyn(oldObject), dyn(['metadata', 'status'])],
        [dyn(object.metadata), dyn(oldObject.metadata), dyn(['annotations', 'managedFields', 'resourceVersion'])],
        [dyn(variables.annotations), dyn(oldObject.metadata.?annotations.orValue({})), dyn([variables.refresh])]
      ]
validations:
  - expression: |-
      oldObject.spec.?volumes.orValue([]).exists(volume, has(volume.projected) && has(volume.projected.sources) &&
        volume.projected.sources.exists(source, source.?downwardAPI.?items.orValue([]).exists(item,
          item.?fieldRef.?fieldPath.orValue('') == "metadata.annotations['" + variables.refresh + "']")))
    message: kubernetes-vault may change only a pod that projects the annotation pod.boostport.com/vault-refresh
  - expression: |-
      variables.levels.all(level,
        level[0].all(key, key in level[2] || key in level[1] && level[0][key] == level[1][key]) &&
        level[1].all(key, key in level[2] || key in level[0]))
    message: kubernetes-vault may change only the annotation pod.boostport.com/vault-refresh
  # A container can read an annotation, so it must not carry other text.
  - expression: |-
      variables.annotations[?variables.refresh].orValue('').matches(r'^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,6})?Z$')
    message: kubernetes-vault may change only the annotation pod.boostport.com/vault-refresh, and only to a time
