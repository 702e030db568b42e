//! Turns the flags into the settings of a profile: applies defaults, and rejects flags that contradict each other or
//! have no effect.

use config::{LABEL_ACCEPTED, VaultAddr, WatchNamespace, has_variable, is_dns_label};

use super::error::{Error, usage};
use super::flags::Flags;
use super::image::{self, Image, Images};
use super::policies::Policies;
use super::profile::{Mode, Profile};

/// The name of the namespace, the Service and the Secret.
pub(super) const NAME: &str = "kubernetes-vault";
/// The namespace of a profile that serves only its own namespace: an example.
const TEAM_NAMESPACE: &str = "team-a";
/// The namespace of the sample application, which the quick start serves.
const SAMPLE_NAMESPACE: &str = "default";
/// The Go version's manifests name no namespace, so kubectl uses its default.
const GO_VERSION_NAMESPACE: &str = "default";

/// The namespaces that trial installations serve: those of the sample application.
const TRIAL_WATCH: &str = "~^(default|sample-.*)$";
/// The namespaces that production installations serve: an example, to be replaced with --watch-namespace.
const TEAM_WATCH: &str = "~^team-";
/// The mount in `deploy/vault/pki.hcl`.
const PKI_MOUNT: &str = "pki";
/// More than five do not vote.
const REPLICAS: [u32; 3] = [1, 3, 5];

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Settings {
    pub(super) profile: Profile,
    pub(super) namespace: String,
    /// A name, or `~` and a regular expression.
    pub(super) watch_namespace: String,
    /// `None`: the Secret has it.
    pub(super) vault_addr: Option<String>,
    pub(super) replicas: u32,
    pub(super) secret: String,
    /// `None`: metrics are scraped over http.
    pub(super) tls_secret: Option<String>,
    pub(super) prometheus_namespace: String,
    pub(super) mode: Mode,
    pub(super) bindings: bool,
    pub(super) calls: bool,
    pub(super) token_review: bool,
    pub(super) policies: Policies,
    pub(super) pki_mount: String,
    /// `None`: the sample application does not authenticate.
    pub(super) controller_namespace: Option<String>,
    pub(super) images: Images,
}

impl Settings {
    pub(super) fn defaults(profile: Profile, mode: Mode, images: Images) -> Self {
        let (namespace, watch) = match profile {
            Profile::OneNamespace => (TEAM_NAMESPACE, TEAM_NAMESPACE),
            Profile::SampleApp => (SAMPLE_NAMESPACE, TRIAL_WATCH),
            Profile::GoVersion => (GO_VERSION_NAMESPACE, GO_VERSION_NAMESPACE),
            Profile::Production | Profile::ExternalCa => (NAME, TEAM_WATCH),
            _ => (NAME, TRIAL_WATCH),
        };

        Self {
            profile,
            namespace: namespace.to_owned(),
            watch_namespace: watch.to_owned(),
            vault_addr: None,
            replicas: if profile.has_one_replica() { 1 } else { 3 },
            secret: if profile == Profile::SampleApp { "sample-app" } else { NAME }.to_owned(),
            tls_secret: profile.has_tls().then(|| "kubernetes-vault-tls".to_owned()),
            prometheus_namespace: "monitoring".to_owned(),
            mode,
            bindings: false,
            calls: profile.has_tls(),
            // Only one-namespace is for a user who may create no ClusterRole.
            token_review: profile != Profile::OneNamespace,
            policies: Policies::None,
            pki_mount: PKI_MOUNT.to_owned(),
            controller_namespace: Some(NAME.to_owned()),
            images,
        }
    }

    /// Reads the flags for `profile`; the error names the first contradiction.
    pub(super) fn read(profile: Profile, flags: &Flags) -> Result<Self, Error> {
        reject_unused_flags(profile, flags)?;
        let mut settings = Self::defaults(profile, flags.mode.unwrap_or_default(), image::parse_flags(&flags.images)?);
        settings.policies = policies(flags)?;

        for (image, reference) in &settings.images {
            let is_injected = *image == Image::Init && flags.injection;
            if !is_injected && !image.is_used_by(profile) {
                return usage(format!(
                    "--image {}={reference} has no effect: {} has no such image; leave it out",
                    image.name(),
                    profile.name()
                ));
            }
        }

        if let Some(namespace) = &flags.namespace {
            settings.namespace = namespace_name("--namespace", namespace)?;
            // That namespace may have a controller of its own.
            settings.controller_namespace = None;
            if matches!(profile, Profile::OneNamespace | Profile::GoVersion) {
                settings.watch_namespace.clone_from(&settings.namespace);
            }
        }

        if let Some(text) = &flags.watch_namespace {
            settings.watch_namespace = watch_namespace(profile, &settings.namespace, text)?;
        }
        if let Some(addr) = &flags.vault_addr {
            settings.vault_addr = Some(vault_addr(profile, addr)?);
        }

        if let Some(replicas) = flags.replicas {
            settings.replicas = replica_count(replicas)?;
        }
        if let Some(secret) = &flags.secret {
            settings.secret = secret_name("--secret", secret)?;
        }

        if let Some(secret) = &flags.tls_secret {
            settings.tls_secret = Some(secret_name("--tls-secret", secret)?);
        }
        if let Some(namespace) = &flags.prometheus_namespace {
            settings.prometheus_namespace = namespace_name("--prometheus-namespace", namespace)?;
        }

        if let Some(namespace) = &flags.controller_namespace {
            settings.controller_namespace = Some(namespace_name("--controller-namespace", namespace)?);
        }
        if let Some(mount) = &flags.pki_mount {
            settings.pki_mount = pki_mount(mount)?;
        }

        settings.bindings = flags.bindings;
        settings.calls |= flags.calls;
        settings.token_review |= flags.token_review;
        Ok(settings)
    }

    /// The quick start has a ConfigMap of its own, so that it does not replace that of a StatefulSet in the same
    /// namespace.
    pub(super) fn config_map(&self) -> &'static str {
        if self.profile == Profile::QuickStart { "kubernetes-vault-quick-start" } else { NAME }
    }

    /// The watched namespace, unless a regular expression selects the namespaces.
    pub(super) fn single_namespace(&self) -> Option<&str> {
        Some(self.watch_namespace.as_str()).filter(|watched| !watched.starts_with('~'))
    }
}

fn policies(flags: &Flags) -> Result<Policies, Error> {
    match (flags.injection, flags.injection_api_version) {
        (true, version) => Ok(Policies::Both(version.unwrap_or_default())),
        (false, Some(_)) => usage("--injection-api-version has no effect alone: add --injection, or leave it out"),
        (false, None) => Ok(if flags.validation { Policies::Validating } else { Policies::None }),
    }
}

/// A flag without an effect is an error, because its user expects one.
fn reject_unused_flags(profile: Profile, flags: &Flags) -> Result<(), Error> {
    use Profile::{ExternalCa, GoVersion, Monitoring, OneNamespace, Production, QuickStart, Replicated, SampleApp};

    let controllers: &[Profile] = &[QuickStart, Replicated, Production, ExternalCa, OneNamespace];
    let table: [(&str, bool, &[Profile]); 14] = [
        ("--bindings", flags.bindings, controllers),
        ("--calls", flags.calls, controllers),
        ("--token-review", flags.token_review, controllers),
        ("--injection", flags.injection, controllers),
        ("--validation", flags.validation, controllers),
        ("--pki-mount", flags.pki_mount.is_some(), &[Production]),
        ("--watch-namespace", flags.watch_namespace.is_some(), controllers),
        (
            "--vault-addr",
            flags.vault_addr.is_some(),
            &[QuickStart, Replicated, Production, ExternalCa, OneNamespace, GoVersion, SampleApp],
        ),
        ("--replicas", flags.replicas.is_some(), &[Replicated, Production, ExternalCa]),
        (
            "--secret",
            flags.secret.is_some(),
            &[QuickStart, Replicated, Production, ExternalCa, OneNamespace, GoVersion, SampleApp],
        ),
        ("--tls-secret", flags.tls_secret.is_some(), &[Production, ExternalCa, Monitoring]),
        ("--prometheus-namespace", flags.prometheus_namespace.is_some(), &[Production, ExternalCa]),
        ("--controller-namespace", flags.controller_namespace.is_some(), &[SampleApp]),
        ("--mode", flags.mode.is_some(), &[SampleApp]),
    ];

    for (flag, is_given, profiles) in table {
        if is_given && !profiles.contains(&profile) {
            let names: Vec<&str> = profiles.iter().map(|profile| profile.name()).collect();
            return usage(format!(
                "{flag} has no effect for {}: leave it out, or choose {}",
                profile.name(),
                any_of(&names)
            ));
        }
    }

    Ok(())
}

fn any_of(names: &[&str]) -> String {
    match names {
        [rest @ .., last] if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        names => names.concat(),
    }
}

fn watch_namespace(profile: Profile, namespace: &str, text: &str) -> Result<String, Error> {
    let parsed = match WatchNamespace::parse(text) {
        Ok(parsed) => parsed,
        Err(reason) => return usage(format!("--watch-namespace {reason}")),
    };
    let Some(name) = parsed.exact() else {
        if profile == Profile::OneNamespace {
            return usage(
                "--watch-namespace with \"~\" needs permissions in all namespaces, which one-namespace does not have: choose quick-start, \
                 replicated, production or external-ca",
            );
        }

        if has_variable(text) {
            return usage(
                "--watch-namespace: \"$\" with the next character names a variable of the controller's environment; use \"$\" at the end only",
            );
        }

        return Ok(text.to_owned());
    };

    if profile == Profile::OneNamespace && name != namespace {
        return usage(format!(
            "one-namespace serves the namespace that it is in, and that is {namespace}: give --namespace {name} alone, or choose quick-start"
        ));
    }

    Ok(name.to_owned())
}

fn vault_addr(profile: Profile, text: &str) -> Result<String, Error> {
    let Some(addr) = VaultAddr::parse(text).filter(|_| !text.contains('$')) else {
        return usage(
            "--vault-addr must be an http:// or https:// URL with a host and without a password, such as \
             https://vault.example:8200",
        );
    };

    if profile.has_tls() && !addr.is_https() {
        return usage(format!(
            "{} verifies Vault by its CA, and http:// has no certificate: give an https:// address, or choose replicated",
            profile.name()
        ));
    }

    Ok(text.to_owned())
}

fn pki_mount(text: &str) -> Result<String, Error> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let is_valid = |part: &str| part.starts_with(is_word) && part.chars().all(|c| is_word(c) || "-.".contains(c));
    if text.split('/').all(is_valid) {
        return Ok(text.to_owned());
    }
    usage(format!("--pki-mount {text:?} is not a valid mount: give a path such as kubernetes-vault-pki or team/pki"))
}

fn replica_count(replicas: u32) -> Result<u32, Error> {
    if REPLICAS.contains(&replicas) {
        return Ok(replicas);
    }

    let why = match replicas {
        0 => "no pod would be served",
        2 => "two cannot tolerate the loss of one",
        4 => "four tolerate the loss of one, as three do",
        _ => "at most five vote",
    };
    usage(format!("--replicas {replicas}: {why}; give 1, 3 or 5"))
}

fn namespace_name(flag: &str, text: &str) -> Result<String, Error> {
    if is_dns_label(text) {
        return Ok(text.to_owned());
    }
    usage(format!("{flag} {text:?} is not a valid namespace: {LABEL_ACCEPTED}"))
}

fn secret_name(flag: &str, text: &str) -> Result<String, Error> {
    /// The limit of the API server.
    const LENGTH_MAX: usize = 253;
    if text.len() <= LENGTH_MAX && text.split('.').all(is_dns_label) {
        return Ok(text.to_owned());
    }
    usage(format!("{flag} {text:?} is not a valid Secret name: for each part between periods, use {LABEL_ACCEPTED}"))
}
