# The spec of the ValidatingAdmissionPolicy that limits the lifetime of service account tokens for our roles in Vault:
# docs/security.md. JWT auth accepts such a token until it expires, also after its owner has lost access to the cluster.
#
# It also holds for the kubelet, because the author of a pod chooses the lifetime of a projected token. It sees each token
# request of the cluster, so its own failure blocks nothing.
failurePolicy: Ignore
# With the API server's defaults: otherwise each server-side apply counts as a change.
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [serviceaccounts/token], scope: "*"}
variables:
  - name: audiences
    expression: dyn(object).spec.?audiences.orValue([])
  - name: seconds
    expression: dyn(object).spec.?expirationSeconds.orValue(0)
validations:
  # That is the most that injection/mutating/0-login.yaml asks for.
  - expression: "variables.seconds <= 5 * 86400 || !('kubernetes-vault-applications' in variables.audiences)"
    message: A token with the audience kubernetes-vault-applications may last at most 120h. See docs/service-account-login.md
  - expression: "variables.seconds <= 86400 || !('kubernetes-vault-login' in variables.audiences)"
    message: A token with the audience kubernetes-vault-login may last at most 24h. See docs/security.md
