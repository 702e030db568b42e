//! The service account's permissions are exactly those that `check` asks for.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use diagnostics::check::permissions::{ca_uses, uses};
use serde_json::json;
use testbed::Testbed;

use crate::helpers::clusters::{file, printed};

testbed::cases! {
    #[gate] ApiServer: the_account_has_the_permissions_check_asks_for = exactly,
}

/// A permission as kubectl lists it: resource, name, verb.
type Permission = (String, String, String);

async fn exactly(bed: &Testbed) -> Result<()> {
    for namespace in ["team-a", "team-b"] {
        let made = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}).to_string();
        bed.kubectl(&["apply", "--server-side", "-f", &file(bed, "namespace.json", &made)?]).await?;
    }

    let plain = ["production", "--namespace=plain", "--watch-namespace=team-b"];
    for (arguments, own, watched) in [
        (&["one-namespace"][..], "team-a", Some("team-a")),
        (&plain[..], "plain", Some("team-b")),
        (&["quick-start", "--namespace=matching"][..], "matching", None),
    ] {
        let path = file(bed, "case.yaml", &printed(arguments)?)?;
        bed.kubectl(&["apply", "--server-side", "-f", &path]).await?;

        for namespace in [own, "team-a", "team-b", "kube-system"] {
            let found = listed(bed, own, "kubernetes-vault", namespace).await?;
            let usual = listed(bed, own, "default", namespace).await?;
            let found: BTreeSet<Permission> = found.difference(&usual).cloned().collect();
            let mut wanted = wanted(own, watched, namespace);
            if arguments != ["one-namespace"] {
                wanted.insert(("tokenreviews.authentication.k8s.io".to_owned(), String::new(), "create".to_owned()));
            }

            ensure!(found == wanted, "{arguments:?}, in {namespace}: it may {found:?}\n\nand uses {wanted:?}");
        }

        // The most important promise, so it is tested explicitly.
        let account = format!("--as=system:serviceaccount:{own}:kubernetes-vault");
        for verb in ["get", "list", "watch", "create", "update", "delete"] {
            for namespace in [own, "team-b", "kube-system"] {
                let answer = bed.kubectl(&["auth", "can-i", verb, "secrets", "-n", namespace, &account]).await;
                ensure!(answer.is_err(), "{arguments:?}: it may {verb} secrets in {namespace}");
            }
        }
    }

    Ok(())
}

/// The permissions that the controller uses in a namespace.
fn wanted(own: &str, watched: Option<&str>, namespace: &str) -> BTreeSet<Permission> {
    let all = uses(watched, Some((own, "kubernetes-vault")))
        .into_iter()
        .chain(ca_uses(watched, "kubernetes-vault"))
        .map(|used| used.permission);
    let here = all.filter(|permission| permission.namespace.as_deref().is_none_or(|of| of == namespace));

    let permission = |permission: diagnostics::check::permissions::Permission| {
        let group = if permission.group.is_empty() { String::new() } else { format!(".{}", permission.group) };
        (format!("{}{group}", permission.resource), permission.name.unwrap_or_default(), permission.verb.to_owned())
    };
    here.map(permission).collect()
}

/// The permissions of an account in a namespace.
async fn listed(bed: &Testbed, own: &str, account: &str, namespace: &str) -> Result<BTreeSet<Permission>> {
    let account = format!("--as=system:serviceaccount:{own}:{account}");
    let table = bed.kubectl(&["auth", "can-i", "--list", "--no-headers", "-n", namespace, &account]).await?;
    let mut permissions = BTreeSet::new();
    for line in table.lines() {
        // The resource, then three lists in brackets: URLs, names, verbs.
        let (resource, lists) = line.split_at(line.find('[').unwrap_or(line.len()));
        let lists: Vec<Vec<&str>> =
            lists.split(']').filter_map(|list| Some(list.split_once('[')?.1.split_whitespace().collect())).collect();
        let [_, names, verbs] = &lists[..] else { anyhow::bail!("kubectl lists {line:?}") };
        let names = if names.is_empty() { &vec![""] } else { names };
        for (name, verb) in names.iter().flat_map(|name| verbs.iter().map(move |verb| (*name, *verb))) {
            permissions.insert((resource.trim().to_owned(), name.to_owned(), verb.to_owned()));
        }
    }

    Ok(permissions)
}
