# Each alert of watcher-rules.yaml has cases in which it fires, and cases in which it does not.
# Run them with `promtool test rules watcher-rules-test.yaml`. `make test` runs them too.
rule_files:
  - watcher-rules.yaml
evaluation_interval: 1m
group_eval_order: [kubernetes-vault-workloads, kubernetes-vault-watcher]
tests:
  - name: "KubernetesVaultSecretUnusable fires: a secret is deleted"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="missing"}'
        values: '1x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnusable
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, state: missing, severity: warning}
            exp_annotations:
              summary: A workload has a secret that is expired, missing or unresolved.
              description: Deployment/web in shop has a secret that is missing.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretunusable
  - name: "KubernetesVaultSecretUnusable fires: it stays while the watcher restarts"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="missing"}'
        values: '1x10 stale _x1 1x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnusable
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, state: missing, severity: warning}
            exp_annotations:
              summary: A workload has a secret that is expired, missing or unresolved.
              description: Deployment/web in shop has a secret that is missing.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretunusable
  - name: "KubernetesVaultSecretUnusable does not fire: a rollout replaces revoked credentials"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="expired"}'
        values: '3x3 stale'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnusable
        eval_time: 6m
        exp_alerts: []
  - name: "KubernetesVaultSecretUnusable does not fire: the cause is gone"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="missing"}'
        values: '1x10 stale'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnusable
        eval_time: 18m
        exp_alerts: []
  - name: "KubernetesVaultSecretFailing fires: the init container keeps failing"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="failing"}'
        values: '1x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretFailing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload cannot read its secrets.
              description: The init container or the sidecar of Deployment/web in shop fails.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretfailing
  - name: "KubernetesVaultSecretFailing does not fire: Vault was down for some minutes"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="failing"}'
        values: '1x9 stale'
    alert_rule_test:
      - alertname: KubernetesVaultSecretFailing
        eval_time: 16m
        exp_alerts: []
  - name: "KubernetesVaultSecretOutdated fires: nothing restarts the pods"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '2x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload has had an old secret for half an hour.
              description: Deployment/web in shop has an older value than Vault.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated
  - name: "KubernetesVaultSecretOutdated does not fire: a refresh and a rollout take 20 minutes"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '2x20 stale'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 31m
        exp_alerts: []
  - name: "KubernetesVaultSecretExpiresSoon fires: a lease has no sidecar"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '3600x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretExpiresSoon
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload's credentials expire within a day, and nothing renews them.
              description: The credentials of Deployment/web in shop expire in 40m 0s.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretexpiressoon
  - name: "KubernetesVaultSecretExpiresSoon does not fire: a certificate has two days left"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '172800x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretExpiresSoon
        eval_time: 20m
        exp_alerts: []
  - name: "KubernetesVaultSecretExpiresSoon does not fire: a Job has a lease"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Job",workload="web"}'
        values: '3600x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretExpiresSoon
        eval_time: 20m
        exp_alerts: []
  - name: "KubernetesVaultSecretExpiresSoon does not fire: the credentials have expired, which has its own alert"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '60x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretExpiresSoon
        eval_time: 20m
        exp_alerts: []
  - name: "KubernetesVaultSecretUnknown fires: the watcher's policy lacks a mount"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="unknown"}'
        values: '1x90'
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x90'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnknown
        eval_time: 61m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: info}
            exp_annotations:
              summary: The watcher cannot tell whether a workload's secrets are current.
              description: An old secret of Deployment/web in shop would raise no alert.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretunknown
  - name: "KubernetesVaultSecretUnknown does not fire: the watcher is blind"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="unknown"}'
        values: '1x90'
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0x90'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnknown
        eval_time: 61m
        exp_alerts: []
  - name: "KubernetesVaultWatcherBlind fires: Vault is sealed"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x10 600x60'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherBlind
        eval_time: 17m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: vault, server: vault, severity: warning}
            exp_annotations:
              summary: The watcher is blind, so an old secret raises no alert.
              description: The watcher in vault has had no success with the server "vault" for five minutes.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherblind
  - name: "KubernetesVaultWatcherBlind fires: the watcher is gone"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x10 stale'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherBlind
        eval_time: 27m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: vault, server: vault, severity: warning}
            exp_annotations:
              summary: The watcher is blind, so an old secret raises no alert.
              description: The watcher in vault has had no success with the server "vault" for five minutes.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherblind
  - name: "KubernetesVaultWatcherBlind does not fire: the watcher restarts"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x10 stale 0 780+60x30'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherBlind
        eval_time: 14m
        exp_alerts: []
  - name: "KubernetesVaultWatcherMissesPods fires: no log can be read"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_unchecked_pods{namespace="vault",job="watcher",instance="a"}'
        values: '7x30'
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x30'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherMissesPods
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: vault, severity: warning}
            exp_annotations:
              summary: The watcher cannot check some pods, so their old secrets raise no alert.
              description: The watcher in vault cannot read the log or a path of 7 pods.
              runbook_url: docs/runbooks.md#kubernetesvaultwatchermissespods
  - name: "KubernetesVaultWatcherMissesPods does not fire: a node is lost"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_unchecked_pods{namespace="vault",job="watcher",instance="a"}'
        values: '7x8 0x20'
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x30'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherMissesPods
        eval_time: 16m
        exp_alerts: []
  - name: "KubernetesVaultWatcherMissesPods does not fire: the watcher is blind"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_unchecked_pods{namespace="vault",job="watcher",instance="a"}'
        values: '7x30'
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0x30'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherMissesPods
        eval_time: 16m
        exp_alerts: []
  - name: "KubernetesVaultWatcherAbsent fires: the watcher is gone"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x10 stale'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherAbsent
        eval_time: 27m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Prometheus scrapes no watcher, so an old secret raises no alert.
              description: If the watcher runs, only scraping fails.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherabsent
  - name: "KubernetesVaultWatcherAbsent does not fire: the watcher restarts"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x10 stale _x2 840+60x30'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherAbsent
        eval_time: 18m
        exp_alerts: []
  - name: "KubernetesVaultSecretOutdated fires: a scrape is missed"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '2x24 stale 2x30'
      - series: 'up{job="watcher",instance="a"}'
        values: '1x24 0 1x30'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload has had an old secret for half an hour.
              description: Deployment/web in shop has an older value than Vault.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated
  - name: "KubernetesVaultSecretOutdated fires: only the version is known"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '2x60'
      - series: 'kubernetesvault_workload_other_version_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '2x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, evidence: version, severity: warning}
            exp_annotations:
              summary: A workload has had an old secret for half an hour.
              description: Deployment/web in shop has another version than Vault. Whether one of its values differs is unknown.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated
  - name: "KubernetesVaultSecretOutdated fires: a difference that shows late does not restart the wait"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '2x60'
      - series: 'kubernetesvault_workload_other_version_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '2x24 stale'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, evidence: version, severity: warning}
            exp_annotations:
              summary: A workload has had an old secret for half an hour.
              description: Deployment/web in shop has another version than Vault. Whether one of its values differs is unknown.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated
  - name: "KubernetesVaultSecretOutdated fires: the label ends half an hour after a difference has shown"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '2x60'
      - series: 'kubernetesvault_workload_other_version_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '2x9 stale'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 47m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload has had an old secret for half an hour.
              description: Deployment/web in shop has an older value than Vault.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated
  - name: "KubernetesVaultSecretOutdated does not fire: a sidecar follows a secret that changes often"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale'
      - series: 'up{job="watcher",instance="a"}'
        values: '1x40'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 34m
        exp_alerts: []
  - name: "KubernetesVaultSecretOutdated fires: scrapes are four minutes apart"
    interval: 4m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="outdated"}'
        values: '2x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretOutdated
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload has had an old secret for half an hour.
              description: Deployment/web in shop has an older value than Vault.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated
  - name: "KubernetesVaultSecretUnusable fires: a scrape is missed"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="missing"}'
        values: '1x2 stale 1x9'
      - series: 'up{job="watcher",instance="a"}'
        values: '1x2 0 1x9'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnusable
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, state: missing, severity: warning}
            exp_annotations:
              summary: A workload has a secret that is expired, missing or unresolved.
              description: Deployment/web in shop has a secret that is missing.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretunusable
  - name: "KubernetesVaultSecretExpiresSoon does not fire: the pod of a task has a lease"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '3600x60'
      - series: 'kubernetesvault_workload_runs_to_completion{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '1x60'
    alert_rule_test:
      - alertname: KubernetesVaultSecretExpiresSoon
        eval_time: 20m
        exp_alerts: []
  - name: "KubernetesVaultStoredCertificateExpiring fires: it has expired"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_certificate_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '60x60'
    alert_rule_test:
      - alertname: KubernetesVaultStoredCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload has a certificate from a KV secret that has expired, or expires within a day.
              description: A stored certificate of Deployment/web in shop has expired.
              runbook_url: docs/runbooks.md#kubernetesvaultstoredcertificateexpiring
  - name: "KubernetesVaultStoredCertificateExpiring fires: it ends in three hours"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_certificate_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '12000x60'
    alert_rule_test:
      - alertname: KubernetesVaultStoredCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: warning}
            exp_annotations:
              summary: A workload has a certificate from a KV secret that has expired, or expires within a day.
              description: A stored certificate of Deployment/web in shop expires in 3h 0m 0s.
              runbook_url: docs/runbooks.md#kubernetesvaultstoredcertificateexpiring
  - name: "KubernetesVaultStoredCertificateExpiring does not fire: it has two days left"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_certificate_expiry_timestamp_seconds{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web"}'
        values: '172800x60'
    alert_rule_test:
      - alertname: KubernetesVaultStoredCertificateExpiring
        eval_time: 20m
        exp_alerts: []
  - name: "KubernetesVaultSecretUnknown fires: another namespace is deleted"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",state="unknown"}'
        values: '1x90'
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="cluster"}'
        values: '0x90'
      - series: 'kubernetesvault_watcher_namespace_visible{namespace="vault",job="watcher",instance="a",watched_namespace="shop"}'
        values: '1x90'
      - series: 'kubernetesvault_watcher_namespace_visible{namespace="vault",job="watcher",instance="a",watched_namespace="preview-7"}'
        values: '0x90'
    alert_rule_test:
      - alertname: KubernetesVaultSecretUnknown
        eval_time: 61m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, severity: info}
            exp_annotations:
              summary: The watcher cannot tell whether a workload's secrets are current.
              description: An old secret of Deployment/web in shop would raise no alert.
              runbook_url: docs/runbooks.md#kubernetesvaultsecretunknown
  - name: "KubernetesVaultWatcherBlind fires: one namespace is deleted"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="cluster"}'
        values: '0x90'
      - series: 'kubernetesvault_watcher_namespace_visible{namespace="vault",job="watcher",instance="a",watched_namespace="shop"}'
        values: '1x90'
      - series: 'kubernetesvault_watcher_namespace_visible{namespace="vault",job="watcher",instance="a",watched_namespace="preview-7"}'
        values: '0x90'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherBlind
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: vault, server: cluster, watched_namespace: preview-7, severity: warning}
            exp_annotations:
              summary: The watcher is blind, so an old secret raises no alert.
              description: The watcher in vault has had no success with the server "cluster" for five minutes in the namespace preview-7, which may have been deleted.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherblind
  - name: "KubernetesVaultWatcherBlind fires: it sees no namespace"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{namespace="vault",job="watcher",instance="a",server="cluster"}'
        values: '0x90'
      - series: 'kubernetesvault_watcher_namespace_visible{namespace="vault",job="watcher",instance="a",watched_namespace="preview-7"}'
        values: '0x90'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherBlind
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: vault, server: cluster, severity: warning}
            exp_annotations:
              summary: The watcher is blind, so an old secret raises no alert.
              description: The watcher in vault has had no success with the server "cluster" for five minutes.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherblind
  - name: "KubernetesVaultWatcherDenied fires: a mount is new"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_denied_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",mount="later"}'
        values: '1x60'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherDenied
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: shop, kind: Deployment, workload: web, mount: later, severity: warning}
            exp_annotations:
              summary: Vault denies the watcher a mount, so an old secret there raises no alert.
              description: Deployment/web in shop uses later/. If that mount is new, run kubernetes-vault apply FILE --yes. If it is gone, a new pod will not start.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherdenied
  - name: "KubernetesVaultWatcherDenied does not fire: the rule follows soon"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_workload_denied_pods{namespace="shop",job="watcher",instance="a",kind="Deployment",workload="web",mount="later"}'
        values: '1x9 stale'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherDenied
        eval_time: 16m
        exp_alerts: []
  - name: "KubernetesVaultWatcherCannotRefresh fires: a policy refuses each try"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_refreshes_total{namespace="vault",job="watcher",instance="a",result="refused"}'
        values: '0 3 4 4 5 5 6x30'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherCannotRefresh
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: watcher, namespace: vault, severity: warning}
            exp_annotations:
              summary: The watcher's patches are refused, so a change reaches a sidecar only at its own interval.
              description: The log of the watcher in vault names the pods and the cause. If a policy or a webhook refuses updates of pods, exempt the watcher from it.
              runbook_url: docs/runbooks.md#kubernetesvaultwatchercannotrefresh
  - name: "KubernetesVaultWatcherCannotRefresh does not fire: a webhook fails for some seconds"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_refreshes_total{namespace="vault",job="watcher",instance="a",result="refused"}'
        values: '0 60 100x30'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherCannotRefresh
        eval_time: 20m
        exp_alerts: []
  - name: "KubernetesVaultWatcherCannotRefresh does not fire: the watcher restarts after a short failure"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_refreshes_total{namespace="vault",job="watcher",instance="a",result="refused"}'
        values: '0 60 100x15 0x20'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherCannotRefresh
        eval_time: 25m
        exp_alerts: []
  - name: "KubernetesVaultWatcherBlind and KubernetesVaultWatcherAbsent fire: the watcher of one of two clusters is gone"
    interval: 1m
    input_series:
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{cluster="staging",namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x60'
      - series: 'kubernetesvault_watcher_last_success_timestamp_seconds{cluster="production",namespace="vault",job="watcher",instance="a",server="vault"}'
        values: '0+60x5 stale'
    alert_rule_test:
      - alertname: KubernetesVaultWatcherBlind
        eval_time: 15m
        exp_alerts:
          - exp_labels: {cluster: production, job: watcher, namespace: vault, server: vault, severity: warning}
            exp_annotations:
              summary: The watcher is blind, so an old secret raises no alert.
              description: The watcher in vault has had no success with the server "vault" for five minutes.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherblind
      - alertname: KubernetesVaultWatcherAbsent
        eval_time: 50m
        exp_alerts:
          - exp_labels: {cluster: production, severity: warning}
            exp_annotations:
              summary: Prometheus scrapes no watcher, so an old secret raises no alert.
              description: If the watcher runs, only scraping fails.
              runbook_url: docs/runbooks.md#kubernetesvaultwatcherabsent
