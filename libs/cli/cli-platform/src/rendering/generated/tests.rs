use rand::{RngExt as _, distr::Alphanumeric};
use serde_json::json;

use super::*;

/// Returns the text that is sent for a Secret's key, after two renderings and with this live text.
fn keep(first: &str, again: &str, live: &str) -> Result<String, Failure> {
    let secret = |text: &str| json!({"kind": "Secret", "metadata": {"name": "db"}, "stringData": {"file": text}});
    let answer = LookupAnswer {
        objects: vec![secret(live)],
        ..LookupAnswer::default()
    };
    let now = "2027-03-01T10:00:00Z".parse().unwrap();

    let mut objects = [secret(first)];
    GeneratedValues::find(&objects, &[secret(again)]).keep(
        &mut objects,
        &[(0, answer)].into(),
        &[],
        now,
    )?;
    Ok(objects[0]["stringData"]["file"]
        .as_str()
        .unwrap()
        .to_owned())
}

#[test]
fn a_generated_part_stays_while_the_text_around_it_changes() {
    let generate = || -> String {
        rand::rng()
            .sample_iter(Alphanumeric)
            .take(16)
            .map(char::from)
            .collect()
    };
    let changes = [
        ("ONE", "ONE"),
        (
            "postgres://shop:ONE@old/shop",
            "postgres://shop:ONE@newer/shop",
        ),
        (
            "port: 1\nkey: ONE\n",
            "debug: true\nport: 22\nkey: ONE\nlast: line\n",
        ),
        (
            r#"{"key":"ONE","size":1,"salt":"TWO"}"#,
            r#"{"key":"ONE","size":200,"salt":"TWO"}"#,
        ),
        (
            "- password: ONE\n  name: ana\n- password: TWO\n  name: bob\n",
            "- password: ONE\n  name: ana\n- password: TWO\n  name: bob\n",
        ),
    ];

    for (old, new) in changes {
        // In many of the rounds, the two renderings agree in a first or last letter.
        for _ in 0..200 {
            let [first, again, live] = [(); 3].map(|()| (generate(), generate()));
            let fill = |text: &str, (one, two): &(String, String)| {
                text.replace("ONE", "\0")
                    .replace("TWO", two)
                    .replace('\0', one)
            };

            let kept = keep(&fill(new, &first), &fill(new, &again), &fill(old, &live));
            assert_eq!(kept.unwrap(), fill(new, &live), "{first:?} {again:?}");
        }
    }
}

#[test]
fn a_live_value_stays_whole_although_the_renderings_are_alike() {
    assert_eq!(keep("123456", "123465", "987654").unwrap(), "987654");
    assert_eq!(
        keep("aBcdefgh", "aXyzwvuh", "set by hand").unwrap(),
        "set by hand"
    );
    assert_eq!(keep("QUJD+A==", "eHl6/w==", "short").unwrap(), "short");
}

#[test]
fn a_part_that_cannot_be_found_in_the_live_text_is_refused() {
    let refused = keep(
        "db://root:abcdefgh@db",
        "db://root:stuvwxyz@db",
        "db://shop:secret12@db",
    )
    .unwrap_err();

    assert!(
        refused.message().contains("--regenerate Secret/db")
            && !refused.message().contains("secret12")
    );
}

#[test]
fn a_time_and_a_random_order_are_not_kept() {
    for (first, again, live) in [
        (
            "at 2027-03-01T10:00:01Z",
            "at 2027-03-01T10:00:02Z",
            "at 2027-01-01T00:00:00Z",
        ),
        ("red,green,blue", "blue,red,green", "red,green"),
    ] {
        assert_eq!(keep(first, again, live).unwrap(), first);
    }
}

#[test]
fn a_copy_in_base64_or_in_an_address_gets_the_live_value() {
    let replace =
        |text: &str| replace_value(text.as_bytes(), b"new pass", b"l@ve").map(String::from_utf8);

    assert_eq!(
        replace("db://shop:new+pass@db"),
        Some(Ok("db://shop:l%40ve@db".to_owned()))
    );
    // `shop:new pass` and `shop:l@ve`
    assert_eq!(
        replace("Basic c2hvcDpuZXcgcGFzcw=="),
        Some(Ok("Basic c2hvcDpsQHZl".to_owned()))
    );
    assert_eq!(replace("another pass"), None);
}

#[test]
fn a_part_gets_neither_the_value_of_another_item_nor_an_outdated_text_around_it() {
    let list = |password: &str| format!("users:\n- password: {password}\n  user: bob\n");
    let live = "users:\n- password: ofAliceX\n  user: alice\n- password: ofBobXYZ\n  user: bob\n";
    assert!(keep(&list("ghijklmn"), &list("stuvwxyz"), live).is_err());

    let live = "admin:liveONE1,bob:liveTWO2";
    assert!(
        keep(
            "admin:ghijklmn,eve:GHIJKLMN",
            "admin:stuvwxyz,eve:STUVWXYZ",
            live
        )
        .is_err()
    );
    assert_eq!(
        keep(
            "admin:ghijklmn,bob:GHIJKLMN",
            "admin:stuvwxyz,bob:STUVWXYZ",
            live
        )
        .unwrap(),
        live
    );
}
