//! The code, the cause and the remedy of each finding. A code is part of the JSON output, and never changes.
//!
//! A message may have names and parsed references, but no other part of a value.

use std::collections::BTreeSet;
use std::fmt::Display;

use references::line::REFERENCES_MAX;
use references::place::Refusal;
use serde::Serialize;

use crate::error::{Failure, TEMPLATES_MAX, TIME_MAX};
use crate::object::{ObjectName, shortened};

/// A longer list of names would hide the remedy.
const NAMES_MAX: usize = 50;

const IGNORE: &str = "the annotation pod.boostport.com/vault-unresolved-references: ignore";
const ADD_LABEL: &str = "Give the pod template the label pod.boostport.com/vault-approle or vault-role";
const USE_LABEL: &str =
    "Remove the pod's own init container of kubernetes-vault and its annotation, and use the label.";
const OWN_SECRET: &str = "an existing Secret, which you also pass to lint with --existing FILE";
const REAL_SECRET: &str = "a Secret that Vault Secrets Operator or External Secrets fills";

#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    Error,
    Advice,
    /// It never changes the exit code, so a release that has passed with `--strict` still does.
    Note,
}

#[derive(Clone)]
pub(crate) struct Message {
    pub(crate) severity: Severity,
    pub(crate) code: &'static str,
    pub(crate) cause: String,
    pub(crate) remedy: String,
}

/// What a pod template needs for one reference in a Secret or ConfigMap.
pub(crate) enum Need<'a> {
    Object(&'a str),
    Variable { container: &'a str, name: &'a str, object: &'a str },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Malformed {
    NoKey,
    NotBase64,
    NotText,
    Notation,
    VariableName,
    DefinedTwice,
    UrlEncoded,
    InvalidLine,
    UnknownContainer,
    RepeatedLine,
    Comment,
}

fn error(code: &'static str, cause: impl Into<String>, remedy: impl Into<String>) -> Message {
    Message { severity: Severity::Error, code, cause: cause.into(), remedy: remedy.into() }
}

fn advice(code: &'static str, cause: impl Into<String>, remedy: impl Into<String>) -> Message {
    Message { severity: Severity::Advice, ..error(code, cause, remedy) }
}

fn note(code: &'static str, cause: impl Into<String>, remedy: impl Into<String>) -> Message {
    Message { severity: Severity::Note, ..error(code, cause, remedy) }
}

fn listed(names: &BTreeSet<String>) -> String {
    let first: Vec<&str> = names.iter().take(NAMES_MAX).map(String::as_str).collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

// Invalid references.

pub(crate) fn malformed(kind: Malformed) -> Message {
    match kind {
        Malformed::NoKey => invalid("it has no key", "Write ${vault:PATH#KEY}"),
        Malformed::NotBase64 => invalid("this field holds base64", "Encode the value, or move it to stringData"),
        Malformed::NotText => invalid("the value is not UTF-8 text", "Save it as UTF-8"),
        Malformed::Notation => invalid(
            "a variable cannot have this notation",
            "Write vault:PATH#KEY on one line, in lower case, without quotes or a second #. For text that starts with \
             vault:, write vault::",
        ),
        Malformed::VariableName => {
            invalid("its variable needs another name", "Use letters, digits, _, . and -, and start with a letter or _")
        }
        Malformed::DefinedTwice => {
            invalid("its variable has a second definition", "Keep one, or replace both with a line of vault-secret-env")
        }
        Malformed::UrlEncoded => invalid(
            "a chart has URL-encoded it, so a variable gets it as text",
            "Define the variable with a line of vault-secret-env, and write ${vault:PATH#KEY encode=url} there",
        ),
        Malformed::InvalidLine => invalid("the line is not valid", "Write [CONTAINER/]VARIABLE=PATH#KEY"),
        Malformed::UnknownContainer => invalid("the line names no container of the pod", "Correct the name"),
        Malformed::RepeatedLine => invalid("the line repeats the variable of an earlier line", "Keep one"),
        Malformed::Comment => invalid(
            "the comment after it becomes a part of the value",
            "Move the comment to a line of its own, or put the value in quotes",
        ),
    }
}

/// The init container prints the same errors of the crate `references`. Their first sentence is the cause.
pub(crate) fn unparsable(error: &dyn Display) -> Message {
    let text = error.to_string();
    let (cause, remedy) = text.split_once(". ").unwrap_or((&text, "See docs/references.md"));
    invalid(cause, remedy)
}

pub(crate) fn ciphertext() -> Message {
    advice(
        "ciphertext",
        "The value is a ciphertext of the transit engine, and the application gets it as text.",
        format!("Store the value in a KV secret. If the application decrypts it, add {IGNORE}."),
    )
}

pub(crate) fn joined_lines() -> Message {
    let cause = "The line seems to contain the next one, whose variable is then not set.";
    error(
        "joined-lines",
        cause,
        format!("In YAML, start the annotation with | in place of >. If the line is right, add {IGNORE}."),
    )
}

fn invalid(cause: &str, remedy: &str) -> Message {
    error("malformed", format!("The reference is invalid: {cause}."), format!("{remedy}."))
}

pub(crate) fn text_after_value(path: &str) -> Message {
    let cause = format!("The chart adds text after the value {path}, and that becomes a part of its key.");
    error("malformed", cause, "Write ${vault:PATH#KEY}.")
}

pub(crate) fn key_mismatch(difference: &str) -> Message {
    let cause = format!("The private key will not fit the certificate, because the references to {difference}.");
    error("key-mismatch", cause, "Make both the same, or use one line with format=tls.")
}

// Pods that would get a reference as text.

pub(crate) fn annotation_without_label() -> Message {
    let cause = "The annotation has no effect, because the pod has no label.";
    error("no-label", cause, format!("{ADD_LABEL}, or run lint --fix."))
}

pub(crate) fn variable_without_label() -> Message {
    let cause = "The pod has no label, so the variable gets the reference as text.";
    error("no-label", cause, format!("{ADD_LABEL}, or run lint --fix."))
}

impl Need<'_> {
    pub(crate) fn step(&self) -> String {
        let resolve = |object| format!("add {object} to its annotation pod.boostport.com/vault-resolve");
        match self {
            Self::Object(object) => resolve(object),
            Self::Variable { container, name, object } => {
                format!(
                    "define {name} in the env of the container {container} with an optional valueFrom, and {}",
                    resolve(object)
                )
            }
        }
    }
}

pub(crate) fn read_as_text(reader: &ObjectName, has_label: bool, need: &Need<'_>) -> Message {
    let step = need.step();
    let (code, how) = if matches!(need, Need::Object(_)) { ("not-named", "") } else { ("env-from", " with envFrom") };
    let cause = format!("{reader} reads this reference as text{how}.");
    if has_label {
        error(code, cause, format!("In the pod template, {step}. lint --fix does that."))
    } else {
        error("no-label", cause, format!("{ADD_LABEL}, and {step}. lint --fix does that."))
    }
}

pub(crate) fn annotation_of_injected_pod() -> Message {
    error("injected-pod", "The annotation has no effect, because the pod has its own init container.", USE_LABEL)
}

pub(crate) fn variable_of_injected_pod() -> Message {
    let cause = "The pod has its own init container, so the variable gets the reference as text.";
    error("injected-pod", cause, USE_LABEL)
}

pub(crate) fn read_by_injected_pod(reader: &ObjectName) -> Message {
    error("injected-pod", format!("{reader} has its own init container, and reads this reference as text."), USE_LABEL)
}

// Labels and annotations without an effect.

pub(crate) fn outside_of_template() -> Message {
    note("no-effect", "This has no effect outside of the pod template.", "Move it to the metadata of the pod template.")
}

pub(crate) fn on_other_kind(kind: &str) -> Message {
    let cause = format!("This has no effect on a {kind}, and no pod template of these manifests has it.");
    note("no-effect", cause, "Move it to the metadata of the pod template.")
}

pub(crate) fn option_as_label() -> Message {
    note("no-effect", "This has no effect as a label.", "Move it to the annotations of the pod template.")
}

pub(crate) fn without_prefix(name: &str) -> Message {
    let field = if name == "vault-approle" { "label" } else { "annotation" };
    let remedy = format!("Give the pod template the {field} pod.boostport.com/{name}.");
    note("no-effect", "This has no effect without its prefix.", remedy)
}

pub(crate) fn not_applied() -> Message {
    let remedy = "Set it in the pod's own containers of kubernetes-vault. Or remove them, and use only the label.";
    note("no-effect", "This has no effect, because the pod has its own init container.", remedy)
}

// Pods that the policies refuse.

pub(crate) fn refused(words_of_policy: &str) -> Message {
    error("refused-pod", "The admission policy would refuse this pod.", format!("{words_of_policy}."))
}

pub(crate) fn invalid_pod(remedy: &str) -> Message {
    error("refused-pod", "The API server would refuse this pod.", format!("{remedy}."))
}

pub(crate) fn refused_with_token(words_of_policy: &str) -> Message {
    let cause = "The admission policy would refuse this pod, unless its service account mounts no token.";
    advice("uncertain-pod", cause, format!("{words_of_policy}."))
}

pub(crate) fn path_conflict(container: &str) -> Message {
    advice(
        "uncertain-pod",
        format!(
            "In most images /var/run is /run. Then vault-secrets-path hides another mount, and {container} cannot start."
        ),
        "Set automountServiceAccountToken: false if that mount is its token, or mount each file of the volume vault-secrets \
         with subPath.",
    )
}

pub(crate) fn unless_operator_adds(kind: &str, message: Message) -> Message {
    let cause = format!("{} The operator of {kind} may still add what the template lacks.", message.cause);
    advice("uncertain-pod", cause, message.remedy)
}

pub(crate) fn windows_pod() -> Message {
    error("refused-pod", "The init container needs Linux.", "Remove the references from this Windows pod.")
}

pub(crate) fn only_secret_id() -> Message {
    error("refused-pod", "The pod gets only a secret_id, and no secrets.", "Remove the annotation vault-credentials.")
}

pub(crate) fn too_many_references() -> Message {
    let cause = format!("The pod has more than {REFERENCES_MAX} references in variables.");
    error("refused-pod", cause, "Use vault-secret-files.")
}

pub(crate) fn named_but_not_read(name: &str) -> Message {
    // Other text may be a value at the wrong place.
    let shown = if name.starts_with("secret/") || name.starts_with("configmap/") { name } else { "an object" };
    let cause = format!("The annotation names {shown}, which the pod does not read.");
    error("refused-pod", cause, "List only objects that the pod reads, as secret/NAME or configmap/NAME.")
}

pub(crate) fn other_projected_sources(volume: &str, are_objects: bool) -> Message {
    let remedy = if are_objects {
        "Add them to the annotation. lint --fix does that."
    } else {
        "Move the token or the downward API to a volume of its own, or use vault-secret-files."
    };

    error(
        "refused-pod",
        format!("The projected volume {volume} has other sources, which would get no updates."),
        remedy,
    )
}

// Other readers.

pub(crate) fn unread_object(name: &str) -> Message {
    let cause = "No pod in these manifests reads this object. A program that reads it from the API server gets the \
                 reference as text.";

    let remedy = format!(
        "Remove the reference, and give the chart {REAL_SECRET}. If a labelled pod of other manifests resolves it, or \
         nothing reads it, give the object {IGNORE}, or run lint with --allow-unread {}.",
        shortened(name)
    );
    error("unread-object", cause, remedy)
}

pub(crate) fn in_pull_secret(message: Message) -> Message {
    let remedy =
        format!("A pull secret must be a real Secret, because the kubelet reads it. Give the chart {REAL_SECRET}.");
    Message { remedy, ..message }
}

pub(crate) fn unread_key() -> Message {
    let cause = "No pod in these manifests reads this key. A program that reads it from the API server gets the \
                 reference as text.";
    advice("unread-key", cause, "If the application does not need the value, remove it.")
}

pub(crate) fn other_reader(reader: &ObjectName, name: &str) -> Message {
    let cause = format!("{reader} names {name}, which has a reference. Its controller gets that reference as text.");
    let remedy = format!("Give it {REAL_SECRET}. If it reads no key with a reference, give it {IGNORE}.");
    advice("other-reader", cause, remedy)
}

/// Each step is from [`Need::step`].
pub(crate) fn embedded_template(holder: &ObjectName, steps: &BTreeSet<String>) -> Message {
    let cause = format!("{holder} has a pod template, whose pods would read references as text.");
    let remedy =
        format!("{ADD_LABEL}, and {}. Use the chart's values, because lint --fix changes no data.", listed(steps));
    advice("other-reader", cause, remedy)
}

pub(crate) fn in_argument() -> Message {
    error(
        "unresolved-field",
        "The container gets this reference as text, because a command line is not resolved.",
        "Put the reference into an environment variable of the container, and write $(NAME) here, or \"$NAME\" in a \
         shell script. With a chart, write that as the value, and add the variable to its list of extra variables.",
    )
}

pub(crate) fn in_other_field() -> Message {
    let remedy = format!(
        "Pass the secret in an environment variable or a file. If the text is not for kubernetes-vault, give the \
         object {IGNORE}."
    );
    error("unresolved-field", "Nothing resolves a reference in this field.", remedy)
}

pub(crate) fn unknown_kind(kind: &str) -> Message {
    let cause = format!("lint does not know the kind {kind}. Whatever reads it gets the reference as text.");
    let remedy = format!(
        "Use a field that names {REAL_SECRET}. If an operator puts the reference into a labelled pod that resolves it, \
         give the object {IGNORE}."
    );
    error("unknown-kind", cause, remedy)
}

// What a chart does to a value.

pub(crate) fn hashed(origin: &str) -> Message {
    let cause =
        format!("This is a hash of {origin}. The server would accept the text of the reference as its password.");
    let remedy = format!(
        "Store the hash in Vault too. Give the chart a reference to it, in a value that takes the hash or in {OWN_SECRET}."
    );
    error("hashed", cause, remedy)
}

pub(crate) fn unexplained_hash() -> Message {
    let cause = "This is a bcrypt hash of an unknown text. If the chart has hashed a reference, the server accepts that \
                 reference as its password.";
    let remedy = format!(
        "Move each reference from --set into a file, and pass that to lint with --values. If this is the hash of a real \
         password, give the object {IGNORE}."
    );
    advice("unexplained-hash", cause, remedy)
}

pub(crate) fn encoded() -> Message {
    let remedy = format!(
        "Write ${{vault:PATH#KEY encode=base64}} into {OWN_SECRET}. That key must have the whole text, such as \
         USER:PASSWORD. If the application decodes and resolves the reference, give the object {IGNORE}."
    );
    error("encoded", "This has a reference in base64, which nothing resolves.", remedy)
}

pub(crate) fn missing_value() -> Message {
    let cause = "The manifests do not have this reference. The chart does not use the value, or changes it.";
    let remedy =
        format!("If the application needs it, check the value's name, or put the reference into {OWN_SECRET}.");
    advice("missing-value", cause, remedy)
}

/// `has_one`: the reference names an encoding, which does not fit its place.
pub(crate) fn no_encoding(has_one: bool, risk: &Refusal, remedy: &str) -> Message {
    let cause = match risk {
        Refusal::UnknownFormat if has_one => "The encoding does not cover this place",
        Refusal::UnknownFormat => "The format of this place is unknown",
        _ => "The reference is a setting or in quotes inside a string",
    };

    let cause = format!("{cause}, so a value with a special character stops the pod.");
    let remedy = format!("{remedy}.");
    if has_one { advice("wrong-encoding", cause, remedy) } else { advice("no-encoding", cause, remedy) }
}

pub(crate) fn raw_expansion(remedy: &str) -> Message {
    let cause = "The kubelet puts a secret here without escapes, so a value with a special character stops the pod.";
    advice("no-encoding", cause, format!("{remedy}."))
}

pub(crate) fn not_decoded() -> Message {
    let cause = "This field is for binary data, and Vault holds that as base64. The application would get the base64.";
    let remedy = "After the key, add decode=base64. lint --fix does that. If the value is text, add encode=none.";
    error("not-decoded", cause, remedy)
}

pub(crate) fn hidden_reference(reader: &ObjectName, target: &str) -> Message {
    let cause =
        format!("The line {target} of vault-secret-env in {reader} hides this reference, and names another one.");
    let remedy = "Delete the line, and run lint --fix again. If the line is meant, define the variable in the \
                  container's env.";
    error("env-from", cause, remedy)
}

/// For a variable, `line` has its workload, and the line of `vault-secret-env` that gives it the plain value.
pub(crate) fn mixed_encoding(line: Option<(ObjectName, String)>) -> Message {
    let cause = "The same reference is inside a text and stands alone here, and no encoding fits both. Here the \
                 application gets the secret with its special characters escaped.";
    let plain = "remove encode, so that each place decides";
    let remedy = match line {
        Some((reader, line)) => {
            format!(
                "In the pod template of {reader}, add the line `{line}` to its annotation \
                 pod.boostport.com/vault-secret-env. Or {plain}."
            )
        }
        None => format!("Give this place a reference of its own, if the chart allows that. Or {plain}."),
    };
    advice("wrong-encoding", cause, remedy)
}

pub(crate) fn in_single_quotes() -> Message {
    let cause =
        "The encoding escapes a quote with a backslash. In single quotes, some MySQL clients keep that backslash.";
    let remedy = "Use double quotes, or none. If the chart sets them, use a secret without ', and write encode=none.";
    advice("wrong-encoding", cause, remedy)
}

pub(crate) fn no_sidecar(reader: &ObjectName) -> Message {
    let remedy = "Give the pod template the annotation pod.boostport.com/vault-keep: \"true\", or restart the pod after \
                  an edit.";
    advice("no-sidecar", format!("{reader} gets a copy of this object, which will not follow edits."), remedy)
}

// What lint cannot see.

pub(crate) fn unseen_objects(names: &BTreeSet<String>) -> Message {
    let cause = format!("Pods without the label read objects that lint has not seen: {}.", listed(names));
    let remedy = format!(
        "A reference in them would stay text. Pass them to lint with --existing FILE. If they have none, you can give \
         the pod templates {IGNORE}."
    );
    advice("unseen-object", cause, remedy)
}

pub(crate) fn unlisted_objects(names: &BTreeSet<String>) -> Message {
    let cause = format!("The list lacks the references in objects that lint has not seen: {}.", listed(names));
    advice("unseen-object", cause, "Pass them to lint with --existing FILE.")
}

pub(crate) fn unchecked_pod(failure: Failure) -> Message {
    let why = match failure {
        Failure::Evaluator => "the evaluator has failed. A field may be missing, or have the wrong type".to_owned(),
        Failure::TooLarge => "the pod is too large. The API server may refuse it for the same reason".to_owned(),
        Failure::OutOfTime => format!("the pods need more than {} seconds", TIME_MAX.as_secs()),
    };

    let remedy = "Check a pod of this template with kubectl create --dry-run=server.";
    advice("unchecked-pod", format!("lint has skipped the admission policies, because {why}."), remedy)
}

pub(crate) fn too_many_templates() -> Message {
    let cause = format!(
        "lint has skipped the admission policies from here on, because there are more than {TEMPLATES_MAX} different \
         pod templates with the label."
    );
    advice("unchecked-pod", cause, "Check one release at a time.")
}

pub(crate) fn unread_values(why: &dyn Display) -> Message {
    let cause = format!("lint has skipped these values, and may miss a hashed reference: {why}.");
    advice("unread-values", cause, "Correct the file, or move its references into a file of their own.")
}

pub(crate) fn empty_input() -> Message {
    advice("empty-input", "The input has no objects.", "Check whether the command that writes it has failed.")
}
