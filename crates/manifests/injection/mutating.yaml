# The spec of the MutatingAdmissionPolicy, which turns the label into a complete pod: docs/label.md.
# The source is in crates/manifests/injection/, and the chart has a generated copy.
#
# The chart and the command put their settings in front of the variables: audience, caConfigMap, calls, env, image,
# imagePullPolicy, imagePullSecrets, resources, roleIdConfigMap, validation and watched.
#
# The CEL of Kubernetes 1.34 has no `flatten`. All values in a literal must have one type, which is why there is `dyn`.
# `[a, b].transformMapEntry(i, part, part)` merges the maps a and b.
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
variables:
  # What the pod asks for.

  # Our annotations, without their prefix.
  - name: options
    expression: |-
      object.metadata.?annotations.orValue({}).transformMapEntry(key, value,
        key.startsWith('pod.boostport.com/vault-'), {key.substring(size('pod.boostport.com/vault-')): string(value)})
  - name: role
    expression: variables.options.?approle.orValue(object.metadata.labels['pod.boostport.com/vault-approle'])
  - name: keep
    expression: variables.options.?keep.orValue('') == 'true'
  - name: discardToken
    expression: variables.options[?'discard-token'].orValue('') == 'true'
  - name: selectedNames
    expression: variables.options.?containers.orValue('').split(',').map(name, name.trim()).filter(name, name != '')
  - name: ownVolumes
    expression: object.spec.?volumes.orValue([])
  - name: ownInitContainers
    expression: object.spec.?initContainers.orValue([])
  # `prefixed` has the variables that start with "vault:". A pod has few, so the longer patterns cost little.
  # `user` is -1 if the image decides.
  - name: containers
    expression: |-
      (variables.ownInitContainers + object.spec.containers).transformList(i, c, {
        'name': dyn(c.?name.orValue('')),
        'path': dyn(i < size(variables.ownInitContainers)
          ? '/spec/initContainers/' + string(i)
          : '/spec/containers/' + string(i - size(variables.ownInitContainers))),
        'env': dyn(c.?env.orValue([])),
        'prefixed': dyn(c.?env.orValue([]).filter(e, has(e.value) && e.value.matches(r'(?i)^\s*vault:'))),
        'mounts': dyn(c.?volumeMounts.orValue([])),
        'user': dyn(c.?securityContext.?runAsUser.or(object.spec.?securityContext.?runAsUser).orValue(-1))
      })
  # For each container, all that resembles a reference, so that a malformed one does not become a password: it has "#",
  # or it has "/" and is not an address. validating.yaml has the same rule.
  - name: references
    expression: |-
      variables.containers.map(c, c.prefixed.filter(e,
        e.value.matches(r'^[^:]*:([^:][^#]*)?#') ||
        e.value.matches(r'^[^:]*:([^:][^/]*)?/') && !e.value.matches(r'^[^:]*:([0-9]+[/,?]|//)')))
  - name: escaped
    expression: |-
      variables.containers.map(c, c.prefixed.filter(e, e.value.matches('^[^:]*::')).map(e, c.name + '/' + e.name))
        .filter(names, size(names) > 0).map(names, names.join('\n')).join('\n')
  - name: hasVariables
    expression: variables.references.exists(references, size(references) > 0)
  - name: hasFiles
    expression: variables.options[?'secret-files'].orValue('').matches(r'(?m)^\s*[^\s#]')
  - name: hasSecrets
    expression: variables.hasVariables || variables.hasFiles
  - name: credentials
    expression: "variables.options.?credentials.orValue(variables.hasSecrets ? 'none' : 'token')"
  - name: logsIn
    expression: "!(variables.credentials in ['secret-id', 'wrapped-secret-id'])"

  # What the policy adds.

  - name: volumeNames
    expression: "['vault-credentials', 'vault-identity', 'vault-secrets', 'vault-env']"
  # A workload may define these, because Kubernetes refuses a pod template that mounts a volume that it lacks.
  - name: placeholders
    expression: |-
      variables.ownVolumes.transformMapEntry(i, v, v.name in ['vault-credentials', 'vault-secrets'] && has(v.emptyDir),
        {string(v.name): i})
  # For each container, a set. A search in the list of all variables for each reference would exceed CEL's budget.
  - name: referenceNames
    expression: |-
      variables.references.map(references, [references.map(e, e.name)].map(names,
        names.transformMapEntry(j, name, names.indexOf(name) == j, {string(name): true}))[0])
  # The variables that change, by their path. Each stays in its place, because $(NAME) only refers to earlier ones.
  - name: newEnv
    expression: |-
      variables.containers.transformMapEntry(i, c, size(variables.references[i]) > 0,
        c.env.transformMapEntry(j, e, e.name in variables.referenceNames[i], {
          string(c.path) + '/env/' + string(j): dyn({
            'name': dyn(e.name),
            'valueFrom': dyn({'fileKeyRef': {
              'volumeName': 'vault-env', 'path': string(c.name) + '.env', 'key': string(e.name)
            }})
          })
        }))
  - name: unescapedValues
    expression: |-
      variables.containers.transformMapEntry(i, c, c.prefixed.exists(e, e.value.matches('^[^:]*::')),
        c.env.transformMapEntry(j, e, has(e.value) && e.value.matches(r'(?i)^\s*vault::'),
          {string(c.path) + '/env/' + string(j) + '/value': string(e.value).replace('::', ':', 1)}))
  # For each container, its new mounts. One that already mounts the volume has chosen another path.
  - name: newMounts
    expression: |-
      variables.containers.map(c, size(variables.selectedNames) > 0 && !(c.name in variables.selectedNames) ? [] : (
        (variables.credentials == 'none' ? [] : [['vault-credentials', '/var/run/secrets/boostport.com']]) +
        (variables.hasFiles ? [['vault-secrets', '/vault/secrets']] : [])
      ).filter(mount, !c.mounts.exists(own, own.name == mount[0]))
        .map(mount, {'name': dyn(mount[0]), 'mountPath': dyn(mount[1]), 'readOnly': dyn(true)}))
  # The kubelet stops refreshing the token of a deleted pod, with a fifth of its lifetime left, and `keep` may still
  # call then. Kubernetes allows no less than 600 s.
  - name: identitySeconds
    expression: |-
      !variables.keep ? 600
        : 5 * [[object.spec.?terminationGracePeriodSeconds.orValue(0), dyn(120)].max(), dyn(86400)].min()
  # In memory, so that no secret reaches a disk. During an update, a volume has the old and the new secrets.
  - name: volumes
    expression: |-
      [
        {'name': dyn('vault-credentials'), 'emptyDir': dyn({'medium': 'Memory', 'sizeLimit': '2Mi'})},
        {'name': dyn('vault-identity'), 'projected': dyn({'sources': [
          {'serviceAccountToken': {
            'audience': dyn(variables.audience),
            'expirationSeconds': dyn(variables.identitySeconds),
            'path': dyn('token')
          }},
          {'configMap': {'name': dyn(variables.caConfigMap)}}
        ]})}
      ] + ((variables.hasFiles ? ['vault-secrets'] : []) + (variables.hasVariables ? ['vault-env'] : []))
        .map(name, {'name': dyn(name), 'emptyDir': dyn({'medium': 'Memory', 'sizeLimit': '32Mi'})})
  - name: pullSecrets
    expression: |-
      variables.imagePullSecrets.filter(secret,
        !object.spec.?imagePullSecrets.orValue([]).exists(own, own.?name.orValue('') == secret.name))
  # "$" is percent-encoded, because the kubelet replaces "$$" in a value.
  - name: secretEnv
    expression: |-
      variables.references.transformList(i, references, size(references) > 0,
        references.map(e, variables.containers[i].name + '/' + e.name + '=' + e.value.substring(size('vault:')))
          .join('\n')
      ).join('\n').replace('$', '%24')
  # A NetworkPolicy of the application may block the push. With hostNetwork, another pod may have port 50000, and the
  # controller's name resolves only with this dnsPolicy.
  - name: callsForPush
    expression: |-
      variables.calls && !variables.env.exists(e, e.name == 'CALL_AFTER') &&
        (!object.spec.?hostNetwork.orValue(false) || object.spec.dnsPolicy == 'ClusterFirstWithHostNet')
  # The kubelet expands nothing in the value of a fieldRef.
  - name: podEnv
    expression: |-
      [{'name': dyn('VAULT_ROLE_ID'), 'valueFrom': dyn({
        'configMapKeyRef': {'name': string(variables.roleIdConfigMap), 'key': string(variables.role)}
      })}] +
      (!variables.hasFiles ? [] : [{'name': dyn('SECRET_FILES'), 'valueFrom': dyn({
        'fieldRef': {'fieldPath': "metadata.annotations['pod.boostport.com/vault-secret-files']"}
      })}]) +
      [
        ['SECRET_ENV', variables.secretEnv],
        ['RETRIEVE_TOKEN', variables.logsIn ? '' : 'false'],
        ['UNWRAP_SECRET', variables.credentials == 'wrapped-secret-id' ? 'false' : ''],
        ['DISCARD_TOKEN', variables.discardToken ? 'true' : ''],
        ['SECRET_REFRESH_INTERVAL', string(variables.options[?'refresh-interval'].orValue(''))],
        ['CALL_AFTER', variables.callsForPush ? '2s' : '']
      ].filter(pair, pair[1] != '').map(pair, {'name': dyn(pair[0]), 'value': dyn(pair[1])})
  - name: podLevel
    expression: |-
      {
        'requests': dyn(object.spec.?resources.?requests.orValue({})),
        'limits': dyn(object.spec.?resources.?limits.orValue({}))
      }
  # A pod with pod-level resources shares them with our containers. Their own would not fit, or exceed the pod's requests.
  - name: podResources
    expression: |-
      ['requests', 'limits'].transformMapEntry(i, part, {
        part: ['cpu', 'memory', 'ephemeral-storage'].transformMapEntry(j, name,
          name in variables.options || !(name in variables.podLevel.requests || name in variables.podLevel.limits),
          {?name: variables.options[?name].optMap(value, dyn(value)).or(dyn(variables.resources)[?part][?name])})
      })
  # The users of the containers that get the files.
  - name: readers
    expression: |-
      variables.containers.filter(c, size(variables.selectedNames) == 0 || c.name in variables.selectedNames ||
        c.mounts.exists(m, m.name == 'vault-secrets')).map(c, c.user)
  - name: hasOneReader
    expression: |-
      size(variables.readers) > 0 && variables.readers.all(user, user >= 0 && user == variables.readers[0])
  # Only its owner can read a file.
  - name: hasPrivateFile
    expression: |-
      variables.options[?'secret-files'].orValue('').matches(r'(?im)^\s*[^\s#]\S*([ \t]+[^\s#]+)*[ \t]+mode=0*[4-7][0-3][0-3]\b')
  # Only its owner and its group can, and the containers have no common group.
  - name: hasGroupFile
    expression: |-
      variables.options[?'secret-files'].orValue('').matches(r'(?im)^\s*[^\s#]\S*([ \t]+[^\s#]+)*[ \t]+mode=0*[4-7][4-7][0-3]\b') &&
        !object.spec.?securityContext.?fsGroup.hasValue() && !object.spec.?securityContext.?runAsGroup.hasValue()
  - name: user
    expression: |-
      variables.options[?'run-as-user'].optMap(user, dyn(int(user))).or(
        (variables.hasPrivateFile || variables.hasGroupFile) && variables.hasOneReader
          ? optional.of(dyn(variables.readers[0])) : optional.none())
  # Velero may back up each emptyDir of a pod. A pod can still ask for that in backup-volumes.
  - name: backupExcludes
    expression: |-
      [['backup-volumes-excludes', 'backup-volumes'].map(name,
        object.metadata.?annotations[?('backup.velero.io/' + name)].orValue('').split(',').filter(own, own != ''))
      ].map(lists, (lists[0] + variables.volumes.filter(v, has(v.emptyDir)).map(v, string(v.name))
        .filter(name, !(name in lists[0]) && !(name in lists[1]))).join(','))[0]
  # It declares no port, because with hostNetwork that would become a host port.
  - name: container
    expression: |-
      {
        'image': dyn(variables.image),
        'imagePullPolicy': dyn(variables.imagePullPolicy),
        'env': dyn(variables.podEnv + variables.env.filter(e, !variables.podEnv.exists(own, own.name == e.name))),
        'resources': dyn(variables.podResources),
        'securityContext': dyn({
          'allowPrivilegeEscalation': dyn(false),
          'capabilities': dyn({'drop': ['ALL']}),
          'readOnlyRootFilesystem': dyn(true),
          'runAsNonRoot': dyn(dyn(variables.user).or(object.spec.?securityContext.?runAsUser) != optional.of(dyn(0))),
          ?'runAsUser': dyn(variables.user).optMap(user, dyn(user)),
          'seccompProfile': dyn({'type': 'RuntimeDefault'})
        }),
        'volumeMounts': dyn(
          [
            dyn({'name': 'vault-credentials', 'mountPath': '/var/run/secrets/boostport.com'}),
            dyn({
              'name': dyn('vault-identity'),
              'mountPath': dyn('/var/run/secrets/kubernetes-vault'),
              'readOnly': dyn(true)
            })
          ] +
          (variables.hasFiles ? [dyn({'name': 'vault-secrets', 'mountPath': '/vault/secrets'})] : []) +
          (variables.hasVariables ? [dyn({'name': 'vault-env', 'mountPath': '/vault/env'})] : []))
      }
  - name: initContainers
    expression: |-
      (
        [{'name': dyn('vault-init')}] +
        (variables.keep ? [{'name': dyn('vault-keep'), 'args': dyn(['keep']), 'restartPolicy': dyn('Always')}] : [])
      ).map(own, [own, variables.container].transformMapEntry(i, part, part))

  # What cannot work. No message repeats the value of a variable, which may be a password.

  - name: valueErrors
    expression: |-
      variables.options.transformList(name, value,
        name in ['keep', 'discard-token'] && !(value in ['true', 'false'])
          ? name + ' must be "true" or "false"'
        : name == 'credentials' && !(value in ['token', 'secret-id', 'wrapped-secret-id', 'none'])
          ? name + ' must be token, secret-id, wrapped-secret-id or none'
        : name == 'containers' && size(variables.selectedNames) == 0
          ? name + ' must list containers, such as "app,worker"'
        : name == 'refresh-interval' &&
            !(value != '' && value.matches('^([0-9]{1,5}h)?([0-9]{1,6}m)?([0-9]{1,7}s)?$') && value.matches('[1-9]'))
          ? name + ' must be 1s or more, such as 30s, 5m or 1h30m'
        : name == 'run-as-user' && !(value.matches('^(0|[1-9][0-9]{0,9})$') && int(value) <= 2147483647)
          ? name + ' must be a user ID, such as "1000"'
        : name == 'cpu' && !(isQuantity(value) && !quantity(value).isLessThan(quantity('1m')))
          ? name + ' must be 1m or more, such as 100m'
        : name == 'memory' && !(isQuantity(value) && !quantity(value).isLessThan(quantity('8Mi')))
          ? name + ' must be 8Mi or more, such as 64Mi'
        : name == 'init-container' && value != 'vault-init'
          ? name + ' names no init container of this pod: correct it, or remove it'
        : ''
      ).filter(error, error != '').map(error, 'The annotation pod.boostport.com/vault-' + error)
  # The name is also a key of a ConfigMap, which has at most 253 characters.
  - name: optionErrors
    expression: |-
      [
        size(variables.role) <= 253 && variables.role.matches(r'^\w([\w.-]*\w)?$') ? '' :
          'The ' + (has(variables.options.approle) ? 'annotation' : 'label') + ' pod.boostport.com/vault-approle ' +
          'must name an AppRole, such as team-shop.db: up to 253 letters, digits and "_", with "-" and "." inside',
        variables.logsIn || !(variables.hasSecrets || variables.keep) ? '' :
          'With vault-credentials: ' + variables.credentials + ', the init container has no token for secrets or for ' +
          'vault-keep: remove that annotation, or remove the secrets and vault-keep',
        variables.credentials != 'none' || variables.hasSecrets ? '' :
          'With vault-credentials: none and no secret, the pod gets nothing: add a secret, or remove that annotation',
        !(variables.discardToken && variables.keep) ? '' :
          'vault-keep needs the token that vault-discard-token revokes: remove one of these annotations',
        !variables.discardToken || variables.credentials == 'none' ? '' :
          'vault-discard-token is for a pod that has secrets and does not see the token: remove that annotation, or ' +
          'add a secret and remove vault-credentials',
        object.spec.?os.?name.orValue('') != 'windows' &&
            object.spec.?nodeSelector[?'kubernetes.io/os'].orValue('') != 'windows' ? '' :
          'The init container of kubernetes-vault needs Linux: remove the label from this Windows pod',
        !variables.hasPrivateFile || 'run-as-user' in variables.options || variables.hasOneReader ||
            size(variables.readers) == 0 || variables.readers.exists(user,
              user <= 0 || user == object.spec.?securityContext.?runAsUser.orValue(65532)) ? '' :
          'Only its owner can read a file with such a mode, and the containers have different users: name the owner ' +
          'in vault-run-as-user, or its container in vault-containers',
        variables.keep || !('refresh-interval' in variables.options) ? '' :
          'vault-refresh-interval has no effect without vault-keep: "true": add that annotation, or remove this one'
      ].filter(error, error != '') +
      variables.selectedNames.filter(name, !variables.containers.exists(c, c.name == name)).map(name,
        'vault-containers names "' + name + '", but the pod has no such container: choose from ' +
        variables.containers.map(c, c.name).join(', '))
  - name: collisionErrors
    expression: |-
      variables.containers.filter(c, c.name in ['vault-init', 'vault-keep']).map(c,
        'kubernetes-vault needs the container name ' + c.name + ': rename your container. If it is the init ' +
        'container of kubernetes-vault, name it in the annotation pod.boostport.com/vault-init-container') +
      variables.ownVolumes.filter(v, v.name in variables.volumeNames && !(v.name in variables.placeholders))
        .map(v, 'kubernetes-vault needs the volume name ' + v.name + ': rename your volume') +
      variables.containers.filter(c, c.mounts.exists(m, m.name in ['vault-identity', 'vault-env'])).map(c,
        'The container ' + c.name + ' mounts vault-identity or vault-env, which only kubernetes-vault may read: ' +
        'remove that mount') +
      variables.containers.filter(c, !variables.hasFiles && c.mounts.exists(m, m.name == 'vault-secrets')).map(c,
        'The container ' + c.name + ' mounts vault-secrets, but the pod has no secret files: add vault-secret-files, ' +
        'or remove that mount') +
      variables.containers.transformList(i, c, variables.newMounts[i]
        .filter(new, c.mounts.exists(own, (own.mountPath + '/').startsWith(new.mountPath + '/')))
        .map(new, 'The container ' + c.name + ' has a mount at or below ' + new.mountPath + ': move that mount, ' +
          'mount the volume ' + new.name + ' at another path yourself, or leave the container out of vault-containers')
        .join('. ')).filter(error, error != '')
  # The init container accepts 256 references. The limit also keeps the search for duplicates within CEL's budget.
  - name: referenceErrors
    expression: |-
      variables.references.map(references, size(references)).sum() > 256
        ? ['The pod has more than 256 references: use vault-secret-files, with a directory for a whole secret']
        : variables.containers.transformList(i, c, size(variables.references[i]) > 0,
          [c.env.map(e, e.name in variables.referenceNames[i], e.name)].map(names, variables.references[i].map(e, [e.name, dyn(
            !e.name.matches(r'^[A-Za-z_][\w.-]*$')
              ? 'needs another name: use letters, digits, "_", "." and "-", and start with a letter or "_"'
            : size(names) > size(variables.referenceNames[i]) && names.indexOf(e.name) != names.lastIndexOf(e.name)
              ? 'is defined more than once: keep one definition'
            : has(e.valueFrom)
              ? 'has both value and valueFrom: remove one'
            : e.value.matches(r'[\r\n]|\$\(')
              ? 'has a line break or "$(" in its reference: write the reference on one line, without variables'
            : !e.value.matches(
                r'^vault:[^\pZ\pC#?/]+/[^\pZ\pC#?]+(\?[^\pZ\pC#]+)?#[^\pZ\pC#]+([ \t]+decode=base64)?[ \t]*$')
              ? 'is not a valid reference: write vault:PATH#KEY, such as vault:secret/shop/db#password. For text ' +
                'that starts with "vault:", write "vault::"'
            : e.value.matches(r'^vault:(sys|auth)/')
              ? 'names sys/ or auth/, which contain no secrets: use the path of a secrets engine'
            : e.value.matches(r'^vault:([^#?]*/)?\.{0,2}[/?#]')
              ? 'has an empty part, "." or ".." in its path: remove it'
            : e.value.matches(r'^[^#]*[?&]version=') && !e.value.matches(r'^[^#]*[?&]version=0*[1-9][0-9]*[&#]')
              ? 'has a version that is not a number from 1: remove it to get the latest version'
            : '')]).filter(pair, pair[1] != '')
            .map(pair, 'The variable ' + pair[0] + ' of the container ' + c.name + ' ' + pair[1]).join('. '))[0]
        ).filter(error, error != '')
  # One line, and well below the 5 KiB that a validating policy can report.
  - name: error
    expression: |-
      [(variables.valueErrors + variables.optionErrors + variables.collisionErrors + variables.referenceErrors)
        .join('. ')].map(text, (size(text) > 1000 ? text.substring(0, 1000) + '...' : text).replace('\n', ' '))[0]
  - name: annotations
    expression: |-
      variables.error != '' ? {'error': string(variables.error)} : {
        'approle': string(variables.role),
        'init-container': 'vault-init',
        ?'escaped': optional.ofNonZeroValue(string(variables.escaped))
      }
mutations:
  # One mutation, because each one encodes and decodes the pod, and computes the variables again.
  - patchType: JSONPatch
    jsonPatch:
      expression: |-
        !variables.watched ? [] :

        // A mutation cannot refuse a pod, so it leaves that to the validating policy. Without one, it fails with
        // "no such key:" and the message.
        variables.error != '' && !variables.validation ? {'': [JSONPatch{}]}[variables.error] :

        // An empty map or list is not in the JSON, so it must be added first.
        (size(object.metadata.?annotations.orValue({})) > 0 ? [] :
          [JSONPatch{op: 'add', path: '/metadata/annotations', value: {}}]) +
        variables.annotations.transformList(name, value,
          JSONPatch{op: 'add', path: '/metadata/annotations/pod.boostport.com~1vault-' + name, value: value}) +
        (size(variables.ownVolumes) > 0 ? [] : [JSONPatch{op: 'add', path: '/spec/volumes', value: []}]) +

        (variables.error != '' ?
          // The pod may mount our volumes. Without them, Kubernetes would refuse it first, and hide the cause.
          variables.volumeNames.map(name, !variables.ownVolumes.exists(v, v.name == name),
            JSONPatch{op: 'add', path: '/spec/volumes/-', value: {'name': name}}) :

          variables.volumes.map(volume, volume.name in variables.placeholders
            ? JSONPatch{op: 'replace', path: '/spec/volumes/' + string(variables.placeholders[volume.name]), value: volume}
            : JSONPatch{op: 'add', path: '/spec/volumes/-', value: volume}) +
          (variables.backupExcludes == '' ? [] : [JSONPatch{op: 'add',
            path: '/metadata/annotations/backup.velero.io~1backup-volumes-excludes', value: variables.backupExcludes}]) +
          variables.newEnv.transformList(path, e, JSONPatch{op: 'replace', path: path, value: e}) +
          variables.unescapedValues.transformList(path, text, JSONPatch{op: 'replace', path: path, value: text}) +

          // A container gets at most two mounts.
          variables.containers.transformList(i, c, size(variables.newMounts[i]) > 0, size(c.mounts) == 0
            ? JSONPatch{op: 'add', path: c.path + '/volumeMounts', value: [variables.newMounts[i][0]]}
            : JSONPatch{op: 'add', path: c.path + '/volumeMounts/-', value: variables.newMounts[i][0]}) +
          variables.containers.transformList(i, c, size(variables.newMounts[i]) > 1,
            JSONPatch{op: 'add', path: c.path + '/volumeMounts/-', value: variables.newMounts[i][1]}) +

          // After the patches above, which count the pod's own init containers from 0.
          (size(variables.ownInitContainers) > 0 ? [] :
            [JSONPatch{op: 'add', path: '/spec/initContainers', value: []}]) +
          variables.initContainers.transformList(i, c,
            JSONPatch{op: 'add', path: '/spec/initContainers/' + string(i), value: c}) +

          (size(object.spec.?imagePullSecrets.orValue([])) > 0 ? [] :
            [JSONPatch{op: 'add', path: '/spec/imagePullSecrets', value: []}]) +
          variables.pullSecrets.map(secret, JSONPatch{op: 'add', path: '/spec/imagePullSecrets/-', value: secret}))
