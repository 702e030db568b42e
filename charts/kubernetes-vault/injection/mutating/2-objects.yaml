  # The Secrets and ConfigMaps that the pod reads, as secret/NAME and configmap/NAME. Only the init container can see
  # what they contain.

  - name: resolved
    expression: variables.options.?resolve.orValue('').lowerAscii().findAll(r'[^\s,]+')
  - name: resolves
    expression: size(variables.resolved) > 0
  - name: ignoresReferences
    expression: variables.options[?'unresolved-references'].orValue(variables.unresolvedReferences) == 'ignore'
  # A source of `envFrom` may override a key of a resolved object, and shows through an optional variable.
  - name: checksEnvFrom
    expression: |-
      !variables.ignoresReferences || variables.resolves ||
        variables.references.exists(references, references.exists(e, e.value.matches(r'\soptional')))
  # For each volume, its sources. `object` is empty for a token or the downward API. Unlike other lists, `sources` can
  # be null.
  - name: volumeSources
    expression: |-
      variables.ownVolumes.map(v, v.name.startsWith('kube-api-access-') ? [] :
        (has(v.secret) || has(v.configMap) ? [dyn(v)] :
          dyn(v).?projected.?sources.orValue(null) == null ? [] : v.projected.sources).map(s,
          [s.?secret.or(s.?configMap).orValue({})].map(source, {
            'object': dyn(
              has(s.secret) ? 'secret/' + source.?secretName.or(source.?name).orValue('')
              : has(s.configMap) ? 'configmap/' + source.?name.orValue('')
              : ''),
            'need': dyn(source.?optional.orValue(false) ? ' optional' : ' required'),
            'users': dyn([dyn(source).?defaultUser.or(dyn(v).?projected.?defaultUser).orValue(-1)].map(user,
              size(source.?items.orValue([])) == 0 ? [user] : source.items.map(item, dyn(item).?user.orValue(user)))[0]),
            'files': dyn([source.?defaultMode.or(v.?projected.?defaultMode).orValue(420)].map(mode,
              size(source.?items.orValue([])) == 0 ? [{'mode': dyn(mode), 'item': dyn('')}] : source.items.map(item, {
                'mode': dyn(item.?mode.orValue(mode)),
                'item': dyn(' ' + item.?key.orValue('') + ' ' + item.?path.orValue(''))
              }))[0])
          })[0]))
  - name: objectVolumes
    expression: |-
      variables.ownVolumes.transformList(i, v, variables.volumeSources[i].exists(s, s.object != ''), string(v.name))
  # For each container, the variables that are keys of objects.
  - name: keyRefs
    expression: |-
      variables.containers.map(c, c.env.transformList(j, e,
        has(e.valueFrom) && (has(e.valueFrom.secretKeyRef) || has(e.valueFrom.configMapKeyRef)),
        [e.valueFrom.?secretKeyRef.or(e.valueFrom.?configMapKeyRef).value()].map(ref, {
          'index': dyn(j),
          'name': dyn(e.?name.orValue('')),
          'object': dyn((has(e.valueFrom.secretKeyRef) ? 'secret/' : 'configmap/') + ref.?name.orValue('')),
          'need': dyn(ref.?optional.orValue(false) ? ' optional' : ' required'),
          'key': dyn(ref.?key.orValue(''))
        })[0]))
  # POD_OBJECTS, or empty if there is nothing to resolve or check. crates/references/src/description.rs has its format.
  - name: description
    expression: |-
      !variables.checksEnvFrom || size(variables.objectVolumes) == 0 &&
          variables.keyRefs.all(refs, size(refs) == 0) && variables.containers.all(c, size(c.envFrom) == 0) ? '' : (
        (object.spec.?securityContext.?fsGroup.hasValue() ? ['fsGroup'] : []) +
        variables.ownVolumes.transformList(i, v, variables.volumeSources[i].exists(s, s.object != ''),
          variables.volumeSources[i].filter(s, s.object != '').map(s, s.files.map(file,
            s.object + s.need + ' volume ' + v.name + ' ' + string(file.mode) + file.item).join('\n')).join('\n')) +
        variables.containers.transformList(i, c, (
          ['container ' + c.name] +
          c.mounts.filter(m, m.name in variables.objectVolumes).map(m, 'mount ' + m.name + ' ' + m.?subPath.orValue('')) +
          c.envFrom.map(from, [from.?secretRef.or(from.?configMapRef).orValue({})].map(ref,
            (has(from.secretRef) ? 'secret/' : 'configmap/') + ref.?name.orValue('') +
            (ref.?optional.orValue(false) ? ' optional' : ' required') + ' envFrom ' + from.?prefix.orValue(''))[0]) +
          (size(c.envFrom) + size(variables.keyRefs[i]) == 0 ? [] : c.env.map(e, 'env ' + e.?name.orValue(''))) +
          variables.keyRefs[i].map(ref, ref.object + ref.need + ' key ' + string(ref.index) + ' ' + ref.key)
        ).join('\n'))
      ).join('\n')
  # The objects in the description, without direct repetitions.
  - name: mentionedObjects
    expression: |-
      [variables.description.findAll(r'(?m)^(secret|configmap)/\S+')].map(names,
        names.transformList(i, name, i == 0 || names[i - 1] != name, name))[0]
  # Linux starts no program with a variable of 128 KiB. The second limit keeps the next search within CEL's budget.
  - name: hasTooManyObjects
    expression: size(variables.description) > 100000 || size(variables.mentionedObjects) > 500
  # The objects that our containers mount.
  - name: objects
    expression: |-
      variables.hasTooManyObjects ? [] : variables.mentionedObjects.transformList(i, name,
        variables.mentionedObjects.indexOf(name) == i && (!variables.ignoresReferences || name in variables.resolved ||
          ['required', 'optional'].exists(need, variables.description.contains(name + ' ' + need + ' envFrom'))),
        name)
  # Any user can read these. A missing object delays the pod only if it is to be resolved, and the pod needs it.
  - name: objectSources
    expression: |-
      variables.objects.transformList(i, name, [name.startsWith('secret/')].map(isSecret, {
        'name': dyn('vault-object-' + string(i)),
        (isSecret ? 'secret' : 'configMap'): dyn({
          (isSecret ? 'secretName' : 'name'): dyn(name.substring(name.indexOf('/') + 1)),
          'optional': dyn(!(name in variables.resolved && variables.description.contains(name + ' required '))),
          'defaultMode': dyn(292)
        })
      })[0])
  # The names of the pod's volumes that become resolved copies.
  - name: copies
    expression: |-
      !variables.resolves ? [] : variables.ownVolumes.transformList(i, v,
        variables.volumeSources[i].exists(s, s.object in variables.resolved), string(v.name))
  - name: objectMounts
    expression: |-
      variables.objects.transformList(i, name, dyn({
        'name': dyn('vault-object-' + string(i)), 'mountPath': dyn('/vault/objects/' + name), 'readOnly': dyn(true)
      })) +
      variables.copies.map(name, dyn({'name': name, 'mountPath': '/vault/objects/copy/' + name}))
  # The user that a volume names for its files, from Kubernetes 1.38. It is -1 without one, or with several.
  - name: copyOwner
    expression: |-
      !variables.resolves ? -1 : [variables.volumeSources.map(sources, sources.map(s, s.object in variables.resolved,
          s.users.map(user, user >= 0, string(user)).join(',')).join(',')).join(',').findAll('[0-9]+')
        ].map(users, size(users) > 0 && users.all(user, user == users[0]) ? int(users[0]) : -1)[0]
  # Without fsGroup, the kubelet's files belong to user 0 and group 0. If not all users can read one, its copy needs that
  # group, and if the group cannot read it either, that user.
  - name: copyNeeds
    expression: |-
      !variables.resolves || object.spec.?securityContext.?fsGroup.hasValue() ? [] : ['group', 'user'].filter(need,
        variables.volumeSources.exists(sources, sources.exists(s, s.object in variables.resolved &&
          s.files.exists(file, file.mode % 8 < 4 && (need == 'group' || file.mode / 8 % 8 < 4)))))
