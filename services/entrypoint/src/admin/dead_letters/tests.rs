use contests::{
    Ballot, ContestKind, ContestRevision, FieldValue,
    batch::{BatchHeader, EVENT_TYPE, FieldHeader, append_single_ballot},
};
use jiff::Timestamp;
use uuid::Uuid;

use super::*;

fn letter(kind: &str, body: &[u8]) -> DeadLetter {
    let (id, queue, reason) = ("id".to_owned(), "q".to_owned(), "bad".to_owned());
    let body = BASE64_STANDARD.encode(body);
    show_letter(messaging::DeadLetter {
        id,
        kind: kind.to_owned(),
        queue,
        reason,
        time: Timestamp::UNIX_EPOCH,
        body,
    })
}

#[test]
fn a_batch_of_ballots_is_shown_as_json() {
    let field = |name: &str, integer| FieldHeader {
        name: name.to_owned(),
        integer,
    };
    let header = BatchHeader {
        batch: Uuid::from_u128(1),
        contest: "songs".to_owned(),
        kind: ContestKind::Votes,
        revision: ContestRevision(7),
        words: vec![],
        producer: Uuid::from_u128(2),
        number: 3,
        ballots: 1,
        cumulative: 1,
        confirmed: 0,
        last: false,
        time: Timestamp::UNIX_EPOCH,
        fields: vec![
            field("song", false),
            field("stars", true),
            field("note", false),
        ],
    };
    let values = vec![
        FieldValue::Text("Luna".into()),
        FieldValue::Integer(9),
        FieldValue::Missing,
    ];
    let ballot = Ballot {
        id: Some("a".into()),
        voter: Some("ana".into()),
        values,
    };
    let mut segments = Vec::new();
    append_single_ballot(&mut segments, "", Uuid::nil(), &ballot);
    let body = header.encode(&segments);
    let shown: serde_json::Value =
        serde_json::from_str(&letter(EVENT_TYPE, &body).body).expect("JSON");
    assert_eq!(
        (&shown["contest"], &shown["ballots"], &shown["number"]),
        (&"songs".into(), &1.into(), &3.into())
    );
    let expected =
        serde_json::json!([{"id": "a", "voter": "ana", "fields": {"song": "Luna", "stars": 9}}]);
    assert_eq!(shown["first"], expected);
    // A damaged batch is shown as base64.
    assert_eq!(
        letter(EVENT_TYPE, b"broken").body,
        BASE64_STANDARD.encode(b"broken")
    );
    assert_eq!(letter("else", &body).body, BASE64_STANDARD.encode(&body));
}
