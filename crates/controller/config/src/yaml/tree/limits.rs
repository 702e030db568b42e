//! Limits on a YAML file, so that a small file cannot take much memory or time.

/// Bindings need 5 levels. The parser needs quadratic time for deep brackets.
pub(super) const MAX_DEPTH: usize = 32;

/// The parser holds up to 400 bytes for each separator, before any limit on nodes can apply.
pub(super) const MAX_SEPARATORS: usize = 250_000;

/// What files may hold after aliases are expanded. Files that are loaded together share one budget.
#[derive(Clone, Copy, Default)]
pub(crate) struct Budget {
    /// Keys, values, lists and mappings.
    pub(crate) nodes: usize,
    /// The length of all keys and values.
    pub(crate) bytes: usize,
}

impl Budget {
    pub(crate) fn is_within(self, limit: Self) -> bool {
        self.nodes <= limit.nodes && self.bytes <= limit.bytes
    }
}

/// A limit that a file exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Exceeded {
    #[error("nests lists and mappings more than {MAX_DEPTH} levels deep: remove the extra levels")]
    Depth,
    #[error("has more than {MAX_SEPARATORS} list items, keys and brackets: shorten its lists")]
    Separators,
    #[error("exceeds the limit of {0} keys and values, where each alias counts as what it repeats: shorten its lists")]
    Nodes(usize),
    #[error("exceeds the limit of {0} bytes in keys and values, where each alias counts as what it repeats")]
    Bytes(usize),
    /// The parser copies a directive's prefix into each node that uses it.
    #[error("has a %TAG directive, which is not supported: remove it")]
    TagDirective,
    /// The parser gives such an alias the value of the next anchor.
    #[error("has an alias of an anchor that is defined twice: give each anchor its own name")]
    RepeatedAnchor,
}
