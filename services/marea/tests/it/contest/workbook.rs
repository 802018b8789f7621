//! `cast` of Excel workbooks, against `marea up`.

use super::live::Live;
use crate::program::{marea, ok};

const MARKS: &str =
    "fields: {pie: {type: string}, mark: {type: decimal, decimals: 1, min: 0, max: 10}}
tallies: {marks: {by: [pie], sum: mark}}\n";
const RELATIONSHIPS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

/// Returns a ZIP archive without compression.
fn build_archive(files: &[(String, String)]) -> Vec<u8> {
    let short = |number: usize| u16::try_from(number).expect("small").to_le_bytes();
    let long = |number: usize| u32::try_from(number).expect("small").to_le_bytes();
    let (mut archive, mut directory) = (Vec::<u8>::new(), Vec::<u8>::new());
    for (name, text) in files {
        let (checksum, size) = (
            crc32fast::hash(text.as_bytes()).to_le_bytes(),
            long(text.len()),
        );
        // Version, flags, method, time and date; then the checksum and the lengths.
        let header: [&[u8]; 6] = [
            &[20, 0, 0, 0, 0, 0, 0, 0, 33, 0],
            &checksum,
            &size,
            &size,
            &short(name.len()),
            &[0; 2],
        ];
        let header = header.concat();
        let entry: [&[u8]; 5] = [
            b"PK\x01\x02\x14\0",
            &header,
            &[0; 10],
            &long(archive.len()),
            name.as_bytes(),
        ];
        directory.extend(entry.concat());
        let file: [&[u8]; 4] = [b"PK\x03\x04", &header, name.as_bytes(), text.as_bytes()];
        archive.extend(file.concat());
    }
    let (count, size, start) = (
        short(files.len()),
        long(directory.len()),
        long(archive.len()),
    );
    let parts: [&[u8]; 8] = [
        &archive,
        &directory,
        b"PK\x05\x06\0\0\0\0",
        &count,
        &count,
        &size,
        &start,
        &[0; 2],
    ];
    parts.concat()
}

/// Returns a workbook with these sheets. Each has a heading, an empty row, and its rows: a pie, and the XML of its mark.
fn build_workbook(sheets: &[(&str, &[(&str, &str)])]) -> Vec<u8> {
    let text = |place: &str, text: &str| {
        format!(r#"<c r="{place}" t="inlineStr"><is><t>{text}</t></is></c>"#)
    };
    let link = |id: &str, kind: &str, target: &str| {
        format!(r#"<Relationship Id="{id}" Type="{RELATIONSHIPS}/{kind}" Target="{target}"/>"#)
    };
    let (mut files, mut names, mut links) = (Vec::new(), String::new(), String::new());
    for (number, (name, rows)) in (1..).zip(sheets) {
        let mut cells = format!(
            r#"<row r="1">{}{}</row>"#,
            text("A1", "Pie"),
            text("C1", "Mark")
        );
        for (row, (pie, mark)) in (3..).zip(rows.iter()) {
            cells += &format!(
                r#"<row r="{row}">{}<c r="C{row}">{mark}</c></row>"#,
                text(&format!("A{row}"), pie)
            );
        }
        let sheet = format!("<worksheet><sheetData>{cells}</sheetData></worksheet>");
        files.push((format!("xl/worksheets/sheet{number}.xml"), sheet));
        names += &format!(r#"<sheet name="{name}" sheetId="{number}" r:id="rId{number}"/>"#);
        links += &link(
            &format!("rId{number}"),
            "worksheet",
            &format!("worksheets/sheet{number}.xml"),
        );
    }
    let workbook =
        format!(r#"<workbook xmlns:r="{RELATIONSHIPS}"><sheets>{names}</sheets></workbook>"#);
    let root = link("rId1", "officeDocument", "xl/workbook.xml");
    files.push(("xl/workbook.xml".to_owned(), workbook));
    files.push((
        "xl/_rels/workbook.xml.rels".to_owned(),
        format!("<Relationships>{links}</Relationships>"),
    ));
    files.push((
        "_rels/.rels".to_owned(),
        format!("<Relationships>{root}</Relationships>"),
    ));
    build_archive(&files)
}

#[test]
fn each_sheet_of_a_workbook_counts_once() {
    let live = Live::with_contest(MARKS);
    let morning: &[_] = &[
        ("Plum, hot", "<v>7.5</v>"),
        ("Lime", "<f>0.1+0.2</f><v>0.30000000000000004</v>"),
    ];
    let evening: &[_] = &[("Lime", "<v>2</v>")];
    live.write(
        "fair.xlsx",
        build_workbook(&[("Morning", morning), ("Evening", evening)]),
    );
    let first = live.run("cast fair.xlsx");
    assert_eq!(first.out, "accepted 2, rejected 0\n", "{}", first.err);
    assert!(
        first.err.contains("reading only the sheet `Morning`"),
        "{}",
        first.err
    );
    assert_eq!(
        ok(live.run("cast fair.xlsx --sheet Evening")),
        "accepted 1, rejected 0\n"
    );
    assert!(ok(live.run("cast fair.xlsx --sheet morning")).starts_with("nothing was sent"));
    assert_eq!(live.rank(3), ["1,\"Plum, hot\",7.5", "2,Lime,2.3"]);
    let unknown = live.run("cast fair.xlsx --sheet Noon");
    assert!(
        unknown.code == 2 && unknown.err.contains("`Morning`, `Evening`"),
        "{}",
        unknown.err
    );
}

#[test]
fn refused_rows_of_a_workbook_are_named_by_their_number_and_can_be_corrected() {
    let live = Live::with_contest(MARKS);
    let write = |mark: &str| {
        let rows: &[_] = &[("Plum", "<v>4</v>"), ("Lime", mark)];
        live.write("fair.xlsx", build_workbook(&[("Jury", rows)]));
    };
    write("<v>55</v>");
    assert_eq!(live.run("cast fair.xlsx --rejected bad.xlsx").code, 2);
    let ran = live.run("cast fair.xlsx --rejected bad.csv");
    assert!(
        ran.code == 1 && ran.err.contains("fair.xlsx#Jury:4: mark:"),
        "{}",
        ran.err
    );
    assert_eq!(live.read("bad.csv"), "Pie,,Mark\nLime,,55\n");
    write("<v>5.5</v>");
    ok(live.run("cast fair.xlsx --rows new"));
    assert_eq!(live.rank(2), ["1,Lime,5.5", "2,Plum,4.0"]);
}

#[test]
fn a_workbook_that_cannot_be_read_is_refused_with_the_cause() {
    let dir = tempfile::tempdir().expect("a folder");
    for (name, cause) in [
        ("a.xls", "save it as .xlsx"),
        ("a.ods", "save it as .xlsx"),
        ("a.XLSX", "as a workbook"),
    ] {
        let path = dir.path().join(name);
        std::fs::write(&path, "pie\nPlum\n").expect("written");
        let ran = marea(&["cast", &path.display().to_string()]);
        assert!(
            ran.code == 2 && ran.err.contains(cause),
            "{name}: {}",
            ran.err
        );
    }
}
