# Templates with the stock Vault Agent, which uses the token of the init container (docs/secrets.md).
#
# HashiCorp documents the agent's token_file method as meant for development, and not for production.
#
# 1. Run: sh deploy/vault/add-application.sh --apply default shop
# 2. Run: vault kv put secret/default/shop/db user=shop password=secret
# 3. Set the init container's image and VAULT_ADDR below. Native sidecars need Kubernetes 1.29.
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-agent
data:
  agent.hcl: |
    auto_auth {
      method "token_file" {
        config = { token_file_path = "/var/run/secrets/boostport.com/token" }
      }
    }

    template {
      destination          = "/vault/secrets/database.ini"
      error_on_missing_key = true
      contents             = <<-EOT
        [database]
        {{- with secret "secret/data/default/shop/db" }}
        url = postgres://{{ .Data.data.user }}:{{ .Data.data.password }}@db/shop
        {{- end }}
        EOT
    }
---
apiVersion: v1
kind: Pod
metadata:
  name: shop
  annotations:
    pod.boostport.com/vault-approle: default.shop
    pod.boostport.com/vault-init-container: install
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  initContainers:
    - name: install
      image: registry.example/kubernetes-vault/init:0.5.0
      env:
        - {name: VAULT_ROLE_ID, valueFrom: {configMapKeyRef: {name: kubernetes-vault-role-ids, key: default.shop}}}
        - {name: BARE_TOKEN, value: "true"}    # writes the file `token`
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: vault, mountPath: /var/run/secrets/boostport.com}
        - {name: identity, mountPath: /var/run/secrets/kubernetes-vault, readOnly: true}
    # The agent renews the token, but cannot get a new one. So the AppRole needs a token_period.
    - name: agent
      image: hashicorp/vault:2.0.1
      command: [vault, agent, -config=/etc/agent/agent.hcl]
      restartPolicy: Always
      env:
        - {name: VAULT_ADDR, value: "https://vault.example:8200"}
        - {name: VAULT_CACERT, value: /var/run/secrets/boostport.com/ca.crt}    # only if the file exists
        - {name: HOME, value: /tmp}
      # The application starts when its file is there.
      startupProbe: {exec: {command: [test, -e, /vault/secrets/database.ini]}, periodSeconds: 1, failureThreshold: 120}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: vault, mountPath: /var/run/secrets/boostport.com, readOnly: true}
        - {name: agent, mountPath: /etc/agent, readOnly: true}
        - {name: secrets, mountPath: /vault/secrets}
  containers:
    - name: app
      image: busybox:1.37
      command: [sleep, "86400"]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: secrets, mountPath: /vault/secrets, readOnly: true}]
  volumes:
    - {name: vault, emptyDir: {medium: Memory}}
    - {name: secrets, emptyDir: {medium: Memory}}
    - {name: agent, configMap: {name: shop-agent}}
    - name: identity
      projected:
        sources:
          - serviceAccountToken: {audience: "kubernetes-vault://kubernetes-vault/kubernetes-vault", expirationSeconds: 600, path: token}
          - configMap: {name: kubernetes-vault-ca}
