//! `secretID` of a binding: the limits on its `secret_id`s.

use std::time::Duration;

use domain::secret_id_limits::{Cidr, SecretIdLimits};

use super::{File, MAX_PROBLEMS, Reader, shortened};
use crate::values::ttl;
use crate::yaml::tree::{Node, Value};

const KEYS: [&str; 4] = ["ttl", "numUses", "cidrs", "tokenCIDRs"];

/// A push may begin this long after Vault has issued the `secret_id`, if the init container is busy.
const MIN_TTL: Duration = Duration::from_secs(60);

const TTL_ACCEPTED: &str = "must be a duration of at least 60s, such as 5m";
const USES_ACCEPTED: &str = "must be an integer of at least 1, because 0 means unlimited uses in Vault";
const CIDR_ACCEPTED: &str = "has an item that is neither \"pod\" nor a CIDR block such as 10.0.0.0/8";

impl Reader {
    pub(super) fn limits(&mut self, file: &File<'_>, node: &Node, binding: &str) -> SecretIdLimits {
        let mut limits = SecretIdLimits::default();
        let Value::Map(entries) = &node.value else {
            self.problem(file, node, &format!("must have one or more of the keys {}", KEYS.join(", ")), "secretID");
            return limits;
        };
        self.duplicates(file, entries, "secretID.");

        for (key, child) in entries {
            let name = format!("secretID.{key}");
            let text = match &child.value {
                Value::Text(text) => text.as_str(),
                _ => "",
            };

            match key.as_str() {
                "ttl" => {
                    limits.ttl = read_ttl(text);
                    self.require(file, child, &name, limits.ttl.is_some(), TTL_ACCEPTED);
                }
                "numUses" => {
                    limits.num_uses = text.parse().ok().filter(|uses| *uses > 0);
                    self.require(file, child, &name, limits.num_uses.is_some(), USES_ACCEPTED);
                }
                "cidrs" => limits.cidrs = self.cidrs(file, child, &name),
                "tokenCIDRs" => limits.token_cidrs = self.cidrs(file, child, &name),
                _ => self.problem(
                    file,
                    child,
                    &format!("is an unknown key; the valid keys are {}", KEYS.join(", ")),
                    &name,
                ),
            }
        }

        if entries.is_empty() {
            self.warn(file, binding, "has an empty secretID, which limits nothing: add a limit, or remove the key");
        }

        if let Some(ttl) = limits.ttl.filter(|ttl| Duration::from_secs((*ttl).into()) < self.wrapping_ttl.duration()) {
            let what = format!(
                "has a secretID.ttl of {ttl}s, shorter than vault.wrappingTTL ({}), so a secret_id can expire before it \
                 is unwrapped: raise the first, or lower the second",
                self.wrapping_ttl.as_str()
            );
            self.warn(file, binding, &what);
        }

        limits
    }

    fn warn(&mut self, file: &File<'_>, binding: &str, what: &str) {
        if self.warnings.len() < MAX_PROBLEMS {
            self.warnings.push(shortened(format!("{}: the binding {binding:?} {what}", file.name)));
        }
    }

    fn require(&mut self, file: &File<'_>, node: &Node, key: &str, is_valid: bool, accepted: &str) {
        if !is_valid {
            self.problem(file, node, accepted, key);
        }
    }

    fn cidrs(&mut self, file: &File<'_>, node: &Node, key: &str) -> Vec<Cidr> {
        let texts = self.texts(file, key, "[pod]", node);
        let cidrs = texts.into_iter().filter_map(|(item, text)| {
            let cidr = Cidr::parse(&text);
            self.require(file, item, key, cidr.is_some(), CIDR_ACCEPTED);
            cidr
        });
        cidrs.collect()
    }
}

/// In seconds.
fn read_ttl(text: &str) -> Option<u32> {
    let ttl = ttl::parse(text).filter(|ttl| *ttl >= MIN_TTL)?;
    u32::try_from(ttl.as_secs()).ok()
}
