//! The differences from the last release that have an upgrade step in the changelog. A new release starts with an empty
//! table.
//!
//! Must never happen: a row that lets a pod with the right values lose something.

use super::difference::Difference;
use super::profile::Profile;
use super::view::{ADMITTED, WARNINGS};
use super::workload::items;

pub(super) struct Allowed {
    pub(super) what: &'static str,
    /// With the default seed, each of these must show the difference.
    pub(super) profiles: &'static [Profile],
    pub(super) covers: fn(&Difference<'_>) -> bool,
}

pub(super) const ALLOWED: &[Allowed] = &[
    Allowed { what: "a variable needs a new kubelet", profiles: &Profile::ALL, covers: checks_kubelet },
    Allowed { what: "a warning has other words", profiles: &[Profile::Readme], covers: rewords_a_warning },
    Allowed {
        what: "a pod without an owner is refused if its login is off",
        profiles: &[Profile::Readme, Profile::NoController],
        covers: lacks_its_login,
    },
    Allowed { what: "a reference to a null key stops the pod", profiles: &Profile::ALL, covers: has_null_reference },
    Allowed { what: "a whole secret leaves out a null key", profiles: &Profile::ALL, covers: lacks_null_key },
    Allowed { what: "single quotes get the escapes of YAML", profiles: &Profile::ALL, covers: has_yaml_escapes },
    Allowed { what: "a reference as text stops the pod", profiles: &[Profile::Restarts], covers: reads_text },
    Allowed {
        what: "a container that is left out gets no secret",
        profiles: &[Profile::Readme, Profile::Restarts],
        covers: leaves_out_a_reference,
    },
];

fn checks_kubelet(difference: &Difference<'_>) -> bool {
    let names = [" variable VAULT_NEEDS_KUBELET_1_35", " /.vault-kubelet"];

    difference.old.is_none() && names.iter().any(|name| difference.name.ends_with(name))
}

fn rewords_a_warning(difference: &Difference<'_>) -> bool {
    let warns = |text: &Option<String>| text.as_ref().is_some_and(|text| text.contains("becomes its password"));

    difference.name == WARNINGS && warns(&difference.old) && warns(&difference.new)
}

fn lacks_its_login(difference: &Difference<'_>) -> bool {
    !difference.profile.logins().contains(&difference.workload.login) && difference.is(ADMITTED, "true", "false")
}

fn has_null_reference(difference: &Difference<'_>) -> bool {
    difference.workload.pod.to_string().contains("#nothing") && never_starts(difference)
}

fn lacks_null_key(difference: &Difference<'_>) -> bool {
    let (Some(old), Some(new)) = (&difference.old, &difference.new) else {
        let is_its_file = difference.name.ends_with("/all/nothing") && difference.old.as_deref() == Some("444 null");
        return is_its_file || is_gone(difference, "SecretIsNull");
    };

    ["nothing=null\n", "nothing='null'\n"].iter().any(|line| old.replace(line, "") == *new)
}

fn has_yaml_escapes(difference: &Difference<'_>) -> bool {
    let corrected =
        difference.old.as_ref().map(|old| old.replace(r##"'it\u0027s \"#1\" $é'"##, r##"'it''s "#1" $é'"##));

    corrected == difference.new || is_gone(difference, "SecretNotEncoded")
}

fn reads_text(difference: &Difference<'_>) -> bool {
    let workload = difference.workload;
    let has_objects = items(&workload.pod["spec"]["volumes"]).any(|volume| volume["name"] == "web");
    let is_ignored = workload.option("unresolved-references") == Some("ignore");

    has_objects && workload.option("resolve").is_none() && !is_ignored && never_starts(difference)
}

fn leaves_out_a_reference(difference: &Difference<'_>) -> bool {
    let workload = difference.workload;
    let has_reference = workload.pod["spec"]["initContainers"].to_string().contains("vault:secret/");

    workload.option("containers") == Some("app") && has_reference && difference.is(ADMITTED, "true", "false")
}

fn never_starts(difference: &Difference<'_>) -> bool {
    let mut phases = difference.new_facts.iter().filter(|(name, _)| name.ends_with(" phase")).peekable();

    phases.peek().is_some() && phases.all(|(_, phase)| phase == "Pending" || phase == "Failed")
}

fn is_gone(difference: &Difference<'_>, event: &str) -> bool {
    difference.name.ends_with(&format!("Event {event}")) && difference.new.is_none()
}
