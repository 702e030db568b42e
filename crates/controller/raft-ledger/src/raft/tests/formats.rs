//! The formats of stored records and of messages, which released versions read and write.
//!
//! `formats/released.txt` has the bytes of one value of each kind. Encoding must give these bytes, and they must stay
//! readable.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Write as _};

use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use openraft::{EntryPayload, Membership};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{blank, log_id};
use crate::raft::format::{self, AppendResponse, from_log_id};
use crate::raft::rpc::message::{Address, MemberRequest, MemberResponse, RaftRequest, RaftResponse, Request, Response};
use crate::raft::running::{seeded, was_voter};
use crate::raft::storage::log_store::LogStore;
use crate::raft::storage::snapshot::{self, SnapshotStore};
use crate::raft::storage::state_machine::Machine;
use crate::raft::types::{Entry, SnapshotMeta, StoredMembership, Vote};
use crate::store::marker::{self, Claimant, Marker};
use crate::store::test_support::MemEngine;
use crate::store::{Batch, Family, Store, keys};
use domain::format::Format;
use domain::ids::{
    AttemptId, BootId, ClusterId, ContainerId, Epoch, InstanceKey, NodeId, PodRef, PodUid, RoleName, Term, Timestamp,
};
use domain::ledger::{
    Accessors, AttemptState, Claim, Command, Issued, Ledger, Outcome, Proposer, Refused, Reply, Verdict,
};
use domain::membership::Member;
use domain::peers::{Answer, Listed, LogId, LogState, NodeState, Probe};

const RELEASED: &str = include_str!("formats/released.txt");

const ADVICE: &str = "\
Released versions write and read these formats, during an update also at the same time.
- A line that has changed: undo the change of the type. Never edit the line. Add new variants at the end of an enum;
  fields cannot be added.
- A new kind of record or message: add its line to crates/controller/raft-ledger/src/raft/tests/formats/released.txt.";

const RULES_ADVICE: &str = "\
`Ledger::apply` gives another result than released versions. Replicas of both versions would disagree during an update:
undo the change, or make it under a new format (\"Formats\" in docs/contributing/architecture.md).";

/// Compares values with the released formats.
#[derive(Default)]
pub(in crate::raft) struct Formats {
    different: String,
}

impl Formats {
    pub(in crate::raft) fn check_message<T: Serialize + DeserializeOwned + Debug>(&mut self, name: &str, message: &T) {
        self.check(name, &postcard::to_vec(message).unwrap());
        if let Some(bytes) = released().get(name) {
            let decoded: T = postcard::from_bytes(bytes).unwrap_or_else(|error| panic!("{name}: {error}\n{ADVICE}"));
            assert_eq!(format!("{decoded:?}"), format!("{message:?}"), "{name}\n{ADVICE}");
        }
    }

    fn check(&mut self, name: &str, bytes: &[u8]) {
        let (now, released) = (hex(bytes), released().get(name).map(|bytes| hex(bytes)));
        let written = match released {
            Some(released) if released == now => Ok(()),
            Some(released) => writeln!(self.different, "changed:  {name}: {now}\nreleased: {name}: {released}"),
            None => writeln!(self.different, "new:      {name}: {now}"),
        };
        written.unwrap();
    }

    pub(in crate::raft) fn finish(self) {
        assert!(self.different.is_empty(), "{ADVICE}\n\n{}", self.different);
    }
}

/// The bytes of each line, by name.
pub(in crate::raft) fn released() -> BTreeMap<&'static str, Vec<u8>> {
    let lines = RELEASED.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(':'));
    lines.map(|(name, bytes)| (name, unhex(bytes.trim()))).collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

const CLUSTER: ClusterId = ClusterId(0x1122_3344_5566_7788);

fn member(n: u8) -> Member {
    let address = if n == 1 { [10, 0, 0, 1].into() } else { [0xfd00, 0, 0, 0, 0, 0, 0, n.into()].into() };
    Member { address, pod: format!("pod-{n}").as_str().into(), bound_to_pod: n == 1 }
}

/// A joint configuration with a learner.
fn membership() -> Membership<NodeId, Member> {
    let voters = vec![BTreeSet::from([NodeId(1)]), BTreeSet::from([NodeId(1), NodeId(2)])];
    Membership::new(voters, BTreeMap::from([1, 2, 3].map(|n| (NodeId(n.into()), member(n))))).unwrap()
}

fn key(instance: u32) -> InstanceKey {
    let (pod, container_id) = (format!("uid-{instance}").as_str().into(), ContainerId::from("containerd://1f"));
    InstanceKey { pod, container: "install".into(), container_id, generation: instance }
}

fn claim(instance: u32, attempt: &str, by: Proposer, at: Timestamp) -> Command {
    let key = key(instance);
    let pod = PodRef { namespace: "shop".into(), name: "cart".into(), uid: key.pod.clone() };
    let (attempt, role) = (AttemptId::from(attempt), RoleName::parse("cart").unwrap());
    Command::Claim(Claim { key, attempt, pod, role, by, at })
}

fn issued(instance: u32, attempt: &str, by: Proposer, at: Timestamp) -> Command {
    let accessors =
        Accessors { wrapping: "wrapping".into(), secret_id: instance.is_multiple_of(2).then(|| "wrapped".into()) };
    Command::Issued(Issued { key: key(instance), attempt: AttemptId::from(attempt), accessors, by, at })
}

fn outcome(instance: u32, attempt: &str, verdict: Verdict, close: bool, at: Timestamp) -> Command {
    let verdicts = vec![(AttemptId::from(attempt), verdict)];
    Command::Outcome(Outcome { key: key(instance), verdicts, close, at })
}

const VERDICTS: [Verdict; 6] =
    [Verdict::NeverSent, Verdict::Unknown, Verdict::Refused, Verdict::Accepted, Verdict::Lost, Verdict::RefusedForGood];

/// Has an attempt in each state.
fn ledger() -> Ledger {
    let (mut ledger, by) = (Ledger::default(), Proposer { term: Term(3), boot: BootId(0x99) });
    let mut apply = |command| assert_eq!(ledger.apply(&command, Term(3)), Reply::Done);
    for (instance, verdict) in (0..).zip(VERDICTS) {
        apply(claim(instance, "a", by, Timestamp(1_000)));
        apply(issued(instance, "a", by, Timestamp(1_001)));
        apply(outcome(instance, "a", verdict, false, Timestamp(1_002)));
    }

    apply(claim(10, "a", by, Timestamp(2_000)));
    apply(claim(11, "a", by, Timestamp(2_000)));
    apply(issued(11, "a", by, Timestamp(2_001)));

    let states: Vec<AttemptState> =
        ledger.open().flat_map(|(_, entry)| &entry.attempts).map(|attempt| attempt.state).collect();
    assert!(
        [AttemptState::Claimed, AttemptState::Issued, AttemptState::Unknown].iter().all(|one| states.contains(one))
    );
    ledger
}

fn entries() -> Vec<Entry> {
    let by = Proposer { term: Term(1), boot: BootId(0x1234) };
    let payloads = [
        EntryPayload::Blank,
        EntryPayload::Normal(claim(1, "a", by, Timestamp(1_700_000_000_000))),
        EntryPayload::Normal(issued(2, "b", by, Timestamp(1_700_000_000_001))),
        EntryPayload::Normal(outcome(3, "c", Verdict::Accepted, true, Timestamp(1_700_000_000_002))),
        EntryPayload::Membership(membership()),
    ];
    (1..).zip(payloads).map(|(index, payload)| Entry { log_id: log_id(index), payload }).collect()
}

fn claimant() -> Claimant {
    Claimant {
        fresh: NodeId(0xabcd),
        pod: Some(PodUid::from("pod-1")),
        bound_to_pod: true,
        owner: "vault/kubernetes-vault/main".to_owned(),
        now: Timestamp(1_700_000_000_000),
    }
}

fn snapshot_meta() -> SnapshotMeta {
    let last_membership = StoredMembership::new(Some(log_id(1)), membership());
    SnapshotMeta { last_log_id: Some(log_id(2)), last_membership }
}

/// Writes one record of each kind.
async fn write_storage(store: &Store) -> Marker {
    marker::claim(store, claimant()).await.unwrap();
    let marker = marker::join(store, CLUSTER, Epoch(2)).await.unwrap();

    let mut log = LogStore::new(store.clone());
    log.save_vote(&Vote::new(7, NodeId(0xabcd))).await.unwrap();
    log.blocking_append([blank(0)].into_iter().chain(entries())).await.unwrap();
    log.save_committed(Some(log_id(4))).await.unwrap();
    log.purge(log_id(0)).await.unwrap();
    SnapshotStore::new(store.clone()).put(&snapshot_meta(), &snapshot::encode(&ledger()).unwrap()).await.unwrap();

    let mut voter = Batch::default();
    voter.put(Family::Meta, b"voter", Vec::new());
    store.commit(voter).await.unwrap();
    marker
}

#[tokio::test]
async fn stored_records_keep_their_format() {
    let store = Store::inline(MemEngine::new());
    let marker = seeded(1, write_storage(&store)).await;
    let mut formats = Formats::default();
    let mut names = BTreeSet::new();
    for family in Family::ALL {
        for (key, value) in store.scan(family, keys::all(), usize::MAX).unwrap() {
            let name = format!("{}/{}", family.name(), hex(&key));
            formats.check(&name, &value);
            names.insert(name);
        }
    }
    formats.finish();

    let old = Store::inline(MemEngine::new());
    let mut batch = Batch::default();
    for (name, value) in released() {
        let Some((family, key)) = name.split_once('/') else { continue };
        let Some(family) = Family::ALL.into_iter().find(|one| one.name() == family) else { continue };
        assert!(names.contains(name), "no record is written any more for {name}\n{ADVICE}");
        batch.put(family, unhex(key), value);
    }

    old.commit(batch).await.unwrap();
    assert_eq!(marker::claim(&old, claimant()).await.unwrap(), marker);
    assert!(was_voter(&old).unwrap());

    let mut log = LogStore::new(old.clone());
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(7, NodeId(0xabcd))));
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(4)));
    assert_eq!(log.get_log_state().await.unwrap().last_purged_log_id, Some(log_id(0)));
    assert_eq!(log.try_get_log_entries(1..).await.unwrap(), entries());

    let (_, applied) = Machine::load(old).unwrap();
    applied.read(|applied| {
        assert_eq!(applied.ledger, ledger());
        assert_eq!((applied.log_id, &applied.membership), (Some(log_id(2)), &snapshot_meta().last_membership));
    });
}

#[tokio::test]
async fn records_of_format_2_keep_their_format() {
    let (store, mut ledger, upgrade) = (Store::inline(MemEngine::new()), ledger(), Command::Upgrade(Format::V2));
    seeded(1, write_storage(&store)).await;
    ledger.apply(&upgrade, Term(3));
    ledger.apply(&claim(12, "a", Proposer { term: Term(4), boot: BootId(1) }, Timestamp(3_000)), Term(4));

    let (mut log, entry) =
        (LogStore::new(store.clone()), Entry { log_id: log_id(6), payload: EntryPayload::Normal(upgrade) });
    seeded(1, log.blocking_append([entry.clone()])).await.unwrap();

    let mut formats = Formats::default();
    formats.check("format2.marker", &store.get(Family::Meta, keys::MARKER).unwrap().unwrap());
    formats.check("format2.upgrade", &store.get(Family::Log, &keys::log(6)).unwrap().unwrap());
    formats.check("format2.snapshot", &snapshot::encode(&ledger).unwrap());
    formats.finish();
    assert_eq!(log.try_get_log_entries(6..).await.unwrap(), [entry]);
    assert_eq!(snapshot::decode(&snapshot_meta(), &released()["format2.snapshot"]).unwrap().ledger, ledger);
}

fn requests() -> Vec<(&'static str, Request)> {
    let address = Address { cluster: CLUSTER, epoch: Epoch(2), source: NodeId(1), target: NodeId(2) };
    let vote = Vote::new(7, NodeId(1));
    let raft = |request| Request::Raft(address, request);
    let member_request = |request| Request::Member(address, request);
    let asked = || format::VoteRequest::from(VoteRequest::new(vote, Some(log_id(9))));

    let append = AppendEntriesRequest {
        vote: Vote::new_committed(7, NodeId(1)),
        prev_log_id: Some(log_id(0)),
        entries: entries(),
        leader_commit: Some(log_id(1)),
    };

    let from = Listed { uid: "pod-1".into(), name: "kubernetes-vault-1".into(), address: [10, 0, 0, 1].into() };
    vec![
        ("request.append", raft(RaftRequest::Append(append.into()))),
        ("request.vote", raft(RaftRequest::Vote(format::VoteRequest { is_handover: true, ..asked() }))),
        ("request.pre_vote", raft(RaftRequest::PreVote(asked()))),
        (
            "request.snapshot",
            raft(RaftRequest::Snapshot { vote: vote.into(), meta: (&snapshot_meta()).into(), bytes: 300 }),
        ),
        (
            "request.transfer",
            raft(RaftRequest::Transfer(TransferLeaderRequest::new(vote, NodeId(2), Some(log_id(9))).into())),
        ),
        ("request.present", member_request(MemberRequest::Present(member(2)))),
        (
            "request.forward",
            member_request(MemberRequest::Forward(outcome(1, "a", Verdict::Refused, false, Timestamp(5)))),
        ),
        ("request.leave", member_request(MemberRequest::Leave)),
        ("request.stops", member_request(MemberRequest::Stops)),
        ("request.probe", Request::Probe(Probe { from, node: NodeId(1), boot: BootId(0x99) })),
    ]
}

fn responses() -> Vec<(&'static str, Response)> {
    let vote = Vote::new(8, NodeId(3));
    let raft = |response| Response::Raft(Box::new(response));
    let appended = |response| raft(RaftResponse::Append(response));
    let member_response = Response::Member;
    let refused = |refused| Response::Member(MemberResponse::Applied(Reply::Refused(refused)));
    let (cluster, epoch) = (CLUSTER, Epoch(2));

    let answer = |node_state, list| {
        let at = |index| LogId { term: Term(7), index };
        Response::Probe(Answer {
            uid: "pod-2".into(),
            node: NodeId(2),
            boot: BootId(0x77),
            bound_to_pod: true,
            node_state,
            list,
            held: false,
            log: Some(LogState { last: at(9), configuration: at(5) }),
        })
    };

    vec![
        ("response.append.success", appended(AppendResponse::Success)),
        ("response.append.partial", appended(AppendResponse::PartialSuccess(Some(from_log_id(log_id(4)))))),
        ("response.append.conflict", appended(AppendResponse::Conflict)),
        ("response.append.higher_vote", appended(AppendResponse::HigherVote(vote.into()))),
        (
            "response.vote",
            raft(RaftResponse::Vote(VoteResponse { vote, vote_granted: true, last_log_id: Some(log_id(9)) }.into())),
        ),
        ("response.snapshot", raft(RaftResponse::Snapshot(vote.into()))),
        ("response.transfer.ok", raft(RaftResponse::Transfer(Ok(())))),
        ("response.transfer.error", raft(RaftResponse::Transfer(Err("it is about to stop".to_owned())))),
        ("response.done", member_response(MemberResponse::Done)),
        ("response.applied", member_response(MemberResponse::Applied(Reply::Done))),
        ("response.refused.fenced", refused(Refused::Fenced)),
        ("response.refused.closed", refused(Refused::Closed)),
        ("response.refused.busy", refused(Refused::Busy)),
        ("response.refused.not_open", refused(Refused::NotOpen)),
        ("response.refused.too_many_attempts", refused(Refused::TooManyAttempts)),
        ("response.refused.full", refused(Refused::Full)),
        ("response.not_leader", member_response(MemberResponse::NotLeader(Some((NodeId(3), [10, 0, 0, 3].into()))))),
        ("response.later", member_response(MemberResponse::Later)),
        ("response.probe.uninitialised", answer(NodeState::Uninitialised, Some(vec!["pod-1".into(), "pod-2".into()]))),
        ("response.probe.initialising", answer(NodeState::Initialising, None)),
        ("response.probe.remembers", answer(NodeState::Remembers { cluster, epoch, ever_voter: true }, None)),
        ("response.probe.member", answer(NodeState::Member { cluster, epoch, ever_voter: false, leader: true }, None)),
        ("response.not_member", Response::NotMember { cluster, committed: 9 }),
        ("response.misdirected", Response::Misdirected { node: NodeId(2), cluster: Some((cluster, epoch)) }),
        ("response.unable", Response::Unable("it took too long".to_owned())),
    ]
}

#[test]
fn messages_between_replicas_keep_their_format() {
    let mut formats = Formats::default();
    for (name, request) in requests() {
        formats.check_message(name, &request);
    }

    for (name, response) in responses() {
        formats.check_message(name, &response);
    }

    formats.finish();
}

#[test]
fn leader_of_a_handover_ends_the_vote_request() {
    let leader = Vote::new_committed(6, NodeId(3));
    let asked = VoteRequest {
        leadership_transfer_from: Some(leader),
        ..VoteRequest::new(Vote::new(7, NodeId(1)), Some(log_id(9)))
    };
    let address = Address { cluster: CLUSTER, epoch: Epoch(2), source: NodeId(1), target: NodeId(2) };

    let bytes = postcard::to_vec(&Request::Raft(address, RaftRequest::Vote(asked.clone().into()))).unwrap();
    assert_eq!(bytes, [released()["request.vote"].clone(), unhex("0106010301")].concat(), "{ADVICE}");

    let Ok(Request::Raft(_, RaftRequest::Vote(decoded))) = postcard::from_bytes(&bytes) else { panic!("no vote") };
    assert_eq!(VoteRequest::from(decoded), asked);
}

/// Commands of three leaders for a few instances, with many conflicts. The same on every machine.
fn thousand_commands(clock_error: impl Fn(Term) -> u64) -> Vec<(Command, Term)> {
    let mut state = 1_u64;
    let mut below = |limit: u64| {
        // Knuth's MMIX generator.
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % limit
    };

    let command = |step: u64| {
        let term = Term(1 + step / 300);
        // Some commands are committed after their leader's term.
        let by = Proposer { term: Term(term.0.saturating_sub(u64::from(below(8) == 0))), boot: BootId(term.0) };
        // Old entries expire after ten minutes.
        let at = Timestamp(step * 3_000 + below(2_000) + clock_error(by.term));
        let instance = u32::try_from(below(12) + step / 100).unwrap();

        let attempt = ["a", "b", "c"][usize::try_from(below(3)).unwrap()];
        let command = match below(5) {
            0 | 1 => claim(instance, attempt, by, at),
            2 | 3 => issued(instance, attempt, by, at),
            _ => outcome(instance, attempt, VERDICTS[usize::try_from(below(6)).unwrap()], below(4) == 0, at),
        };
        (command, term)
    };
    (0..1_000).map(command).collect()
}

// Replicas of two versions apply the same log during an update, and a restart applies old entries again.
#[test]
fn thousand_commands_give_the_released_ledger() {
    let mut ledger = Ledger::default();
    let replies: Vec<Reply> =
        thousand_commands(|_| 0).iter().map(|(command, term)| ledger.apply(command, *term)).collect();
    for reply in [Refused::Fenced, Refused::Closed, Refused::Busy, Refused::NotOpen].map(Reply::Refused) {
        assert!(replies.contains(&reply), "no {reply:?}");
    }

    assert!(replies.iter().filter(|reply| **reply == Reply::Done).count() > 200);
    assert!(ledger.tombstones() > 0 && ledger.open().count() > 0);

    let digest = crc32fast::hash(&postcard::to_vec(&(&ledger, &replies)).unwrap());
    assert_eq!(digest, 1_261_509_314, "{RULES_ADVICE}");
}

#[test]
fn thousand_commands_give_the_ledger_of_format_2() {
    let (mut ledger, mut digest) = (Ledger::default(), crc32fast::Hasher::new());
    ledger.apply(&Command::Upgrade(Format::V2), Term(1));

    for (command, term) in thousand_commands(|term| if term == Term(2) { 3_600_000 } else { 0 }) {
        let reply = ledger.apply(&command, term);
        digest.update(&postcard::to_vec(&(&ledger, ledger.rules, reply)).unwrap());
    }

    assert_eq!(digest.finalize(), 3_296_893_983, "{RULES_ADVICE}");
}
