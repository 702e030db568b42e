# The spec of the ValidatingAdmissionPolicy that refuses the change which brings a fault into a workload:
# docs/annotations.md.
#
# The chart and the command put their settings in front of the variables: ignoresReferences, loginsOfOthers, loginsOff,
# refuses, restartsFor, store and watched. With `refuses` false, it is the chart's policy that warns of all other faults: those that
# a workload had before, and those of pods and of objects with an owner. A refusal there would stop a replacement pod.
#
# It sees the workloads of others, so its own failure blocks nothing. It uses only the CEL of Kubernetes 1.30. It has no
# matchCondition, which could break the mutating policies of others: see mutating.yaml. No message has a value.
failurePolicy: Ignore
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  # The template of a Job cannot change. No rule has a wildcard, so that other objects cost the API server nothing.
  resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods, replicationcontrollers], scope: "*"}
    - {apiGroups: [batch], apiVersions: [v1], operations: [CREATE], resources: [jobs], scope: "*"}
    - apiGroups: [apps, batch, apps.kruise.io, apps.openshift.io, argoproj.io, keda.sh, serving.knative.dev]
      apiVersions: [v1, v1alpha1, v1beta1]
      operations: [CREATE, UPDATE]
      resources: [clonesets, cronjobs, daemonsets, deploymentconfigs, deployments, replicasets, rollouts, scaledjobs, services, statefulsets]
      scope: "*"
variables:
  - name: isPod
    expression: request.kind.kind == 'Pod'
  - name: isRunningPod
    expression: variables.isPod && request.operation == 'UPDATE'
  - name: subject
    expression: request.kind.kind + ' ' + string(dyn(object).metadata.?name.orValue(''))
  - name: place
    expression: "variables.isPod ? 'the pod' : 'the pod template'"
  - name: logins
    expression: "['pod.boostport.com/vault-approle', 'pod.boostport.com/vault-role']"
  - name: options
    expression: |-
      ['vault-all-keys', 'vault-containers', 'vault-cpu', 'vault-credentials', 'vault-discard-token', 'vault-keep', 'vault-literal-env',
        'vault-may-expire', 'vault-memory', 'vault-on-change', 'vault-readiness', 'vault-refresh', 'vault-refresh-interval',
        'vault-resolve', 'vault-run-as-user', 'vault-secret-env', 'vault-secret-files', 'vault-secrets-path', 'vault-unresolved-references']

  # Each of the next lists has an item for the new object, and after an update of a workload one for the old object.
  - name: objects
    expression: "variables.isPod || request.operation == 'CREATE' ? [dyn(object)] : [dyn(object), dyn(oldObject)]"
  - name: indexes
    expression: "size(variables.objects) == 1 ? [0] : [0, 1]"
  - name: templates
    expression: |-
      variables.objects.map(one, variables.isPod ? one :
        dyn(one.spec.?jobTemplate.?spec.or(one.spec.?jobTargetRef).orValue(one.spec).?template.orValue({})))
  - name: labels
    expression: variables.templates.map(template, dyn(template.?metadata.?labels.orValue({})))
  - name: annotations
    expression: variables.templates.map(template, dyn(template.?metadata.?annotations.orValue({})))
  - name: containers
    expression: |-
      variables.templates.map(template, dyn(template.?spec.?initContainers.orValue([]) + template.?spec.?containers.orValue([])))
  # The metadata that a user may take for that of the pods.
  - name: outside
    expression: |-
      variables.objects.map(one, variables.isPod ? [] : [dyn(one.metadata), dyn(one.spec.?jobTemplate.?metadata.orValue({}))])
  - name: isLabelled
    expression: variables.labels.map(labels, variables.logins.exists(key, key in labels))
  # The name of our init container. Only a pod is complete by now, and a template has it only with manual injection.
  - name: markers
    expression: |-
      variables.annotations.map(annotations, string(annotations[?'pod.boostport.com/vault-init-container']
        .or(annotations[?'pod.boostport.com/vault-login-container']).orValue('')))
  # `filter` comes first, because the API server runs it faster than `exists`. A pipeline puts sentences into the variables
  # of a Job, such as a commit message. Unlike options or a connection string, they have a word without `=`.
  - name: hasReferences
    expression: |-
      variables.indexes.map(i, variables.containers[i].exists(c,
        has(c.env) && c.env.filter(e, e.?value.orValue('').contains('vault:')).exists(e,
          e.value.matches(r'^vault:[0-9]*[A-Za-z_~][^\s#:]*/[^\s#]+#\S+(\s+(optional|(en|de)code=\w+))*\s*$') ||
          e.value.matches(r'(^|[^$])(\$\$)*\$\{vault:[0-9]*[A-Za-z_~][^\s#:]*/[^\s#}]+#') &&
            !(request.kind.kind == 'Job' && e.value.matches(r'(^|\s)[^\s=$-][^\s=$]*(\s|$)'))
        ) && c.name != variables.markers[i] && !('keep' in c.?args.orValue([]) + c.?command.orValue([]))))

  - name: removesLabel
    expression: variables.isLabelled == [false, true]
  # `kubectl rollout undo` drops the workload's annotations, so the old ones count too. In a template that had the label,
  # the annotation was meant for other objects.
  - name: isOnPurpose
    expression: |-
      ['pod.boostport.com/vault-unresolved-references'].all(name,
        variables.objects.exists(one, one.metadata.?annotations[?name].orValue('') == 'ignore') ||
        variables.annotations[0][?name].orValue('') == 'ignore' &&
          !(variables.removesLabel && variables.annotations[1][?name].orValue('') == 'ignore'))
  # What Velero restores has existed before.
  - name: isUsersOwn
    expression: |-
      size(dyn(object).metadata.?ownerReferences.orValue([])) == 0 && (variables.refuses || !variables.isPod) &&
        !(request.operation == 'CREATE' && dyn(object).metadata.?labels[?'velero.io/restore-name'].hasValue())
  # Most objects end here. Only the policy that could report a new object's reference searches its variables.
  # A Rollout with workloadRef has no containers.
  - name: isChecked
    expression: |-
      variables.watched && (
        variables.labels.exists(labels, labels.exists(key, key.contains('vault'))) ||
        variables.annotations[0].exists(key, key.contains('vault')) ||
        variables.outside[0].exists(own, own.?labels.orValue({}).exists(key, key.contains('vault')) ||
          own.?annotations.orValue({}).exists(key, key.contains('vault'))) ||
        (variables.refuses == variables.isUsersOwn || !variables.refuses && size(variables.objects) > 1) && variables.hasReferences[0]
      ) && size(variables.containers[0]) > 0 && !variables.isOnPurpose
  - name: isOurs
    expression: variables.indexes.map(i, variables.isLabelled[i] || variables.markers[i] != '')
  - name: isOfBankVaults
    expression: |-
      variables.annotations.map(annotations, annotations.exists(key,
        key.startsWith('vault.security.banzaicloud.io/') || key.contains('.bank-vaults.io/')))
  - name: stillRead
    expression: |-
      variables.annotations[1][?'pod.boostport.com/vault-resolve'].orValue('').lowerAscii().findAll(r'[^\s,]+').filter(name,
        variables.templates[0].spec.?volumes.orValue([]).exists(v, ([v] + v.?projected.?sources.orValue([])).exists(s,
          name == 'secret/' + s.?secret.?secretName.or(s.?secret.?name).orValue('') ||
          name == 'configmap/' + s.?configMap.?name.orValue(''))) ||
        variables.containers[0].exists(c, (c.?env.orValue([]) + c.?envFrom.orValue([])).exists(e,
          name == 'secret/' + e.?valueFrom.?secretKeyRef.or(e.?secretRef).?name.orValue('') ||
          name == 'configmap/' + e.?valueFrom.?configMapKeyRef.or(e.?configMapRef).?name.orValue(''))))
  # A line of vault-secret-env may replace a reference of envFrom, and does not name its object.
  - name: keepsEnvFrom
    expression: |-
      'pod.boostport.com/vault-secret-env' in variables.annotations[1] &&
        variables.containers[0].exists(c, c.?envFrom.orValue([]).exists(source,
          variables.containers[1].exists(old, source in old.?envFrom.orValue([]))))
  - name: sidecars
    expression: |-
      variables.containers.map(containers, containers.filter(c, 'keep' in c.?args.orValue([]) || 'keep' in c.?command.orValue([])))

  # The faults. Each has a text for each object, which is empty if the object lacks the fault.
  #
  # After a leak, a user may give all pods vault-refresh.
  - name: missingLabel
    expression: |-
      variables.indexes.map(i, variables.isOurs[i] ? ''
        : variables.labels[i].exists(key, key.contains('boostport.com/vault')) ? 'has a misspelt label'
        : variables.outside[i].exists(own, own.?labels.orValue({}).exists(key, key.contains('boostport.com/vault')))
          ? 'has the label outside of its pod template'
        : variables.annotations[i].exists(key, key.startsWith('pod.boostport.com/vault-') &&
            !key.matches('/vault-(refresh|literal-env|references|unresolved-references)$'))
          ? 'has annotations of kubernetes-vault'
        : variables.isOfBankVaults[i] ? ''
        : variables.hasReferences[i] && (variables.removesLabel || !variables.ignoresReferences) &&
            variables.annotations[i][?'pod.boostport.com/vault-literal-env'].orValue('') != 'true'
          ? 'has a vault: reference in a variable'
        : !variables.removesLabel ? ''
        : size(variables.stillRead) > 0 ? 'still reads ' + string(variables.stillRead[0])
        : variables.keepsEnvFrom ? 'still has the same envFrom'
        : ''
      ).map(cause, cause == '' ? '' : cause + (variables.removesLabel ? ', and this update removes our label' : '') +
        '. Without the label, a reference becomes its password. Give ' + variables.place + ' the label ' +
        'pod.boostport.com/vault-approle: NAME, or vault-role' + (variables.isPod ? '' : '. With Helm, repeat the flags of the post-renderer'))
  # A template does not show whether another installation will complete its pods, so the user states it. Helm could look
  # for that installation only with a permission that an installer may lack.
  - name: loginIsOff
    expression: |-
      variables.indexes.map(i, variables.markers[i] != '' || 'pod.boostport.com/vault-error' in variables.annotations[i] ? [] :
        variables.loginsOff.filter(name, 'pod.boostport.com/' + name in variables.labels[i] &&
          (variables.isPod || !(name in variables.loginsOfOthers)))
      ).map(names, size(names) == 0 ? '' :
        'has the label pod.boostport.com/' + string(names[0]) + ', but that login is off, so a reference becomes its password. ' +
        (names[0] == 'vault-role'
          ? 'Set serviceAccountLogin.enabled=true in the chart, or use the label vault-approle'
          : 'Set controller.enabled=true in the chart, or use the label vault-role') +
        (variables.isPod ? '' : '. If another installation serves it, add it to injection.loginsOfOthers'))
  # A copy of the template's entry does no harm, and neither does the mark that a chart gives to all of its objects.
  - name: misplacedKeys
    expression: |-
      variables.indexes.map(i, (
        variables.outside[i].map(own, own.?annotations.orValue({})).map(own, own.filter(key,
          key.startsWith('pod.boostport.com/') && variables.annotations[i][?key].orValue(dyn(false)) != own[key] &&
            own[key] != 'ignore' && key != 'pod.boostport.com/vault-references').join(' ')) +
        variables.outside[i].map(own, own.?labels.orValue({}).filter(key, variables.isOurs[i] &&
          key.startsWith('pod.boostport.com/') && !(key in variables.labels[i]) && !(key in variables.annotations[i])).join(' '))
      ).join(' ').findAll(r'\S+'))
  # Each further key is a new fault.
  - name: misplaced
    expression: |-
      variables.misplacedKeys.map(keys, size(keys) == 0 || variables.misplacedKeys[0].exists(key, !(key in keys)) ? '' :
        'has ' + keys.join(', ') + ' outside of its pod template, where that has no effect. Move it to the metadata of the pod template')
  - name: asLabels
    expression: |-
      variables.indexes.map(i, variables.labels[i].filter(key, variables.isOurs[i] && key.startsWith('pod.boostport.com/') &&
        !(key in variables.logins) && !(key in variables.annotations[i])).join(', ')
      ).map(keys, keys == '' ? '' : 'has ' + keys + ' as a label, where that has no effect. Only vault-approle and vault-role ' +
        'are labels, so move it to the annotations')
  # In the workloads of others, a short name may belong to another tool. They only get a warning, and only for a few names.
  - name: shortNames
    expression: |-
      variables.indexes.map(i, (['vault-approle'] + (variables.isOurs[i] ? variables.options :
          ['vault-on-change', 'vault-resolve', 'vault-secret-env', 'vault-secret-files'])).filter(name,
        (name in variables.annotations[i] || name in variables.labels[i] ||
          variables.outside[i].exists(own, name in own.?annotations.orValue({}))) &&
        !('pod.boostport.com/' + name in variables.annotations[i]) &&
        !(name in variables.labels[i] && 'pod.boostport.com/' + name in variables.labels[i]))
      ).map(names, size(names) == 0 ? '' : 'has ' + names.join(', ') + ' without its prefix, so that has no effect. Give ' +
        variables.place + (names[0] == 'vault-approle' ? ' the label' : ' the annotation') + ' pod.boostport.com/' + names[0])
  - name: withoutPrefix
    expression: "variables.indexes.map(i, variables.isOurs[i] ? variables.shortNames[i] : '')"
  # With the label, the policy for pods refuses these.
  - name: notReplaced
    expression: |-
      variables.indexes.map(i, variables.markers[i] != '' && !variables.isLabelled[i] && variables.hasReferences[i] &&
          !variables.ignoresReferences && !variables.isOfBankVaults[i] &&
          variables.annotations[i][?'pod.boostport.com/vault-literal-env'].orValue('') != 'true'
        ? 'has its own init container, so a vault: reference in a variable becomes its password. Use SECRET_ENV, or remove ' +
          'that container and use only the label'
        : '')
  # With manual injection, only the containers' own fields count. The policy and the component name theirs vault-init.
  - name: notApplied
    expression: |-
      variables.indexes.map(i, variables.markers[i] == '' ? [] :
        [['on-change', 'ON_CHANGE'], ['refresh-interval', 'SECRET_REFRESH_INTERVAL'], ['resolve', 'SECRET_RESOLVE'],
          ['secret-env', 'SECRET_ENV'], ['secret-files', 'SECRET_FILES']].filter(pair,
          variables.annotations[i][?('pod.boostport.com/vault-' + pair[0])].orValue('').matches(r'(?m)^\s*[^\s#]') &&
            !(variables.containers[i].filter(c, c.name == variables.markers[i]) + variables.sidecars[i]).exists(c,
              has(c.envFrom) || c.?env.orValue([]).exists(e, e.name == pair[1]))
        ).map(pair, 'vault-' + pair[0]) +
        ['vault-keep', 'vault-readiness'].filter(name, variables.annotations[i][?('pod.boostport.com/' + name)].orValue('') == 'true' &&
          !variables.sidecars[i].exists(c, name == 'vault-keep' || has(c.readinessProbe))) +
        (variables.markers[i] == 'vault-init' ? [] : ['vault-containers', 'vault-cpu', 'vault-credentials', 'vault-discard-token',
          'vault-memory', 'vault-run-as-user', 'vault-secrets-path'].filter(name, 'pod.boostport.com/' + name in variables.annotations[i]))
      ).map(names, size(names) == 0 ? '' : 'has its own init container, so ' + names.join(', ') + ' has no effect. Set that in ' +
        'its containers, or remove them and use only the label')
  - name: restartsAreOff
    expression: |-
      variables.indexes.map(i, [
        'pod.boostport.com/vault-role' in variables.labels[i] || 'pod.boostport.com/vault-login-container' in variables.annotations[i]
          ? 'vault-role' : 'vault-approle'
      ].map(login, variables.isPod || !variables.isOurs[i] || login in variables.restartsFor || login in variables.loginsOff ||
          variables.annotations[i][?'pod.boostport.com/vault-on-change'].orValue('') != 'restart' ? '' :
        'has vault-on-change: restart, but restarts are off, so it would keep an old password. Set restarts.enabled=true' +
        (login == 'vault-role' ? ' and serviceAccountLogin.rolesHaveAudience=true' : '') + ' in the chart')[0])
  # Only the form of a path tells that its credentials end. A pod that ends, as that of a Job, may not outlive them, and
  # neither may an init container. The sidecar updates a file, and only a restart updates a variable.
  - name: mayKeepOldValues
    expression: |-
      variables.indexes.map(i, variables.isLabelled[i] && variables.markers[i] == '' && !variables.isPod &&
        variables.templates[i].spec.?restartPolicy.orValue('Always') == 'Always' &&
        ![['keep', 'false'], ['may-expire', 'true'], ['readiness', 'true'], ['on-change', 'restart-containers']].exists(pair,
          variables.annotations[i][?('pod.boostport.com/vault-' + pair[0])].orValue('') == pair[1]) &&
        (variables.annotations[i][?'pod.boostport.com/vault-on-change'].orValue('') != 'restart' ||
          variables.objects[i].spec.?strategy.or(variables.objects[i].spec.?updateStrategy).?type.orValue('') in ['Recreate', 'OnDelete']))
  - name: exitingContainers
    expression: |-
      variables.templates.map(template, template.?spec.?initContainers.orValue([]).map(c, !has(c.restartPolicy), string(c.name)))
  # A line without a container, and each file, goes to the containers of vault-containers.
  - name: lastingReferences
    expression: |-
      variables.indexes.map(i, !variables.mayKeepOldValues[i] ? '' : [variables.annotations[i]].map(own,
        [own[?'pod.boostport.com/vault-containers'].orValue('').split(',').all(name, name.trim() in variables.exitingContainers[i])].map(allExit,
          own[?'pod.boostport.com/vault-secret-env'].orValue('').findAll(r'(?m)^[ \t]*[^\s#].*').filter(line,
            line.matches('^[^=]*/') ? !(line.trim().split('/')[0] in variables.exitingContainers[i]) : !allExit) +
          (allExit || 'pod.boostport.com/vault-on-change' in own || own[?'pod.boostport.com/vault-keep'].orValue('') == 'true' ? [] :
            own[?'pod.boostport.com/vault-secret-files'].orValue('').findAll(r'(?m)^\s*[^\s#].*')) +
          (own[?'pod.boostport.com/vault-literal-env'].orValue('') == 'true' ? [] :
            variables.containers[i].map(c, !(c.name in variables.exitingContainers[i]),
              c.?env.orValue([]).map(e, e.?value.orValue('')).join('\n').findAll(r'vault:[\w~]\S*#').join('\n')))
        )[0].join('\n'))[0])
  - name: endingPaths
    expression: |-
      variables.lastingReferences.map(text, text.findAll(
          r'[\w.~/-]*pki[\w./-]*/issue/[\w.-]+([\s#?"\x27]|$)|[\w.~/-]+/((creds|sts|static-creds)/[\w.-]+([\s#?"\x27]|$)|issue/[\w.-]+\?[\w=&./-]*|static-cred/)').filter(path,
        !path.matches(r'^(~|secret|kv)/|/data/|\?((namespace|version)=[^&]*&?)+$') && !path.startsWith(variables.store + '/')))
  - name: credentialsEnd
    expression: |-
      variables.endingPaths.map(paths, size(paths) == 0 ? '' :
        'reads credentials that expire or rotate, and would keep running with the old ones. Give the pod template the ' +
        'annotation pod.boostport.com/vault-on-change: restart, which needs the strategy RollingUpdate. For a file that the ' +
        'application reads again, pod.boostport.com/vault-keep: "true" is enough. If they may end, or are in a KV store, give it ' +
        'pod.boostport.com/vault-may-expire: "true"')

  # The policy that refuses reports what only the new object has, if a user has written that. The other one reports the rest.
  - name: reported
    expression: |-
      [[true], [true, false], [true, true]].filter(found, variables.refuses == (variables.isUsersOwn && found != [true, true]))
  # The policy for labelled pods has its own messages for the other faults of a pod.
  - name: message
    expression: |-
      !variables.isChecked || variables.isRunningPod ? '' : (variables.isPod && variables.refuses ? [variables.loginIsOff] : [
        variables.missingLabel, variables.loginIsOff, variables.misplaced, variables.asLabels, variables.withoutPrefix,
        variables.notReplaced, variables.notApplied, variables.restartsAreOff, variables.credentialsEnd
      ]).filter(texts, texts.map(text, text != '') in variables.reported).map(texts, variables.subject + ' ' + texts[0]).join('. ')
# This list comes last, because the chart's policies/advice.yaml continues it.
validations:
  - expression: variables.message == ''
    messageExpression: |-
      variables.message + '. If this is on purpose, give the ' + request.kind.kind + ' the annotation ' +
      'pod.boostport.com/vault-unresolved-references: ignore. See docs/annotations.md'
