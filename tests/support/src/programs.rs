//! Finds the programs under test, and makes the testbed's images of them.
//!
//! Must never happen: a search before a case needs the program. On kind, the suite runs without them.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use testbed::{Builder, Image, Testbed};

use crate::paths::{repository, target_directory};

pub const CONTROLLER_IMAGE: &str = "localhost/kubernetes-vault/controller";

/// `KV_CONTROLLER_BIN`, or the debug build.
pub fn controller() -> Result<PathBuf> {
    find("KV_CONTROLLER_BIN", "kubernetes-vault-controller")
}

/// `KV_CLIENT_BIN`, or the debug build.
pub fn client() -> Result<PathBuf> {
    find("KV_CLIENT_BIN", "kubernetes-vault")
}

/// `KV_INIT_BIN`, or the debug build.
pub fn init() -> Result<PathBuf> {
    find("KV_INIT_BIN", "kubernetes-vault-init")
}

/// `KV_SAMPLE_BIN`, or the debug build.
pub fn sample_app() -> Result<PathBuf> {
    find("KV_SAMPLE_BIN", "sample-app")
}

fn find(variable: &str, name: &str) -> Result<PathBuf> {
    if let Some(path) = std::env::var_os(variable) {
        let path = repository().join(path);
        ensure!(path.is_file(), "{variable} names {}, which is not a file", path.display());
        return Ok(path);
    }

    let path = target_directory().join("debug").join(name);
    ensure!(path.is_file(), "{} is missing: run scripts/programs", path.display());
    Ok(path)
}

/// An image of any version of the controller. The manifests call the program by its name.
pub fn controller_image(program: impl Into<PathBuf>) -> Image {
    Image::new(program).at("/app/kubernetes-vault").env("PATH", "/app")
}

/// A testbed whose nodes have the three images that `deploy/` names.
pub fn testbed_with_images() -> Result<Builder> {
    Ok(Testbed::builder()
        .image(CONTROLLER_IMAGE, controller_image(controller()?))
        .image("localhost/kubernetes-vault/init", Image::new(init()?))
        .image("localhost/kubernetes-vault/sample-app", Image::new(sample_app()?)))
}
