# Lets the group previews:TEAM create and delete the namespaces TEAM--*, and give the role `edit` in them: docs/many-teams.md
# Without the policy, the ClusterRole reaches all namespaces. So if you remove both, delete the ClusterRole first.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: previews}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [namespaces], operations: [CREATE, DELETE]}
      - {apiGroups: [rbac.authorization.k8s.io], apiVersions: [v1], resources: [rolebindings], operations: [CREATE]}
  variables:
    # Add the prefix that your API server gives to groups, as in 'oidc:previews:'.
    - name: prefix
      expression: "'previews:'"
    - name: teams
      expression: >-
        request.userInfo.groups.filter(group, group.startsWith(variables.prefix)).map(group, group.substring(variables.prefix.size()))
    # The verb `preview` marks the users of the ClusterRole below. Those who may also update, as administrators do, need no limit.
    - name: isExempt
      expression: >-
        !authorizer.group('').resource('namespaces').check('preview').allowed() || authorizer.requestResource.check('update').allowed()
    - name: target
      expression: "request.resource.resource == 'namespaces' ? request.name : request.namespace"
  validations:
    - expression: variables.isExempt || variables.teams.exists(team, variables.target.startsWith(team + '--'))
      message: The name of a preview must start with your team's name and two hyphens.
    # A privileged pod could read the secrets of each other pod on its node.
    - expression: >-
        variables.isExempt || request.operation != 'CREATE' || request.resource.resource != 'namespaces' ||
        object.metadata.?labels[?'pod-security.kubernetes.io/enforce'].orValue('') in ['baseline', 'restricted'] &&
        !('pod-security.kubernetes.io/enforce-version' in object.metadata.labels)
      message: A preview needs the label pod-security.kubernetes.io/enforce, with baseline or restricted, and no enforce-version.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: previews}
spec: {policyName: previews, validationActions: [Deny]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: previews}
rules:
  # `kubectl delete` needs list and watch to see that a namespace is gone. So each team can see the names of all namespaces.
  - {apiGroups: [""], resources: [namespaces], verbs: [get, list, watch, create, delete, preview]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings], verbs: [create]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], resourceNames: [edit], verbs: [bind]}
