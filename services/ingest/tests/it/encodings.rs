//! Bodies as saved by programs on Windows: byte-order marks, UTF-16 and code pages.

use serde_json::{Value, json};

use crate::{
    harness::{Environment, Harness, HarnessOptions, code, vote},
    on_both,
};

on_both! {
    byte_order_marks_are_ignored,
    both_names_of_utf_8_are_accepted,
    a_stream_ends_at_the_first_line_that_is_not_utf_8,
    an_array_that_is_not_utf_8_is_refused_as_a_whole,
}

async fn send_body(harness: &Harness, media_type: &str, body: Vec<u8>) -> (u16, Value) {
    let request = harness
        .http
        .post(format!("{}/votes", harness.url))
        .header("content-type", media_type);
    harness.send(request.body(body)).await
}

fn encode_utf16(text: &str) -> Vec<u8> {
    b"\xff\xfe"
        .iter()
        .copied()
        .chain(text.encode_utf16().flat_map(u16::to_le_bytes))
        .collect()
}

async fn byte_order_marks_are_ignored(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let (first, second) = (vote("Más").to_string(), vote("Luna").to_string());
    let bodies = [
        ("application/json", first.clone(), 1),
        ("application/json", format!("[{first},\r\n{second}]"), 2),
        (
            "application/x-ndjson",
            format!("{first}\r\n{second}\r\n"),
            2,
        ),
        // Two concatenated files.
        (
            "application/x-ndjson",
            format!("{first}\r\n\u{feff}{second}"),
            2,
        ),
    ];
    for (media_type, text, expected) in bodies {
        for body in [
            text.clone().into_bytes(),
            format!("\u{feff}{text}").into_bytes(),
            encode_utf16(&text),
        ] {
            let (status, answer) = send_body(&harness, media_type, body).await;
            assert_eq!(
                (status, &answer["accepted"], &answer["rejections"]),
                (202, &json!(expected), &Value::Null),
                "{answer}"
            );
        }
    }
}

async fn both_names_of_utf_8_are_accepted(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    for (charset, expected) in [("UTF-8", 202), ("utf8", 202), ("iso-8859-1", 415)] {
        let media_type = format!("application/json; charset={charset}");
        let (status, answer) =
            send_body(&harness, &media_type, vote("Luna").to_string().into_bytes()).await;
        assert_eq!(status, expected, "{charset}: {answer}");
    }
}

async fn a_stream_ends_at_the_first_line_that_is_not_utf_8(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let line = vote("Caf?").to_string();
    let (before, after) = line.split_once('?').unwrap();
    let lines = [
        vote("Luna").to_string().as_bytes(),
        b"\nno JSON\n",
        before.as_bytes(),
        b"\xe9",
        after.as_bytes(),
        b"\n",
    ]
    .concat();
    let lines = [lines.as_slice(), vote("Siempre").to_string().as_bytes()].concat();
    let (status, answer) = send_body(&harness, "application/x-ndjson", lines).await;
    assert_eq!(
        (status, code(&answer), &answer["accepted"]),
        (400, "invalid-json", &json!(1)),
        "{answer}"
    );
    let detail = answer["detail"].as_str().unwrap();
    assert!(
        detail.contains("line 3, column") && detail.contains("1 earlier ballot was accepted"),
        "{detail}"
    );
    let named: Vec<_> = answer["errors"]
        .as_array()
        .unwrap()
        .iter()
        .map(|error| &error["position"])
        .collect();
    assert_eq!(named, [1, 2]);
    harness
        .received
        .expect_ballot(answer["ids"][0].as_str().unwrap())
        .await;
    assert_eq!(harness.received.ballots.lock().len(), 1);
}

async fn an_array_that_is_not_utf_8_is_refused_as_a_whole(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let text = format!("[{},\n{}]", vote("Luna"), vote("Caf?"));
    let (before, after) = text.split_once('?').unwrap();
    let body = [before.as_bytes(), b"\xe9", after.as_bytes()].concat();
    let (status, answer) = send_body(&harness, "application/json", body).await;
    assert_eq!((status, code(&answer)), (400, "invalid-json"), "{answer}");
    assert!(
        answer["detail"]
            .as_str()
            .unwrap()
            .contains("line 2, column"),
        "{answer}"
    );
    assert!(harness.received.ballots.lock().is_empty());
}
