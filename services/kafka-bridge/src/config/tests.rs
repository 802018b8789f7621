use super::*;

fn list_options(user: &str, options: &[(&str, &str)]) -> Result<BTreeMap<String, String>, String> {
    let config = Config {
        kafka_brokers: vec!["a:9092".to_owned(), "b:9092".to_owned()],
        kafka_user: user.to_owned(),
        kafka_password: "pass,word\n".into(),
        kafka_options: options
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).into()))
            .collect(),
        ..Config::default()
    };
    config
        .list_client_options()
        .map_err(|error| error.to_string())
}

#[test]
fn a_password_is_sent_over_tls_unless_the_options_say_otherwise() {
    let secure = list_options("marea", &[]).unwrap();
    assert_eq!(
        [&secure["security.protocol"], &secure["sasl.mechanism"]],
        ["sasl_ssl", "SCRAM-SHA-512"]
    );
    assert_eq!(
        [&secure["bootstrap.servers"], &secure["sasl.password"]],
        ["a:9092,b:9092", "pass,word"]
    );

    let plain = list_options(
        "marea",
        &[
            ("sasl.mechanisms", "PLAIN"),
            ("security.protocol", "sasl_plaintext"),
        ],
    )
    .unwrap();
    assert_eq!(
        [&plain["security.protocol"], &plain["sasl.mechanism"]],
        ["sasl_plaintext", "PLAIN"]
    );
    assert!(!plain.contains_key("sasl.mechanisms"));

    assert!(
        !list_options("", &[])
            .unwrap()
            .contains_key("security.protocol")
    );
}

#[test]
fn options_that_could_lose_records_or_count_aborted_ones_are_refused() {
    for name in [
        "enable.auto.commit",
        "auto.commit.enable",
        "topic.auto.offset.reset",
        "isolation.level",
    ] {
        let error = list_options("", &[(name, "true")]).unwrap_err();
        assert!(
            error.ends_with("so that each record counts once"),
            "{error}"
        );
    }
}

#[test]
fn one_error_names_all_missing_settings() {
    let config = Config {
        kafka_user: "marea".to_owned(),
        ..Config::default()
    };
    let checked = MissingSettings::check(|missing| {
        find_missing_settings(&config, &Platform::default(), missing)
    });

    let error = checked.unwrap_err().to_string();
    for variable in [
        "MAREA_KAFKA_BROKERS=",
        "MAREA_TOPICS=",
        "MAREA_KAFKA_PASSWORD=",
    ] {
        assert!(error.contains(variable), "{error}");
    }
}

#[test]
fn a_missing_certificate_is_named() {
    let error = list_options("", &[("ssl.ca.location", "/missing/ca.crt")]).unwrap_err();
    assert!(
        error.contains("cannot read /missing/ca.crt for `ssl.ca.location`"),
        "{error}"
    );
}

#[test]
fn a_mistake_in_the_list_of_topics_is_named() {
    let too_many = (0..=MAX_TOPICS)
        .map(|number| format!("votes-{number}=bands"))
        .collect();

    for (topics, expected) in [
        (too_many, "expected at most 32 topics"),
        (vec!["votes".to_owned()], "expected TOPIC=CONTEST"),
        (
            vec!["votes=bands".to_owned(), "votes=songs".to_owned()],
            "`votes` is listed twice",
        ),
    ] {
        let error = Config {
            topics,
            ..Config::default()
        }
        .list_routes()
        .unwrap_err()
        .to_string();
        assert!(
            error.starts_with("the setting `topics`: ") && error.contains(expected),
            "{error}"
        );
    }
}
