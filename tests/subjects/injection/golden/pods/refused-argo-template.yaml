# Argo Workflows writes this variable to disk.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
    workflows.argoproj.io/workflow: release
  annotations:
    pod.boostport.com/vault-literal-env: "false"
spec:
  automountServiceAccountToken: false
  containers:
    - name: step
      image: app
      env: [{name: ARGO_TEMPLATE, value: "Use ${vault:secret/shop/deploy#key}"}]
