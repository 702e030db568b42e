//! The verdicts for one pod. Each check may object to a secret, and the worst objection counts.

mod absent;
mod all_keys;
mod hand_written;
mod unseen;
mod unversioned;

use references::Source;
use references::line::{Line, Target};
use references::summary::{Change, Kind, Origin, Place, Secret, Summary, Version};

use crate::containers::Holding;
use crate::declared::Declared;
use crate::pod::{Evidence, Pod, is_same};
use crate::selection::Selection;
use crate::times::Times;
use crate::vault::{Answer, Answers};
use crate::verdict::{Advice, State, Verdict};

impl Pod {
    /// Returns the verdicts that may concern a selected secret.
    pub fn verdicts(&self, selection: &Selection, answers: &Answers, times: Times) -> Vec<Verdict> {
        let namespace = self.shown_vault_namespace();
        let has_sidecar = self.sidecar.is_some();

        let mut verdicts = self.unresolved.clone();
        verdicts.retain(|verdict| verdict.path.as_ref().is_none_or(|path| selection.includes_path(path, namespace)));

        for (source, secret) in self.sources(selection) {
            let answer = answers.about(&selection.for_user(&source, namespace));
            let in_pod = SourceInPod {
                pod: self,
                declared: &self.declared,
                source: &source,
                answer,
                answers,
                times,
                has_sidecar,
            };

            let mut verdict = match secret {
                Some(secret) if self.has_summary() => in_pod.with_evidence(secret),
                _ => in_pod.without_evidence(secret),
            };
            if !in_pod.is_other_vault(secret) {
                verdict.vault_version = answer.newest_version;
            }

            // A new key and an old value need different steps, so neither may hide the other.
            let of_new_keys = secret.filter(|_| self.has_summary()).and_then(|secret| in_pod.of_added_keys(secret));
            let of_new_keys = of_new_keys.map(|of_keys| Verdict {
                version: verdict.version,
                vault_version: verdict.vault_version,
                ..of_keys
            });

            verdicts.extend((of_new_keys.is_none() || !verdict.is_proven()).then(|| verdict.about(&source)));
            verdicts.extend(of_new_keys.map(|verdict| verdict.about(&source)));
        }

        verdicts.extend(self.of_other_sources(selection, answers, times));

        verdicts.extend(self.of_unseen_sources(!verdicts.is_empty()));

        if self.summary().sources.iter().any(|secret| references::parse(&secret.source).is_err()) {
            verdicts.push(Verdict::new(State::Unknown, "a reference has an unknown form", Advice::OtherRelease));
        }

        // These name no secret, so they count for each selected pod.
        if selection.includes_all() || !verdicts.is_empty() {
            verdicts.extend(self.warnings.iter().cloned());
            verdicts.extend(self.of_unknown_fields());
            verdicts.extend(self.of_wrong_all_keys());
            verdicts.extend(expired_certificate(self.init_certificate_expiry_seconds(), times.now_seconds));
        }

        self.add_written_secrets(selection, &mut verdicts);

        // A new pod would fail like the sidecar, whichever of its secrets has changed.
        if self.summary().sources.iter().any(|secret| secret.failure.is_some()) {
            for verdict in verdicts.iter_mut().filter(|verdict| verdict.state == State::Outdated) {
                if verdict.advice == Some(Advice::Restart) {
                    verdict.advice = Some(Advice::SidecarLog);
                }
            }
        }

        verdicts
    }

    fn of_unknown_fields(&self) -> Option<Verdict> {
        let of_other_inits = self.hand_written.other_inits.iter().filter_map(|init| init.summary.as_ref());
        let is_understood = of_other_inits.chain([&self.at_start, self.summary()]).all(Summary::is_understood);

        let detail = "the pod's summary has a field that this version does not know";
        (!is_understood).then(|| Verdict::new(State::Unknown, detail, Advice::OtherRelease))
    }

    pub(crate) fn uses_other_vault(&self, origin: Option<&Origin>, answer: &Answer, answers: &Answers) -> bool {
        match (origin.and_then(|origin| origin.mount.as_ref()), &answer.mount) {
            (Some(own), Some(asked)) => own != asked,
            (None, Some(_)) => self.names_other_vault(answers),
            (_, None) => false,
        }
    }

    pub(crate) fn names_other_vault(&self, answers: &Answers) -> bool {
        differs(self.vault_address.as_deref(), &answers.address)
            || differs(self.vault_namespace.as_deref(), &answers.namespace)
    }

    /// The first expiry of a stored certificate that no sidecar replaces. A termination message does not name its secret.
    pub(crate) fn init_certificate_expiry_seconds(&self) -> Option<i64> {
        let own = self.first_certificate_expiry_seconds.filter(|_| matches!(self.evidence, Evidence::AtStart));

        own.into_iter().chain(self.hand_written.certificate_expiry_seconds).min()
    }

    fn lack_of_evidence(&self) -> Verdict {
        match &self.evidence {
            Evidence::Lacking(verdict) => verdict.clone(),
            Evidence::NoNode => {
                Verdict { detail: "the pod has no node, so it holds nothing".to_owned(), ..Verdict::PROVEN }
            }
            // A user has added a reference to the annotation of a running pod.
            _ if self.has_summary() => {
                Verdict::new(State::Unknown, "the pod has not read this secret", Advice::Restart)
            }
            _ => Verdict::new(State::Unknown, "the pod publishes no versions", Advice::NoSummary),
        }
    }
}

/// One source of one pod.
struct SourceInPod<'a> {
    pod: &'a Pod,
    /// The references of the init container that has read this source.
    declared: &'a Declared,
    source: &'a Source,
    answer: &'a Answer,
    answers: &'a Answers,
    times: Times,
    /// Whether a sidecar is known to update this source.
    has_sidecar: bool,
}

impl SourceInPod<'_> {
    fn with_evidence(&self, secret: &Secret) -> Verdict {
        let verdict = self.by_values(secret);
        if verdict.state != State::Missing && self.is_gone(secret) {
            return self.of_finished_init(verdict);
        }

        let renewal = if !self.has_sidecar {
            Advice::Restart
        } else if secret.failure.is_some() {
            Advice::SidecarLog
        } else {
            Advice::AwaitRenewal
        };
        match expired(secret.expires_seconds, self.times.now_seconds, renewal) {
            Some(expired) if expired.state >= verdict.state => {
                Verdict { final_expiry_seconds: verdict.final_expiry_seconds, ..expired }
            }
            _ => verdict,
        }
    }

    /// Judges a secret that only finished init containers refer to. `if_held` applies if a container still has it.
    fn of_finished_init(&self, if_held: Verdict) -> Verdict {
        if if_held.is_proven() || !(self.declared.is_editable || self.declared.has_hidden_references) {
            return Verdict { detail: "only a finished init container has used it".to_owned(), ..Verdict::PROVEN };
        }

        // Most such pods have no other use, so this is only a doubt.
        let detail = format!("the spec may not show each use of this secret, and {}", if_held.detail);
        Verdict { state: State::Unproven, detail, expires_seconds: None, final_expiry_seconds: None, ..if_held }
    }

    /// Judges what the volumes and the containers have, apart from the expiry of the newest value.
    fn by_values(&self, secret: &Secret) -> Verdict {
        let in_vault = self.in_vault(Some(secret));
        let of_kind = self.by_kind(secret, &in_vault);
        let latest = in_vault.as_ref().ok().copied().or(secret.origin.version);

        let mut all = Vec::new();
        if secret.is_held_back {
            all.push(Verdict::new(State::Outdated, "new values wait for the restart", Advice::AwaitReaction));
        }
        let may_have_first_value = of_kind.is_proven() && self.may_have_older_first_value(secret);
        all.push(of_kind);
        all.extend(secret.failure.as_ref().map(|why| Verdict::new(State::Failing, why, Advice::SidecarLog)));
        if may_have_first_value {
            let is_ambiguous = self.pod.hand_written.sidecar_fits_other_init;
            let advice = if is_ambiguous { Advice::UncertainStart } else { Advice::SameSettings };

            all.push(Verdict::doubt("the sidecar may not update each use of this secret", advice));
        }

        for verdict in &mut all {
            verdict.version = secret.origin.version.map(|version| version.number);
            verdict.expires_seconds = secret.expires_seconds;
        }

        all.extend(secret.changes.iter().filter_map(|change| self.by_containers(secret, change, latest)));
        all.extend(expired_certificate(secret.origin.certificate_expires_seconds, self.times.now_seconds));

        let is_renewed = self.has_sidecar && secret.failure.is_none() && !secret.is_held_back;
        let of_older_values = all.iter().filter_map(|verdict| verdict.final_expiry_seconds);
        let final_expiry_seconds = of_older_values.chain(secret.expires_seconds.filter(|_| !is_renewed)).min();

        let knows_value = all.iter().any(|verdict| verdict.state == State::Outdated && !verdict.knows_only_version);

        // Of two with the same state, the later one says more.
        let worst = all.into_iter().max_by_key(|verdict| verdict.state).expect("each kind has a verdict");

        Verdict { final_expiry_seconds, knows_only_version: worst.knows_only_version && !knows_value, ..worst }
    }

    fn without_evidence(&self, at_start: Option<&Secret>) -> Verdict {
        match (self.in_vault(at_start), &self.pod.evidence) {
            (Err(verdict), _)
                if verdict.state == State::Missing && !self.declared.is_optional(self.source, at_start) =>
            {
                verdict
            }
            // The pod would get that version once it has a node.
            (_, Evidence::NoNode) if self.source.version().is_some() => self.answer.by_pin(self.source),
            _ => self.pod.lack_of_evidence(),
        }
    }

    fn references(&self) -> impl Iterator<Item = &Line> {
        self.declared.references.iter().filter(|line| is_same(&line.source, self.source))
    }

    /// Whether the spec shows no container that still has the secret.
    fn is_gone(&self, secret: &Secret) -> bool {
        let is_gone = |line: &Line| match &line.target {
            Target::Variable { container, name } => self.pod.containers.is_variable_gone(container, name),
            _ => false,
        };

        let is_in_object = !secret.keys.is_empty() || !secret.optional_keys.is_empty();
        !is_in_object && self.references().next().is_some() && self.references().all(is_gone)
    }

    fn in_vault(&self, secret: Option<&Secret>) -> Result<Version, Verdict> {
        let in_objects = secret.into_iter().flat_map(|secret| &secret.keys).map(String::as_str);
        let needed = self.references().filter(|line| !line.options.is_optional).flat_map(Line::keys);
        let found = self.answer.content.version_with(needed.chain(in_objects));
        let origin = secret.map(|secret| &secret.origin);
        // No two Vaults write the same secret in the same microsecond.
        let has_same_version =
            found.as_ref().is_ok_and(|version| origin.is_some_and(|own| own.version == Some(*version)));

        if self.is_other_vault(secret) && !has_same_version {
            return Err(Verdict::new(
                State::Unknown,
                "the pod uses another Vault, Vault namespace or mount",
                Advice::OtherVault,
            ));
        }
        found
    }

    fn is_other_vault(&self, secret: Option<&Secret>) -> bool {
        self.pod.uses_other_vault(secret.map(|secret| &secret.origin), self.answer, self.answers)
    }

    /// Judges the values in the pod's volumes.
    fn by_kind(&self, secret: &Secret, in_vault: &Result<Version, Verdict>) -> Verdict {
        match (secret.origin.kind, secret.origin.version) {
            (Kind::Versioned, Some(own)) => self.by_version(secret, own, in_vault),
            (Kind::Versioned | Kind::Unknown, _) => {
                Verdict::new(State::Unknown, "the sidecar does not know the version in its files", self.update(secret))
            }
            (Kind::Absent, _) => self.of_absent(secret, in_vault),
            (Kind::Unversioned, _) => self.of_unversioned(secret),
            (Kind::StaticRole, _) => self.of_static_role(secret),
            (Kind::Lease | Kind::Certificate | Kind::Expiring, _) => self.of_credentials(secret),
        }
    }

    /// Returns the first variable or file that has the secret.
    fn name(&self) -> &str {
        if self.pod.writer.is_some() {
            return "the pod";
        }

        self.references().next().map_or("the pod", |line| match &line.target {
            Target::Variable { container, name } => self.pod.containers.variable_name(container, name),
            Target::File(name) | Target::Directory(name) | Target::Part { origin: name, .. } => name,
        })
    }

    /// Returns what brings Vault's latest value to the pod's volumes.
    fn update(&self, secret: &Secret) -> Advice {
        // The sidecar never reads a pinned version again.
        if !self.has_sidecar || self.source.version().is_some() {
            Advice::Restart
        } else if secret.failure.is_some() {
            Advice::SidecarLog
        } else if secret.is_held_back {
            Advice::AwaitReaction
        } else {
            Advice::Refresh
        }
    }

    fn by_version(&self, secret: &Secret, own: Version, in_vault: &Result<Version, Verdict>) -> Verdict {
        let name = self.name();
        let advice = self.update(secret);

        match in_vault {
            Ok(latest) if *latest == own => self.answers.unless_cached(self.answer.by_pin(self.source)),
            // The pod counts only in its worst state, so this verdict must not hide the failure.
            Ok(latest) if let Some(why) = &secret.failure => {
                let detail = format!("{}, but {why}", has_older(name, Some(own.number), Some(*latest)));
                Verdict::new(State::Outdated, detail, advice)
            }
            Ok(latest) => self.of_other_version(has_older(name, Some(own.number), Some(*latest)), advice),
            Err(verdict) if verdict.state == State::Missing && self.declared.is_optional(self.source, Some(secret)) => {
                self.of_other_version(format!("{name} has version {}, but {}", own.number, verdict.detail), advice)
            }
            Err(verdict) if verdict.state == State::Missing => verdict.clone(),
            Err(verdict) => Verdict {
                detail: format!("{name} has version {}, but {}", own.number, verdict.detail),
                ..verdict.clone()
            },
        }
    }

    fn of_other_version(&self, detail: String, advice: Advice) -> Verdict {
        // The sidecar will soon know whether a value differs. A new label would then restart the alert's wait.
        if advice != Advice::Restart && !self.pod.has_long_refresh_interval() {
            return Verdict::new(State::Outdated, detail, advice);
        }

        Verdict::other_version(detail, advice)
    }

    /// Judges what the containers have got of a place that has changed.
    fn by_containers(&self, secret: &Secret, change: &Change, latest: Option<Version>) -> Option<Verdict> {
        let pod = self.pod;
        let name = match &change.place {
            Place::Variable { container, name } => pod.containers.variable_name(container, name),
            Place::File { path, .. } => path,
        };
        let awaits_reaction = pod.summary().awaits_reaction;
        let advice = if pod.hand_written.sidecar_may_lack_references || pod.is_missing_in_sidecar(self.source) {
            // A sidecar notes a place that it has no reference for as changed, also in a new pod.
            Advice::SameSettings
        } else if awaits_reaction {
            Advice::AwaitReaction
        } else {
            Advice::Restart
        };
        let unread = format!("{name} is new, and the application may not have read it");

        let verdict = match pod.containers.holding(change, awaits_reaction) {
            Holding::Latest => return None,
            Holding::MaybeUnread if awaits_reaction => Verdict::new(State::Outdated, unread, advice),
            Holding::MaybeUnread if pod.containers.has_reload => Verdict::doubt(
                format!("{name} is new, and the reload may not reach each container"),
                Advice::MaybeNotReloaded,
            ),
            Holding::MaybeUnread => Verdict::doubt(unread, Advice::MaybeUnread),
            Holding::LatestByAccessTime => {
                Verdict::doubt(format!("only a file's access time shows that {name} is new"), Advice::UncertainStart)
            }
            Holding::NotRunning => {
                Verdict::doubt(format!("{name} has changed, and its container is not running"), Advice::UncertainStart)
            }
            Holding::MaybePassedOn => {
                Verdict::new(State::Unknown, format!("an init container may have passed an old {name} on"), advice)
            }
            Holding::Unknown => Verdict::new(
                State::Unknown,
                format!("{name} has changed, perhaps after its container has started"),
                advice,
            ),
            Holding::Older(version) => {
                let expires_seconds = secret.replaced_expires_seconds;
                let outdated = Verdict::new(State::Outdated, has_older(name, version, latest), advice);
                let verdict = expired(expires_seconds, self.times.now_seconds, advice).unwrap_or(outdated);

                return Some(Verdict { version, expires_seconds, final_expiry_seconds: expires_seconds, ..verdict });
            }
        };

        let version = secret.origin.version.filter(|_| verdict.state == State::Unproven).map(|version| version.number);
        Some(Verdict { version, expires_seconds: secret.expires_seconds, ..verdict })
    }
}

/// Compares a setting of the pod with that of the user. A pod without one may use the same Vault.
fn differs(own: Option<&str>, asked: &str) -> bool {
    own.is_some_and(|own| own.trim_matches('/') != asked.trim_matches('/'))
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
    Some(Verdict { expires_seconds, ..Verdict::new(State::Expired, detail, advice) })
}

fn expired_certificate(expires_seconds: Option<i64>, now_seconds: i64) -> Option<Verdict> {
    let verdict = expired(expires_seconds, now_seconds, Advice::NewCertificate)?;

    Some(Verdict { detail: format!("a stored certificate, {}", verdict.detail), ..verdict })
}
