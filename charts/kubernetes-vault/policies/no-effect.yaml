# The spec of the ValidatingAdmissionPolicy that warns of a label or annotation which has no effect where it stands:
# docs/annotations.md. crates/lint/src/check/no_effect.rs has the same rules for files.
#
# The chart adds the variables `watched`, `loginsOff` and `loginsOfOthers`. Its bindings select all workloads, but only the
# pods with one of our labels, so that other pods cost the API server nothing.
#
# It never refuses, and its own failure blocks nothing. It uses only the CEL of Kubernetes 1.30. It has no matchCondition,
# which could break the mutating policies of others: see injection/mutating.yaml. No message has a value.
failurePolicy: Ignore
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods], scope: "*"}
    - {apiGroups: [batch], apiVersions: [v1], operations: [CREATE], resources: [jobs], scope: "*"}
    - apiGroups: [apps, batch, apps.kruise.io, apps.openshift.io, argoproj.io, keda.sh, serving.knative.dev]
      apiVersions: [v1, v1alpha1, v1beta1]
      operations: [CREATE, UPDATE]
      resources: [clonesets, cronjobs, daemonsets, deploymentconfigs, deployments, rollouts, scaledjobs, services, statefulsets]
      scope: "*"
variables:
  - name: options
    expression: |-
      ['vault-containers', 'vault-cpu', 'vault-credentials', 'vault-discard-token', 'vault-keep', 'vault-literal-env',
        'vault-memory', 'vault-on-change', 'vault-readiness', 'vault-refresh', 'vault-refresh-interval', 'vault-resolve',
        'vault-run-as-user', 'vault-secret-env', 'vault-secret-files', 'vault-secrets-path', 'vault-unresolved-references']
  - name: logins
    expression: "['pod.boostport.com/vault-approle', 'pod.boostport.com/vault-role']"
  - name: isPod
    expression: request.kind.kind == 'Pod'
  - name: subject
    expression: request.kind.kind + ' ' + string(dyn(object).metadata.?name.orValue(''))
  - name: pod
    expression: |-
      variables.isPod ? dyn(object) : dyn(object).spec.?jobTemplate.?spec.or(dyn(object).spec.?jobTargetRef)
        .orValue(dyn(object).spec).?template.orValue({})
  - name: labels
    expression: variables.pod.?metadata.?labels.orValue({})
  - name: annotations
    expression: variables.pod.?metadata.?annotations.orValue({})
  # The metadata that a user may take for that of the pods.
  - name: ofJobs
    expression: "variables.isPod ? [] : [dyn(dyn(object).spec.?jobTemplate.?metadata.orValue({}))]"
  - name: outside
    expression: "variables.isPod ? [] : [dyn(object).metadata] + variables.ofJobs"
  # A Rollout with workloadRef has no containers, so a copy of its template's annotation cannot be recognised.
  - name: isExempt
    expression: |-
      !variables.watched || !variables.pod.?spec.?containers.hasValue() ||
      variables.annotations[?'pod.boostport.com/vault-unresolved-references'].orValue('') == 'ignore' ||
      dyn(object).metadata.?annotations[?'pod.boostport.com/vault-unresolved-references'].orValue('') == 'ignore'
  - name: isRunningPod
    expression: variables.isPod && request.operation == 'UPDATE'
  - name: isNew
    expression: "!variables.isExempt && !variables.isRunningPod"
  # The name of our init container. Only a pod is complete by now, and a template has it only with manual injection.
  - name: marker
    expression: |-
      string(variables.annotations[?'pod.boostport.com/vault-init-container']
        .or(variables.annotations[?'pod.boostport.com/vault-login-container']).orValue(''))
  - name: isOurs
    expression: variables.marker != '' || variables.logins.exists(key, key in variables.labels)
  # A template does not show whether another installation will complete its pods, so the user states it. Helm could look
  # for that installation only with a permission that an installer may lack.
  - name: unservedLogins
    expression: |-
      variables.marker != '' ? [] : variables.loginsOff.filter(name, 'pod.boostport.com/' + name in variables.labels &&
        (variables.isPod || !(name in variables.loginsOfOthers)))
  # A copy of the template's entry does no harm. The policy for a missing label has a workload's own label.
  - name: misplaced
    expression: |-
      (variables.outside.map(metadata, metadata.?annotations.orValue({})).map(own, own.filter(key,
        key.startsWith('pod.boostport.com/') && variables.annotations[?key].orValue(dyn(false)) != own[key]).join(', ')) +
      ((variables.isOurs ? variables.outside : variables.ofJobs).map(metadata, metadata.?labels.orValue({}).filter(key,
        key.startsWith('pod.boostport.com/') && !(key in variables.labels) && !(key in variables.annotations)).join(', ')))
      ).filter(keys, keys != '')
  - name: asLabels
    expression: |-
      !variables.isOurs ? [] : variables.labels.filter(key,
        key.startsWith('pod.boostport.com/') && !(key in variables.logins) && !(key in variables.annotations))
  # In the workloads of others, a short name may belong to another tool.
  - name: withoutPrefix
    expression: |-
      (['vault-approle'] +
        (variables.isOurs ? variables.options : ['vault-on-change', 'vault-resolve', 'vault-secret-env', 'vault-secret-files']))
        .filter(name, (name in variables.annotations || name in variables.labels ||
          variables.outside.exists(metadata, name in metadata.?annotations.orValue({}))) &&
          !('pod.boostport.com/' + name in variables.annotations) &&
          !(name in variables.labels && 'pod.boostport.com/' + name in variables.labels))
  - name: sidecars
    expression: |-
      (variables.pod.spec.?initContainers.orValue([]) + variables.pod.spec.containers).filter(c,
        'keep' in c.?args.orValue([]) || 'keep' in c.?command.orValue([]))
  - name: ourContainers
    expression: variables.pod.spec.?initContainers.orValue([]).filter(c, c.name == variables.marker) + variables.sidecars
  # With manual injection, only the containers' own fields count. The policy and the component name theirs vault-init.
  - name: notApplied
    expression: |-
      variables.marker == '' ? [] :
      [['on-change', 'ON_CHANGE'], ['refresh-interval', 'SECRET_REFRESH_INTERVAL'], ['resolve', 'SECRET_RESOLVE'],
        ['secret-env', 'SECRET_ENV'], ['secret-files', 'SECRET_FILES']].filter(pair,
        variables.annotations[?('pod.boostport.com/vault-' + pair[0])].orValue('').matches(r'(?m)^\s*[^\s#]') &&
          !variables.ourContainers.exists(c, has(c.envFrom) || c.?env.orValue([]).exists(e, e.name == pair[1]))
      ).map(pair, 'vault-' + pair[0]) +
      ['vault-keep', 'vault-readiness'].filter(name, variables.annotations[?('pod.boostport.com/' + name)].orValue('') == 'true' &&
        !variables.sidecars.exists(c, name == 'vault-keep' || has(c.readinessProbe))) +
      (variables.marker == 'vault-init' ? [] : ['vault-containers', 'vault-cpu', 'vault-credentials', 'vault-discard-token',
        'vault-memory', 'vault-run-as-user', 'vault-secrets-path'].filter(name, 'pod.boostport.com/' + name in variables.annotations))
  - name: changed
    expression: |-
      variables.logins.filter(key, dyn(oldObject).metadata.?labels[?key].orValue('') != variables.labels[?key].orValue('')) +
      variables.options.filter(name, !(name in ['vault-refresh', 'vault-unresolved-references']))
        .map(name, 'pod.boostport.com/' + name).filter(key,
          dyn(oldObject).metadata.?annotations[?key].orValue('') != variables.annotations[?key].orValue(''))
# This list comes last, because proxy-variables.yaml continues it.
validations:
  - expression: "!variables.isNew || size(variables.unservedLogins) == 0"
    messageExpression: |-
      variables.subject + ' has the label pod.boostport.com/' + string(variables.unservedLogins[0]) + ', but that login is ' +
      'off. A pod gets no secrets, and a reference becomes its password. ' + (variables.unservedLogins[0] == 'vault-role'
        ? 'Set serviceAccountLogin.enabled=true in the chart, or use the label vault-approle'
        : 'Set controller.enabled=true and injection.enabled=true in the chart, or use the label vault-role') +
      (variables.isPod ? '' : '. If another installation serves it, add it to injection.loginsOfOthers') + '. See docs/annotations.md'
  - expression: "!variables.isNew || size(variables.misplaced) == 0"
    messageExpression: |-
      variables.subject + ' has ' + variables.misplaced.join(', ') + ' outside of its pod template, where that has no ' +
      'effect. Move it to the metadata of the pod template. See docs/annotations.md'
  - expression: "!variables.isNew || size(variables.asLabels) == 0"
    messageExpression: |-
      variables.subject + ' has ' + variables.asLabels.join(', ') + ' as a label, where that has no effect. Only ' +
      'vault-approle and vault-role are labels, so move it to the annotations. See docs/annotations.md'
  - expression: "!variables.isNew || size(variables.withoutPrefix) == 0"
    messageExpression: |-
      variables.subject + ' has ' + variables.withoutPrefix.join(', ') + ' without its prefix, so that has no effect. Give ' +
      (variables.isPod ? 'the pod' : 'the pod template') +
      (variables.withoutPrefix[0] == 'vault-approle' ? ' the label ' : ' the annotation ') +
      'pod.boostport.com/' + string(variables.withoutPrefix[0]) + '. See docs/annotations.md'
  - expression: "!variables.isNew || size(variables.notApplied) == 0"
    messageExpression: |-
      variables.subject + ' has its own init container, so ' + variables.notApplied.join(', ') + ' has no effect. Set ' +
      'that in its containers, or remove them and use only the label. See docs/annotations.md'
  - expression: variables.isExempt || !variables.isRunningPod || size(variables.changed) == 0
    messageExpression: |-
      variables.subject + ' already exists, so the change of ' + variables.changed.join(', ') + ' has no effect. Change ' +
      'the pod template, or create the pod again. See docs/annotations.md'
