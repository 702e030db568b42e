# Scrapes every replica, not the Service. For metrics over TLS, add the two lines of docs/certificates.md.
scrape_configs:
  - job_name: kubernetes-vault
    kubernetes_sd_configs:
      - role: endpointslice
        namespaces: {names: [kubernetes-vault]}
    relabel_configs:
      - {source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpointslice_port_name], regex: kubernetes-vault;metrics, action: keep}
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
  # Only with the watcher: docs/watcher.md. Its label `namespace` is that of the workload.
  - job_name: kubernetes-vault-watcher
    honor_labels: true
    kubernetes_sd_configs:
      - role: endpointslice
        namespaces: {names: [kubernetes-vault]}
    relabel_configs:
      - {source_labels: [__meta_kubernetes_service_name], regex: kubernetes-vault-watcher, action: keep}
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
rule_files:
  - /etc/prometheus/kubernetes-vault/rules.yaml
  # Only with the watcher. Without it, KubernetesVaultWatcherAbsent would fire.
  # - /etc/prometheus/kubernetes-vault/watcher-rules.yaml
