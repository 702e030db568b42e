# The spec of the ValidatingAdmissionPolicy that refuses a workload whose pods would be refused: docs/annotations.md.
#
# It has no rule of its own. The chart puts the variables of injection/workloads.yaml in front, and then those that judge a pod:
# once for the new template, with the prefix `new_`, and once for the old one, with `old_`. The API server evaluates a variable
# only when it is needed.
#
# It sees the workloads of others, so its own failure blocks nothing.
failurePolicy: Ignore
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  # With a wildcard, the controller manager does not compile all variables again for each kind. Knative is left out, because it
  # adds containers and names them.
  resourceRules:
    - {apiGroups: [batch], apiVersions: ["*"], operations: [CREATE], resources: [jobs], scope: "*"}
    - apiGroups: [apps, batch, apps.kruise.io, apps.openshift.io, argoproj.io, keda.sh]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [clonesets, cronjobs, daemonsets, deploymentconfigs, deployments, rollouts, scaledjobs, statefulsets]
      scope: "*"
variables:
  - name: isChecked
    expression: |-
      'pod.boostport.com/' + variables.label in variables.labels[0] && variables.watched && variables.isUsersOwn &&
        size(variables.containers[0]) > 0 && !variables.objects.exists(one,
          one.metadata.?annotations[?'pod.boostport.com/vault-unresolved-references'].orValue('') == 'ignore')
  # The mutating policy skips a pod with its own init container.
  - name: error
    expression: |-
      [
        variables.new_labelError,
        variables.new_annotationError,
        variables.new_hasInitContainer ? '' : variables.new_pod_error
      ].filter(error, error != '').join('. ')
  - name: hadError
    expression: |-
      size(variables.objects) > 1 && 'pod.boostport.com/' + variables.label in variables.labels[1] && (
        variables.old_labelError != '' || variables.old_annotationError != '' ||
        !variables.old_hasInitContainer && variables.old_pod_error != '')
validations:
  - expression: "!variables.isChecked || variables.error == '' || variables.hadError"
    messageExpression: |-
      !variables.isChecked ? '' : variables.subject + ' would get no pods. ' + variables.error + '. See docs/annotations.md'
