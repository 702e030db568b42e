# The spec of the ValidatingAdmissionPolicy that warns of a pod or workload which needs our label, and lacks it:
# docs/annotations.md. The chart adds the variable `watched`.
#
# It sees the workloads of others, so it never refuses, and its own failure blocks nothing. It uses only the CEL of
# Kubernetes 1.30. It has no matchCondition, which could break the mutating policies of others: see injection/mutating.yaml.
failurePolicy: Ignore
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  # No user would see the warning for a Deployment's ReplicaSet.
  resourceRules:
    - {apiGroups: ["", batch], apiVersions: [v1], operations: [CREATE], resources: [jobs, pods], scope: "*"}
    - apiGroups: [apps, batch, apps.kruise.io, apps.openshift.io, argoproj.io, keda.sh, serving.knative.dev]
      apiVersions: [v1, v1alpha1, v1beta1]
      operations: [CREATE, UPDATE]
      resources: [clonesets, cronjobs, daemonsets, deploymentconfigs, deployments, rollouts, scaledjobs, services, statefulsets]
      scope: "*"
variables:
  - name: pod
    expression: |-
      request.kind.kind == 'Pod' ? dyn(object) : dyn(object).spec.?jobTemplate.?spec.or(dyn(object).spec.?jobTargetRef)
        .orValue(dyn(object).spec).?template.orValue({})
  - name: labels
    expression: variables.pod.?metadata.?labels.orValue({})
  - name: annotations
    expression: variables.pod.?metadata.?annotations.orValue({})
  # A Rollout with workloadRef has no containers. A pod that names our init container needs no label.
  - name: isExempt
    expression: |-
      'pod.boostport.com/vault-approle' in variables.labels || 'pod.boostport.com/vault-role' in variables.labels ||
      'pod.boostport.com/vault-init-container' in variables.annotations ||
      'pod.boostport.com/vault-login-container' in variables.annotations ||
      variables.annotations[?'pod.boostport.com/vault-unresolved-references'].orValue('') == 'ignore' ||
      dyn(object).metadata.?annotations[?'pod.boostport.com/vault-unresolved-references'].orValue('') == 'ignore' ||
      !variables.pod.?spec.?containers.hasValue()
  # The message has no value of a variable, which may be a password. After a leak, a user may give all pods vault-refresh.
  # `filter` comes first, because the API server runs it faster than `exists`.
  - name: cause
    expression: |-
      variables.labels.exists(key, key.contains('boostport.com/vault')) ? 'has a misspelt label'
      : dyn(object).metadata.?labels.orValue({}).exists(key, key.contains('boostport.com/vault'))
        ? 'has the label outside of its pod template'
      : variables.annotations.exists(key, key.startsWith('pod.boostport.com/vault-') &&
          !key.matches('/vault-(refresh|literal-env|unresolved-references)$'))
        ? 'has annotations of kubernetes-vault'
      : variables.annotations[?'pod.boostport.com/vault-literal-env'].orValue('') != 'true' &&
          (variables.pod.spec.?initContainers.orValue([]) + variables.pod.spec.containers).exists(c,
            has(c.env) && c.env.filter(e, e.?value.orValue('').contains('vault:')).exists(e,
              e.value.matches(r'(^|(^|[^$])(\$\$)*\$\{)vault:[0-9]*[A-Za-z_][^\s#:]*/[^\s#]+#')))
        ? 'has a vault: reference in a variable'
      : ''
validations:
  - expression: "!variables.watched || variables.isExempt || variables.cause == ''"
    messageExpression: |-
      request.kind.kind + ' ' + string(dyn(object).metadata.?name.orValue('')) + ' ' + variables.cause + '. Without the ' +
      'label pod.boostport.com/vault-approle or vault-role, a pod gets no secrets, and a reference becomes its password. ' +
      'Add the label to the ' + (request.kind.kind == 'Pod' ? 'pod' : 'pod template') + '. If another program resolves ' +
      'the references, add the annotation pod.boostport.com/vault-unresolved-references: ignore there. See docs/annotations.md'
