//! Limits the copies that a YAML parser makes for anchors, aliases and merge keys, so that its memory follows the size
//! of the text.

use std::collections::HashMap;

use serde_saphyr::granit_parser::{self, Event, Parser};

use crate::{Problem, tree::narrow};

#[cfg(test)]
mod tests;

/// Bytes that may be copied however small the text is. More than one Kubernetes object can hold.
const MIN_COPIED_BYTES: usize = 2 << 20;
/// Further bytes that may be copied per byte of text.
const COPIED_BYTES_PER_BYTE: usize = 4;
/// Bytes that each value counts besides its text.
const VALUE_BYTES: usize = 32;

/// Bytes that a parser may still copy.
#[derive(Debug)]
pub struct CopyBudget(usize);

impl Default for CopyBudget {
    fn default() -> Self {
        Self(MIN_COPIED_BYTES)
    }
}

impl CopyBudget {
    /// Raises the budget for a text that is about to be parsed.
    pub fn allow_for(&mut self, text: &str) {
        self.0 += COPIED_BYTES_PER_BYTE * text.len();
    }

    /// Pays for a copy of several values, whose texts have `text_bytes` together.
    ///
    /// # Errors
    /// A problem without a position, if the budget is too small.
    pub fn spend(&mut self, values: usize, text_bytes: usize) -> Result<(), Box<Problem>> {
        let Some(left) = self.0.checked_sub(values * VALUE_BYTES + text_bytes) else {
            let message = format!(
                "anchors, aliases and merge keys repeat more than {} MiB plus {COPIED_BYTES_PER_BYTE} times the size \
                 of the text; remove unused anchors, and write out repeated values",
                MIN_COPIED_BYTES >> 20
            );
            return Err(Problem::error("too_many_values", message).into());
        };
        self.0 = left;
        Ok(())
    }
}

/// Size of a value with everything in it.
#[derive(Clone, Copy, Default)]
struct Size {
    values: usize,
    text_bytes: usize,
    /// True if the value merges the next one when it is a key.
    is_merge_key: bool,
}

/// A list or map whose end has not been read.
struct OpenValue {
    anchor: usize,
    is_merged: bool,
    size: Size,
}

/// Counts the copies that `serde_saphyr` makes: one for each anchor, alias and merge key.
#[derive(Default)]
struct CopyCounter {
    budget: CopyBudget,
    anchors: HashMap<usize, Size>,
    open: Vec<OpenValue>,
    follows_merge_key: bool,
}

/// Checks a text before `serde_saphyr` parses it. Builds no values, and leaves syntax errors to that parser.
///
/// # Errors
/// A problem at the place where the copies exceed the [`CopyBudget`].
pub fn check_copies(text: &str) -> Result<(), Box<Problem>> {
    let mut counter = CopyCounter::default();
    counter.budget.allow_for(text);

    let mut options = granit_parser::Options::default();
    options.set_emit_comments(false);
    let parser = Parser::new_from_str_with_options(text.trim_start_matches('\u{feff}'), options);
    for (event, span) in parser.map_while(Result::ok) {
        if let Err(mut problem) = counter.count_event(&event) {
            problem.line = narrow(span.start.line());
            problem.column = narrow(span.start.col() + 1);
            return Err(problem);
        }
    }

    // After a syntax error, the parser has made copies for the values that it leaves open, too.
    while !counter.open.is_empty() {
        counter.count_event(&Event::mapping_end())?;
    }
    Ok(())
}

impl CopyCounter {
    fn count_event(&mut self, event: &Event<'_>) -> Result<(), Box<Problem>> {
        let is_merged = std::mem::take(&mut self.follows_merge_key);
        let tag = event.tag();
        let mut size = Size {
            values: 1,
            text_bytes: tag.map_or(0, |tag| tag.handle().len() + tag.suffix().len()),
            is_merge_key: false,
        };

        match event {
            Event::Scalar {
                value, anchor_id, ..
            } => {
                size.text_bytes += value.len();
                size.is_merge_key = value == "<<" || tag.is_some();
                self.end_value(size, *anchor_id, false)
            }
            Event::Alias { anchor_id, .. } => {
                let size = self.anchors.get(anchor_id).copied().unwrap_or(size);
                self.end_value(size, 0, true)
            }
            Event::SequenceStart { anchor_id, .. } | Event::MappingStart { anchor_id, .. } => {
                self.open.push(OpenValue {
                    anchor: *anchor_id,
                    is_merged,
                    size,
                });
                Ok(())
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => match self.open.pop() {
                Some(value) => self.end_value(value.size, value.anchor, value.is_merged),
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }

    /// Pays for the copies of a complete value. The anchor 0 means none.
    fn end_value(&mut self, size: Size, anchor: usize, is_copy: bool) -> Result<(), Box<Problem>> {
        if is_copy {
            self.budget.spend(size.values, size.text_bytes)?;
        }
        if anchor > 0 {
            self.budget.spend(size.values, size.text_bytes)?;
            self.anchors.insert(anchor, size);
        }

        if let Some(parent) = self.open.last_mut() {
            parent.size.values += size.values;
            parent.size.text_bytes += size.text_bytes;
        }
        self.follows_merge_key = size.is_merge_key;
        Ok(())
    }
}
