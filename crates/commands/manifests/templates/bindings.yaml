# Which pods may have which AppRoles: docs/bindings.md. Replace the example, and add a key for each team if you like.
# A user who may change this ConfigMap can give every AppRole to every pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ config_map ~ "-bindings" }}
  namespace: {{ namespace }}
data:
  {# The example must be valid: the controller does not start without a binding. #}
  teams.yaml: |
    bindings:
      # Each namespace may have the AppRole with its name, and those that start with its name and a dot.
      - name: own-approles
        approles: ["{namespace}", "{namespace}.*"]
        namespaces: ["*"]
      {% if profile in ["quick-start", "replicated"] %}
      - name: sample-app
        approles: [sample-app]
        namespaces: [default]
        authenticated: true
      {% endif %}
