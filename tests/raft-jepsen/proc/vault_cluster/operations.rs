//! What operators and accidents do to Vault. At most one node is out of service at a time.

use std::time::Instant;

use anyhow::{Result, ensure};
use testbed::{VaultNode, poll_until};

use super::LIMIT;
use super::deployments::Deployments;
use super::installation::{Installation, NAMESPACE, WAIT_FOR_CONTROLLER};
use super::new_pods::NewPods;

/// This many pods start and end while a node is out of service. Each opens four connections, so some meet that node.
const PODS_PER_OPERATION: usize = 8;

/// As docs/vault.md says. `VAULT_CACERT` has both CAs.
const ANNOUNCE_CA: &str = r#"
    helm upgrade kubernetes-vault $CHART -n kubernetes-vault --reuse-values --set-file vault.caCert="$VAULT_CACERT" &&
    kubectl -n shop create configmap vault-ca --from-file=ca.crt="$VAULT_CACERT" --dry-run=client -o yaml | kubectl replace -f -"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Active,
    Standby,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    /// The node stays sealed for a while.
    Restart(Role),
    Kill(Role),
    Freeze(Role),
    SealActive,
    StepDown,
    ChangeCa,
}

impl Operation {
    pub(super) const ALL: [Self; 9] = [
        Self::Restart(Role::Active),
        Self::Restart(Role::Standby),
        Self::Kill(Role::Active),
        Self::Kill(Role::Standby),
        Self::Freeze(Role::Active),
        Self::Freeze(Role::Standby),
        Self::SealActive,
        Self::StepDown,
        Self::ChangeCa,
    ];
}

pub(super) struct Operator<'a> {
    pub(super) installation: &'a Installation,
    pub(super) deployments: &'a Deployments<'a>,
    pub(super) new_pods: &'a NewPods<'a>,
}

impl Operator<'_> {
    pub(super) async fn perform(&self, operation: Operation) -> Result<()> {
        println!("{operation:?}");
        let vault = &self.installation.vault;
        match operation {
            Operation::Restart(role) => {
                let node = self.node(role).await?;
                self.without_one_node(vault.restart(node), vault.unseal(node)).await
            }
            Operation::Kill(role) => {
                let node = self.node(role).await?;
                let kill = async {
                    node.kill().await;
                    Ok(())
                };

                let repair = async {
                    vault.restart(node).await?;
                    vault.unseal(node).await
                };
                self.without_one_node(kill, repair).await
            }
            Operation::Freeze(role) => {
                let node = self.node(role).await?;
                self.without_one_node(node.freeze(), node.resume()).await
            }
            Operation::SealActive => {
                let node = vault.active().await?;
                self.without_one_node(vault.seal(node), vault.unseal(node)).await
            }
            Operation::StepDown => self.without_one_node(vault.step_down(), async { Ok(()) }).await,
            Operation::ChangeCa => self.change_ca().await,
        }
    }

    /// Pods start at any time. They end only while there is an active node, also between `fault` and `repair`.
    pub(super) async fn without_one_node(
        &self,
        fault: impl Future<Output = Result<()>>,
        repair: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let vault = &self.installation.vault;
        let election = self.new_pods.election.write().await;
        let before = Instant::now();
        fault.await?;
        vault.wait_until_serving(2).await?;

        let outage = before.elapsed();
        drop(election);
        self.new_pods.wait_for(PODS_PER_OPERATION).await?;
        println!(
            "  two nodes served after {outage:.1?}, and the slowest pod took {:.1?}",
            self.new_pods.take_slowest_start()
        );

        // A node that returns may cause another election.
        let _election = self.new_pods.election.write().await;
        repair.await?;
        vault.wait_until_healthy().await?;
        self.check_no_false_alarm().await
    }

    /// A wrapping token that a dying node has spent is not a stolen one.
    async fn check_no_false_alarm(&self) -> Result<()> {
        let selector = "--field-selector=reason=WrappingTokenUsedByAnother";
        let alarms = self.installation.bed.kubectl(&["-n", NAMESPACE, "get", "events", selector]).await?;
        ensure!(alarms.is_empty(), "{alarms}");
        Ok(())
    }

    async fn node(&self, role: Role) -> Result<&VaultNode> {
        let vault = &self.installation.vault;
        match role {
            Role::Active => vault.active().await,
            Role::Standby => Ok(vault.standbys().await?[0]),
        }
    }

    async fn change_ca(&self) -> Result<()> {
        let Installation { vault, shell, .. } = self.installation;
        shell.one(ANNOUNCE_CA).await?;
        shell.one(WAIT_FOR_CONTROLLER).await?;

        for application in &self.deployments.applications {
            let has_next_ca = || async { Ok(application.cas()?.contains(vault.next_ca().trim()).then_some(())) };
            self.installation.explained(&application.pod, poll_until("new CA in ca.crt", LIMIT, has_next_ca)).await?;
        }

        // The manual gives older pods three minutes. Here they end sooner.
        self.new_pods.wait_for(0).await?;
        vault.change_ca().await?;
        self.new_pods.wait_for(PODS_PER_OPERATION).await
    }
}
