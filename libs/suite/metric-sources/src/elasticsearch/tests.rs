use std::collections::BTreeMap;

use serde_json::json;

use super::*;

fn query(settings: &[(&str, &str)]) -> Query {
    let settings = settings
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    Query {
        source: "logs".to_owned(),
        settings: BTreeMap::from_iter(settings),
        workload: None,
    }
}

#[test]
fn a_count_filters_by_window_and_query() {
    let query = query(&[("query", "level:error"), ("window", "5m")]);
    let body = Search::new(&query, "@timestamp").unwrap().body();
    let filters = json!([
        {"range": {"@timestamp": {"gte": "now-300s", "lte": "now"}}},
        {"query_string": {"query": "level:error"}},
    ]);
    assert_eq!(
        body,
        json!({"size": 0, "track_total_hits": true, "query": {"bool": {"filter": filters}}})
    );
}

#[test]
fn each_measure_has_its_value() {
    let read = |measure: &str, aggregation: Value| {
        let query = query(&[("measure", measure), ("field", "took")]);
        Search::new(&query, "@timestamp")
            .unwrap()
            .read_value(120, Some(&aggregation))
    };
    assert_eq!(read("count", Value::Null), Ok(120.0));
    assert_eq!(read("count_per_second", Value::Null), Ok(2.0));
    assert_eq!(read("avg", json!({"value": 1.5})), Ok(1.5));
    assert_eq!(read("p95", json!({"values": {"95.0": 7.0}})), Ok(7.0));
    assert_eq!(
        read("avg", json!({"value": null})),
        Err(MissingReason::Empty.into())
    );
}

#[test]
fn an_aggregation_needs_a_field() {
    let query = query(&[("measure", "avg")]);
    let error = Search::new(&query, "@timestamp").err().unwrap().to_string();
    assert_eq!(error, "`field`: is required for `measure: avg`");
}
