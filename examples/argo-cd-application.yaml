# Installs the chart in the directory `blog` with the plugin of argo-cd-plugin.yaml.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: blog, namespace: argocd}
spec:
  project: default
  source:
    repoURL: https://git.example/platform.git
    targetRevision: main
    path: blog
    plugin:
      name: kubernetes-vault
      env:
        - {name: APPROLE, value: shop.blog}
        - {name: VALUES, value: prod.yaml}    # optional
  destination: {server: "https://kubernetes.default.svc", namespace: shop}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
