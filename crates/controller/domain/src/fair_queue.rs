//! A queue that serves its groups in turn: each round takes one key of every group, however many a group has.
//!
//! Within a group, first in, first out. The queue has no size limit: the caller adds each key once.

use std::collections::BTreeMap;

/// Identifies a key in its group, to remove it.
pub type EntryId = u64;

/// Each operation takes logarithmic time.
#[derive(Clone, Debug)]
pub struct FairQueue<G, K> {
    groups: BTreeMap<G, Group<K>>,
    turns: BTreeMap<u64, G>,
    count: u64,
    len: usize,
}

#[derive(Clone, Debug)]
struct Group<K> {
    turn: u64,
    keys: BTreeMap<EntryId, K>,
}

impl<G, K> Default for FairQueue<G, K> {
    fn default() -> Self {
        Self { groups: BTreeMap::new(), turns: BTreeMap::new(), count: 0, len: 0 }
    }
}

impl<G: Ord + Clone, K> FairQueue<G, K> {
    /// Adds `key` at the end of `group`. A group that was empty gets its turn after all other groups.
    pub fn push(&mut self, group: &G, key: K) -> EntryId {
        self.count += 1;
        let id = self.count;
        match self.groups.get_mut(group) {
            Some(waiting) => {
                waiting.keys.insert(id, key);
            }
            None => {
                self.turns.insert(id, group.clone());
                self.groups.insert(group.clone(), Group { turn: id, keys: BTreeMap::from([(id, key)]) });
            }
        }

        self.len += 1;
        id
    }

    /// Removes the key whose turn it is.
    pub fn pop(&mut self) -> Option<K> {
        let (_, group) = self.turns.pop_first()?;
        let waiting = self.groups.get_mut(&group)?;
        let (_, key) = waiting.keys.pop_first()?;
        self.len -= 1;

        if waiting.keys.is_empty() {
            self.groups.remove(&group);
        } else {
            self.count += 1;
            waiting.turn = self.count;
            self.turns.insert(self.count, group);
        }

        Some(key)
    }

    /// Removes a key, if it is still there. The other keys keep their order and turns.
    pub fn remove(&mut self, group: &G, id: EntryId) -> Option<K> {
        let waiting = self.groups.get_mut(group)?;
        let key = waiting.keys.remove(&id)?;
        self.len -= 1;

        if waiting.keys.is_empty() {
            self.turns.remove(&waiting.turn);
            self.groups.remove(group);
        }

        Some(key)
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeSet, VecDeque};

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_large_group_does_not_delay_a_small_one() {
        let mut queue = FairQueue::default();
        for n in 0..10_000 {
            queue.push(&"many", n);
        }

        for n in 0..10 {
            assert_eq!(queue.pop(), Some(n));
        }

        queue.push(&"few", 77_777);
        assert!((0..2).any(|_| queue.pop() == Some(77_777)), "it waited for more than one round");
    }

    #[test]
    fn groups_take_turns() {
        let mut queue = FairQueue::default();
        for (group, key) in [("a", 1), ("a", 2), ("a", 3), ("b", 11), ("b", 12), ("c", 21)] {
            queue.push(&group, key);
        }
        let out: Vec<i32> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(out, [1, 11, 21, 2, 12, 3]);
    }

    #[derive(Clone, Debug)]
    enum Step {
        Push(u8),
        Pop,
        /// The nth key that is still in the queue.
        Remove(usize),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![3 => (0u8..5).prop_map(Step::Push), 2 => Just(Step::Pop), 1 => (0usize..50).prop_map(Step::Remove)]
    }

    proptest! {
        // The model is one list per group. No key is lost or returned twice, a group keeps its order, and between two
        // turns of a group each other group has one turn at most.
        #[test]
        fn queue_is_fair_ordered_and_loses_no_key(
            steps in proptest::collection::vec(step(), 1..400),
        ) {
            let mut queue = FairQueue::default();
            let mut model: BTreeMap<u8, VecDeque<(u32, EntryId)>> = BTreeMap::new();
            // For each group, the groups served since its last turn.
            let mut passed: BTreeMap<u8, BTreeSet<u8>> = BTreeMap::new();
            let mut key = 0u32;
            for step in steps {
                match step {
                    Step::Push(group) => {
                        key += 1;
                        let id = queue.push(&group, (group, key));
                        passed.entry(group).or_default();
                        model.entry(group).or_default().push_back((key, id));
                    }
                    Step::Pop => {
                        let Some((group, key)) = queue.pop() else {
                            prop_assert!(model.is_empty());
                            continue;
                        };
                        let keys = model.get_mut(&group).unwrap();
                        prop_assert_eq!(keys.pop_front().map(|(key, _)| key), Some(key), "out of order");
                        passed.remove(&group);
                        for (waits, before) in &mut passed {
                            prop_assert!(before.insert(group), "{} was passed over by {} twice", waits, group);
                        }
                        if keys.is_empty() {
                            model.remove(&group);
                        } else {
                            passed.insert(group, BTreeSet::new());
                        }
                    }
                    Step::Remove(rank) => {
                        let all: Vec<(u8, (u32, EntryId))> =
                            model.iter().flat_map(|(group, keys)| keys.iter().map(|at| (*group, *at))).collect();
                        let Some((group, (key, id))) = all.get(rank).copied() else { continue };
                        prop_assert_eq!(queue.remove(&group, id), Some((group, key)));
                        prop_assert_eq!(queue.remove(&group, id), None);
                        let keys = model.get_mut(&group).unwrap();
                        keys.retain(|(other, _)| *other != key);
                        if keys.is_empty() {
                            model.remove(&group);
                            passed.remove(&group);
                        }
                    }
                }
                prop_assert_eq!(queue.len(), model.values().map(VecDeque::len).sum::<usize>());
                prop_assert_eq!(queue.is_empty(), model.is_empty());
            }
        }
    }
}
