//! `--cluster`: checks what would start again in a cluster, one namespace at a time, and adds what its pods report.

mod as_written;
mod snapshot;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use api_clients::cluster::Cluster;
use api_clients::error::Error;
use api_clients::{USER_AGENT, kubeconfig};

use self::snapshot::Snapshot;
use crate::check::{Check, Options, Report};
use crate::error::InputError;
use crate::finding::{Finding, Findings, Location};
use crate::flags::Flags;
use crate::message::{self, Severity};
use crate::object::{Manifests, Object, ObjectName, has_bank_vaults_annotation};
use crate::values::Values;
use crate::workload;
use crate::yaml::Budget;

pub(crate) async fn lint(flags: &Flags, namespace: Option<&str>) -> Result<Report, Error> {
    let client = kubeconfig::client(&flags.kubeconfig, USER_AGENT).await?;
    let cluster = Cluster::new(&client, None, None)?;
    let namespaces = if flags.all_namespaces {
        cluster.namespaces().await?
    } else {
        vec![cluster.namespace(namespace.unwrap_or(client.default_namespace())).await?]
    };
    let resources = snapshot::served_resources(&cluster).await?;
    // Our policy for workloads lists the labels whose pods get restarts. Few users may read it.
    let with_restarts = cluster.policy_variables("restartsFor").await.unwrap_or_default().concat();

    let mut all = Report { references: flags.references.then(BTreeSet::new), ..Report::default() };
    for namespace in namespaces {
        let snapshot = Snapshot::take(&cluster, &resources, namespace).await;
        let name = ObjectName { kind: "Namespace".to_owned(), namespace: None, name: snapshot.namespace.clone() };
        let location = Location::in_cluster(name, "its objects");

        match check(&snapshot, flags, &with_restarts) {
            Ok(report) => {
                all.findings.append(report.findings);
                all.references.iter_mut().zip(report.references).for_each(|(all, rows)| all.extend(rows));
            }
            Err(error) => all.findings.add(location.clone(), message::unread_objects(&error)),
        }
        for error in &snapshot.errors {
            all.findings.add(location.clone(), message::unread_objects(error));
        }
        add_reports(&snapshot, &mut all.findings);
    }

    Ok(all)
}

fn check(snapshot: &Snapshot, flags: &Flags, with_restarts: &str) -> Result<Report, InputError> {
    let manifests = Manifests::parse(&snapshot.inputs, Budget::default())?;
    let mut objects = manifests.objects(None)?;
    objects.retain(|object| !is_only_for_bank_vaults(object));

    let options = Options {
        namespace: None,
        values: &Values::default(),
        existing: &[],
        used: Budget::default(),
        allowed_unread: &flags.allow_unread,
        without_references: &[],
        store: flags.store.as_ref(),
        lists_references: true,
    };
    let mut report = Check::start(&objects, &options)?.finish()?;
    report.findings.revise(|finding| severity_in_cluster(finding, flags));

    let with_references: BTreeSet<&ObjectName> = report.references.iter().flatten().map(|row| &row.workload).collect();
    for object in &objects {
        let name = object.full_name();
        for pod in workload::pods(object).iter().filter(|pod| !pod.path.is_empty() && pod.is_for_us()) {
            if with_references.contains(&name) && !snapshot.has_pod(&name) {
                report.findings.add(pod.location(object), message::no_pod());
            }
            let has_restarts = pod.login().is_some_and(|(label, _)| with_restarts.contains(&format!("vault-{label}")));
            if pod.option("on-change") == Some("restart") && !has_restarts {
                report.findings.add(pod.location(object), message::needs_restarts());
            }
        }
    }

    Ok(report)
}

/// Our policies leave such a workload alone.
fn is_only_for_bank_vaults(object: &Object<'_>) -> bool {
    workload::pods(object).iter().any(|pod| has_bank_vaults_annotation(pod.node) && !pod.is_for_us())
}

fn severity_in_cluster(finding: &Finding, flags: &Flags) -> Option<Severity> {
    match finding.code {
        // An object that is not there has no reference, and a cluster has many hashes of real passwords.
        "unseen-object" | "unexplained-hash" => None,
        // A hook or Flux may read it, and neither has a pod now.
        "unread-object" => Some(Severity::Advice),
        // The value exists, and decides whether the next pod starts. A list of references does not depend on it.
        "no-encoding" | "wrong-encoding" if !flags.references => Some(Severity::UncheckedReference),
        _ => Some(finding.severity),
    }
}

fn add_reports(snapshot: &Snapshot, findings: &mut Findings) {
    for (workload, verdict) in &snapshot.reports {
        let remedy = verdict.advice.map_or_default(verdicts::Advice::text);

        findings.add(Location::in_cluster(workload.clone(), "its pods"), message::reported(&verdict.detail, remedy));
    }
}
