//! The chart's controller. The suite `e2e` has most cases of this subject.

pub(crate) mod vault_faults;
