//! Finds the value that no variable can hold, so that the controller's Event can name its key.

use references::encode;
use references::line::Target;
use wire::refused_value::{Reason, RefusedValue};

use super::convert::contents;
use super::env_file;
use crate::secrets::plan::Plan;
use crate::secrets::read_vault::values::Values;

pub(crate) fn refused_value(plan: &Plan, source: usize, values: &Values) -> Option<RefusedValue> {
    for (index, entry) in plan.entries.iter().enumerate().filter(|(_, entry)| entry.source == source) {
        let (name, is_whole) = match &entry.target {
            Target::Variable { name, .. } => (name.as_str(), true),
            Target::Part { .. } if is_part_of_variable(plan, index) => ("", false),
            _ => continue,
        };
        let (Some(key), Ok(parts)) = (&entry.key, contents(entry, values)) else { continue };

        for (_, value) in parts.iter().filter(|(_, value)| env_file::definition(name, value).is_err()) {
            let reason = match value.as_slice() {
                [] if is_whole => Reason::Empty,
                [] => continue,
                bytes if bytes.contains(&b'\'') => Reason::Quote,
                _ => Reason::Other,
            };
            return Some(RefusedValue::new(reason, &encode(key).to_string()));
        }
    }

    None
}

fn is_part_of_variable(plan: &Plan, entry: usize) -> bool {
    let mut templates = plan.resolved.iter().flat_map(|resolved| &resolved.templates);

    templates.any(|template| template.volume().is_none() && template.parts().any(|part| part == entry))
}
