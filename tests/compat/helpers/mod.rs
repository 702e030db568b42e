//! What the cases of this suite share. There are no cases here.

pub(crate) mod case;
pub(crate) mod controller;
pub(crate) mod go_controller;
pub(crate) mod go_init;
pub(crate) mod pod;
pub(crate) mod simulated_pod;
pub(crate) mod tls;
pub(crate) mod vectors;
pub(crate) mod world;
