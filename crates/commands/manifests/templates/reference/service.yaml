apiVersion: v1
kind: Service
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
spec:
  clusterIP: None
  selector:
    run: kubernetes-vault
