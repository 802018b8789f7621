use super::*;

#[test]
fn a_topic_has_a_contest_and_any_fixed_fields() {
    assert_eq!(
        TopicRoute::parse("votes", "bands", &[])
            .unwrap()
            .fixed_fields,
        []
    );

    let route = TopicRoute::parse(
        "winners",
        " olympics?outcome=winner&hall=North%2C+upstairs",
        &[],
    )
    .unwrap();
    assert_eq!(route.contest, "olympics");
    assert_eq!(
        route.fixed_fields,
        [
            ("outcome".into(), "winner".into()),
            ("hall".into(), "North, upstairs".into())
        ]
    );
}

#[test]
fn a_mistake_in_a_route_is_named() {
    for (topic, target, expected) in [
        ("^votes.*", "bands", "is not a topic"),
        (
            "winners",
            "olympics:outcome=winner",
            "expected winners=CONTEST?FIELD=VALUE",
        ),
        ("winners", "olympics?outcome", "lacks its name or value"),
        ("winners", "olympics?ID=1", "`ID` cannot be fixed"),
        (
            "winners",
            "olympics?outcome=winner&Outcome=loser",
            "fixes `Outcome` twice",
        ),
    ] {
        let error = TopicRoute::parse(topic, target, &[]).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn keys_are_dropped_in_every_spelling_that_ingest_reads() {
    let route =
        TopicRoute::parse("votes", "bands?first_name=a&ano=1", &["sentAt".to_owned()]).unwrap();

    for key in [
        "first_name",
        "First name",
        " FIRST-NAME ",
        "Año",
        "SentAt",
        "sent_at",
    ] {
        assert!(route.drops_key(key), "{key}");
    }
    for key in ["first", "name", "", "sent"] {
        assert!(!route.drops_key(key), "{key}");
    }
}
