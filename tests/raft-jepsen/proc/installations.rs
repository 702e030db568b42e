//! A released installation is upgraded to this version and rolled back. Meanwhile up to 50 pods start each second, and
//! sidecars of both versions renew and replace their tokens, and update their secrets.
//!
//! `scripts/released` builds the released controllers.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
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

/// Whether pods have secret files, and which sidecars can take them over.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Secrets {
    None,
    /// The released sidecar cannot update a directory of secrets from this version: see docs/upgrading.md.
    ForwardOnly,
    BothWays,
}

struct Installation<'a> {
    way: Way,
    secrets: Secrets,
    /// The released controller, with its init container and chart beside it.
    previous: &'a Path,
    replicas: Replicas,
}

/// Each part has its own `first_pod`, because simulated pods need addresses that no other part has used.
pub(crate) struct Part {
    name: &'static str,
    way: Way,
    secrets: Secrets,
    first_pod: u16,
}

const FROM_0_2: &[Part] = &[
    Part { name: "by-chart", way: Way::Chart, secrets: Secrets::None, first_pod: 45_000 },
    Part { name: "by-manifests", way: Way::Manifests, secrets: Secrets::None, first_pod: 55_000 },
];
const FROM_0_3: &[Part] =
    &[Part { name: "with-secrets", way: Way::Chart, secrets: Secrets::ForwardOnly, first_pod: 35_000 }];
const FROM_0_4: &[Part] = &[Part { name: "from-0-4", way: Way::Chart, secrets: Secrets::BothWays, first_pod: 25_000 }];
const FROM_0_5: &[Part] = &[Part { name: "from-0-5", way: Way::Chart, secrets: Secrets::BothWays, first_pod: 9_000 }];
const FROM_0_6: &[Part] = &[Part { name: "from-0-6", way: Way::Chart, secrets: Secrets::BothWays, first_pod: 57_500 }];
const FROM_0_7: &[Part] = &[Part { name: "from-0-7", way: Way::Chart, secrets: Secrets::BothWays, first_pod: 27_500 }];
const FROM_0_8: &[Part] = &[Part { name: "from-0-8", way: Way::Chart, secrets: Secrets::BothWays, first_pod: 37_500 }];

/// Returns the name and the parts of the case that starts from this release.
pub(crate) fn case_of(version: &str) -> Result<(&'static str, &'static [Part])> {
    Ok(match version {
        "0.2.0" => ("installations", FROM_0_2),
        "0.3.0" => ("installations_with_secrets", FROM_0_3),
        "0.4.0" => ("installations_from_0_4", FROM_0_4),
        "0.5.0" => ("installations_from_0_5", FROM_0_5),
        "0.6.0" => ("installations_from_0_6", FROM_0_6),
        "0.7.0" => ("installations_from_0_7", FROM_0_7),
        "0.8.0" => ("installations_from_0_8", FROM_0_8),
        _ => bail!("no case upgrades from {version}: add one to tests/raft-jepsen/proc/installations.rs"),
    })
}

pub(crate) async fn run(cluster: &Arc<Cluster>, previous: &Path, parts: &[Part]) -> Result<()> {
    for part in parts {
        run_part(cluster, previous, part).await?;
    }
    Ok(())
}

async fn run_part(cluster: &Arc<Cluster>, previous: &Path, part: &Part) -> Result<()> {
    let Part { name, way, secrets, first_pod } = *part;
    let node = cluster.bed()?.nodes().first().context("no node")?;
    node.add_image(OLD_CONTROLLER, controller_image(previous))?;
    node.add_image(OLD_INIT, Image::new(previous.with_file_name("kubernetes-vault-init")))?;

    let plan = Plan { replicas: Some(Vec::new()), rules: RULES.into(), ..Plan::new(name) };
    let installation = Installation { way, secrets, previous, replicas: Replicas::up(cluster, plan).await? };
    let result = Box::pin(installation.there_and_back(first_pod)).await;
    installation.replicas.with_logs(result.context(name)).await
}

impl Installation<'_> {
    async fn there_and_back(&self, first_pod: u16) -> Result<()> {
        let setup = &self.replicas.setup;
        self.apply(Step::Install).await?;
        self.replicas.settled(3).await?;

        let applications = match self.secrets {
            Secrets::None => Applications::new(setup).await?,
            Secrets::ForwardOnly | Secrets::BothWays => Applications::with_secrets(setup).await?,
        };

        let new = image("init");
        // An image can be changed in place, so each init container meets each sidecar.
        let mut images = vec![[OLD_INIT, OLD_INIT], [OLD_INIT, &new], [&new, &new]];
        if self.secrets != Secrets::ForwardOnly {
            images.push([&new, OLD_INIT]);
        }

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
        let bed = self.replicas.setup.cluster.bed()?;
        let mut helm = Command::new(testbed::helm()?);
        helm.env("HOME", bed.directory()).env("KUBECONFIG", bed.kubeconfig());
        helm.args(["--namespace", self.replicas.namespace()]);

        match step {
            Step::Install => helm.args(["install", NAME]).arg(self.previous.with_file_name(CHART)).args([
                "--set=replicaCount=3,calls.enabled=true".to_owned(),
                format!("--set=image.repository={OLD_CONTROLLER},watchNamespace={}", self.replicas.setup.name),
            ]),
            // With this flag, the new chart gets none of its new values.
            Step::Upgrade => helm
                .args(["upgrade", "--reuse-values", NAME])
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
        command.args(["--watch-namespace", self.replicas.setup.name]);

        for mut object in documents(&output_of(&mut command).await?)? {
            if let Some(config) = object.pointer_mut("/data/kubernetes-vault.yml") {
                // 941e476 has no flag for it.
                *config = format!("{}calls: {{address: ':45680'}}\n", config.as_str().unwrap_or_default()).into();
            }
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
