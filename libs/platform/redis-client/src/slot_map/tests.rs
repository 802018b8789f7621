use redis::Value;

use super::{SlotRange, parse_slots, slot_of};
use crate::endpoint::Address;

#[test]
fn a_key_has_the_same_slot_as_in_redis() {
    // Slot according to `CLUSTER KEYSLOT`.
    assert_eq!(slot_of("123456789"), 0x31c3);
    assert_eq!(
        slot_of("{123456789}:rest"),
        slot_of("before{123456789}after")
    );
    assert_eq!(slot_of("{}x"), slot_of("{}x"));
    assert_ne!(slot_of("{}x"), slot_of(""));
}

fn text(text: &str) -> Value {
    Value::BulkString(text.as_bytes().to_vec())
}

fn range(first: i64, last: i64, host: Value) -> Value {
    let node = Value::Array(vec![host, Value::Int(7000), text("id")]);
    Value::Array(vec![
        Value::Int(first),
        Value::Int(last),
        node.clone(),
        node,
    ])
}

#[test]
fn a_missing_host_is_replaced_by_that_of_the_asked_server() {
    let asked = Address {
        host: "asked".into(),
        port: 1,
    };
    let answer = Value::Array(vec![
        range(0, 5, text("10.0.0.1")),
        range(6, 16_383, Value::Nil),
        range(7, 7, text("")),
    ]);
    let ranges = parse_slots(&answer, &asked).expect("three ranges");
    let expected = [(0, 5, "10.0.0.1"), (6, 16_383, "asked"), (7, 7, "asked")];
    let expected = expected.map(|(first, last, host)| {
        let master = Address {
            host: host.into(),
            port: 7000,
        };
        SlotRange {
            first,
            last,
            master,
        }
    });
    assert_eq!(ranges, expected);
}

#[test]
fn an_unexpected_answer_is_not_a_slot_map() {
    let asked = Address {
        host: "asked".into(),
        port: 1,
    };
    for answer in [
        Value::Nil,
        Value::Array(vec![]),
        Value::Array(vec![range(9, 16_384, text("x"))]),
    ] {
        assert_eq!(parse_slots(&answer, &asked), None);
    }
}
