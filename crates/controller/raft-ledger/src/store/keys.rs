//! The keys of all records. Keys of a released version never change their meaning: a new kind of record gets a new key.

use std::ops::Range;

use super::engine::Family;

/// The record that names the owner of the storage. It is written first.
pub const MARKER: &[u8] = b"marker";

/// Greater than all other keys: the end of a range that includes the last key.
const END: [u8; 17] = [0xff; 17];

/// The size of a snapshot piece. A batch is in memory twice (queue and memtable), so small pieces keep a 20 MiB
/// snapshot from using 40 MiB. Even smaller pieces have more overhead.
pub const SNAPSHOT_PIECE_BYTES: usize = 256 * 1024;

/// Big-endian, so that keys sort in log order.
pub fn log(index: u64) -> Vec<u8> {
    index.to_be_bytes().to_vec()
}

/// The index in a log record's key, or `None` for another key.
pub fn log_index(key: &[u8]) -> Option<u64> {
    key.try_into().map(u64::from_be_bytes).ok()
}

pub fn log_range(range: Range<u64>) -> Range<Vec<u8>> {
    log(range.start)..log(range.end)
}

/// The log records from `first` to the end, for a truncation.
pub fn log_from(first: u64) -> Range<Vec<u8>> {
    log(first)..END.to_vec()
}

/// The log records up to and including `last`, for a purge.
pub fn log_through(last: u64) -> Range<Vec<u8>> {
    Vec::new()..last.checked_add(1).map_or(END.to_vec(), log)
}

/// The key of a snapshot piece. Each snapshot needs a new number, so that it never mixes with an incomplete older one.
pub fn snapshot_piece(snapshot: u64, piece: u32) -> Vec<u8> {
    [&snapshot.to_be_bytes()[..], &piece.to_be_bytes()[..]].concat()
}

/// All pieces of snapshots older than `number`.
pub fn snapshots_before(number: u64) -> Range<Vec<u8>> {
    Vec::new()..log(number)
}

pub fn all() -> Range<Vec<u8>> {
    Vec::new()..END.to_vec()
}

/// Names a record in an error message.
pub fn describe(family: Family, key: &[u8]) -> String {
    let number = key.first_chunk::<8>().map(|bytes| u64::from_be_bytes(*bytes));
    let piece = key.get(8..).and_then(|rest| rest.try_into().ok()).map(u32::from_be_bytes);
    match (family, number, piece) {
        (Family::Log, Some(index), _) if key.len() == 8 => format!("log record {index}"),
        (Family::Snapshot, Some(snapshot), Some(piece)) => format!("piece {piece} of snapshot {snapshot}"),
        (family, ..) => format!("record `{}` of {}", key.escape_ascii(), family.name()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_in_log_order() {
        let indexes = [0, 1, 255, 256, 65_535, 1 << 40, u64::MAX];
        let keys: Vec<_> = indexes.iter().map(|index| log(*index)).collect();
        assert!(keys.is_sorted());
        assert_eq!(keys.iter().map(|key| log_index(key)).collect::<Option<Vec<_>>>(), Some(indexes.to_vec()));
        assert_eq!(log_index(b"marker"), None);
    }

    #[test]
    fn ranges_include_exactly_their_records() {
        assert!(
            log_from(5).contains(&log(5)) && log_from(5).contains(&log(u64::MAX)) && !log_from(5).contains(&log(4))
        );
        assert!(log_through(5).contains(&log(5)) && log_through(5).contains(&log(0)));
        assert!(!log_through(5).contains(&log(6)) && log_through(u64::MAX).contains(&log(u64::MAX)));
        assert!(log_range(2..4).contains(&log(3)) && !log_range(2..4).contains(&log(4)));

        for piece in [0, 1, u32::MAX] {
            assert!(snapshots_before(8).contains(&snapshot_piece(7, piece)));
            assert!(!snapshots_before(8).contains(&snapshot_piece(8, piece)));
            assert!(all().contains(&snapshot_piece(u64::MAX, piece)));
        }
    }

    #[test]
    fn describe_names_log_records_and_snapshots() {
        assert_eq!(describe(Family::Log, &log(17)), "log record 17");
        assert_eq!(describe(Family::Snapshot, &snapshot_piece(3, 2)), "piece 2 of snapshot 3");
        assert_eq!(describe(Family::Meta, MARKER), "record `marker` of meta");
        assert_eq!(describe(Family::Log, b"\x01x"), "record `\\x01x` of log");
    }
}
