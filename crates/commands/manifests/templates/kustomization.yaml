#   kubectl apply -k {{ "deploy/" ~ profile }}
#
{% if profile == "quick-start" %}
# One controller, for a trial.
{% elif profile == "replicated" %}
# Three controllers, which authenticate each other with a key derived from the token. If the quick start is running,
# delete its Deployment first: this profile uses a StatefulSet instead.
{% elif profile == "production" %}
# Three controllers with TLS everywhere. Vault's PKI issues their certificates.
# `kubernetes-vault init approle --static-token --pki-mount pki` sets it up.
# Needs a Secret `{{ tls_secret }}` with `vault-ca.crt`, the CA that signed Vault's certificate.
{% elif profile == "external-ca" %}
# Like production, with certificates from your own CA: docs/other-installations.md creates them. Needs a Secret
# `{{ tls_secret }}` with `ca.crt`, `vault-ca.crt`, `metrics.crt`, `metrics.key`, `peer.crt` and `peer.key`.
{% elif profile == "one-namespace" %}
# One controller for the pods of its own namespace, with permissions only there: no ClusterRole.
{% endif %}
{% if vault_addr %}
# Needs a Secret `{{ secret }}` in {{ namespace }} with the key `token`.
{% else %}
# Needs a Secret `{{ secret }}` in {{ namespace }} with the keys `addr` and `token`.
{% endif %}
{% if bindings and not has_example_bindings %}
# Needs a ConfigMap `{{ config_map ~ "-bindings" }}`, which says which pods may have which AppRoles: docs/bindings.md.
{% endif %}
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
{% if namespace != base_namespace %}
{# All objects of this profile are then in one namespace, so Kustomize can set it. #}
namespace: {{ namespace }}
{% endif %}
resources:
  - ../base
  {% for file in resources %}
  - {{ file }}
  {% endfor %}
