//! Recognizes placeholders. Other braces are text.

use std::ffi::OsStr;

use document::{csv::normalize_name, find_nearest};

use super::word::Quoting;
use crate::{Error, Piece, PieceKind, RawText, Result};

/// Placeholders of every piece, by the text between their braces.
const OF_PIECES: [(&str, Placeholder); 9] = [
    ("", Placeholder::Value),
    ("name", Placeholder::Name),
    ("stem", Placeholder::Stem),
    ("index", Placeholder::Index),
    ("out", Placeholder::Out),
    (".", Placeholder::Parallel(PathPart::WithoutExtension)),
    ("/", Placeholder::Parallel(PathPart::Base)),
    ("//", Placeholder::Parallel(PathPart::Folder)),
    ("/.", Placeholder::Parallel(PathPart::BaseWithoutExtension)),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Placeholder {
    Value,
    Name,
    Stem,
    Index,
    Parallel(PathPart),
    Column(usize),
    Out,
    Results,
    /// `{}` with `--from`: the folder with the files of the earlier piece.
    Inputs,
}

/// Part of a value that a placeholder of GNU parallel selects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PathPart {
    WithoutExtension,
    Base,
    Folder,
    BaseWithoutExtension,
}

impl PathPart {
    fn select(self, value: &[u8]) -> &[u8] {
        let base = value
            .iter()
            .rposition(|byte| *byte == b'/')
            .map_or(0, |slash| slash + 1);
        let end = value[base..]
            .iter()
            .rposition(|byte| *byte == b'.')
            .map_or(value.len(), |dot| base + dot);
        match self {
            Self::WithoutExtension => &value[..end],
            Self::Base => &value[base..],
            Self::BaseWithoutExtension => &value[base..end],
            Self::Folder => select_folder(value),
        }
    }
}

/// Returns what `dirname` prints.
fn select_folder(path: &[u8]) -> &[u8] {
    let trim_slashes = |end: usize| {
        path[..end]
            .iter()
            .rposition(|byte| *byte != b'/')
            .map_or(0, |last| last + 1)
    };
    let name = path[..trim_slashes(path.len())]
        .iter()
        .rposition(|byte| *byte == b'/');
    match name.map_or(0, trim_slashes) {
        0 if path.starts_with(b"/") => b"/",
        0 => b".",
        end => &path[..end],
    }
}

impl Placeholder {
    /// Returns true unless it is a folder.
    pub fn is_of_piece(self) -> bool {
        !matches!(self, Self::Out | Self::Results | Self::Inputs)
    }

    /// Returns true if each piece of a batch has its own text for it.
    pub fn varies(self) -> bool {
        self.is_of_piece() || self == Self::Inputs
    }

    /// Returns the position of the value of a piece that it is made from.
    pub fn source_position(self) -> usize {
        if let Self::Column(at) = self { at } else { 0 }
    }

    /// Returns the value of a piece that it is made from.
    pub fn select_source(self, piece: &Piece) -> &RawText {
        piece
            .0
            .get(self.source_position())
            .unwrap_or(Piece::NONE.value())
    }

    /// Returns its text for a piece. That of a folder is empty.
    pub fn select_value(self, index: u32, piece: &Piece) -> Vec<u8> {
        let source = self.select_source(piece);
        let or_whole =
            |part: Option<&OsStr>| part.map_or(&source.0[..], OsStr::as_encoded_bytes).to_vec();
        match self {
            Self::Out | Self::Results | Self::Inputs => vec![],
            Self::Index => index.to_string().into_bytes(),
            Self::Value | Self::Column(_) => source.0.clone(),
            Self::Name => or_whole(source.as_path().file_name()),
            Self::Stem => or_whole(source.as_path().file_stem()),
            Self::Parallel(part) => part.select(&source.0).to_vec(),
        }
    }
}

/// A placeholder at its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Slot {
    pub placeholder: Placeholder,
    /// True if the value begins an argument, where a dash would make it an option.
    pub begins_word: bool,
    pub quoting: Quoting,
    /// True if the shell computes with the value. Some shells run the code in any other value.
    pub is_number: bool,
    /// True if it is part of a path below `{out}`.
    pub is_below_out: bool,
}

impl Slot {
    pub fn new(placeholder: Placeholder, begins_word: bool, quoting: Quoting) -> Self {
        Self {
            placeholder,
            begins_word,
            quoting,
            is_number: quoting == Quoting::Arithmetic,
            is_below_out: false,
        }
    }

    /// Returns the text for a shell that expands to exactly the value of a variable.
    pub fn refer_to(self, name: &str, value: &RawText) -> Result<String, String> {
        let digits = value.0.strip_prefix(b"-").unwrap_or(&value.0);
        if self.is_number && (digits.is_empty() || !digits.iter().all(u8::is_ascii_digit)) {
            return Err(format!(
                "`{value}` is not a whole number, which the shell's arithmetic needs"
            ));
        }
        Ok(match self.quoting {
            Quoting::None => format!("\"${{{name}}}\""),
            Quoting::Single => format!("'\"${{{name}}}\"'"),
            Quoting::Escaped => format!("'\"${{{name}}}\"$'"),
            Quoting::Double | Quoting::Arithmetic => format!("${{{name}}}"),
        })
    }

    /// Returns the text for a shell that ends one argument here, and begins the next.
    pub fn separator(self) -> &'static str {
        match self.quoting {
            Quoting::None | Quoting::Arithmetic => " ",
            Quoting::Single => "' '",
            Quoting::Escaped => "' $'",
            Quoting::Double => "\" \"",
        }
    }

    /// Returns the value as a person would type it here.
    pub fn insert_value(self, value: &RawText) -> String {
        let quoted = value.quote();
        match self.quoting {
            Quoting::Single if quoted.contains('\'') => format!("'{quoted}'"),
            Quoting::Escaped if quoted.contains('\'') => format!("'{quoted}$'"),
            Quoting::Double if quoted.contains('\'') => format!("\"{quoted}\""),
            _ => quoted,
        }
    }
}

/// The placeholders that a command may have.
#[derive(Debug, Clone, Copy)]
pub(super) enum Vocabulary<'k> {
    Pieces(&'k PieceKind),
    /// A piece that is a whole command, or a command that starts once for many pieces.
    Listed,
    Join,
    Split,
}

/// Meaning of the braces at the beginning of a text.
pub(super) enum Braces<'t> {
    Placeholder(Placeholder),
    /// `{{name}}`, which stands for this text.
    Escaped(&'t [u8]),
}

impl Vocabulary<'_> {
    /// Returns the placeholders that are appended to a command that has these.
    pub fn list_appended(&self, slots: &[Slot]) -> Vec<Placeholder> {
        let Self::Pieces(kind) = self else {
            return vec![];
        };

        let mut used = slots
            .iter()
            .map(|slot| slot.placeholder)
            .filter(|placeholder| placeholder.varies());
        match (kind.without_grid(), used.clone().next()) {
            (PieceKind::Chunks, _) => vec![],
            (PieceKind::Earlier { has_only_files, .. }, _) => {
                let is_missing =
                    *has_only_files && !used.any(|placeholder| placeholder == Placeholder::Inputs);
                is_missing
                    .then_some(Placeholder::Inputs)
                    .into_iter()
                    .collect()
            }
            (_, None) => (0..kind.list_columns().len() + usize::from(kind.has_value()))
                .map(Placeholder::Column)
                .collect(),
            // The values of a grid do not replace that of the other source.
            _ if kind.has_value() && used.all(|placeholder| placeholder.source_position() > 0) => {
                vec![Placeholder::Value]
            }
            _ => vec![],
        }
    }

    /// Returns the meaning and the length of the braces at a position; `None` if the byte there is text.
    pub fn read_braces<'t>(
        &self,
        text: &'t [u8],
        at: usize,
    ) -> Result<Option<(Braces<'t>, usize)>> {
        let rest = &text[at..];
        // `{{.}}` belongs to a template of Go.
        let is_of_parallel = |name: &str| matches!(name, "." | "/" | "//" | "/.");
        if read_name(rest).is_some_and(|name| {
            is_of_parallel(name)
                && text[..at].ends_with(b"{")
                && rest.get(name.len() + 2) == Some(&b'}')
        }) {
            return Ok(None);
        }

        if let Some(name) = rest
            .strip_prefix(b"{")
            .and_then(read_name)
            .filter(|name| !is_of_parallel(name))
            && rest.get(name.len() + 3) == Some(&b'}')
            && !matches!(self.find(name), Ok(None))
        {
            return Ok(Some((
                Braces::Escaped(&rest[1..name.len() + 3]),
                name.len() + 4,
            )));
        }

        // `${name}` is a variable of a shell, or of a template.
        let Some(name) =
            read_name(rest).filter(|name| name.is_empty() || !text[..at].ends_with(b"$"))
        else {
            return Ok(None);
        };
        Ok(self
            .find(name)?
            .map(|placeholder| (Braces::Placeholder(placeholder), name.len() + 2)))
    }

    fn find(&self, name: &str) -> Result<Option<Placeholder>> {
        let known = OF_PIECES
            .into_iter()
            .find(|(known, _)| *known == name)
            .map(|(_, placeholder)| placeholder);

        match self {
            Self::Split => Ok(None),
            Self::Join if name == "results" => Ok(Some(Placeholder::Results)),
            Self::Join | Self::Listed => Ok(known.filter(|known| *known == Placeholder::Out)),
            Self::Pieces(kind) => match (kind.without_grid(), known) {
                (PieceKind::Earlier { .. }, Some(Placeholder::Value)) => {
                    Ok(Some(Placeholder::Inputs))
                }
                (_, Some(Placeholder::Name | Placeholder::Stem | Placeholder::Parallel(_)))
                    if kind.follows_batches() =>
                {
                    let message = format!(
                        "{{{name}}} has no single value, because the earlier run has batches"
                    );
                    Err(Error::invalid(
                        message,
                        "the folder {} has the files of a whole batch; for names of your own, use {index}",
                    ))
                }
                (PieceKind::Rows(none), _) if none.is_empty() && kind.list_columns().is_empty() => {
                    Ok(
                        known
                            .filter(|known| matches!(known, Placeholder::Index | Placeholder::Out)),
                    )
                }
                (PieceKind::Chunks, Some(known))
                    if !matches!(known, Placeholder::Index | Placeholder::Out) =>
                {
                    Ok(find_column(kind, name, None).ok().flatten())
                }
                _ if kind.list_columns().is_empty() => Ok(known),
                _ => find_column(kind, name, known),
            },
        }
    }
}

/// Finds a placeholder of a table. A column comes before `known`, the placeholder of that name that all pieces have.
fn find_column(
    kind: &PieceKind,
    name: &str,
    known: Option<Placeholder>,
) -> Result<Option<Placeholder>> {
    let columns = kind.list_columns();
    let wanted = normalize_name(name);
    let is_padded = name.trim() != name;

    if let Some(at) = columns
        .iter()
        .position(|column| !is_padded && normalize_name(column) == wanted)
    {
        return Ok(Some(Placeholder::Column(
            at + usize::from(kind.has_value()),
        )));
    }

    let list = || {
        columns
            .iter()
            .map(|column| format!("{{{}}}", RawText::from(*column)))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let shown = RawText::from(name);

    match known {
        Some(
            Placeholder::Value | Placeholder::Name | Placeholder::Stem | Placeholder::Parallel(_),
        ) if columns.len() > 1 && !kind.has_value() => {
            let message = format!("{{{shown}}} does not say which column of the table it means");
            return Err(Error::invalid(
                message,
                format!("use {}; for the text itself, write {{{{{shown}}}}}", list()),
            ));
        }
        Some(_) => return Ok(known),
        None => {}
    }

    let nearest = find_nearest(name, columns.iter().copied());
    let is_plain = |c: char| c.is_alphanumeric() || "_-".contains(c);
    let is_word =
        name.starts_with(|c: char| c.is_alphabetic() || c == '_') && name.chars().all(is_plain);
    let is_word = is_word || (nearest.is_some() && name.chars().all(|c| is_plain(c) || c == '.'));
    // `{print $1}` and `{1,3}` are no misspelled columns.
    if !is_word && nearest.is_none_or(|nearest| nearest.chars().all(is_plain)) {
        return Ok(None);
    }

    let guess = nearest
        .map(|nearest| format!("; did you mean {{{}}}?", RawText::from(nearest)))
        .unwrap_or_default();
    Err(Error::invalid(
        format!("the table has no column `{shown}`{guess}"),
        format!(
            "its columns are {}; for the text {{{shown}}} itself, write {{{{{shown}}}}}",
            list()
        ),
    ))
}

/// Returns the text between the braces at the beginning.
fn read_name(text: &[u8]) -> Option<&str> {
    let inner = text.strip_prefix(b"{")?;
    let end = inner
        .iter()
        .position(|byte| b"{}".contains(byte))
        .filter(|end| inner[*end] == b'}')?;
    std::str::from_utf8(&inner[..end]).ok()
}
