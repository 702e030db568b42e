{% set name = namespace ~ "-kubernetes-vault-injection" %}
# Turns the label pod.boostport.com/vault-approle into a complete pod: docs/annotations.md
apiVersion: {{ injection_api_version }}
kind: MutatingAdmissionPolicy
metadata:
  name: {{ name }}
spec:
  {{ mutating.head | indent(2) }}
  variables:
    {% for setting in mutating.settings %}
    - name: {{ setting.name }}
      expression: {{ setting.expression }}
    {% endfor %}

  {{ mutating.tail | indent(2) }}
---
apiVersion: {{ injection_api_version }}
kind: MutatingAdmissionPolicyBinding
metadata:
  name: {{ name }}
spec:
  policyName: {{ name }}
