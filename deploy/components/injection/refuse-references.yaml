# The component resolves no reference in a variable, so the build must fail for one. Only a replacement can search with a
# pattern. It fails where it finds a variable whose name is text, and prints its path. It also fails if it finds nothing, so
# it searches in a copy that has one more variable, whose name has that path.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: copy-variables}
target: {annotationSelector: "vault-pending, pod.boostport.com/vault-literal-env!=true"}
patch: |
  - op: add
    path: /variables
    value: [[{env: [{value: "vault:a/b#c", name: {"a variable has a reference: use vault-secret-files": a}}]}]]
  - {op: copy, from: /pod/spec/initContainers, path: /variables/0}
  - {op: copy, from: /pod/spec/containers, path: /variables/0}
---
apiVersion: builtin
kind: ReplacementTransformer
metadata: {name: refuse-references}
replacements:
  - source: {kind: VaultMounts, fieldPath: kind}
    targets:
      - select: {annotationSelector: "vault-pending, pod.boostport.com/vault-literal-env!=true"}
        fieldPaths:
          - 'variables.*.*.env.[value=(^|\$\{)vault:(\d*\pL|_|~)\S*/\S+#].name.a variable has a reference: use vault-secret-files'
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: remove-variables}
target: {annotationSelector: "vault-pending, pod.boostport.com/vault-literal-env!=true"}
patch: |
  - {op: remove, path: /variables}
