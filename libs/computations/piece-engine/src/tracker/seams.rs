//! Finds the places in a result at which the outputs of two pieces do not fit together.

use pieces::{ListedPiece, Record};

/// Index and label of a piece.
type NamedPiece = (u32, String);

#[derive(Clone, Default)]
pub(super) struct Seams {
    /// The first piece whose output lacks its last line break.
    unended: Option<NamedPiece>,
    /// True if any output is no text. The others may then look like texts by chance.
    has_binary: bool,
    /// Index of the last piece with an output.
    last_output: u32,
    /// Hash of one heading, with its piece.
    heading: Option<(u64, NamedPiece)>,
    /// A piece with another heading.
    other_heading: Option<NamedPiece>,
}

impl Seams {
    /// Takes a successful piece, in any order.
    pub fn add(&mut self, listed: &ListedPiece, record: &Record) {
        let name = || (listed.index, listed.piece.label());
        if record.stdout.bytes > 0 {
            self.last_output = self.last_output.max(listed.index);
        }
        self.has_binary |= record.is_binary;

        if record.lacks_line_break
            && self
                .unended
                .as_ref()
                .is_none_or(|(first, _)| listed.index < *first)
        {
            self.unended = Some(name());
        }

        if record.heading_hash != 0
            && self
                .heading
                .get_or_insert_with(|| (record.heading_hash, name()))
                .0
                != record.heading_hash
        {
            self.other_heading.get_or_insert_with(name);
        }
    }

    /// Returns a warning if an output continues the last line of another.
    pub fn warn_about_glued_lines(&self) -> Option<String> {
        let (index, label) = self.unended.as_ref()?;
        (*index < self.last_output && !self.has_binary).then(|| {
            format!(
                "warning: the output of the piece `{label}` does not end with a line break, so the next output \
                 continues its last line; print one, or for tables with a heading, add --output-heading"
            )
        })
    }

    /// Returns the labels of two pieces whose headings differ, in their order.
    pub fn find_different_headings(&self) -> Option<[&str; 2]> {
        let (_, one) = self.heading.as_ref()?;
        let other = self.other_heading.as_ref()?;
        Some([&one.min(other).1, &one.max(other).1])
    }
}
