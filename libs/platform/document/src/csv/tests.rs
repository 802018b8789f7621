use super::*;

const COMMAS: Dialect = Dialect {
    separators: b",",
    spaced: false,
};

fn rows(text: &str, dialect: Dialect) -> Vec<(u64, Vec<String>)> {
    let (mut reader, mut lines) = (text.as_bytes(), 0);
    std::iter::from_fn(|| read_row(&mut reader, dialect, &mut lines).expect("memory"))
        .map(|row| {
            (
                row.line,
                split_cells(std::str::from_utf8(&row.text).expect("text"), dialect),
            )
        })
        .collect()
}

fn row(line: u64, cells: &[&str]) -> (u64, Vec<String>) {
    (line, cells.iter().map(|cell| (*cell).to_owned()).collect())
}

#[test]
fn cells_may_hold_separators_quotes_and_line_breaks() {
    let found = rows("a,\"b,\"\"c\"\"\nd\",e\r\n\n  \n f ,\"\",g\n", COMMAS);
    assert_eq!(
        found,
        [row(1, &["a", "b,\"c\"\nd", "e"]), row(5, &["f", "", "g"])]
    );
}

#[test]
fn a_quote_within_a_cell_is_a_letter() {
    let found = rows("12\" mix,say \"hi\",\"a\"b\nnext, \"2\"\n", COMMAS);
    assert_eq!(
        found,
        [
            row(1, &["12\" mix", "say \"hi\"", "ab"]),
            row(2, &["next", "\"2\""])
        ]
    );
}

#[test]
fn a_quote_may_follow_the_space_after_a_separator() {
    let spaced = Dialect {
        separators: b";",
        spaced: true,
    };
    assert_eq!(
        rows("a; \"b; c\"; d\n", spaced),
        [row(1, &["a", "b; c", "d"])]
    );
}

#[test]
fn a_row_of_tabs_alone_is_a_row_of_empty_cells() {
    let tabs = Dialect {
        separators: b"\t",
        spaced: false,
    };
    assert_eq!(
        rows("a\tb\n\t\nc\td", tabs),
        [row(1, &["a", "b"]), row(2, &["", ""]), row(3, &["c", "d"])]
    );
}

#[test]
fn an_open_quote_is_noticed_and_does_not_read_a_large_file_into_memory() {
    let mut lines = 0;
    let short = read_row(&mut &b"\"open\na,b\n"[..], COMMAS, &mut lines)
        .expect("memory")
        .expect("a row");
    assert!(short.open && short.line == 1);
    let text = format!("\"open\n{}", "a,b\n".repeat(1 << 20));
    let long = read_row(&mut text.as_bytes(), COMMAS, &mut 0)
        .expect("memory")
        .expect("a row");
    assert!(
        long.open && long.text.len() < ROW_BYTES + 10,
        "{}",
        long.text.len()
    );
}

#[test]
fn an_escaped_text_is_no_formula_and_is_read_back_unchanged() {
    let mut texts = vec![String::new()];
    for _ in 0..5 {
        texts = texts
            .iter()
            .flat_map(|text| "'=-; a".chars().map(move |next| format!("{text}{next}")))
            .collect();
        for text in &texts {
            let escaped = escape_formula(text);
            let mut cells = escaped.split(';').map(str::trim_start);
            assert!(!cells.any(|cell| cell.starts_with(['=', '-'])), "{escaped}");
            assert_eq!(unescape_formula(&escaped), *text);
        }
    }
    assert_eq!(escape_formula("'tis 1-0"), "'tis 1-0");
}
