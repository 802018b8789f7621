//! File names and arguments, which need not be UTF-8.

use std::{
    ffi::{OsStr, OsString},
    fmt,
    os::unix::ffi::{OsStrExt as _, OsStringExt as _},
    path::Path,
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use task_model::text::{escape_invisible, find_disguise};

/// Maximum characters of a line in a report.
const MAX_LINE_CHARACTERS: usize = 300;
/// Greatest average distance between the spaces and line breaks of a text that is not UTF-8.
const MAX_WORD_BYTES: usize = 40;

/// Bytes that are usually text. JSON has a string, or a list of bytes if they are not UTF-8. [`fmt::Display`] escapes
/// everything that could affect a terminal.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RawText(pub Vec<u8>);

impl RawText {
    /// Returns the bytes as a path.
    pub fn as_path(&self) -> &Path {
        Path::new(OsStr::from_bytes(&self.0))
    }

    /// Returns the text as one word of a shell command.
    pub fn quote(&self) -> String {
        match std::str::from_utf8(&self.0) {
            Ok(text) if !text.is_empty() && text.chars().all(needs_no_quotes) => text.to_owned(),
            Ok(text) if find_disguise(text).is_none() => {
                format!("'{}'", text.replace('\'', r"'\''"))
            }
            _ => format!("$'{}'", self.0.escape_ascii()),
        }
    }
}

fn needs_no_quotes(c: char) -> bool {
    c.is_alphanumeric() || "/._-+:,@%=".contains(c)
}

impl fmt::Display for RawText {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.utf8_chunks().try_for_each(|chunk| {
            write!(
                formatter,
                "{}{}",
                escape_invisible(chunk.valid()),
                chunk.invalid().escape_ascii()
            )
        })
    }
}

impl From<&Path> for RawText {
    fn from(path: &Path) -> Self {
        Self(path.as_os_str().as_bytes().to_vec())
    }
}

impl From<&str> for RawText {
    fn from(text: &str) -> Self {
        Self(text.as_bytes().to_vec())
    }
}

impl From<OsString> for RawText {
    fn from(text: OsString) -> Self {
        Self(text.into_vec())
    }
}

impl Serialize for RawText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match std::str::from_utf8(&self.0) {
            Ok(text) if serializer.is_human_readable() => serializer.serialize_str(text),
            _ => serializer.serialize_bytes(&self.0),
        }
    }
}

impl<'de> Deserialize<'de> for RawText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "expected a text, or a list of bytes")]
        enum Readable {
            Text(String),
            Bytes(Vec<u8>),
        }
        if !deserializer.is_human_readable() {
            return <&[u8]>::deserialize(deserializer).map(|bytes| Self(bytes.to_vec()));
        }
        Ok(match Readable::deserialize(deserializer)? {
            Readable::Text(text) => Self(text.into_bytes()),
            Readable::Bytes(bytes) => Self(bytes),
        })
    }
}

/// Returns the texts and numbers in a value that is JSON, and otherwise the value itself. Any of them may be a path.
pub fn list_texts(value: &RawText) -> Vec<RawText> {
    fn flatten(json: Value) -> Vec<RawText> {
        match json {
            Value::Array(items) => items.into_iter().flat_map(flatten).collect(),
            Value::Object(fields) => fields
                .into_iter()
                .flat_map(|(_, item)| flatten(item))
                .collect(),
            Value::String(text) => vec![RawText(text.into_bytes())],
            other => vec![other.to_string().as_str().into()],
        }
    }
    let may_be_json = matches!(value.0.first(), Some(b'[' | b'{' | b'"'));
    may_be_json
        .then(|| serde_json::from_slice(&value.0).ok())
        .flatten()
        .map_or_else(|| vec![value.clone()], flatten)
}

/// Returns the last lines that are not blank. Of a line that redraws itself with `\r`, only its last state counts.
pub fn find_last_lines(text: &[u8], count: usize) -> Vec<String> {
    let lines = text.rsplit(|byte| *byte == b'\n');
    let lines = lines.filter_map(|line| {
        line.rsplit(|byte| *byte == b'\r')
            .find(|part| !part.trim_ascii().is_empty())
    });
    let mut lines: Vec<String> = lines.take(count).map(show_line).collect();
    lines.reverse();
    lines
}

fn show_line(line: &[u8]) -> String {
    let line = RawText(
        remove_colors(line)
            .iter()
            .map(|byte| if *byte == b'\t' { b' ' } else { *byte })
            .collect(),
    );
    line.to_string().chars().take(MAX_LINE_CHARACTERS).collect()
}

/// Returns true if some bytes of an output are no text in any common encoding.
pub fn is_binary(bytes: &[u8]) -> bool {
    // Texts in encodings other than UTF-8 have spaces, digits or line breaks between their letters.
    let invalid: usize = bytes.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
    let has_words = bytes
        .iter()
        .filter(|byte| byte.is_ascii_whitespace())
        .count()
        * MAX_WORD_BYTES
        >= bytes.len();
    let has_control = bytes
        .iter()
        .any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace() && *byte != b'\x1b');
    has_control || (invalid > bytes.len() / 10 && !has_words)
}

/// Removes the sequences with which programs choose colors and move the cursor.
fn remove_colors(mut line: &[u8]) -> Vec<u8> {
    let mut text = vec![];
    while let Some(at) = memchr::memmem::find(line, b"\x1b[") {
        text.extend_from_slice(&line[..at]);
        let sequence = &line[at + 2..];
        line = sequence
            .iter()
            .position(|byte| (0x40..=0x7e).contains(byte))
            .map_or(&[], |end| &sequence[end + 1..]);
    }
    [&text, line].concat()
}
