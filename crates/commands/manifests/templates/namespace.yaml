apiVersion: v1
kind: Namespace
metadata:
  name: {{ namespace }}
  labels:
    # The controller needs no privileges.
    pod-security.kubernetes.io/enforce: restricted
