//! Puts the values of a piece, or of the pieces of a batch, into a command.

use std::{ffi::OsString, os::unix::ffi::OsStringExt as _, path::Path};

use super::{
    CommandLine, Folders, Invocation, Template, bash, out_paths,
    placeholder::{Placeholder, Slot},
    shell::Token,
};
use crate::{ListedPiece, RawText};

/// Beginning of the names of the variables through which a shell gets values.
const VARIABLE_PREFIX: &str = "MAREA_VALUE_";
/// Bytes that the system needs for an argument besides its text.
const ARGUMENT_BYTES: usize = 9;
/// The same for a value for a shell: the name of its variable, there and in the text.
const VARIABLE_BYTES: usize = 56;
/// Assumed length of a folder of Marea. The real one differs between this computer and a cluster.
const FOLDER_BYTES: usize = 128;

/// Text of each placeholder for one piece.
type SlotValues = Vec<RawText>;

impl Template {
    /// Returns the command of one or more pieces. The error says why they cannot run.
    pub fn fill(&self, pieces: &[ListedPiece], folders: Folders<'_>) -> Result<Invocation, String> {
        let values: Vec<SlotValues> = pieces
            .iter()
            .map(|listed| self.fill_slots(listed, folders))
            .collect();
        let mut invocation = Invocation::default();
        for (listed, values) in pieces.iter().zip(&values) {
            invocation
                .folders
                .extend(self.out_paths.list_folders(values)?);
            if self.parsed.arithmetic.is_some()
                && self
                    .parsed
                    .slots
                    .iter()
                    .any(|slot| slot.placeholder.is_of_piece())
            {
                bash::refuse_code_in_values(&listed.piece)?;
            }
        }

        let words = if self.is_shell {
            let text = self.fill_text(&values, |slot, number, position, value| {
                let suffix = if position == 0 {
                    String::new()
                } else {
                    format!("_{position}")
                };
                let name = format!("{VARIABLE_PREFIX}{number}{suffix}");
                let reference = slot.refer_to(&name, value)?;
                invocation
                    .variables
                    .push((name, OsString::from_vec(value.0.clone())));
                Ok(reference.into_bytes())
            })?;
            self.list_shell_words()
                .iter()
                .map(|word| RawText::from(*word))
                .chain([text])
                .collect()
        } else {
            self.fill_words(&values)
        };

        invocation.words = words
            .into_iter()
            .map(|word| OsString::from_vec(word.0))
            .collect();
        Ok(invocation)
    }

    /// Returns the command of one or more pieces as a person would type it. The folders of Marea stay placeholders.
    pub fn show(&self, pieces: &[ListedPiece]) -> String {
        let folders = Folders {
            out: Path::new("{out}"),
            results: Path::new("{results}"),
        };

        let values = pieces.iter().map(|listed| {
            self.parsed
                .slots
                .iter()
                .map(|slot| match slot.placeholder {
                    Placeholder::Inputs => "{}".into(),
                    _ => self.fill_slot(*slot, listed, folders),
                })
                .collect()
        });
        let values: Vec<SlotValues> = values.collect();

        if !self.is_shell {
            return CommandLine::Words(self.fill_words(&values)).to_string();
        }

        let text = self.fill_text(&values, |slot, _, _, value| {
            Ok(if slot.placeholder.is_of_piece() {
                slot.insert_value(value).into_bytes()
            } else {
                value.0.clone()
            })
        });
        text.unwrap_or_default().to_string()
    }

    /// Returns the files below `{out}` that the command of a piece names, as in `{out}/a.png`.
    pub fn list_out_files(&self, listed: &ListedPiece) -> Vec<RawText> {
        let folders = Folders {
            out: Path::new("{out}"),
            results: Path::new(""),
        };
        if self.out_paths.has_files() {
            self.out_paths.list_files(&self.fill_slots(listed, folders))
        } else {
            vec![]
        }
    }

    /// Returns the number of bytes that a piece adds to the command of a batch.
    pub fn measure_arguments(&self, listed: &ListedPiece) -> usize {
        self.words
            .iter()
            .filter(|tokens| self.varies(tokens))
            .flatten()
            .map(|token| self.measure_token(token, listed))
            .sum()
    }

    fn measure_token(&self, token: &Token, listed: &ListedPiece) -> usize {
        match token {
            Token::Text(text) if !self.is_shell => text.len(),
            Token::Text(_) => 0,
            Token::Slot(number) => {
                let placeholder = self.parsed.slots[*number].placeholder;
                let value = if placeholder.is_of_piece() {
                    placeholder.select_value(listed.index, &listed.piece).len()
                } else {
                    FOLDER_BYTES
                };
                value
                    + if self.is_shell {
                        VARIABLE_BYTES
                    } else {
                        ARGUMENT_BYTES
                    }
            }
        }
    }

    fn varies(&self, tokens: &[Token]) -> bool {
        tokens.iter().any(
            |token| matches!(token, Token::Slot(at) if self.parsed.slots[*at].placeholder.varies()),
        )
    }

    /// Returns the program and its arguments. A word with a placeholder of the piece is repeated for each piece.
    fn fill_words(&self, values: &[SlotValues]) -> Vec<RawText> {
        let mut words = vec![];
        for tokens in &self.words {
            if matches!(&tokens[..], [Token::Slot(number)] if self.shell_names.contains(number)) {
                words.push("_".into());
            }
            for values in values
                .iter()
                .take(if self.varies(tokens) { usize::MAX } else { 1 })
            {
                let parts = tokens.iter().flat_map(|token| match token {
                    Token::Text(text) => text,
                    Token::Slot(number) => &values[*number].0,
                });
                words.push(RawText(parts.copied().collect()));
            }
        }
        words
    }

    /// Returns the text for a shell. `insert` gets a placeholder, its number, the position in the batch and the value.
    fn fill_text(
        &self,
        values: &[SlotValues],
        mut insert: impl FnMut(Slot, usize, usize, &RawText) -> Result<Vec<u8>, String>,
    ) -> Result<RawText, String> {
        let mut text = vec![];
        for token in self.words.iter().flatten() {
            let number = match token {
                Token::Text(part) => {
                    text.extend_from_slice(part);
                    continue;
                }
                Token::Slot(number) => *number,
            };

            let slot = self.parsed.slots[number];
            if self.shell_names.contains(&number) {
                text.extend(["_", slot.separator()].concat().bytes());
            }

            for (position, values) in values
                .iter()
                .enumerate()
                .take(if slot.placeholder.varies() {
                    usize::MAX
                } else {
                    1
                })
            {
                text.extend(if position > 0 { slot.separator() } else { "" }.bytes());
                text.extend(insert(slot, number, position, &values[number])?);
            }
        }
        Ok(RawText(text))
    }

    fn fill_slots(&self, listed: &ListedPiece, folders: Folders<'_>) -> SlotValues {
        self.parsed
            .slots
            .iter()
            .map(|slot| self.fill_slot(*slot, listed, folders))
            .collect()
    }

    fn fill_slot(&self, slot: Slot, listed: &ListedPiece, folders: Folders<'_>) -> RawText {
        let value = match slot.placeholder {
            Placeholder::Out => return folders.out.into(),
            Placeholder::Results => return folders.results.into(),
            Placeholder::Inputs => return folders.locate_inputs(listed).as_path().into(),
            placeholder => placeholder.select_value(listed.index, &listed.piece),
        };
        // Other values may be meant as options, or be negative numbers.
        if slot.is_below_out {
            RawText(out_paths::remove_parent_steps(&value))
        } else if slot.begins_word && value.starts_with(b"-") && self.is_path(slot, listed) {
            RawText([b"./", &value[..]].concat())
        } else {
            RawText(value)
        }
    }

    fn is_path(&self, slot: Slot, listed: &ListedPiece) -> bool {
        let position = slot.placeholder.source_position();
        self.kind.is_file(position)
            || (self.kind.may_be_path(position)
                && slot
                    .placeholder
                    .select_source(&listed.piece)
                    .as_path()
                    .symlink_metadata()
                    .is_ok())
    }
}

impl Folders<'_> {
    /// Returns the folder with the files of the earlier piece that a piece continues.
    pub fn locate_inputs(&self, listed: &ListedPiece) -> std::path::PathBuf {
        self.results.join(listed.index.to_string())
    }
}
