//! Fuzz targets for the lines of a watch, and for the pages of a list.

use futures::FutureExt as _;

use super::*;
use crate::test_support::fake_api::{bookmark, line, page, pod};

/// A watch yields one event for each complete line, wherever its bytes are split.
#[test]
fn watch_lines() {
    let (added, deleted) = (line("ADDED", &pod("shop", "web", "5")), line("DELETED", &pod("shop", "db", "6")));
    let error = r#"{"type":"ERROR","object":{"reason":"Expired","code":410}}"#;
    fuzzing::bytes(&[format!("{added}\n{}\n", bookmark("7", true)), format!("{error}\n{deleted}\n{{")], |bytes| {
        let (first, second) = bytes.split_at(bytes.len() / 2);
        let mut stream = WatchStream { body: second.to_vec().into(), buffer: first.to_vec(), taken: 0, scanned: 0 };
        let mut accepted = None;
        for line in bytes.split_inclusive(|byte| *byte == b'\n').filter_map(|line| line.strip_suffix(b"\n")) {
            let event = stream.next().now_or_never().unwrap();
            assert_eq!(format!("{event:?}"), format!("{:?}", decode_event(line)));
            accepted = accepted.or(event.ok().map(drop));
        }

        assert!(matches!(stream.next().now_or_never(), Some(Err(WatchError::Ended))));
        accepted
    });
}

/// An invalid pod does not hide the other pods of its page.
#[test]
fn list_page() {
    fuzzing::text(&[page("9", "next", &[pod("shop", "web", "5"), pod("shop", "db", "6")]).to_string()], |text| {
        let decoded = decode_page(text.as_bytes()).ok()?.decoded;
        let reference: Value = serde_json::from_str(text).ok()?;
        let items = reference["items"].as_array()?;
        assert_eq!(decoded.len(), items.len());

        for (decoded, item) in decoded.iter().zip(items) {
            if let (DecodedPod::Pod(pod), Some(uid)) = (decoded, item["metadata"]["uid"].as_str()) {
                assert_eq!(pod.reference.uid.to_string(), uid);
            }
        }

        Some(())
    });
}
