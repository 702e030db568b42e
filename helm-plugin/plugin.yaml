# The post-renderer for Helm 4: docs/helm-charts.md.
apiVersion: v1
type: postrenderer/v1
name: kubernetes-vault
version: 0.11.0
runtime: subprocess
runtimeConfig:
  platformCommand:
    - command: kubernetes-vault
      args: [post-render]
