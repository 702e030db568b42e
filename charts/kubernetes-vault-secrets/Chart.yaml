apiVersion: v2
name: kubernetes-vault-secrets
description: Writes Kubernetes Secrets from Vault and keeps them current, for an Ingress, an image pull or an operator
type: application
version: 0.11.0
appVersion: 0.11.0
