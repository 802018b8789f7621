//! The source `elasticsearch` against a real OpenSearch. All cases share one server, because it starts slowly.

use jiff::{SignedDuration, Timestamp};
use metric_sources::Sources;
use reqwest::Method;
use scaling::{Measurement, MissingReason, Query};
use serde_json::{Value, json};
use testkit::{OpenSearch, free_port};

use super::{find_error, measure, open, query};

const EMPTY: Measurement = Measurement::Missing(MissingReason::Empty);

#[tokio::test]
#[ignore = "long"]
async fn logs_in_a_real_opensearch_are_measured() {
    let Some(server) = OpenSearch::start().await else {
        return;
    };
    write_logs(&server).await;
    let sources = open_source(&server, "@timestamp");
    each_measure_has_its_value(&sources).await;
    query_window_and_index_choose_the_documents(&sources).await;
    a_source_can_name_another_time_field(&server).await;
    no_documents_are_zero_only_if_the_index_receives_others(&sources).await;
    mistakes_in_a_query_are_explained(&sources).await;
    each_pod_has_its_value(&sources).await;
    mistakes_in_a_query_never_make_pods_idle(&sources).await;
    a_part_of_the_documents_is_never_a_value(&server, &sources).await;
}

async fn each_measure_has_its_value(sources: &Sources) {
    for (name, expected) in [
        ("count", 4.0),
        ("count_per_second", 4.0 / 3600.0),
        ("sum", 90.0),
        ("avg", 30.0),
        ("min", 10.0),
        ("max", 60.0),
        ("cardinality", 3.0),
        ("p50", 20.0),
        ("p90", 60.0),
        ("p95", 60.0),
        ("p99", 60.0),
    ] {
        let measured = measure(sources, search(&[("measure", name), ("field", "took")])).await;
        assert_eq!(measured, Measurement::Value(expected), "{name}");
    }
}

async fn query_window_and_index_choose_the_documents(sources: &Sources) {
    for (setting, expected) in [
        (("query", "level:error"), 2.0),
        (("query", "level:error AND took:>15"), 1.0),
        (("window", "3h"), 5.0),
        (("index", "current"), 3.0),
        (("index", "logs-1,logs-2"), 4.0),
        (("index", "logs-*,-logs-2"), 3.0),
    ] {
        assert_eq!(
            measure(sources, search(&[setting])).await,
            Measurement::Value(expected),
            "{setting:?}"
        );
    }
}

async fn a_source_can_name_another_time_field(server: &OpenSearch) {
    write_document(
        server,
        "jobs",
        120,
        json!({"ended": Timestamp::now() - SignedDuration::from_mins(1)}),
    )
    .await;
    let sources = open_source(server, "ended");
    assert_eq!(
        measure(&sources, search(&[("index", "jobs")])).await,
        Measurement::Value(1.0)
    );
}

async fn no_documents_are_zero_only_if_the_index_receives_others(sources: &Sources) {
    for (name, expected) in [
        ("count", Measurement::Value(0.0)),
        ("sum", Measurement::Value(0.0)),
        ("avg", EMPTY),
    ] {
        let fatal = search(&[
            ("query", "level:fatal"),
            ("measure", name),
            ("field", "took"),
        ]);
        assert_eq!(measure(sources, fatal).await, expected, "{name}");
    }
    assert_eq!(
        measure(
            sources,
            search(&[("index", "old"), ("query", "level:error")])
        )
        .await,
        EMPTY
    );
    for name in ["sum", "cardinality", "p95"] {
        assert_eq!(
            measure(sources, search(&[("measure", name), ("field", "absent")])).await,
            EMPTY,
            "{name}"
        );
    }
}

async fn mistakes_in_a_query_are_explained(sources: &Sources) {
    for (mistake, expected) in [
        (
            search(&[("index", "absent")]),
            "404 Not Found: no such index [absent]",
        ),
        (
            search(&[("index", "absent-*")]),
            "no open index matches `absent-*`",
        ),
        (
            search(&[("query", "level:(error")]),
            "400 Bad Request: Failed to parse query [level:(error]",
        ),
        (
            search(&[("measure", "cardinality"), ("field", "pod")]),
            "use a keyword field",
        ),
        (
            search(&[("measure", "sum"), ("field", "pod.keyword")]),
            "is not supported for aggregation [sum]",
        ),
    ] {
        let error = find_error(sources, mistake).await;
        assert!(error.contains(expected), "{error}");
    }
}

async fn each_pod_has_its_value(sources: &Sources) {
    let counts = sources
        .measure_pods(&search(&[]), "pod.keyword")
        .await
        .unwrap();
    assert_eq!(json!(counts), json!({"a": 2.0, "b": 1.0, "c": 1.0}));

    let sums = sources
        .measure_pods(
            &search(&[("measure", "sum"), ("field", "took")]),
            "pod.keyword",
        )
        .await
        .unwrap();
    assert_eq!((sums["a"], sums["b"]), (30.0, 60.0));
    assert!(
        sums["c"].is_nan(),
        "a pod without the field may be working: {sums:?}"
    );

    let idle = sources
        .measure_pods(&search(&[("query", "level:fatal")]), "pod.keyword")
        .await
        .unwrap();
    assert!(idle.is_empty(), "{idle:?}");
}

async fn mistakes_in_a_query_never_make_pods_idle(sources: &Sources) {
    for (index, pod_label, expected) in [
        ("logs-*", "absent", "no document has the field `absent`"),
        ("logs-*", "pod", "use a keyword field"),
        ("logs-*", "took", "a pod's name is not text"),
        (
            "absent-*",
            "pod.keyword",
            "no open index matches `absent-*`",
        ),
    ] {
        let error = sources
            .measure_pods(&search(&[("index", index)]), pod_label)
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

async fn a_part_of_the_documents_is_never_a_value(server: &OpenSearch, sources: &Sources) {
    // One index cannot add up the field.
    write_document(server, "mixed-1", 1, json!({"took": 1})).await;
    write_document(server, "mixed-2", 1, json!({"took": "slow"})).await;
    // One index has no node for its shard.
    write_document(server, "half-1", 1, json!({"took": 1})).await;
    let unassigned = json!({"settings": {"index.routing.allocation.require._name": "absent"}});
    server
        .send(
            Method::PUT,
            "/half-2?wait_for_active_shards=0",
            Some(unassigned),
        )
        .await;
    // One cluster is down, and the server may skip it.
    let seed = format!("127.0.0.1:{}", free_port());
    let remote = json!({"persistent": {"cluster.remote.down.seeds": [seed], "cluster.remote.down.skip_unavailable": true}});
    server
        .send(Method::PUT, "/_cluster/settings", Some(remote))
        .await;

    for (index, expected) in [
        ("mixed-*", "use a keyword field"),
        (
            "half-*",
            "503 Service Unavailable: Search rejected due to missing shards [[half-2][0]]",
        ),
        (
            "logs-*,down:logs-*",
            "the answer is incomplete: a cluster was skipped",
        ),
    ] {
        let error = find_error(
            sources,
            search(&[("index", index), ("measure", "sum"), ("field", "took")]),
        )
        .await;
        assert!(error.contains(expected), "{error}");
    }
}

/// Writes four documents within the last hour, and others before and after it.
async fn write_logs(server: &OpenSearch) {
    for (index, minutes_ago, document) in [
        (
            "logs-1",
            1,
            json!({"level": "error", "pod": "a", "took": 10}),
        ),
        (
            "logs-1",
            1,
            json!({"level": "error", "pod": "a", "took": 20}),
        ),
        (
            "logs-1",
            1,
            json!({"level": "info", "pod": "b", "took": 60}),
        ),
        ("logs-2", 1, json!({"level": "debug", "pod": "c"})),
        (
            "logs-2",
            120,
            json!({"level": "error", "pod": "d", "took": 1000}),
        ),
        (
            "logs-2",
            -120,
            json!({"level": "error", "pod": "d", "took": 1000}),
        ),
        ("old", 120, json!({"level": "error", "pod": "d", "took": 1})),
    ] {
        write_document(server, index, minutes_ago, document).await;
    }
    server
        .send(Method::PUT, "/logs-1/_alias/current", None)
        .await;
}

/// Writes a document, which searches find at once.
async fn write_document(server: &OpenSearch, index: &str, minutes_ago: i64, mut document: Value) {
    document["@timestamp"] = json!(Timestamp::now() - SignedDuration::from_mins(minutes_ago));
    server
        .send(
            Method::POST,
            &format!("/{index}/_doc?refresh=true"),
            Some(document),
        )
        .await;
}

/// Opens a source with a long time limit, because the first searches of a server are slow.
fn open_source(server: &OpenSearch, time_field: &str) -> Sources {
    let source = json!({"type": "elasticsearch", "url": server.url(), "time_field": time_field, "timeout": "60s"});
    open(&json!({"sources": {"source": source}}).to_string())
}

/// Returns a query about the last hour of `logs-*`, unless the settings name another window or index.
fn search(settings: &[(&str, &str)]) -> Query {
    let mut search = query(&[("index", "logs-*"), ("window", "1h")]);
    search.settings.extend(query(settings).settings);
    search
}
