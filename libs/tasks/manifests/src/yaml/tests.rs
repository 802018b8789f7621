use std::time::{Duration, Instant};

use proptest::prelude::*;
use serde_json::Value;
use task_model::SourceFile;

use super::*;

fn read_text(content: &str) -> (Vec<Document>, Vec<Problem>) {
    let (mut budget, mut report) = (ParseBudget::default(), Report::default());
    let file = SourceFile {
        name: "t.yaml".into(),
        content: content.into(),
    };
    report.enter_file(&file.name);
    let documents = parse_documents(&file, &mut budget, &mut report);
    (documents, report.finish())
}

fn codes(content: &str) -> Vec<String> {
    read_text(content)
        .1
        .into_iter()
        .filter(Problem::is_error)
        .map(|p| p.code)
        .collect()
}

/// Cases where this parser differs from kubectl's on purpose; `None` where it rejects what kubectl accepts.
const DIFFERENCES_FROM_KUBECTL: [(&str, Option<&str>); 6] = [
    // Tags without a meaning in Kubernetes are rejected, not dropped.
    ("v: !foo 3\n", None),
    ("v: !foo {a: 1}\n", None),
    ("v: !!set {a}\n", None),
    // JSON escapes, which kubectl handles only in files that start with `{`.
    ("a: \"\\/\"\n", Some(r#"{"a":"/"}"#)),
    ("a: \"\\ud83d\\ude00\"\n", Some(r#"{"a":"😀"}"#)),
    // Valid in YAML 1.2, but not in goyaml.
    ("\ta: 1\n", Some(r#"{"a":1}"#)),
];

#[test]
fn every_scalar_key_and_merge_reads_as_kubectl_reads_it() {
    let mut wrong = Vec::new();
    for line in include_str!("goyaml.jsonl").lines() {
        let row = serde_json::from_str::<Value>(line).unwrap();
        let yaml = row["yaml"].as_str().unwrap();
        let (documents, problems) = read_text(yaml);
        let refused = problems.iter().any(Problem::is_error);
        let ours = if refused {
            None
        } else {
            documents.first().map(|d| d.root.to_json())
        };
        let theirs = match DIFFERENCES_FROM_KUBECTL.iter().find(|(y, _)| *y == yaml) {
            Some((_, json)) => json.map(|j| serde_json::from_str(j).unwrap()),
            None => row.get("json").cloned(),
        };
        if !same(ours.as_ref(), theirs.as_ref()) {
            wrong.push(format!(
                "{yaml:?}: ours {ours:?}, kubectl's {theirs:?}, {problems:?}"
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn same(a: Option<&Value>, b: Option<&Value>) -> bool {
    match (a, b) {
        (Some(Value::Number(a)), Some(Value::Number(b))) => a == b || a.as_f64() == b.as_f64(),
        (Some(Value::Array(a)), Some(Value::Array(b))) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(Some(a), Some(b)))
        }
        (Some(Value::Object(a)), Some(Value::Object(b))) => {
            a.len() == b.len() && a.iter().all(|(k, v)| same(Some(v), b.get(k)))
        }
        (a, b) => a == b,
    }
}

#[test]
fn a_position_is_line_and_column_from_one_in_characters() {
    let (documents, _) = read_text("# é\n---\na:\n  é: b\n");
    let root = &documents[0].root;
    let inner = root.entry("a").unwrap().value.entry("é").unwrap();
    assert_eq!(
        (inner.at, inner.value.at),
        (
            Position { line: 4, column: 3 },
            Position { line: 4, column: 6 }
        )
    );
}

/// kubectl takes the last value of a duplicate key.
#[test]
fn duplicate_keys_are_reported_with_both_positions() {
    let (_, problems) = read_text("a: 1\nb: 2\na: 3\n");
    assert_eq!(problems.len(), 1);
    assert_eq!(
        (
            problems[0].line,
            problems[0].column,
            problems[0].code.as_str()
        ),
        (3, 1, "duplicate_key")
    );
    assert!(problems[0].message.contains("first at 1:1"), "{problems:?}");
}

#[test]
fn a_missing_separator_between_objects_is_named() {
    for text in [
        "kind: Service\nkind: Pod\n",
        "{\"kind\": \"Service\"}\n{\"kind\": \"Pod\"}\n",
    ] {
        let (_, problems) = read_text(text);
        assert!(
            problems[0].line == 2
                && problems[0]
                    .message
                    .contains("put `---` on a line before it"),
            "{problems:?}"
        );
    }
}

#[test]
fn a_map_with_many_keys_is_parsed_in_bounded_time() {
    let many = (0..200_000)
        .map(|i| format!("k{i}: 1\n"))
        .collect::<String>();
    let began = Instant::now();
    assert_eq!(codes(&format!("{many}k7: 1\n")), ["duplicate_key"]);
    testkit::compare_speed(
        "parsing 200,000 keys",
        began.elapsed(),
        Duration::from_secs(20),
    );
}

#[test]
fn a_broken_document_does_not_hide_the_next_ones() {
    let (documents, problems) = read_text("a: [1\n---\nb: 1\n---\nc: @x\n---\nd: 2\n");
    assert_eq!(
        documents
            .iter()
            .map(|d| d.root.to_json().to_string())
            .collect::<Vec<_>>(),
        [r#"{"b":1}"#, r#"{"d":2}"#]
    );
    assert_eq!(
        problems.iter().map(|p| p.line).collect::<Vec<_>>().len(),
        2,
        "{problems:?}"
    );
}

#[test]
fn empty_documents_are_skipped_but_keep_their_index() {
    let (documents, problems) = read_text("---\n---\n# nothing\n---\na: 1\n...\n");
    assert_eq!(
        (documents.len(), documents[0].index, problems.len()),
        (1, 2, 0)
    );
}

#[test]
fn tabs_in_json_windows_line_endings_and_byte_order_marks_are_accepted() {
    for text in [
        "{\n\t\"a\": [\n\t\t1\n\t]\n}",
        "a:\r\n- 1\r\n",
        "\u{feff}a: [1]",
        "\u{feff}{\"a\":[1]}",
    ] {
        let (documents, problems) = read_text(text);
        assert!(problems.is_empty(), "{text:?}: {problems:?}");
        assert_eq!(documents[0].root.to_json().to_string(), r#"{"a":[1]}"#);
    }
}

#[test]
fn yaml_bombs_are_rejected_before_they_expand() {
    let mut laughs = "a0: &a0 [x]\n".to_owned();
    for i in 1..30 {
        let previous = format!("*a{}, ", i - 1).repeat(9);
        laughs.push_str(&format!(
            "a{i}: &a{i} [{}]\n",
            previous.trim_end_matches(", ")
        ));
    }
    let long = format!(
        "a: &a {}\nb: [{}]\n",
        "x".repeat(1_000_000),
        ["*a"; 900].join(", ")
    );
    let merges = format!(
        "a: &a {{{}}}\n",
        (0..2000)
            .map(|i| format!("k{i}: 1"))
            .collect::<Vec<_>>()
            .join(", ")
    ) + &(0..900)
        .map(|i| format!("m{i}: {{<<: *a}}\n"))
        .collect::<String>();
    let began = Instant::now();
    assert_eq!(codes(&laughs), ["too_many_values"]);
    assert_eq!(codes(&long), ["too_many_values"]);
    assert_eq!(codes(&merges), ["too_many_values"]);
    assert_eq!(
        codes(&format!("a: &a 1\nb: [{}]", ["*a"; 1_001].join(","))),
        ["too_many_aliases"]
    );
    assert_eq!(codes(&"[".repeat(10_000)), ["too_deep"]);
    assert_eq!(codes(&"- ".repeat(10_000)), ["too_deep"]);
    assert_eq!(
        codes(
            &(0..10_000)
                .map(|i| format!("{}a:\n", " ".repeat(i % 2_000)))
                .collect::<String>()
        )
        .len(),
        1
    );
    assert_eq!(codes(&"---\na: 1\n".repeat(10_000)), ["too_many_documents"]);
    testkit::compare_speed(
        "rejecting YAML bombs",
        began.elapsed(),
        Duration::from_secs(20),
    );
}

#[test]
fn anchors_and_aliases_may_repeat_only_in_proportion_to_the_text() {
    let values = ["a"; 10_000].join(",");
    let nest_anchors = |levels: usize| {
        let opening: String = (0..levels).map(|level| format!("&n{level} [")).collect();
        format!("{opening}{values}{}", "]".repeat(levels))
    };
    let repeat_text = |bytes: usize, times: usize| {
        format!(
            "[&a {}, {}]",
            "x".repeat(bytes),
            vec!["*a"; times].join(",")
        )
    };

    assert_eq!(codes(&nest_anchors(3)), [""; 0]);
    assert_eq!(codes(&nest_anchors(90)), ["too_many_values"]);
    assert_eq!(codes(&repeat_text(1 << 20, 3)), [""; 0]);
    assert_eq!(codes(&repeat_text(5_000, 900)), ["too_many_values"]);
}

#[test]
fn a_file_with_many_syntax_errors_is_parsed_in_bounded_time() {
    let began = Instant::now();
    let found = codes(&"...\n]\n".repeat(100_000));
    assert_eq!(found.last().unwrap(), "more_problems");
    testkit::compare_speed(
        "parsing 100,000 errors",
        began.elapsed(),
        Duration::from_secs(20),
    );
}

#[test]
fn deeply_nested_values_are_written_without_their_indentation() {
    let values = ["{'a, b': \"c\\nd\"}, 1, 'no'"; 1_000].join(",");
    let text = format!("{}{values}{}", "[{k: [".repeat(30), "]}]".repeat(30));
    let value = read_text(&text).0[0].root.to_json();

    let written = crate::to_yaml(&value);
    assert!(written.len() < 2 * text.len(), "{}", written.len());
    assert_eq!(read_text(&written).0[0].root.to_json(), value);
}

#[test]
fn a_problem_repeats_only_the_beginning_of_a_long_name() {
    let mut report = Report::default();
    report.enter_object("ConfigMap", &"x".repeat(1 << 20));
    let problem = Problem::error("unknown_field", "unknown").at("y".repeat(1 << 20));
    report.push(Position::default(), problem);

    let problem = &report.finish()[0];
    assert!(problem.object.capacity() + problem.field.capacity() < 1 << 14);
}

#[test]
fn nesting_depth_includes_expanded_aliases() {
    let deep = "[".repeat(60) + &"]".repeat(60);
    assert_eq!(
        codes(&format!(
            "a: &a {deep}\nb: {}*a{}\n",
            "[".repeat(60),
            "]".repeat(60)
        )),
        ["too_deep"]
    );
    assert_eq!(
        codes(&format!(
            "a: &a {deep}\nb: {}*a{}\n",
            "[".repeat(30),
            "]".repeat(30)
        )),
        [""; 0]
    );
}

#[test]
fn no_message_repeats_a_value() {
    for bad in [
        "password: *hunter2",
        "password: !hunter2 x",
        "password: @hunter2",
        "password: `hunter2",
        "a: hunter2: b",
        "a: 'hunter2",
        "a: !!int hunter2",
        "? [hunter2]\n: 1",
        "a: !!binary hunter2!",
        "{p:hunter2, p:hunter2}",
    ] {
        let (_, problems) = read_text(bad);
        assert!(!problems.is_empty(), "{bad}");
        assert!(!format!("{problems:?}").contains("hunter2"), "{problems:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn any_text_is_parsed_or_rejected(text in "(?s)[ \t\r\n:?&*!|>'\"%@`{}\\[\\],#a-c0-9.<-]{0,200}|.{0,100}") {
        read_text(&text);
    }

    #[test]
    fn any_bytes_are_parsed_or_rejected(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        read_text(&String::from_utf8_lossy(&bytes));
    }
}

#[test]
fn an_invisible_character_is_named_with_its_line_in_every_document() {
    let text =
        "a: [\n---\nnote: 1\u{a0}km\n---\nb:\u{202f}1\n# far\n# away\nc: 2\n---\nd: x\u{8}\n";
    let errors: Vec<Problem> = read_text(text)
        .1
        .into_iter()
        .filter(Problem::is_error)
        .collect();
    let named: Vec<_> = errors
        .iter()
        .filter(|error| error.message.contains("U+"))
        .collect();
    assert_eq!(
        named
            .iter()
            .map(|error| (error.line, error.column))
            .collect::<Vec<_>>(),
        [(5, 3), (10, 5)]
    );
    assert!(
        named[0].message.contains("no-break space (U+202F)"),
        "{errors:#?}"
    );
}

#[test]
fn an_invisible_character_that_changes_a_key_or_value_is_a_warning() {
    let (documents, problems) =
        read_text("a: \u{a0}\"x\"\n\u{200b}b: 1\nc: \"y\u{a0}\"\nd: می\u{200c}روم\n");
    assert_eq!(documents.len(), 1);
    let found: Vec<_> = problems
        .iter()
        .map(|problem| (problem.line, problem.code.as_str()))
        .collect();
    assert_eq!(
        found,
        [(1, "invisible_character"), (2, "invisible_character")]
    );
}
