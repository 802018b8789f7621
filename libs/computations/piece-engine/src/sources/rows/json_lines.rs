//! Lists the rows of JSON Lines: each object is a row, and the keys of all objects are the columns.

use std::{
    collections::HashMap,
    io::{BufRead, Read as _, Seek},
};

use document::csv::{normalize_name, remove_byte_order_mark, skip_byte_order_mark};
use pieces::{
    Error, IoContext as _, Piece, PieceKind, PieceList, RawText, Result, results::parse_texts,
};

use super::{MAX_COLUMNS, describe_comments};

/// Longest line. The values of a piece have a lower limit, but JSON may spell them with escapes.
const MAX_LINE_BYTES: u64 = 1 << 20;

fn is_comment(line: &[u8]) -> bool {
    line.starts_with(b"#") || line.starts_with(b"//")
}

/// Returns true if a text begins with an object of JSON, after any comments. Fails if it begins with a list of them.
pub(super) fn is_json_lines(beginning: &[u8], name: &str) -> Result<bool> {
    let mut text = skip_byte_order_mark(beginning).trim_ascii_start();
    while is_comment(text) {
        text = memchr::memchr(b'\n', text).map_or(&[], |end| text[end..].trim_ascii_start());
    }

    let begins_object = |text: &[u8]| {
        text.strip_prefix(b"{")
            .is_some_and(|rest| rest.trim_ascii_start().starts_with(b"\""))
    };
    if text
        .strip_prefix(b"[")
        .is_some_and(|rest| begins_object(rest.trim_ascii_start()))
    {
        let hint = "convert it: jq -c '.[]' FILE | marea run … --rows -";
        return Err(Error::invalid(
            format!("{name} is one list of JSON; expected one object per line"),
            hint,
        ));
    }
    Ok(begins_object(text))
}

/// Lists one piece per object. A missing key is an empty cell.
pub(super) fn list_objects(
    mut reader: impl BufRead + Seek,
    name: &str,
    limit: u32,
) -> Result<PieceList> {
    let mut columns = vec![];
    let mut positions = HashMap::new();
    let comments = visit_objects(&mut reader, name, |fields| {
        for (key, _) in fields {
            positions.entry(key).or_insert_with_key(|key| {
                columns.push(key.clone());
                columns.len() - 1
            });
        }
        if columns.len() > MAX_COLUMNS {
            return Err(Error::invalid(
                format!("{name} has more than {MAX_COLUMNS} keys"),
                "remove unused ones",
            ));
        }
        Ok(())
    })?;

    let mut spellings = HashMap::new();
    for column in &columns {
        if let Some(other) = spellings.insert(normalize_name(column), column) {
            let [one, other] = [column, other].map(|key| RawText::from(key.as_str()));
            return Err(Error::invalid(
                format!("{name}: the keys `{other}` and `{one}` name the same column"),
                "rename one",
            ));
        }
    }

    let mut list = PieceList::new(PieceKind::Rows(columns), limit)?;
    list.notes.extend(describe_comments(name, &comments));
    reader.rewind().during(&format!("read {name}"))?;
    visit_objects(&mut reader, name, |fields| {
        let mut cells = vec![RawText::default(); positions.len()];
        fields
            .into_iter()
            .for_each(|(key, text)| cells[positions[&key]] = RawText(text.into_bytes()));
        list.push(&Piece(cells))
    })?;
    Ok(list)
}

/// Returns the numbers of the lines with comments.
fn visit_objects(
    reader: &mut impl BufRead,
    name: &str,
    mut visit: impl FnMut(Vec<(String, String)>) -> Result<()>,
) -> Result<Vec<u64>> {
    let mut comments = vec![];
    let action = format!("read {name}");
    for number in 1u64.. {
        let mut line = vec![];
        let length = reader
            .take(MAX_LINE_BYTES)
            .read_until(b'\n', &mut line)
            .during(&action)?;
        remove_byte_order_mark(&mut line);

        let refuse = |fault, hint| {
            Err(Error::invalid(
                format!("{name}:{number}: this line {fault}"),
                hint,
            ))
        };
        match std::str::from_utf8(&line).map(|text| (text.trim(), parse_texts(text))) {
            _ if length == 0 => break,
            _ if length as u64 == MAX_LINE_BYTES => {
                return refuse("is longer than 1 MiB", "put long values into files");
            }
            Err(_) => return refuse("is not UTF-8", "save the file as UTF-8"),
            Ok((_, Some(fields))) => visit(fields)?,
            Ok(("" | "{}", None)) => {}
            Ok((text, None)) if is_comment(text.as_bytes()) => comments.push(number),
            Ok(_) => {
                let hint =
                    "expected one object per line, as `jq -c` prints them; the file may be cut off";
                return refuse("is no whole object of JSON", hint);
            }
        }
    }
    Ok(comments)
}
