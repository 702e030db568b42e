//! A test case, and the check that each recording has one.

use std::collections::BTreeSet;
use std::future::Future;

use anyhow::{Context as _, Result, ensure};
use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use support::paths::repository;

use crate::helpers::vectors::{self, Section};
use crate::helpers::world::World;

type Run = Box<dyn FnOnce(&'static World) -> LocalBoxFuture<'static, Result<()>> + Send>;

/// A check, and the sections of the recordings that it covers.
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) covers: Vec<Section>,
    pub(crate) run: Run,
}

impl Case {
    pub(crate) fn new<F, Fut>(name: impl Into<String>, covers: Vec<Section>, run: F) -> Self
    where
        F: FnOnce(&'static World) -> Fut + Send + 'static,
        Fut: Future<Output = Result<()>> + 'static,
    {
        Self { name: name.into(), covers, run: Box::new(move |world| run(world).boxed_local()) }
    }

    pub(crate) fn of<F, Fut>(section: Section, run: F) -> Self
    where
        F: FnOnce(&'static World) -> Fut + Send + 'static,
        Fut: Future<Output = Result<()>> + 'static,
    {
        Self::new(format!("{}: {}", section.file, section.title), vec![section], run)
    }
}

/// Fails if a section of a recording has no case.
pub(crate) fn check_coverage(covered: &BTreeSet<(&str, &str)>) -> Result<()> {
    let directory = repository().join("tests/compat/vectors");
    for entry in std::fs::read_dir(&directory).with_context(|| format!("cannot read {}", directory.display()))? {
        let name = entry?.file_name();
        let is_known = vectors::FILES.iter().any(|(file, _)| name == **file);
        ensure!(is_known, "{} is in no list of tests/compat/helpers/vectors.rs", name.display());
    }

    let all = vectors::FILES.iter().flat_map(|(file, _)| vectors::sections(file));
    let left: Vec<_> = all.filter(|s| !covered.contains(&(s.file, s.title))).map(|s| (s.file, s.title)).collect();
    ensure!(left.is_empty(), "sections without a case: {left:#?}");
    Ok(())
}
