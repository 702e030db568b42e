# The spec of the MutatingAdmissionPolicy that repairs a pod which Velero restores: docs/recovery.md.
#
# Velero up to 1.18 has the types of Kubernetes 1.33, which drop fileKeyRef and restartPolicyRules. This policy adds them
# again, as injection/mutating/3-additions.yaml has written them. If it fails, the API server refuses the damaged pod.
failurePolicy: Ignore
reinvocationPolicy: Never
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector:
    matchExpressions:
      - {key: velero.io/restore-name, operator: Exists}
  resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: "*"}
# The bindings select our labels. With Kubernetes 1.37, a condition that runs for another pod can break the policies of others.
matchConditions:
  - name: has-the-init-container
    expression: object.spec.?initContainers.orValue([]).exists(c, c.name == 'vault-init')
mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: |-
        !variables.watched ? [] :
        variables.emptied.map(e, JSONPatch{op: 'add', path: e.path + '/valueFrom/fileKeyRef', value: {
          'volumeName': dyn('vault-env'), 'path': dyn(e.checkNumber == -1 ? 'kubelet' : e.container + '.env'),
          'key': dyn(e.checkNumber in [0, 2] ? 'VAULT_NO_EMPTY_VALUE' : e.key),
          'optional': dyn(e.checkNumber != 3 ? e.checkNumber in [0, 2] :
            e.container in variables.guarded || e.key != e.name || e.container + '/' + e.name in variables.optionalTargets)
        }}) +
        object.spec.initContainers.transformList(i, c, variables.restartsInPlace && c.name == 'vault-keep',
          JSONPatch{op: 'add', path: '/spec/initContainers/' + string(i) + '/restartPolicyRules', value: [
            {'action': dyn('RestartAllContainers'), 'exitCodes': dyn({'operator': dyn('In'), 'values': dyn([12])})}
          ]})
variables:
  - name: restartsInPlace
    expression: object.metadata.?annotations[?'pod.boostport.com/vault-on-change'].orValue('') == 'restart-containers'
  - name: containers
    expression: object.spec.initContainers + object.spec.containers
  # POD_OBJECTS has a section for each container.
  - name: sections
    expression: |-
      ('\n' + variables.containers.filter(c, c.name == 'vault-init')[0].env.map(e, e.name == 'POD_OBJECTS', e.value).join(''))
        .split('\ncontainer ').transformMapEntry(i, text, {text.split('\n')[0]: text.split('\n').map(line, line.split(' '))})
  # These containers have all three definitions of the check of the kubelet. In any other, a webhook may have removed the
  # definitions that show the key of a variable. Our guess may then be wrong, so the kubelet must not skip it.
  - name: guarded
    expression: |-
      variables.containers.map(c, size(c.?env.orValue([]).filter(e, e.name == 'VAULT_NEEDS_KUBELET_1_35')) > 1, c.name)
  - name: optionalTargets
    expression: |-
      variables.containers.filter(c, c.name == 'vault-init')[0].env.map(e, e.name == 'SECRET_ENV', e.value).join('')
        .findAll(r'(?m)^.*[ \t]optional').map(line, line.split('=')[0])
  # Each variable without a source has the index of its container, and its own.
  - name: positions
    expression: |-
      variables.containers.transformList(i, c, c.?env.orValue([]).transformList(j, e,
        has(e.valueFrom) && size(dyn(e.valueFrom)) == 0, string(i) + ' ' + string(j)).join(',')
      ).join(',').findAll('[^,]+').map(pair, pair.split(' ').map(number, int(number)))
  # A second definition follows a key of a Secret or ConfigMap. Its number comes from POD_OBJECTS, and not from its
  # position, because a webhook may have added variables. `checkNumber` counts the three definitions of the check of the kubelet
  # from 0. It is -1 if the container has only one, and 3 for all other variables.
  - name: emptied
    expression: |-
      variables.positions.map(at, [variables.containers[at[0]]].map(c, {
        'container': dyn(c.name),
        'name': dyn(c.env[at[1]].name),
        'checkNumber': dyn(c.env[at[1]].name != 'VAULT_NEEDS_KUBELET_1_35' ? 3 :
          [c.env.transformList(j, e, e.name == 'VAULT_NEEDS_KUBELET_1_35', j)].map(all, size(all) == 1 ? -1 : all.indexOf(at[1]))[0]),
        'path': dyn((at[0] < size(object.spec.initContainers)
          ? '/spec/initContainers/' + string(at[0])
          : '/spec/containers/' + string(at[0] - size(object.spec.initContainers))) + '/env/' + string(at[1])),
        'key': dyn(at[1] == 0 || c.env[at[1] - 1].name != c.env[at[1]].name ||
            size(dyn(c.env[at[1] - 1]).?valueFrom.orValue({})) == 0 ? string(c.env[at[1]].name) :
          [c.env[at[1] - 1].valueFrom].map(from, [from.?secretKeyRef.or(from.?configMapKeyRef).value()].map(ref,
            'VAULT_KEY_' + variables.sections[c.name].filter(words, size(words) == 5 && words[2] == 'key' &&
              words[0] == (has(from.secretKeyRef) ? 'secret/' : 'configmap/') + ref.name && words[4] == ref.key)[0][3]
          )[0])[0])
      })[0])
