apiVersion: v2
name: kubernetes-vault
description: Gives Kubernetes pods their secrets from Vault, as environment variables and files, or a Vault token of their own
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.20.0-0"
