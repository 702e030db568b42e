//! Lets one push in at a time, and none after one was accepted.
//!
//! The state is independent of connections: a sender that disconnects does not change it.

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Waiting,
    Busy {
        /// TIMEOUT has passed: the reason to exit if this push fails.
        closing: Option<String>,
    },
    Done {
        attempt: Option<String>,
    },
    /// The process exits with an error that no push can fix.
    Ending {
        why: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The push may be processed; the caller has to call [`PushSlot::release`].
    Admitted,
    Busy,
    DoneEarlier {
        attempt: Option<String>,
    },
    Ending {
        why: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PushResult {
    /// The credentials are written.
    Accepted { attempt: Option<String> },
    /// The push was refused; another one may succeed.
    Refused,
    /// No push can succeed.
    Fatal { why: String },
}

#[derive(Debug, Default)]
pub(crate) struct PushSlot(State);

impl PushSlot {
    pub(crate) fn acquire(&mut self) -> Admission {
        match &self.0 {
            State::Waiting => {
                self.0 = State::Busy { closing: None };
                Admission::Admitted
            }
            State::Busy { .. } => Admission::Busy,
            State::Done { attempt } => Admission::DoneEarlier { attempt: attempt.clone() },
            State::Ending { why } => Admission::Ending { why: why.clone() },
        }
    }

    pub(crate) fn is_busy(&self) -> bool {
        matches!(self.0, State::Busy { .. })
    }

    pub(crate) fn release(&mut self, result: PushResult) {
        debug_assert!(matches!(self.0, State::Busy { .. }), "only an admitted push can release the slot");

        self.0 = match (result, std::mem::take(&mut self.0)) {
            (PushResult::Accepted { attempt }, _) => State::Done { attempt },
            (PushResult::Fatal { why }, _) | (PushResult::Refused, State::Busy { closing: Some(why) }) => {
                State::Ending { why }
            }
            (PushResult::Refused, _) => State::Waiting,
        };
    }

    /// TIMEOUT has passed: accepts no further push. Returns false while a push is being processed.
    pub(crate) fn close(&mut self, why: &str) -> bool {
        match &mut self.0 {
            State::Waiting => self.0 = State::Ending { why: why.to_owned() },
            State::Busy { closing } => {
                *closing = Some(why.to_owned());
                return false;
            }
            State::Done { .. } | State::Ending { .. } => {}
        }

        true
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Step {
        Acquire,
        Release(PushResult),
        Close,
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            4 => Just(Step::Acquire),
            1 => proptest::option::of("[a-c]").prop_map(|attempt| Step::Release(PushResult::Accepted { attempt })),
            3 => Just(Step::Release(PushResult::Refused)),
            1 => Just(Step::Release(PushResult::Fatal { why: "w".into() })),
            1 => Just(Step::Close),
        ]
    }

    #[test]
    fn no_push_is_accepted_after_the_timeout() {
        let mut slot = PushSlot::default();
        assert_eq!(slot.acquire(), Admission::Admitted);
        assert!(!slot.close("time"));
        slot.release(PushResult::Refused);
        assert_eq!(slot.acquire(), Admission::Ending { why: "time".into() });
    }

    proptest! {
        /// An init container accepts at most one push, and none after its timeout.
        #[test]
        fn one_push_at_a_time_and_one_in_total(steps in proptest::collection::vec(step(), 0..60)) {
            let mut slot = PushSlot::default();
            let mut busy = false;
            let mut accepted = None;
            let mut closed = false;
            let mut late = false;
            for step in steps {
                match step {
                    Step::Acquire => match slot.acquire() {
                        Admission::Admitted => {
                            prop_assert!(!busy && accepted.is_none() && !closed && !late);
                            busy = true;
                        }
                        Admission::Busy => prop_assert!(busy),
                        Admission::DoneEarlier { attempt } => prop_assert_eq!(Some(attempt), accepted.clone()),
                        Admission::Ending { .. } => prop_assert!(closed),
                    },
                    Step::Release(result) if busy => {
                        busy = false;
                        match &result {
                            PushResult::Accepted { attempt } => accepted = Some(attempt.clone()),
                            PushResult::Fatal { .. } => closed = true,
                            PushResult::Refused => closed = late,
                        }
                        slot.release(result);
                    }
                    Step::Release(_) => {}
                    Step::Close => {
                        let shut = slot.close("time");
                        prop_assert_eq!(shut, !busy);
                        closed |= shut && accepted.is_none();
                        late = true;
                    }
                }
            }
        }
    }
}
