# Scrapes every replica, not the Service. docs/monitoring.md says where the files come from.
scrape_configs:
  - job_name: kubernetes-vault
    # Remove these two keys for a profile that serves its metrics without TLS, such as quick-start.
    scheme: https
    tls_config:
      # The certificate of each replica has the name of the Service.
      server_name: kubernetes-vault
      ca_file: /etc/prometheus/kubernetes-vault/ca.crt
      cert_file: /etc/prometheus/kubernetes-vault/prometheus.pem
      key_file: /etc/prometheus/kubernetes-vault/prometheus.pem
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
