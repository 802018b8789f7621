use super::*;

#[test]
fn one_changed_line_of_many_is_shown_with_three_lines_around_it() {
    let text = |unit: &str| {
        let line = |n| {
            if n == 400 {
                format!("\"unit\": \"{unit}\"\n")
            } else {
                format!("line {n}\n")
            }
        };
        (0..1_000).map(line).collect::<String>()
    };
    let diff = shorten_lines(&format_diff(&text("ms"), &text("s"), None));
    let expected = [
        "@@ -398,7 +398,7 @@",
        " line 397",
        " line 398",
        " line 399",
        "-\"unit\": \"ms\"",
        "+\"unit\": \"s\"",
        " line 401",
        " line 402",
        " line 403",
    ];
    assert_eq!(diff, expected);
}

#[test]
fn of_a_long_line_only_the_change_is_shown() {
    let text = |word: &str| format!("{}{word}{}", "a".repeat(5_000), "b".repeat(5_000));
    let diff = shorten_lines(&format_diff(&text("old"), &text("new"), None));
    assert_eq!(diff.len(), 3, "{diff:#?}");
    for (line, sign, word) in [(&diff[1], "-…", "aoldb"), (&diff[2], "+…", "anewb")] {
        assert!(
            line.starts_with(sign) && line.contains(word) && line.ends_with("more characters)"),
            "{line}"
        );
        assert!(line.chars().count() < 150, "{line}");
    }
}

#[test]
fn lines_without_a_counterpart_are_cut_at_their_end() {
    let long = "x".repeat(1_000);
    let diff = shorten_lines(&format_diff("a\n", &format!("a\n{long}\n{long}é\n"), None));
    assert_eq!(diff.len(), 4, "{diff:#?}");
    assert!(
        diff[2].ends_with("… (801 more characters)")
            || diff[2].ends_with("… (800 more characters)"),
        "{}",
        diff[2]
    );
    assert!(format_diff("a", "a", None).is_empty());
}
