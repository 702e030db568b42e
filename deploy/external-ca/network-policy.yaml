# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# Restricts connections to the controller, if the network plugin enforces policies. The ports between replicas always
# require a certificate of the cluster; this policy also blocks connection attempts. A pod that any policy selects
# accepts only connections that a policy allows. Probes come from the node and are always allowed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kubernetes-vault
  namespace: kubernetes-vault
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
  # Not Egress: only you know the addresses of the API server and Vault, and the controller connects to every pod that
  # waits.
  policyTypes: [Ingress]
  ingress:
    # Gossip and Raft: replicas only.
    - ports:
        - port: 45678
        - port: 45679
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kubernetes-vault
    # Metrics: from this namespace only. Name the one that your Prometheus runs in.
    - ports:
        - port: 9090
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
    # Calls of running pods. A policy cannot select namespaces by a regular expression: the controller refuses pods that
    # it does not serve.
    - ports:
        - port: 45680
      from:
        - namespaceSelector: {}
