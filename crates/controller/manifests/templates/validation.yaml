{% set name = namespace ~ "-kubernetes-vault-validation" %}
# Refuses labelled pods that cannot work: docs/annotations.md
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ name }}
spec:
  {{ validating.head | indent(2) }}
  variables:
    {% for setting in validating.settings %}
    - name: {{ setting.name }}
      expression: {{ setting.expression }}
    {% endfor %}

  {{ validating.tail | indent(2) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ name }}
spec:
  policyName: {{ name }}
  validationActions: [Deny]
