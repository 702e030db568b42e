# The spec of the ValidatingAdmissionPolicy that refuses a Secret or ConfigMap from Helm with a reference, unless it is marked
# or has never been: docs/helm-charts.md. A workload does not show that it reads a reference from there, and so needs our label.
#
# The chart and the command put the setting `watched` in front of the variables. It sees the objects of others, so its own
# failure blocks nothing. It uses only the CEL of Kubernetes 1.30.
failurePolicy: Ignore
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  # Helm's own records are large, and no pod reads them.
  objectSelector:
    matchExpressions:
      - {key: owner, operator: NotIn, values: [helm]}
  resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps, secrets], scope: "*"}
variables:
  - name: annotations
    expression: dyn(object).metadata.?annotations.orValue({})
  - name: labels
    expression: dyn(object).metadata.?labels.orValue({})
  # Helm gives its label to no hook, and Argo CD renders a chart without it.
  - name: isFromChart
    expression: |-
      variables.labels[?'app.kubernetes.io/managed-by'].orValue('') == 'Helm' || 'helm.sh/chart' in variables.labels ||
        'helm.sh/hook' in variables.annotations || 'argocd.argoproj.io/tracking-id' in variables.annotations
  # What Velero restores has existed before.
  - name: isExempt
    expression: |-
      !variables.isFromChart || !variables.watched || size(dyn(object).metadata.?ownerReferences.orValue([])) > 0 ||
      request.operation == 'CREATE' && 'velero.io/restore-name' in variables.labels ||
      [variables.annotations, dyn(namespaceObject).metadata.?annotations.orValue({})].exists(annotations,
        annotations[?'pod.boostport.com/vault-references'].orValue('') == 'allowed') ||
      variables.annotations[?'pod.boostport.com/vault-unresolved-references'].orValue('') == 'ignore' ||
      variables.annotations.exists(key, key.startsWith('vault.security.banzaicloud.io/') || key.contains('.bank-vaults.io/'))
  # CEL cannot decode base64, so these patterns match it. Base64 writes three bytes as four characters, so a byte has three forms.
  #
  # `vault:` at the start of a value, or `${vault:` at each of the three offsets, then a letter, `_` or `~`, and what follows.
  # The pattern is short, because it reads the whole value, and its length counts toward CEL's budget.
  - name: surroundings
    expression: "'(^dmF1bHQ6|(....)?JHt2YXVsdDp|..R7dmF1bHQ6|...ke3ZhdWx0O).{0,400}'"
  # Each of them up to the first `#`, `}`, space or line feed. Other programs also have `${vault:...}`, but without `#`.
  - name: upToKey
    expression: |-
      '(^dmF1bHQ6[Q-Za-f]...|(....)?JHt2YXVsdDp.|.[CSiy]R7dmF1bHQ6[Q-Za-f]...|...ke3ZhdWx0O[k-n]..)(....)*?(' +
      'I[A-Pw-z0-9+/]|f[Q-Za-f]|C[g-v]|' +
      '.[CSiy][A-DM-P]|.[HXn3][0-3]|.[AQgw][o-r]|' +
      '..[AEIMQUYcgkosw048][jgK]|..[BFJNRVZdhlptx159]9)'
  - name: endsWithHash
    expression: "'^(....)+(I[w-z0-9+/]|.[CSiy][M-P]|...j)$'"
  - name: hasSlash
    expression: "'^(....)+(L[w-z0-9+/]|.[CSiy][89+/]|..[AEIMQUYcgkosw048]v)'"
  # `$${`.
  - name: isEscaped
    expression: "'^(..[AEIMQUYcgkosw048]kJHt2|JCR7|.[CSiy]Qke3)'"
  - name: isSecret
    expression: request.kind.kind == 'Secret'
  - name: objects
    expression: "[dyn(object)] + (oldObject == null ? [] : [dyn(oldObject)])"
  # For each of them, its keys with a reference. A search without a pattern comes first, because it is faster.
  - name: keys
    expression: |-
      variables.objects.map(one, one.?data.orValue({}).filter(key,
        [one.data[key]].exists(value, variables.isSecret
          ? (value.contains('dmF1bHQ6') || value.contains('2YXVsdDp') || value.contains('e3ZhdWx0O')) &&
              value.findAll(variables.surroundings).exists(text, text.findAll(variables.upToKey).exists(start,
                start.matches(variables.endsWithHash) && start.matches(variables.hasSlash) && !start.matches(variables.isEscaped)))
          : value.contains('vault:') && value.matches(r'(^|(^|[^$])\$\{)vault:[A-Za-z_~][^\s#}]*/[^\s#}]*#'))))
  # An upgrade without the post-renderer removes the mark, and would leave the references to pods without our label.
  - name: losesMark
    expression: |-
      size(variables.objects) > 1 &&
        variables.objects[1].metadata.?annotations[?'pod.boostport.com/vault-references'].orValue('') == 'allowed'
validations:
  - expression: |-
      variables.isExempt || size(variables.keys[0]) == 0 ||
        size(variables.keys) > 1 && size(variables.keys[1]) > 0 && !variables.losesMark
    messageExpression: |-
      request.kind.kind + ' ' + request.name + ' has a vault: reference, which becomes the password of a pod without our label. ' +
      'Repeat the Helm command with --post-renderer kubernetes-vault and its flags, or print the patches of lint again. If each ' +
      'pod that reads it has the label, or bank-vaults resolves it, give the ' + request.kind.kind + ' or its Namespace the ' +
      'annotation pod.boostport.com/vault-references: allowed. See docs/helm-charts.md'
