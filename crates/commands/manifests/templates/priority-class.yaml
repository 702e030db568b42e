apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: kubernetes-vault
description: No pod that needs a secret starts while kubernetes-vault is down.
# Above ordinary pods, and far below system pods.
value: 1000000
