//! The lines that a resident process gets. The package in `caller` is the other side of `--call`.

use std::{ffi::OsString, path::Path};

use pieces::{
    Invocation, ListedPiece, PieceKind, PythonFunction, RawText, RunDescription, Source, Work,
};
use serde_json::json;

/// The modules of the package that calls a function. Python gets each through a variable, so that they do not fill the
/// list of processes.
const CALLER_MODULES: [(&str, &str); 14] = [
    ("", include_str!("caller/__init__.py")),
    ("annotations", include_str!("caller/annotations.py")),
    ("binding", include_str!("caller/binding.py")),
    ("concurrency", include_str!("caller/concurrency.py")),
    ("conversion", include_str!("caller/conversion.py")),
    ("errors", include_str!("caller/errors.py")),
    ("loading", include_str!("caller/loading.py")),
    ("mistakes", include_str!("caller/mistakes.py")),
    ("opened", include_str!("caller/opened.py")),
    ("replies", include_str!("caller/replies.py")),
    ("results", include_str!("caller/results.py")),
    ("start", include_str!("caller/start.py")),
    ("streams", include_str!("caller/streams.py")),
    ("worker", include_str!("caller/worker.py")),
];
const CALLER_PREFIX: &str = "MAREA_CALLER_";
const CALLER_START: &str =
    "import os;exec(compile(os.environ.pop('MAREA_CALLER_'),'<marea>','exec'))";
/// The request that a process with concurrent calls answers at once.
pub(crate) const PING: &[u8] = b"[]\n";

/// How a resident process answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// The line is the output.
    Lines,
    /// A line with a kind and a length, and then that many bytes.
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
            protocol: if work.is_call() {
                Protocol::Call
            } else {
                Protocol::Lines
            },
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
            "batch": run.options.batch,
            "concurrency": run.options.count_calls(),
        });

        invocation.words.truncate(1);
        invocation
            .words
            .extend(["-c", CALLER_START, &setup.to_string()].map(OsString::from));
        invocation.variables.extend(
            CALLER_MODULES.map(|(name, text)| (format!("{CALLER_PREFIX}{name}"), text.into())),
        );
    }

    /// Returns the request for a call. With `--from`, `earlier` has the folder of each piece, and a file with their input.
    pub fn write_call(
        &self,
        number: u64,
        pieces: &[ListedPiece],
        earlier: Option<(Vec<RawText>, RawText)>,
    ) -> Vec<u8> {
        let mut line = match earlier {
            None => serde_json::to_vec(&(
                number,
                Vec::from_iter(pieces.iter().map(|listed| &listed.piece)),
            )),
            Some((folders, input)) => {
                let columns = pieces
                    .iter()
                    .map(|listed| &listed.piece.0[usize::from(self.has_value)..]);
                let rows = folders
                    .iter()
                    .zip(columns)
                    .map(|(folder, rest)| Vec::from_iter([folder].into_iter().chain(rest)));
                serde_json::to_vec(&(number, Vec::from_iter(rows), input))
            }
        }
        .expect("texts are valid JSON");

        line.push(b'\n');
        line
    }

    /// Returns the first byte of the line of a piece, if further ones follow.
    pub fn find_first_byte(&self, listed: &ListedPiece) -> Option<u8> {
        if self.is_object() {
            Some(b'{')
        } else {
            self.write_value(listed)
                .ok()?
                .first()
                .copied()
                .filter(|byte| *byte != b'\n')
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

    /// Returns the line of a piece of `--persistent`. With `--from`, `earlier` has the folder with its files, and a file
    /// with its input.
    pub fn write(
        &self,
        listed: &ListedPiece,
        earlier: Option<(&Path, &Path)>,
    ) -> Result<Vec<u8>, String> {
        if !self.is_object() {
            return self.write_value(listed);
        }
        let earlier = earlier.map(|(folder, input)| (RawText::from(folder), RawText::from(input)));
        let names = self
            .has_value
            .then_some("value")
            .into_iter()
            .chain(self.columns.iter().map(String::as_str));
        let paths = earlier
            .iter()
            .flat_map(|(folder, input)| [("folder", folder), ("input", input)]);
        write_object(names.zip(&listed.piece.0).chain(paths))
    }
}

/// Returns a line with a JSON object of texts, in this order.
fn write_object<'f>(
    fields: impl Iterator<Item = (&'f str, &'f RawText)>,
) -> Result<Vec<u8>, String> {
    let mut members = vec![];
    for (name, value) in fields {
        let Ok(text) = std::str::from_utf8(&value.0) else {
            return Err(format!("`{value}` is not UTF-8, as a text in JSON must be"));
        };
        members.push(format!("{}:{}", json!(name), json!(text)));
    }
    Ok(format!("{{{}}}\n", members.join(",")).into_bytes())
}
