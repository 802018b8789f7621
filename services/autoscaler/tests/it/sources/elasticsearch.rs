//! Elasticsearch, as a small server that gives the answers of its documentation. `opensearch.rs` has the long test
//! against a real server.

use axum::http::StatusCode;
use scaling::{Measurement, MissingReason};
use serde_json::{Value, json};

use super::{find_error, find_reason, measure, mock::Mock, open, query};

fn rule_file(url: &str) -> String {
    format!("sources: {{source: {{type: elasticsearch, url: '{url}'}}}}")
}

fn answer(documents: u64, aggregations: Value) -> Value {
    json!({
        "took": 3,
        "timed_out": false,
        "_shards": {"total": 5, "successful": 5, "skipped": 0, "failed": 0},
        "hits": {"total": {"value": documents, "relation": "eq"}, "max_score": null, "hits": []},
        "aggregations": aggregations,
    })
}

#[tokio::test]
async fn documents_of_a_window_are_counted() {
    let server = Mock::constant(answer(42, json!({}))).await;
    let search = query(&[
        ("index", "logs-*"),
        ("query", "level:error"),
        ("window", "5m"),
    ]);
    assert_eq!(
        measure(&open(&rule_file(&server.url)), search).await,
        Measurement::Value(42.0)
    );
    let request = &server.received()[0];
    assert_eq!(
        request.path,
        "/logs-*/_search?allow_partial_search_results=false"
    );
    assert_eq!(
        request.json()["query"]["bool"]["filter"][0]["range"]["@timestamp"]["gte"],
        "now-300s"
    );
}

#[tokio::test]
async fn an_aggregation_without_a_value_is_empty() {
    for (value, expected) in [
        (json!(12.5), Measurement::Value(12.5)),
        (Value::Null, Measurement::Missing(MissingReason::Empty)),
        (
            json!("NaN"),
            Measurement::Missing(MissingReason::NotANumber),
        ),
    ] {
        let server = Mock::constant(answer(42, json!({"value": {"value": value}}))).await;
        let search = query(&[("index", "logs"), ("measure", "avg"), ("field", "took")]);
        assert_eq!(
            measure(&open(&rule_file(&server.url)), search).await,
            expected
        );
    }
}

#[tokio::test]
async fn no_documents_are_zero_only_if_the_index_receives_others() {
    for (others, expected) in [
        (1, Measurement::Value(0.0)),
        (0, Measurement::Missing(MissingReason::Empty)),
    ] {
        let server = Mock::start(move |request| {
            let has_query = request.body.contains("query_string");
            (
                StatusCode::OK,
                answer(if has_query { 0 } else { others }, Value::Null),
            )
        });
        let search = query(&[("index", "logs"), ("query", "level:error")]);
        assert_eq!(
            measure(&open(&rule_file(&server.await.url)), search).await,
            expected
        );
    }
}

#[tokio::test]
async fn incomplete_answers_and_refusals_are_errors() {
    let mut incomplete = answer(42, json!({}));
    incomplete["_shards"]["failed"] = json!(2);
    let server = Mock::constant(incomplete).await;
    let error = find_error(&open(&rule_file(&server.url)), query(&[("index", "logs")])).await;
    assert_eq!(
        error,
        "unexpected answer: the answer is incomplete: 2 shards failed"
    );
    let refusal = json!({"error": {"root_cause": [{"type": "index_not_found_exception", "reason": "no such index [logs]"}]}});
    let server = Mock::start(move |_| (StatusCode::NOT_FOUND, refusal.clone())).await;
    let error = find_error(&open(&rule_file(&server.url)), query(&[("index", "logs")])).await;
    assert!(
        error.ends_with("404 Not Found: no such index [logs]"),
        "{error}"
    );
    let missing = find_reason(
        &open(&rule_file(&server.url)),
        query(&[("index", "logs"), ("measure", "avg")]),
    )
    .await;
    assert_eq!(
        missing,
        MissingReason::Error("`field`: is required for `measure: avg`".to_owned())
    );
}

#[tokio::test]
async fn pods_are_the_terms_of_a_field() {
    let buckets = json!([{"key": "a", "doc_count": 3}, {"key": "b", "doc_count": 1}]);
    let pods = json!({"pods": {"doc_count_error_upper_bound": 0, "sum_other_doc_count": 0, "buckets": buckets}});
    let server = Mock::constant(answer(4, pods)).await;
    let pods = open(&rule_file(&server.url))
        .measure_pods(&query(&[("index", "logs")]), "kubernetes.pod.name")
        .await;
    assert_eq!(
        pods.unwrap().into_iter().collect::<Vec<_>>(),
        [("a".to_owned(), 3.0), ("b".to_owned(), 1.0)]
    );
    assert_eq!(
        server.received()[0].json()["aggs"]["pods"]["terms"]["field"],
        "kubernetes.pod.name"
    );
}

#[tokio::test]
async fn the_sum_of_a_field_that_no_document_has_is_not_zero() {
    for (values, expected) in [
        (0, Measurement::Missing(MissingReason::Empty)),
        (7, Measurement::Value(0.0)),
    ] {
        let server = Mock::constant(answer(
            42,
            json!({"value": {"value": 0.0}, "counted": {"value": values}}),
        ))
        .await;
        let search = query(&[("index", "logs"), ("measure", "sum"), ("field", "bytes")]);
        assert_eq!(
            measure(&open(&rule_file(&server.url)), search).await,
            expected
        );
        assert_eq!(
            server.received()[0].json()["aggs"]["counted"],
            json!({"value_count": {"field": "bytes"}})
        );
    }
}

#[tokio::test]
async fn an_answer_without_one_of_its_clusters_is_an_error() {
    let mut incomplete = answer(42, json!({}));
    incomplete["_clusters"] = json!({"total": 2, "successful": 1, "skipped": 1});
    let server = Mock::constant(incomplete).await;
    let error = find_error(
        &open(&rule_file(&server.url)),
        query(&[("index", "*:logs")]),
    )
    .await;
    assert!(
        error.contains("the answer is incomplete: a cluster was skipped"),
        "{error}"
    );
}

#[tokio::test]
async fn a_pattern_without_an_index_is_an_error() {
    let mut nothing = answer(0, Value::Null);
    nothing["_shards"] = json!({"total": 0, "successful": 0, "skipped": 0, "failed": 0});
    let server = Mock::constant(nothing).await;
    let error = find_error(
        &open(&rule_file(&server.url)),
        query(&[("index", "lgos-*")]),
    )
    .await;
    assert_eq!(error, "no open index matches `lgos-*`");
}

#[tokio::test]
async fn documents_without_the_name_of_a_pod_are_an_error() {
    let server = Mock::constant(answer(
        4,
        json!({"pods": {"sum_other_doc_count": 0, "buckets": []}}),
    ))
    .await;
    let pods = open(&rule_file(&server.url))
        .measure_pods(&query(&[("index", "logs")]), "pdo")
        .await;
    let expected = "unexpected answer: no document has the field `pdo`; check `pod_label`";
    assert_eq!(pods, Err(MissingReason::Error(expected.to_owned())));
}
