//! The command `secrets`, with real pods. They have the installation of `rotation`.

pub(crate) mod clients;
mod empty;
mod env_from;
mod hand_written;
mod leak;
mod missing;
mod proof_pods;
mod proofs;
mod states;
mod store;
mod verdicts;

testbed::cases! {
    #[pages("docs/recovery.md", "docs/find-old-secrets.md")]
    #[slow] Cluster: rotation_replaces_a_leaked_secret_at_once = leak::recipe,
    #[pages("docs/find-old-secrets.md")]
    #[slow] Cluster: secrets_agrees_with_the_containers = verdicts::seeded,
    #[pages("docs/find-old-secrets.md")]
    #[slow] Cluster: secrets_proves_only_the_latest_values = proofs::seeded,
    #[slow] Cluster: secrets_proves_pods_with_hidden_lines = hand_written::remedies,
    #[pages("docs/other-installations.md")]
    #[gate] Cluster: empty_value_is_an_empty_variable = empty::each_kubelet,
    #[pages("docs/references.md")]
    #[gate] Cluster: env_from_keeps_each_revision_working = env_from::revisions,
    #[slow] Cluster: env_from_gives_each_key_and_reports_a_new_one = env_from::each_key,
    #[pages("docs/find-old-secrets.md")]
    #[gate] Cluster: no_command_succeeds_without_looking = missing::each,
    #[slow] Cluster: one_manifest_reads_each_store = store::each,
    #[pages("docs/find-old-secrets.md")]
    #[gate] Cluster: secrets_reports_each_state = states::each,
}
