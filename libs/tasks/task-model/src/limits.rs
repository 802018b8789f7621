//! Limits on submitted tasks. They are part of the public interface and documented in `docs/tasks/states.md`.

#[cfg(test)]
mod tests;

pub use document::problem::{MAX_PROBLEM_MESSAGE_BYTES, MAX_REPORTED_PROBLEMS};

/// Size of a request body: more than twice the 5.9 MB of Kyverno's chart, the largest public one that was measured.
pub const MAX_BODY_BYTES: usize = 12 << 20;
/// Files per task.
pub const MAX_FILES: usize = 300;
/// Length of a file name.
pub const MAX_FILE_NAME_BYTES: usize = 255;
/// YAML documents per task.
pub const MAX_DOCUMENTS: usize = 1_000;
/// Objects per task. Each check lists all of them, and each fact names all of them.
pub const MAX_OBJECTS: usize = 500;
/// Nesting depth of a YAML document. The deepest Kubernetes schemas need about 30.
pub const MAX_YAML_DEPTH: usize = 100;
/// YAML aliases per file. [`MAX_YAML_NODES`] limits their expansion.
pub const MAX_YAML_ALIASES: usize = 1_000;
/// YAML nodes per task after aliases are expanded.
pub const MAX_YAML_NODES: usize = 500_000;
/// Length of an `Idempotency-Key`.
pub const MAX_IDEMPOTENCY_KEY_BYTES: usize = 255;
/// Lifetime of a task, in seconds: a leap year.
pub const MAX_LIFETIME_SECONDS: u32 = 366 * 24 * 3_600;
/// Time between two checks of a followed repository, in seconds. A follower keeps others from its task until it is
/// overdue.
pub const MAX_FOLLOW_PAUSE_SECONDS: u32 = 24 * 3_600;
/// Size of the last lines of a crashed container in a status.
pub const MAX_LOG_EXCERPT_BYTES: usize = 4 << 10;
/// Crashed containers whose last lines a status contains.
pub const MAX_LOG_EXCERPTS: usize = 10;
