//! Elections: none before a lease has ended, and none because a follower was disconnected.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::clusters::{claim_at_leader, cluster_of, others, three};
use super::simulation::Simulation;
use domain::ids::Term;
use domain::ledger::Reply;

/// The leader and its term.
fn led(sim: &Simulation) -> Option<(u8, Term)> {
    let leader = sim.leader()?;
    Some((leader, sim.replicas[&leader].running()?.leads_in()?))
}

#[tokio::test(start_paused = true)]
async fn returning_follower_does_not_cause_an_election() {
    let sim = three().await;
    let before = led(&sim);

    let follower = others(sim.leader().unwrap())[0];
    sim.cut(follower, &others(follower), true);
    sleep(Duration::from_secs(10)).await;
    sim.cut(follower, &others(follower), false);
    sleep(Duration::from_secs(10)).await;
    assert!(before.is_some() && led(&sim) == before, "{before:?} became {:?}", led(&sim));
    assert!(sim.replicas[&follower].running().unwrap().leader().is_some(), "it follows again");
}

// FENCING: the storage does not say when the follower has last granted a lease.
#[tokio::test(start_paused = true)]
async fn restarted_follower_waits_for_the_leaders_lease() {
    let mut sim = three().await;
    // Each time with another election timeout.
    for _ in 0..10 {
        let (old, term) = led(&sim).unwrap();
        let [restarts, free] = others(old)[..] else { unreachable!("there are three") };
        // A node that has not heard the leader for a while votes for every candidate.
        sim.cut(old, &[free], true);
        sleep(Duration::from_secs(1)).await;
        sim.kill(restarts);

        sim.cut(old, &[restarts], true);
        sim.start(restarts).await;
        sim.until("another leader", |sim| {
            let leads = |n: &u8| sim.replicas[n].running().is_some_and(|node| node.is_leader());
            let another = [restarts, free].iter().any(leads);
            assert!(!(another && sim.ledger(old).holds_lease(term)), "two hold the lease");
            another
        })
        .await;
        sim.cut(old, &[restarts, free], false);

        let follow = |sim: &Simulation| {
            sim.replicas.iter().all(|(n, replica)| {
                replica.running().is_some_and(|node| node.leader().is_some() && (*n != old || !node.is_leader()))
            })
        };
        sim.until("all follow it", follow).await;
    }
}

// A follower that still hears the old leader votes for no other, and here the others need its vote.
#[tokio::test(start_paused = true)]
async fn leader_that_reaches_one_follower_is_replaced() {
    for voters in [5, 4] {
        let mut sim = cluster_of(5).await;
        let (old, term) = led(&sim).unwrap();
        let others: Vec<u8> = sim.replicas.keys().copied().filter(|n| *n != old).collect();
        let [reached, gone, ..] = others[..] else { unreachable!("there are four") };
        if voters == 4 {
            sim.replicas[&gone].handle.leave().await;
        }

        sim.until("the voters", |sim| sim.voters() == voters).await;
        sim.kill(gone);

        let cut: Vec<u8> = others.into_iter().filter(|n| ![reached, gone].contains(n)).collect();
        sim.cut(old, &cut, true);

        let since = Instant::now();
        sim.until("another leader", |sim| led(sim).is_some_and(|(n, now)| n != old && now > term)).await;
        assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
        assert!(since.elapsed() < Duration::from_secs(5), "after {:?}", since.elapsed());
    }
}
