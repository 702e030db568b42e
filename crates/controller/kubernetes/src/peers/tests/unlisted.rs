//! Pods that the endpoints omit.

use super::*;

fn page(more: &str, names: &[&str]) -> Answer {
    let items: Vec<Value> = names.iter().map(|name| pod(name, &Value::Null)).collect();
    Answer::Json(200, json!({"metadata": {"continue": more}, "items": items}))
}

/// The state of pod `b`, as pod `a` reads it.
async fn state(api: &Arc<FakeApi>) -> Result<Option<PodState>, PeersError> {
    let uid = PodUid::from("uid-b");
    Ok(directory(api).pods_by_uid(&"uid-a".into(), std::slice::from_ref(&uid)).await?.remove(&uid))
}

#[tokio::test(start_paused = true)]
async fn a_pod_on_a_later_page_is_not_gone() {
    let pending = pods(&[pod("b", &json!({"phase": "Pending"}))]);
    let api = FakeApi::new([page("next", &["a"]), page("", &["b"]), pending], Answer::Never);
    assert_eq!(state(&api).await, Ok(Some(PodState::NotRunning)));
    assert!(api.requests()[1].query.contains("continue=next"));
}

#[tokio::test(start_paused = true)]
async fn only_a_complete_list_shows_that_a_pod_is_gone() {
    assert_eq!(state(&FakeApi::new([], page("", &["a"]))).await, Ok(Some(PodState::Gone)));
    for answer in [page("more", &["a"]), page("", &["of-another-namespace"]), forbidden("pods")] {
        assert_eq!(state(&FakeApi::new([], answer)).await, Ok(None));
    }
    let expired = Answer::Json(410, status(410, "Expired", "the continue token is too old"));
    assert!(state(&FakeApi::new([page("next", &["a"])], expired)).await.is_err());
}
