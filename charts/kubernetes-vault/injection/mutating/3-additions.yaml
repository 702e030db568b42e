  # What the policy adds: volumes, mounts, the init containers, and the patches of the pod's own containers.

  - name: hasSecrets
    expression: variables.hasVariables || variables.hasFiles || variables.resolves
  - name: credentials
    expression: "variables.options.?credentials.orValue(variables.hasSecrets ? 'none' : 'token')"
  - name: logsIn
    expression: "!(variables.credentials in ['secret-id', 'wrapped-secret-id'])"
  - name: volumeNames
    expression: "['vault-credentials'] + variables.login.volumeNames + ['vault-secrets', 'vault-env', 'vault-kubelet']"
  # A workload may define these, because Kubernetes refuses a pod template that mounts a volume that it lacks.
  - name: placeholders
    expression: |-
      variables.ownVolumes.map(v, v.name in ['vault-credentials', 'vault-secrets'] && has(v.emptyDir), string(v.name))
  - name: replacedVolumes
    expression: |-
      variables.ownVolumes.transformMapEntry(i, v, v.name in variables.placeholders || v.name in variables.copies,
        {string(v.name): i})
  # It also has the texts of the resolved objects, for `keep`.
  - name: hasEnvVolume
    expression: variables.hasVariables || variables.resolves
  - name: secretsPath
    expression: variables.options[?'secrets-path'].orValue('/vault/secrets').find('.*[^/]')
  # For each container, its new mounts. One that already mounts the volume has chosen another path.
  - name: newMounts
    expression: |-
      variables.containers.map(c, size(variables.selectedNames) > 0 && !(c.name in variables.selectedNames) ? [] : (
        (variables.credentials == 'none' ? [] : [['vault-credentials', '/var/run/secrets/boostport.com']]) +
        (variables.hasFiles ? [['vault-secrets', string(variables.secretsPath)]] : [])
      ).filter(mount, !c.mounts.exists(own, own.name == mount[0]))
        .map(mount, {'name': dyn(mount[0]), 'mountPath': dyn(mount[1]), 'readOnly': dyn(true)}))
  # A kubelet without the feature EnvFiles gives a fileKeyRef an empty value, and that of 1.34 keeps our quotes. Neither finds
  # this variable: see init/src/secrets/write_files/env_file.rs. A mount needs its value, so the container does not start there.
  #
  # It is the last line of the container's file, and so also shows that the file is complete. A webhook may keep only its first
  # or its last definition, and then does the same to all others. These two are set only if no value is empty.
  - name: kubeletCheck
    expression: |-
      {
        'keys': dyn(['VAULT_NO_EMPTY_VALUE', 'VAULT_NEEDS_KUBELET_1_35', 'VAULT_NO_EMPTY_VALUE']),
        'mount': dyn({
          'name': dyn('vault-kubelet'), 'mountPath': dyn('/.vault-kubelet'), 'readOnly': dyn(true),
          'subPathExpr': dyn('$(VAULT_NEEDS_KUBELET_1_35)')
        })
      }
  - name: checksKubelet
    expression: |-
      variables.allReferences.transformList(i, references, size(references) > 0 ||
        variables.resolves && variables.keyRefs[i].exists(ref, ref.object in variables.resolved))
  # In memory, so that no secret reaches a disk. During an update, a volume has the old and the new secrets.
  - name: volumes
    expression: |-
      [{'name': dyn('vault-credentials'), 'emptyDir': dyn({'medium': 'Memory', 'sizeLimit': '2Mi'})}] +
      variables.loginVolumes +
      ((variables.hasFiles ? ['vault-secrets'] : []) + (variables.hasEnvVolume ? ['vault-env'] : []) + variables.copies)
        .map(name, {'name': dyn(name), 'emptyDir': dyn({'medium': 'Memory', 'sizeLimit': '32Mi'})}) +
      (true in variables.checksKubelet ? [{'name': dyn('vault-kubelet'), 'emptyDir': dyn({'medium': 'Memory', 'sizeLimit': '1Mi'})}] : []) +
      variables.objectSources
  - name: pullSecrets
    expression: |-
      variables.imagePullSecrets.filter(secret,
        !object.spec.?imagePullSecrets.orValue([]).exists(own, own.?name.orValue('') == secret.name))
  # For the parameters of certificates.
  - name: podFields
    expression: |-
      !variables.resolves && !(variables.secretEnv + variables.options[?'secret-files'].orValue('')).contains('(POD_') ? [] :
        [['POD_NAME', 'metadata.name'], ['POD_NAMESPACE', 'metadata.namespace'], ['POD_IP', 'status.podIP']]
  # With these, `keep` knows which credentials the application still holds. Most pods need none of them.
  - name: exitingContainers
    expression: |-
      !variables.keep ? '' :
        variables.ownInitContainers.map(c, c.?restartPolicy.orValue('') != 'Always', c.?name.orValue('')).join(',')
  - name: sharedVolumes
    expression: |-
      variables.exitingContainers == '' ? [] : [variables.containers.map(c, !(c.name in variables.exitingContainers.split(',')),
        c.mounts.map(m, m.name).join(',')).join(',').split(',')].map(mounted, variables.ownVolumes.map(v,
          v.name in mounted && !(has(v.secret) || has(v.configMap) || has(v.projected) || has(v.downwardAPI) || has(v.image)),
          string(v.name)))[0]
  - name: writingContainers
    expression: |-
      size(variables.sharedVolumes) == 0 ? '' : variables.containers.map(c, c.name in variables.exitingContainers.split(',') &&
        c.mounts.exists(m, !m.?readOnly.orValue(false) && m.name in variables.sharedVolumes), c.name).join(',')
  - name: fileMounts
    expression: |-
      !variables.keep ? [] : variables.containers.transformList(i, c, (dyn(c.mounts) + dyn(variables.newMounts[i]))
        .filter(m, m.name == 'vault-secrets' || m.name in variables.copies)
        .map(m, c.name + ':' + m.name + ':' + m.?subPath.orValue('')).join('\n')).filter(lines, lines != '')
  - name: hasPartialMounts
    expression: |-
      variables.exitingContainers != '' || variables.fileMounts.exists(lines, lines.matches('(?m)[^:]$'))
  - name: hidesToken
    expression: |-
      variables.credentials == 'none' && !variables.keep && !('discard-token' in variables.options) &&
        !variables.containers.exists(c, c.mounts.exists(m, m.name == 'vault-credentials'))
  # A container with a writable mount may create the file `token` itself, and cannot replace that of another user.
  # If each such mount has `subPath: token`, none can create the file, and each would get a directory without ours.
  - name: tokenWriters
    expression: |-
      variables.credentials != 'token' || has(variables.options.credentials) || variables.containers.all(c, c.mounts.all(m,
          m.name != 'vault-credentials' || m.?readOnly.orValue(false) || m.?subPath.orValue('') == 'token')) ? [] :
        variables.ownContainers.map(c,
          !c.?image.orValue('').matches('(^|/)(vault|vault-enterprise|openbao|consul-template)([:@]|$)') &&
            c.?volumeMounts.orValue([]).exists(m, m.name == 'vault-credentials' && !m.?readOnly.orValue(false)),
          c.?name.orValue(''))
  - name: hasBareToken
    expression: variables.credentials == 'token' && size(variables.tokenWriters) == 0
  # See containerPatches. A webhook may keep only one definition of a name, which DUPLICATE_VARIABLES then shows.
  - name: definesTwice
    expression: true in variables.checksKubelet
  # The init container decides what these variables and arguments need: init/src/secrets/plan/pod_texts.rs. They may have a
  # reference that stays text, or `$(NAME)` of a secret. Argo's variable only repeats the step.
  - name: textPattern
    expression: |-
      (variables.hasLiteralEnv ? [] :
        (variables.ignoresReferences ? [] : [r'\$\{vault:|vault(:|%3A)[0-9]*[A-Za-z_~]\S*(/|%2F)']) +
        (variables.definesTwice ? [r'\$\([A-Za-z_][\w.-]*\)'] : [])).join('|')
  # No variable can have NUL, so it joins the texts of all containers to one list.
  - name: podTexts
    expression: |-
      variables.containers.transformList(i, c, (
        variables.texts[i].map(e, e.name != 'ARGO_TEMPLATE', c.name + ' variable ' + e.name + '\n' +
          e.parts.map(part, part.text).join('').replace(':', '::', e.isEscaped ? 1 : 0)) +
        (variables.textPattern == '' ? [] :
          c.env.map(e, has(e.value) && (e.value.contains('vault') || e.value.contains('$(')) && e.name != 'ARGO_TEMPLATE' &&
              !e.value.matches(r'^\s*vault:|\$\{vault:') && e.value.matches(variables.textPattern),
            c.name + ' variable ' + e.name + '\n' + e.value) +
          [variables.ownContainers[i].?command.orValue([]) + variables.ownContainers[i].?args.orValue([])].map(words,
            [words.transformList(j, word, (word.contains('vault') || word.contains('$(')) && word.matches(variables.textPattern),
              c.name + ' argument ' + string(j) + '\n' + word)].map(arguments, size(arguments) == 0 ? [] :
                [c.name + ' words\n' + words.map(word, word.matches(r'^\S{1,100}$') ? word : '_').join('\n')] + arguments)[0])[0])
      ).join('\x00')).join('\x00').split('\x00').filter(text, text != '')
  # The lines of vault-secret-env that name their container, and may hide a variable of its envFrom.
  - name: addedVariables
    expression: |-
      variables.containers.transformList(i, c, size(c.envFrom) > 0,
        variables.addedEnv[i].map(line, line.container != '', string(line.target)).join('\n')).filter(lines, lines != '')
  # The init container warns of the first item of each of these lists.
  - name: ciphertexts
    expression: |-
      variables.ignoresReferences ? [] : variables.candidates.transformList(i, found, found.exists(e, e.kind == 'ciphertext'),
        variables.containers[i].name + '/' + found.filter(e, e.kind == 'ciphertext')[0].name)
  # In nearly all images, /var/run is a link to /run. A runtime cannot create a mount point in a read-only mount.
  - name: pathConflicts
    expression: |-
      !variables.hasFiles || !variables.secretsPath.matches('^(/var)?/run(/|$)') ? [] :
        [variables.secretsPath.find('/run.*') + '/'].map(path, variables.containers.transformList(i, c,
          variables.newMounts[i].exists(new, new.name == 'vault-secrets') &&
            (dyn(c.mounts) + dyn(variables.newMounts[i])).exists(other, other.name != 'vault-secrets' &&
              ['', '/var'].exists(start, (other.mountPath + '/').startsWith(start + path))),
          c.name))[0]
  # The kubelet expands nothing in the value of a fieldRef.
  - name: podEnv
    expression: |-
      variables.loginEnv +
      (
        (variables.hasFiles ? [['SECRET_FILES', "metadata.annotations['pod.boostport.com/vault-secret-files']"]] : []) +
        variables.podFields
      ).map(pair, {'name': dyn(pair[0]), 'valueFrom': dyn({'fieldRef': {'fieldPath': pair[1]}})}) +
      [
        ['SECRET_ENV', variables.secretEnv],
        ['SECRET_RESOLVE', variables.resolved.join(',')],
        ['POD_OBJECTS', size(variables.objects) > 0 ? variables.description.replace('$', '$$') : ''],
        ['CIPHERTEXT_VARIABLE', string(variables.ciphertexts[?0].orValue('')).replace('$', '$$')],
        ['IN_STATEFUL_SET', 'statefulset.kubernetes.io/pod-name' in object.metadata.labels ? 'true' : ''],
        ['SETTINGS_FROM_LABEL', variables.hasSecrets ? 'true' : ''],
        ['WRITES_SECRETS', variables.writesSecrets ? 'true' : ''],
        ['SECRETS_PATH_CONFLICT', string(variables.pathConflicts[?0].orValue(''))],
        ['UNRESOLVED_REFERENCES', variables.ignoresReferences && size(variables.objects) + size(variables.podTexts) > 0 ? 'ignore' : ''],
        ['ADDED_VARIABLES', variables.addedVariables.join('\n')],
        ['DUPLICATE_VARIABLES', variables.definesTwice ? 'first' : ''],
        ['DUPLICATE_VARIABLES', variables.definesTwice ? '$(DUPLICATE_VARIABLES),last' : ''],
        ['RETRIEVE_TOKEN', variables.logsIn ? '' : 'false'],
        ['UNWRAP_SECRET', variables.credentials == 'wrapped-secret-id' ? 'false' : ''],
        ['DISCARD_TOKEN', variables.discardToken ? 'true' : ''],
        ['BARE_TOKEN', variables.hasBareToken ? 'true' : ''],
        ['TOKEN_FILE_CONFLICT', string(variables.tokenWriters[?0].orValue(''))],
        ['REVOKE_UNUSED_TOKEN', variables.hidesToken ? 'true' : ''],
        ['SECRET_REFRESH_INTERVAL', string(variables.options[?'refresh-interval'].orValue(''))],
        ['ON_CHANGE', variables.onChange.replace('$', '$$')],
        ['INIT_CONTAINERS', string(variables.exitingContainers)],
        ['WRITING_INIT_CONTAINERS', string(variables.writingContainers)],
        ['POD_MOUNTS', variables.hasPartialMounts ? variables.fileMounts.join('\n').replace('$', '$$') : '']
      ].filter(pair, pair[1] != '').map(pair, {'name': dyn(pair[0]), 'value': dyn(pair[1])}) +
      variables.podTexts.transformList(i, text, {'name': dyn('POD_TEXT_' + string(i)), 'value': dyn(text.replace('$', '$$'))})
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
  - name: isOpenShift
    expression: namespaceObject.metadata.?annotations[?'openshift.io/sa.scc.uid-range'].hasValue()
  # OpenShift would refuse root in a pod that has no other.
  - name: copyNeedsRoot
    expression: |-
      'user' in variables.copyNeeds && !object.spec.?securityContext.?runAsNonRoot.orValue(false) &&
        variables.ownContainers.exists(c,
          c.?securityContext.?runAsUser.or(object.spec.?securityContext.?runAsUser).orValue(0) <= 0 &&
            !(variables.isOpenShift && c.?securityContext.?runAsNonRoot.orValue(false)))
  # The user and group of injection.securityContext count only if no file depends on them, and the pod names none.
  - name: user
    expression: |-
      variables.options[?'run-as-user'].optMap(user, dyn(int(user))).or(
        (variables.hasPrivateFile || variables.hasGroupFile) && variables.hasOneReader
          ? optional.of(dyn(variables.readers[0]))
          : variables.copyOwner >= 0 ? optional.of(dyn(variables.copyOwner))
          : variables.copyNeedsRoot ? optional.of(dyn(0))
          : variables.hasPrivateFile || variables.hasGroupFile || size(variables.copyNeeds) > 0 ||
              object.spec.?securityContext.?runAsUser.hasValue() ? optional.none()
          : dyn(variables.securityContext).?runAsUser)
  - name: group
    expression: |-
      'group' in variables.copyNeeds ? optional.of(dyn(0))
        : variables.hasGroupFile || object.spec.?securityContext.?runAsGroup.hasValue() ? optional.none()
        : dyn(variables.securityContext).?runAsGroup
  # OpenShift chooses an SCC that allows the whole pod, and anyuid allows no profile. restricted-v2 adds one itself.
  - name: omitsSeccompProfile
    expression: |-
      variables.isOpenShift && !object.spec.?securityContext.?seccompProfile.hasValue() &&
        !variables.ownContainers.exists(c, c.?securityContext.?seccompProfile.hasValue())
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
          'capabilities': dyn(variables.securityContext).?capabilities.orValue(dyn({'drop': ['ALL']})),
          'readOnlyRootFilesystem': dyn(true),
          'runAsNonRoot': dyn(dyn(variables.user).or(object.spec.?securityContext.?runAsUser) != optional.of(dyn(0))),
          ?'runAsUser': dyn(variables.user).optMap(user, dyn(user)),
          ?'runAsGroup': dyn(variables.group).optMap(group, dyn(group)),
          ?'seccompProfile': dyn(variables.securityContext).?seccompProfile.or(
            variables.omitsSeccompProfile ? optional.none() : optional.of(dyn({'type': 'RuntimeDefault'}))),
          ?'appArmorProfile': dyn(variables.securityContext).?appArmorProfile,
          ?'privileged': dyn(variables.securityContext).?privileged,
          ?'seLinuxOptions': dyn(variables.securityContext).?seLinuxOptions
        }),
        'volumeMounts': dyn(
          [dyn({'name': 'vault-credentials', 'mountPath': '/var/run/secrets/boostport.com'})] + variables.loginMounts +
          (variables.hasFiles ? [dyn({'name': 'vault-secrets', 'mountPath': '/vault/secrets'})] : []) +
          (variables.hasEnvVolume ? [dyn({'name': 'vault-env', 'mountPath': '/vault/env'})] : []) +
          variables.objectMounts)
      }
  # Only a new pod gets new variables. A StatefulSet with OrderedReady and an Argo Rollout replace none while all are unready.
  # So their probe follows the controller: see init/src/hooks.rs.
  - name: followsController
    expression: |-
      variables.onChange == 'restart' && ('rollouts-pod-template-hash' in object.metadata.labels ||
        object.metadata.?ownerReferences.orValue([]).exists(owner,
          owner.?apiVersion.orValue('') == 'apps/v1' && owner.?kind.orValue('') == 'StatefulSet'))
  - name: mayRestartInPlace
    expression: |-
      variables.onChange == 'restart-containers' ||
        variables.onChange == 'restart' && variables.inPlace && object.spec.?restartPolicy.orValue('Always') == 'Always'
  - name: initContainers
    expression: |-
      (
        [{'name': dyn('vault-init')}] +
        (!variables.keep ? [] : [{
          'name': dyn('vault-keep'),
          'args': dyn(['keep']),
          'restartPolicy': dyn('Always'),
          ?'readinessProbe': !variables.hasReadiness ? optional.none() : optional.of(dyn({
            'exec': dyn({'command': [
              '/kubernetes-vault-init', 'ready', variables.followsController ? '--follow-controller' : '--variables'
            ]}),
            'periodSeconds': dyn(5),
            'timeoutSeconds': dyn(5)
          })),
          ?'lifecycle': variables.onChange != 'restart-containers' ? optional.none() : optional.of(dyn({
            'preStop': {'exec': {'command': ['/kubernetes-vault-init', 'ready', '--terminating']}}
          })),
          ?'restartPolicyRules': !variables.mayRestartInPlace ? optional.none() : optional.of(dyn([
            {'action': dyn('RestartAllContainers'), 'exitCodes': dyn({'operator': dyn('In'), 'values': dyn([12])})}
          ]))
        }])
      ).map(own, [own, variables.container].transformMapEntry(i, part, part))
  # For each container, the variables that get further definitions. Each has its index, and the key in our file.
  #
  # Up to 1.37, the kubelet takes an empty value for a missing key. So a reference becomes an optional fileKeyRef, with an empty
  # text before it. The same fileKeyRef also comes first, for a webhook that keeps only the first definition. An optional
  # reference has only one definition, so that the variable can stay unset.
  #
  # A key of a resolved object keeps its definition, and gets a second, optional one. The kubelet skips that if our file
  # cannot hold a plain value, so any such value arrives unchanged.
  - name: repeated
    expression: |-
      variables.containers.transformList(i, c, !variables.checksKubelet[i] ? [] : [(
          variables.references[i].map(e, !e.value.matches(r'\soptional'), [string(e.index), string(e.name)]) +
          variables.keyRefs[i].map(ref, ref.object in variables.resolved, [string(ref.index), 'VAULT_KEY_' + string(ref.index)])
        ).transformMapEntry(k, pair, {pair[0]: pair[1]})
      ].map(keys, c.env.transformList(j, e, string(j) in keys,
        {'index': dyn(j), 'name': dyn(e.name), 'key': dyn(keys[string(j)]), 'isReference': dyn(has(e.value))}))[0])
  # For each container, its patches in order, each as [op, path, value]. A variable stays in its place, because $(NAME)
  # only refers to earlier ones.
  - name: containerPatches
    expression: |-
      variables.containers.transformList(i, c,
        (size(c.env) > 0 && size(c.env) == size(variables.addedEnv[i]) ? [[dyn('add'), dyn(c.path + '/env'), dyn([])]] : []) +
        variables.addedEnv[i].transformList(j, e, [dyn('add'), dyn(c.path + '/env/' + string(j)), dyn({})]) +
        variables.references[i].map(e, [dyn('replace'), dyn(c.path + '/env/' + e.index), dyn({
          'name': dyn(e.name),
          'valueFrom': dyn({'fileKeyRef': {
            'volumeName': dyn('vault-env'), 'path': dyn(c.name + '.env'), 'key': dyn(e.name), 'optional': dyn(true)
          }})
        })]) +
        variables.texts[i].map(e, [dyn('replace'), dyn(c.path + '/env/' + e.index), dyn({
          'name': string(e.name), 'value': e.parts.map(part, part.text).join('')
        })]) +
        variables.repeated[i].transformList(n, e, [dyn('add'), dyn(c.path + '/env/' + string(e.index + n + 1)), dyn({
          'name': dyn(e.name),
          'valueFrom': dyn({'fileKeyRef': {
            'volumeName': dyn('vault-env'), 'path': dyn(c.name + '.env'), 'key': dyn(e.key), 'optional': dyn(true)
          }})
        })]) +
        variables.repeated[i].transformList(n, e, e.isReference, [dyn(e.index + n + 1), e.name])
          .transformList(n, pair, [dyn('add'), dyn(c.path + '/env/' + string(pair[0] + n)), dyn({'name': pair[1]})]) +
        [variables.innerReferences[i].transformList(j, e, [dyn('add'), dyn(c.path + '/env/' + string(j)), dyn({
          'name': dyn(e.name),
          'valueFrom': dyn({'fileKeyRef': {
            'volumeName': dyn('vault-env'), 'path': dyn(c.name + '.env'), 'key': dyn(e.name), 'optional': dyn(true)
          }})
        })])].map(fromFile, fromFile + variables.innerReferences[i].transformList(j, e,
          [dyn('add'), dyn(c.path + '/env/' + string(j)), dyn({'name': e.name})]) + fromFile)[0] +
        // A mounted Secret or ConfigMap is always read-only.
        c.mounts.transformList(j, m, m.name in variables.copies,
          [dyn('add'), dyn(c.path + '/volumeMounts/' + string(j) + '/readOnly'), dyn(true)]) +
        (size(c.mounts) == 0 && (size(variables.newMounts[i]) > 0 || variables.checksKubelet[i])
          ? [[dyn('add'), dyn(c.path + '/volumeMounts'), dyn([])]] : []) +
        variables.newMounts[i].map(mount, [dyn('add'), dyn(c.path + '/volumeMounts/-'), dyn(mount)]) +
        (!variables.checksKubelet[i] ? [] :
          variables.kubeletCheck.keys.map(key, [dyn('add'), dyn(c.path + '/env/-'), dyn({
            'name': dyn('VAULT_NEEDS_KUBELET_1_35'),
            'valueFrom': dyn({'fileKeyRef': {
              'volumeName': dyn('vault-env'), 'path': dyn(c.name + '.env'), 'key': dyn(key),
              'optional': dyn(key == 'VAULT_NO_EMPTY_VALUE')
            }})
          })]) +
          [[dyn('add'), dyn(c.path + '/volumeMounts/-'), variables.kubeletCheck.mount]]))
