//! Classifies RocksDB's errors and adds advice.
//!
//! RocksDB reports errors as text. That text stays in the message: it names the file and the position of the damage.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RocksErrorKind {
    /// Another process, or another handle in this process, has the directory open.
    InUse,
    ReadOnly,
    Full,
    Damaged,
    Newer,
    Other,
}

/// Displayed in one line: the advice, then RocksDB's message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RocksError {
    pub kind: RocksErrorKind,
    message: String,
}

/// Parts of messages from RocksDB and the operating system. The first match decides: a message about a newer format
/// also contains "Corruption".
const PATTERNS: &[(&str, RocksErrorKind)] = &[
    ("newer version", RocksErrorKind::Newer),
    ("Column families not opened", RocksErrorKind::Newer),
    ("Unknown Footer version", RocksErrorKind::Newer),
    ("unknown checksum type", RocksErrorKind::Newer),
    ("While lock file", RocksErrorKind::InUse),
    ("lock hold by current process", RocksErrorKind::InUse),
    ("No space left on device", RocksErrorKind::Full),
    ("Disk quota exceeded", RocksErrorKind::Full),
    ("Space limit reached", RocksErrorKind::Full),
    ("Read-only file system", RocksErrorKind::ReadOnly),
    ("Permission denied", RocksErrorKind::ReadOnly),
    ("Operation not permitted", RocksErrorKind::ReadOnly),
    ("Corruption", RocksErrorKind::Damaged),
    // `open` creates a missing directory, so this is one of its files.
    ("No such file or directory", RocksErrorKind::Damaged),
];

impl RocksError {
    /// `context` is RocksDB's last warning, which names the damaged file if `message` does not.
    pub(super) fn parse(message: &str, context: Option<&str>) -> Self {
        let kind = PATTERNS
            .iter()
            .find(|(pattern, _)| message.contains(pattern))
            .map_or(RocksErrorKind::Other, |(_, kind)| *kind);
        let mut message = message.to_owned();
        if let Some(context) = context.filter(|_| kind == RocksErrorKind::Damaged) {
            message = format!("{message}; {context}");
        }

        Self { kind, message: message.split_whitespace().collect::<Vec<_>>().join(" ") }
    }
}

impl fmt::Display for RocksError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let advice = match self.kind {
            RocksErrorKind::InUse => {
                "another process has it open: give each replica its own directory (raftDir), or wait until the other \
                 process has exited"
            }
            RocksErrorKind::ReadOnly => {
                "it cannot be written: mount it read-write, and make the user of this process its owner"
            }
            RocksErrorKind::Full => {
                "no space is left on its device: free up space or enlarge the volume, then restart; no acknowledged \
                 data is lost"
            }
            RocksErrorKind::Damaged => {
                "its data is damaged: never repair it, since a member that forgot its vote is dangerous; if the other \
                 replicas are healthy, empty the directory, and this replica joins as a new member"
            }
            RocksErrorKind::Newer => {
                "a newer version wrote it, and nothing was changed: run that version, or empty the directory to join \
                 as a new member"
            }
            RocksErrorKind::Other => "RocksDB failed",
        };
        write!(f, "{advice} ({})", self.message)
    }
}

impl std::error::Error for RocksError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_message_gets_its_kind_in_one_line() {
        for (message, kind) in [
            ("IO error: While lock file: /raft/LOCK: Resource temporarily unavailable", RocksErrorKind::InUse),
            (
                "IO error: lock hold by current process, acquire time 1 acquiring thread 2: /raft/LOCK: No locks",
                RocksErrorKind::InUse,
            ),
            (
                "IO error: No space left on device: While appending to file: /raft/000008.log: No space left",
                RocksErrorKind::Full,
            ),
            ("IO error: While open a file for lock: /raft/LOCK: Read-only file system", RocksErrorKind::ReadOnly),
            ("IO error: While mkdir if missing: /raft: Permission denied", RocksErrorKind::ReadOnly),
            (
                "Corruption: block checksum mismatch: stored = 1, computed = 2  in /raft/000009.sst offset 0 size 99",
                RocksErrorKind::Damaged,
            ),
            (
                "Corruption: Unknown Footer version. Maybe this file was created with newer version of RocksDB?",
                RocksErrorKind::Newer,
            ),
            ("Invalid argument: Column families not opened: bindings", RocksErrorKind::Newer),
            (
                "IO error: No such file or directory: While opening a file for sequentially reading: /raft/MANIFEST-000010",
                RocksErrorKind::Damaged,
            ),
            ("Busy: something\nelse", RocksErrorKind::Other),
        ] {
            let cause = RocksError::parse(message, None);
            assert_eq!(cause.kind, kind, "{message}");
            assert_eq!(cause.to_string().lines().count(), 1, "{message}");
        }
    }

    #[test]
    fn damaged_file_is_named() {
        let cause = RocksError::parse("Corruption: checksum mismatch", Some("/raft/000004.log: dropping 99 bytes"));
        assert!(cause.to_string().ends_with("(Corruption: checksum mismatch; /raft/000004.log: dropping 99 bytes)"));
    }
}
