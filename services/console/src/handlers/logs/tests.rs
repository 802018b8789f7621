use super::{LastLines, MAX_BYTES, MAX_LINE_LENGTH, clean_line};

#[test]
fn long_lines_are_cut_between_characters() {
    let line: String = clean_line(&"ä".repeat(MAX_LINE_LENGTH + 1)).collect();
    assert!(line.ends_with("ä…") && line.chars().count() == MAX_LINE_LENGTH + 1);
}

#[test]
fn the_page_has_the_end_of_a_long_log() {
    let mut last = LastLines::default();
    (0..1_000).for_each(|number| last.push(format!("{number} {}", "x".repeat(900))));
    assert!(
        last.bytes <= MAX_BYTES && last.lines.len() > 100,
        "{} lines",
        last.lines.len()
    );
    assert!(
        last.lines
            .back()
            .is_some_and(|line| line.starts_with("999 "))
    );
}
