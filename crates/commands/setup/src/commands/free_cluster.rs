//! Checks a cluster that Vault does not trust yet. Nothing can prove that it is the right one, but it may show that it
//! belongs to another installation.

use crate::failure::{Failure, Result, refuse};
use crate::file::File;
use crate::observed::Observed;
use crate::proofs::{self, Trust};
use crate::release::{self, Release};
use crate::session::Session;
use crate::wanted::record;

pub(super) struct Claim<'a> {
    pub(super) file: &'a File,
    /// The address at which pods reach this Vault.
    pub(super) address: &'a str,
    pub(super) may_share: bool,
    pub(super) is_move: bool,
}

const REMEDY: &str = "Check --context. For a second installation in one cluster, pass --share-cluster, and another namespace or --service.";

pub(super) async fn check(claim: &Claim<'_>, session: &mut Session<'_>) -> Result<()> {
    let file = claim.file;
    let others = session.decide(|seen| {
        let mut others = Vec::new();
        for name in record::installations(seen)?.into_iter().filter(|name| *name != file.name()) {
            // Only its release can show the cluster of an installation without a JWT mount.
            if seen.auth_mount(&format!("{name}-jwt"))?.is_none() {
                continue;
            }

            let namespace = record::recorded(seen, name, record::NAMESPACE)?;
            let service = record::recorded(seen, name, record::SERVICE)?;
            others.push((name.to_owned(), namespace == &*file.installation.namespace && service == &*file.service));
        }
        Ok(others)
    });

    for (name, has_same_controller) in others.await? {
        if claim.may_share && !has_same_controller {
            continue;
        }

        match proofs::trust_of(&format!("{name}-jwt"), &session.servers, &mut session.seen, proofs::DEFAULT).await? {
            Trust::ThisCluster => refuse!("this is the cluster of the installation {name}. {REMEDY}"),
            Trust::Unknown(why) if !claim.may_share => {
                let remedy = "If you are sure that it is not, pass --share-cluster.";
                return Err(Failure::unknown(format!(
                    "cannot tell whether this is the cluster of the installation {name}: {why} {remedy}"
                )));
            }
            _ => {}
        }
    }

    session.decide(|seen| check_releases(claim, seen)).await
}

/// The chart may be installed first, so a release of this installation is no reason to stop.
fn check_releases(claim: &Claim<'_>, seen: &Observed) -> Result<()> {
    let file = claim.file;

    for release in release::all(seen, &file.service)? {
        let is_in_our_place = release.is_in_place_of(file);
        let Release { namespace, service, name, id, address } = release;
        if !is_in_our_place && claim.may_share {
            continue;
        }
        if !is_in_our_place || name != file.name() {
            refuse!("this cluster has the release {namespace}/{service} of the installation {name}. {REMEDY}");
        }

        let is_ours = if id.is_empty() {
            claim.is_move || release::is_same_address(&address, claim.address)
        } else {
            file.installation.has_id(&id)
        };
        if !is_ours {
            refuse!(
                "this cluster already has a release, which uses {}. Check --context and VAULT_ADDR. Only to move the cluster to \
                 this Vault, run `init` with its file and --move.",
                if address.is_empty() { "another Vault" } else { &address }
            );
        }
    }
    Ok(())
}
