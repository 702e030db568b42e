//! What the parts share: pods, faults and checks. There are no cases here.

pub(crate) mod applications;
pub(crate) mod logs;
pub(crate) mod machine;
pub(crate) mod nemesis;
pub(crate) mod oracle;
pub(crate) mod pods;
