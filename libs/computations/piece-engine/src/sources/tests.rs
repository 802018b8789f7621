use std::{fs, path::Path};

use pieces::{
    PieceList, Result,
    sources::{NumberRange, Separator},
};

use super::{FileSearch, OwnOutputs, list_lines, list_rows};

/// Maximum number of pieces in these tests.
const LIMIT: u32 = 4;

/// Returns the labels of the pieces, separated by `|`, or the error with its hint.
fn describe(list: Result<PieceList>) -> String {
    let mut list = match list {
        Ok(list) => list,
        Err(error) => return format!("error: {}", error.describe()),
    };
    let pieces = list.read_pieces(false).expect("written");
    let labels: Vec<String> = pieces
        .map(|listed| listed.expect("read").piece.label())
        .collect();
    labels.join("|")
}

#[track_caller]
fn assert_refused(list: Result<PieceList>, message: &str) {
    let described = describe(list);
    assert!(
        described.starts_with("error: ") && described.contains(message),
        "expected `{message}`: {described}"
    );
}

#[test]
fn a_range_includes_both_ends_and_keeps_leading_zeros() {
    let parse = |text: &str| text.parse::<NumberRange>();
    for (text, expected) in [
        ("0..3", "0|1|2|3"),
        ("5..5", "5"),
        ("-1..1", "-1|0|1"),
        ("08..10", "08|09|10"),
    ] {
        let range = parse(text).expect("a range");
        assert_eq!(describe(range.list(LIMIT)), expected);
        assert_eq!(range.to_string(), text);
    }
    for text in ["", "3", "1..", "a..b", "1.5..2", "3..1"] {
        assert!(
            parse(text).expect_err("refused").contains("expected"),
            "{text}"
        );
    }
    for text in ["0..4", "-9223372036854775808..9223372036854775807"] {
        assert_refused(
            parse(text).expect("a range").list(LIMIT),
            "more than 4 pieces",
        );
    }
}

#[test]
fn every_line_that_is_not_blank_is_a_piece() {
    let list = |text: &str| list_lines(text.as_bytes(), Separator::Line, "list", LIMIT);
    for text in [
        "a\nb c\na\n",
        "a\r\nb c\r\na",
        "a\rb c\ra\r",
        "\u{feff}a\n\n \t\nb c\na\n\n",
    ] {
        assert_eq!(describe(list(text)), "a|b c|a", "{text:?}");
    }
    assert_refused(list("1\n2\n3\n4\n5\n"), "more than 4 pieces");
    assert_refused(list("a\0b"), "zero byte");
    assert_refused(list(&"x".repeat(200_000)), "longer than 64 KiB");
}

#[test]
fn items_between_zero_bytes_stay_as_they_are() {
    let list = list_lines(&b"a\nb\0 \0\0c\r"[..], Separator::Null, "list", LIMIT).expect("listed");
    assert_eq!(describe(Ok(list)), "a\\u{a}b| |c\\u{d}");
}

#[test]
fn a_row_that_begins_with_a_number_sign_runs_with_a_note() {
    let list = list_rows(
        std::io::Cursor::new("color,name\n#ff0000,red\n"),
        "t.csv",
        LIMIT,
    )
    .expect("listed");
    assert!(
        matches!(&list.notes[..], [note] if note.starts_with("t.csv:2: rows that begin with #")),
        "{:?}",
        list.notes
    );
    assert_eq!(describe(Ok(list)), "#ff0000, red");
}

#[test]
fn tables_are_read_as_spreadsheets_write_them() {
    let list = |text: &str| list_rows(std::io::Cursor::new(text), "t.csv", LIMIT);
    let tables = [
        "a,b\n1,x y\n2,z\n",
        "a;b\r\n1;x y\r\n;\r\n2;z",
        "a\tb\n1\tx y\n2\tz\n",
        "sep=;\na;b\n1;x y\n2;z\n",
        "\n\"a\",\"b\",\n\"1\",\"x y\",\n2,z,\n",
        "a,b\n1,x y\na,b\n2,z\n",
        // pandas, also with two levels of an index, and R's `write.csv`, `write.csv2` and `write.table`.
        ",a,b\n0,1,x y\n1,2,z\n",
        ",,a,b\nk,0,1,x y\nk,1,2,z\n",
        "\"\",\"a\",\"b\"\n\"1\",1,\"x y\"\n\"2\",2,\"z\"\n",
        "\"\";\"a\";\"b\"\n\"1\";1;\"x y\"\n\"2\";2;\"z\"\n",
        "\"a\" \"b\"\n\"1\" 1 \"x y\"\n\"2\" 2 \"z\"\n",
        "a\tb\n1\t1\tx y\n2\t2\tz\n",
        "# trials of May\na,b\n1,x y\n# repeat the next one\n2,z\n",
    ];
    for text in tables {
        assert_eq!(describe(list(text)), "1, x y|2, z", "{text:?}");
    }
    assert_refused(
        list("Trials\na,b\n1,2\n"),
        "t.csv:2: cell 2 has no name above it",
    );
    assert_refused(list("a,A\n1,2\n"), "t.csv:1: two columns are named `a`");
    assert_refused(list("a,b\n1,\"2\n"), "t.csv:2: a quote opens a text here");
}

#[test]
fn files_are_sorted_and_hidden_or_skipped_ones_are_left_out() {
    let root = tempfile::tempdir().expect("a folder");
    for path in [
        "in/b.txt",
        "in/a.csv",
        "in/deep/c.txt",
        "in/.hidden",
        "in/saved/d.txt",
        "odd/[1].txt",
    ] {
        let path = root.path().join(path);
        fs::create_dir_all(path.parent().expect("in a folder"))
            .and_then(|()| fs::write(&path, ""))
            .expect("written");
    }
    let is_skipped = |folder: &Path| folder.ends_with("saved");
    let find = |arguments: &str, limit: u32| {
        let paths: Vec<_> = arguments
            .split(' ')
            .map(|argument| root.path().join(argument))
            .collect();
        FileSearch {
            option: "--each",
            limit,
            is_skipped: &is_skipped,
            own: &OwnOutputs::default(),
            removed: &Default::default(),
        }
        .find(&paths)
        .and_then(|found| found.list(limit))
    };
    let cases = [
        ("in", "in/a.csv|in/b.txt|in/deep/c.txt"),
        ("in/b.txt in/./a.csv in/b.txt", "in/a.csv|in/b.txt"),
        ("in/*.txt", "in/b.txt"),
        ("in/**/*.txt", "in/b.txt|in/deep/c.txt"),
        ("in/.hidden", "in/.hidden"),
        ("odd/[1].txt", "odd/[1].txt"),
    ];
    for (arguments, expected) in cases {
        assert_eq!(
            describe(find(arguments, LIMIT)).replace(&format!("{}/", root.path().display()), ""),
            expected
        );
    }
    assert_refused(find("in in/*.jpg", LIMIT), "matches no file");
    assert_refused(find("missing", LIMIT), "does not exist");
    assert_refused(find("in/saved", LIMIT), "--save");
    assert_refused(find("in", 2), "more than 2 pieces");
}
