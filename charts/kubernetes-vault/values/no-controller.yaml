# No controller: pods log in to Vault with their service accounts. See docs/service-account-login.md. Set vault.addr,
# serviceAccountLogin.method, and vault.caCert for a private CA.
controller:
  enabled: false
serviceAccountLogin:
  enabled: true
