use crate::Problem;
use jiff::Timestamp;

use super::*;

fn read_yaml<T>(
    text: &str,
    value: impl FnOnce(&mut Reader, &YamlValue<'_>) -> T,
) -> (T, Vec<String>) {
    let root = parse(text, 10_000).expect("sound YAML");
    let mut reader = Reader::default();
    let read = value(&mut reader, &YamlValue::root(&root));
    let summarize = |p: Problem| format!("{}:{} {} {}", p.line, p.column, p.field, p.code);
    (
        read,
        reader.into_problems().into_iter().map(summarize).collect(),
    )
}

#[test]
fn a_problem_has_the_line_column_and_path_of_its_value_or_unknown_key() {
    let (_, problems) = read_yaml(
        "a:\n  b: [1, x]\nc:\n  # A comment.\n  d: 2\n",
        |reader, root| {
            let map = reader.map(root, &["a"]).expect("a map");
            let inner = reader.map(map.get("a").expect("a"), &["b"]).expect("a map");
            for item in reader.list(inner.get("b").expect("b")).expect("a list") {
                reader.integer(&item, 5, 9);
            }
            reader.report_missing::<()>(&inner, "d", "a value");
        },
    );
    assert_eq!(
        problems,
        [
            "2:3 a.d missing",
            "2:7 a.b[0] out_of_range",
            "2:10 a.b[1] wrong_type",
            "3:1 c unknown_key"
        ]
    );
}

#[test]
fn an_unknown_key_suggests_the_nearest_one() {
    let root = parse("replica: 1\ncolour: 2", 100).expect("sound YAML");
    let mut reader = Reader::default();
    reader.map(&YamlValue::root(&root), &["replicas", "name"]);
    let messages: Vec<_> = reader
        .into_problems()
        .into_iter()
        .map(|p| p.message)
        .collect();
    assert_eq!(
        messages,
        [
            "`replica` is not a setting here; did you mean `replicas`?",
            "`colour` is not a setting here; expected one of replicas, name"
        ]
    );
}

#[test]
fn numbers_may_be_whole_or_not() {
    let number = |text: &str| read_yaml(text, |reader, root| reader.number(root)).0;
    assert_eq!(
        ["3", "0.5", "-2e3", "'3'", "a"].map(number),
        [Some(3.0), Some(0.5), Some(-2000.0), None, None]
    );
}

#[test]
fn a_duration_without_a_unit_gets_the_advice_to_add_one() {
    let message = |text: &str| {
        let root = parse(text, 100).expect("sound YAML");
        let mut reader = Reader::default();
        assert_eq!(reader.duration(&YamlValue::root(&root)), None, "{text}");
        reader.into_problems().remove(0).message
    };
    assert_eq!(
        message("15"),
        "expected a length of time with its unit, for example 15s"
    );
    assert_eq!(
        message("true"),
        "expected a length of time such as 30m, 24h or 365d, found true or false"
    );
    assert_eq!(
        message("'15'"),
        "expected a length of time such as 30m, 24h or 365d"
    );
}

#[test]
fn files_of_windows_editors_are_read_like_any_other() {
    let text = "a: 1\r\nb: ü\r\n";
    let utf_16: Vec<u8> = [0xff, 0xfe]
        .into_iter()
        .chain(text.encode_utf16().flat_map(u16::to_le_bytes))
        .collect();
    for bytes in [
        text.as_bytes().to_vec(),
        format!("\u{feff}{text}").into_bytes(),
        utf_16,
    ] {
        let decoded = decode(&bytes).expect("a known encoding");
        assert_eq!(decoded, text);
        let root = parse(&decoded, 100).expect("sound YAML");
        let b = Reader::default()
            .map(&YamlValue::root(&root), &["a", "b"])
            .and_then(|map| map.get("b").cloned());
        assert!(matches!(b.expect("b").node, Node::Text(text) if text == "ü"));
    }
    let problem = decode(b"a: 1\nb: \xfc\n").expect_err("Windows-1252");
    assert_eq!((problem.line, problem.column), (2, 4));
}

#[test]
fn several_documents_are_read_only_where_allowed() {
    assert_eq!(
        parse("a: 1\n---\nb: 2\n", 100)
            .expect_err("two documents")
            .len(),
        1
    );
    assert_eq!(
        parse_documents("a: 1\n---\nb: 2\n---\n", 100)
            .expect("two documents")
            .len(),
        2
    );
    assert_eq!(
        parse("a: 1", 3).expect_err("four bytes")[0].code,
        "too_large"
    );
}

#[test]
fn every_duplicate_key_is_reported_with_the_place_of_the_first_one() {
    let problems = |text: &str| -> Vec<String> {
        let found = parse_documents(text, 1_000).expect_err(text);
        found
            .iter()
            .map(|p| format!("{}:{} {}", p.line, p.column, p.message))
            .collect()
    };
    assert_eq!(
        problems("title: a\nkind: b\ntitle: c\nlist: [{x: 1, x: 2}]\n"),
        [
            "3:1 duplicate key `title`, first at 1:1; keep one",
            "4:15 duplicate key `x`, first at 4:9; keep one"
        ]
    );
    assert_eq!(
        problems("a: &a {x: 1, x: 2}\nb: *a\n").len(),
        1,
        "the alias repeats no problem"
    );
    assert_eq!(
        problems("a: 1\n---\nb: 1\nb: 2\n"),
        ["4:1 duplicate key `b`, first at 3:1; keep one"]
    );
    assert!(
        parse("a: &a {x: 1}\nb: {<<: *a, x: 2}\n", 100).is_ok(),
        "a merged key may be replaced"
    );
}

#[test]
fn a_syntax_error_names_its_place_once() {
    let problem = parse("a: 1\nb: [x\n", 100)
        .expect_err("an open bracket")
        .remove(0);
    assert_eq!((problem.line, problem.column), (2, 4));
    assert!(
        problem.message.contains("bracket") && !problem.message.contains("line"),
        "{}",
        problem.message
    );
}

#[test]
fn an_unknown_time_zone_suggests_the_right_one() {
    let noon: Timestamp = "2026-07-01T12:00:00Z".parse().expect("a time");
    let madrid = time_zone::find_time_zone("Europe/Madrid").expect("a time zone");
    assert_eq!(madrid.to_datetime(noon).hour(), 14);
    for (name, advice) in [
        ("europe/madrid", "did you mean `Europe/Madrid`?"),
        ("Europe/Madird", "did you mean `Europe/Madrid`?"),
        ("Madrid", "did you mean `Europe/Madrid`?"),
        ("UTC+2", "use a city"),
        ("Mars", "expected a name from the tz database"),
    ] {
        let error = time_zone::find_time_zone(name).expect_err(name);
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn the_closest_word_is_suggested_for_a_misspelled_one() {
    let table = ["replicas", "selector", "template", "containers"];
    assert_eq!(find_nearest("replica", table), Some("replicas"));
    assert_eq!(find_nearest("Selector", table), Some("selector"));
    assert_eq!(find_nearest("contianers", table), Some("containers"));
    assert_eq!(find_nearest("image", table), None);
}

#[test]
fn an_invisible_character_that_breaks_a_file_is_named_with_its_line() {
    let problem = parse("# a\u{a0}note\nname:\u{a0} hike\ntitle: A\u{a0}hike\n", 100)
        .expect_err("no key")
        .remove(0);
    assert_eq!((problem.line, problem.column), (2, 6));
    assert!(
        problem.message.contains("no-break space (U+00A0)"),
        "{}",
        problem.message
    );
    let problem = parse("a: x\u{a0}y\nb: [x\n", 100)
        .expect_err("an open bracket")
        .remove(0);
    assert!(
        problem.line == 2 && problem.message.contains("bracket"),
        "a value may have one: {}",
        problem.message
    );
}

#[test]
fn an_invisible_character_in_a_key_is_named() {
    let root = parse("na\u{200b}me: hike\n", 100).expect("sound YAML");
    let mut reader = Reader::default();
    reader.map(&YamlValue::root(&root), &["name"]);
    assert!(
        reader.problems[0]
            .message
            .contains("zero-width space (U+200B); delete it"),
        "{:?}",
        reader.problems
    );
}

#[test]
fn control_characters_fences_and_tabs_are_named() {
    for (text, line, part) in [
        (
            "a: 1\nb: x\u{8}\n",
            2,
            "control character (U+0008); delete it",
        ),
        ("a:\u{3000}1\nb: 2\n", 1, "special space (U+3000)"),
        ("a: 1\nb:\u{200b}x\nc: 2\n", 2, "zero-width space (U+200B)"),
        ("```yaml\na: 1\n```\n", 1, "which are Markdown"),
        ("a:\n\tb: 1\n", 2, "indent with spaces"),
    ] {
        let problem = parse(text, 100).expect_err(text).remove(0);
        assert!(
            problem.line == line && problem.message.contains(part),
            "{problem:?}"
        );
    }
}

#[test]
fn a_wrong_value_is_reported_with_its_cause() {
    let text = "a: 2\u{a0}\nb: '2'\nc: \u{a0}\"x\"\n\u{200b}d: 1\n";
    let root = parse(text, 100).expect("sound YAML");
    let mut reader = Reader::default();
    let map = reader.open_map(&YamlValue::root(&root)).expect("a map");
    reader.integer(map.get("a").expect("a"), 0, 9);
    reader.integer(map.get("b").expect("b"), 0, 9);
    reader.text(map.get("c").expect("c"));
    reader.report_missing::<()>(&map, "d", "a number");
    let causes = [
        "the value has a no-break space",
        "remove the quotes",
        "U+00A0",
        "line 4 has a zero-width space",
    ];
    assert_eq!(reader.problems.len(), causes.len());
    for (problem, cause) in reader.problems.iter().zip(causes) {
        assert!(problem.message.contains(cause), "{problem:?}");
    }
}

#[test]
fn invisible_characters_of_ordinary_text_are_not_stray() {
    for text in [
        "10\u{a0}km",
        "Titre\u{202f}: x",
        "می\u{200c}روم",
        "👩\u{200d}🔬",
        "\u{200f}שיר",
        "# note:\u{a0}x",
    ] {
        assert_eq!(find_stray_character(text), None, "{text}");
    }
    let stray = find_stray_character("a: 1\nb:\u{a0}2\n").expect("after the colon");
    assert_eq!((stray.line, stray.column), (2, 3));
}
