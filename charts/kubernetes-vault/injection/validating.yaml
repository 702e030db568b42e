# The spec of the ValidatingAdmissionPolicy, which refuses labelled pods that cannot work: docs/annotations.md.
#
# The chart and the command put their settings in front of the variables: audience, label, marker and watched. The
# marker is the annotation that names the init container. For the label vault-role, the chart replaces the selector.
#
# It uses only the CEL of Kubernetes 1.30. It sees the labelled pods of all namespaces, so it must accept what another
# installation has completed.
failurePolicy: Fail
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector:
    matchExpressions:
      - {key: pod.boostport.com/vault-approle, operator: Exists}
  resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: "*"}
variables:
  - name: annotations
    expression: object.metadata.?annotations.orValue({})
  - name: hasInitContainer
    expression: |-
      object.spec.?initContainers.orValue([]).exists(c,
        c.name == variables.annotations[?('pod.boostport.com/' + variables.marker)].orValue(''))
  - name: hasOurAudience
    expression: |-
      object.spec.?volumes.orValue([]).exists(volume, dyn(volume).?projected.?sources.orValue(null) != null &&
        volume.projected.sources.exists(source, source.?serviceAccountToken.?audience.orValue('') == variables.audience))
  - name: options
    expression: |-
      [variables.label, 'vault-all-keys', 'vault-containers', 'vault-cpu', 'vault-credentials', 'vault-discard-token', variables.marker,
        'vault-keep', 'vault-literal-env', 'vault-may-expire', 'vault-memory', 'vault-on-change', 'vault-readiness', 'vault-refresh',
        'vault-refresh-interval', 'vault-resolve', 'vault-run-as-user', 'vault-secret-env', 'vault-secret-files',
        'vault-secrets-path', 'vault-unresolved-references']
  # The mutating policy writes vault-escaped. A chart may give vault-references to all of its objects.
  - name: unknownAnnotations
    expression: |-
      variables.annotations.filter(key, key.contains('boostport') &&
        !(key.replace('pod.boostport.com/', '', 1) in variables.options) &&
        !(key in ['pod.boostport.com/vault-escaped', 'pod.boostport.com/vault-references']))
  # The chart's policies/templates.yaml refuses a workload for these two as well.
  - name: labelError
    expression: |-
      !['approle', 'role'].all(name, 'pod.boostport.com/vault-' + name in object.metadata.labels) ? '' :
        'A pod has one login, but this one has the labels vault-approle and vault-role: remove one'
  - name: annotationError
    expression: |-
      size(variables.unknownAnnotations) == 0 ? '' : 'The annotation ' + string(variables.unknownAnnotations[0]) +
        ' is unknown: after pod.boostport.com/, write one of ' + variables.options.join(', ')
  - name: misplacedLabels
    expression: |-
      object.metadata.labels.filter(key,
        key.startsWith('pod.boostport.com/') && key != 'pod.boostport.com/' + variables.label)
  - name: escaped
    expression: variables.annotations[?'pod.boostport.com/vault-escaped'].orValue('').split('\n')
  # What resembles a reference or contains one, by the rules of mutating/1-environment.yaml.
  - name: references
    expression: |-
      variables.annotations[?'pod.boostport.com/vault-literal-env'].orValue('') == 'true' ? [] :
      (object.spec.?initContainers.orValue([]) + object.spec.containers).map(c, c.?env.orValue([]).filter(e,
        has(e.value) && e.value.matches('(?i)vault:') && (
          e.value.matches(r'(^|[^$])(\$\$)*\$\{vault:[^}]*#') ||
          e.value.matches(r'(?i)^\s*(vault:|(["\x27]|>>)vault:.*#)') && (
            e.value.matches(r'^[^:]*:([^:][^#]*)?#|^vault:login$') ||
            e.value.matches(r'^[^:]*:([^:][^/]*)?/') && !e.value.matches(r'^[^:]*:([0-9]+[/,?]|//)')
          ) && (
            !e.value.matches(r'^[^:]*:\s') ||
            e.value.matches(r'^[^:]*:\s+([^\s#]\S*|[^\s#]*/[^\s#]*\s*#\s*[A-Za-z_]\S*((\s+(en|de)code=\S*)*\s+optional)?)(\s+(en|de)code=\S*)*\s*$')
          ) && !(c.name + '/' + e.name in variables.escaped))
      ).map(e, 'The variable ' + e.name + ' of the container ' + c.name)).filter(found, size(found) > 0)
  # Without their effect, a reference in a Secret or ConfigMap would become a password.
  - name: ignoredAnnotations
    expression: |-
      [['vault-resolve', 'SECRET_RESOLVE'], ['vault-secret-env', 'SECRET_ENV']].filter(pair,
        variables.annotations[?('pod.boostport.com/' + pair[0])].orValue('').matches(r'(?m)^\s*\w') &&
          !object.spec.?initContainers.orValue([]).exists(c, c.?env.orValue([]).exists(e, e.name == pair[1]))
      ).map(pair, pair[0])
# The API server reports the first that fails.
validations:
  - expression: variables.labelError == ''
    messageExpression: variables.labelError + '. See docs/annotations.md'
  - expression: "!('pod.boostport.com/vault-error' in variables.annotations)"
    messageExpression: |-
      string(variables.annotations[?'pod.boostport.com/vault-error'].orValue('')) + '. See docs/annotations.md'
  - expression: variables.watched || variables.hasInitContainer && !variables.hasOurAudience
    messageExpression: |-
      'kubernetes-vault did not add its init container, or will not serve this pod: this installation does not serve ' +
      'the namespace ' + request.namespace + '. Add it to watchNamespace, or enable injection in the installation ' +
      'that serves it. See docs/annotations.md'
  - expression: "!variables.watched || variables.annotationError == ''"
    messageExpression: variables.annotationError + '. See docs/annotations.md'
  - expression: "!variables.watched || size(variables.misplacedLabels) == 0"
    messageExpression: |-
      'The label ' + string(variables.misplacedLabels[?0].orValue('')) + ' is unknown: only ' + variables.label +
      ' is a label, and all options are annotations. See docs/annotations.md'
  - expression: variables.hasInitContainer
    messageExpression: |-
      'kubernetes-vault did not add its init container, because its MutatingAdmissionPolicy is not active. Install it ' +
      'with ' + (variables.label == 'vault-role' ? 'serviceAccountLogin.enabled=true' : 'injection.enabled=true or --injection') +
      '. Before Kubernetes 1.36, use the Kustomize component. See docs/other-installations.md#older-clusters'
  - expression: variables.label == 'vault-role' || 'pod.boostport.com/vault-approle' in variables.annotations
    message: >-
      A pod with its own init container also needs pod.boostport.com/vault-approle as an annotation: add it. See
      docs/annotations.md
  - expression: "!variables.watched || size(variables.references) == 0"
    messageExpression: |-
      string(variables.references[?0][?0].orValue('')) + ' would get a vault: reference as its value, because the ' +
      'pod has its own init container, or a webhook added the variable. Remove that init container, or use a secret ' +
      'file. See docs/annotations.md'
  - expression: "!variables.watched || size(variables.ignoredAnnotations) == 0"
    messageExpression: |-
      'The annotation ' + string(variables.ignoredAnnotations[?0].orValue('')) + ' has no effect, because the pod has ' +
      'its own init container. Remove that init container, or use a secret file. See docs/annotations.md'
  - expression: |-
      !variables.watched || !object.spec.?hostNetwork.orValue(false) ||
        !variables.annotations[?'pod.boostport.com/vault-on-change'].orValue('').startsWith('http')
    message: With hostNetwork, the URL in vault-on-change would reach the node. Write restart. See docs/annotations.md
  - expression: |-
      !variables.watched || object.spec.?initContainers.orValue([]).all(c,
        c.name != 'vault-keep' || !('keep' in c.?args.orValue([])) || c.?restartPolicy.orValue('') == 'Always')
    message: >-
      The sidecar vault-keep lacks restartPolicy: Always, so the pod would never start. A mutating webhook that was built
      before Kubernetes 1.28 removes this field: upgrade that webhook, or exempt the pod from it. See docs/annotations.md
  # An API server without the feature drops the rule after the mutating policy has added it.
  - expression: |-
      !variables.watched || variables.annotations[?'pod.boostport.com/vault-on-change'].orValue('') != 'restart-containers' ||
        object.spec.?initContainers.orValue([]).exists(c,
          dyn(c).?restartPolicyRules.orValue([]).exists(rule, rule.action == 'RestartAllContainers'))
    message: >-
      vault-on-change: restart-containers needs Kubernetes 1.36, and the rule RestartAllContainers on the sidecar. Write
      restart. See docs/rotation.md
