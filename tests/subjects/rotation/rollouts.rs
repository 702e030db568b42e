//! The real controller manager gives the rows of `tests/fixtures/rollouts.tsv`, like the model of restarts.

use std::cell::RefCell;

use anyhow::{Context as _, Result, bail};
use delivery::ports::Workloads as _;
use domain::restart::{Owner, OwnerKind, RestartLimits};
use kubernetes::workloads::KubeWorkloads;
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{NAMESPACE, apply, list, workload};
use crate::helpers::LIMIT;

const TABLE: &str = include_str!("../../fixtures/rollouts.tsv");

/// There is no node, so the case itself sets the status of pods.
struct Run<'a> {
    bed: &'a Testbed,
    owner: Owner,
    /// The UIDs of its pods, the oldest first. `creationTimestamp` has only seconds.
    seen: Vec<Value>,
}

pub(super) async fn are_as_in_the_model(bed: &Testbed) -> Result<()> {
    bed.kubectl(&["create", "namespace", NAMESPACE]).await?;
    let result = async {
        for kind in ["Deployment", "OrderedReady", "Parallel"] {
            follow_rows(bed, kind).await?;
        }
        Ok(())
    };
    let result = result.await;
    bed.kubectl(&["delete", "namespace", NAMESPACE, "--wait=false"]).await.and(result)
}

async fn follow_rows(bed: &Testbed, kind: &str) -> Result<()> {
    let mut run = Run::create(bed, kind).await?;
    for (number, row) in TABLE.lines().enumerate().filter(|(_, row)| row.starts_with(kind)) {
        let [_, step, expected] = row.splitn(3, '\t').collect::<Vec<_>>()[..] else { bail!("invalid row: {row}") };
        run.perform(step, number).await?;

        let last = RefCell::default();
        let reached = poll_until(expected, LIMIT, || async {
            last.replace(run.status().await?);
            Ok((*last.borrow() == expected).then_some(()))
        });
        reached.await.with_context(|| format!("line {} gives {:?}", number + 1, last.borrow()))?;
    }

    Ok(())
}

impl<'a> Run<'a> {
    async fn create(bed: &'a Testbed, kind: &str) -> Result<Self> {
        let name = kind.to_lowercase();
        let template =
            json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "a", "image": "a"}]}});

        let (kind, mut spec) = match kind {
            "Deployment" => {
                (OwnerKind::Deployment, json!({"strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}))
            }
            policy => (OwnerKind::StatefulSet, json!({"podManagementPolicy": policy})),
        };
        spec["replicas"] = json!(2);
        apply(bed, &[workload(kind.as_str(), &template, spec)]).await?;

        let uid = bed.kubectl(&["-n", NAMESPACE, "get", kind.as_str(), &name, "-o=jsonpath={.metadata.uid}"]).await?;
        let owner = Owner { namespace: NAMESPACE.into(), kind, name: name.into(), uid: uid.into() };
        Ok(Self { bed, owner, seen: Vec::new() })
    }

    async fn perform(&mut self, step: &str, number: usize) -> Result<()> {
        let object = format!("{}/{}", self.owner.kind.as_str(), self.owner.name);
        let pods = self.pods().await?;
        match step {
            "create" => Ok(()),
            "start" => self.set_ready(&pods, None, "True").await,
            "fail" => self.set_ready(&pods, Some("True"), "False").await,
            "release" => self.kubectl(&["set", "image", &object, &format!("a=a:{number}")]).await,
            "undo" => self.kubectl(&["rollout", "undo", &object]).await,
            "delete" => self.kubectl(&["delete", "pod", name(&pods[0])]).await,
            other => bail!("unknown step {other}"),
        }
    }

    /// The oldest first.
    async fn pods(&mut self) -> Result<Vec<Value>> {
        let mut pods = list(self.bed, &format!("/api/v1/{{}}/pods?labelSelector=app={}", self.owner.name)).await?;
        self.seen.extend(pods.iter().map(|pod| pod["metadata"]["uid"].clone()));
        pods.sort_by_key(|pod| self.seen.iter().position(|uid| *uid == pod["metadata"]["uid"]));
        Ok(pods)
    }

    async fn set_ready(&self, pods: &[Value], from: Option<&str>, to: &str) -> Result<()> {
        let status =
            json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": to}]}}).to_string();
        for pod in pods {
            let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
            if conditions.find(|one| one["type"] == "Ready").and_then(|ready| ready["status"].as_str()) == from {
                self.kubectl(&["patch", "pod", name(pod), "--subresource=status", "--patch", &status]).await?;
            }
        }

        Ok(())
    }

    async fn kubectl(&self, arguments: &[&str]) -> Result<()> {
        self.bed.kubectl(&[&["-n", NAMESPACE], arguments].concat()).await.map(drop)
    }

    async fn status(&self) -> Result<String> {
        let read = KubeWorkloads::new(self.bed.client(), RestartLimits::default()).read(&self.owner).await;
        let workload = read.map_err(|obstacle| anyhow::anyhow!("{}", obstacle.problem()))?;
        let status = workload.status;
        if !status.is_current {
            return Ok(String::new());
        }

        let rollout = if status.is_rolling_out(workload.is_ordered) { "under way" } else { "none" };
        Ok(format!("{}\t{}\t{}\t{rollout}", status.old_pods, status.new_pods, status.available))
    }
}

fn name(pod: &Value) -> &str {
    pod["metadata"]["name"].as_str().unwrap_or_default()
}
