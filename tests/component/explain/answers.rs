//! `explain` for each way in which an init container can answer, fail to answer or end.

use anyhow::{Context as _, Result};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::FakePod;

use crate::helpers::commands::explained;
use crate::helpers::controller::Controller;
use crate::helpers::pods::Pod;
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: explain_covers_each_complete_answer,
    Shared: explain_covers_init_containers_without_an_answer,
    Shared: explain_covers_each_end_of_an_init_container,
}

/// Name, reaction of the init container, and the expected kind, exit code and words.
type Row = (&'static str, Option<Reaction>, &'static str, i32, &'static [&'static str]);

/// Checks all rows at once with one controller.
async fn each(suite: &Suite, stem: &str, rows: &[Row]) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, stem).await?;
    let role = suite.approle(stem).await?;
    let mut receivers = Vec::new();
    for (name, reaction, ..) in rows {
        let pod = Pod::of(suite, FakePod::asking_for(&namespace, name, &role), &role).await?;
        if let Some(reaction) = reaction {
            receivers.push(Receiver::start(pod.ip, std::slice::from_ref(reaction)).await?);
        }
        pod.run(suite).await?;
    }

    for (name, _, kind, code, words) in rows {
        explained(&controller, &format!("{namespace}/{name}"), kind, *code, words).await?;
    }

    Ok(())
}

async fn explain_covers_each_complete_answer(suite: &Suite) -> Result<()> {
    let says = |status, head, body| Some(Reaction::Answers(status, head, body));
    each(
        suite,
        "answers",
        &[
            ("created", says(201, "", ""), "pushRefused", 1, &["refused the push", "it answered 201"]),
            ("empty", says(204, "", ""), "pushRefused", 1, &["it answered 204"]),
            ("moved", says(302, "location: https://10.99.0.1/\r\n", ""), "pushRefused", 1, &["it answered 302"]),
            ("bad", says(400, "", "bad push"), "pushRefused", 1, &["it answered 400: bad push"]),
            ("missing", says(404, "", ""), "pushRefused", 1, &["it answered 404"]),
            ("another", says(421, "", "another pod"), "wrongPod", 1, &["belongs to another pod"]),
            ("expired", says(422, "", "expired: too late"), "retrying", 1, &["it answered 422: expired: too late"]),
            ("broken", says(500, "", "Vault is down"), "retrying", 1, &["it answered 500: Vault is down"]),
            ("busy", says(409, "", ""), "delivering", 0, &["is being served now"]),
            ("earlier", says(410, "", ""), "doneEarlier", 0, &["already has a secret_id"]),
        ],
    )
    .await
}

async fn explain_covers_init_containers_without_an_answer(suite: &Suite) -> Result<()> {
    each(
        suite,
        "silence",
        &[
            ("closes", Some(Reaction::Closes), "retrying", 1, &["no complete answer: the connection broke"]),
            ("cuts", Some(Reaction::Truncates), "retrying", 1, &["no complete answer"]),
            ("floods", Some(Reaction::SendsOneGib), "retrying", 1, &["no complete answer"]),
            ("hangs", Some(Reaction::Hangs), "delivering", 0, &["is being served now"]),
            ("plain", Some(Reaction::PlainHttp), "unreachable", 1, &["on port 50000", "not TLS"]),
            ("mute", Some(Reaction::NoHandshake), "unreachable", 1, &["on port 50000", "no handshake within 1s"]),
            ("refuses", None, "unreachable", 1, &["on port 50000", "refused"]),
        ],
    )
    .await
}

async fn explain_covers_each_end_of_an_init_container(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "ends").await?;
    let role = suite.approle("ends").await?;
    let pod = async |name: &str| Pod::of(suite, FakePod::asking_for(&namespace, name, &role), &role).await;
    let answering = pod("answering").await?;
    let receiver = answering.run_with(suite, &[Reaction::Closes]).await?;
    receiver.wait_for(1).await?;
    answering.exit(suite, 1, "").await?;

    let name = format!("{namespace}/answering");
    explained(&controller, &name, "initContainerFailed", 1, &["failed with exit code 1"]).await?;

    for (code, words) in [
        (2, "exit code 2: its environment variables are invalid"),
        (3, "exit code 3: it received no usable push within its TIMEOUT"),
        (4, "exit code 4: it cannot write to CREDENTIALS_PATH"),
        (6, "exit code 6: Vault refuses its VAULT_ROLE_ID"),
        (101, "exit code 101."),
        (137, "exit code 137: it was killed"),
        (143, "exit code 143: it was stopped"),
    ] {
        let ended = pod(&format!("ends-{code}")).await?;
        ended.run(suite).await?;
        ended.exit(suite, code, "").await?;
        let name = format!("{namespace}/{}", ended.fake.name);
        let found = explained(&controller, &name, "initContainerFailed", 1, &[words]).await;
        found.with_context(|| format!("exit code {code}"))?;
    }

    Ok(())
}
