//! Collects problems with their location.

use task_model::{Problem, limits};

use crate::{field::Field, node::Position, redaction_mark::REDACTED};

/// Number of problems listed per run. Further ones are only counted.
const MAX_LISTED_PROBLEMS: usize = 1_000;

/// Problems found so far, and the file and object that are being checked.
#[derive(Debug, Default)]
pub struct Report {
    problems: Vec<Problem>,
    unlisted: usize,
    error_count: usize,
    file: String,
    object: String,
    /// True if the object is a Secret, whose values must not appear in messages.
    secret: bool,
}

impl Report {
    /// Sets the file that the next problems belong to, without an object.
    pub fn enter_file(&mut self, file: &str) {
        file.clone_into(&mut self.file);
        self.leave_object();
    }

    /// Sets the object that the next problems belong to.
    pub fn enter_object(&mut self, kind: &str, name: &str) {
        self.secret = kind == "Secret";
        self.object = if name.is_empty() {
            kind.to_owned()
        } else {
            format!("{kind}/{name}")
        };
        truncate(&mut self.object);
    }

    /// Keeps the values of the current object out of messages, as those of a Secret.
    pub fn hide_values(&mut self) {
        self.secret = true;
    }

    /// Clears the object, so that the next problems belong to the file only.
    pub fn leave_object(&mut self) {
        self.object.clear();
        self.secret = false;
    }

    /// Quotes a value for a message, shortened if necessary. Values of a Secret are replaced.
    pub fn quote(&self, text: &str) -> String {
        if self.secret {
            return REDACTED.to_owned();
        }
        let short = text
            .chars()
            .take(80)
            .map(|c| if c.is_control() { ' ' } else { c })
            .collect::<String>();
        if short.len() < text.len() {
            format!("`{short}…`")
        } else {
            format!("`{short}`")
        }
    }

    /// Adds an error about a field.
    pub fn error(&mut self, field: &Field<'_>, code: &str, message: impl Into<String>) {
        self.push(field.at(), Problem::error(code, message).at(field.path()));
    }

    /// Adds a warning about a field.
    pub fn warn(&mut self, field: &Field<'_>, code: &str, message: impl Into<String>) {
        self.push(field.at(), Problem::warning(code, message).at(field.path()));
    }

    /// Adds a problem at a position in the current file.
    pub fn push(&mut self, at: Position, mut problem: Problem) {
        // Two checks may report the same mistake, but soon after each other, so comparing the last 20 is enough.
        let is_repeated = self.problems.iter().rev().take(20).any(|p| {
            (p.line, p.column) == (at.line, at.column)
                && p.field == problem.field
                && p.code == problem.code
                && p.file == self.file
                && p.object == self.object
        });
        if is_repeated {
            return;
        }

        if problem.is_error() {
            self.error_count += 1;
        }
        if self.problems.len() >= MAX_LISTED_PROBLEMS {
            self.unlisted += 1;
            return;
        }

        problem.file.clone_from(&self.file);
        problem.object.clone_from(&self.object);
        (problem.line, problem.column) = (at.line, at.column);
        truncate(&mut problem.message);
        truncate(&mut problem.field);
        self.problems.push(problem);
    }

    /// Returns the number of errors so far, including unlisted ones.
    pub fn error_count(&self) -> usize {
        self.error_count
    }

    /// Returns the problems in the order found. If some are unlisted, the last problem gives their number.
    pub fn finish(mut self) -> Vec<Problem> {
        if self.unlisted > 0 {
            let message = format!(
                "{} more problems are not listed; fix the listed ones and check again",
                self.unlisted
            );
            self.problems.push(if self.error_count > 0 {
                Problem::error("more_problems", message)
            } else {
                Problem::warning("more_problems", message)
            });
        }
        self.problems
    }
}

/// Also frees the rest, because a thousand problems may each repeat a long key.
fn truncate(text: &mut String) {
    if text.len() > limits::MAX_PROBLEM_MESSAGE_BYTES {
        *text = document::text::shorten_to_bytes(text, limits::MAX_PROBLEM_MESSAGE_BYTES);
    }
}
