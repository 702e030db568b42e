//! From the bytes of a file to a tree of keys, and from the tree to typed values.

pub(crate) mod dotted;
pub(crate) mod expand;
pub(crate) mod keys;
pub(crate) mod section;
pub(crate) mod suggest;
pub(crate) mod text;
pub(crate) mod tree;
