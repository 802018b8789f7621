//! The lines that a resident process gets. `call.py` is the other side of `--call`.

use std::{ffi::OsString, path::Path};

use pieces::{Invocation, ListedPiece, PieceKind, PythonFunction, RawText, RunDescription, Source, Work};
use serde_json::json;

/// The loop that calls a function.
const CALLER: &str = include_str!("call.py");
/// Variable through which Python gets that text, so that it does not fill the list of processes.
const CALLER_VARIABLE: &str = "MAREA_CALLER";
const CALLER_START: &str = "import os;exec(compile(os.environ.pop('MAREA_CALLER'),'<marea>','exec'))";

/// How a resident process answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// The line is the output.
    Lines,
    /// The first byte says what the line is: `R` ready, `F` no piece can run, `O` output, `E` exception. In the rest,
    /// backslashes and line breaks are escaped.
    Call,
}

/// Writes the line of each piece of a run.
pub(crate) struct RequestWriter {
    pub protocol: Protocol,
    columns: Vec<String>,
    has_value: bool,
    has_input: bool,
}

impl RequestWriter {
    pub fn new(work: &Work, kind: &PieceKind) -> Self {
        Self {
            protocol: if matches!(work, Work::Call(_)) { Protocol::Call } else { Protocol::Lines },
            columns: kind.list_columns().into_iter().map(str::to_owned).collect(),
            has_value: kind.has_value(),
            has_input: kind.has_standard_input(),
        }
    }

    /// Turns the command `python3 FILE` into the one that calls a function of that file.
    pub fn insert_caller(
        &self,
        invocation: &mut Invocation,
        function: &PythonFunction,
        run: &RunDescription,
        out: &Path,
    ) {
        let value = match run.source {
            Source::Earlier(_) => "optional",
            _ if self.has_value => "required",
            _ => "none",
        };
        let setup = json!({
            "file": function.file,
            "function": function.name,
            "value": value,
            "columns": self.columns,
            "required": run.grid.list_names(),
            "out": RawText::from(out),
        });
        invocation.words.truncate(1);
        invocation.words.extend(["-c", CALLER_START, &setup.to_string()].map(OsString::from));
        invocation.variables.push((CALLER_VARIABLE.to_owned(), CALLER.into()));
    }

    /// Returns the first byte of the line of a piece, if further ones follow.
    pub fn find_first_byte(&self, listed: &ListedPiece) -> Option<u8> {
        if self.is_object() {
            Some(b'{')
        } else {
            self.write_value(listed).ok()?.first().copied().filter(|byte| *byte != b'\n')
        }
    }

    fn is_object(&self) -> bool {
        self.has_input || !self.columns.is_empty()
    }

    fn write_value(&self, listed: &ListedPiece) -> Result<Vec<u8>, String> {
        let value = &listed.piece.value().0;
        if value.contains(&b'\n') || value.contains(&b'\r') {
            return Err("its value has a line break, so --persistent cannot pass it as one line; use --rows or --call"
                .to_owned());
        }
        Ok([&value[..], b"\n"].concat())
    }

    /// Returns the line of a piece. With `--from`, `earlier` has the folder with its files, and a file with its input.
    pub fn write(&self, listed: &ListedPiece, earlier: Option<(&Path, &Path)>) -> Result<Vec<u8>, String> {
        let earlier = earlier.map(|(folder, input)| (RawText::from(folder), RawText::from(input)));
        let values = &listed.piece.0;
        let line = match (self.protocol, &earlier) {
            (Protocol::Call, None) => serde_json::to_vec(values),
            (Protocol::Call, Some((folder, input))) => {
                let values: Vec<_> = [folder].into_iter().chain(&values[usize::from(self.has_value)..]).collect();
                serde_json::to_vec(&json!({"values": values, "stdin": input}))
            }
            (Protocol::Lines, _) if !self.is_object() => return self.write_value(listed),
            (Protocol::Lines, _) => {
                let names =
                    self.has_value.then_some("value").into_iter().chain(self.columns.iter().map(String::as_str));
                let paths = earlier.iter().flat_map(|(folder, input)| [("folder", folder), ("input", input)]);
                return write_object(names.zip(values).chain(paths));
            }
        };
        Ok([&line.expect("texts are valid JSON")[..], b"\n"].concat())
    }
}

/// Returns a line with a JSON object of texts, in this order.
fn write_object<'f>(fields: impl Iterator<Item = (&'f str, &'f RawText)>) -> Result<Vec<u8>, String> {
    let write_field = |(name, value): (&str, &RawText)| match std::str::from_utf8(&value.0) {
        Ok(text) => Ok(format!("{}:{}", json!(name), json!(text))),
        Err(_) => Err(format!("`{value}` is not UTF-8, as a text in JSON must be")),
    };
    Ok(format!("{{{}}}\n", fields.map(write_field).collect::<Result<Vec<_>, _>>()?.join(",")).into_bytes())
}

/// Returns the text of an answer of [`Protocol::Call`].
pub(super) fn unescape(escaped: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(escaped.len());
    let mut bytes = escaped.iter();
    while let Some(byte) = bytes.next() {
        let is_line_break = *byte == b'\\' && bytes.next() == Some(&b'n');
        text.push(if is_line_break { b'\n' } else { *byte });
    }
    text
}
