# Draining nodes evicts one replica at a time: the other two of three are a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
