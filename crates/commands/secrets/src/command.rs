//! Gathers the facts once, or in rounds for `--wait`, and chooses the exit code.

mod pods;
mod refresh;
mod release;

use std::collections::BTreeSet;
use std::time::Duration;

use references::Source;
use tokio::time::{Instant, sleep_until, timeout_at};
use util::causes::with_causes;
use util::output::{EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN, print};
use util::print::{pretty, printable};
use verdicts::{Answers, Name, Pod, Rows, Selection, State, Times, Verdict, WrittenSecrets};

use self::pods::Pods;
use crate::error::Error;
use crate::flags::{Flags, Format};
use crate::output::{Report, is_done};
use api_clients::USER_AGENT;
use api_clients::clock::now_seconds;
use api_clients::cluster::Cluster;
use api_clients::kubeconfig;
use api_clients::vault::{Scope, Settings, Vault};

/// `--wait` pauses for this time, or for as long as a round has taken, so that a large cluster gets a rest.
const PAUSE_MIN: Duration = Duration::from_secs(2);

struct Command<'a> {
    flags: &'a Flags,
    vault: Option<Vault>,
    selection: Selection,
}

/// Returns the exit code.
pub fn run(flags: &Flags, namespace: Option<&str>) -> u8 {
    let result = util::runtime::block_on(report(flags, namespace)).map_err(Error::from).flatten();

    let (text, code) = match result {
        Ok(report) if flags.output == Format::Json => (pretty(&report), exit_code(&report, flags)),
        Ok(report) => (report.text(flags), exit_code(&report, flags)),
        Err(error) => {
            let message = with_causes(&error);
            eprintln!("{}", printable(&message));

            let json = (flags.output == Format::Json).then(|| pretty(&serde_json::json!({"error": message})));
            (json.unwrap_or_default(), error.exit_code())
        }
    };

    let has_one_failure_code = flags.strict || flags.prove;
    print(&text, if code == EXIT_UNKNOWN && has_one_failure_code { EXIT_FAILURE } else { code })
}

fn exit_code(report: &Report, flags: &Flags) -> u8 {
    if flags.prove {
        return if report.proven { EXIT_OK } else { EXIT_FAILURE };
    }

    // A misspelt path or label must not look like a success, or end a wait.
    let has_filter = flags.path.is_some() || flags.selector.is_some();
    let matches_nothing =
        report.is_empty && (flags.wait.is_some() || has_filter && !flags.strict && report.workloads.is_empty());

    match report.workloads.iter().map(|row| row.state).max().unwrap_or(State::Current) {
        State::Current | State::Unproven if !matches_nothing && !report.is_incomplete => EXIT_OK,
        State::Current | State::Unproven | State::Unknown => EXIT_UNKNOWN,
        _ => EXIT_FAILURE,
    }
}

async fn report(flags: &Flags, namespace: Option<&str>) -> Result<Report, Error> {
    let vault = Vault::find(&Settings::of_process()).await?;
    let selection = Selection::new(flags.path.clone(), vault.as_ref().map_or("", Vault::namespace), flags.prove);
    let command = Command { flags, vault, selection };

    if !flags.files.is_empty() {
        return command.of_release(namespace).await;
    }

    let client = kubeconfig::client(&flags.kubeconfig, USER_AGENT).await?;
    let namespace = (!flags.all_namespaces).then_some(namespace.unwrap_or(client.default_namespace()));
    let cluster = Cluster::new(&client, namespace, flags.selector.as_deref())?;

    let mut refreshed = None;
    if flags.refresh {
        refreshed = Some(refresh::ask_sidecars(&command, &cluster).await?);
    }

    let mut report = match flags.wait {
        Some(limit) => command.wait(&cluster, Instant::now() + limit).await?,
        // The sidecars need some seconds, so the states would only show what is about to end.
        None if !flags.prove
            && !flags.strict
            && let Some(refreshed) = refreshed =>
        {
            return Ok(refreshed);
        }
        None => command.of_cluster(&cluster).await?,
    };

    if let Some(namespace) = namespace.filter(|_| !report.has_seen_pod) {
        cluster.namespace(namespace).await?;
    }

    report.notes.splice(..0, refreshed.into_iter().flat_map(|refreshed| refreshed.notes));
    Ok(report)
}

impl Command<'_> {
    async fn ask_vault(&self, sources: BTreeSet<Source>, scope: Scope) -> Answers {
        let Some(vault) = &self.vault else { return Answers::default() };
        vault.ask(sources, scope).await
    }

    /// Vault is asked last, so a change during the round cannot make an old pod look current.
    async fn of_cluster(&self, cluster: &Cluster) -> Result<Report, Error> {
        let Pods { ours: mut pods, readers, mut unchecked, without_writer, has_seen_pod } =
            Pods::list(cluster, self.flags, self.flags.prove).await?;
        cluster.read_logs(&mut pods, &self.selection).await;

        let times = Times { now_seconds: now_seconds(), changed_seconds: self.flags.changed_at };
        let sources = pods.iter().flat_map(|pod| pod.vault_sources(&self.selection, times)).collect();
        let answers = self.ask_vault(sources, Scope::KvAndStaticRoles).await;

        let mut rows = Rows::default();
        let mut is_empty = true;
        let mut add = |pod: &Name, workload: &Name, has_node: bool, verdicts: Vec<Verdict>| {
            for verdict in verdicts {
                // A doubt about the whole pod does not show that the pod has the selected secret.
                let names_no_secret = verdict.path.is_none() && verdict.state < State::Unknown;
                is_empty &= !has_node || names_no_secret;

                rows.add(if self.flags.pods { pod } else { workload }, Some(&pod.name), verdict);
            }
        };

        let mut written = WrittenSecrets::default();
        let of_secret = |secret| Some((secret, written.add_without_writer(secret)?));
        let of_secrets = Vec::from_iter(without_writer.iter().filter_map(of_secret));
        for pod in &pods {
            let verdicts = pod.verdicts(&self.selection, &answers, times);
            written.add(pod, &self.selection, &verdicts);
            add(&pod.name, &pod.workload, pod.has_node(), verdicts);
        }
        for reader in &readers {
            add(&reader.name, &reader.workload, true, written.of_reader(reader));
        }
        for (secret, verdict) in of_secrets {
            rows.add(&secret.name, None, verdict);
        }

        unchecked.retain(|workload, objects| objects.iter().any(|object| !written.has(&workload.namespace, object)));
        let unchecked = unchecked.into_keys().collect();
        let mut report = Report { has_seen_pod, unchecked, ..Report::new(rows.finish(), is_empty) };
        if report.workloads.is_empty() {
            let secret = self.flags.path.as_ref().map_or("a secret", |wanted| &wanted.path);
            report.notes.push(format!(
                "No selected pod has a reference to {secret}, so nothing was checked. Check the namespace, the labels \
                 and the path. -A looks at all namespaces."
            ));
        } else if is_empty && report.verdicts().all(Verdict::is_proven) {
            report.notes.push("No selected pod has a node, so no container was checked.".to_owned());
        }

        let with_token = pods.iter().filter(|pod| pod.has_only_token).count();
        if with_token > 0 {
            report
                .notes
                .push(format!("Not checked: pods that get only a token, and read Vault themselves ({with_token})."));
        }
        // Such a pod may have read any value, unless it has started after the change.
        let may_have_old_value = |pod: &Pod| pod.has_only_token && pod.has_node() && !pod.has_started_after(times);
        if self.flags.prove && pods.iter().any(may_have_old_value) {
            report.proven = false;
            report.notes.push(
                "For a proof, restart them and state the time of the change with --changed-at, or leave them out with -l."
                    .to_owned(),
            );
        }
        Ok(report)
    }

    async fn wait(&self, cluster: &Cluster, deadline: Instant) -> Result<Report, Error> {
        let mut begin = Instant::now();
        let mut report = self.of_cluster(cluster).await?;
        let mut shown = String::new();
        loop {
            let progress = report.progress(self.flags);
            if progress != shown {
                eprintln!("{progress}");
                shown = progress;
            }

            if exit_code(&report, self.flags) == EXIT_OK {
                return Ok(report);
            }
            if !report.is_empty && report.verdicts().all(|one| is_done(one, self.flags) || one.is_unprovable()) {
                report.notes.push("No wait can prove that the remaining secrets are current.".to_owned());
                return Ok(report);
            }

            begin = Instant::now() + begin.elapsed().max(PAUSE_MIN);

            let next_round = async {
                sleep_until(begin).await;
                self.of_cluster(cluster).await
            };
            match timeout_at(deadline, next_round).await {
                Ok(Ok(next)) => report = next,
                Ok(Err(error)) => eprintln!("Trying again: {}", printable(&with_causes(&error))),
                Err(_) => {
                    report.notes.push("The time of --wait is over.".to_owned());
                    return Ok(report);
                }
            }
        }
    }

    async fn of_release(&self, namespace: Option<&str>) -> Result<Report, Error> {
        let Flags { files, existing, store, .. } = self.flags;
        let mut release = lint::Release::read(files, existing, store.clone(), namespace)?;
        release.references.retain(|reference| self.selection.includes(&reference.source, ""));
        release.unseen.retain(|unseen| !unseen.is_in(&self.flags.no_references_in));

        let sources = release.references.iter().map(|reference| reference.source.clone()).collect();
        Ok(release::report(&release, &self.ask_vault(sources, Scope::Kv).await))
    }
}
