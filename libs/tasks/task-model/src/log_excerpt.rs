//! Last lines of containers that have crashed. They can contain secrets, so they are part of no fact and of no record
//! of a command.

use serde::{Deserialize, Serialize};

use crate::{
    Health, ObjectRef, ObjectStatus, Revision, State, TaskStatus,
    limits::{MAX_LOG_EXCERPT_BYTES, MAX_LOG_EXCERPTS},
    text::split_log_line,
};

#[cfg(test)]
mod tests;

/// Maximum number of lines of an excerpt.
const MAX_LINES: usize = 20;

/// Last lines of a container that has crashed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LogExcerpt {
    /// Object that the container belongs to.
    pub object: ObjectRef,
    /// Reason of that object when the lines were read.
    pub reason: String,
    /// Name of the pod.
    pub pod: String,
    /// Name of the container.
    pub container: String,
    /// Lines without colors and other control characters; at most 20 and 4 KiB.
    pub lines: Vec<String>,
}

/// Stored excerpts of a task.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LogExcerpts {
    /// Revision that was in force when the lines were read.
    pub revision: Revision,
    /// At most one per object, newest first.
    pub excerpts: Vec<LogExcerpt>,
}

impl LogExcerpt {
    /// Takes the end of a log. Returns `None` if it has no text.
    pub fn from_log(
        status: &ObjectStatus,
        pod: String,
        container: String,
        log: &str,
    ) -> Option<Self> {
        let newest_first = log
            .trim_end()
            .lines()
            .rev()
            .flat_map(|line| split_log_line(line).into_iter().rev());

        let mut lines = vec![];
        let mut room = MAX_LOG_EXCERPT_BYTES;
        for line in newest_first.take(MAX_LINES) {
            if line.len() >= room {
                // The line that names the error is often the last one, and long.
                if lines.is_empty()
                    && let Some((start, _)) =
                        line.char_indices().find(|(at, _)| line.len() - at < room)
                {
                    lines.push(line[start..].to_owned());
                }
                break;
            }
            room -= line.len() + 1;
            lines.push(line);
        }
        lines.reverse();

        let object = status.object.clone();
        let reason = status.reason.clone();
        (!lines.is_empty()).then_some(Self {
            object,
            reason,
            pod,
            container,
            lines,
        })
    }
}

impl LogExcerpts {
    /// Adds newer excerpts. Drops those of other revisions.
    pub fn add(&mut self, revision: Revision, mut newer: Vec<LogExcerpt>) {
        let mut older = if revision == self.revision {
            std::mem::take(&mut self.excerpts)
        } else {
            vec![]
        };
        older.retain(|old| newer.iter().all(|new| new.object != old.object));
        newer.append(&mut older);
        newer.truncate(MAX_LOG_EXCERPTS);
        *self = Self {
            revision,
            excerpts: newer,
        };
    }

    /// Returns the excerpts that explain a status: those of a failed revision, or of objects that are still unhealthy
    /// for the same reason.
    pub fn select(self, status: &TaskStatus) -> Vec<LogExcerpt> {
        let problems = status
            .revisions
            .first()
            .map_or(&[][..], |revision| &revision.problems);
        let mut excerpts = if self.revision == status.desired_revision {
            self.excerpts
        } else {
            vec![]
        };

        excerpts.retain(|excerpt| {
            let has_failed = status.state == State::Failed
                && problems
                    .iter()
                    .any(|p| p.is_error() && p.object == excerpt.object.to_string());
            // The reason of a Job changes with each attempt, and its message names the last one that has failed.
            let is_unhealthy = status.objects.iter().any(|now| {
                now.health != Health::Healthy
                    && now.object == excerpt.object
                    && (now.reason == excerpt.reason || now.object.kind == "Job")
            });
            has_failed || is_unhealthy
        });
        excerpts
    }
}

impl TaskStatus {
    /// Returns false if no excerpt can explain this status, so that the stored ones need not be read.
    pub fn may_have_logs(&self) -> bool {
        match self.state {
            State::Failed => true,
            State::ApplyingInCluster | State::Done => self.objects.iter().any(|object| {
                // Objects without a reason are on their way, and so is a Job that has only run.
                let is_plain = matches!(object.reason.as_str(), "" | "Waiting")
                    || !object.message.contains(": ");
                object.health != Health::Healthy && !is_plain
            }),
            _ => false,
        }
    }
}
