use std::collections::BTreeSet;

use contests::ballot::is_ballot_id;

use super::*;

const RECORD: KafkaRecord<'static> = KafkaRecord {
    partition: 2,
    offset: 41,
    timestamp: 1_700_000_000_000,
    value: br#"{"faculty":"agronomy"}"#,
};

impl KafkaRecord<'_> {
    fn derive_id(&self, topic: &str) -> String {
        let mut id = vec![];
        self.write_id(topic, &mut id);
        String::from_utf8(id).unwrap()
    }
}

/// Returns the ballot of a value in the topic `winners`, with `ID` for the derived id.
fn write_ballot(value: &[u8], ignored: &[&str]) -> Result<String, String> {
    let ignored: Vec<_> = ignored.iter().map(|key| (*key).to_owned()).collect();
    let route = TopicRoute::parse("winners", "olympics?outcome=winner", &ignored).unwrap();
    let record = KafkaRecord { value, ..RECORD };

    let mut ballot = vec![];
    let written = record.write_ballot(&route, &mut ballot);
    assert_eq!(written.is_err(), ballot.is_empty());
    written.map(|()| {
        String::from_utf8(ballot)
            .unwrap()
            .replace(&record.derive_id("winners"), "ID")
    })
}

#[test]
fn a_record_has_the_same_id_in_every_version() {
    assert_eq!(RECORD.derive_id("winners"), "2.41.gMJRN5pvIec");
    assert!(is_ballot_id(
        &KafkaRecord {
            partition: i32::MAX,
            offset: i64::MAX,
            ..RECORD
        }
        .derive_id(&"t".repeat(249))
    ));
}

#[test]
fn records_at_the_same_offset_of_another_or_a_later_topic_have_other_ids() {
    let ids = BTreeSet::from([
        RECORD.derive_id("winners"),
        RECORD.derive_id("losers"),
        KafkaRecord {
            timestamp: RECORD.timestamp + 1,
            ..RECORD
        }
        .derive_id("winners"),
        KafkaRecord {
            value: b"{}",
            ..RECORD
        }
        .derive_id("winners"),
    ]);
    assert_eq!(ids.len(), 4);
}

#[test]
fn a_record_of_a_public_pipeline_becomes_a_valid_ballot() {
    let value = r#"{"Student": "Íñigo", "Age": "21", "Faculty": "Ingeniería", "Discipline": 1, "Timestamp": 17}"#;
    let ballot = write_ballot(value.as_bytes(), &["timestamp"]).unwrap();

    let expected = r#"{"outcome":"winner","Student":"Íñigo","Age":"21","Faculty":"Ingeniería","Discipline":1,"id":"ID"}"#;
    assert_eq!(ballot, expected);
    assert!(
        contests::samples::olympics()
            .parse_ballot(ballot.as_bytes(), None)
            .is_ok()
    );
}

#[test]
fn the_topic_decides_a_fixed_field_and_numbers_keep_their_digits() {
    let ballot = write_ballot(
        br#"{"Outcome": "loser", "voter": 12345678901234567890123, "x": 1.10}"#,
        &[],
    )
    .unwrap();
    assert_eq!(
        ballot,
        r#"{"outcome":"winner","voter":12345678901234567890123,"x":1.10,"id":"ID"}"#
    );
}

#[test]
fn a_record_keeps_its_own_id_unless_that_is_empty_or_ignored() {
    assert_eq!(
        write_ballot(br#"{"Id": 7}"#, &[]).unwrap(),
        r#"{"outcome":"winner","Id":7}"#
    );

    for (value, ignored) in [
        (r#"{"id": null}"#, "x"),
        (r#"{"id": ""}"#, "x"),
        (r#"{"ID": 7}"#, "id"),
    ] {
        assert_eq!(
            write_ballot(value.as_bytes(), &[ignored]).unwrap(),
            r#"{"outcome":"winner","id":"ID"}"#
        );
    }
}

#[test]
fn what_serializers_put_around_json_is_skipped() {
    for value in [
        &b"\xef\xbb\xbf{\"a\":1}"[..],
        b"\0\0\0\0\x07{\"a\":1}",
        b" {\r\n\t\"a\" : 1, \"\\u006futcome\": 2 }\r\n",
    ] {
        assert_eq!(
            write_ballot(value, &[]).unwrap(),
            r#"{"outcome":"winner","a":1,"id":"ID"}"#
        );
    }
}

#[test]
fn a_bad_record_gets_its_reason_without_its_content() {
    let large = format!(r#"{{"a": "{}"}}"#, "secret".repeat(MAX_RECORD_BYTES));

    for (value, expected) in [
        (&b""[..], "found an empty record"),
        (b"\"secret\"", "begins with `{`"),
        (b"secret,21,agronomy", "begins with `{`"),
        (b"[{\"a\": \"secret\"}]", "found a list"),
        (
            b"{\"a\": \"secret\"",
            "EOF while parsing an object at line 1 column 14",
        ),
        (b"{1: \"secret\"}", "key must be a string"),
        (b"{\"a\": 1}{\"a\": \"secret\"}", "trailing characters"),
        (b"{\"a\": \"secret \xf1\"}", "expected UTF-8 (byte 15)"),
        (b"\0\0\0\0\x07\x0csecret", "such as Avro"),
        (large.as_bytes(), "expected at most 262144 bytes"),
    ] {
        let reason = write_ballot(value, &[]).unwrap_err();
        assert!(
            reason.contains(expected) && !reason.contains("secret"),
            "{reason}"
        );
    }
}
