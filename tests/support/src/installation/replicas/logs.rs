//! The replicas' logs of all their starts, also of deleted pods.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use k8s_openapi::jiff::Timestamp;

use super::Replicas;
use crate::installation::cluster::{LIMIT, eventually};
use crate::installation::controller::NAME;

/// A log line `delivered`.
pub struct Delivery {
    pub at: Timestamp,
    pub uid: String,
    pub file: PathBuf,
}

impl Replicas {
    /// The logs of all starts of all replicas.
    pub fn log_files(&self) -> Result<Vec<PathBuf>> {
        let nodes = self.cluster().bed()?.nodes();
        Ok(nodes.iter().flat_map(|node| node.namespace_log_files(self.namespace(), NAME)).collect())
    }

    /// The log of a replica's current start.
    pub fn log_file(&self, pod: &str) -> Result<PathBuf> {
        let files = self.cluster().bed()?.node_of(self.namespace(), pod)?.log_files(self.namespace(), pod, NAME)?;
        files.last().cloned().context("no log")
    }

    /// All deliveries in the logs, ordered by time.
    pub fn deliveries(&self) -> Result<Vec<Delivery>> {
        let mut found = Vec::new();
        for file in self.log_files()? {
            for line in read(&file)?.lines().filter(|line| line.contains(" delivered pod=")) {
                let uid =
                    line.split_once(" pod.uid=").and_then(|(_, rest)| rest.split(' ').next()).context("no UID")?;
                found.push(Delivery { at: time_of(line)?, uid: uid.to_owned(), file: file.clone() });
            }
        }

        found.sort_by_key(|delivery| delivery.at);
        Ok(found)
    }

    /// The time from a fault to the next delivery by a replica other than `victim`.
    pub async fn gap(&self, since: Timestamp, victim: &Path) -> Result<Duration> {
        let found = eventually("delivery by another replica", LIMIT, || async {
            let all = self.deliveries()?;
            Ok(all.iter().find(|one| one.at >= since && one.file != *victim).map(|one| one.at))
        });
        let at = self.with_logs(found.await).await?;
        Ok(at.duration_since(since).unsigned_abs())
    }

    /// The time from a fault until another replica becomes the leader.
    pub async fn taken_over(&self, since: Timestamp, victim: &Path) -> Result<Duration> {
        let found = eventually("new leader", LIMIT, || async {
            let mut first = None;
            for file in self.log_files()?.iter().filter(|file| *file != victim) {
                for line in read(file)?.lines().filter(|line| line.contains("this replica leads")) {
                    let at = time_of(line)?;
                    if at >= since && first.is_none_or(|first| at < first) {
                        first = Some(at);
                    }
                }
            }

            Ok(first)
        });
        Ok(self.with_logs(found.await).await?.duration_since(since).unsigned_abs())
    }

    /// Waits for words in any log.
    pub async fn wait_for_line(&self, words: &str) -> Result<()> {
        let found = eventually(&format!("log line that says {words:?}"), LIMIT, || async {
            let mut found = false;
            for file in self.log_files()? {
                found = found || read(&file)?.contains(words);
            }
            Ok(found.then_some(()))
        })
        .await;
        self.with_logs(found).await
    }
}

pub fn read(file: &Path) -> Result<String> {
    let text = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}

fn time_of(line: &str) -> Result<Timestamp> {
    let first = line.split_whitespace().next().context("an empty line")?;
    first.parse().with_context(|| format!("no time: {line}"))
}
