//! Names the reused pieces that have written a file which they had first looked for, and would read in a second pass.

use pieces::{Piece, RawText, format::format_examples};

/// Maximum number of files that the note names.
const MAX_NAMED_FILES: usize = 5;

#[derive(Default)]
pub(super) struct SecondPasses {
    /// One file per extension, so that many copies do not hide the file of another program. Each has its piece.
    examples: Vec<(RawText, String)>,
    count: usize,
}

impl SecondPasses {
    pub fn add(&mut self, piece: &Piece, path: &RawText) {
        self.count += 1;

        let extension = path.as_path().extension();
        let is_new = self
            .examples
            .iter()
            .all(|(known, _)| known.as_path().extension() != extension);
        if is_new && self.examples.len() < MAX_NAMED_FILES {
            let writer = if piece.0.is_empty() {
                String::new()
            } else {
                format!(" (piece `{}`)", piece.label())
            };
            self.examples.push((path.clone(), writer));
        }
    }

    pub fn describe(&self) -> Option<String> {
        if self.count == 0 {
            return None;
        }

        let files = format_examples(
            self.examples
                .iter()
                .map(|(path, writer)| format!("{path}{writer}")),
            self.count,
        );
        Some(format!(
            "reused pieces had looked for files before they wrote them: {files}; that matters only if their \
             program needs a second pass, as LaTeX does: then use --again"
        ))
    }
}
