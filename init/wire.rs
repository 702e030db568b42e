//! The protocol between the controller and the init container, under its released name. Users' programs depend on
//! this package for it.

pub use protocol::*;
