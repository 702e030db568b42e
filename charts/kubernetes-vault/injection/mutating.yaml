# The spec of the MutatingAdmissionPolicy, which turns the label into a complete pod: docs/annotations.md.
#
# The chart and the command put their settings in front of the variables: audience, caConfigMap, calls, env, image,
# imagePullPolicy, imagePullSecrets, inPlace, resources, roleIdConfigMap, securityContext, unresolvedReferences and
# watched. They append the files in mutating/, which continue the list of variables. For the label vault-role, the chart
# replaces the selector and 0-login.yaml with the files in policies/.
#
# The CEL of Kubernetes 1.34 has no `flatten`. All values in a literal must have one type, which is why there is `dyn`.
# `[a, b].transformMapEntry(i, part, part)` merges the maps a and b, and `[a].map(name, b)[0]` lets b refer to a as `name`.
#
# The value of a patch must not contain a list or an object of the pod, only its strings and numbers. Kubernetes 1.37
# cannot encode them once any policy has evaluated a matchCondition. So patches append with "/-", or name an index.
failurePolicy: Fail
# A container that a later policy or webhook adds, such as a proxy, gets no secrets.
reinvocationPolicy: Never
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector:
    matchExpressions:
      - {key: pod.boostport.com/vault-approle, operator: Exists}
  resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: "*"}
matchConditions:
  # Skips a pod that is written out, and a copy of a pod that this policy has changed.
  - name: lacks-the-init-container
    expression: |-
      !object.spec.?initContainers.orValue([]).exists(c,
        c.name == object.metadata.?annotations[?'pod.boostport.com/vault-init-container'].orValue(''))
mutations:
  # One mutation, because each one encodes and decodes the pod, and computes the variables again.
  - patchType: JSONPatch
    jsonPatch:
      expression: |-
        !variables.watched ? [] :

        // An empty map or list is not in the JSON, so it must be added first.
        (size(object.metadata.?annotations.orValue({})) > 0 ? [] :
          [JSONPatch{op: 'add', path: '/metadata/annotations', value: {}}]) +
        variables.annotations.transformList(name, value,
          JSONPatch{op: 'add', path: '/metadata/annotations/pod.boostport.com~1vault-' + name, value: value}) +
        (size(variables.ownVolumes) > 0 ? [] : [JSONPatch{op: 'add', path: '/spec/volumes', value: []}]) +

        (variables.error != '' ?
          // A mutation cannot refuse a pod, so it leaves that to the validating policy. The pod may mount our volumes.
          // Without them, Kubernetes would refuse it first, and hide the cause.
          variables.volumeNames.map(name, !variables.ownVolumes.exists(v, v.name == name),
            JSONPatch{op: 'add', path: '/spec/volumes/-', value: {'name': name}}) :

          variables.volumes.map(volume, volume.name in variables.replacedVolumes
            ? JSONPatch{op: 'replace', path: '/spec/volumes/' + string(variables.replacedVolumes[volume.name]), value: volume}
            : JSONPatch{op: 'add', path: '/spec/volumes/-', value: volume}) +
          (variables.backupExcludes == '' ? [] : [JSONPatch{op: 'add',
            path: '/metadata/annotations/backup.velero.io~1backup-volumes-excludes', value: variables.backupExcludes}]) +

          // The patches of all containers as one list, by way of their indexes as text.
          variables.containerPatches.transformList(i, patches,
            patches.transformList(j, patch, string(i) + ' ' + string(j)).join(',')
          ).join(',').findAll('[^,]+').map(id, id.split(' ')).map(id, variables.containerPatches[int(id[0])][int(id[1])])
            .map(patch, JSONPatch{op: patch[0], path: patch[1], value: patch[2]}) +

          // After the patches above, which count the pod's own init containers from 0.
          (size(variables.ownInitContainers) > 0 ? [] :
            [JSONPatch{op: 'add', path: '/spec/initContainers', value: []}]) +
          variables.initContainers.transformList(i, c,
            JSONPatch{op: 'add', path: '/spec/initContainers/' + string(i), value: c}) +

          (size(object.spec.?imagePullSecrets.orValue([])) > 0 ? [] :
            [JSONPatch{op: 'add', path: '/spec/imagePullSecrets', value: []}]) +
          variables.pullSecrets.map(secret, JSONPatch{op: 'add', path: '/spec/imagePullSecrets/-', value: secret}))
variables:
  # Our annotations, without their prefix.
  - name: options
    expression: |-
      object.metadata.?annotations.orValue({}).transformMapEntry(key, value,
        key.startsWith('pod.boostport.com/vault-'), {key.substring(size('pod.boostport.com/vault-')): string(value)})
  - name: onChange
    expression: variables.options[?'on-change'].orValue('')
  - name: hasReadiness
    expression: variables.options.?readiness.orValue('') == 'true'
  - name: keep
    expression: variables.options.?keep.orValue('') == 'true' || variables.onChange != '' || variables.hasReadiness
  - name: discardToken
    expression: variables.options[?'discard-token'].orValue('') == 'true'
  - name: hasLiteralEnv
    expression: variables.options[?'literal-env'].orValue('') == 'true'
  - name: selectedNames
    expression: variables.options.?containers.orValue('').split(',').map(name, name.trim()).filter(name, name != '')
  - name: ownVolumes
    expression: object.spec.?volumes.orValue([])
  - name: ownInitContainers
    expression: object.spec.?initContainers.orValue([])
  - name: ownContainers
    expression: variables.ownInitContainers + object.spec.containers
  # The pod of the chart kubernetes-vault-secrets.
  - name: writesSecrets
    expression: |-
      variables.keep && object.spec.containers.exists(c, c.?args.orValue([]) == ['write-secrets'] &&
        c.?env.orValue([]).exists(e, e.?name.orValue('') == 'SECRETS_TO_WRITE'))
  - name: hasFiles
    expression: variables.writesSecrets || variables.options[?'secret-files'].orValue('').matches(r'(?m)^\s*[^\s#]')
  # The kubelet stops refreshing the token of a deleted pod, with a fifth of its lifetime left, and `keep` may still
  # use it then. Kubernetes allows no less than 600 s.
  - name: identitySeconds
    expression: |-
      !variables.keep ? 600
        : 5 * [[object.spec.?terminationGracePeriodSeconds.orValue(0), dyn(120)].max(), dyn(86400)].min()
  # The kubelet updates this file of the login's volume as soon as the annotation changes.
  - name: refreshSources
    expression: |-
      !variables.keep ? [] : [dyn({'downwardAPI': {'items': [{
        'path': dyn('refresh'), 'fieldRef': dyn({'fieldPath': "metadata.annotations['pod.boostport.com/vault-refresh']"})
      }]}})]
