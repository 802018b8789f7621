//! Lists the pieces of a run: files, objects, lines, rows, chunks or earlier results.

mod chunks;
mod earlier;
mod files;
mod groups;
pub(crate) mod heading;
mod lines;
mod objects;
mod own_outputs;
mod rows;
#[cfg(test)]
mod tests;

pub use chunks::list_chunks;
pub use earlier::list_earlier;
pub use files::{FileSearch, FoundFiles, RemovedFiles};
pub use lines::{list_lines, visit_lines};
pub use objects::{MAX_OBJECTS, ObjectLister};
pub use own_outputs::OwnOutputs;
pub use rows::list_rows;
