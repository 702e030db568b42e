# Runs `check --injection` in the namespace to which you apply this, for a machine without the command: docs/commands.md
apiVersion: v1
kind: ServiceAccount
metadata: {name: check-injection}
---
# The check creates pods only as dry runs, which need the same permission.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: check-injection}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [create, list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: check-injection}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: check-injection}
subjects:
  - {kind: ServiceAccount, name: check-injection}
---
apiVersion: v1
kind: Pod
metadata: {name: check-injection}
spec:
  serviceAccountName: check-injection
  restartPolicy: Never
  securityContext:
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: check
      image: localhost/kubernetes-vault/controller:0.11.0
      command: [kubernetes-vault, check, --injection]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
