# Headless: it lists the controller's pods, for Prometheus and for the controller itself. No pod connects to it to get a
# secret: the controller connects to the pods.
apiVersion: v1
kind: Service
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  {# The protocol is explicit, because server-side apply in Kubernetes 1.20 has no default for it. #}
  ports:
    - name: metrics
      port: 9090
      protocol: TCP
    # Between replicas, with mutual TLS 1.3.
    - name: gossip
      port: 45678
      protocol: TCP
    - name: raft
      port: 45679
      protocol: TCP
  clusterIP: None
  # Replicas must find each other before they are ready, because they only become ready in a cluster.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kubernetes-vault
