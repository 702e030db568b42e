apiVersion: v2
name: kubernetes-vault
description: Gives each pod its own Vault token, with a single-use, response-wrapped AppRole secret_id
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.20.0-0"
