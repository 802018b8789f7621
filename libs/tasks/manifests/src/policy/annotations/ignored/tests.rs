use serde_json::json;

use super::{
    IgnoredFields::{Manager, Path},
    PathStep::{Each, Key, Select},
    parse_ignored_fields,
};

#[test]
fn fields_are_named_by_pointers_managers_and_jq_paths() {
    let key = |name: &str| Key(name.to_owned());
    let text = r#"
        /data/a~1b~0c
        manager=operator
        .data."tls.crt"
        .data["a]b"]
        .webhooks[]?.rules.[0]
        .containers[] | select(.name == "a) | b") | .ports[]|select(.port==80)
    "#;

    assert_eq!(
        parse_ignored_fields(text).unwrap(),
        [
            Path(vec![key("data"), key("a/b~c")]),
            Manager("operator".to_owned()),
            Path(vec![key("data"), key("tls.crt")]),
            Path(vec![key("data"), key("a]b")]),
            Path(vec![key("webhooks"), Each, key("rules"), key("0")]),
            Path(vec![
                key("containers"),
                Select("name".to_owned(), json!("a) | b")),
                key("ports"),
                Select("port".to_owned(), json!(80))
            ]),
        ]
    );
}

#[test]
fn other_expressions_and_too_many_entries_are_refused() {
    for text in [
        "spec.replicas",
        "manager=",
        ".",
        "..",
        ".a, .b",
        ".a |",
        ".a[-1]",
        ".a[1:2]",
        ".a | keys",
        ".a | select(.b == 1)",
        ".a[] | select(.b != 1)",
        ".a[] | select(.b == 1 or .b == 2)",
        ".a[] | select(.b == \"x\" and .c == 2)",
        ".a[] | select(.b | test(\"x\"))",
        &"/a\n".repeat(101),
        &"/a".repeat(251),
    ] {
        assert_eq!(parse_ignored_fields(text), None, "{text}");
    }
}
