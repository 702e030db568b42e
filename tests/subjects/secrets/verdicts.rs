//! After each seeded fault, the verdicts of `secrets` are compared with what the containers really have.
//!
//! `KV_VERDICTS_SEED` chooses another order of the faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Context as _, Result, bail, ensure};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::{Signal, Testbed, poll_until};
use tokio::time::Instant;

use super::leak::ALLOW_DATABASE;
use super::states::{AS_VIEWER, add_viewer};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, SECRET, STAY, apply, list, template, with_installation};

/// Each fault happens this often.
const ROUNDS: usize = 2;

const WAYS: [&str; 7] = ["variable", "text", "file", "sub-path", "copy", "secret-key", "lease"];

#[derive(Clone, Copy, Debug)]
enum Fault {
    Change,
    ChangeOtherKey,
    RollBack,
    DeleteAndRestore,
    DeleteAndWriteAgain,
    Revoke,
    Seal,
    KillContainers,
    KillSidecars,
}

struct TestPod {
    name: String,
    way: &'static str,
    has_sidecar: bool,
}

struct Run<'a> {
    bed: &'a Testbed,
    shell: &'a Shell,
    postgres: &'a Postgres,
    pods: Vec<TestPod>,
    rng: StdRng,
    /// Vault has had these values. The last is its current one.
    colours: Vec<String>,
    /// The run has seen these pairs of a state and the truth.
    seen: BTreeSet<(String, bool)>,
}

pub(super) async fn seeded(bed: &Testbed) -> Result<()> {
    let seed = std::env::var("KV_VERDICTS_SEED").map_or(Ok(1), |seed| seed.parse())?;
    let postgres = &Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;

    let result = with_installation(bed, async |shell| {
        add_viewer(shell).await?;
        shell.one(ALLOW_DATABASE).await?;

        let pods = create_pods(bed).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} wait --for=condition=Ready pods --all --timeout=2m")).await?;

        let rng = StdRng::seed_from_u64(seed);
        let mut run = Run { bed, shell, postgres, pods, rng, colours: vec!["red".to_owned()], seen: BTreeSet::new() };
        run.all_faults().await.with_context(|| format!("KV_VERDICTS_SEED={seed}"))
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

impl Run<'_> {
    async fn all_faults(&mut self) -> Result<()> {
        use Fault::*;

        let kinds = [
            Change,
            ChangeOtherKey,
            RollBack,
            DeleteAndRestore,
            DeleteAndWriteAgain,
            Revoke,
            Seal,
            KillContainers,
            KillSidecars,
        ];

        let mut faults = kinds.repeat(ROUNDS);
        faults.shuffle(&mut self.rng);

        // The start makes sure that right pods meet a new version, and that a sidecar must remember an old value.
        for (number, fault) in [ChangeOtherKey, Change, KillSidecars, RollBack].into_iter().chain(faults).enumerate() {
            self.cause(fault, number).await.with_context(|| format!("fault {number}: {fault:?}"))?;
            self.settle().await.with_context(|| format!("after fault {number}: {fault:?}"))?;
        }

        for (state, is_right) in [("current", true), ("outdated", false), ("expired", false)] {
            ensure!(self.seen.contains(&(state.to_owned(), is_right)), "no pod was {state}: {:?}", self.seen);
        }

        Ok(())
    }

    async fn cause(&mut self, fault: Fault, number: usize) -> Result<()> {
        let vault = self.bed.vault()?;
        let new = format!("colour-{number}");
        match fault {
            Fault::Change => self.write(new, number).await?,
            Fault::ChangeOtherKey => self.write(self.colours[self.colours.len() - 1].clone(), number).await?,
            Fault::RollBack => self.write(self.colours[self.colours.len() - 2].clone(), number).await?,
            Fault::DeleteAndRestore => {
                self.shell.one(&format!("V=$(vault read -field=current_version secret/metadata/rotation/default) && vault kv delete {SECRET}")).await?;
                self.expect_for_kv(|state| state == "missing").await?;
                self.shell.one(&format!("vault kv undelete -versions=$V {SECRET}")).await?;
            }
            Fault::DeleteAndWriteAgain => {
                self.shell.one(&format!("vault kv metadata delete {SECRET}")).await?;
                self.write(new, number).await?;
            }
            Fault::Revoke => {
                let refresh = format!(
                    "kubectl -n {NAMESPACE} annotate pod lease-keep --overwrite pod.boostport.com/vault-refresh={number}"
                );
                self.shell.one(&format!("vault lease revoke -sync -prefix database/creds/app && {refresh}")).await?;
            }
            Fault::Seal => {
                vault.seal().await?;
                let sealed = self.expect_for_kv(|state| !["current", "unproven", "missing"].contains(&state)).await;
                vault.unseal().await.and(sealed)?;
            }
            Fault::KillContainers => self.kill("app").await?,
            Fault::KillSidecars => self.kill("vault-keep").await?,
        }

        Ok(())
    }

    async fn write(&mut self, colour: String, other: usize) -> Result<()> {
        self.shell.one(&format!("vault kv put {SECRET} colour={colour} other={other}")).await?;
        self.colours.push(colour);
        self.colours.dedup();
        Ok(())
    }

    /// Kills this container in two thirds of the pods, and waits until their status shows the restart.
    async fn kill(&mut self, container: &str) -> Result<()> {
        let starts = async || {
            let pods = list(self.bed, "/api/v1/{}/pods").await?;
            let lists = pods
                .iter()
                .flat_map(|pod| ["initContainerStatuses", "containerStatuses"].map(|name| &pod["status"][name]));
            let running = lists.filter_map(Value::as_array).flatten().filter(|one| one["state"]["running"].is_object());
            anyhow::Ok(running.filter_map(|one| Some(one["restartCount"].as_u64()? + 1)).sum::<u64>())
        };

        let mut expected = starts().await?;
        let candidates: Vec<&TestPod> = self.pods.iter().filter(|pod| pod.has_sidecar || container == "app").collect();
        for pod in candidates.sample(&mut self.rng, candidates.len() * 2 / 3) {
            self.bed.node_of(NAMESPACE, &pod.name)?.signal(NAMESPACE, &pod.name, container, Signal::KILL)?;
            expected += 1;
        }

        poll_until("the restarts", LIMIT, async || Ok((starts().await? == expected).then_some(()))).await
    }

    async fn rows(&self) -> Result<BTreeMap<String, Value>> {
        let printed = self.shell.one(&format!("{AS_VIEWER} kubernetes-vault secrets --pods -o json || true")).await?;
        ensure!(!printed.contains("colour-"), "a value is printed: {printed}");
        let report: Value = serde_json::from_str(&printed).context(printed)?;
        let rows = report["workloads"].as_array().context("no workloads")?;
        Ok(rows.iter().map(|row| (row["name"].as_str().unwrap_or_default().to_owned(), row.clone())).collect())
    }

    async fn expect_for_kv(&self, is_expected: fn(&str) -> bool) -> Result<()> {
        for (name, row) in self.rows().await? {
            ensure!(name.starts_with("lease") || row["state"].as_str().is_some_and(is_expected), "{row}");
        }
        Ok(())
    }

    /// No wrong pod may be current at any time. In the end, the verdict of each pod with a sidecar must be exact.
    async fn settle(&mut self) -> Result<()> {
        let deadline = Instant::now() + LIMIT;
        loop {
            let rows = self.rows().await?;
            let users = self.postgres.users().await?;
            let mut unsettled = Vec::new();
            for pod in &self.pods {
                let row = &rows[&pod.name];
                let state = row["state"].as_str().unwrap_or_default();
                let value = self.value_in(pod)?;
                let is_right = users.contains(&value) || self.colours.last() == Some(&value);
                ensure!(is_right || state != "current", "{} has {value}: {row}", pod.name);

                // With this remedy, the sidecar has done its part.
                let needs_restart =
                    row["secrets"][0]["advice"].as_str().is_some_and(|text| text.starts_with("Restart the pods"));
                let is_healthy = ["current", "unproven"].contains(&state);
                let is_exact = if is_right { is_healthy } else { state != "unknown" && needs_restart };
                unsettled.extend((pod.has_sidecar && !is_exact).then(|| format!("{value}: {row}")));
                self.seen.insert((state.to_owned(), is_right));
            }

            if unsettled.is_empty() {
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!("Vault has {:?}, and these verdicts stay:\n{}", self.colours.last(), unsettled.join("\n"));
            }
        }
    }

    fn value_in(&self, pod: &TestPod) -> Result<String> {
        let pid = self.bed.node_of(NAMESPACE, &pod.name)?.pid(NAMESPACE, &pod.name, "app")?;
        let environment = fs::read_to_string(format!("/proc/{pid}/environ"))?;
        match environment.split('\0').find_map(|variable| variable.strip_prefix("COLOUR=")) {
            Some(value) => Ok(value.trim_start_matches("text:").to_owned()),
            None => fs::read_to_string(format!("/proc/{pid}/root/files/colour")).with_context(|| pod.way),
        }
    }
}

/// A pod without the sidecar cannot know of a revocation, so none has a lease.
async fn create_pods(bed: &Testbed) -> Result<Vec<TestPod>> {
    let with = WAYS.map(|way| TestPod { name: format!("{way}-keep"), way, has_sidecar: true });
    let without = WAYS.map(|way| TestPod { name: way.to_owned(), way, has_sidecar: false });
    let pods: Vec<TestPod> = with.into_iter().chain(without).filter(|pod| pod.name != "lease").collect();

    let data = json!({"colour": format!("vault:{SECRET}#colour")});
    let mut objects =
        vec![json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "colour"}, "stringData": data})];
    objects.extend(pods.iter().zip(["approle", "role"].into_iter().cycle()).map(|(pod, login)| object(pod, login)));
    apply(bed, &objects).await?;
    Ok(pods)
}

fn object(of: &TestPod, login: &str) -> Value {
    let mut pod = template(&of.name, login, &STAY);
    let mut options = if of.has_sidecar { vec![("keep", "true"), ("refresh-interval", "2s")] } else { Vec::new() };
    let file = format!("colour={SECRET}#colour");
    let app = &mut pod["spec"]["containers"][0];
    match of.way {
        "text" => app["env"][0]["value"] = json!(format!("text:${{vault:{SECRET}#colour}}")),
        "lease" => app["env"][0]["value"] = json!("vault:database/creds/app#username"),
        "secret-key" => {
            app["env"][0] =
                json!({"name": "COLOUR", "valueFrom": {"secretKeyRef": {"name": "colour", "key": "colour"}}});
        }
        "file" => app["volumeMounts"] = json!([{"name": "vault-secrets", "mountPath": "/files"}]),
        "sub-path" => {
            app["volumeMounts"] = json!([{"name": "vault-secrets", "mountPath": "/files/colour", "subPath": "colour"}]);
        }
        "copy" => app["volumeMounts"] = json!([{"name": "copy", "mountPath": "/files"}]),
        _ => {}
    }

    if app["volumeMounts"].is_array() {
        app["env"] = json!([]);
    }

    match of.way {
        "file" | "sub-path" => options.push(("secret-files", &file)),
        "copy" | "secret-key" => options.push(("resolve", "secret/colour")),
        _ => {}
    }

    if of.way == "copy" {
        pod["spec"]["volumes"] = json!([{"name": "copy", "secret": {"secretName": "colour"}}]);
    }

    pod["apiVersion"] = json!("v1");
    pod["kind"] = json!("Pod");
    pod["metadata"]["name"] = json!(of.name);
    pod["metadata"]["annotations"] =
        options.into_iter().map(|(name, value)| (format!("pod.boostport.com/vault-{name}"), value)).collect();
    pod
}
