//! Typed reader of YAML files. Collects all problems with line, column and path, so that a person can correct a file in
//! one go.
//!
//! [`decode()`] turns bytes into text, [`parse`] turns text into a tree, and a [`Reader`] reads typed values from the
//! tree. Checks that concern only one kind of file belong to the crate that defines it.
//!
//! [`csv`] reads the tables of ballots and of pieces. [`Problem`], [`text`] and [`amounts`] serve every other input too.

pub mod amounts;
mod copies;
pub mod csv;
mod decode;
pub mod duration;
pub mod encoding;
mod invisible;
pub mod problem;
mod reader;
mod suggestion;
#[cfg(test)]
mod tests;
pub mod text;
pub mod time_zone;
mod tree;
pub mod version;

pub use copies::{CopyBudget, check_copies};
pub use decode::decode;
pub use invisible::{StrayCharacter, find_invisible_cause, find_stray_character};
pub use problem::{Problem, Severity};
pub use reader::{Reader, YamlMap, YamlValue};
pub use suggestion::{find_nearest, format_suggestion};
pub use tree::{Node, Root, parse, parse_documents};
