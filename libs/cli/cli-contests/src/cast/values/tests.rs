use serde_json::json;

use super::*;

fn contest() -> Contest {
    let mark = json!({ "type": "decimal", "decimals": 2 });
    let fields =
        json!({ "song": { "type": "string" }, "stars": { "type": "integer" }, "mark": mark });
    let contest = json!({ "name": "songs", "title": "Songs", "kind": "votes", "state": "open", "definition": { "fields": fields } });
    serde_json::from_value(contest).expect("a contest")
}

fn converted(ballot: Value) -> Result<Value, String> {
    let Value::Object(fields) = ballot else {
        panic!("an object")
    };
    ValueTypes::of(Some(&contest()))
        .convert(fields)
        .map(Value::Object)
}

#[test]
fn whole_numbers_are_read_as_spreadsheets_and_tools_write_them() {
    for text in ["5", "+5", " 5 ", "5.0", "5,0", "5.00", "5E+00", "0.5e1"] {
        assert_eq!(
            converted(json!({ "stars": text })),
            Ok(json!({ "stars": 5 })),
            "{text}"
        );
    }
    assert_eq!(
        converted(json!({ "stars": "1.989E+03" })),
        Ok(json!({ "stars": 1989 }))
    );
    assert_eq!(
        converted(json!({ "stars": 5.0 })),
        Ok(json!({ "stars": 5 }))
    );
    assert_eq!(
        converted(json!({ "stars": " " })),
        Ok(json!({ "stars": null }))
    );
}

#[test]
fn ambiguous_numbers_are_refused() {
    for text in [
        "4.5", "3,5", "1.98E+03", "2E+03", "five", "n/a", "NaN", ".0", "1e99",
    ] {
        let refused = converted(json!({ "stars": text })).expect_err(text);
        assert_eq!(
            refused,
            format!("stars: expected a whole number, found `{text}` [wrong_type]")
        );
    }
    assert!(converted(json!({ "stars": 4.5 })).is_err());
}

#[test]
fn a_text_is_one_line_and_may_be_a_number() {
    let answer = json!({ "song": "Me gusta: \r\nla letra\n\ty el coro\n" });
    assert_eq!(
        converted(answer),
        Ok(json!({ "song": "Me gusta: la letra y el coro" }))
    );
    assert_eq!(
        converted(json!({ "song": 1349 })),
        Ok(json!({ "song": "1349" }))
    );
    assert_eq!(
        converted(json!({ "song": "007" })),
        Ok(json!({ "song": "007" }))
    );
}

#[test]
fn ids_and_voters_keep_every_digit_or_are_refused() {
    let ids = json!({ "id": 175_928_847_299_117_063_u64, "voter": 308_994_132_968_210_433_u64 });
    assert_eq!(
        converted(ids),
        Ok(json!({ "id": "175928847299117063", "voter": "308994132968210433" }))
    );
    for name in ["id", "voter"] {
        let refused = converted(json!({ name: "1.75929E+17" })).expect_err("rounded");
        assert!(
            refused.starts_with(&format!("{name}: `1.75929E+17` is a longer number")),
            "{refused}"
        );
        assert!(converted(json!({ name: 1.5e30 })).is_err());
    }
    assert_eq!(
        converted(json!({ "id": "1E+0" })),
        Ok(json!({ "id": "1E+0" }))
    );
}

#[test]
fn thousands_are_never_read_as_units() {
    for text in ["12.000", "1,000", "2.500", "-5.000"] {
        for field in ["stars", "mark"] {
            let refused = converted(json!({ field: text })).expect_err(text);
            assert!(refused.contains("--decimal-mark"), "{refused}");
        }
    }
    assert_eq!(
        converted(json!({ "stars": "1.000.000" })),
        Ok(json!({ "stars": 1_000_000 }))
    );
}

#[test]
fn a_decimal_is_one_number_however_it_is_written() {
    for value in [json!("7,5"), json!("7.50"), json!("+7.5"), json!(7.5)] {
        assert_eq!(
            converted(json!({ "mark": value })),
            Ok(json!({ "mark": 7.5 }))
        );
    }
    let refused = converted(json!({ "mark": "0,125" })).expect_err("too precise");
    assert_eq!(
        refused,
        "mark: expected a number with at most 2 decimals, found `0,125` [wrong_type]"
    );
}
