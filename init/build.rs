//! Stops a build for another system at its start, and not minutes later with errors about sockets.

use std::env::var;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    if var("CARGO_CFG_TARGET_OS").is_ok_and(|system| system != "linux") {
        println!(
            "cargo::error=the init container and the tests need Linux: use a virtual machine, or build the images \
             with Docker and `make images`"
        );
    }
}
