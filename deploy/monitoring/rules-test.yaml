# Each alert of rules.yaml has cases in which it fires, and cases in which it does not.
# Run them with `promtool test rules rules-test.yaml`. `make test` runs them too, and fails if an alert has no case.
rule_files:
  - rules.yaml
evaluation_interval: 1m
tests:
  - name: 'KubernetesVaultAbsent fires: Prometheus scrapes no replica'
    interval: 1m
    input_series: []
    alert_rule_test:
      - alertname: KubernetesVaultAbsent
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: 'Prometheus scrapes no replica of kubernetes-vault.'
              description: 'If no replica runs, new pods get no secret_id. If replicas run, only scraping fails.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultabsent'
  - name: 'KubernetesVaultAbsent does not fire: one replica is enough'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_build_info{namespace="vault",job="kubernetes-vault",instance="a",version="1.0.0"}'
        values: '1x120'
    alert_rule_test:
      - alertname: KubernetesVaultAbsent
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultAbsent does not fire: a rollout takes less than five minutes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_build_info{namespace="vault",job="kubernetes-vault",instance="a",version="1.0.0"}'
        values: '1x4 _x3 1x60'
    alert_rule_test:
      - alertname: KubernetesVaultAbsent
        eval_time: 9m
        exp_alerts: []
  - name: 'KubernetesVaultNoLeader fires: no replica knows a leader'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '0x120'
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="c"}'
        values: '_x60'
    alert_rule_test:
      - alertname: KubernetesVaultNoLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault has no leader and delivers nothing.'
              description: 'No replica in vault knows a leader that has a majority. New pods wait for their secret_id.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultnoleader'
  - name: 'KubernetesVaultNoLeader fires: a replica follows a leader without a majority'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '1x120'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x120'
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1x120'
    alert_rule_test:
      - alertname: KubernetesVaultNoLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault has no leader and delivers nothing.'
              description: 'No replica in vault knows a leader that has a majority. New pods wait for their secret_id.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultnoleader'
  - name: 'KubernetesVaultNoLeader does not fire: one replica knows the leader, the others are disconnected'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '1x120'
    alert_rule_test:
      - alertname: KubernetesVaultNoLeader
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultNoLeader does not fire: an election takes less than a minute'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_leader_known{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1 1 0 1 1 0 1 1'
    alert_rule_test:
      - alertname: KubernetesVaultNoLeader
        eval_time: 6m
        exp_alerts: []
  - name: 'KubernetesVaultNothingDelivered fires: pods wait, and nothing was delivered for five minutes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_waiting_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 4x20'
      - series: 'kubernetesvault_oldest_waiting_pod_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 60+60x20'
      - series: 'kubernetesvault_delivery_seconds_count{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '7x120'
    alert_rule_test:
      - alertname: KubernetesVaultNothingDelivered
        eval_time: 7m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Pods wait for their secret_id, but kubernetes-vault delivers none.'
              description: '4 pods wait. kubernetes-vault in vault has delivered nothing for five minutes.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultnothingdelivered'
  - name: 'KubernetesVaultNothingDelivered does not fire: other pods are served'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_waiting_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '4x20'
      - series: 'kubernetesvault_oldest_waiting_pod_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '60+60x20'
      - series: 'kubernetesvault_delivery_seconds_count{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '7x120'
      - series: 'kubernetesvault_delivery_seconds_count{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '0+1x20'
    alert_rule_test:
      - alertname: KubernetesVaultNothingDelivered
        eval_time: 7m
        exp_alerts: []
  - name: 'KubernetesVaultNothingDelivered does not fire: a single waiting pod may have a problem of its own'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_waiting_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1x20'
      - series: 'kubernetesvault_oldest_waiting_pod_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '60+60x20'
      - series: 'kubernetesvault_delivery_seconds_count{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '7x120'
    alert_rule_test:
      - alertname: KubernetesVaultNothingDelivered
        eval_time: 7m
        exp_alerts: []
  - name: 'KubernetesVaultNothingDelivered does not fire: the pods have just started to wait'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_waiting_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '4x20'
      - series: 'kubernetesvault_oldest_waiting_pod_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '30x20'
      - series: 'kubernetesvault_delivery_seconds_count{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '7x120'
    alert_rule_test:
      - alertname: KubernetesVaultNothingDelivered
        eval_time: 7m
        exp_alerts: []
  - name: 'KubernetesVaultPodsWaiting fires: the same pod has waited for minutes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_oldest_waiting_pod_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 60 120 180 240 300 360'
    alert_rule_test:
      - alertname: KubernetesVaultPodsWaiting
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'A pod has waited for its secret_id for more than two minutes.'
              description: 'kubernetes-vault in vault has not served its oldest waiting pod for 4m 0s. The Events of that pod give the reason.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultpodswaiting'
  - name: 'KubernetesVaultPodsWaiting does not fire: new pods start and are served'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_oldest_waiting_pod_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 5 90 0 30 110 0'
    alert_rule_test:
      - alertname: KubernetesVaultPodsWaiting
        eval_time: 6m
        exp_alerts: []
  - name: 'KubernetesVaultPushesFail fires: half of the pushes fail'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="accepted"}'
        values: '0+3x30'
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="unable"}'
        values: '0+2x30'
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="unknown"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultPushesFail
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'More than a fifth of the pushes to init containers fail.'
              description: '30 pushes from vault failed in the last ten minutes. Pods get their secret_id late or not at all.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultpushesfail'
  - name: 'KubernetesVaultPushesFail does not fire: one push in ten fails'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="accepted"}'
        values: '0+9x30'
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="unknown"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultPushesFail
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultPushesFail does not fire: all pushes fail, but there are only two'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="accepted"}'
        values: '0x120'
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="unknown"}'
        values: '0x9 1x9 2x30'
    alert_rule_test:
      - alertname: KubernetesVaultPushesFail
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultPushesFail does not fire: a busy init container gets another push later'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="accepted"}'
        values: '0+1x30'
      - series: 'kubernetesvault_push_outcomes_total{namespace="vault",job="kubernetes-vault",instance="a",outcome="busy"}'
        values: '0+9x30'
    alert_rule_test:
      - alertname: KubernetesVaultPushesFail
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultPodsRefused fires: two pods have invalid annotations, and a scrape is missed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_refused_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '2x9 stale 2x20'
      - series: 'kubernetesvault_refused_pods{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '2x9 stale 2x20'
    alert_rule_test:
      - alertname: KubernetesVaultPodsRefused
        eval_time: 16m
        exp_alerts:
          - exp_labels:
              severity: info
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault refuses pods because of their annotations or a missing binding.'
              description: '2 pending pods get no secret_id until they are corrected. The SecretIdNotDelivered or AppRoleNotAllowed Event on each pod gives the reason.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultpodsrefused'
  - name: 'KubernetesVaultPodsRefused does not fire: the pod was corrected'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_refused_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1x10 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultPodsRefused
        eval_time: 16m
        exp_alerts: []
  - name: 'KubernetesVaultPodsNotInjected fires: two pods are older than the policy, and the leader changes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_not_injected_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '2x2 0x10'
      - series: 'kubernetesvault_not_injected_pods{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '0x3 2x10'
    alert_rule_test:
      - alertname: KubernetesVaultPodsNotInjected
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Pods have the label of kubernetes-vault, but no init container.'
              description: '2 pods get no secrets, and may run with a vault: reference as their password. Each has a PodNotInjected Event.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultpodsnotinjected'
  - name: 'KubernetesVaultPodsNotInjected does not fire: the pod was created again at once'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_not_injected_pods{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1 0x10'
    alert_rule_test:
      - alertname: KubernetesVaultPodsNotInjected
        eval_time: 6m
        exp_alerts: []
  - name: 'KubernetesVaultVaultUnusable fires: one replica cannot use Vault'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_usable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1x120'
      - series: 'kubernetesvault_vault_usable{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '1 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultVaultUnusable
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
              instance: b
            exp_annotations:
              summary: 'A replica of kubernetes-vault cannot use Vault.'
              description: 'b is not logged in to Vault, or Vault does not serve it. If this replica is the leader, nothing is delivered.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultvaultunusable'
  - name: 'KubernetesVaultVaultUnusable does not fire: Vault fails over to a standby'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_usable{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '1 0 0 1x20'
    alert_rule_test:
      - alertname: KubernetesVaultVaultUnusable
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultVaultErrors fires: a quarter of the requests fail'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_secret_id_requests_total{namespace="vault",job="kubernetes-vault",instance="a",approle="web"}'
        values: '0+4x30'
      - series: 'kubernetesvault_vault_secret_id_failures_total{namespace="vault",job="kubernetes-vault",instance="a",cause="timed_out"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultVaultErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'More than a tenth of the requests to Vault fail.'
              description: '10 requests for a secret_id from vault failed in the last ten minutes because of Vault or the network. Pods wait longer.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultvaulterrors'
  - name: 'KubernetesVaultVaultErrors does not fire: one request in twenty fails'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_secret_id_requests_total{namespace="vault",job="kubernetes-vault",instance="a",approle="web"}'
        values: '0+20x30'
      - series: 'kubernetesvault_vault_secret_id_failures_total{namespace="vault",job="kubernetes-vault",instance="a",cause="timed_out"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultVaultErrors
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultVaultErrors does not fire: an AppRole that does not exist is not an error of Vault'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_secret_id_requests_total{namespace="vault",job="kubernetes-vault",instance="a",approle="unknown"}'
        values: '0+1x30'
      - series: 'kubernetesvault_vault_secret_id_failures_total{namespace="vault",job="kubernetes-vault",instance="a",cause="unknown_role"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultVaultErrors
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultSecretIdsRefused fires: the policy does not cover an AppRole'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_secret_id_failures_total{namespace="vault",job="kubernetes-vault",instance="a",cause="forbidden"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultSecretIdsRefused
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              cause: forbidden
            exp_annotations:
              summary: 'Vault refuses to issue secret_ids for an AppRole.'
              description: 'Vault refused 15 requests from vault in the last 15 minutes (forbidden). Pods with this AppRole wait. The AppRoleRefused Event names the AppRole.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultsecretidsrefused'
  - name: 'KubernetesVaultSecretIdsRefused does not fire: an error was corrected at once'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_secret_id_failures_total{namespace="vault",job="kubernetes-vault",instance="a",cause="forbidden"}'
        values: '0 1 2 2x30'
    alert_rule_test:
      - alertname: KubernetesVaultSecretIdsRefused
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultSecretIdsRefused does not fire: another alert covers a sealed Vault'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_secret_id_failures_total{namespace="vault",job="kubernetes-vault",instance="a",cause="sealed"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultSecretIdsRefused
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultTokenRenewalFailing fires: one series of retries has failed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_token_renewal_request_failures_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 0 1x30'
    alert_rule_test:
      - alertname: KubernetesVaultTokenRenewalFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'A replica of kubernetes-vault cannot renew its Vault token.'
              description: 'a tries again every minute. When the token expires, the replica can no longer use Vault. The log has the message from Vault.'
              runbook_url: 'docs/runbooks.md#kubernetesvaulttokenrenewalfailing'
  - name: 'KubernetesVaultTokenRenewalFailing does not fire: renewals succeed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_token_renewal_request_failures_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
      - series: 'kubernetesvault_vault_token_renewal_requests_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultTokenRenewalFailing
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultTokenExpiring fires: a token with a TTL of an hour has ten minutes left'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_token_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3600x70'
      - series: 'kubernetesvault_vault_token_ttl_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3600x70'
    alert_rule_test:
      - alertname: KubernetesVaultTokenExpiring
        eval_time: 50m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'The Vault token of a kubernetes-vault replica is about to expire.'
              description: 'The token of a expires in 10m 0s. It should have been renewed long before. Without a token, the replica gets nothing from Vault.'
              runbook_url: 'docs/runbooks.md#kubernetesvaulttokenexpiring'
  - name: 'KubernetesVaultTokenExpiring does not fire: the token is renewed at half of its TTL'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_token_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3600x30 5400x30 7200x30'
      - series: 'kubernetesvault_vault_token_ttl_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3600x90'
    alert_rule_test:
      - alertname: KubernetesVaultTokenExpiring
        eval_time: 50m
        exp_alerts: []
  - name: 'KubernetesVaultTokenExpiring does not fire: another alert covers a missing token'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_token_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3600x10 _x60'
      - series: 'kubernetesvault_vault_token_ttl_seconds{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3600x10 _x60'
    alert_rule_test:
      - alertname: KubernetesVaultTokenExpiring
        eval_time: 50m
        exp_alerts: []
  - name: 'KubernetesVaultCertificateExpiring fires: a certificate that is valid for an hour has ten minutes left'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="peers"}'
        values: '3600x70'
      - series: 'kubernetesvault_certificate_lifetime_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="peers"}'
        values: '3600x70'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateExpiring
        eval_time: 50m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
              use: peers
            exp_annotations:
              summary: 'A certificate that kubernetes-vault uses is about to expire.'
              description: 'A certificate for peers on a expires in 10m 0s. It was not renewed in time.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultcertificateexpiring'
  - name: 'KubernetesVaultCertificateExpiring does not fire: the certificate is renewed at half of its lifetime'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="peers"}'
        values: '3600x30 5400x30 7200x30'
      - series: 'kubernetesvault_certificate_lifetime_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="peers"}'
        values: '3600x90'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateExpiring
        eval_time: 50m
        exp_alerts: []
  - name: 'KubernetesVaultCertificateExpiring does not fire: a CA that is valid for ten years has a year left'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="vault"}'
        values: '31536000x120'
      - series: 'kubernetesvault_certificate_lifetime_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="vault"}'
        values: '315360000x120'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateExpiring
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultCertificateExpiring fires: an old root is still in the bundle'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="vault"}'
        values: '600x70'
      - series: 'kubernetesvault_certificate_lifetime_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="vault"}'
        values: '315360000x70'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
              use: vault
            exp_annotations:
              summary: 'A certificate that kubernetes-vault uses is about to expire.'
              description: 'A certificate for vault on a has expired. It was not renewed in time.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultcertificateexpiring'
  - name: 'KubernetesVaultCertificateExpired does not fire: an old root in a bundle is harmless'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="vault"}'
        values: '600x70'
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="metrics_clients"}'
        values: '600x70'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateExpired
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultCertificateExpired fires: the certificate was not renewed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="peers"}'
        values: '600x70'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateExpired
        eval_time: 11m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
              instance: a
              use: peers
            exp_annotations:
              summary: 'A certificate that kubernetes-vault uses has expired.'
              description: 'A certificate for peers on a has expired. Connections that need it fail.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultcertificateexpired'
  - name: 'KubernetesVaultCertificateExpired does not fire: the certificate has a minute left'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_certificate_expiry_timestamp_seconds{namespace="vault",job="kubernetes-vault",instance="a",use="peers"}'
        values: '600x70'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateExpired
        eval_time: 9m
        exp_alerts: []
  - name: 'KubernetesVaultCertificateRenewalFailing fires: one series of retries has failed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_certificate_renewal_request_failures_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 0 1x30'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateRenewalFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'A replica of kubernetes-vault cannot renew its certificate from Vault.'
              description: 'a asked Vault for a new certificate without success. It uses the old one until that expires.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultcertificaterenewalfailing'
  - name: 'KubernetesVaultCertificateRenewalFailing does not fire: renewals succeed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_certificate_renewal_request_failures_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
      - series: 'kubernetesvault_vault_certificate_renewal_requests_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultCertificateRenewalFailing
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultTlsReloadFailing fires: the new files cannot be used'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_tls_reload_failing{namespace="vault",job="kubernetes-vault",instance="a",use="metrics"}'
        values: '0 1x20'
    alert_rule_test:
      - alertname: KubernetesVaultTlsReloadFailing
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
              use: metrics
            exp_annotations:
              summary: 'A replica of kubernetes-vault cannot load changed certificates, keys or CAs.'
              description: 'a cannot load the changed files for metrics, and uses the old ones until they expire. After a restart, the replica does not start. The log names the file and the reason.'
              runbook_url: 'docs/runbooks.md#kubernetesvaulttlsreloadfailing'
  - name: 'KubernetesVaultTlsReloadFailing does not fire: the second of two files was written a moment later'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_tls_reload_failing{namespace="vault",job="kubernetes-vault",instance="a",use="metrics"}'
        values: '0 1 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultTlsReloadFailing
        eval_time: 4m
        exp_alerts: []
  - name: 'KubernetesVaultBindingsFailing fires: the new files have an error'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_bindings_reload_failing{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 1x20'
    alert_rule_test:
      - alertname: KubernetesVaultBindingsFailing
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'A replica of kubernetes-vault cannot load changed bindings.'
              description: 'A bindings file has an error, so a uses the earlier bindings. After a restart, the replica does not start. The log names the file and the line.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultbindingsfailing'
  - name: 'KubernetesVaultBindingsFailing does not fire: the error was corrected at once'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_bindings_reload_failing{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 1 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultBindingsFailing
        eval_time: 4m
        exp_alerts: []
  - name: 'KubernetesVaultBindingsNotEnforced fires: one replica has no bindings'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_bindings_enforced{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x70'
      - series: 'kubernetesvault_bindings_enforced{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '1x70'
    alert_rule_test:
      - alertname: KubernetesVaultBindingsNotEnforced
        eval_time: 65m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault enforces no bindings.'
              description: 'Every pod that kubernetes-vault in vault serves may have every AppRole in its Vault policy.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultbindingsnotenforced'
  - name: 'KubernetesVaultBindingsNotEnforced does not fire: they are enforced after a short trial'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_bindings_enforced{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x30 1x40'
    alert_rule_test:
      - alertname: KubernetesVaultBindingsNotEnforced
        eval_time: 65m
        exp_alerts: []
  - name: 'KubernetesVaultVaultCaChanged fires: the CA has changed once'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_ca_changes_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 0 1x60'
    alert_rule_test:
      - alertname: KubernetesVaultVaultCaChanged
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'The CA of Vault has changed and is not pinned.'
              description: 'kubernetes-vault in vault trusts the new CA and passes it to pods. vault.tls.caFingerprint does not pin the CA, so this may be an attack. Find out who rotated it.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultvaultcachanged'
  - name: 'KubernetesVaultVaultCaChanged does not fire: the CA has never changed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_vault_ca_changes_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultVaultCaChanged
        eval_time: 30m
        exp_alerts: []
  - name: 'KubernetesVaultQuorumAtRisk fires: two of three voters answer'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3 2x20'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x120'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '3x120'
    alert_rule_test:
      - alertname: KubernetesVaultQuorumAtRisk
        eval_time: 7m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault stops delivering if it loses one more voter.'
              description: 'Only 2 voters in vault answer. If one more fails, there is no majority, and new pods wait.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultquorumatrisk'
  - name: 'KubernetesVaultQuorumAtRisk fires: the third voter was removed, and the other two answer'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3 2x120'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x10 2x120'
    alert_rule_test:
      - alertname: KubernetesVaultQuorumAtRisk
        eval_time: 60m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault stops delivering if it loses one more voter.'
              description: 'Only 2 voters in vault answer. If one more fails, there is no majority, and new pods wait.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultquorumatrisk'
  - name: 'KubernetesVaultQuorumAtRisk does not fire: four of five voters answer, so one more can fail'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '5 4x20'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '5x120'
    alert_rule_test:
      - alertname: KubernetesVaultQuorumAtRisk
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultQuorumAtRisk does not fire: a cluster with a single voter is left out'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1x120'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1x120'
    alert_rule_test:
      - alertname: KubernetesVaultQuorumAtRisk
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultQuorumAtRisk does not fire: a pod is replaced'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3 2x3 3x20'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x120'
    alert_rule_test:
      - alertname: KubernetesVaultQuorumAtRisk
        eval_time: 7m
        exp_alerts: []
  - name: 'KubernetesVaultReplicaMissing fires: four of five voters answer'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '5 4x20'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '5x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaMissing
        eval_time: 7m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'A voter of kubernetes-vault does not answer the leader.'
              description: 'Only 4 voters in vault answer. Until the others are back, the Raft group tolerates fewer failures. `kubernetes-vault status` on the leader names them.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultreplicamissing'
  - name: 'KubernetesVaultReplicaMissing does not fire: all voters answer'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x120'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaMissing
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultReplicaMissing does not fire: a pod is replaced'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_voters_reachable{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3 2x3 3x20'
      - series: 'kubernetesvault_raft_voters{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaMissing
        eval_time: 7m
        exp_alerts: []
  - name: 'KubernetesVaultReplicaNotScraped fires: a replica has no certificate for /metrics'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_build_info{namespace="vault",job="kubernetes-vault",instance="a",version="1.0.0"}'
        values: '1x120'
      - series: 'kubernetesvault_build_info{namespace="vault",job="kubernetes-vault",instance="b",version="1.0.0"}'
        values: '1x120'
      - series: 'kubernetesvault_raft_nodes_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '3x120'
      - series: 'kubernetesvault_raft_nodes_total{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '3x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaNotScraped
        eval_time: 16m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Prometheus does not scrape all replicas of kubernetes-vault.'
              description: 'Prometheus scrapes only 2 replicas in vault, but the Raft group has more. Alerts do not cover the missing ones.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultreplicanotscraped'
  - name: 'KubernetesVaultReplicaNotScraped does not fire: a lost replica is removed from the cluster'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_build_info{namespace="vault",job="kubernetes-vault",instance="a",version="1.0.0"}'
        values: '1x120'
      - series: 'kubernetesvault_build_info{namespace="vault",job="kubernetes-vault",instance="b",version="1.0.0"}'
        values: '1x3 stale'
      - series: 'kubernetesvault_raft_nodes_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '2x15 1x60'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaNotScraped
        eval_time: 15m
        exp_alerts: []
      - alertname: KubernetesVaultReplicaNotScraped
        eval_time: 30m
        exp_alerts: []
  - name: 'KubernetesVaultReplicaNotReady fires: a replica has not joined for ten minutes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_ready{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1x120'
      - series: 'kubernetesvault_ready{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaNotReady
        eval_time: 11m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: b
            exp_annotations:
              summary: 'A replica of kubernetes-vault is not ready.'
              description: 'b runs but cannot do its work. It is in no Raft group, has not caught up, or its watch is not up to date. /readyz gives the reason.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultreplicanotready'
  - name: 'KubernetesVaultReplicaNotReady does not fire: the replica joins'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_ready{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '0x3 1x20'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaNotReady
        eval_time: 11m
        exp_alerts: []
  - name: 'KubernetesVaultReplicaLagging fires: the leader reports that a member lacks many entries'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_most_behind_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '5000x120'
      - series: 'kubernetesvault_raft_lag_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaLagging
        eval_time: 7m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'A replica of kubernetes-vault lags behind the leader.'
              description: 'a reports that it or another member lacks 5000 entries of the ledger. The replica that is behind cannot take over at once.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultreplicalagging'
  - name: 'KubernetesVaultReplicaLagging does not fire: the replica catches up'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_most_behind_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '5000 3000 900 0x20'
      - series: 'kubernetesvault_raft_lag_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaLagging
        eval_time: 7m
        exp_alerts: []
  - name: 'KubernetesVaultReplicaLagging does not fire: a few entries are always in transit'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_most_behind_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '300x120'
      - series: 'kubernetesvault_raft_lag_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '20x120'
    alert_rule_test:
      - alertname: KubernetesVaultReplicaLagging
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultLeaderFlapping fires: the leader changes every minute'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_leader_changes_seen_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0+1x30'
      - series: 'kubernetesvault_raft_leader_changes_seen_total{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '0+1x30'
    alert_rule_test:
      - alertname: KubernetesVaultLeaderFlapping
        eval_time: 16m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'The leader of kubernetes-vault changes too often.'
              description: 'Replicas in vault gained or lost leadership 30 times in 15 minutes. Each change delays deliveries.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultleaderflapping'
  - name: 'KubernetesVaultLeaderFlapping does not fire: a rolling update of three replicas'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_leader_changes_seen_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1 2x30'
      - series: 'kubernetesvault_raft_leader_changes_seen_total{namespace="vault",job="kubernetes-vault",instance="b"}'
        values: '0 1 2 3x30'
      - series: 'kubernetesvault_raft_leader_changes_seen_total{namespace="vault",job="kubernetes-vault",instance="c"}'
        values: '0 0 1 2x30'
    alert_rule_test:
      - alertname: KubernetesVaultLeaderFlapping
        eval_time: 16m
        exp_alerts: []
  - name: 'KubernetesVaultTwoClusters fires: replicas are in different clusters'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="a",cluster_id="11",epoch="0"}'
        values: '1x120'
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="b",cluster_id="11",epoch="0"}'
        values: '1x120'
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="c",cluster_id="22",epoch="0"}'
        values: '1x120'
    alert_rule_test:
      - alertname: KubernetesVaultTwoClusters
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Two Raft groups of kubernetes-vault are behind one Service.'
              description: 'Replicas in vault belong to different Raft groups. Both Raft groups deliver, and neither knows what the other has delivered.'
              runbook_url: 'docs/runbooks.md#kubernetesvaulttwoclusters'
  - name: 'KubernetesVaultTwoClusters does not fire: all replicas are in one cluster'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="a",cluster_id="11",epoch="1"}'
        values: '1x120'
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="b",cluster_id="11",epoch="1"}'
        values: '1x120'
    alert_rule_test:
      - alertname: KubernetesVaultTwoClusters
        eval_time: 10m
        exp_alerts: []
  - name: 'KubernetesVaultTwoClusters does not fire: a new cluster replaces the old one'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="a",cluster_id="11",epoch="0"}'
        values: '1x3 stale'
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="b",cluster_id="22",epoch="0"}'
        values: '1x20'
    alert_rule_test:
      - alertname: KubernetesVaultTwoClusters
        eval_time: 6m
        exp_alerts: []
  - name: 'KubernetesVaultTwoClusters fires: a peer that is not scraped belongs to another Raft group'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_peers_refused_total{namespace="vault",job="kubernetes-vault",instance="a",cause="another_cluster"}'
        values: '0+1x30'
      - series: 'kubernetesvault_raft_cluster_info{namespace="vault",job="kubernetes-vault",instance="a",cluster_id="11",epoch="0"}'
        values: '1x120'
    alert_rule_test:
      - alertname: KubernetesVaultTwoClusters
        eval_time: 10m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Two Raft groups of kubernetes-vault are behind one Service.'
              description: 'Replicas in vault belong to different Raft groups. Both Raft groups deliver, and neither knows what the other has delivered.'
              runbook_url: 'docs/runbooks.md#kubernetesvaulttwoclusters'
  - name: 'KubernetesVaultPeersRefused fires: a replica with another secret keeps trying'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_peers_refused_total{namespace="vault",job="kubernetes-vault",instance="a",cause="another_secret"}'
        values: '0+6x60'
    alert_rule_test:
      - alertname: KubernetesVaultPeersRefused
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              cause: another_secret
            exp_annotations:
              summary: 'Replicas of kubernetes-vault refuse connections to their ports.'
              description: 'Replicas in vault refused 30 handshakes or frames in the last five minutes (another_secret). The log names the address and the reason.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultpeersrefused'
  - name: 'KubernetesVaultPeersRefused does not fire: vault.token is changed, and the rollout takes a few minutes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_peers_refused_total{namespace="vault",job="kubernetes-vault",instance="a",cause="another_secret"}'
        values: '0+200x4 800x60'
    alert_rule_test:
      - alertname: KubernetesVaultPeersRefused
        eval_time: 9m
        exp_alerts: []
      - alertname: KubernetesVaultPeersRefused
        eval_time: 12m
        exp_alerts: []
  - name: 'KubernetesVaultPeersRefused does not fire: a scanner connects once'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_peers_refused_total{namespace="vault",job="kubernetes-vault",instance="a",cause="stranger"}'
        values: '0 9x60'
    alert_rule_test:
      - alertname: KubernetesVaultPeersRefused
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultPeersRefused does not fire: frames for a former cluster'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_peers_refused_total{namespace="vault",job="kubernetes-vault",instance="a",cause="misdirected"}'
        values: '0+6x60'
    alert_rule_test:
      - alertname: KubernetesVaultPeersRefused
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultLedgerNearlyFull fires: most entries are open deliveries'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_ledger_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '60000x120'
      - series: 'kubernetesvault_ledger_tombstones{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '2000x120'
      - series: 'kubernetesvault_ledger_capacity_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '65536x120'
    alert_rule_test:
      - alertname: KubernetesVaultLedgerNearlyFull
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'The ledger of kubernetes-vault is nearly full.'
              description: '58000 deliveries in vault are open. When the ledger is full, new pods are not served.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultledgernearlyfull'
  - name: 'KubernetesVaultLedgerNearlyFull does not fire: most entries are settled and will be removed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_ledger_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '65536x120'
      - series: 'kubernetesvault_ledger_tombstones{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '60000x120'
      - series: 'kubernetesvault_ledger_capacity_entries{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '65536x120'
    alert_rule_test:
      - alertname: KubernetesVaultLedgerNearlyFull
        eval_time: 6m
        exp_alerts: []
  - name: 'KubernetesVaultLedgerFull fires: the ledger has rejected a claim'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="ledger_full"}'
        values: '0 0 5x9'
    alert_rule_test:
      - alertname: KubernetesVaultLedgerFull
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault does not serve new pods.'
              description: 'Either the ledger in vault is full, or more pods are starting than a replica can watch. New pods wait.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultledgerfull'
  - name: 'KubernetesVaultLedgerFull does not fire: pods that do not answer yet take no space'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="unreached"}'
        values: '0+5x9'
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="ledger_full"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultLedgerFull
        eval_time: 4m
        exp_alerts: []
  - name: 'KubernetesVaultDiskNearlyFull fires: 100 MiB are left'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_storage_free_bytes{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '104857600x120'
    alert_rule_test:
      - alertname: KubernetesVaultDiskNearlyFull
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'The disk of a kubernetes-vault replica is nearly full.'
              description: 'a has 100MiB left in raftDir. A replica that cannot write exits, so that it does not lose acknowledged entries.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultdisknearlyfull'
  - name: 'KubernetesVaultDiskNearlyFull does not fire: 1 GiB is left'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_storage_free_bytes{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1073741824x120'
    alert_rule_test:
      - alertname: KubernetesVaultDiskNearlyFull
        eval_time: 6m
        exp_alerts: []
  - name: 'KubernetesVaultWatchStale fires: the watch has no connection'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watch_fresh{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultWatchStale
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'A replica of kubernetes-vault does not see new pods.'
              description: 'On a, the watch on pods is not up to date. If this replica is the leader, new pods are not served.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultwatchstale'
  - name: 'KubernetesVaultWatchStale does not fire: a new list is complete within a minute'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watch_fresh{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1 0 1x20'
    alert_rule_test:
      - alertname: KubernetesVaultWatchStale
        eval_time: 4m
        exp_alerts: []
  - name: 'KubernetesVaultWatchRestarts fires: the watch restarts every two minutes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watch_restarts_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 0 1 1 2 2 3 3 4 4 5 5 6 6 7 7 8 8 9 9 10 10 11 11 12 12 13 13 14 14 15 15 16'
    alert_rule_test:
      - alertname: KubernetesVaultWatchRestarts
        eval_time: 31m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              instance: a
            exp_annotations:
              summary: 'The watch on pods restarts too often.'
              description: 'a has listed all pending pods 15 times in 30 minutes. Each new list delays deliveries.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultwatchrestarts'
  - name: 'KubernetesVaultWatchRestarts does not fire: an API server has restarted'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watch_restarts_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '1 2 3 3x40'
    alert_rule_test:
      - alertname: KubernetesVaultWatchRestarts
        eval_time: 31m
        exp_alerts: []
  - name: 'KubernetesVaultPodsUndecodable fires: one pod cannot be decoded'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watch_undecodable_pods_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0 0 1x20'
    alert_rule_test:
      - alertname: KubernetesVaultPodsUndecodable
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault cannot read some pods.'
              description: 'kubernetes-vault in vault cannot decode what the API server returns for these pods, so they are not served. The logs name them.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultpodsundecodable'
  - name: 'KubernetesVaultPodsUndecodable does not fire: all pods can be decoded'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watch_undecodable_pods_total{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultPodsUndecodable
        eval_time: 20m
        exp_alerts: []
  - name: 'KubernetesVaultEventsDropped fires: the permission to write Events is missing'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_events_total{namespace="vault",job="kubernetes-vault",instance="a",result="dropped"}'
        values: '0+3x60'
      - series: 'kubernetesvault_events_total{namespace="vault",job="kubernetes-vault",instance="a",result="written"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultEventsDropped
        eval_time: 45m
        exp_alerts:
          - exp_labels:
              severity: info
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'kubernetes-vault cannot write Events on pods.'
              description: '30 Events from vault were not written in the last ten minutes. Deliveries continue, but owners of pods do not see why their pods wait.'
              runbook_url: 'docs/runbooks.md#kubernetesvaulteventsdropped'
  - name: 'KubernetesVaultEventsDropped does not fire: many pods start at once'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_events_total{namespace="vault",job="kubernetes-vault",instance="a",result="dropped"}'
        values: '0 500x60'
    alert_rule_test:
      - alertname: KubernetesVaultEventsDropped
        eval_time: 45m
        exp_alerts: []
  - name: 'KubernetesVaultWrappingTokenUsedByAnother fires: one incident is enough'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="token_used_by_another"}'
        values: '0 0 1x60'
    alert_rule_test:
      - alertname: KubernetesVaultWrappingTokenUsedByAnother
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Another client may have used a wrapping token.'
              description: "Vault did not know a wrapping token that was still valid. Another client may have a secret_id of that AppRole. First rule out that the pod's VAULT_ADDR points to another Vault, and that a standby lags. The WrappingTokenUsedByAnother Event names the pod."
              runbook_url: 'docs/runbooks.md#kubernetesvaultwrappingtokenusedbyanother'
  - name: 'KubernetesVaultWrappingTokenUsedByAnother does not fire: other incidents do not count'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="token_used_by_another"}'
        values: '0x120'
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="answer_lost"}'
        values: '0+1x60'
    alert_rule_test:
      - alertname: KubernetesVaultWrappingTokenUsedByAnother
        eval_time: 30m
        exp_alerts: []
  - name: 'KubernetesVaultPodImpostor fires: one incident is enough'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="pod_impostor"}'
        values: '0 0 1x60'
    alert_rule_test:
      - alertname: KubernetesVaultPodImpostor
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'A pod answers at the address of another pod.'
              description: 'Another pod keeps answering at the address of a pod that waits for its secret_id. It received nothing. The PodImpostor Event names the pod that waits, and the log of the leader names the other one.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultpodimpostor'
  - name: 'KubernetesVaultPodImpostor does not fire: other incidents do not count'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="pod_impostor"}'
        values: '0x120'
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="answer_lost"}'
        values: '0+1x60'
    alert_rule_test:
      - alertname: KubernetesVaultPodImpostor
        eval_time: 30m
        exp_alerts: []
  - name: 'KubernetesVaultSecretIdsLeftToExpire fires: one secret_id is left every two minutes'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_secret_ids_neutralised_total{namespace="vault",job="kubernetes-vault",instance="a",how="left_to_expire"}'
        values: '0 0 1 1 2 2 3 3 4 4 5 5 6 6 7 7 8 8 9 9 10 10 11 11 12 12'
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="fate_unknown"}'
        values: '0 2x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretIdsLeftToExpire
        eval_time: 25m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Unused secret_ids stay in Vault until they expire.'
              description: 'kubernetes-vault in vault left 14 secret_ids in Vault in the last hour. It could not destroy or unwrap them, or does not know whether they were used.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultsecretidslefttoexpire'
  - name: 'KubernetesVaultSecretIdsLeftToExpire does not fire: the secret_ids are destroyed'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_secret_ids_neutralised_total{namespace="vault",job="kubernetes-vault",instance="a",how="destroyed"}'
        values: '0+5x60'
      - series: 'kubernetesvault_secret_ids_neutralised_total{namespace="vault",job="kubernetes-vault",instance="a",how="left_to_expire"}'
        values: '0x120'
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="fate_unknown"}'
        values: '0x120'
    alert_rule_test:
      - alertname: KubernetesVaultSecretIdsLeftToExpire
        eval_time: 40m
        exp_alerts: []
  - name: 'KubernetesVaultSecretIdsLeftToExpire does not fire: the leader was lost'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_secret_ids_neutralised_total{namespace="vault",job="kubernetes-vault",instance="a",how="left_to_expire"}'
        values: '0 3x60'
      - series: 'kubernetesvault_incidents_total{namespace="vault",job="kubernetes-vault",instance="a",kind="fate_unknown"}'
        values: '0 1x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretIdsLeftToExpire
        eval_time: 40m
        exp_alerts: []
  - name: 'KubernetesVaultSecretsNotRefreshed fires: three pods keep reporting'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_reporting_pods{namespace="vault",job="kubernetes-vault",instance="a",condition="failing",pod_namespace="shop",approle="shop.web"}'
        values: '3x90'
    alert_rule_test:
      - alertname: KubernetesVaultSecretsNotRefreshed
        eval_time: 70m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              pod_namespace: shop
              approle: shop.web
            exp_annotations:
              summary: 'Pods cannot refresh their secrets.'
              description: '3 pods in shop have not refreshed a secret for 15 minutes. Their SecretRefreshFailed Events give the cause.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultsecretsnotrefreshed'
  - name: 'KubernetesVaultSecretsNotRefreshed does not fire: it lasts only a minute'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_reporting_pods{namespace="vault",job="kubernetes-vault",instance="a",condition="failing",pod_namespace="shop",approle="shop.web"}'
        values: '0x68 3 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultSecretsNotRefreshed
        eval_time: 70m
        exp_alerts: []
  - name: 'KubernetesVaultSecretsExpiring fires: three pods keep reporting'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_reporting_pods{namespace="vault",job="kubernetes-vault",instance="a",condition="expiring",pod_namespace="shop",approle="shop.web"}'
        values: '3x90'
    alert_rule_test:
      - alertname: KubernetesVaultSecretsExpiring
        eval_time: 70m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: vault
              job: kubernetes-vault
              pod_namespace: shop
              approle: shop.web
            exp_annotations:
              summary: 'Credentials of running pods are about to expire.'
              description: '3 pods in shop have credentials that nothing replaces. Their SecretExpiring or RestartBlocked Events say more.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultsecretsexpiring'
  - name: 'KubernetesVaultSecretsExpiring does not fire: it lasts only a minute'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_reporting_pods{namespace="vault",job="kubernetes-vault",instance="a",condition="expiring",pod_namespace="shop",approle="shop.web"}'
        values: '0x68 3 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultSecretsExpiring
        eval_time: 70m
        exp_alerts: []
  - name: 'KubernetesVaultRestartsTooOften fires: two workloads keep restarting'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_often_restarted_workloads{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '2x20'
    alert_rule_test:
      - alertname: KubernetesVaultRestartsTooOften
        eval_time: 10m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
            exp_annotations:
              summary: 'Workloads are restarted again and again.'
              description: '2 workloads were restarted seven times or more within an hour. Each has WorkloadRestarted Events.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultrestartstoooften'
  - name: 'KubernetesVaultRestartsTooOften does not fire: it lasts only a minute'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_often_restarted_workloads{namespace="vault",job="kubernetes-vault",instance="a"}'
        values: '0x8 1 0x10'
    alert_rule_test:
      - alertname: KubernetesVaultRestartsTooOften
        eval_time: 9m
        exp_alerts: []
  - name: 'KubernetesVaultRestartsPending fires: three pods keep reporting'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_reporting_pods{namespace="vault",job="kubernetes-vault",instance="a",condition="outdated",pod_namespace="shop",approle="shop.web"}'
        values: '3x90'
    alert_rule_test:
      - alertname: KubernetesVaultRestartsPending
        eval_time: 70m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: vault
              job: kubernetes-vault
              pod_namespace: shop
              approle: shop.web
            exp_annotations:
              summary: 'Pods still run with outdated secrets.'
              description: '3 pods in shop have waited for their restart for an hour. Their RestartBlocked Events give the cause.'
              runbook_url: 'docs/runbooks.md#kubernetesvaultrestartspending'
  - name: 'KubernetesVaultRestartsPending does not fire: it lasts only a minute'
    interval: 1m
    input_series:
      - series: 'kubernetesvault_reporting_pods{namespace="vault",job="kubernetes-vault",instance="a",condition="outdated",pod_namespace="shop",approle="shop.web"}'
        values: '0x68 3 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultRestartsPending
        eval_time: 70m
        exp_alerts: []
  - name: "KubernetesVaultTwoClusters does not fire: one Prometheus has two Kubernetes clusters"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_raft_cluster_info{cluster="staging",namespace="vault",job="kv",instance="a",cluster_id="1"}'
        values: '1x20'
      - series: 'kubernetesvault_raft_cluster_info{cluster="production",namespace="vault",job="kv",instance="a",cluster_id="2"}'
        values: '1x20'
    alert_rule_test:
      - alertname: KubernetesVaultTwoClusters
        eval_time: 15m
        exp_alerts: []
  - name: "KubernetesVaultTwoClusters does not fire: a new cluster meets the old one for some seconds"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_peers_refused_total{namespace="vault",job="kv",instance="a",cause="another_cluster"}'
        values: '0x4 1 2x20'
    alert_rule_test:
      - alertname: KubernetesVaultTwoClusters
        eval_time: 10m
        exp_alerts: []
  - name: "KubernetesVaultAbsent fires: once for each Kubernetes cluster that is gone"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_build_info{cluster="staging",namespace="vault",job="kv",instance="a"}'
        values: '1x30'
      - series: 'kubernetesvault_build_info{cluster="production",namespace="vault",job="kv",instance="a"}'
        values: '1x5 stale'
    alert_rule_test:
      - alertname: KubernetesVaultAbsent
        eval_time: 20m
        exp_alerts:
          - exp_labels: {cluster: production, severity: critical}
            exp_annotations:
              summary: Prometheus scrapes no replica of kubernetes-vault.
              description: If no replica runs, new pods get no secret_id. If replicas run, only scraping fails.
              runbook_url: docs/runbooks.md#kubernetesvaultabsent
      - alertname: KubernetesVaultAbsent
        eval_time: 50m
        exp_alerts:
          - exp_labels: {cluster: production, severity: critical}
            exp_annotations: &absent
              summary: Prometheus scrapes no replica of kubernetes-vault.
              description: If no replica runs, new pods get no secret_id. If replicas run, only scraping fails.
              runbook_url: docs/runbooks.md#kubernetesvaultabsent
          - exp_labels: {cluster: staging, severity: critical}
            exp_annotations: *absent
