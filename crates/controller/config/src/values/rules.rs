//! Checks that several sections use.

use super::names::{MOUNT_ACCEPTED, is_segment, mount_path};
use crate::yaml::section::{Context, Located, Section};

pub(crate) fn mount(setting: &Located<String>, cx: &mut Context<'_>) -> Option<String> {
    let path = mount_path(&setting.value);
    if path.is_none() {
        cx.problem(&setting.location, MOUNT_ACCEPTED);
    }
    path
}

pub(crate) fn mounts(settings: &[Located<String>], cx: &mut Context<'_>) -> Vec<String> {
    settings.iter().filter_map(|setting| mount(setting, cx)).collect()
}

pub(crate) fn role_name(setting: Located<String>, cx: &mut Context<'_>) -> Option<String> {
    if !is_segment(&setting.value) {
        cx.problem(&setting.location, "must be the name of a role: no slashes, no spaces, none of ? # % \\");
        return None;
    }
    Some(setting.value)
}

/// Reports a problem if only one of two keys is set.
pub(crate) fn check_pair(
    section: &Section<'_>,
    [left, right]: [(&str, &Option<Located<String>>); 2],
    cx: &mut Context<'_>,
) {
    let (set, missing) = match (left.1, right.1) {
        (Some(set), None) => (set, right.0),
        (None, Some(set)) => (set, left.0),
        _ => return,
    };
    cx.problem(&set.location, format!("needs {} to be set as well", section.key(missing)));
}
