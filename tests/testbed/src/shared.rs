//! Servers that the cases of a test suite share. They start with the first case and stop after the last one.

use std::sync::OnceLock;

use anyhow::{Result, anyhow};
use futures::future::LocalBoxFuture;
use parking_lot::RwLock;
use tokio::runtime::Runtime;

use crate::Testbed;

pub struct Shared<W> {
    start: fn() -> LocalBoxFuture<'static, Result<W>>,
    started: OnceLock<Result<(Runtime, W), String>>,
    disturbance: RwLock<()>,
}

impl<W> Shared<W> {
    pub fn new(start: fn() -> LocalBoxFuture<'static, Result<W>>) -> Self {
        Self { start, started: OnceLock::new(), disturbance: RwLock::new(()) }
    }

    /// Runs a case in parallel with others, or alone if it disturbs them.
    ///
    /// # Errors
    /// The error of the case, or of the start.
    pub fn run<'a>(&'a self, case: impl FnOnce(&'a W) -> LocalBoxFuture<'a, Result<()>>, alone: bool) -> Result<()> {
        let started = self.started.get_or_init(|| self.begin().map_err(|error| format!("{error:#}")));
        let (runtime, world) = started.as_ref().map_err(|error| anyhow!("the servers did not start: {error}"))?;
        let (_beside, _sole);
        if alone {
            _sole = self.disturbance.write();
        } else {
            _beside = self.disturbance.read();
        }
        runtime.block_on(case(world))
    }

    fn begin(&self) -> Result<(Runtime, W)> {
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        let world = runtime.block_on((self.start)())?;
        Ok((runtime, world))
    }

    /// Stops the servers if they were started.
    pub fn stop(&self, bed: impl FnOnce(&W) -> &Testbed) {
        if let Some(Ok((runtime, world))) = self.started.get() {
            runtime.block_on(bed(world).stop());
        }
    }
}
