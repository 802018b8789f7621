use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU32, Ordering},
};

use futures::future::join_all;

use super::*;

fn query(text: &str) -> Arc<Query> {
    let settings = BTreeMap::from([("query".to_owned(), text.to_owned())]);
    Arc::new(Query {
        source: "metrics".to_owned(),
        settings,
        workload: None,
    })
}

fn time(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// Source that answers with the number of queries that it has received.
#[derive(Default)]
struct Counter(AtomicU32);

impl Counter {
    async fn ask(&self) -> Measurement {
        tokio::task::yield_now().await;
        Measurement::Value((self.0.fetch_add(1, Ordering::Relaxed) + 1).into())
    }
}

#[tokio::test]
async fn a_thousand_rules_with_an_equal_query_ask_once_per_round() {
    let (cache, source) = (QueryCache::default(), Counter::default());
    for second in [0, 15] {
        let rules = (0..1_000).map(|_| async {
            cache
                .measure(&query("sum(x)"), time(second), || source.ask())
                .await
        });
        let expected = Measurement::Value(if second == 0 { 1.0 } else { 2.0 });
        assert!(
            join_all(rules)
                .await
                .iter()
                .all(|measurement| *measurement == expected)
        );
    }
}

#[tokio::test]
async fn different_queries_are_asked_separately() {
    let (cache, source) = (QueryCache::default(), Counter::default());
    for text in ["a", "b", "a"] {
        cache.measure(&query(text), time(0), || source.ask()).await;
    }
    assert_eq!(source.0.load(Ordering::Relaxed), 2);
}

#[tokio::test]
async fn a_query_that_is_still_being_asked_also_answers_the_next_round() {
    let (cache, source) = (QueryCache::default(), Counter::default());
    let query = query("a");
    let slow = cache.measure(&query, time(0), || source.ask());
    let next = cache.measure(&query, time(1), || source.ask());
    assert_eq!(
        tokio::join!(slow, next),
        (Measurement::Value(1.0), Measurement::Value(1.0))
    );
    assert_eq!(
        cache.measure(&query, time(1), || source.ask()).await,
        Measurement::Value(1.0)
    );
}

#[tokio::test]
async fn a_cancelled_query_is_asked_by_the_next_caller() {
    let (cache, source) = (QueryCache::default(), Counter::default());
    let query = query("a");
    let cancelled = cache.measure(&query, time(0), std::future::pending);
    assert!(
        tokio::time::timeout(std::time::Duration::from_millis(1), cancelled)
            .await
            .is_err()
    );
    assert_eq!(
        cache.measure(&query, time(0), || source.ask()).await,
        Measurement::Value(1.0)
    );
}

#[tokio::test]
async fn an_answer_is_not_used_again_after_the_clock_was_set_back() {
    let (cache, source) = (QueryCache::default(), Counter::default());
    for (second, expected) in [(3_600, 1.0), (3_599, 1.0), (0, 2.0), (15, 3.0)] {
        assert_eq!(
            cache
                .measure(&query("a"), time(second), || source.ask())
                .await,
            Measurement::Value(expected)
        );
    }
}
