# The sample application's permissions: read one secret in the KV store (version 2) at secret/.
path "secret/data/sample" {
  capabilities = ["read"]
}
