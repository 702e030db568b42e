# The alerts of the watcher, as a rules file for Prometheus 2.42 or later. Load it only if the watcher runs.
# docs/runbooks.md says what each alert means and what to do. deploy/monitoring/watcher-rules-test.yaml tests them.
#
# With `honor_labels: true`, `namespace` is that of the workload. Otherwise it is `exported_namespace`, as on OpenShift.
#
# The watcher keeps a fault until it sees that the cause is gone. keep_firing_for covers a restart of the watcher, and
# the moment between two pods of a workload.
#
# A missed scrape would restart an alert's wait, so the recording rules take the last value while `up` is 0. At other times
# they must not, because a series ends with its state, and short states would add up.
#
# Each `by` and `on` keeps the label `cluster`, for a Mimir or Thanos that evaluates these rules for several clusters.
groups:
  - name: kubernetes-vault-workloads
    rules:
      - record: workload_state:kubernetesvault_workload_pods:max
        expr: |
          max by (cluster, job, namespace, exported_namespace, kind, workload, state) (
            kubernetesvault_workload_pods{state!="current"}
            or (last_over_time(kubernetesvault_workload_pods{state!="current"}[5m]) and on (cluster, job, instance) up == 0)
          )

      - record: workload:kubernetesvault_workload_pods:outdated
        expr: max without (state) (workload_state:kubernetesvault_workload_pods:max{state="outdated"})

      - record: workload:kubernetesvault_workload_other_version_pods:max
        expr: |
          max by (cluster, job, namespace, exported_namespace, kind, workload) (
            kubernetesvault_workload_other_version_pods
            or (last_over_time(kubernetesvault_workload_other_version_pods[5m]) and on (cluster, job, instance) up == 0)
          )

      - record: workload:kubernetesvault_workload_expiry_timestamp_seconds:min
        expr: |
          min by (cluster, job, namespace, exported_namespace, kind, workload) (
            kubernetesvault_workload_expiry_timestamp_seconds
            or (last_over_time(kubernetesvault_workload_expiry_timestamp_seconds[5m]) and on (cluster, job, instance) up == 0)
          )

      - record: workload:kubernetesvault_workload_certificate_expiry_timestamp_seconds:min
        expr: |
          min by (cluster, job, namespace, exported_namespace, kind, workload) (
            kubernetesvault_workload_certificate_expiry_timestamp_seconds
            or (last_over_time(kubernetesvault_workload_certificate_expiry_timestamp_seconds[5m]) and on (cluster, job, instance) up == 0)
          )

      - record: job:kubernetesvault_watcher_last_success_timestamp_seconds:blind
        # The watcher has not seen Vault for five minutes, or none of its namespaces.
        expr: |
          max by (cluster, job) (
            time() - kubernetesvault_watcher_last_success_timestamp_seconds > 300
            unless on (cluster, job, server) label_replace(kubernetesvault_watcher_namespace_visible == 1, "server", "cluster", "", "")
          )

      - alert: KubernetesVaultSecretUnusable
        # A rolling restart replaces a pod with revoked credentials within this time.
        expr: workload_state:kubernetesvault_workload_pods:max{state=~"expired|missing|unresolved"} > 0
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload has a secret that is expired, missing or unresolved.
          description: '{{ $labels.kind }}/{{ $labels.workload }} in {{ or $labels.exported_namespace $labels.namespace }} has a secret that is {{ $labels.state }}.'
          runbook_url: docs/runbooks.md#kubernetesvaultsecretunusable

      - alert: KubernetesVaultSecretFailing
        # The watcher may take five minutes to see in a log that a short failure has ended.
        expr: max without (state) (workload_state:kubernetesvault_workload_pods:max{state="failing"}) > 0
        for: 15m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload cannot read its secrets.
          description: The init container or the sidecar of {{ $labels.kind }}/{{ $labels.workload }} in {{ or $labels.exported_namespace $labels.namespace }} fails.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretfailing

      - alert: KubernetesVaultSecretOutdated
        # A sidecar reads a change within five minutes, and a rollout has ten by default. This is twice their sum.
        # For pods of which only the version is known, the alert has the label evidence="version". Once a value is known
        # to differ, it stays until the alert without that label has had its own wait.
        expr: |
          label_replace(
            workload:kubernetesvault_workload_pods:outdated and last_over_time(workload:kubernetesvault_workload_other_version_pods:max[30m]),
            "evidence", "version", "", "")
          or workload:kubernetesvault_workload_pods:outdated
            > (workload:kubernetesvault_workload_other_version_pods:max or 0 * workload:kubernetesvault_workload_pods:outdated)
        for: 30m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload has had an old secret for half an hour.
          description: '{{ $labels.kind }}/{{ $labels.workload }} in {{ or $labels.exported_namespace $labels.namespace }} has {{ if $labels.evidence }}another version than Vault. Whether one of its values differs is unknown{{ else }}an older value than Vault{{ end }}.'
          runbook_url: docs/runbooks.md#kubernetesvaultsecretoutdated

      - alert: KubernetesVaultSecretExpiresSoon
        # A Job or a task is meant to end before its credentials do. If it does not, it counts as expired.
        expr: |
          workload:kubernetesvault_workload_expiry_timestamp_seconds:min{kind!="Job"} - time() > 0 < 24 * 3600
          unless on (cluster, job, namespace, exported_namespace, kind, workload) last_over_time(kubernetesvault_workload_runs_to_completion[5m])
        for: 15m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload's credentials expire within a day, and nothing renews them.
          description: The credentials of {{ $labels.kind }}/{{ $labels.workload }} in {{ or $labels.exported_namespace $labels.namespace }} expire in {{ $value | humanizeDuration }}.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretexpiressoon

      - alert: KubernetesVaultStoredCertificateExpiring
        # Another program may write a new certificate every few days, so a longer limit would always fire for it.
        expr: workload:kubernetesvault_workload_certificate_expiry_timestamp_seconds:min - time() < 24 * 3600
        for: 15m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: A workload has a certificate from a KV secret that has expired, or expires within a day.
          description: A stored certificate of {{ $labels.kind }}/{{ $labels.workload }} in {{ or $labels.exported_namespace $labels.namespace }} {{ if lt $value 0.0 }}has expired{{ else }}expires in {{ $value | humanizeDuration }}{{ end }}.
          runbook_url: docs/runbooks.md#kubernetesvaultstoredcertificateexpiring

      - alert: KubernetesVaultSecretUnknown
        # A blind watcher knows no workload, and has its own alert. One that still sees a namespace knows those there.
        expr: |
          max without (state) (workload_state:kubernetesvault_workload_pods:max{state="unknown"}) > 0
          unless on (cluster, job) job:kubernetesvault_watcher_last_success_timestamp_seconds:blind
        for: 1h
        keep_firing_for: 5m
        labels:
          severity: info
        annotations:
          summary: The watcher cannot tell whether a workload's secrets are current.
          description: An old secret of {{ $labels.kind }}/{{ $labels.workload }} in {{ or $labels.exported_namespace $labels.namespace }} would raise no alert.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretunknown

  - name: kubernetes-vault-watcher
    rules:
      - record: server:kubernetesvault_watcher_last_success_timestamp_seconds:age
        # The range also covers a watcher that crashes, or is not scraped any more.
        expr: time() - max by (cluster, job, namespace, server) (max_over_time(kubernetesvault_watcher_last_success_timestamp_seconds[20m]))

      - record: watched_namespace:kubernetesvault_watcher_namespace_visible:hidden
        # The watcher does not see this namespace, although it sees another one.
        expr: |
          max by (cluster, job, namespace, watched_namespace) (last_over_time(kubernetesvault_watcher_namespace_visible[5m])) == 0
          and on (cluster, job, namespace) last_over_time(kubernetesvault_watcher_namespace_visible[5m]) == 1

      - record: workload_mount:kubernetesvault_workload_denied_pods:max
        expr: |
          max by (cluster, job, namespace, exported_namespace, kind, workload, mount) (
            kubernetesvault_workload_denied_pods
            or (last_over_time(kubernetesvault_workload_denied_pods[5m]) and on (cluster, job, instance) up == 0)
          )

      - alert: KubernetesVaultWatcherBlind
        # The watcher has a success every 30 s.
        # While it sees some of its namespaces, each other one has an alert with the label watched_namespace.
        expr: |
          label_replace(watched_namespace:kubernetesvault_watcher_namespace_visible:hidden, "server", "cluster", "", "")
            and on (cluster, job, namespace, server) server:kubernetesvault_watcher_last_success_timestamp_seconds:age > 180
          or on (cluster, job, namespace, server) server:kubernetesvault_watcher_last_success_timestamp_seconds:age > 180
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The watcher is blind, so an old secret raises no alert.
          description: The watcher in {{ $labels.namespace }} has had no success with the server "{{ $labels.server }}" for five minutes{{ with $labels.watched_namespace }} in the namespace {{ . }}, which may have been deleted{{ end }}.
          runbook_url: docs/runbooks.md#kubernetesvaultwatcherblind

      - alert: KubernetesVaultWatcherMissesPods
        # The pods of a lost node are evicted within ten minutes, and then do not count. A blind watcher has the previous alert.
        expr: |
          max by (cluster, job, namespace) (last_over_time(kubernetesvault_watcher_unchecked_pods[5m])) > 0
          unless on (cluster, job) job:kubernetesvault_watcher_last_success_timestamp_seconds:blind
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The watcher cannot check some pods, so their old secrets raise no alert.
          description: The watcher in {{ $labels.namespace }} cannot read the log or a path of {{ $value }} pods.
          runbook_url: docs/runbooks.md#kubernetesvaultwatchermissespods

      - alert: KubernetesVaultWatcherDenied
        # This is enough time to add a mount, its first application and then the watcher's rule.
        expr: workload_mount:kubernetesvault_workload_denied_pods:max > 0
        for: 15m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: Vault denies the watcher a mount, so an old secret there raises no alert.
          description: '{{ $labels.kind }}/{{ $labels.workload }} in {{ or $labels.exported_namespace $labels.namespace }} uses {{ $labels.mount }}/. If that mount is new, run kubernetes-vault apply FILE --yes. If it is gone, a new pod will not start.'
          runbook_url: docs/runbooks.md#kubernetesvaultwatcherdenied

      - alert: KubernetesVaultWatcherCannotRefresh
        # A short outage of the API server refuses patches too. So this needs two refusals that are two minutes apart.
        expr: |
          max by (cluster, job, namespace) (increase(kubernetesvault_watcher_refreshes_total{result="refused"}[10m])) > 0
          and max by (cluster, job, namespace) (increase(kubernetesvault_watcher_refreshes_total{result="refused"}[30m] offset 12m)) > 0
        keep_firing_for: 30m
        labels:
          severity: warning
        annotations:
          summary: The watcher's patches are refused, so a change reaches a sidecar only at its own interval.
          description: The log of the watcher in {{ $labels.namespace }} names the pods and the cause. If a policy or a webhook refuses updates of pods, exempt the watcher from it.
          runbook_url: docs/runbooks.md#kubernetesvaultwatchercannotrefresh

      - alert: KubernetesVaultWatcherAbsent
        # It starts before the range of KubernetesVaultWatcherBlind ends. Like KubernetesVaultAbsent, it covers all installations
        # of a cluster.
        expr: |
          count by (cluster) (last_over_time(kubernetesvault_watcher_last_success_timestamp_seconds{cluster!=""}[1d]))
            unless on (cluster) last_over_time(kubernetesvault_watcher_last_success_timestamp_seconds[10m])
          or on () absent_over_time(kubernetesvault_watcher_last_success_timestamp_seconds[10m])
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus scrapes no watcher, so an old secret raises no alert.
          description: If the watcher runs, only scraping fails.
          runbook_url: docs/runbooks.md#kubernetesvaultwatcherabsent
