use std::fs;

use super::*;

fn examine(
    bytes: &[u8],
    encoding: Option<&'static Encoding>,
) -> Result<(TextFile, String), Failure> {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("songs.csv");
    fs::write(&path, bytes).expect("written");
    let file = TextFile::examine(&path, encoding, "cast")?;
    let mut text = String::new();
    file.open()
        .expect("there")
        .read_to_string(&mut text)
        .expect("UTF-8");
    Ok((file, text))
}

fn refusal(bytes: &[u8], encoding: Option<&'static Encoding>) -> String {
    format!("{:?}", examine(bytes, encoding).err().expect("refused"))
}

fn utf16(text: &str, mark: [u8; 2], bytes: impl Fn(u16) -> [u8; 2]) -> Vec<u8> {
    mark.into_iter()
        .chain(text.encode_utf16().flat_map(bytes))
        .collect()
}

#[test]
fn a_file_that_was_only_saved_again_has_the_same_text() {
    let text = "song,stars\nÑandú,5\n\nCafé Olé,4\n";
    let (plain, read) = examine(text.as_bytes(), None).expect("UTF-8");
    assert_eq!((read.as_str(), &plain.digest), (text, &plain.text_digest));
    let variants = [
        format!("\u{feff}{text}").into_bytes(),
        text.replace('\n', "\r\n").into_bytes(),
        text.replace('\n', "\r").into_bytes(),
        text.trim_end().as_bytes().to_vec(),
        format!("{text}\n\r\n").into_bytes(),
        utf16(text, [0xff, 0xfe], u16::to_le_bytes),
        utf16(&text.replace('\n', "\r\n"), [0xfe, 0xff], u16::to_be_bytes),
    ];
    for bytes in variants {
        let (file, read) = examine(&bytes, None).expect("decoded");
        assert_eq!(file.text_digest, plain.text_digest, "{read:?}");
        assert_ne!(file.digest, plain.digest);
        assert_eq!(
            read.lines().collect::<Vec<_>>()[..4],
            text.lines().collect::<Vec<_>>()[..]
        );
    }
    let (windows, read) =
        examine(&WINDOWS_1252.encode(text).0, Some(WINDOWS_1252)).expect("decoded");
    assert_eq!(
        (read.as_str(), windows.text_digest),
        (text, plain.text_digest)
    );
}

#[test]
fn another_text_has_another_digest() {
    let digest = |text: &str| examine(text.as_bytes(), None).expect("UTF-8").0.text_digest;
    assert_ne!(digest("a\nb\n"), digest("a\n\nb\n"));
    assert_ne!(digest("a\nb\n"), digest("ab\n"));
}

#[test]
fn characters_may_span_two_chunks() {
    for shift in 0..3 {
        let text = format!("{}{}", "x".repeat(shift), "€".repeat(CHUNK_BYTES));
        assert!(examine(text.as_bytes(), None).expect("UTF-8").1 == text);
    }
}

#[test]
fn bytes_of_another_encoding_are_refused_by_line_with_the_way_out() {
    let said = refusal(b"song,stars\nLuna,3\n\xd1and\xfa,5\n", None);
    assert!(
        said.contains("songs.csv:3: this line is not UTF-8; nothing was cast"),
        "{said}"
    );
    assert!(
        said.contains("--encoding windows-1252 the line reads `Ñandú,5`"),
        "{said}"
    );
}

#[test]
fn a_broken_character_does_not_change_the_encoding_of_a_utf_8_file() {
    let bytes = [b"Caf\xe9,4\n", "Ñandú,3\nMás,5\n".as_bytes()].concat();
    let said = refusal(&bytes, None);
    assert!(
        said.contains("songs.csv:1:")
            && said.contains("most other lines are UTF-8: correct this one"),
        "{said}"
    );
    let said = refusal(&bytes, Some(WINDOWS_1252));
    assert!(
        said.contains("is UTF-8, and would be misread") && said.contains("leave out --encoding"),
        "{said}"
    );
}

#[test]
fn workbooks_and_compressed_files_are_named_as_such() {
    assert!(refusal(b"PK\x03\x04xyz", None).contains("CSV UTF-8"));
    let said = refusal(b"\x1f\x8b\x08xyz", None);
    assert!(
        said.contains("gunzip < ") && said.contains("songs.csv > NEW"),
        "{said}"
    );
}

#[test]
fn a_damaged_file_is_reported_in_the_encoding_of_its_byte_order_mark() {
    let mut bytes = utf16("song\nLuna\n", [0xff, 0xfe], u16::to_le_bytes);
    bytes.push(b'x');
    let said = refusal(&bytes, None);
    assert!(
        said.contains("songs.csv:3: this line is not UTF-16LE; nothing was cast"),
        "{said}"
    );
    assert!(
        said.contains("the file is damaged") && !said.contains("--encoding"),
        "{said}"
    );
}
