use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

fn backend() -> Backend {
    Backend::new("redis", "Redis", &"redis://marea:hunter2@store:6379".into())
}

#[tokio::test]
async fn an_unavailable_server_is_retried_until_it_answers() {
    let (backend, tries) = (backend(), AtomicUsize::new(0));
    let connected = backend.connect(async || match tries.fetch_add(1, Ordering::SeqCst) {
        0 => Err(AttemptError::Unavailable("connection refused".to_owned())),
        number => Ok(number),
    });
    assert_eq!(connected.await.expect("connected"), 1);
}

#[tokio::test]
async fn a_refusal_ends_the_start_and_names_the_server_without_its_password() {
    let refused = backend()
        .connect(async || Err::<(), _>(AttemptError::Refused("WRONGPASS".to_owned())))
        .await;
    let refused = refused.expect_err("refused");
    assert_eq!(refused.to_string(), "Redis at store:6379: WRONGPASS");
    assert!(!refused.is_configuration());
    let invalid = backend()
        .connect(async || Err::<(), _>(AttemptError::Setting("not a URL".to_owned())))
        .await;
    let invalid = invalid.expect_err("refused");
    assert_eq!(invalid.to_string(), "the setting `redis`: not a URL");
    assert!(invalid.is_configuration());
}

#[test]
fn reasons_that_differ_only_in_numbers_and_order_are_the_same() {
    let first = r#"no server: { 10.0.0.1, labels: {"Retryable", "Overloaded"} } after 212 ms"#;
    let again = r#"no server: { 10.0.0.1, labels: {"Overloaded", "Retryable"} } after 97 ms"#;
    assert_eq!(sorted_words(first), sorted_words(again));
    assert_ne!(sorted_words(first), sorted_words("no such database"));
}
