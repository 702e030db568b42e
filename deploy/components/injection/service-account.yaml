# For the label vault-role, it replaces the AppRole's parts of init-container.yaml. The ConfigMap kubernetes-vault-login
# has VAULT_ADDR and the other variables of docs/service-account-login.md. If your roles have an audience, add it below.
- {op: replace, path: /init/env/0, value: {name: VAULT_AUTH_ROLE}}
- {op: copy, from: /pod/metadata/annotations/pod.boostport.com~1vault-role, path: /init/env/0/value}
- {op: add, path: /init/env/1, value: {name: VAULT_AUTH_METHOD, value: kubernetes}}
- {op: add, path: /init/envFrom, value: [{configMapRef: {name: kubernetes-vault-login}}]}
- op: replace
  path: /init/volumeMounts/1
  value: {name: vault-login, mountPath: /var/run/secrets/vault-login, readOnly: true}
- {op: add, path: /pod/metadata/annotations/pod.boostport.com~1vault-login-container, value: vault-init}
# -1 is the last volume, vault-identity.
- {op: remove, path: /pod/spec/volumes/-1}
- op: add
  path: /pod/spec/volumes/-
  value:
    name: vault-login
    projected:
      sources:
        # OpenBao's Kubernetes auth checks this token at each renewal. For JWT auth, write 600, or no pod starts.
        - serviceAccountToken: {expirationSeconds: 31536000, path: token}
