//! The replicas that serve a case's pods: their leader, status and logs, and the faults injected into them.

pub mod logs;

use std::collections::{BTreeMap, BTreeSet};
use std::process::Output;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::join_all;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use testbed::{Direction, Signal};

pub use self::logs::read;
use super::cluster::{Cluster, LIMIT, eventually, tail};
use super::controller::{NAME, stateful_set};
use super::setup::{Plan, Setup};
use super::workload::Workload;
use k8s_openapi::jiff::Timestamp;
use testbed::PodNetwork;

pub struct ReplicaStatus {
    pub pod: String,
    /// The output of `kubernetes-vault status --output json`.
    pub status: Value,
}

impl ReplicaStatus {
    fn leads(&self) -> bool {
        self.status["role"] == "leader"
    }

    fn voters(&self) -> BTreeSet<&str> {
        let members = self.status["members"].as_array().into_iter().flatten();
        members.filter(|member| member["kind"] == "voter").filter_map(|member| member["node"].as_str()).collect()
    }
}

pub struct Replicas {
    pub setup: Setup,
    /// The `--config` that commands in the pod need, if any.
    config: Option<&'static str>,
}

impl Replicas {
    /// Applies the plan. Uses the StatefulSet unless the plan has other objects.
    pub async fn up(cluster: &Arc<Cluster>, mut plan: Plan) -> Result<Self> {
        let replicas = plan.replicas.get_or_insert(vec![stateful_set()?]);
        let has_directory = |object: &Value| object.pointer("/spec/template/spec/containers/0/workingDir").is_some();
        let config = (!replicas.iter().any(has_directory)).then_some("--config=/kubernetes-vault/kubernetes-vault.yml");
        // Used secret_ids stay in Vault's list, so that all can be counted.
        plan.secret_id_uses = 0;
        Ok(Self { setup: Setup::up(cluster, plan).await?, config })
    }

    pub fn namespace(&self) -> &str {
        &self.setup.controller.namespace
    }

    fn cluster(&self) -> &Cluster {
        &self.setup.cluster
    }

    /// The names of the pods that are not terminating.
    pub async fn pods(&self) -> Result<Vec<String>> {
        let pods = self.setup.controller.pods(self.cluster()).await?;
        let stay = pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none());
        Ok(stay.map(ResourceExt::name_any).collect())
    }

    /// The UIDs of all pods, also of terminating ones.
    pub async fn uids(&self) -> Result<BTreeSet<String>> {
        let pods = self.setup.controller.pods(self.cluster()).await?;
        Ok(pods.iter().filter_map(|pod| pod.metadata.uid.clone()).collect())
    }

    /// Waits until the API server shows each pod as ready.
    pub async fn ready(&self) -> Result<()> {
        let ready = eventually("ready replicas", LIMIT, || async {
            for pod in self.setup.controller.pods(self.cluster()).await? {
                let conditions = pod.status.and_then(|status| status.conditions).unwrap_or_default();
                if !conditions.iter().any(|condition| condition.type_ == "Ready" && condition.status == "True") {
                    return Ok(None);
                }
            }

            Ok(Some(()))
        });
        self.with_logs(ready.await).await
    }

    /// Runs a command in a replica's pod.
    pub async fn run(&self, pod: &str, command: &[&str]) -> Result<Output> {
        let whole = [&["kubernetes-vault"], command, self.config.as_slice()].concat();
        self.cluster().exec(self.namespace(), pod, NAME, &whole).await
    }

    /// A replica's status, through its control socket.
    pub async fn status(&self, pod: &str) -> Result<Value> {
        let output = self.run(pod, &["status", "--output", "json"]).await?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let status: Value = serde_json::from_str(&printed)
            .with_context(|| format!("{pod}: {printed}{}", String::from_utf8_lossy(&output.stderr)))?;
        ensure!(status["error"].is_null(), "{pod}: {status}");
        Ok(status)
    }

    pub async fn statuses(&self) -> Result<Vec<ReplicaStatus>> {
        self.statuses_without(&[]).await
    }

    /// The status of all replicas except `apart`.
    async fn statuses_without(&self, apart: &[&str]) -> Result<Vec<ReplicaStatus>> {
        let pods = self.pods().await?.into_iter().filter(|pod| !apart.contains(&pod.as_str()));
        let asked = pods.map(|pod| async move { Ok(ReplicaStatus { status: self.status(&pod).await?, pod }) });
        join_all(asked).await.into_iter().collect()
    }

    pub async fn nodes(&self) -> Result<BTreeMap<String, String>> {
        let all = self.statuses().await?.into_iter();
        let node = |seen: &ReplicaStatus| seen.status["node"].as_str().unwrap_or_default().to_owned();
        Ok(all.map(|seen| (seen.pod.clone(), node(&seen))).collect())
    }

    /// Checks that each replica reports its storage as ephemeral or persistent.
    pub async fn storage_is_bound(&self, to_pod: bool) -> Result<()> {
        for seen in self.statuses().await? {
            let storage = &seen.status["storage"];
            ensure!(storage["boundToPod"] == to_pod, "{}: {storage}", seen.pod);
        }
        Ok(())
    }

    /// Waits until each replica reports this format of the cluster.
    pub async fn has_format(&self, format: u8) -> Result<()> {
        let what = format!("format {format} on all replicas");
        let found = eventually(&what, LIMIT, || async {
            Ok(self.statuses().await?.iter().all(|seen| seen.status["ledger"]["format"] == format).then_some(()))
        });
        self.with_logs(found.await).await
    }

    /// Waits until these pods have new node IDs.
    pub async fn restarted(&self, pods: &[&String], was: &BTreeMap<String, String>) -> Result<()> {
        let found = eventually("replicas with new storage", LIMIT, || async {
            let now = self.nodes().await?;
            let is_new = |pod: &&String| now.get(*pod).is_some_and(|node| Some(node) != was.get(*pod));
            Ok(pods.iter().all(is_new).then_some(()))
        });
        self.with_logs(found.await).await
    }

    /// Waits for this many replicas, all of them voters, and one leader. Returns the leader's pod.
    pub async fn settled(&self, replicas: usize) -> Result<String> {
        self.settled_with(replicas, replicas).await
    }

    /// The same with this many voters.
    pub async fn settled_with(&self, replicas: usize, voters: usize) -> Result<String> {
        self.settled_without(&[], replicas, voters).await
    }

    /// The same without the replicas `apart`.
    pub async fn settled_without(&self, apart: &[&str], replicas: usize, voters: usize) -> Result<String> {
        let what = format!("{voters} voters in {replicas} replicas");
        let found = eventually(&what, LIMIT, || async {
            agreed(&self.statuses_without(apart).await?, replicas, voters).map(Some)
        });
        self.with_logs(found.await).await
    }

    /// Waits until the replicas except `apart` agree on a leader. Returns its pod.
    pub async fn led_without(&self, apart: &[&str]) -> Result<String> {
        let found = eventually("leader among those that are left", LIMIT, || async {
            let all = self.statuses_without(apart).await?;
            let leads: Vec<&ReplicaStatus> = all.iter().filter(|seen| seen.leads()).collect();
            let [leader] = leads.as_slice() else { return Ok(None) };
            let followed = all.iter().all(|seen| seen.status["leader"] == leader.status["node"]);
            Ok(followed.then(|| leader.pod.clone()))
        });
        self.with_logs(found.await).await
    }

    /// Waits for another leader whose status reports `node` as lost. Returns its pod.
    pub async fn wait_for_lost_member(&self, victim: &str, node: &str) -> Result<String> {
        let found = eventually("leader that shows a member as lost", LIMIT, || async {
            for pod in self.pods().await?.into_iter().filter(|pod| pod != victim) {
                let status = self.status(&pod).await?;
                let mut members = status["members"].as_array().into_iter().flatten();
                let lost = members.any(|member| member["node"] == node && member["reachable"] == false);
                if status["role"] == "leader" && lost {
                    return Ok(Some(pod));
                }
            }

            Ok(None)
        });
        self.with_logs(found.await).await
    }

    /// Adds the pods and the ends of all logs to an error.
    pub async fn with_logs<T>(&self, result: Result<T>) -> Result<T> {
        let Err(error) = result else { return result };
        let mut text = self.describe_pods().await;
        if !self.cluster().has_log_files() {
            text += &self.setup.controller.logs(self.cluster()).await.unwrap_or_default();
            return Err(error.context(format!("the replicas' logs:\n{}\n", tail(&text))));
        }

        for file in self.log_files()? {
            text += &format!("--- {}\n{}\n", file.display(), tail(&read(&file)?));
        }

        Err(error.context(format!("the replicas' logs:\n{text}\n")))
    }

    async fn describe_pods(&self) -> String {
        let listed = match self.cluster().pods(self.namespace()).list(&kube::api::ListParams::default()).await {
            Ok(listed) => listed,
            Err(error) => return format!("pods cannot be listed: {error}\n"),
        };
        let text = listed.into_iter().map(|pod| {
            let status = pod.status.unwrap_or_default();
            let conditions = status.conditions.unwrap_or_default().into_iter();
            let conditions: Vec<String> = conditions.map(|one| format!("{}={}", one.type_, one.status)).collect();
            let (name, uid) = (pod.metadata.name.unwrap_or_default(), pod.metadata.uid.unwrap_or_default());
            let leaving = if pod.metadata.deletion_timestamp.is_some() { ", is being deleted" } else { "" };
            format!("{name} {uid} {}{leaving} {}\n", status.phase.unwrap_or_default(), conditions.join(" "))
        });

        text.collect()
    }

    pub fn signal(&self, pod: &str, signal: Signal) -> Result<()> {
        self.cluster().bed()?.node_of(self.namespace(), pod)?.signal(self.namespace(), pod, NAME, signal)
    }

    pub fn network(&self, pod: &str) -> Result<PodNetwork> {
        self.cluster().bed()?.node_of(self.namespace(), pod)?.network(self.namespace(), pod)
    }

    /// Cuts a replica off from all others, but from nothing else.
    pub async fn isolate(&self, pod: &str) -> Result<()> {
        self.cut(pod, &self.pods().await?).await
    }

    /// Drops the packets between `pod` and `others`, until `pod` is healed.
    pub async fn cut(&self, pod: &str, others: &[String]) -> Result<()> {
        let own = self.network(pod)?;
        for other in others.iter().filter(|other| *other != pod) {
            let peer = Some(self.network(other)?.ip.into());
            own.drop_packets(Direction::In, peer).await?;
            own.drop_packets(Direction::Out, peer).await?;
        }

        Ok(())
    }

    pub async fn heal(&self, pod: &str) -> Result<()> {
        self.network(pod)?.let_packets_through().await
    }

    /// Patches the StatefulSet or the Deployment.
    pub async fn patch(&self, kind: &str, patch: &Value) -> Result<()> {
        self.patch_by(kind, &Patch::Merge(patch)).await
    }

    /// A strategic merge patch: lists are merged by name.
    pub async fn patch_strategic(&self, kind: &str, patch: &Value) -> Result<()> {
        self.patch_by(kind, &Patch::Strategic(patch)).await
    }

    async fn patch_by(&self, kind: &str, patch: &Patch<&Value>) -> Result<()> {
        let resource = kube::api::ApiResource::from_gvk(&kube::api::GroupVersionKind::gvk("apps", "v1", kind));
        let client = self.cluster().client.clone();
        let api: kube::Api<kube::api::DynamicObject> = kube::Api::namespaced_with(client, self.namespace(), &resource);
        api.patch(NAME, &PatchParams::default(), patch).await?;
        Ok(())
    }

    /// Starts a rolling update, and waits until all pods are new. They may have no leader yet.
    pub async fn roll(&self, kind: &str) -> Result<()> {
        let old = self.uids().await?;
        let template = json!({"metadata": {"annotations": {"test/rolled": Timestamp::now().to_string()}}});
        self.patch(kind, &json!({"spec": {"template": template}})).await?;
        self.new_pods(&old).await
    }

    /// Waits until no replica with one of these UIDs is left, and the new ones agree on a leader.
    pub async fn replaced(&self, old: &BTreeSet<String>) -> Result<()> {
        self.new_pods(old).await?;
        self.settled(old.len()).await.map(drop)
    }

    async fn new_pods(&self, old: &BTreeSet<String>) -> Result<()> {
        let replaced = eventually("new replicas", LIMIT, || async {
            let new = self.uids().await?;
            Ok((new.len() == old.len() && new.is_disjoint(old)).then_some(()))
        });
        self.with_logs(replaced.await).await
    }

    pub async fn scale(&self, replicas: usize) -> Result<()> {
        self.patch("StatefulSet", &json!({"spec": {"replicas": replicas}})).await
    }

    /// Creates pods, and waits until each has accepted one push.
    pub async fn serve_new_pods(&self, name: &str, count: usize) -> Result<()> {
        self.served(&self.setup.create_pods(name, count).await?).await
    }

    /// Waits until each pod has accepted one push.
    pub async fn served(&self, pods: &[Workload<'_>]) -> Result<()> {
        for pod in pods {
            self.with_logs(pod.served_once().await).await?;
        }
        Ok(())
    }

    /// Checks that each pod was served exactly once: one login each, and no second acceptance in the logs. A kubelet
    /// keeps no logs of deleted pods; there the logins have to suffice.
    pub async fn served_once(&self, pods: usize) -> Result<()> {
        let logins = self.setup.logins().await?.len();
        let mut counted: BTreeMap<String, usize> = BTreeMap::new();
        let deliveries = if self.cluster().has_log_files() { self.deliveries()? } else { Vec::new() };
        for delivery in deliveries {
            *counted.entry(delivery.uid).or_default() += 1;
        }

        let twice: Vec<_> = counted.iter().filter(|(_, count)| **count > 1).collect();
        let checked = if logins != pods {
            Err(anyhow::anyhow!("{logins} logins for {pods} pods"))
        } else if twice.is_empty() {
            Ok(())
        } else {
            Err(anyhow::anyhow!("delivered more than once: {twice:?}"))
        };
        self.with_logs(checked).await
    }
}

/// The leader's pod, if all replicas agree.
fn agreed(all: &[ReplicaStatus], replicas: usize, voters: usize) -> Result<String> {
    let shown = || -> Vec<String> {
        let one =
            |seen: &ReplicaStatus| format!("{}: {}, {} voters", seen.pod, seen.status["role"], seen.voters().len());
        all.iter().map(one).collect()
    };

    let leaders: Vec<&ReplicaStatus> = all.iter().filter(|seen| seen.leads()).collect();
    let [leader] = leaders.as_slice() else { bail!("no single leader: {:?}", shown()) };
    let node = &leader.status["node"];
    let agree = |seen: &ReplicaStatus| {
        seen.status["leader"] == *node
            && seen.status["cluster"] == leader.status["cluster"]
            && seen.voters() == leader.voters()
    };

    let present: BTreeSet<&str> = all.iter().filter_map(|seen| seen.status["node"].as_str()).collect();
    let lives = leader.voters().is_subset(&present);
    if all.len() == replicas && leader.voters().len() == voters && lives && all.iter().all(agree) {
        return Ok(leader.pod.clone());
    }

    bail!("not agreed: {:?}", shown())
}

/// Prints a measurement and checks its limit.
pub fn check_duration(what: &str, took: Duration, limit: Duration) -> Result<()> {
    eprintln!("{what}: {} ms (at most {})", took.as_millis(), limit.as_millis());
    ensure!(took <= limit, "{what}: {took:?} instead of {limit:?} at most");
    Ok(())
}
