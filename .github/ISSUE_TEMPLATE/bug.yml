name: Bug
description: Something does not work as documented
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Report security problems [privately](../security/advisories/new) instead.
        [Troubleshooting](../blob/HEAD/docs/troubleshooting.md) has the known causes of pods that wait.
  - type: textarea
    id: problem
    attributes:
      label: What happens, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: check
    attributes:
      label: Output of `check`
      description: "`kubectl -n kubernetes-vault exec service/kubernetes-vault -- kubernetes-vault check`"
      render: text
    validations:
      required: true
  - type: textarea
    id: explain
    attributes:
      label: Output of `explain`
      description: "If a pod gets no token: `kubectl -n kubernetes-vault exec service/kubernetes-vault -- kubernetes-vault explain pod NAMESPACE/NAME`"
      render: text
  - type: textarea
    id: log
    attributes:
      label: Log of the controller
      description: "`kubectl -n kubernetes-vault logs -l app.kubernetes.io/name=kubernetes-vault --tail=50`. Read it before you post it: it names your pods and AppRoles."
      render: text
  - type: input
    id: versions
    attributes:
      label: Versions
      placeholder: kubernetes-vault 0.11.0, Kubernetes 1.34, Vault 2.0
    validations:
      required: true
