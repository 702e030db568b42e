use super::*;
use crate::test_support::fake_api::{Answer, FakeApi, StreamEnd};

async fn lines(chunks: &[&str], then: StreamEnd) -> WatchStream {
    // The fake API ends each chunk with a newline.
    let api = FakeApi::new([Answer::Lines(chunks.iter().map(ToString::to_string).collect(), then)], Answer::Never);
    PodApi::new(api.client(), None).watch("x=y", Some("1"), Duration::from_secs(1)).await.unwrap()
}

#[tokio::test]
async fn frames_are_split_into_lines() {
    let mark = crate::test_support::fake_api::bookmark("7", false);
    // Two lines in one frame, then one in another.
    let mut lines = lines(&[&format!("{mark}\n{mark}"), &mark], StreamEnd::Close).await;
    for _ in 0..3 {
        assert!(matches!(lines.next().await.unwrap(), WatchEvent::Bookmark { version: Some(v), .. } if v == "7"));
    }

    assert!(matches!(lines.next().await, Err(WatchError::Ended)));
}

#[tokio::test]
async fn an_invalid_line_is_an_error() {
    let mut lines = lines(&[r#"{"type":"CONFETTI","object":{}}"#, "no json"], StreamEnd::Close).await;
    assert!(matches!(lines.next().await, Err(WatchError::Invalid(_))));
    assert!(matches!(lines.next().await, Err(WatchError::Invalid(_))));
}

#[tokio::test]
async fn the_buffer_shrinks_after_a_huge_line() {
    let huge = format!(r#"{{"type":"BOOKMARK","object":{{"metadata":{{"x":"{}"}}}}}}"#, "x".repeat(1 << 20));
    let mark = crate::test_support::fake_api::bookmark("7", false);
    let mut lines = lines(&[&huge, &mark], StreamEnd::Close).await;
    lines.next().await.unwrap();
    assert!(lines.buffer.capacity() >= 1 << 20);

    lines.next().await.unwrap();
    assert!(lines.buffer.capacity() <= 2 * KEPT_BYTES, "{}", lines.buffer.capacity());
}

#[test]
fn an_invalid_list_is_not_an_empty_list() {
    assert!(matches!(decode_page(b"{\"kind\":\"Status\"}").map(|page| page.version), Ok(None) | Err(_)));
    assert!(matches!(decode_page(b"<html>"), Err(WatchError::Invalid(_))));
}

#[test]
fn an_error_without_a_code_is_recognised_as_expired() {
    let line = br#"{"type":"ERROR","object":{"kind":"Status","reason":"Expired","message":"too old"}}"#;
    assert!(matches!(decode_event(line), Err(WatchError::Expired(_))));
}
