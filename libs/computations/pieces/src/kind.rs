//! What the values of the pieces of a run are. The names of the variants are a [format](crate::stored).

use serde::{Deserialize, Serialize};

/// What the values of the pieces are. A piece has one unnamed value, or named columns, or first that and then those.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PieceKind {
    /// Paths of files.
    Files,
    /// Lines of text.
    Lines,
    /// Whole numbers.
    Numbers,
    /// Rows of a table with these columns.
    Rows(Vec<String>),
    /// Parts of a file, which commands read on standard input. The value names their lines.
    Chunks,
    /// Other pieces, each with these further columns.
    Grid(Box<Self>, Vec<String>),
    /// The results of the pieces of an earlier run.
    Earlier {
        /// What the values of those pieces are.
        values: Box<Self>,
        /// True if they have written to `{out}`, and printed nothing.
        has_only_files: bool,
    },
    /// The values of an earlier run with batches: each names the first piece of its batch, for people.
    Batches,
    /// Keys of objects in a bucket. A command gets the path of a copy.
    Objects,
}

impl PieceKind {
    /// Returns the kind before a grid was added.
    pub fn without_grid(&self) -> &Self {
        if let Self::Grid(base, _) = self {
            base
        } else {
            self
        }
    }

    /// Returns the names of the columns.
    pub fn list_columns(&self) -> Vec<&str> {
        let (mut columns, own) = match self {
            Self::Rows(columns) => (vec![], &columns[..]),
            Self::Grid(base, columns) => (base.list_columns(), &columns[..]),
            Self::Earlier { values, .. } => (values.list_columns(), &[][..]),
            Self::Files
            | Self::Lines
            | Self::Numbers
            | Self::Chunks
            | Self::Batches
            | Self::Objects => return vec![],
        };
        columns.extend(own.iter().map(String::as_str));
        columns
    }

    /// Returns true if an unnamed value comes before the columns.
    pub fn has_value(&self) -> bool {
        match self {
            Self::Rows(_) => false,
            Self::Grid(base, _) | Self::Earlier { values: base, .. } => base.has_value(),
            Self::Files
            | Self::Lines
            | Self::Numbers
            | Self::Chunks
            | Self::Batches
            | Self::Objects => true,
        }
    }

    /// Returns true if each piece stands for a batch of an earlier run, and so has no single value.
    pub(crate) fn follows_batches(&self) -> bool {
        match self {
            Self::Grid(base, _) | Self::Earlier { values: base, .. } => base.follows_batches(),
            other => *other == Self::Batches,
        }
    }

    /// Returns true if each piece has a [`PieceInput`](crate::PieceInput).
    pub fn has_input(&self) -> bool {
        matches!(
            self.without_grid(),
            Self::Chunks | Self::Earlier { .. } | Self::Objects
        )
    }

    /// Returns true if each piece has a standard input.
    pub fn has_standard_input(&self) -> bool {
        matches!(self.without_grid(), Self::Chunks | Self::Earlier { .. })
    }

    /// Returns true if the value at this position of a piece is a file of `--each`.
    pub fn is_file(&self, position: usize) -> bool {
        position == 0 && *self.without_grid() == Self::Files
    }

    /// Returns true if the value at this position may name a file that the piece reads.
    pub fn may_be_path(&self, position: usize) -> bool {
        match self {
            Self::Files | Self::Lines | Self::Rows(_) => true,
            Self::Numbers | Self::Chunks | Self::Earlier { .. } | Self::Batches | Self::Objects => {
                false
            }
            Self::Grid(base, _) => {
                base.may_be_path(position)
                    || position >= base.list_columns().len() + usize::from(base.has_value())
            }
        }
    }
}
