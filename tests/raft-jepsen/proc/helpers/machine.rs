//! Faults of a replica's machine: a slow disk, and a wall clock that jumps. `machine.c` injects them.

use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::cluster::Cluster;
use support::installation::controller::{self, NAME};
use support::paths::repository;

/// On the node, and in the replicas.
const DIRECTORY: &str = "/faults";

#[derive(Clone, Copy)]
pub(crate) enum Fault {
    None,
    SyncDelay { ms: i64 },
    ClockAhead { seconds: i64 },
}

/// The StatefulSet, with replicas that obey [`set`].
pub(crate) fn stateful_set(cluster: &Cluster) -> Result<Value> {
    let library = folder(cluster)?.join("machine.so");
    if !library.exists() {
        std::fs::create_dir_all(folder(cluster)?)?;
        let source = repository().join("tests/raft-jepsen/proc/helpers/machine.c");
        let compiled = Command::new("cc")
            .args(["-std=gnu2x", "-O2", "-shared", "-fPIC"])
            .arg(&source)
            .args(["-ldl", "-o"])
            .arg(library)
            .status()?;
        ensure!(compiled.success(), "cannot compile {}", source.display());
    }

    (0..5).try_for_each(|n| set(cluster, &format!("{NAME}-{n}"), Fault::None))?;
    let mut object = controller::stateful_set()?;
    for (list, item) in [
        ("volumes", json!({"name": "faults", "hostPath": {"path": DIRECTORY}})),
        ("containers/0/volumeMounts", json!({"name": "faults", "mountPath": DIRECTORY})),
        ("containers/0/env", json!({"name": "LD_PRELOAD", "value": format!("{DIRECTORY}/machine.so")})),
        ("containers/0/env", json!({"name": "FAULTS", "value": format!("{DIRECTORY}/$(POD_NAME)")})),
    ] {
        object
            .pointer_mut(&format!("/spec/template/spec/{list}"))
            .and_then(Value::as_array_mut)
            .context(list)?
            .push(item);
    }

    Ok(object)
}

pub(crate) fn set(cluster: &Cluster, pod: &str, fault: Fault) -> Result<()> {
    let numbers = match fault {
        Fault::None => [0, 0],
        Fault::SyncDelay { ms } => [ms, 0],
        Fault::ClockAhead { seconds } => [0, seconds],
    };

    // In place, because the replica has mapped the file.
    let mut file = File::options().write(true).create(true).truncate(false).open(folder(cluster)?.join(pod))?;
    Ok(file.write_all(numbers.map(i64::to_ne_bytes).as_flattened())?)
}

fn folder(cluster: &Cluster) -> Result<PathBuf> {
    cluster.bed()?.nodes().first().context("no node")?.host_path(DIRECTORY)
}
