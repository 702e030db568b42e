{# One replica, with the pod of the StatefulSet. #}
{% extends "statefulset.yaml" %}
{% block workload %}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
  # The old replica stops first. Otherwise the new one would wait to form a cluster with it.
  strategy:
    type: Recreate
{% endblock %}
{% block placement %}{% endblock %}
{% block storage_comment %}
        # raftDir: the ledger of deliveries survives a restart of the container.
{% endblock %}
