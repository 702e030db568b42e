//! After seeded changes and crashes, each proven pod must have the latest value. The printed remedies must lead to a proof.
//!
//! `KV_VERDICTS_SEED` chooses other changes and crashes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use jiff::Timestamp;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::Value;
use support::postgres::Postgres;
use testbed::{NodeAgent, Signal, Testbed, poll_until};
use tokio::time::{Instant, sleep};

use super::proof_pods::{Engine, TestPod};
use super::states::{AS_VIEWER, add_viewer};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;
use crate::rotation::containers::add_static_role;
use crate::rotation::{NAMESPACE, apply, with_installation};

/// How many engines change, and how many containers crash, in each round.
const ROUNDS: [(usize, usize); 3] = [(4, 0), (3, 10), (3, 10)];

/// A restart in place waits for up to a minute, and at least a minute after the last one.
const ROUND_LIMIT: Duration = Duration::from_secs(240);

/// The checks must leave the CPU to the pods.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// With these remedies, a user only waits.
const WAITS: [&str; 4] = ["The pods have asked", "Try again later", "That takes a few", "kubectl logs must work"];

const ADD_KV_1: &str = "vault secrets enable -path=old kv && vault kv put old/colour colour=red &&
    { vault policy read rotation.default; echo 'path \"old/*\" { capabilities = [\"read\"] }'; } |
    vault policy write rotation.default -";

struct Run<'a> {
    bed: &'a Testbed,
    shell: &'a Shell,
    postgres: &'a Postgres,
    /// When each secret was last changed.
    changed: BTreeMap<Engine, String>,
    /// A remedy has asked for `--changed-at` for these.
    stated: BTreeSet<Engine>,
    /// A pod gets each remedy once in a round, so one that does not help fails the test.
    applied: BTreeSet<(String, String)>,
    pinned_version: String,
}

pub(super) async fn seeded(bed: &Testbed) -> Result<()> {
    let seed = std::env::var("KV_VERDICTS_SEED").map_or(Ok(1), |seed| seed.parse())?;
    let postgres = &Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;

    let result = with_installation(bed, async |shell| {
        add_viewer(shell).await?;
        add_static_role(shell, postgres).await?;
        shell.one(ADD_KV_1).await?;

        let version = shell.one("vault read -field=current_version secret/metadata/rotation/default").await?;
        let pinned_version = version.trim().to_owned();
        apply(bed, &Vec::from_iter(TestPod::all().iter().map(|pod| pod.object(&pinned_version)))).await?;

        let (changed, stated, applied) = Default::default();
        let mut run = Run { bed, shell, postgres, changed, stated, applied, pinned_version };
        run.all_rounds(StdRng::seed_from_u64(seed)).await.with_context(|| format!("KV_VERDICTS_SEED={seed}"))
    });

    let vault = bed.vault()?;
    result.await.and(vault.delete("sys/mounts/database").await).and(vault.delete("sys/mounts/old").await)
}

impl Run<'_> {
    async fn all_rounds(&mut self, mut rng: StdRng) -> Result<()> {
        for (round, (changes, crashes)) in ROUNDS.into_iter().enumerate() {
            self.shell
                .one(&format!("kubectl -n {NAMESPACE} wait --for=condition=Ready pods --all --timeout=2m"))
                .await?;
            self.stated.clear();
            self.applied.clear();

            for engine in Engine::ALL.sample(&mut rng, changes) {
                self.change(*engine, round).await?;
            }

            let pods = TestPod::all();
            for (pod, container) in pods.sample(&mut rng, crashes).zip(["app", "vault-keep"].into_iter().cycle()) {
                let container = if pod.has_sidecar() { container } else { "app" };
                self.node_of(&pod.name())?.signal(NAMESPACE, &pod.name(), container, Signal::KILL)?;
            }

            self.until_proven().await.with_context(|| format!("round {round}"))?;
        }
        Ok(())
    }

    async fn change(&mut self, engine: Engine, round: usize) -> Result<()> {
        let command = match engine {
            Engine::Kv2 | Engine::Kv1 => format!("vault kv put {} colour=colour-{round}", engine.path()),
            Engine::StaticRole => "vault write -f database/rotate-role/fixed".to_owned(),
            Engine::Lease => format!("vault lease revoke -sync -prefix {}", engine.path()),
        };

        self.shell.one(&command).await?;
        self.changed.insert(engine, self.shell.one("date +%s").await?.trim().to_owned());
        Ok(())
    }

    async fn until_proven(&mut self) -> Result<()> {
        let deadline = Instant::now() + ROUND_LIMIT;

        loop {
            let mut unproven = Vec::new();
            for engine in Engine::ALL {
                unproven.extend(self.check(engine).await?);
            }
            if unproven.is_empty() {
                return Ok(());
            }

            let verdicts = Value::from_iter(unproven.iter().map(|(_, verdict)| verdict.clone()));
            ensure!(Instant::now() < deadline, "the remedies lead to no proof: {verdicts:#}");

            for (pod, verdict) in unproven {
                self.follow_remedy(pod, &verdict).await?;
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Returns the pods that are not proven, with their verdicts.
    async fn check(&self, engine: Engine) -> Result<Vec<(TestPod, Value)>> {
        let mut command = format!("{AS_VIEWER} kubernetes-vault secrets {} --prove --pods -o json", engine.path());
        if self.stated.contains(&engine) {
            command += &format!(" --changed-at {}", self.changed[&engine]);
        }

        let printed = self.shell.one(&format!("{command}; echo \"exit $?\"")).await?;
        let (report, code) = printed.trim().rsplit_once("exit ").context("no exit code")?;
        let report: Value = serde_json::from_str(report).context(printed.clone())?;
        let rows = report["workloads"].as_array().context("no workloads")?;

        let mut unproven = Vec::new();
        for pod in TestPod::all().into_iter().filter(|pod| pod.engine == engine) {
            let row =
                rows.iter().find(|row| row["name"] == pod.name()).with_context(|| format!("no {}", pod.name()))?;
            if row["proven"] == true {
                let value = self.value_in(pod).await?;
                ensure!(self.is_latest(engine, &value).await?, "a proven pod has {value}: {row}");
                ensure!(!printed.contains(&value), "a value is printed: {printed}");
            } else {
                unproven.push((pod, row["secrets"][0].clone()));
            }
        }

        ensure!(code == if unproven.is_empty() { "0" } else { "1" }, "{printed}");
        Ok(unproven)
    }

    /// A container that is about to start holds nothing yet, so this waits for it.
    async fn value_in(&self, pod: TestPod) -> Result<String> {
        let name = pod.name();

        poll_until(&format!("the variable of {name}"), LIMIT, async || {
            let Ok(pid) = self.node_of(&name).and_then(|node| node.pid(NAMESPACE, &name, "app")) else {
                return Ok(None);
            };
            let environment = std::fs::read_to_string(format!("/proc/{pid}/environ")).unwrap_or_default();
            Ok(environment.split('\0').find_map(|variable| variable.strip_prefix("COLOUR=")).map(str::to_owned))
        })
        .await
    }

    /// Another node may remember a replaced pod of the same name.
    fn node_of(&self, pod: &str) -> Result<&NodeAgent> {
        self.bed.nodes().iter().find(|node| node.pid(NAMESPACE, pod, "app").is_ok()).context("the pod does not run")
    }

    async fn is_latest(&self, engine: Engine, value: &str) -> Result<bool> {
        let vault = self.bed.vault()?;

        Ok(match engine {
            Engine::Kv2 => vault.read("secret/data/rotation/default").await?["data"]["data"]["colour"] == value,
            Engine::Kv1 | Engine::StaticRole => vault.read(engine.path()).await?["data"][engine.key()] == value,
            Engine::Lease => self.postgres.users().await?.iter().any(|user| user == value),
        })
    }

    /// Does only what the text says.
    async fn follow_remedy(&mut self, pod: TestPod, verdict: &Value) -> Result<()> {
        let remedy = verdict["advice"].as_str().context("no remedy")?;
        let detail = verdict["detail"].as_str().unwrap_or_default();
        let last_word = detail.rsplit(' ').next().unwrap_or_default();

        // The kubelet restarts a sidecar that has exited, and the new one writes its summary.
        let is_sidecar_starting =
            ["has exited", "no complete summary", "publishes no"].iter().any(|words| detail.contains(words));
        if is_sidecar_starting || WAITS.iter().any(|start| remedy.starts_with(start)) {
            return Ok(());
        }

        let now: Timestamp = self.shell.one("date -u +%FT%T.%NZ").await?.trim().parse()?;
        if remedy.contains("that time has passed") && now < last_word.parse()? {
            return Ok(());
        }
        if !self.applied.insert((pod.name(), remedy.to_owned())) {
            if remedy.contains("If the lease stays") {
                self.replace(pod).await?;
            }
            return Ok(());
        }

        if remedy.contains("--changed-at") {
            ensure!(matches!(pod.engine, Engine::Kv1 | Engine::Lease), "Vault knows that time: {verdict}");
            self.stated.insert(pod.engine);
        } else if remedy.contains("?version=") {
            self.pinned_version = last_word.to_owned();
            self.replace(pod).await?;
        } else if remedy.starts_with("Restart the pods") {
            self.replace(pod).await?;
        } else if remedy.contains("vault-refresh a new value") {
            let annotation = format!("pod.boostport.com/vault-refresh={now}");
            self.bed.kubectl(&["-n", NAMESPACE, "annotate", "--overwrite", "pod", &pod.name(), &annotation]).await?;
        } else {
            bail!("this remedy does not fit: {verdict}");
        }
        Ok(())
    }

    async fn replace(&self, pod: TestPod) -> Result<()> {
        self.bed.kubectl(&["-n", NAMESPACE, "delete", "pod", &pod.name()]).await?;
        apply(self.bed, &[pod.object(&self.pinned_version)]).await
    }
}
