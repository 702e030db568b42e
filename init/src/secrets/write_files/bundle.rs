//! Joins the files of a volume into one, in a pod that writes Kubernetes Secrets. No application reads them there.
//!
//! A new generation takes some system calls for each file. With 100 Secrets, those delayed each change by 80 ms.

use std::io;

use references::line::MODE;

use crate::secrets::plan::snapshot::SNAPSHOT_FILE;
use crate::secrets::tree::{File, Tree};

const FILE: &str = "bundle";

/// Each path and each content follows its length.
pub(super) fn pack(tree: &Tree) -> Tree {
    let mut content = Vec::new();
    for field in tree.iter().flat_map(|(path, file)| [path.as_bytes(), &file.content]) {
        content.extend(field.len().to_le_bytes());
        content.extend(field);
    }

    // The sidecar needs this file for its plan, before it opens the volumes.
    let mut packed = Tree::from_iter(tree.get(SNAPSHOT_FILE).map(|file| (SNAPSHOT_FILE.to_owned(), file.clone())));
    packed.insert(FILE.to_owned(), File { mode: MODE, content: content.into() });
    packed
}

pub(crate) fn unpack(packed: &Tree) -> io::Result<Tree> {
    let mut rest = packed.get(FILE).map_or_default(|file| file.content.as_slice());
    let mut tree = Tree::new();

    while !rest.is_empty() {
        let (path, content) = next_field(&mut rest).zip(next_field(&mut rest)).ok_or(io::ErrorKind::InvalidData)?;
        tree.insert(String::from_utf8_lossy(path).into_owned(), File { mode: MODE, content: content.to_vec().into() });
    }

    Ok(tree)
}

fn next_field<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, after) = rest.split_first_chunk()?;

    *rest = after;
    rest.split_off(..usize::from_le_bytes(*length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_come_back_and_a_cut_bundle_is_refused() {
        let files = [("a/b", &b"\0\xff"[..]), ("empty", b"")];
        let file =
            |(path, content): (&str, &[u8])| (path.to_owned(), File { mode: MODE, content: content.to_vec().into() });
        let mut packed = pack(&Tree::from_iter(files.map(file)));

        let unpacked = unpack(&packed).unwrap();
        assert!(unpacked.iter().map(|(path, file)| (path.as_str(), file.content.as_slice())).eq(files));

        packed.get_mut(FILE).unwrap().content.pop();
        assert!(unpack(&packed).is_err());
    }
}
