//! Pods that would get a reference as text, settings without an effect, and pods that would be refused.

use std::fmt::Display;

use ::references::line::{FILES_MAX, REFERENCES_MAX};

use super::{ADD_LABEL, IGNORE, Message, Need, Severity, USE_LABEL, advice, error, note, unchecked_reference};
use crate::object::ObjectName;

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

fn no_effect(cause: &str, remedy: &str) -> Message {
    error("no-effect", cause, format!("{remedy} If it is on purpose, give the object {IGNORE}."))
}

pub(crate) fn outside_of_template() -> Message {
    no_effect("This has no effect outside of the pod template.", "Move it to the metadata of the pod template.")
}

pub(crate) fn on_other_kind(kind: &str) -> Message {
    let cause = format!("This has no effect on a {kind}, and no pod template of these manifests has it.");
    note("no-effect", cause, "Move it to the metadata of the pod template.")
}

pub(crate) fn option_as_label() -> Message {
    no_effect("This has no effect as a label.", "Move it to the annotations of the pod template.")
}

/// In the pod of others, the name may belong to another tool.
pub(crate) fn without_prefix(key: &str, is_our_pod: bool) -> Message {
    let name = key.split_once('/').map_or(key, |(_, name)| name);
    let field = if name == "vault-approle" { "label" } else { "annotation" };
    let remedy = format!("Give the pod template the {field} pod.boostport.com/{name}.");

    let message = no_effect("This has no effect without its prefix.", &remedy);
    if is_our_pod { message } else { Message { severity: Severity::Note, ..message } }
}

pub(crate) fn not_applied() -> Message {
    let remedy = "Set it in the pod's own containers of kubernetes-vault. Or remove them, and use only the label.";
    no_effect("This has no effect, because the pod has its own init container.", remedy)
}

pub(crate) fn refused(words_of_policy: &str) -> Message {
    error("refused-pod", "The admission policy would refuse this pod.", format!("{words_of_policy}."))
}

pub(crate) fn invalid_pod(remedy: &str) -> Message {
    error("refused-pod", "The API server would refuse this pod.", format!("{remedy}."))
}

pub(crate) fn refused_with_token(words_of_policy: &str) -> Message {
    let cause = "The admission policy would refuse this pod, unless its service account mounts no token.";
    unchecked_reference("uncertain-pod", cause, format!("{words_of_policy}."))
}

pub(crate) fn path_conflict(container: &str) -> Message {
    unchecked_reference(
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
    unchecked_reference("uncertain-pod", cause, message.remedy)
}

pub(crate) fn long_token(audience: &str, seconds_max: u64) -> Message {
    let cause =
        format!("The API server refuses such a long token with the audience {audience}, so the pod cannot start.");

    error("refused-pod", cause, format!("Set expirationSeconds to {seconds_max} or less."))
}

pub(crate) fn windows_pod() -> Message {
    error("refused-pod", "The init container needs Linux.", "Remove the references from this Windows pod.")
}

pub(crate) fn only_secret_id() -> Message {
    error("refused-pod", "The pod gets only a secret_id, and no secrets.", "Remove the annotation vault-credentials.")
}

pub(crate) fn too_many_references() -> Message {
    let cause = format!("The pod has more than {REFERENCES_MAX} references in variables.");
    error("refused-pod", cause, "Put whole secrets into files, with NAME/= or format=json in vault-secret-files.")
}

/// The first sentence of the init container's error is the cause.
pub(crate) fn refused_by_init_container(why: &dyn Display) -> Message {
    let text = why.to_string();
    let (cause, remedy) = text.split_once(". ").unwrap_or((&text, "See docs/references.md"));

    error("refused-pod", format!("The init container would refuse this pod: {cause}."), format!("{remedy}."))
}

pub(crate) fn too_many_copied_files() -> Message {
    refused_by_init_container(&format!(
        "the objects of vault-resolve have more than {FILES_MAX} files. Mount fewer keys"
    ))
}

pub(crate) fn credentials_end(path: &dyn Display) -> Message {
    let cause =
        format!("The credentials from {path} expire or rotate, and the pod would keep running with the old ones.");
    let remedy = "Give the pod template the annotation pod.boostport.com/vault-on-change: restart, as lint --fix does. \
                  That needs the strategy RollingUpdate. For a file that the application reads again, vault-keep: \"true\" \
                  is enough. If they may end, set vault-may-expire: \"true\". If the path is in the installation's KV \
                  store, add --store MOUNT to this command.";

    error("refused-pod", cause, remedy)
}

pub(crate) fn needs_restarts() -> Message {
    let cause = "This needs rolling restarts, and they are off, or you may not read the admission policy that says so.";

    advice("needs-restarts", cause, "Set restarts.enabled=true in the chart.")
}

pub(crate) fn not_marked() -> Message {
    let cause = "This object is from a chart, and has a reference. The API server would refuse to create it again.";
    let remedy = "Upgrade the release with the post-renderer, or print the patches of lint again. Or give the object or \
                  its Namespace the annotation pod.boostport.com/vault-references: allowed.";

    error("not-marked", cause, remedy)
}

pub(crate) fn lacks_all_keys(object: &str) -> Message {
    let cause = format!("{object} stands for a whole secret, but `secrets` would not report a key that the pod lacks.");

    advice("all-keys", cause, "Copy its annotation vault-all-keys to the pod template. lint --fix does that.")
}

pub(crate) fn reported(detail: &str, remedy: &str) -> Message {
    error("reported", format!("The pods have started with a fault that stops a new pod: {detail}."), remedy)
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
