//! Contract of every store for log queries.

use std::sync::Arc;

use ballots::{BallotStore, LogPage, LogQuery};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use contests::{Definition, FieldValue, definition::FieldFilter};
use jiff::Timestamp;
use uuid::Uuid;

use crate::batches::{TestBatch, contest};

type Store = Arc<dyn BallotStore>;

const START: i64 = 1_790_000_000_000;

async fn query_log(log: &Store, query: LogQuery) -> LogPage {
    log.query_log("c", &query).await.expect("an answer")
}

fn ids(page: &LogPage) -> Vec<&str> {
    page.rows.iter().map(|row| row.id.as_str()).collect()
}

fn all() -> LogQuery {
    LogQuery {
        limit: 100,
        ..LogQuery::default()
    }
}

/// Some tenants' names are prefixes of others, or continue with characters around the separator.
pub async fn a_ballot_is_found_by_its_id_for_every_tenant(log: Store) {
    let (contest, request) = (contest(""), Uuid::now_v7());
    let tenants = ["", "a", "a-b", "a0", "ab", "b"];
    let mut batch = TestBatch::new(&contest);
    for tenant in tenants {
        batch = batch.ballot_from(tenant, Uuid::nil(), Some("same"), "x", None);
        batch = batch.ballot_from(
            tenant,
            Uuid::nil(),
            Some(&format!("own-{tenant}")),
            "x",
            None,
        );
    }
    batch
        .ballot_from("ab", request, None, "x", None)
        .insert(&*log)
        .await;
    let mut other = TestBatch::new(&contest).ballot("same", "y", None);
    other.header.contest = format!("{}-2", contest.name);
    other.insert(&*log).await;
    let by = |id: &str| LogQuery {
        id: Some(id.to_owned()),
        ..all()
    };
    let page = query_log(&log, by("same")).await;
    let mut found: Vec<_> = page.rows.iter().map(|row| row.tenant.as_str()).collect();
    found.sort_unstable();
    assert_eq!(found, tenants);
    for tenant in tenants {
        let own = format!("own-{tenant}");
        assert_eq!(ids(&query_log(&log, by(&own)).await), [own]);
    }
    assert_eq!(
        ids(&query_log(&log, by(&request.to_string())).await),
        [request.to_string()]
    );
    assert!(
        query_log(&log, by(&request.to_string().to_uppercase()))
            .await
            .rows
            .is_empty()
    );
    assert!(query_log(&log, by("nobody's")).await.rows.is_empty());
    let elsewhere = LogQuery {
        fields: crate::batches::filter_by("name", "y"),
        ..by("same")
    };
    assert!(query_log(&log, elsewhere).await.rows.is_empty());
    // Paging works as for other queries.
    let (mut seen, mut cursor) = (0, None);
    loop {
        let page = query_log(
            &log,
            LogQuery {
                cursor,
                limit: 2,
                ..by("same")
            },
        )
        .await;
        seen += page.rows.len();
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    assert_eq!(seen, tenants.len());
}

pub async fn pages_of_the_log_are_sorted_newest_first(log: Store) {
    assert_eq!(query_log(&log, all()).await, LogPage::default());
    let contest = contest("");
    for (at, first) in [(0, 0), (2_000, 20), (1_000, 10)] {
        let batch = (first..first + 10).fold(TestBatch::new(&contest), |batch, n| {
            batch.ballot(&format!("{n:02}"), "x", None)
        });
        batch.built_at(START + at).insert(&*log).await;
    }
    let (mut seen, mut cursor) = (Vec::new(), None);
    loop {
        let page = query_log(
            &log,
            LogQuery {
                cursor,
                limit: 7,
                ..LogQuery::default()
            },
        )
        .await;
        assert!(page.rows.len() <= 7);
        seen.extend(ids(&page).into_iter().map(str::to_owned));
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    let expected: Vec<String> = (0..30).rev().map(|n| format!("{n:02}")).collect();
    assert_eq!(seen, expected);
}

/// Readers of the log must not learn who else casts ballots.
pub async fn a_cursor_does_not_reveal_tenants(log: Store) {
    let contest = contest("");
    let batch = ["acme-tenant", "other-tenant"].into_iter().fold(
        TestBatch::new(&contest),
        |batch, tenant| {
            ["a", "b"].into_iter().fold(batch, |batch, id| {
                batch.ballot_from(tenant, Uuid::nil(), Some(id), "x", None)
            })
        },
    );
    batch.built_at(START).insert(&*log).await;
    let (mut seen, mut cursor) = (Vec::new(), None);
    loop {
        let page = query_log(
            &log,
            LogQuery {
                cursor,
                limit: 1,
                ..LogQuery::default()
            },
        )
        .await;
        seen.extend(
            page.rows
                .iter()
                .map(|row| (row.tenant.clone(), row.id.clone())),
        );
        cursor = page.next;
        let Some(cursor) = &cursor else { break };
        let plain = BASE64_URL_SAFE_NO_PAD
            .decode(cursor)
            .unwrap_or_else(|_| cursor.clone().into_bytes());
        assert!(
            !String::from_utf8_lossy(&plain).contains("tenant"),
            "{cursor}"
        );
        assert!(
            cursor
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_'),
            "{cursor}"
        );
    }
    seen.sort_unstable();
    let pairs = [
        ("acme-tenant", "a"),
        ("acme-tenant", "b"),
        ("other-tenant", "a"),
        ("other-tenant", "b"),
    ];
    assert_eq!(
        seen,
        pairs.map(|(tenant, id)| (tenant.to_owned(), id.to_owned()))
    );
}

pub async fn a_damaged_cursor_is_refused(log: Store) {
    TestBatch::new(&contest(""))
        .ballot("a", "x", None)
        .insert(&*log)
        .await;
    // The last one has the format of MongoDB's cursors, but its time is too late.
    for damaged in ["", "damaged", "1-2-3-4", "f____________________w"] {
        let answer = log
            .query_log(
                "c",
                &LogQuery {
                    cursor: Some(damaged.to_owned()),
                    ..all()
                },
            )
            .await;
        assert!(
            answer
                .as_ref()
                .is_err_and(ballots::Error::is_invalid_cursor),
            "{damaged}: {answer:?}"
        );
    }
}

pub async fn the_log_is_filtered_by_fields_voter_id_and_time(log: Store) {
    let contest = contest("");
    let early = TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .ballot("b", "y", Some("w"))
        .built_at(START);
    let late = TestBatch::new(&contest)
        .ballot("c", "x", None)
        .built_at(START + 1_000);
    early.insert(&*log).await;
    late.insert(&*log).await;
    let field = |name: &str, value| LogQuery {
        fields: crate::batches::filter_by(name, value),
        ..all()
    };
    assert_eq!(ids(&query_log(&log, field("name", "x")).await), ["c", "a"]);
    assert_eq!(ids(&query_log(&log, field("rank", "3")).await).len(), 3);
    assert!(ids(&query_log(&log, field("rank", "4")).await).is_empty());
    assert!(ids(&query_log(&log, field("rank", "")).await).is_empty());

    // Rows of a later revision, each read in pages of one ballot.
    for (keys, wanted, expected) in [
        ("renamed: {x: z}", "z", &["c", "a"][..]),
        ("ignore_case: true", "X", &["c", "a"]),
        ("values: [x, y], max_choices: 2", "y", &["b"]),
    ] {
        let file = format!(
            "{{name: c, title: C, kind: votes, fields: {{name: {{type: string, {keys}}}}}, tallies: {{t: {{by: [name]}}}}}}"
        );
        let later = Definition::parse(&file).expect("a contest");
        let mut query = LogQuery {
            fields: vec![FieldFilter::parse(&later.fields[0], wanted).expect("a text")],
            limit: 1,
            ..all()
        };
        let mut found = Vec::new();
        loop {
            let page = query_log(&log, query.clone()).await;
            found.extend(page.rows.into_iter().map(|row| row.id));
            query.cursor = page.next;
            if query.cursor.is_none() {
                break;
            }
        }
        assert_eq!(found, expected, "{keys}");
    }

    assert_eq!(
        ids(&query_log(
            &log,
            LogQuery {
                voter: Some("w".into()),
                ..all()
            }
        )
        .await),
        ["b"]
    );
    assert_eq!(
        ids(&query_log(
            &log,
            LogQuery {
                id: Some("a".into()),
                ..all()
            }
        )
        .await),
        ["a"]
    );
    let at = |ms| Some(Timestamp::from_millisecond(START + ms).expect("a time"));
    assert_eq!(
        ids(&query_log(
            &log,
            LogQuery {
                since: at(1),
                ..all()
            }
        )
        .await),
        ["c"]
    );
    assert_eq!(
        ids(&query_log(
            &log,
            LogQuery {
                until: at(1_000),
                ..all()
            }
        )
        .await),
        ["b", "a"]
    );
    let page = query_log(
        &log,
        LogQuery {
            id: Some("a".into()),
            ..all()
        },
    )
    .await;
    let row = &page.rows[0];
    let values = vec![
        ("name".to_owned(), FieldValue::Text("x".into())),
        ("rank".to_owned(), FieldValue::Integer(3)),
    ];
    assert_eq!(
        (row.values.clone(), row.voter.as_deref(), row.batch),
        (values, Some("v"), early.header.batch)
    );
    assert_eq!((row.time, row.counted), (early.header.time, true));
}

pub async fn ballots_above_the_limit_can_be_filtered(log: Store) {
    let contest = contest("voters: {max_ballots: 1}\n");
    let batch = TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .ballot("b", "x", Some("v"))
        .ballot("a", "x", Some("v"));
    batch.insert(&*log).await;
    assert_eq!(
        ids(&query_log(
            &log,
            LogQuery {
                counted: Some(true),
                ..all()
            }
        )
        .await),
        ["a"]
    );
    let page = query_log(
        &log,
        LogQuery {
            counted: Some(false),
            ..all()
        },
    )
    .await;
    assert_eq!((ids(&page), page.rows[0].counted), (vec!["b"], false));
    assert_eq!(ids(&query_log(&log, all()).await), ["b", "a"]);
}
