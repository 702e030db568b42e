//! `write-secrets`: copies the sidecar's files into Kubernetes Secrets. The chart kubernetes-vault-secrets runs it.
//!
//! `input.rs` finds the keys of a Secret, `secret.rs` decides what to write, and `task.rs` does that through `api.rs`.
//!
//! Must never happen: a Secret that is empty or has only some of its keys, or a value in a log or an Event.

mod api;
mod input;
mod secret;
mod status;
mod task;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use references::line::REFERENCES_MAX;
use references::pod::SECRETS_TO_WRITE;
use references::summary::{Since, Written};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use tokio::net::unix::pipe::Receiver;
use tokio::signal::unix::Signal;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use self::input::Input;
use self::secret::{Definition, Secret};
pub(crate) use self::status::{Status, problem};
use self::task::Outcome;
use crate::exit::{Cause, ExitError};
use crate::files::directory::Directory;
use crate::secrets::write_files::{Errors, read_new_generation, unpack};
use crate::variables::{self, invalid};

/// Each has a connection to the API server.
const SECRETS_MAX: usize = REFERENCES_MAX;

struct Slot {
    input: watch::Sender<Arc<Input>>,
    /// It is `None` until the task has seen the latest input.
    result: Option<Result<Since, String>>,
}

/// Runs until SIGTERM. `path` is the sidecar's volume.
pub(crate) async fn run(path: &Path, mut sigterm: Signal) -> Result<(), ExitError> {
    let volume = Directory::open_as("SECRETS_PATH", path)?;
    let unreadable = |e: io::Error| ExitError::new(Cause::Volume, format!("Cannot follow {}: {e}.", path.display()));
    let changes = watch_volume(path).map_err(unreadable)?;

    let (sender, mut outcomes) = mpsc::channel(SECRETS_MAX);
    let mut tasks = JoinSet::new();
    let mut slots = BTreeMap::new();
    for (name, definition) in definitions()? {
        let (input, inputs) = watch::channel(Arc::new(Input::Unread));
        let secret = Secret::new(name.clone(), definition);
        tasks.spawn(Box::pin(task::run(secret, inputs, sender.clone())));
        slots.insert(name, Slot { input, result: None });
    }

    let mut generation = String::new();
    let mut published = None;
    loop {
        if let Some((name, files)) = read_new_generation(volume.fd(), &generation).map_err(unreadable)? {
            let files = unpack(&files).map_err(unreadable)?;
            let errors = Errors::read(&files).ok_or_else(|| {
                invalid("The sidecar does not prepare its files for Secrets. Upgrade the chart kubernetes-vault.")
            })?;

            slots.iter_mut().for_each(|(name, slot)| slot.set_input(Input::of(name, &files, &errors)));
            generation = name;
        }

        let secrets = slots.iter().map(|(name, slot)| slot.describe(name)).collect();
        let status = Status { generation: generation.clone(), secrets };
        if published.as_ref() != Some(&status) {
            published.insert(status).write(&volume)?;
        }

        tokio::select! {
            _ = sigterm.recv() => return Ok(()),
            Some(_) = tasks.join_next() => return Err(ExitError::panicked()),
            changed = next_change(&changes) => changed.map_err(unreadable)?,
            Some(Outcome { name, input, result }) = outcomes.recv() => {
                if let Some(slot) = slots.get_mut(&name).filter(|slot| Arc::ptr_eq(&slot.input.borrow(), &input)) {
                    slot.result = Some(result);
                }
            }
        }
    }
}

impl Slot {
    fn set_input(&mut self, input: Input) {
        if **self.input.borrow() != input {
            self.input.send_replace(Arc::new(input));
            self.result = None;
        }
    }

    fn describe(&self, name: &str) -> Written {
        let failure = self.result.as_ref().and_then(|result| result.as_ref().err());

        Written {
            name: name.to_owned(),
            sources: Vec::new(),
            current: self.result.clone().and_then(Result::ok),
            // The Event has the remedy.
            failure: failure
                .and_then(|text| text.split(". ").next())
                .map(|cause| cause.trim_end_matches('.').to_owned()),
        }
    }
}

fn definitions() -> Result<BTreeMap<String, Definition>, ExitError> {
    let all: BTreeMap<String, Definition> = serde_json::from_str(&variables::get(SECRETS_TO_WRITE).unwrap_or_default())
        .map_err(|e| {
            invalid(format!("Invalid {SECRETS_TO_WRITE}: {e}. The chart kubernetes-vault-secrets sets it."))
        })?;

    if all.len() > SECRETS_MAX {
        return Err(invalid(format!("{SECRETS_TO_WRITE} has more than {SECRETS_MAX} Secrets.")));
    }
    Ok(all)
}

/// The sidecar renames a link in this directory when it has new files.
fn watch_volume(path: &Path) -> io::Result<Receiver> {
    let changes = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
    inotify::add_watch(&changes, path, WatchFlags::MOVED_TO)?;

    // The events are read like the bytes of a pipe.
    Receiver::from_owned_fd_unchecked(changes)
}

/// It may also return without a change.
async fn next_change(changes: &Receiver) -> io::Result<()> {
    changes.readable().await?;

    match changes.try_read(&mut [0; 4096]) {
        Err(e) if e.kind() != io::ErrorKind::WouldBlock => Err(e),
        _ => Ok(()),
    }
}
