//! A former editor keeps no token for our roles in Vault for long.

use anyhow::{Result, ensure};
use testbed::{Testbed, poll_until};

use super::Release;
use crate::helpers::LIMIT;

pub(super) async fn limited(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "tokens").await?;

    let is_refused = async |options: &str| {
        let command = format!("create token default --namespace={} {options}", release.namespace);
        let result = bed.kubectl(&command.split(' ').collect::<Vec<_>>()).await;
        match result {
            Err(error) if format!("{error:#}").contains("may last at most") => Ok(true),
            other => other.map(|_| false),
        }
    };

    let for_a_year = "--duration=8760h --audience=kubernetes-vault-applications";
    poll_until("the policy", LIMIT, async || Ok(is_refused(for_a_year).await?.then_some(()))).await?;

    for (options, expected) in [
        ("--duration=121h --audience=other --audience=kubernetes-vault-applications", true),
        ("--duration=120h --audience=kubernetes-vault-applications", false),
        ("--duration=25h --audience=kubernetes-vault-login", true),
        ("--audience=kubernetes-vault-login", false),
        ("--duration=8760h --audience=vault", false),
        ("--duration=8760h", false),
    ] {
        ensure!(is_refused(options).await? == expected, "{options}");
    }
    Ok(())
}
