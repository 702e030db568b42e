//! Followers pass queries to their leader.

use std::time::Duration;

use tokio::time::Instant;

use super::clusters::{others, three};
use super::simulation::Simulation;
use crate::raft::queries::{MAX_ANSWER_BYTES, MAX_QUERY_BYTES, MAX_WAITING, QueryError};
use crate::raft::rpc::message::{MemberRequest, MemberResponse};

const LIMIT: Duration = Duration::from_secs(15);

/// A cluster, its leader, and a follower.
async fn cluster() -> (Simulation, u8, u8) {
    let sim = three().await;
    let leader = sim.leader().unwrap();
    (sim, leader, others(leader)[0])
}

async fn ask(sim: &Simulation, n: u8, text: &str) -> Result<String, QueryError> {
    sim.replicas[&n].handle.query_leader(text.to_owned(), LIMIT).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn leader_answers_queries_within_the_size_limits() {
    let (sim, leader, follower) = cluster().await;
    assert!(ask(&sim, follower, "1").await.unwrap_err().to_string().contains("it is starting"));

    let mut queries = sim.replicas[&leader].handle.queries();
    tokio::spawn(async move {
        while let Some(query) = queries.recv().await {
            let _ = query.answer.send("x".repeat(query.text.trim().parse().unwrap()));
        }
    });

    let padded = |bytes| format!("{:<bytes$}", 2);
    assert_eq!(ask(&sim, follower, &padded(MAX_QUERY_BYTES)).await.unwrap(), "xx");
    assert_eq!(ask(&sim, follower, &MAX_ANSWER_BYTES.to_string()).await.unwrap().len(), MAX_ANSWER_BYTES);

    for query in [padded(MAX_QUERY_BYTES + 1), (MAX_ANSWER_BYTES + 1).to_string()] {
        assert!(ask(&sim, follower, &query).await.unwrap_err().to_string().contains("too long"));
    }

    assert!(sim.replicas[&leader].handle.query_leader("1".to_owned(), LIMIT).await.is_none());
}

#[tokio::test(start_paused = true)]
async fn unanswered_queries_are_limited_in_time_and_number() {
    let (sim, leader, follower) = cluster().await;
    let _unread = sim.replicas[&leader].handle.queries();
    let since = Instant::now();
    let errors = futures::future::join_all((0..=MAX_WAITING).map(|_| ask(&sim, follower, "1"))).await;
    let count = |words| errors.iter().filter(|one| one.as_ref().unwrap_err().to_string().contains(words)).count();
    assert_eq!((count("did not answer in time"), count("too many queries")), (MAX_WAITING, 1));
    assert_eq!((since.elapsed().as_secs(), sim.leader()), (LIMIT.as_secs(), Some(leader)));
}

#[tokio::test(start_paused = true)]
async fn follower_stops_waiting_for_a_lost_leader() {
    let (sim, leader, follower) = cluster().await;
    let mut queries = sim.replicas[&leader].handle.queries();
    let since = Instant::now();

    let (answer, _query) = tokio::join!(ask(&sim, follower, "1"), async {
        let query = queries.recv().await;
        // Heartbeats stop, and the connection of the query stays open.
        sim.replicas[&leader].running().unwrap().raft.shutdown().await.unwrap();
        query
    });
    assert!(answer.is_err() && since.elapsed() < LIMIT / 3, "{answer:?} after {:?}", since.elapsed());
}

#[tokio::test(start_paused = true)]
async fn leader_is_asked_again_after_a_broken_connection() {
    let (sim, leader, follower) = cluster().await;
    let mut queries = sim.replicas[&leader].handle.queries();
    let (answer, _query) = tokio::join!(ask(&sim, follower, "1"), async {
        let query = queries.recv().await;
        sim.cut(follower, &[leader], true);
        sim.cut(follower, &[leader], false);
        query
    });
    assert!(matches!(answer, Err(QueryError::Call(_))), "{answer:?}");

    tokio::spawn(async move { queries.recv().await.unwrap().answer.send("again".to_owned()) });
    assert_eq!(ask(&sim, follower, "1").await.unwrap(), "again");
}

#[test]
fn queries_and_answers_keep_their_format() {
    assert_eq!(postcard::to_vec(&MemberRequest::Query("a".to_owned())).unwrap(), b"\x04\x01a");
    assert_eq!(postcard::to_vec(&MemberResponse::Answer(Ok("a".to_owned()))).unwrap(), b"\x04\x00\x01a");
}
