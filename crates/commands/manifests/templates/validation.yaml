{% for end, policy, purpose in [
  ("validation", validating, "pods"), ("workloads", workloads, "workloads"), ("helm-objects", helm_objects, "objects")
] %}
{% set name = namespace ~ "-kubernetes-vault-" ~ end %}
{% if not loop.first %}
---
{% endif %}
# Refuses {{ purpose }} with which an application would lack its secrets: docs/annotations.md
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ name }}
spec:
  {{ policy.head | indent(2) }}
  variables:
    {% for setting in policy.settings %}
    - name: {{ setting.name }}
      expression: {{ setting.expression }}
    {% endfor %}

  {{ policy.tail | indent(2) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ name }}
spec:
  policyName: {{ name }}
  validationActions: [Deny]
{% if end == "workloads" %}
  # Other pods cost the API server nothing.
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    excludeResourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: [pods], scope: "*"}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ name ~ "-vault-role" }}
spec:
  policyName: {{ name }}
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - {key: pod.boostport.com/vault-role, operator: Exists}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: "*"}
{% endif %}
{% endfor %}
