//! Groups proposals: those that arrive while others are being committed follow together.
//!
//! Each group costs one sync on every replica and one message to every follower. A proposal does not wait if no other
//! is being committed. It is dropped if its caller has given up. A lost majority does not keep later callers from an
//! answer.

use std::mem;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use openraft::Raft;
use openraft::errors::{ClientWriteError, Fatal};
use openraft::raft::WriteOption;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout};

use super::storage::state_machine::Machine;
use super::types::TypeConfig;
use domain::ledger::{Command, Reply};

/// A majority commits in a few milliseconds. After this time the next group is sent without waiting: openraft reports a
/// lost leadership only in the answer to a proposal.
const COMMIT_LIMIT: Duration = Duration::from_millis(25);

/// This many proposals at once are a burst: more will follow, and each delivery waits for others anyway.
const BURST: usize = 4;

/// A group of this size shares its sync and message well enough.
const FULL_GROUP: usize = 64;

/// In a burst, proposals are collected for this many times the duration of the last commit. So Raft uses a third of the
/// time, and deliveries have the rest.
const GATHER_TIMES: u32 = 2;

/// Why a command was not committed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProposeError {
    #[error("Raft has stopped")]
    Stopped,
    #[error("this replica is not the leader")]
    NotLeader,
    #[error("the leader changed, so the command may or may not be committed")]
    Discarded,
    #[error(transparent)]
    Rejected(Box<ClientWriteError<TypeConfig>>),
    #[error(transparent)]
    Fatal(Box<Fatal<TypeConfig>>),
}

type Answer = Result<Reply, ProposeError>;

pub(super) struct Proposal {
    command: Command,
    answer: oneshot::Sender<Answer>,
}

pub(super) struct Proposals {
    /// `None` once Raft stops.
    waiting: Mutex<Option<Vec<Proposal>>>,
    wake: Notify,
}

impl Proposals {
    pub(super) fn new() -> Self {
        Self { waiting: Mutex::new(Some(Vec::new())), wake: Notify::new() }
    }

    /// Has `command` committed. Returns the reply once the command is applied on this node.
    pub(super) async fn propose(&self, command: Command) -> Answer {
        let (answer, answered) = oneshot::channel();
        match self.waiting.lock().as_mut() {
            Some(waiting) => waiting.push(Proposal { command, answer }),
            None => return Err(ProposeError::Stopped),
        }

        self.wake.notify_one();
        answered.await.unwrap_or(Err(ProposeError::Stopped))
    }

    /// Passes groups of proposals to `commit`, which answers them.
    pub(super) async fn run<F: Future<Output = ()>>(&self, commit: impl Fn(Vec<Proposal>) -> F) -> ! {
        let mut under_way = FuturesUnordered::new();
        loop {
            let group = tokio::select! {
                group = self.next_group() => group,
                Some(()) = under_way.next() => continue,
            };
            let (burst, since) = (group.len() >= BURST, Instant::now());
            under_way.push(commit(group));

            let in_time = timeout(COMMIT_LIMIT, async { while under_way.next().await.is_some() {} }).await.is_ok();
            if burst && in_time {
                let _ = timeout(since.elapsed() * GATHER_TIMES, self.wait_for_full_group()).await;
            }
        }
    }

    async fn wait_for_full_group(&self) {
        while self.waiting.lock().as_ref().is_some_and(|waiting| waiting.len() < FULL_GROUP) {
            self.wake.notified().await;
        }
    }

    /// Waits for at least one proposal whose caller still waits.
    async fn next_group(&self) -> Vec<Proposal> {
        loop {
            let mut group = self.waiting.lock().as_mut().map_or_default(mem::take);
            group.retain(|proposal| !proposal.answer.is_closed());
            if !group.is_empty() {
                return group;
            }
            self.wake.notified().await;
        }
    }

    /// Rejects all waiting and later proposals.
    pub(super) fn close(&self) {
        *self.waiting.lock() = None;
    }
}

/// Has `raft` append and send the proposals at once, as one entry each, in this order.
pub(super) async fn commit(raft: &Raft<TypeConfig, Machine>, group: Vec<Proposal>) {
    let (commands, answers): (Vec<_>, Vec<_>) =
        group.into_iter().map(|proposal| (proposal.command, proposal.answer)).unzip();
    let fatal = |fatal| ProposeError::Fatal(Box::new(fatal));
    let mut committed = match raft.client_write_many(commands, WriteOption::default()).await.map_err(fatal) {
        Ok(committed) => committed,
        Err(error) => return answers.into_iter().for_each(|answer| send(answer, Err(error.clone()))),
    };

    for answer in answers {
        let Some(result) = committed.next().await else { return };
        let result = match result {
            Ok(Ok(written)) => Ok(written.response),
            Ok(Err(ClientWriteError::ForwardToLeader(_))) => Err(ProposeError::NotLeader),
            Ok(Err(ClientWriteError::LogEntryDiscarded(_))) => Err(ProposeError::Discarded),
            Ok(Err(error)) => Err(ProposeError::Rejected(Box::new(error))),
            Err(error) => Err(fatal(error)),
        };
        send(answer, result);
    }
}

/// The caller may have stopped waiting.
fn send(sender: oneshot::Sender<Answer>, answer: Answer) {
    let _ = sender.send(answer);
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::pending;

    use futures::future::join_all;

    use super::*;
    use domain::ids::{InstanceKey, Timestamp};
    use domain::ledger::Outcome;

    const COMMITS_IN: Duration = Duration::from_millis(4);

    fn command(n: u32) -> Command {
        let key = InstanceKey { pod: "p".into(), container: "c".into(), container_id: "i".into(), generation: n };
        Command::Outcome(Outcome { key, verdicts: Vec::new(), close: false, at: Timestamp(0) })
    }

    /// The time and size of each group.
    type Groups = RefCell<Vec<(Duration, usize)>>;

    /// Commits each group in [`COMMITS_IN`] while `work` runs.
    async fn with_raft<T>(proposals: &Proposals, groups: &Groups, work: impl Future<Output = T>) -> T {
        let begun = Instant::now();
        let committing = proposals.run(|group| async move {
            groups.borrow_mut().push((begun.elapsed(), group.len()));
            tokio::time::sleep(COMMITS_IN).await;
            group.into_iter().for_each(|proposal| send(proposal.answer, Ok(Reply::Done)));
        });

        tokio::select! {
            never = committing => never,
            done = work => done,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn single_proposals_do_not_wait() {
        let (proposals, groups) = (Proposals::new(), Groups::default());
        with_raft(&proposals, &groups, async {
            for n in 0..3 {
                assert_eq!(proposals.propose(command(n)).await, Ok(Reply::Done));
            }
        })
        .await;
        assert_eq!(*groups.borrow(), [(Duration::ZERO, 1), (COMMITS_IN, 1), (2 * COMMITS_IN, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn proposals_in_a_burst_are_grouped() {
        let (proposals, groups) = (Proposals::new(), Groups::default());
        let one = |n: u32| {
            let proposals = &proposals;
            async move {
                tokio::time::sleep(Duration::from_millis(n.into())).await;
                proposals.propose(command(n)).await
            }
        };

        let burst = join_all((0..10).map(|n| one(if n < 5 { 0 } else { n })));
        let answers = with_raft(&proposals, &groups, burst).await;
        assert!(answers.iter().all(|answer| *answer == Ok(Reply::Done)));
        assert_eq!(*groups.borrow(), [(Duration::ZERO, 5), (COMMITS_IN * (1 + GATHER_TIMES), 5)]);
    }

    #[tokio::test(start_paused = true)]
    async fn full_group_is_committed_at_once() {
        let (proposals, groups) = (Proposals::new(), Groups::default());
        let twice = || async {
            assert!(proposals.propose(command(0)).await.is_ok());
            proposals.propose(command(1)).await
        };
        with_raft(&proposals, &groups, join_all((0..FULL_GROUP).map(|_| twice()))).await;
        assert_eq!(*groups.borrow(), [(Duration::ZERO, FULL_GROUP), (COMMITS_IN, FULL_GROUP)]);
    }

    #[tokio::test(start_paused = true)]
    async fn stuck_commit_does_not_block_the_next_group() {
        let (proposals, groups) = (Proposals::new(), Groups::default());
        let begun = Instant::now();
        let committing = proposals.run(|group| {
            groups.borrow_mut().push((begun.elapsed(), group.len()));
            async move {
                pending::<()>().await;
                drop(group);
            }
        });

        let later = async {
            tokio::time::sleep(Duration::from_millis(1)).await;
            proposals.propose(command(1)).await
        };

        tokio::select! {
            never = committing => never,
            _ = async { tokio::join!(proposals.propose(command(0)), later) } => {}
            () = tokio::time::sleep(2 * COMMIT_LIMIT) => {}
        }

        assert_eq!(*groups.borrow(), [(Duration::ZERO, 1), (COMMIT_LIMIT, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_and_late_proposals_are_not_committed() {
        let (proposals, groups) = (Proposals::new(), Groups::default());
        let gave_up = timeout(Duration::from_millis(1), proposals.propose(command(0)));
        assert!(gave_up.await.is_err(), "no task commits it");

        with_raft(&proposals, &groups, proposals.propose(command(1))).await.unwrap();
        assert_eq!(*groups.borrow(), [(Duration::ZERO, 1)]);

        let (waits, ()) = tokio::join!(proposals.propose(command(2)), async { proposals.close() });
        assert_eq!(waits, Err(ProposeError::Stopped));
        assert_eq!(proposals.propose(command(3)).await, Err(ProposeError::Stopped));
    }
}
