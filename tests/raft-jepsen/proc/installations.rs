//! An installation of the last release is upgraded to this version and rolled back. Meanwhile up to 50 pods start each
//! second, and sidecars of both versions renew and replace their tokens, and update their secrets.
//!
//! The init container of each version gets a token from the controller of each version.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use support::installation::cluster::{Cluster, image};
use support::installation::controller::{NAME, documents};
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use support::paths::repository;
use support::programs::{self, controller_image};
use testbed::Image;
use tokio::process::Command;
use tokio::sync::watch;

use crate::helpers::applications::{Applications, Kind, RULES};
use crate::helpers::load;

const OLD_CONTROLLER: &str = "localhost/previous/controller";
const OLD_INIT: &str = "localhost/previous/init";
const CHART: &str = "charts/kubernetes-vault";

#[derive(Clone, Copy)]
enum Way {
    Chart,
    Manifests,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Install,
    Upgrade,
    RollBack,
}

struct Installation<'a> {
    way: Way,
    /// The released controller, with its init container and chart beside it.
    previous: &'a Path,
    replicas: Replicas,
}

pub(crate) async fn run(cluster: &Arc<Cluster>, previous: &Path) -> Result<()> {
    let node = cluster.bed()?.nodes().first().context("no node")?;
    node.add_image(OLD_CONTROLLER, controller_image(previous))?;
    node.add_image(OLD_INIT, Image::new(previous.with_file_name("kubernetes-vault-init")))?;

    // Simulated pods need addresses that no other pod has used.
    for (name, way, first_pod) in [("by-chart", Way::Chart, 45_000), ("by-manifests", Way::Manifests, 55_000)] {
        let plan = Plan { replicas: Some(Vec::new()), rules: RULES.into(), ..Plan::new(name) };
        let installation = Installation { way, previous, replicas: Replicas::up(cluster, plan).await? };

        let result = Box::pin(installation.there_and_back(first_pod)).await;
        installation.replicas.with_logs(result.context(name)).await?;
    }
    Ok(())
}

impl Installation<'_> {
    async fn there_and_back(&self, first_pod: u16) -> Result<()> {
        let setup = &self.replicas.setup;
        self.apply(Step::Install).await?;
        self.replicas.settled(3).await?;

        let applications = Applications::with_secrets(setup).await?;
        let new = image("init");
        // An image can be changed in place, so each init container meets each sidecar.
        let images = [[OLD_INIT, OLD_INIT], [OLD_INIT, &new], [&new, &new], [&new, OLD_INIT]];

        let pods = |prefix: &str, kind: Kind| -> Vec<_> {
            images.iter().enumerate().map(|(index, images)| (format!("{prefix}-{index}"), kind, *images)).collect()
        };
        let work = async {
            let throughout = pods("throughout", Kind::Periodic);
            applications.start(&throughout).await?;

            for (step, name, first_pod) in
                [(Step::Upgrade, "up", first_pod), (Step::RollBack, "back", first_pod + 5_000)]
            {
                let calling = pods(name, Kind::Short);
                applications.start(&calling).await?;

                let calls = async {
                    try_join_all(calling.iter().map(|(name, ..)| applications.replaced(name))).await?;
                    applications.stop(&calling).await
                };
                tokio::try_join!(calls, self.apply_under_load(step, first_pod))?;
                applications.change_secret(name).await?;
            }

            applications.stop(&throughout).await
        };

        applications.checked_during(Box::pin(work)).await?;
        println!("{}: {} checks of valid tokens", setup.name, applications.valid_checks());
        Ok(())
    }

    async fn apply_under_load(&self, step: Step, first_pod: u16) -> Result<()> {
        let (replicas, setup) = (&self.replicas, &self.replicas.setup);
        let (old, known) = (replicas.uids().await?, setup.secret_ids().await?.len());
        let (stop, stopped) = watch::channel(false);
        let pods = tokio::spawn(load::run_pods(setup.cluster.client.clone(), setup.name, first_pod, stopped));

        self.apply(step).await?;
        replicas.replaced(&old).await?;
        stop.send_replace(true);
        load::check(replicas, known, &pods.await??, setup.name).await?;
        load::delete_pods(&setup.cluster.client, setup.name).await
    }

    async fn apply(&self, step: Step) -> Result<()> {
        match self.way {
            Way::Chart => self.helm(step).await,
            Way::Manifests => self.manifests(step).await,
        }
    }

    async fn helm(&self, step: Step) -> Result<()> {
        // Other cases run in this cluster, and its Vault has no TLS.
        const SHARED_CLUSTER: &str = "--set=injection.enabled=false,injection.validation.enabled=false,\
                                      priorityClass.create=false,config.vault.tls.required=false";

        let bed = self.replicas.setup.cluster.bed()?;
        let mut helm = Command::new(testbed::helm()?);
        helm.env("HOME", bed.directory()).env("KUBECONFIG", bed.kubeconfig());
        helm.args(["--namespace", self.replicas.namespace()]);

        match step {
            Step::Install => helm.args(["install", NAME]).arg(self.previous.with_file_name(CHART)).args([
                SHARED_CLUSTER.to_owned(),
                "--set=replicaCount=3,calls.enabled=true".to_owned(),
                format!("--set=image.repository={OLD_CONTROLLER},watchNamespace={}", self.replicas.setup.name),
            ]),
            Step::Upgrade => helm
                .args(["upgrade", "--reset-then-reuse-values", NAME])
                .arg(repository().join(CHART))
                .arg(format!("--set=image.repository={}", programs::CONTROLLER_IMAGE)),
            Step::RollBack => helm.args(["rollback", NAME]),
        };

        output_of(&mut helm).await.map(drop)
    }

    async fn manifests(&self, step: Step) -> Result<()> {
        let is_new = step == Step::Upgrade;
        let mut command = Command::new(if is_new { programs::controller()? } else { self.previous.to_owned() });
        command.args(["manifests", "replicated", "--namespace", self.replicas.namespace()]);
        command.args(["--watch-namespace", self.replicas.setup.name, "--calls"]);

        for mut object in documents(&output_of(&mut command).await?)? {
            if let Some(image) = object.pointer_mut("/spec/template/spec/containers/0/image").filter(|_| !is_new) {
                *image = OLD_CONTROLLER.into();
            }

            self.replicas.setup.cluster.apply(&object).await?;
        }

        Ok(())
    }
}

async fn output_of(command: &mut Command) -> Result<String> {
    let output = command.kill_on_drop(true).output().await?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
