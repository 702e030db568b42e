# The alerts of kubernetes-vault, as a rules file for Prometheus (`rule_files` in its configuration).
# docs/runbooks.md says what each alert means and what to do. deploy/monitoring/rules-test.yaml tests them.
#
# The alerts need no labels other than those of Kubernetes service discovery. `namespace` and `job` identify an
# installation, so several installations with the same job and no namespace count as one. Each `by` and `on` also keeps
# the label `cluster`, for a Mimir or Thanos that evaluates these rules for several clusters.
#
# A missed scrape would restart an alert's wait, so the alerts with a long wait then take the last value.
#
# runbook_url is a path in this repository. Prefix it with the address at which your operators read it.
#
# severity: critical = pods get no secret_id, or soon will not, or another client may have received one;
# warning = look at it today; info = worth knowing.
groups:
  - name: kubernetes-vault-delivery
    rules:
      - alert: KubernetesVaultAbsent
        # In any rollout, the first replica is up within five minutes. This alert fires only if all installations are
        # gone. If you have several, copy it for each namespace: absent(kubernetesvault_build_info{namespace="..."}).
        # Among several clusters, one that is gone raises it for a day.
        expr: |
          count by (cluster) (last_over_time(kubernetesvault_build_info{cluster!=""}[1d])) unless on (cluster) kubernetesvault_build_info
          or on () absent(kubernetesvault_build_info)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus scrapes no replica of kubernetes-vault.
          description: If no replica runs, new pods get no secret_id. If replicas run, only scraping fails.
          runbook_url: docs/runbooks.md#kubernetesvaultabsent

      - alert: KubernetesVaultNoLeader
        # An election takes less than a second, so a minute without a leader is not an election. The second part is
        # needed because a leader without a majority still sends heartbeats, so its followers know it.
        expr: |
          max by (cluster, namespace, job) (kubernetesvault_raft_leader_known) == 0
          or max by (cluster, namespace, job) (kubernetesvault_raft_voters_reachable / kubernetesvault_raft_voters) <= 0.5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: kubernetes-vault has no leader and delivers nothing.
          description: No replica in {{ $labels.namespace }} knows a leader that has a majority. New pods wait for their secret_id.
          runbook_url: docs/runbooks.md#kubernetesvaultnoleader

      - alert: KubernetesVaultNothingDelivered
        # One or two waiting pods may have a problem of their own, so the alert needs three. A delivery takes
        # milliseconds once an init container listens, so five minutes without any delivery are not a coincidence.
        expr: |
          max by (cluster, namespace, job) (kubernetesvault_waiting_pods) >= 3
          and max by (cluster, namespace, job) (kubernetesvault_oldest_waiting_pod_seconds) > 60
          and sum by (cluster, namespace, job) (increase(kubernetesvault_delivery_seconds_count[5m])) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Pods wait for their secret_id, but kubernetes-vault delivers none.
          description: '{{ $value }} pods wait. kubernetes-vault in {{ $labels.namespace }} has delivered nothing for five minutes.'
          runbook_url: docs/runbooks.md#kubernetesvaultnothingdelivered

      - alert: KubernetesVaultPodsWaiting
        # By default, an init container gives up after five minutes. Three minutes leave time to act.
        expr: max by (cluster, namespace, job) (kubernetesvault_oldest_waiting_pod_seconds) > 120
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A pod has waited for its secret_id for more than two minutes.
          description: kubernetes-vault in {{ $labels.namespace }} has not served its oldest waiting pod for {{ $value | humanizeDuration }}. The Events of that pod give the reason.
          runbook_url: docs/runbooks.md#kubernetesvaultpodswaiting

      - alert: KubernetesVaultPushesFail
        # A pod that is deleted during a push causes a single failure. So the alert needs more than five failures, and
        # more than a fifth of all pushes.
        expr: |
          sum by (cluster, namespace, job) (increase(kubernetesvault_push_outcomes_total{outcome=~"wrong_pod|token_refused|unable|refused|unknown"}[10m]))
            > 0.2 * sum by (cluster, namespace, job) (increase(kubernetesvault_push_outcomes_total{outcome!="busy"}[10m]))
          and sum by (cluster, namespace, job) (increase(kubernetesvault_push_outcomes_total{outcome=~"wrong_pod|token_refused|unable|refused|unknown"}[10m])) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: More than a fifth of the pushes to init containers fail.
          description: '{{ $value | humanize }} pushes from {{ $labels.namespace }} failed in the last ten minutes. Pods get their secret_id late or not at all.'
          runbook_url: docs/runbooks.md#kubernetesvaultpushesfail

      - alert: KubernetesVaultPodsRefused
        # Fifteen minutes give the owner of a new pod time to read its Event first.
        expr: max by (cluster, namespace, job) (last_over_time(kubernetesvault_refused_pods[5m])) > 0
        for: 15m
        labels:
          severity: info
        annotations:
          summary: kubernetes-vault refuses pods because of their annotations or a missing binding.
          description: '{{ $value }} pending pods get no secret_id until they are corrected. The SecretIdNotDelivered or AppRoleNotAllowed Event on each pod gives the reason.'
          runbook_url: docs/runbooks.md#kubernetesvaultpodsrefused

      - alert: KubernetesVaultPodsNotInjected
        # Only the leader counts them, and a new one needs some seconds. The range keeps the alert active meanwhile.
        expr: max by (cluster, namespace, job) (max_over_time(kubernetesvault_not_injected_pods[2m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Pods have the label of kubernetes-vault, but no init container.
          description: '{{ $value }} pods get no secrets, and may run with a vault: reference as their password. Each has a PodNotInjected Event.'
          runbook_url: docs/runbooks.md#kubernetesvaultpodsnotinjected

  - name: kubernetes-vault-vault
    rules:
      - alert: KubernetesVaultVaultUnusable
        # Vault's own failover takes about ten seconds, so two minutes are not a failover.
        expr: kubernetesvault_vault_usable == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A replica of kubernetes-vault cannot use Vault.
          description: '{{ $labels.instance }} is not logged in to Vault, or Vault does not serve it. If this replica is the leader, nothing is delivered.'
          runbook_url: docs/runbooks.md#kubernetesvaultvaultunusable

      - alert: KubernetesVaultVaultErrors
        # Single errors are retried within seconds. Pods notice it if one request in ten fails for ten minutes.
        expr: |
          sum by (cluster, namespace, job) (increase(kubernetesvault_vault_secret_id_failures_total{cause!~"unknown_role|forbidden|rejected|wrong_answer"}[10m]))
            > 0.1 * sum by (cluster, namespace, job) (increase(kubernetesvault_vault_secret_id_requests_total[10m]))
          and sum by (cluster, namespace, job) (increase(kubernetesvault_vault_secret_id_failures_total{cause!~"unknown_role|forbidden|rejected|wrong_answer"}[10m])) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: More than a tenth of the requests to Vault fail.
          description: '{{ $value | humanize }} requests for a secret_id from {{ $labels.namespace }} failed in the last ten minutes because of Vault or the network. Pods wait longer.'
          runbook_url: docs/runbooks.md#kubernetesvaultvaulterrors

      - alert: KubernetesVaultSecretIdsRefused
        # The controller asks again for a refused AppRole within a minute. So an error that is corrected at once causes
        # no more than three refusals.
        expr: sum by (cluster, namespace, job, cause) (increase(kubernetesvault_vault_secret_id_failures_total{cause=~"unknown_role|forbidden|rejected|wrong_answer"}[15m])) > 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Vault refuses to issue secret_ids for an AppRole.
          description: Vault refused {{ $value | humanize }} requests from {{ $labels.namespace }} in the last 15 minutes ({{ $labels.cause }}). Pods with this AppRole wait. The AppRoleRefused Event names the AppRole.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretidsrefused

      - alert: KubernetesVaultTokenRenewalFailing
        # One failure is a whole series of retries, which may have taken a quarter of the token's TTL.
        expr: increase(kubernetesvault_vault_token_renewal_request_failures_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: A replica of kubernetes-vault cannot renew its Vault token.
          description: '{{ $labels.instance }} tries again every minute. When the token expires, the replica can no longer use Vault. The log has the message from Vault.'
          runbook_url: docs/runbooks.md#kubernetesvaulttokenrenewalfailing

      - alert: KubernetesVaultTokenExpiring
        # A replica renews its token at half of the TTL. At a quarter, half of the time for retries is gone.
        expr: kubernetesvault_vault_token_expiry_timestamp_seconds - time() < 0.25 * kubernetesvault_vault_token_ttl_seconds
        labels:
          severity: critical
        annotations:
          summary: The Vault token of a kubernetes-vault replica is about to expire.
          description: The token of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. It should have been renewed long before. Without a token, the replica gets nothing from Vault.
          runbook_url: docs/runbooks.md#kubernetesvaulttokenexpiring

  - name: kubernetes-vault-certificates
    rules:
      - alert: KubernetesVaultCertificateExpiring
        # Certificates from Vault are renewed at half of their lifetime, others usually with a third left. So a quarter
        # is late. Without the limit of two weeks, a CA with a lifetime of ten years would fire two years early.
        expr: |
          kubernetesvault_certificate_expiry_timestamp_seconds - time()
            < clamp_max(0.25 * kubernetesvault_certificate_lifetime_seconds, 14 * 86400)
        labels:
          severity: warning
        annotations:
          summary: A certificate that kubernetes-vault uses is about to expire.
          description: A certificate for {{ $labels.use }} on {{ $labels.instance }} {{ if lt $value 0.0 }}has expired{{ else }}expires in {{ $value | humanizeDuration }}{{ end }}. It was not renewed in time.
          runbook_url: docs/runbooks.md#kubernetesvaultcertificateexpiring

      - alert: KubernetesVaultCertificateExpired
        # An expired certificate is rejected at once, so the alert does not wait. Other alerts cover the uses that are
        # left out. An expired old root in a bundle of CAs is harmless. If a needed CA has expired, Vault cannot be
        # used, or metrics are missing. Prometheus cannot scrape a replica whose metrics certificate has expired, so
        # this alert would not see it.
        expr: kubernetesvault_certificate_expiry_timestamp_seconds{use!~"vault|metrics.*"} <= time()
        labels:
          severity: critical
        annotations:
          summary: A certificate that kubernetes-vault uses has expired.
          description: A certificate for {{ $labels.use }} on {{ $labels.instance }} has expired. Connections that need it fail.
          runbook_url: docs/runbooks.md#kubernetesvaultcertificateexpired

      - alert: KubernetesVaultCertificateRenewalFailing
        # One failure is a whole series of retries.
        expr: increase(kubernetesvault_vault_certificate_renewal_request_failures_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: A replica of kubernetes-vault cannot renew its certificate from Vault.
          description: '{{ $labels.instance }} asked Vault for a new certificate without success. It uses the old one until that expires.'
          runbook_url: docs/runbooks.md#kubernetesvaultcertificaterenewalfailing

      - alert: KubernetesVaultTlsReloadFailing
        # Kubernetes replaces all files of a Secret at once. Copying files by hand takes less than two minutes.
        expr: kubernetesvault_tls_reload_failing == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A replica of kubernetes-vault cannot load changed certificates, keys or CAs.
          description: '{{ $labels.instance }} cannot load the changed files for {{ $labels.use }}, and uses the old ones until they expire. After a restart, the replica does not start. The log names the file and the reason.'
          runbook_url: docs/runbooks.md#kubernetesvaulttlsreloadfailing

      - alert: KubernetesVaultBindingsFailing
        expr: kubernetesvault_bindings_reload_failing == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A replica of kubernetes-vault cannot load changed bindings.
          description: A bindings file has an error, so {{ $labels.instance }} uses the earlier bindings. After a restart, the replica does not start. The log names the file and the line.
          runbook_url: docs/runbooks.md#kubernetesvaultbindingsfailing

      - alert: KubernetesVaultBindingsNotEnforced
        # An hour, so that a short trial with bindings.enforce: false does not alert.
        expr: min by (cluster, namespace, job) (last_over_time(kubernetesvault_bindings_enforced[5m])) == 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: kubernetes-vault enforces no bindings.
          description: Every pod that kubernetes-vault in {{ $labels.namespace }} serves may have every AppRole in its Vault policy.
          runbook_url: docs/runbooks.md#kubernetesvaultbindingsnotenforced

      - alert: KubernetesVaultVaultCaChanged
        # Each change is counted once. The alert lasts an hour, so that an operator sees a possible attack.
        expr: sum by (cluster, namespace, job) (increase(kubernetesvault_vault_ca_changes_total[1h])) > 0
        labels:
          severity: critical
        annotations:
          summary: The CA of Vault has changed and is not pinned.
          description: kubernetes-vault in {{ $labels.namespace }} trusts the new CA and passes it to pods. vault.tls.caFingerprint does not pin the CA, so this may be an attack. Find out who rotated it.
          runbook_url: docs/runbooks.md#kubernetesvaultvaultcachanged

  - name: kubernetes-vault-cluster
    rules:
      - alert: KubernetesVaultQuorumAtRisk
        # A replaced pod is back within a minute, or another replica has taken over its vote. With two voters, for
        # example after the third was removed, the alert always fires, because neither can fail. A single voter is left
        # out: for it, the alert would never end.
        expr: |
          max by (cluster, namespace, job) (kubernetesvault_raft_voters_reachable) <= floor(max by (cluster, namespace, job) (kubernetesvault_raft_voters) / 2) + 1
          and max by (cluster, namespace, job) (kubernetesvault_raft_voters) > 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: kubernetes-vault stops delivering if it loses one more voter.
          description: Only {{ $value }} voters in {{ $labels.namespace }} answer. If one more fails, there is no majority, and new pods wait.
          runbook_url: docs/runbooks.md#kubernetesvaultquorumatrisk

      - alert: KubernetesVaultReplicaMissing
        # A rollout replaces one replica after another, each within a minute.
        expr: max by (cluster, namespace, job) (kubernetesvault_raft_voters_reachable) < max by (cluster, namespace, job) (kubernetesvault_raft_voters)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A voter of kubernetes-vault does not answer the leader.
          description: Only {{ $value }} voters in {{ $labels.namespace }} answer. Until the others are back, the Raft group tolerates fewer failures. `kubernetes-vault status` on the leader names them.
          runbook_url: docs/runbooks.md#kubernetesvaultreplicamissing

      - alert: KubernetesVaultReplicaNotScraped
        # After raft.deadServerGrace, ten minutes by default, a replica that is lost permanently is no longer a member.
        expr: count by (cluster, namespace, job) (kubernetesvault_build_info) < max by (cluster, namespace, job) (kubernetesvault_raft_nodes_total)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Prometheus does not scrape all replicas of kubernetes-vault.
          description: Prometheus scrapes only {{ $value }} replicas in {{ $labels.namespace }}, but the Raft group has more. Alerts do not cover the missing ones.
          runbook_url: docs/runbooks.md#kubernetesvaultreplicanotscraped

      - alert: KubernetesVaultReplicaNotReady
        # Joining and catching up take seconds, so no start takes ten minutes.
        expr: kubernetesvault_ready == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A replica of kubernetes-vault is not ready.
          description: '{{ $labels.instance }} runs but cannot do its work. It is in no Raft group, has not caught up, or its watch is not up to date. /readyz gives the reason.'
          runbook_url: docs/runbooks.md#kubernetesvaultreplicanotready

      - alert: KubernetesVaultReplicaLagging
        # A replica that lacks fewer than 1,024 entries counts as caught up. It applies them in less than a second.
        expr: kubernetesvault_raft_lag_entries > 1024 or kubernetesvault_raft_most_behind_entries > 1024
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A replica of kubernetes-vault lags behind the leader.
          description: '{{ $labels.instance }} reports that it or another member lacks {{ $value }} entries of the ledger. The replica that is behind cannot take over at once.'
          runbook_url: docs/runbooks.md#kubernetesvaultreplicalagging

      - alert: KubernetesVaultLeaderFlapping
        # The old leader and the new one both count a change. A rolling update of three replicas counts six at most.
        expr: sum by (cluster, namespace, job) (increase(kubernetesvault_raft_leader_changes_seen_total[15m])) > 12
        labels:
          severity: warning
        annotations:
          summary: The leader of kubernetes-vault changes too often.
          description: Replicas in {{ $labels.namespace }} gained or lost leadership {{ $value | humanize }} times in 15 minutes. Each change delays deliveries.
          runbook_url: docs/runbooks.md#kubernetesvaultleaderflapping

      - alert: KubernetesVaultTwoClusters
        # While vault.token is changed, there are two clusters until the rollout ends. The range is shorter than the wait,
        # because replicas may meet the old cluster for some seconds after the loss of all storage.
        expr: |
          count by (cluster, namespace, job) (count by (cluster, namespace, job, cluster_id) (kubernetesvault_raft_cluster_info)) > 1
          or sum by (cluster, namespace, job) (increase(kubernetesvault_peers_refused_total{cause="another_cluster"}[3m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Two Raft groups of kubernetes-vault are behind one Service.
          description: Replicas in {{ $labels.namespace }} belong to different Raft groups. Both Raft groups deliver, and neither knows what the other has delivered.
          runbook_url: docs/runbooks.md#kubernetesvaulttwoclusters

      - alert: KubernetesVaultPeersRefused
        # A refused replica tries again every few seconds, a scanner does not. While vault.token is changed, replicas
        # refuse each other until the rollout ends, so the alert waits for ten minutes.
        expr: sum by (cluster, namespace, job, cause) (increase(kubernetesvault_peers_refused_total{cause=~"stranger|another_secret|crowded_out|bad_frame"}[5m])) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Replicas of kubernetes-vault refuse connections to their ports.
          description: Replicas in {{ $labels.namespace }} refused {{ $value | humanize }} handshakes or frames in the last five minutes ({{ $labels.cause }}). The log names the address and the reason.
          runbook_url: docs/runbooks.md#kubernetesvaultpeersrefused

      - alert: KubernetesVaultLedgerNearlyFull
        # Settled entries are removed automatically, so only open deliveries count. A burst of 10,000 pods takes 15 %.
        expr: |
          max by (cluster, namespace, job) (kubernetesvault_ledger_entries - kubernetesvault_ledger_tombstones)
            > 0.8 * max by (cluster, namespace, job) (kubernetesvault_ledger_capacity_entries)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The ledger of kubernetes-vault is nearly full.
          description: '{{ $value }} deliveries in {{ $labels.namespace }} are open. When the ledger is full, new pods are not served.'
          runbook_url: docs/runbooks.md#kubernetesvaultledgernearlyfull

      - alert: KubernetesVaultLedgerFull
        # One incident is enough, because the limits are far above what a cluster of 5,000 pods needs.
        expr: sum by (cluster, namespace, job) (increase(kubernetesvault_incidents_total{kind=~"ledger_full|too_many_pods"}[5m])) > 0
        labels:
          severity: critical
        annotations:
          summary: kubernetes-vault does not serve new pods.
          description: Either the ledger in {{ $labels.namespace }} is full, or more pods are starting than a replica can watch. New pods wait.
          runbook_url: docs/runbooks.md#kubernetesvaultledgerfull

      - alert: KubernetesVaultDiskNearlyFull
        # The ledger takes about 50 MiB after a million entries. 256 MiB leave room to rewrite it, and time to act.
        expr: kubernetesvault_storage_free_bytes < 256 * 1024 * 1024
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of a kubernetes-vault replica is nearly full.
          description: '{{ $labels.instance }} has {{ $value | humanize1024 }}B left in raftDir. A replica that cannot write exits, so that it does not lose acknowledged entries.'
          runbook_url: docs/runbooks.md#kubernetesvaultdisknearlyfull

  - name: kubernetes-vault-kubernetes
    rules:
      - alert: KubernetesVaultWatchStale
        # The watch counts as up to date for a minute without a connection. An API server restarts in less time.
        expr: kubernetesvault_watch_fresh == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A replica of kubernetes-vault does not see new pods.
          description: On {{ $labels.instance }}, the watch on pods is not up to date. If this replica is the leader, new pods are not served.
          runbook_url: docs/runbooks.md#kubernetesvaultwatchstale

      - alert: KubernetesVaultWatchRestarts
        # A watch continues where it stopped. New lists are normal about once an hour, and after an API server restarts.
        expr: increase(kubernetesvault_watch_restarts_total[30m]) > 10
        labels:
          severity: warning
        annotations:
          summary: The watch on pods restarts too often.
          description: '{{ $labels.instance }} has listed all pending pods {{ $value | humanize }} times in 30 minutes. Each new list delays deliveries.'
          runbook_url: docs/runbooks.md#kubernetesvaultwatchrestarts

      - alert: KubernetesVaultPodsUndecodable
        # One pod is enough, because it waits forever, and no Event can tell its owner.
        expr: sum by (cluster, namespace, job) (increase(kubernetesvault_watch_undecodable_pods_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: kubernetes-vault cannot read some pods.
          description: kubernetes-vault in {{ $labels.namespace }} cannot decode what the API server returns for these pods, so they are not served. The logs name them.
          runbook_url: docs/runbooks.md#kubernetesvaultpodsundecodable

      - alert: KubernetesVaultEventsDropped
        # When thousands of pods start at once, the controller drops Events about successful deliveries on purpose. If
        # it drops Events for half an hour, a permission is missing, or the API server has a problem.
        expr: sum by (cluster, namespace, job) (increase(kubernetesvault_events_total{result=~"dropped|failed"}[10m])) > 10
        for: 30m
        labels:
          severity: info
        annotations:
          summary: kubernetes-vault cannot write Events on pods.
          description: '{{ $value | humanize }} Events from {{ $labels.namespace }} were not written in the last ten minutes. Deliveries continue, but owners of pods do not see why their pods wait.'
          runbook_url: docs/runbooks.md#kubernetesvaulteventsdropped

  # A new leader knows the pods only after their next report, so each rule looks back a minute.
  - name: kubernetes-vault-rotation
    rules:
      - record: approle_condition:kubernetesvault_reporting_pods:max
        expr: |
          max by (cluster, namespace, job, pod_namespace, approle, condition) (
            max_over_time(kubernetesvault_reporting_pods[1m])
            or (last_over_time(kubernetesvault_reporting_pods[5m]) and on (cluster, namespace, job, instance) up == 0)
          )

      - alert: KubernetesVaultSecretsNotRefreshed
        # A short outage of Vault loses nothing, and has its own alerts.
        expr: max without (condition) (approle_condition:kubernetesvault_reporting_pods:max{condition="failing"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Pods cannot refresh their secrets.
          description: '{{ $value }} pods in {{ $labels.pod_namespace }} have not refreshed a secret for 15 minutes. Their SecretRefreshFailed Events give the cause.'
          runbook_url: docs/runbooks.md#kubernetesvaultsecretsnotrefreshed

      - alert: KubernetesVaultSecretsExpiring
        # `keep` reports this only if a renewal or a replacement is overdue.
        expr: max by (cluster, namespace, job, pod_namespace, approle) (max_over_time(kubernetesvault_reporting_pods{condition="expiring"}[1m])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Credentials of running pods are about to expire.
          description: '{{ $value }} pods in {{ $labels.pod_namespace }} have credentials that nothing replaces. Their SecretExpiring or RestartBlocked Events say more.'
          runbook_url: docs/runbooks.md#kubernetesvaultsecretsexpiring

      - alert: KubernetesVaultRestartsPending
        # With the default limits, 500 workloads restart within an hour.
        expr: max without (condition) (approle_condition:kubernetesvault_reporting_pods:max{condition="outdated"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Pods still run with outdated secrets.
          description: '{{ $value }} pods in {{ $labels.pod_namespace }} have waited for their restart for an hour. Their RestartBlocked Events give the cause.'
          runbook_url: docs/runbooks.md#kubernetesvaultrestartspending

      - alert: KubernetesVaultRestartsTooOften
        expr: max by (cluster, namespace, job) (kubernetesvault_often_restarted_workloads) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Workloads are restarted again and again.
          description: '{{ $value }} workloads were restarted seven times or more within an hour. Each has WorkloadRestarted Events.'
          runbook_url: docs/runbooks.md#kubernetesvaultrestartstoooften

  - name: kubernetes-vault-security
    rules:
      - alert: KubernetesVaultWrappingTokenUsedByAnother
        # This does not happen in normal operation, so one incident is enough.
        expr: sum by (cluster, namespace, job) (increase(kubernetesvault_incidents_total{kind="token_used_by_another"}[1h])) > 0
        labels:
          severity: critical
        annotations:
          summary: Another client may have used a wrapping token.
          description: Vault did not know a wrapping token that was still valid. Another client may have a secret_id of that AppRole. First rule out that the pod's VAULT_ADDR points to another Vault, and that a standby lags. The WrappingTokenUsedByAnother Event names the pod.
          runbook_url: docs/runbooks.md#kubernetesvaultwrappingtokenusedbyanother

      - alert: KubernetesVaultPodImpostor
        # The controller has read the pod again before it counts this, so one incident is enough.
        expr: sum by (cluster, namespace, job) (increase(kubernetesvault_incidents_total{kind="pod_impostor"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: A pod answers at the address of another pod.
          description: Another pod keeps answering at the address of a pod that waits for its secret_id. It received nothing. The PodImpostor Event names the pod that waits, and the log of the leader names the other one.
          runbook_url: docs/runbooks.md#kubernetesvaultpodimpostor

      - alert: KubernetesVaultSecretIdsLeftToExpire
        # A failure of the leader or Vault leaves a few. Their wrapping tokens expire within wrappingTTL.
        expr: |
          sum by (cluster, namespace, job) (increase(kubernetesvault_secret_ids_neutralised_total{how="left_to_expire"}[1h]))
            + sum by (cluster, namespace, job) (increase(kubernetesvault_incidents_total{kind="fate_unknown"}[1h])) > 10
        labels:
          severity: warning
        annotations:
          summary: Unused secret_ids stay in Vault until they expire.
          description: kubernetes-vault in {{ $labels.namespace }} left {{ $value | humanize }} secret_ids in Vault in the last hour. It could not destroy or unwrap them, or does not know whether they were used.
          runbook_url: docs/runbooks.md#kubernetesvaultsecretidslefttoexpire
