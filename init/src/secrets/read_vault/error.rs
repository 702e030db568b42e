//! Says why a source cannot be read, and what to do. The first sentence is the cause: `explain` relies on that.

use references::Source;
use references::mount::Engine;

use super::json::Object;
use super::request::{Mount, RequestError, SecretRequest};
use crate::secrets::tree::TOTAL_BYTES_MAX;
use crate::vault::{FailedRead, PREFLIGHT_DENIED, VaultError};

/// Vault answers 500 for these causes, although only an operator can fix them: a role outside of `allowed_roles`, a
/// missing connection, and SQL that is wrong or not permitted.
const MISCONFIGURED: [&str; 3] = ["is not an allowed role", "failed to find entry for connection", "SQLSTATE 42"];

/// The warning in Vault's 404 for a path of KV version 1, after the mount has been upgraded.
const KV_UPGRADED: &str = "Invalid path for a versioned K/V";

/// Vault also denies a path that does not exist, so a rule could grant a misspelt one.
const SPELLING_OR_RULE: &str =
    "Check the spelling of the path. If it is right, add this rule to a policy of the pod's role";

/// How many other places of `data/` an error names.
const LONGER_MOUNTS_MAX: usize = 3;

pub(crate) struct ReadError {
    /// Whole sentences.
    pub(crate) text: String,
    /// `None`: Vault works, but the reference has no secret.
    pub(crate) vault: Option<VaultError>,
    /// Vault did not accept the token at all. A standby may not have replicated the login yet.
    pub(super) is_token_refused: bool,
    /// The response was cut off, because all responses together are too large.
    pub(crate) is_over_budget: bool,
}

impl ReadError {
    pub(crate) fn new(source: &Source, why: &str) -> Self {
        Self {
            text: format!("Cannot read {source}: {why}."),
            vault: None,
            is_token_refused: false,
            is_over_budget: false,
        }
    }

    pub(super) fn over_budget(source: &Source) -> Self {
        let why = format!("the secrets have more than {} MiB in all. Use fewer", TOTAL_BYTES_MAX >> 20);

        Self { is_over_budget: true, ..Self::new(source, &why) }
    }

    /// Whether the reference may be right.
    pub(crate) fn is_outage(&self) -> bool {
        !matches!(self.vault, None | Some(VaultError::Refused { .. } | VaultError::Permanent(_)))
    }

    /// The lookup of the mount has failed.
    pub(super) fn of_mount(source: &Source, error: VaultError) -> Self {
        let is_denied = matches!(error, VaultError::Refused { status: 403, .. });
        let is_token_refused = is_denied && !error.contains(&PREFLIGHT_DENIED);
        let why = if !is_denied {
            other(&error, "Check the path, and let pods reach sys/internal/ui/mounts")
        } else if is_token_refused && source.namespace().is_empty() {
            token_refused(&error)
        } else if source.path.starts_with("v1/") {
            "permission denied, or there is no mount v1/. Remove v1/, which belongs only in a URL".to_owned()
        } else {
            let namespace = if source.namespace().is_empty() { "" } else { " or namespace" };
            format!("permission denied, or there is no such mount{namespace}. {}", guess_rule(source))
        };
        Self { vault: Some(error), is_token_refused, ..Self::new(source, &why) }
    }

    pub(super) fn of_answer(source: &Source, mount: &Mount, error: &RequestError) -> Self {
        if mount.engine == Engine::Pki && *error == RequestError::NoSecret {
            return Self::new(source, &format!("{error}. {}", ca_reference(&mount.path)));
        }
        Self::new(source, &error.to_string())
    }

    pub(super) fn of_secret(source: &Source, request: &SecretRequest, failed: FailedRead) -> Self {
        if let Some(why) = failed.not_found.as_ref().and_then(|body| not_found(body, request)) {
            return Self::new(source, &why);
        }

        let is_upgraded = failed.not_found.is_some_and(|body| String::from_utf8_lossy(&body).contains(KV_UPGRADED));
        let error = match failed.error {
            VaultError::Unavailable { status, words: Some(words), .. }
                if MISCONFIGURED.iter().any(|cause| words.contains(cause)) =>
            {
                VaultError::Refused { status, words }
            }
            error => error,
        };

        let why = match &error {
            _ if is_upgraded => "the mount now has KV version 2, which the next try uses".to_owned(),
            error if error.contains(&["invalid token"]) => token_refused(error),
            VaultError::Refused { status: 403, .. } => {
                let rule = rule(source, &request.path, request.issues);
                format!("permission denied. {SPELLING_OR_RULE}: {rule}. {}", approle_remedy(request.issues))
            }
            VaultError::Refused { status: 405, .. } => {
                other(&error, "The path must support `vault read`, or be issue/ROLE on a PKI mount")
            }
            error => other(error, "Correct the reference, or the role in Vault"),
        };
        Self { vault: Some(error), ..Self::new(source, &why) }
    }
}

/// Explains the body of a 404. `None`: it is not from Vault, or Vault gives its own reason, as for a missing mount.
pub(super) fn not_found(body: &[u8], request: &SecretRequest) -> Option<String> {
    let answer = Object::parse(str::from_utf8(body).ok()?)?;
    let Some(metadata) = answer.object("data").and_then(|data| data.object("metadata")) else {
        let why =
            format!("there is no such secret or version at {}. Create it, or correct the reference", request.path);
        return (answer.get("errors") == Some("[]")).then_some(why);
    };

    let version = metadata.number("version")?;
    Some(if metadata.is_true("destroyed") {
        format!("version {version} is destroyed. Write a new version with `vault kv put`, or pin another one")
    } else {
        format!(
            "version {version} is deleted. Restore it with `vault kv undelete -versions={version}`, or write a new one"
        )
    })
}

fn token_refused(error: &VaultError) -> String {
    format!(
        "Vault does not accept the token ({}). Check token_ttl, token_num_uses and token_bound_cidrs of the pod's role",
        error.text()
    )
}

fn other(error: &VaultError, remedy: &str) -> String {
    format!("{}. {}", error.text().trim_end_matches('.'), error.remedy().unwrap_or(remedy).trim_end_matches('.'))
}

/// Vault does not name the engine to a token that has no permission on the mount.
fn guess_rule(source: &Source) -> String {
    let plain = rule(source, &source.path, source.path.contains("/issue/"));
    let mount_before = |parts: &[&str]| parts.iter().find_map(|part| Some(&source.path[..=source.path.find(part)?]));
    if let Some(mount) =
        mount_before(&["/issuer/", "/issue/", "/creds/", "/static-creds/"]).filter(|_| source.looks_dynamic())
    {
        return format!("Check that `vault secrets list` has the mount {mount}. {SPELLING_OR_RULE}: {plain}");
    }

    if let Some(mount) = mount_before(&["/cert/ca", "/ca/pem", "/ca_chain", "/issuer/"]) {
        return format!("{SPELLING_OR_RULE}: {plain}. {}", ca_reference(mount));
    }
    if ["/data/", "/issue/", "creds/"].iter().any(|part| source.path.contains(part)) {
        return format!("{SPELLING_OR_RULE}: {plain}");
    }

    let with_data = |(end, _): (usize, &str)| format!("{}/data{}", &source.path[..end], &source.path[end..]);
    let mut kv2_paths = source.path.match_indices('/').map(with_data);
    let kv2 = rule(source, &kv2_paths.next().unwrap_or_default(), false);

    let longer: Vec<_> = kv2_paths.take(LONGER_MOUNTS_MAX).collect();
    let longer = match longer.as_slice() {
        [] => String::new(),
        paths => format!(" If the path of the mount is longer, data/ follows it: {}.", paths.join(" or ")),
    };
    format!("{SPELLING_OR_RULE}: {kv2} for KV version 2, otherwise {plain}.{longer} {}", approle_remedy(false))
}

fn ca_reference(mount: &str) -> String {
    format!("The reference {mount}cert/ca_chain#certificate has the CAs of a PKI mount as PEM")
}

fn approle_remedy(issues: bool) -> String {
    format!(
        "For an AppRole, add the path to its key `{}` in installation.applications, and run `kubernetes-vault apply`",
        if issues { "issue" } else { "read" }
    )
}

fn rule(source: &Source, path: &str, issues: bool) -> String {
    let path = format!("{}{path}", source.decoded_namespace());
    format!("path {path:?} {{ capabilities = [\"{}\"] }}", if issues { "update" } else { "read" })
}
