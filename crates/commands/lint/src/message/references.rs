//! Invalid references, and what a chart does to a value.

use std::fmt::Display;

use ::references::env_file::UnusableVariable;
use ::references::place::Refusal;

use super::{IGNORE, Malformed, Message, OWN_SECRET, advice, error, note, unchecked};
use crate::object::ObjectName;

/// Only `--cluster` shows these notes.
pub(crate) const DEPENDS_ON_VALUE: &str = "depends-on-value";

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
    unchecked("unexplained-hash", cause, remedy)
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
        Refusal::UrlReader => "Only some programs decode such a URL",
        _ => "The reference is a setting or in quotes inside a string",
    };

    let cause = format!("{cause}, so a value with a special character stops the pod.");
    let remedy = format!("{remedy}.");
    if has_one { advice("wrong-encoding", cause, remedy) } else { advice("no-encoding", cause, remedy) }
}

/// `is_in_url`: the pod starts with some values there that a driver reads in another way.
pub(crate) fn raw_expansion(is_in_url: bool, remedy: &str) -> Message {
    let remedy = format!("{remedy}.");
    if is_in_url {
        let cause =
            "The kubelet puts a secret into this URL without percent-encoding. Many drivers then read + as a space.";
        return error("not-encoded", cause, remedy);
    }

    let cause = "The kubelet puts a secret here without escapes, so a value with a special character stops the pod.";
    advice("no-encoding", cause, remedy)
}

pub(crate) fn unusable_variable(why: &UnusableVariable) -> Message {
    error("not-for-a-variable", format!("{}.", why.cause), format!("{}.", why.remedy))
}

pub(crate) fn not_for_a_variable(why: UnusableVariable) -> Message {
    let cause = format!("The init container cannot give a variable this value, because {}", why.cause);

    unusable_variable(&UnusableVariable { cause, ..why })
}

pub(crate) fn read_by_grafana(reference: &str) -> Message {
    let cause = "Grafana expands each $ in the values of its provisioning, so it would read k3 for k3$Xy9z.";
    let remedy = format!(
        "Write $NAME here, without braces, and give vault-secret-env the line NAME={reference}. If Grafana does not read \
         this file, add encode=none to the reference."
    );
    error("not-encoded", cause, remedy)
}

pub(crate) fn rare_value(refusal: &Refusal, remedy: &str) -> Message {
    let cause = match refusal {
        Refusal::MaybeEncoded => "The pod does not start if this value looks percent-encoded, as k3%2F does.",
        _ => "The pod does not start if this value has a $ before a letter, a digit or _.",
    };

    note(DEPENDS_ON_VALUE, cause, format!("{remedy}."))
}

pub(crate) fn dot_env_without_reader() -> Message {
    let cause = "The pod does not start if a dotenv library would change a value of this secret, such as one with $.";
    let remedy = "If dotenv or python-dotenv reads the file, add encode=dotenv. If a shell reads it, add encode=shell.";

    note(DEPENDS_ON_VALUE, cause, remedy)
}

pub(crate) fn later_source_wins(origin: &str) -> Message {
    let cause = format!(
        "A variable gets {origin} from envFrom, although its optional definition in env names an earlier source."
    );

    note(DEPENDS_ON_VALUE, cause, "To take the earlier source, remove optional from that definition.")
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

pub(crate) fn lost_escapes() -> Message {
    let cause = "The same reference has encode=none in several places. This one needs escapes, so a special character \
                 gives the application another value.";
    let remedy = "Remove encode=none, and use only letters and digits in the secret. Or give this place a reference of \
                  its own, if the chart allows that.";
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
