//! Gathers the facts once, or in rounds for `--wait`, and chooses the exit code.

mod refresh;
mod release;

use std::collections::BTreeSet;
use std::time::Duration;

use lint::table::printable;
use references::Source;
use tokio::time::{Instant, sleep_until, timeout_at};
use util::causes::with_causes;
use util::print::{out, pretty};
use verdicts::{Answers, Rows, Selection, State, Times, Verdict};

use crate::clock::now_seconds;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::flags::{Flags, Format};
use crate::kubeconfig;
use crate::output::{Report, is_done};
use crate::request::USER_AGENT;
use crate::vault::{Scope, Settings, Vault};

const EXIT_OK: u8 = 0;
const EXIT_FAILURE: u8 = 1;
const EXIT_USAGE: u8 = 2;

/// `--wait` pauses for this time, or for as long as a round has taken, so that a large cluster gets a rest.
const PAUSE_MIN: Duration = Duration::from_secs(2);

struct Command<'a> {
    flags: &'a Flags,
    vault: Option<Vault>,
    selection: Selection,
}

/// Returns the exit code.
pub fn run(flags: &Flags, namespace: Option<&str>) -> u8 {
    // This fails only if the program has already chosen a provider.
    let _ = crypto::provider().install_default();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(Error::Runtime);
    let result = runtime.and_then(|runtime| {
        let result = runtime.block_on(Box::pin(report(flags, namespace)));
        // A lookup of a name may still hang in its thread.
        runtime.shutdown_background();
        result
    });

    match (&result, flags.output) {
        (Ok(report), Format::Text) => out(&report.text(flags)),
        (Ok(report), Format::Json) => out(&pretty(report)),
        (Err(error), Format::Json) => out(&pretty(&serde_json::json!({"error": with_causes(error)}))),
        (Err(_), Format::Text) => {}
    }

    match result.inspect_err(|error| eprintln!("{}", printable(&with_causes(error)))) {
        Ok(report) if has_passed(&report, flags) => EXIT_OK,
        Ok(_) | Err(Error::List(_) | Error::Refresh(..) | Error::Runtime(_)) => EXIT_FAILURE,
        Err(_) => EXIT_USAGE,
    }
}

fn has_passed(report: &Report, flags: &Flags) -> bool {
    if flags.prove {
        return report.proven;
    }

    // A misspelt path must not end a wait.
    if report.is_empty && flags.wait.is_some() {
        return false;
    }

    match report.workloads.iter().map(|row| row.state).max() {
        None | Some(State::Current) => true,
        Some(State::Unknown) => !flags.strict && flags.wait.is_none(),
        Some(_) => false,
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
    let namespace = namespace.unwrap_or(client.default_namespace());
    let cluster = Cluster::new(&client, (!flags.all_namespaces).then_some(namespace), flags.selector.as_deref())?;

    let mut notes = Vec::new();
    if flags.refresh {
        notes = refresh::ask_sidecars(&cluster, &command.selection).await?;
    }

    let mut report = match flags.wait {
        Some(limit) => command.wait(&cluster, Instant::now() + limit).await?,
        // The sidecars need some seconds, so the states would only show what is about to end.
        None if flags.refresh && !flags.prove && !flags.strict => Report::new(Vec::new(), true),
        None => command.of_cluster(&cluster).await?,
    };

    report.notes.splice(..0, notes);
    Ok(report)
}

impl Command<'_> {
    async fn ask_vault(&self, sources: BTreeSet<Source>, scope: Scope) -> Answers {
        let Some(vault) = &self.vault else { return Answers::default() };
        vault.ask(sources, scope).await
    }

    /// Vault is asked last, so a change during the round cannot make an old pod look current.
    async fn of_cluster(&self, cluster: &Cluster) -> Result<Report, Error> {
        let mut pods = cluster.pods().await?;
        cluster.read_logs(&mut pods, &self.selection).await;

        let times = Times { now_seconds: now_seconds(), changed_seconds: self.flags.changed_at };
        let sources = pods.iter().flat_map(|pod| pod.vault_sources(&self.selection, times)).collect();
        let answers = self.ask_vault(sources, Scope::KvAndStaticRoles).await;

        let mut rows = Rows::default();
        let mut is_empty = true;
        for pod in &pods {
            for verdict in pod.verdicts(&self.selection, &answers, times) {
                // A doubt about the whole pod does not show that the pod has the selected secret.
                let names_no_secret = verdict.path.is_none() && verdict.state.shown() == State::Current;
                is_empty &= !pod.has_node() || names_no_secret;

                rows.add(if self.flags.pods { &pod.name } else { &pod.workload }, Some(&pod.name.name), verdict);
            }
        }

        let mut report = Report::new(rows.finish(), is_empty);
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

            if has_passed(&report, self.flags) {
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
