//! The verdicts for one pod. Each check may object to a secret, and the worst objection counts.

use references::Source;
use references::line::{Line, Target};
use references::summary::{Change, Kind, Place, Secret, Version};

use crate::containers::Holding;
use crate::pod::{Evidence, Pod, is_same};
use crate::vault::{Answer, Answers, is_path_at};
use crate::verdict::{Advice, State, Verdict};

impl Pod {
    /// With `path`, only the verdicts that may concern that secret remain.
    pub fn verdicts(&self, path: Option<&str>, answers: &Answers, now_seconds: i64) -> Vec<Verdict> {
        let mut verdicts = self.unresolved.clone();
        for (source, secret) in self.sources() {
            let case = Case { pod: self, source: &source, answers, now_seconds };
            let verdict = match (&self.evidence, secret) {
                (Evidence::AtStart | Evidence::OfSidecar(_), Some(secret)) => case.with_evidence(secret),
                _ => case.without_evidence(secret),
            };
            verdicts.push(verdict.about(&source));
        }
        let has_summary = matches!(self.evidence, Evidence::AtStart | Evidence::OfSidecar(_));
        if self.declared.is_incomplete() && !has_summary && self.at_start.sources.is_empty() {
            verdicts.push(self.lack_of_evidence());
        }
        if let Evidence::OlderRelease { expires_seconds, .. } = self.evidence {
            verdicts.extend(expired(expires_seconds, now_seconds, Advice::Restart));
        }
        verdicts.retain(|verdict| verdict.path.as_ref().zip(path).is_none_or(|(own, wanted)| is_path_at(own, wanted)));
        verdicts
    }

    fn lack_of_evidence(&self) -> Verdict {
        match &self.evidence {
            Evidence::Lacking(verdict) => verdict.clone(),
            _ => Verdict::new(State::Unknown, "the pod publishes no versions", Advice::OlderRelease),
        }
    }
}

/// One source of one pod.
struct Case<'a> {
    pod: &'a Pod,
    source: &'a Source,
    answers: &'a Answers,
    now_seconds: i64,
}

impl Case<'_> {
    fn with_evidence(&self, secret: &Secret) -> Verdict {
        let in_vault = self.in_vault(Some(secret));
        let of_kind = self.by_kind(secret, &in_vault);
        if of_kind.state != State::Missing && self.is_gone(secret) {
            return Verdict { detail: "only a finished init container has used it".to_owned(), ..Verdict::CURRENT };
        }
        let latest = in_vault.ok().or(secret.origin.version);
        let renewal = if self.pod.sidecar.is_some() { Advice::SidecarLog } else { Advice::Restart };
        let mut all = Vec::new();
        all.extend(
            secret
                .is_held_back
                .then(|| Verdict::new(State::Outdated, "new values wait for the restart", Advice::AwaitReaction)),
        );
        all.push(of_kind);
        all.extend(secret.failure.as_ref().map(|why| Verdict::new(State::Failing, why, Advice::SidecarLog)));
        all.extend(secret.changes.iter().filter_map(|change| self.by_containers(secret, change, latest)));
        all.extend(expired(secret.expires_seconds, self.now_seconds, renewal));
        // Of two with the same state, the later one says more.
        all.into_iter().max_by_key(|verdict| verdict.state).expect("each kind has a verdict")
    }

    fn without_evidence(&self, at_start: Option<&Secret>) -> Verdict {
        match (self.in_vault(at_start), &self.pod.evidence) {
            (Err(verdict), _) if verdict.state == State::Missing => verdict,
            (Ok(version), Evidence::OlderRelease { finished_millis: Some(finished), .. })
                if version.created_micros / 1_000_000 > finished / 1_000 =>
            {
                Verdict::new(
                    State::Outdated,
                    format!("version {} is newer than the pod", version.number),
                    Advice::Restart,
                )
            }
            _ => self.pod.lack_of_evidence(),
        }
    }

    fn lines(&self) -> impl Iterator<Item = &Line> {
        self.pod.declared.lines.iter().filter(|line| is_same(&line.source, self.source))
    }

    /// Whether no container has the secret any more.
    fn is_gone(&self, secret: &Secret) -> bool {
        let is_gone = |line: &Line| match &line.target {
            Target::Variable { container, name } => self.pod.containers.is_variable_gone(container, name),
            _ => false,
        };
        secret.keys.is_empty() && self.lines().next().is_some() && self.lines().all(is_gone)
    }

    fn in_vault(&self, secret: Option<&Secret>) -> Result<Version, Verdict> {
        let Answer { mount, content } = self.answers.about(self.source);
        let in_objects = secret.into_iter().flat_map(|secret| &secret.keys).map(String::as_str);
        let found = content.version_with(self.lines().flat_map(Line::needed_keys).chain(in_objects));
        let origin = secret.map(|secret| &secret.origin);
        // No two Vaults write the same secret in the same microsecond.
        let has_same_version =
            found.as_ref().is_ok_and(|version| origin.is_some_and(|own| own.version == Some(*version)));
        let is_other_vault = match (origin.and_then(|own| own.mount.as_ref()), mount) {
            (Some(own), Some(asked)) => own != asked,
            (None, Some(_)) => self.names_other_vault(),
            (_, None) => false,
        };
        if is_other_vault && !has_same_version {
            return Err(Verdict::new(
                State::Unknown,
                "the pod uses another Vault, Vault namespace or mount",
                Advice::OtherVault,
            ));
        }
        found
    }

    fn names_other_vault(&self) -> bool {
        let differs = |own: &Option<String>, asked: &str| {
            own.as_ref().is_some_and(|own| own.trim_matches('/') != asked.trim_matches('/'))
        };
        differs(&self.pod.vault_address, &self.answers.address)
            || differs(&self.pod.vault_namespace, &self.answers.namespace)
    }

    /// Judges the values in the pod's volumes.
    fn by_kind(&self, secret: &Secret, in_vault: &Result<Version, Verdict>) -> Verdict {
        let unknown = |detail, advice| Verdict::new(State::Unknown, detail, advice);
        let has_sidecar = self.pod.sidecar.is_some();
        let awaits_check = self.pod.refresh.is_some() && self.pod.refresh != self.pod.summary().refresh;
        match (secret.origin.kind, secret.origin.version) {
            (Kind::Versioned, Some(own)) => self.by_version(secret, own, in_vault),
            (Kind::Versioned | Kind::Unknown, _) => {
                unknown("the sidecar does not know the version in its files", Advice::Refresh)
            }
            (Kind::Unversioned, _) => unknown("the secret has no versions, as in KV version 1", Advice::Unversioned),
            (Kind::StaticRole, _) => {
                unknown("a static role has no versions, and may have been rotated", Advice::Unversioned)
            }
            (Kind::Lease | Kind::Certificate, _) if has_sidecar && awaits_check => {
                unknown("the sidecar has not checked for a revocation since vault-refresh", Advice::AwaitCheck)
            }
            (Kind::Lease | Kind::Certificate, _) if has_sidecar => {
                Verdict::new(State::Current, "", Advice::LateRevocation)
            }
            (Kind::Lease | Kind::Certificate | Kind::Expiring, _) => {
                Verdict::new(State::Current, "", Advice::UnseenRevocation)
            }
        }
    }

    fn by_version(&self, secret: &Secret, own: Version, in_vault: &Result<Version, Verdict>) -> Verdict {
        let name = self.lines().next().map_or("the pod", |line| match &line.target {
            Target::Variable { container, name } => self.pod.containers.variable_name(container, name),
            Target::File(name) | Target::Directory(name) | Target::Part { origin: name, .. } => name,
        });
        let advice = match &self.pod.sidecar {
            // The sidecar never reads a pinned version again.
            Some(_) if self.source.version().is_some() => Advice::Restart,
            Some(_) if secret.failure.is_some() => Advice::SidecarLog,
            Some(_) if secret.is_held_back => Advice::AwaitReaction,
            Some(_) => Advice::Refresh,
            None => Advice::Restart,
        };
        match in_vault {
            Ok(latest) if *latest == own => Verdict::CURRENT,
            Ok(latest) => Verdict::new(State::Outdated, has_older(name, Some(own.number), Some(*latest)), advice),
            Err(verdict) if verdict.state == State::Missing => verdict.clone(),
            Err(verdict) => Verdict {
                detail: format!("{name} has version {}, but {}", own.number, verdict.detail),
                ..verdict.clone()
            },
        }
    }

    /// Judges what the containers have got of a place that has changed.
    fn by_containers(&self, secret: &Secret, change: &Change, latest: Option<Version>) -> Option<Verdict> {
        let pod = self.pod;
        let name = match &change.place {
            Place::Variable { container, name } => pod.containers.variable_name(container, name),
            Place::File { path, .. } => path,
        };
        let awaits_reaction = pod.summary().awaits_reaction;
        let advice = if awaits_reaction { Advice::AwaitReaction } else { Advice::Restart };
        let unread = || format!("{name} is new, and the application may not have read it");
        Some(match pod.containers.holding(change) {
            Holding::Latest => return None,
            Holding::MaybeUnread if awaits_reaction => Verdict::new(State::Outdated, unread(), advice),
            Holding::MaybeUnread if pod.has_reaction => return None,
            Holding::MaybeUnread => Verdict::new(State::Current, unread(), Advice::MaybeUnread),
            Holding::MaybePassedOn => {
                Verdict::new(State::Unknown, format!("an init container may have passed an old {name} on"), advice)
            }
            Holding::Unknown => Verdict::new(
                State::Unknown,
                format!("{name} has changed, perhaps after its container has started"),
                advice,
            ),
            Holding::Older(version) => expired(secret.replaced_expires_seconds, self.now_seconds, advice)
                .unwrap_or_else(|| Verdict::new(State::Outdated, has_older(name, version, latest), advice)),
        })
    }
}

fn has_older(name: &str, own: Option<i64>, latest: Option<Version>) -> String {
    match own.zip(latest.map(|latest| latest.number)) {
        Some((own, latest)) if own == latest => {
            format!("{name} has version {own}, which Vault has deleted and written again")
        }
        Some((own, latest)) => format!("{name} has version {own}, and Vault has {latest}"),
        None => format!("{name} has a value that was replaced"),
    }
}

fn expired(expires_seconds: Option<i64>, now_seconds: i64, advice: Advice) -> Option<Verdict> {
    let detail = match now_seconds.saturating_sub(expires_seconds?) {
        ..0 => return None,
        0..120 => "just now".to_owned(),
        seconds @ 120..7_200 => format!("{} minutes ago", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} hours ago", seconds / 3_600),
        seconds => format!("{} days ago", seconds / 86_400),
    };
    Some(Verdict::new(State::Expired, detail, advice))
}
