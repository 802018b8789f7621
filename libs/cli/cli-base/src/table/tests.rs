use crate::options::{ColorWhen, OutputFormat};

use super::*;

fn ui(columns: Option<usize>) -> Ui {
    let mut ui = Ui::new("marea".to_owned(), OutputFormat::Table, ColorWhen::Never);
    ui.columns = columns;
    ui
}

fn format_table(columns: Option<usize>) -> String {
    let table = |text: &str| [Cell::from("demo/worker"), Cell::from(text)];
    let ui = ui(columns);
    [
        "REASON",
        "the metric `queue` is missing, so nothing changes",
    ]
    .iter()
    .map(|text| format_row(&table(text), &[11, 49], &ui))
    .collect()
}

#[test]
fn the_last_column_is_wrapped_between_words_on_a_narrow_terminal() {
    let whole =
        "demo/worker  REASON\ndemo/worker  the metric `queue` is missing, so nothing changes\n";
    assert_eq!([format_table(None), format_table(Some(62))], [whole, whole]);
    let indent = " ".repeat(13);
    let wrapped = format!(
        "demo/worker  REASON\ndemo/worker  the metric `queue` is\n{indent}missing, so nothing\n{indent}changes\n"
    );
    assert_eq!(format_table(Some(35)), wrapped);
    // There is no room for a column of text.
    assert_eq!(format_table(Some(20)), whole);
}

#[test]
fn columns_are_aligned_below_chinese_names_and_emoji() {
    let mut table = Table::new(&["NAME", "COUNT"]);
    // A terminal shows each of these characters in two columns.
    for name in ["東京都", "🎉"] {
        table.row(vec![name.into(), "7".into()]);
    }
    let (ui, widths) = (ui(None), table.widths());
    let lines: Vec<String> = table
        .rows
        .iter()
        .map(|row| format_row(row, &widths, &ui))
        .collect();
    assert_eq!(lines, ["NAME    COUNT\n", "東京都  7\n", "🎉      7\n"]);
}

#[test]
fn a_table_that_is_longer_than_the_terminal_keeps_its_first_rows() {
    let shorten = |lines: usize, columns: usize| {
        let mut table = Table::new(&["RANK", ""]);
        // The first row is 12 columns wide, the others 8.
        for bar in ["█".repeat(6), "██".to_owned(), "██".to_owned()] {
            table.row(vec!["1".into(), bar.into()]);
        }
        let removed = table.shorten(lines, columns);
        (table.rows.len(), removed)
    };
    assert_eq!(
        [shorten(4, 12), shorten(3, 12), shorten(0, 12)],
        [(4, 0), (3, 1), (1, 3)]
    );
    // The terminal shows the first row on two lines.
    assert_eq!(shorten(4, 10), (3, 1));
}

#[test]
fn a_word_that_is_too_long_stays_whole() {
    assert_eq!(
        wrap_words("see https://example.com/a now", 10),
        ["see", "https://example.com/a", "now"]
    );
}

#[test]
fn text_in_any_script_is_unchanged_and_aligned() {
    for (name, width) in [
        ("می\u{200c}روم", 5),
        ("👩\u{200d}🔬", 2),
        ("שיר\u{200f}", 3),
        ("Ma\u{301}s", 3),
        ("東京", 4),
    ] {
        let row = format_row(&[Cell::from(name), Cell::from("7")], &[6, 1], &ui(None));
        assert_eq!(row, format!("{name}{}7\n", " ".repeat(6 - width + GAP)));
    }
    assert_eq!(Cell::from("a\u{202e}\u{1b}").text, "a\u{fffd}\u{fffd}");
    assert_eq!(
        wrap_words("10\u{a0}km to\u{3000}go", 7),
        ["10\u{a0}km", "to\u{3000}go"]
    );
}
