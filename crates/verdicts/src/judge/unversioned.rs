//! Judges the secrets that have no version. For most of them, the only evidence is a read after the last change.

use references::summary::{Kind, Secret};

use super::SourceInPod;
use crate::times::{CLOCK_ERROR_SECONDS, ROUNDING_SECONDS, printed};
use crate::vault::{Content, DENIED};
use crate::verdict::{Advice, State, Verdict};

impl SourceInPod<'_> {
    pub(super) fn of_unversioned(&self, secret: &Secret) -> Verdict {
        match self.times.changed_in_vault(self.answers) {
            Some(changed) => self.by_last_read(secret, changed, State::Unknown),
            // These are public, and a healthy pod must not count as unknown for them.
            None if self.source.path.ends_with("/cert/ca_chain") || self.source.path.ends_with("/cert/ca") => {
                Verdict::doubt("a new CA would not show", Advice::Unversioned)
            }
            None => Verdict::new(State::Unknown, "the secret has no versions, as in KV version 1", Advice::Unversioned),
        }
    }

    pub(super) fn of_static_role(&self, secret: &Secret) -> Verdict {
        let (why, advice) = match &self.answer.content {
            _ if self.is_other_vault(Some(secret)) => ("the pod may use another Vault", Advice::Unversioned),
            Content::StaticRole { rotated_micros } => return self.by_rotation(secret, *rotated_micros),
            Content::Gone(how) => return Verdict::new(State::Missing, how, Advice::Restore),
            Content::Denied => (DENIED, Advice::StaticRoleRule),
            Content::Unavailable(why) => (why.as_str(), Advice::VaultAccess),
            Content::NotAsked => ("you have no token for Vault", Advice::NoVault),
            _ => ("Vault does not say when", Advice::Unversioned),
        };

        match self.times.changed_in_vault(self.answers) {
            Some(changed) => self.by_last_read(secret, changed, State::Unknown),
            None => Verdict::new(State::Unknown, format!("the static role may have been rotated, and {why}"), advice),
        }
    }

    /// Judges a lease, a certificate or a token. Vault does not tell this command of their revocation, and
    /// even reports success for a misspelt prefix. So older credentials that are still valid prove nothing.
    pub(super) fn of_credentials(&self, secret: &Secret) -> Verdict {
        let pod = self.pod;
        let is_checked = self.has_sidecar && secret.origin.kind != Kind::Expiring;

        if is_checked && pod.refresh.is_some() && pod.refresh != pod.summary().refresh {
            let detail = "the sidecar has not checked for a revocation since vault-refresh";
            return Verdict::new(State::Unknown, detail, Advice::AwaitCheck);
        }

        match self.times.changed_in_vault(self.answers) {
            Some(changed) => self.by_last_read(secret, changed, State::Unproven),
            None if is_checked => Verdict::doubt("a recent revocation would not show", Advice::LateRevocation),
            None => Verdict::doubt("a revocation would not show", Advice::UnseenRevocation),
        }
    }

    fn by_rotation(&self, secret: &Secret, rotated_micros: i64) -> Verdict {
        let rotated = rotated_micros / 1_000_000;
        let detail = format!("{} is not from the last rotation, at {}", self.name(), printed(rotated));
        let outdated = Verdict::new(State::Outdated, detail, self.update(secret));

        if let Some(own) = secret.origin.rotated_micros {
            return if own == rotated_micros { self.answers.unless_cached(Verdict::PROVEN) } else { outdated };
        }

        // Vault's response to the pod had no `last_vault_rotation`.
        let is_older = self.pod.init_finished_millis.is_some_and(|end| end / 1_000 + CLOCK_ERROR_SECONDS < rotated);
        if is_older && !self.has_sidecar {
            return outdated;
        }

        self.answers.unless_cached(self.by_last_read(secret, rotated, State::Unknown))
    }

    /// `changed` is on Vault's clock. An earlier read has the state `unproven`, because the value may be the same.
    fn by_last_read(&self, secret: &Secret, changed: i64, unproven: State) -> Verdict {
        let (read, counts_from) = match secret.origin.read_seconds {
            Some(read) => (Some(read), changed + ROUNDING_SECONDS),
            None => (self.first_read(secret), changed + CLOCK_ERROR_SECONDS),
        };
        if let Some(read) = read.filter(|read| *read > self.times.latest_in_vault(self.answers)) {
            let detail = format!("{} was read at {}, which is in Vault's future", self.name(), printed(read));
            return Verdict::new(unproven, detail, Advice::WrongClock);
        }
        if read.is_some_and(|read| read >= counts_from) {
            return Verdict::PROVEN;
        }

        // A refresh replaces no valid certificate or token, and does not notice that an issuer is revoked.
        let advice = match secret.origin.kind {
            _ if !self.has_sidecar || secret.origin.read_seconds.is_none() => Advice::RestartAfterTime,
            Kind::Unversioned | Kind::StaticRole | Kind::Absent => Advice::RefreshAfterTime,
            Kind::Lease if !self.source.looks_issued() => Advice::ReplaceLease,
            _ => Advice::RestartAfterTime,
        };

        Verdict::new(unproven, format!("no read of {} is known since {}", self.name(), printed(counts_from)), advice)
    }

    /// Returns the init container's start, on the node's clock. During a restart in place, it reads nothing.
    fn first_read(&self, secret: &Secret) -> Option<i64> {
        if !self.pod.at_start.sources.iter().any(|first| first.source == secret.source) {
            return None;
        }

        Some(self.pod.init_started_millis? / 1_000)
    }
}
