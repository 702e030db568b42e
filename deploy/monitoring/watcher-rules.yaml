# The alerts of the watcher, as a rules file for Prometheus 2.42 or later. Load it only if the watcher runs.
# docs/runbooks.md says what each alert means and what to do. watcher-rules-test.yaml tests them.
#
# The scrape needs `honor_labels: true`, so that `namespace` is that of the workload.
#
# The watcher keeps a fault until it sees that the cause is gone. keep_firing_for covers a restart of the watcher, and
# the moment between two pods of a workload.
groups:
  - name: kubernetes-vault-workloads
    rules:
      - alert: KubernetesVaultSecretUnusable
        # A rolling restart replaces a pod with revoked credentials within this time.
        expr: max by (job, namespace, kind, workload, state) (kubernetesvault_workload_pods{state=~"expired|missing|unresolved"}) > 0
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload has a secret that is expired, missing or unresolved.
          description: '{{ $labels.kind }}/{{ $labels.workload }} in {{ $labels.namespace }} has a secret that is {{ $labels.state }}.'
          runbook_url: docs/runbooks.md#kubernetesvaultsecretunusable

      - alert: KubernetesVaultSecretFailing
        # The watcher may take five minutes to see in a log that a short failure has ended.
        expr: max by (job, namespace, kind, workload) (kubernetesvault_workload_pods{state="failing"}) > 0
        for: 15m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload cannot read its secrets.
          description: The init container or the sidecar of {{ $labels.kind }}/{{ $labels.workload }} in {{ $labels.namespace }} fails.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretfailing

      - alert: KubernetesVaultSecretOutdated
        # A sidecar reads a change within five minutes, and a rollout has ten by default. This is twice their sum.
        expr: max by (job, namespace, kind, workload) (kubernetesvault_workload_pods{state="outdated"}) > 0
        for: 30m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload has had an old secret for half an hour.
          description: '{{ $labels.kind }}/{{ $labels.workload }} in {{ $labels.namespace }} has an older value than Vault.'
          runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated

      - alert: KubernetesVaultSecretExpiresSoon
        # A Job is meant to end before its credentials do. If it does not, it counts as expired.
        expr: |
          min by (job, namespace, kind, workload) (kubernetesvault_workload_expiry_timestamp_seconds{kind!="Job"}) - time()
          > 0 < 24 * 3600
        for: 15m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload's credentials expire within a day, and nothing renews them.
          description: The credentials of {{ $labels.kind }}/{{ $labels.workload }} in {{ $labels.namespace }} expire in {{ $value | humanizeDuration }}.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretexpiressoon

      - alert: KubernetesVaultSecretUnknown
        # A blind watcher knows no workload, and has its own alert.
        expr: |
          max by (job, namespace, kind, workload) (kubernetesvault_workload_pods{state="unknown"}) > 0
          unless on (job) time() - kubernetesvault_watcher_last_success_timestamp_seconds > 300
        for: 1h
        keep_firing_for: 5m
        labels:
          severity: info
        annotations:
          summary: The watcher cannot tell whether a workload's secrets are current.
          description: An old secret of {{ $labels.kind }}/{{ $labels.workload }} in {{ $labels.namespace }} would raise no alert.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretunknown

  - name: kubernetes-vault-watcher
    rules:
      - alert: KubernetesVaultWatcherBlind
        # The watcher has a success every 30 s. The range also covers one that crashes, or is not scraped any more.
        expr: time() - max by (job, namespace, server) (max_over_time(kubernetesvault_watcher_last_success_timestamp_seconds[20m])) > 180
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The watcher is blind, so an old secret raises no alert.
          description: The watcher in {{ $labels.namespace }} has had no success with the server "{{ $labels.server }}" for five minutes.
          runbook_url: docs/runbooks.md#kubernetesvaultwatcherblind

      - alert: KubernetesVaultWatcherMissesPods
        # The pods of a lost node are evicted within ten minutes, and then do not count. A blind watcher has the previous alert.
        expr: |
          max by (job, namespace) (kubernetesvault_watcher_unchecked_pods) > 0
          unless on (job) time() - kubernetesvault_watcher_last_success_timestamp_seconds > 300
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The watcher cannot check some pods, so their old secrets raise no alert.
          description: The watcher in {{ $labels.namespace }} cannot read the log or a path of {{ $value }} pods.
          runbook_url: docs/runbooks.md#kubernetesvaultwatchermissespods

      - alert: KubernetesVaultWatcherAbsent
        # It starts before the range of KubernetesVaultWatcherBlind ends. Like KubernetesVaultAbsent, it covers all installations.
        expr: absent_over_time(kubernetesvault_watcher_last_success_timestamp_seconds[10m])
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus scrapes no watcher, so an old secret raises no alert.
          description: If the watcher runs, only scraping fails.
          runbook_url: docs/runbooks.md#kubernetesvaultwatcherabsent
