# The spec of the ValidatingAdmissionPolicy that refuses a workload without our label if it reads a reference from a Secret:
# docs/annotations.md. The API server evaluates it for each Secret of the namespace that has our mark as a label.
#
# The chart puts the variables of injection/workloads.yaml in front, and those of injection/helm-objects.yaml for that Secret,
# with the prefix `secret_`.
#
# It sees the workloads of others, so its own failure blocks nothing. It uses only the CEL of Kubernetes 1.30.
failurePolicy: Ignore
# The API server has all Secrets in memory anyway. For ConfigMaps, it would start a further cache.
paramKind: {apiVersion: v1, kind: Secret}
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - {apiGroups: ["", batch], apiVersions: [v1], operations: [CREATE], resources: [jobs, pods], scope: "*"}
    - apiGroups: [apps, batch, apps.kruise.io, apps.openshift.io, argoproj.io, keda.sh, serving.knative.dev]
      apiVersions: [v1, v1alpha1, v1beta1]
      operations: [CREATE, UPDATE]
      resources: [clonesets, cronjobs, daemonsets, deploymentconfigs, deployments, rollouts, scaledjobs, services, statefulsets]
      scope: "*"
variables:
  # Any other pod may be the replacement of a running one.
  - name: isChecked
    expression: |-
      (!variables.isPod || 'helm.sh/hook' in variables.annotations[0]) && !variables.isOurs[0] && variables.watched &&
        variables.isUsersOwn && !variables.isOnPurpose && !variables.isOfBankVaults[0]
  - name: secret
    expression: string(dyn(params).metadata.name)
  # For the new object and the old one, whether it lacks the label and reads a key with a reference.
  - name: readsReference
    expression: |-
      variables.indexes.map(i, !variables.isOurs[i] && variables.containers[i].exists(c,
        c.?env.orValue([]).exists(e, e.?valueFrom.?secretKeyRef.?name.orValue('') == variables.secret &&
          e.valueFrom.secretKeyRef.key in variables.secret_keys[0]) ||
        c.?envFrom.orValue([]).exists(from, from.?secretRef.?name.orValue('') == variables.secret &&
          variables.secret_keys[0].exists(key, !c.?env.orValue([]).exists(e, e.name == from.?prefix.orValue('') + key))) ||
        variables.templates[i].spec.?volumes.orValue([]).exists(v, c.?volumeMounts.orValue([]).exists(m, m.name == v.name) &&
          ([v] + v.?projected.?sources.orValue([])).exists(s,
            s.?secret.?secretName.or(s.?secret.?name).orValue('') == variables.secret && (has(s.secret.items)
              ? s.secret.items.exists(item, item.key in variables.secret_keys[0])
              : c.volumeMounts.exists(m, m.name == v.name &&
                  variables.secret_keys[0].exists(key, m.?subPath.orValue(key) == key)))))))
validations:
  - expression: "!variables.isChecked || !(variables.readsReference in [[true], [true, false]])"
    messageExpression: |-
      variables.subject + ' reads a vault: reference from the Secret ' + variables.secret + '. Without our label, that ' +
      'reference becomes its password. Run kubernetes-vault lint --fix on the workload and the Secret. With Helm, repeat the ' +
      'flags of the post-renderer. If this is on purpose, give the ' + request.kind.kind + ' the annotation ' +
      'pod.boostport.com/vault-unresolved-references: ignore. See docs/annotations.md'
