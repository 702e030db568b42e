//! Turns the flags into the settings of a case: applies defaults, and rejects flags that contradict each other or have
//! no effect.

use std::collections::BTreeMap;

use super::case::{Case, Image, Mode};
use super::error::Error;
use super::flags::Flags;
use config::{LABEL_ACCEPTED, VaultAddr, WatchNamespace, is_dns_label};

/// The name of the namespace, the service and the Secret.
pub(super) const NAME: &str = "kubernetes-vault";
/// The namespace of a case that serves only its own namespace: an example.
const TEAM_NAMESPACE: &str = "team-a";
/// The namespace of the sample application, which the quick start serves.
const SAMPLE_NAMESPACE: &str = "default";
/// The Go version's manifests name no namespace, so kubectl uses its default.
const GO_VERSION_NAMESPACE: &str = "default";

/// The namespaces that trial installations serve: those of the sample application.
const TRIAL_WATCH: &str = "~^(default|sample-.*)$";
/// The namespaces that production installations serve: an example, to be replaced with --watch-namespace.
const TEAM_WATCH: &str = "~^team-";
/// The default mount of `deploy/vault/pki.sh`.
const PKI_MOUNT: &str = "pki";
/// More than five do not vote.
const REPLICAS: [u32; 3] = [1, 3, 5];

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Watch {
    One(String),
    /// The regular expression, with its `~`.
    Matching(String),
}

impl Watch {
    /// The value of `kubernetes.watchNamespace`.
    pub(super) fn text(&self) -> &str {
        match self {
            Self::One(text) | Self::Matching(text) => text,
        }
    }

    pub(super) fn one(&self) -> Option<&str> {
        match self {
            Self::One(name) => Some(name),
            Self::Matching(_) => None,
        }
    }
}

/// The settings of a case.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Settings {
    pub(super) case: Case,
    pub(super) namespace: String,
    pub(super) watch: Watch,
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
    pub(super) pki_mount: String,
    /// `None`: the sample application does not authenticate.
    pub(super) controller_namespace: Option<String>,
    images: BTreeMap<Image, String>,
}

impl Settings {
    /// The default settings of a case, with these images.
    pub(super) fn documented(case: Case, mode: Mode, images: BTreeMap<Image, String>) -> Self {
        let (namespace, watch) = match case {
            Case::OneNamespace => (TEAM_NAMESPACE, Watch::One(TEAM_NAMESPACE.to_owned())),
            Case::SampleApp => (SAMPLE_NAMESPACE, Watch::Matching(TRIAL_WATCH.to_owned())),
            Case::GoVersion => (GO_VERSION_NAMESPACE, Watch::One(GO_VERSION_NAMESPACE.to_owned())),
            Case::Production | Case::ExternalCa => (NAME, Watch::Matching(TEAM_WATCH.to_owned())),
            _ => (NAME, Watch::Matching(TRIAL_WATCH.to_owned())),
        };
        Self {
            case,
            namespace: namespace.to_owned(),
            watch,
            vault_addr: None,
            replicas: if case.has_one_replica() { 1 } else { 3 },
            secret: if case == Case::SampleApp { "sample-app" } else { NAME }.to_owned(),
            tls_secret: case.is_secured().then(|| "kubernetes-vault-tls".to_owned()),
            prometheus_namespace: "monitoring".to_owned(),
            mode,
            bindings: false,
            calls: case.is_secured(),
            token_review: false,
            pki_mount: PKI_MOUNT.to_owned(),
            controller_namespace: Some(NAME.to_owned()),
            images,
        }
    }

    /// Reads the flags for `case`; the error names the first contradiction.
    pub(super) fn read(case: Case, flags: &Flags) -> Result<Self, Error> {
        reject_unused_flags(case, flags)?;
        let mut settings = Self::documented(case, flags.mode.unwrap_or_default(), images(&flags.images)?);
        for (image, reference) in &settings.images {
            if !image.is_of(case) {
                return usage(format!(
                    "--image {}={reference} has no effect: {} has no such image; leave it out",
                    image.name(),
                    case.name()
                ));
            }
        }
        if let Some(namespace) = &flags.namespace {
            settings.namespace = label("--namespace", namespace)?;
            // That namespace may have a controller of its own.
            settings.controller_namespace = None;
            if matches!(case, Case::OneNamespace | Case::GoVersion) {
                settings.watch = Watch::One(settings.namespace.clone());
            }
        }
        if let Some(text) = &flags.watch_namespace {
            settings.watch = watch(case, &settings.namespace, text)?;
        }
        if let Some(addr) = &flags.vault_addr {
            settings.vault_addr = Some(vault_addr(case, addr)?);
        }
        if let Some(replicas) = flags.replicas {
            settings.replicas = count(replicas)?;
        }
        if let Some(secret) = &flags.secret {
            settings.secret = subdomain("--secret", secret)?;
        }
        if let Some(secret) = &flags.tls_secret {
            settings.tls_secret = Some(subdomain("--tls-secret", secret)?);
        }
        if let Some(namespace) = &flags.prometheus_namespace {
            settings.prometheus_namespace = label("--prometheus-namespace", namespace)?;
        }
        if let Some(namespace) = &flags.controller_namespace {
            settings.controller_namespace = Some(label("--controller-namespace", namespace)?);
        }
        if let Some(mount) = &flags.pki_mount {
            settings.pki_mount = pki_mount(mount)?;
        }
        settings.bindings = flags.bindings;
        settings.calls |= flags.calls;
        settings.token_review = flags.token_review;
        Ok(settings)
    }

    /// The quick start has a ConfigMap of its own, so that it does not replace that of a StatefulSet in the same
    /// namespace.
    pub(super) fn config_map(&self) -> &'static str {
        if self.case == Case::QuickStart { "kubernetes-vault-quick-start" } else { NAME }
    }

    pub(super) fn image(&self, image: Image) -> String {
        self.images.get(&image).cloned().unwrap_or_else(|| image.default_reference())
    }

    /// The Secret with certificates, if the controller mounts one.
    pub(super) fn certificates(&self) -> Option<&str> {
        self.tls_secret.as_deref().filter(|_| self.case.is_secured())
    }

    /// Then the namespace is a team's: it already exists, and this command must not change it.
    pub(super) fn serves_only_its_own_namespace(&self) -> bool {
        self.watch.one() == Some(&self.namespace)
    }
}

pub(super) fn images(given: &[String]) -> Result<BTreeMap<Image, String>, Error> {
    let mut images = BTreeMap::new();
    for text in given {
        let Some((name, reference)) = text.split_once('=') else {
            return usage(format!(
                "--image {text}: give NAME=IMAGE, such as controller=registry.example/controller:1.0"
            ));
        };
        let Some((_, image)) = Image::ALL.into_iter().find(|(known, _)| *known == name) else {
            return usage(format!(
                "--image {text}: there is no image {name:?}; there are controller, init and sample-app"
            ));
        };
        check_reference(name, reference)?;
        if images.insert(image, reference.to_owned()).is_some() {
            return usage(format!("--image {name}=... is given twice; give it once"));
        }
    }
    Ok(images)
}

fn check_reference(name: &str, reference: &str) -> Result<(), Error> {
    let (rest, digest) = match reference.split_once('@') {
        Some((rest, digest)) => (rest, Some(digest)),
        None => (reference, None),
    };
    if let Some(digest) = digest {
        let is_hex =
            |hex: &str| hex.len() == 64 && hex.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b));
        if !digest.strip_prefix("sha256:").is_some_and(is_hex) {
            return usage(format!(
                "--image {name}={reference}: a digest is \"sha256:\" and 64 hexadecimal digits; give that, or a tag"
            ));
        }
    }
    let (path, tag) = match rest.rsplit_once(':') {
        // After the colon of a registry's port there is a slash.
        Some((path, tag)) if !tag.contains('/') => (path, Some(tag)),
        _ => (rest, None),
    };
    let word = |text: &str, more: &str| {
        let fits = |c: char| c.is_ascii_alphanumeric() || more.contains(c);
        text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_') && text.chars().all(fits)
    };
    let fits = path.split('/').all(|part| word(part, ".-_:")) && tag.is_none_or(|tag| word(tag, ".-_"));
    if !fits {
        return usage(format!(
            "--image {name}={reference}: that is not a valid image; give one such as registry.example/{name}:1.0"
        ));
    }
    if digest.is_none() && tag.is_none_or(|tag| tag == "latest") {
        // Nodes would keep different images under that name.
        return usage(format!(
            "--image {name}={reference}: name a version, by a tag other than \"latest\" or by digest, so that all nodes run the same"
        ));
    }
    Ok(())
}

/// A flag without an effect is an error, because its user expects one.
fn reject_unused_flags(case: Case, flags: &Flags) -> Result<(), Error> {
    use Case::{ExternalCa, GoVersion, Monitoring, OneNamespace, Production, QuickStart, Replicated, SampleApp};
    let controllers: &[Case] = &[QuickStart, Replicated, Production, ExternalCa, OneNamespace];
    let table: [(&str, bool, &[Case]); 12] = [
        ("--bindings", flags.bindings, controllers),
        ("--calls", flags.calls, controllers),
        ("--token-review", flags.token_review, controllers),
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
    for (flag, is_given, cases) in table {
        if is_given && !cases.contains(&case) {
            let names: Vec<&str> = cases.iter().map(|case| case.name()).collect();
            return usage(format!(
                "{flag} has no effect for {}: leave it out, or choose {}",
                case.name(),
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

fn watch(case: Case, namespace: &str, text: &str) -> Result<Watch, Error> {
    let parsed = match WatchNamespace::parse(text) {
        Ok(parsed) => parsed,
        Err(reason) => return usage(format!("--watch-namespace {reason}")),
    };
    let Some(name) = parsed.exact() else {
        if case == Case::OneNamespace {
            return usage(
                "--watch-namespace with \"~\" needs rights in all namespaces, which one-namespace does not have: choose quick-start, \
                 replicated, production or external-ca",
            );
        }
        let begins_a_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '{');
        if text.split('$').skip(1).any(|rest| rest.starts_with(begins_a_name)) {
            return usage(
                "--watch-namespace: \"$\" before a letter names a variable of the controller's environment; use \"$\" at the end only",
            );
        }
        return Ok(Watch::Matching(text.to_owned()));
    };
    if case == Case::OneNamespace && name != namespace {
        return usage(format!(
            "one-namespace serves the namespace that it is in, and that is {namespace}: give --namespace {name} alone, or choose quick-start"
        ));
    }
    Ok(Watch::One(name.to_owned()))
}

fn vault_addr(case: Case, text: &str) -> Result<String, Error> {
    let Some(addr) = VaultAddr::parse(text).filter(|_| !text.contains('$')) else {
        return usage(
            "--vault-addr must be an http:// or https:// URL with a host and without a password, such as \
             https://vault.example:8200",
        );
    };
    if case.is_secured() && !addr.is_https() {
        return usage(format!(
            "{} verifies Vault by its CA, and http:// has no certificate: give an https:// address, or choose replicated",
            case.name()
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

fn count(replicas: u32) -> Result<u32, Error> {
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

fn label(flag: &str, text: &str) -> Result<String, Error> {
    if is_dns_label(text) {
        return Ok(text.to_owned());
    }
    usage(format!("{flag} {text:?} is not a valid namespace: {LABEL_ACCEPTED}"))
}

fn subdomain(flag: &str, text: &str) -> Result<String, Error> {
    /// The limit of the API server.
    const LONGEST: usize = 253;
    if text.len() <= LONGEST && text.split('.').all(is_dns_label) {
        return Ok(text.to_owned());
    }
    usage(format!("{flag} {text:?} is not a valid name of a Secret: parts between periods, each {LABEL_ACCEPTED}"))
}

fn usage<T>(why: impl Into<String>) -> Result<T, Error> {
    Err(Error::Usage(why.into()))
}
