use crate::parse;

fn find_code(text: &str) -> Option<String> {
    let problems = parse(text, text.len()).err()?;
    Some(problems[0].code.clone())
}

fn repeat_with_commas(value: &str, times: usize) -> String {
    vec![value; times].join(",")
}

#[test]
fn a_small_text_that_needs_many_copies_is_refused() {
    let values = repeat_with_commas("a", 5_000);
    let anchors: String = (0..50).map(|level| format!("&n{level} [")).collect();
    let entries: Vec<_> = (0..3_000).map(|key| format!("k{key}: 1")).collect();
    let nest_merges = |key: &str| {
        let opening = format!("{{{key} : ").repeat(50);
        format!("{opening}{{{}}}{}", entries.join(","), "}".repeat(50))
    };
    let aliases = repeat_with_commas("*a", 90);

    let texts = [
        format!("{anchors}{values}{}", "]".repeat(50)),
        format!("\u{feff}{anchors}{values}"),
        format!("[&a [{values}], {aliases}]"),
        format!("[&a {}, {aliases}]", "x".repeat(50_000)),
        nest_merges("<<"),
        nest_merges("!!merge m"),
        format!("[&m <<, {}]", nest_merges("*m")),
    ];
    for (number, text) in texts.iter().enumerate() {
        assert_eq!(
            find_code(text).as_deref(),
            Some("too_many_values"),
            "{number}"
        );
    }
}

#[test]
fn ordinary_anchors_and_merge_keys_are_accepted() {
    let countries = repeat_with_commas("Guatemala", 250);
    let merges = repeat_with_commas("{<<: *a, name: b}", 80);
    assert_eq!(
        find_code(&format!("[&a {{values: [{countries}]}}, {merges}]")),
        None
    );
}

#[test]
fn a_larger_text_may_repeat_more() {
    let long = "x".repeat(1 << 20);
    assert_eq!(find_code(&format!("[&a {long}, *a, *a, *a]")), None);
}
