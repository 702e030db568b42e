//! Gathers the facts once, or in rounds for `--wait`, and chooses the exit code.

use std::time::Duration;

use lint::table::printable;
use references::Source;
use tokio::time::{Instant, sleep_until, timeout_at};
use util::causes::with_causes;
use util::clock::{Clock as _, SystemClock};
use util::print::{out, pretty};
use verdicts::{Advice, Answers, Name, Pod, Rows, State, Verdict, is_at};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::flags::{Flags, Format};
use crate::output::Report;
use crate::vault::{Settings, Vault};

const EXIT_OK: u8 = 0;
const EXIT_FAILURE: u8 = 1;
const EXIT_USAGE: u8 = 2;

/// `--wait` pauses for this time, or for as long as a round has taken, so that a large cluster gets a rest.
const PAUSE_MIN: Duration = Duration::from_secs(2);

struct Command<'a> {
    flags: &'a Flags,
    vault: Option<Vault>,
}

/// Returns the exit code.
pub fn run(flags: &Flags, namespace: Option<&str>) -> u8 {
    // This fails only if the program has already chosen a provider.
    let _ = crate::request::tls_provider().install_default();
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
        Ok(_) | Err(Error::List(_) | Error::Runtime(_)) => EXIT_FAILURE,
        Err(_) => EXIT_USAGE,
    }
}

fn has_passed(report: &Report, flags: &Flags) -> bool {
    match report.workloads.iter().map(|row| row.state).max() {
        Some(State::Current) => true,
        Some(State::Unknown) => !flags.strict && flags.wait.is_none(),
        Some(_) => false,
        // A misspelt path must not prove a rotation.
        None => flags.wait.is_none(),
    }
}

async fn report(flags: &Flags, namespace: Option<&str>) -> Result<Report, Error> {
    let settings =
        Settings { variable: &|name| std::env::var(name).ok(), home: std::env::home_dir().unwrap_or_default() };
    let command = Command { flags, vault: Vault::find(&settings).await? };
    if !flags.files.is_empty() {
        return command.of_release(namespace).await;
    }
    let cluster = Cluster::connect(flags, namespace).await?;
    match flags.wait {
        Some(limit) => command.wait(&cluster, Instant::now() + limit).await,
        None => command.of_cluster(&cluster).await,
    }
}

impl Command<'_> {
    async fn ask_vault(&self, sources: impl Iterator<Item = Source>) -> Answers {
        let Some(vault) = &self.vault else { return Answers::default() };
        vault.ask(sources.filter(|source| self.is_wanted(source))).await
    }

    fn is_wanted(&self, source: &Source) -> bool {
        self.flags.path.as_ref().is_none_or(|path| is_at(source, path))
    }

    /// Vault is asked last, so a change during the round cannot make an old pod look current.
    async fn of_cluster(&self, cluster: &Cluster) -> Result<Report, Error> {
        let path = self.flags.path.as_deref();
        let mut pods = cluster.pods().await?;
        cluster.read_logs(&mut pods, path).await;
        let answers = self.ask_vault(pods.iter().flat_map(Pod::questions)).await;
        let now_seconds = (SystemClock.now().0 / 1_000).cast_signed();
        let mut rows = Rows::default();
        for pod in &pods {
            for verdict in pod.verdicts(path, &answers, now_seconds) {
                rows.add(if self.flags.pods { &pod.name } else { &pod.workload }, Some(&pod.name.name), verdict);
            }
        }
        let mut report = Report { workloads: rows.finish(), notes: Vec::new() };
        if report.workloads.is_empty() {
            let secret = path.unwrap_or("a secret");
            report.notes.push(format!("No selected pod has a reference to {secret}. -A looks at all namespaces."));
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
            let progress = report.progress();
            if progress != shown {
                eprintln!("{progress}");
                shown = progress;
            }
            if has_passed(&report, self.flags) {
                return Ok(report);
            }
            if !report.workloads.is_empty()
                && report.verdicts().all(|one| one.state == State::Current || one.is_unprovable())
            {
                report.notes.push("No wait can prove that the unknown secrets are current.".to_owned());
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
        let release = lint::Release::read(&self.flags.files, &self.flags.existing, namespace)?;
        let answers = self.ask_vault(release.references.iter().map(|reference| reference.source.clone())).await;
        let name = |of: &lint::ObjectName| Name {
            namespace: of.namespace.clone().unwrap_or_default(),
            kind: of.kind.clone(),
            name: of.name.clone(),
        };
        let mut rows = Rows::default();
        let mut others = 0;
        for reference in release.references.iter().filter(|reference| self.is_wanted(&reference.source)) {
            match verdicts::of_release(&reference.source, reference.key.as_deref(), &answers) {
                Some(verdict) => rows.add(&name(&reference.workload), None, verdict),
                None => others += 1,
            }
        }
        for (object, cause) in &release.errors {
            rows.add(&name(object), None, Verdict::new(State::Unresolved, cause, Advice::Lint));
        }
        for unseen in release.unseen.iter().filter(|unseen| !unseen.is_in(&self.flags.no_references_in)) {
            let detail = format!("it reads {}, which is not in the manifests", unseen.object);
            rows.add(&name(&unseen.workload), None, Verdict::new(State::Unknown, detail, Advice::UnseenObject));
        }
        let mut report = Report { workloads: rows.finish(), notes: Vec::new() };
        report.notes.extend(report.workloads.is_empty().then(|| "The manifests have no such KV secret.".to_owned()));
        report
            .notes
            .extend((others > 0).then(|| format!("Not checked: references to other engines than KV ({others}).")));
        if release.fails_lint && release.errors.is_empty() {
            report
                .notes
                .push("A reference would stay text. Run kubernetes-vault lint --fix on these manifests.".to_owned());
        }
        Ok(report)
    }
}
