//! One run of a command: its servers, what it has read, and what it reports.

use crate::failure::Result;
use crate::file::File;
use crate::flags::Common;
use crate::observed::Observed;
use crate::plan::Plan;
use crate::report::Report;
use crate::servers::Servers;
use crate::{proofs, run};

pub(crate) struct Session<'a> {
    pub(crate) servers: Servers,
    pub(crate) seen: Observed,
    pub(crate) report: &'a mut Report,
}

impl<'a> Session<'a> {
    pub(crate) async fn start(installation: &str, report: &'a mut Report) -> Result<Self> {
        let servers = Servers::vault().await?;

        report.installation = installation.to_owned();
        report.vault = servers.vault_name();
        Ok(Self { servers, seen: Observed::new(), report })
    }

    /// Starts with the first proof.
    pub(crate) async fn in_vault_of(file: &File, report: &'a mut Report) -> Result<Self> {
        let mut session = Self::start(file.name(), report).await?;

        session.decide(|seen| proofs::vault(file, seen)).await?;
        Ok(session)
    }

    pub(crate) async fn connect_cluster(&mut self, common: &Common) {
        self.servers.add_cluster(&common.kubeconfig).await;
        self.report.cluster = self.servers.host.clone();
    }

    pub(crate) async fn prove_cluster(&mut self, file: &File, common: &Common, namespace: Option<&str>) -> Result<()> {
        self.connect_cluster(common).await;

        proofs::cluster(file, &self.servers, &mut self.seen, namespace.unwrap_or(proofs::DEFAULT)).await
    }

    pub(crate) async fn decide<T>(&mut self, decision: impl Fn(&Observed) -> Result<T>) -> Result<T> {
        self.seen.decide(&self.servers, decision).await
    }

    /// Prints the plan. Returns whether to apply it: the user has confirmed it, and has all permissions.
    pub(crate) async fn propose(&mut self, plan: &Plan) -> Result<bool> {
        // A token that only reads is enough for a plan.
        if self.report.is_confirmed {
            run::check_permissions(plan, &self.servers).await?;
        }

        self.report.show(plan);
        Ok(self.report.is_confirmed)
    }

    /// Afterwards, all is read again.
    pub(crate) async fn apply(&mut self, plan: &Plan) -> Result<()> {
        self.seen = Observed::new();

        run::apply(plan, &self.servers, self.report).await
    }

    pub(crate) async fn propose_and_apply(&mut self, plan: &Plan) -> Result<()> {
        if self.propose(plan).await? {
            self.apply(plan).await?;
        }
        Ok(())
    }
}
