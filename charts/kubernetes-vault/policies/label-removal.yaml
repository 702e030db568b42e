# The spec of the ValidatingAdmissionPolicy that reports an update which removes our label from a workload that may
# still need it: docs/helm-charts.md. The chart adds the variable `watched`.
#
# It uses only the CEL of Kubernetes 1.30. It cannot see what a Secret contains, and its own failure blocks nothing.
failurePolicy: Ignore
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  # The template of a Job cannot change. No rule has a wildcard, so that other objects cost the API server nothing.
  resourceRules:
    - apiGroups: ["", apps, batch, apps.kruise.io, apps.openshift.io, argoproj.io, keda.sh]
      apiVersions: [v1, v1alpha1, v1beta1]
      operations: [UPDATE]
      resources:
        - clonesets
        - cronjobs
        - daemonsets
        - deploymentconfigs
        - deployments
        - replicasets
        - replicationcontrollers
        - rollouts
        - scaledjobs
        - statefulsets
      scope: "*"
    - {apiGroups: [serving.knative.dev], apiVersions: [v1], operations: [UPDATE], resources: [services], scope: "*"}
variables:
  # The old pod template, and the new one.
  - name: templates
    expression: |-
      [dyn(oldObject).spec, dyn(object).spec].map(spec,
        dyn(spec.?jobTemplate.?spec.or(spec.?jobTargetRef).orValue(spec).?template.orValue({})))
  - name: removesLabel
    expression: |-
      variables.templates.map(template, ['approle', 'role'].exists(name,
        'pod.boostport.com/vault-' + name in template.?metadata.?labels.orValue({}))) == [true, false]
  - name: annotations
    expression: variables.templates.map(template, dyn(template.?metadata.?annotations.orValue({})))
  - name: containers
    expression: |-
      variables.templates.map(template, dyn(template.spec.?initContainers.orValue([]) + template.spec.containers))
  # `kubectl rollout undo` drops the workload's annotations, so the old ones count too. In the old template, the
  # annotation was meant for other objects.
  - name: isOnPurpose
    expression: |-
      ['pod.boostport.com/vault-unresolved-references'].all(name,
        [dyn(oldObject), dyn(object)].exists(workload, workload.metadata.?annotations[?name].orValue('') == 'ignore') ||
        variables.annotations.map(annotations, annotations[?name].orValue('') == 'ignore') == [false, true])
  - name: hasReferences
    expression: |-
      ['resolve', 'secret-env', 'secret-files'].exists(name,
        variables.annotations[1][?('pod.boostport.com/vault-' + name)].orValue('').matches(r'(?m)^\s*[^\s#]')) ||
      variables.annotations[1][?'pod.boostport.com/vault-literal-env'].orValue('') != 'true' &&
      variables.containers[1].exists(c, c.?env.orValue([]).exists(e,
        e.?value.orValue('').matches(r'^vault:[^\s:#]+/.*#|(^|[^$])(\$\$)*\$\{vault:[^}]*#|vault%3A.*%23')))
  - name: stillRead
    expression: |-
      variables.annotations[0][?'pod.boostport.com/vault-resolve'].orValue('').lowerAscii().findAll(r'[^\s,]+').filter(name,
        variables.templates[1].spec.?volumes.orValue([]).exists(v, ([v] + v.?projected.?sources.orValue([])).exists(s,
          name == 'secret/' + s.?secret.?secretName.or(s.?secret.?name).orValue('') ||
          name == 'configmap/' + s.?configMap.?name.orValue(''))) ||
        variables.containers[1].exists(c, (c.?env.orValue([]) + c.?envFrom.orValue([])).exists(e,
          name == 'secret/' + e.?valueFrom.?secretKeyRef.or(e.?secretRef).?name.orValue('') ||
          name == 'configmap/' + e.?valueFrom.?configMapKeyRef.or(e.?configMapRef).?name.orValue(''))))
  # `lint --fix` replaces the references of envFrom with lines of vault-secret-env, which do not name their object.
  - name: keepsEnvFrom
    expression: |-
      'pod.boostport.com/vault-secret-env' in variables.annotations[0] &&
        variables.containers[1].exists(c, c.?envFrom.orValue([]).exists(source,
          variables.containers[0].exists(old, source in old.?envFrom.orValue([]))))
validations:
  - expression: |-
      !variables.watched || !variables.removesLabel || variables.isOnPurpose ||
        !variables.hasReferences && size(variables.stillRead) == 0 && !variables.keepsEnvFrom
    messageExpression: |-
      'This update removes the label of kubernetes-vault from ' + request.kind.kind + ' ' + request.name + ', which ' +
      (variables.hasReferences ? 'still has references'
        : size(variables.stillRead) > 0 ? 'still reads ' + string(variables.stillRead[0]) : 'still has the same envFrom') +
      '. Its pods would get the text of a reference as their password. With Helm, repeat the flags of the ' +
      'post-renderer. To remove the label on purpose, first give the ' + request.kind.kind + ' the annotation ' +
      'pod.boostport.com/vault-unresolved-references: ignore, and remove that afterwards. See docs/helm-charts.md'
