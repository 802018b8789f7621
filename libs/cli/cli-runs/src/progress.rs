//! Progress of a task: compares two states, and describes each change in one line.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use cli_base::ui::{Tone, Ui, escape_controls, format_count, pad_text};
use jiff::Timestamp;
use task_model::{
    Health, LogExcerpt, ObjectRef, ObjectStatus, Revision, State, TaskStatus,
    object::{STARTING, WAITING},
    status::{RevisionStatus, format_elapsed},
};
use unicode_width::UnicodeWidthStr as _;

use self::object_summary::ObjectSummary;
pub use self::{
    known_objects::{KnownObjects, find_known_objects, placeholder_id},
    object_summary::MANY_OBJECTS,
};

mod known_objects;
mod object_summary;
#[cfg(test)]
mod tests;

/// Events with which a revision begins: the second one for a deletion, the first one for all others.
const FIRST_EVENTS: [&str; 2] = ["task.submitted", "task.rollback_requested"];

/// Maximum length of the description of added defaults, in characters.
const MAX_ADDED_CHARACTERS: usize = 200;
/// Minimum width of the column with states and objects, which fits every state.
const MIN_SUBJECT_WIDTH: usize = 20;
/// Maximum width of that column. After a longer name, the description begins on a line of its own.
const MAX_SUBJECT_WIDTH: usize = 40;
/// Characters before that column, and the space after it.
const OTHER_WIDTH: usize = 11;

/// Event in the life of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProgressLine {
    /// Time since the command was accepted.
    pub after: String,
    /// State or object that the event is about.
    pub subject: String,
    /// Description.
    pub text: String,
    /// Color.
    pub tone: Tone,
}

impl ProgressLine {
    /// Formats the line for printing, with a column of this width for the subject.
    pub fn show(&self, width: usize, ui: &Ui) -> String {
        let subject = escape_controls(&self.subject);
        let text = escape_controls(&self.text);
        let gap = if subject.width() > width {
            format!("\n{:indent$}", "", indent = width + OTHER_WIDTH)
        } else {
            " ".to_owned()
        };
        let subject = ui.paint(self.tone, pad_text(&subject, width));
        format!("  {:<7} {subject}{gap}{text}", self.after)
            .trim_end()
            .to_owned()
    }
}

/// Remembers which changes of a revision have been reported.
#[derive(Debug)]
pub struct Progress {
    revision: Revision,
    known: Option<KnownObjects>,
    longest_name: usize,
    reported_state: Option<State>,
    reported_transitions: usize,
    objects: BTreeMap<ObjectRef, (Health, String)>,
    /// Objects whose last lines were reported.
    with_excerpt: BTreeSet<ObjectRef>,
    object_summary: ObjectSummary,
}

impl Progress {
    /// Creates the progress of a revision, with the objects that it applies or deletes, if they are known.
    pub fn new(revision: Revision, known: Option<KnownObjects>) -> Self {
        Self {
            revision,
            known,
            longest_name: known.map_or(0, |known| known.longest_name),
            reported_state: None,
            reported_transitions: 0,
            objects: BTreeMap::new(),
            with_excerpt: BTreeSet::new(),
            object_summary: ObjectSummary::default(),
        }
    }

    /// Returns the time after which to call [`Progress::take_lines`] again even if the status has not changed, if any.
    pub fn until_next(&self) -> Option<Duration> {
        self.object_summary.until_report(Instant::now())
    }

    /// Returns the width of the column with states and objects.
    pub fn subject_width(&self) -> usize {
        self.longest_name
            .clamp(MIN_SUBJECT_WIDTH, MAX_SUBJECT_WIDTH)
    }

    /// Returns the changes since the last call, in the order in which they happened.
    pub fn take_lines(&mut self, status: &TaskStatus) -> Vec<ProgressLine> {
        self.longest_name = self
            .longest_name
            .max(KnownObjects::of_status(&status.objects).longest_name);
        let Some(revision) = status.find_revision(self.revision) else {
            return vec![];
        };

        let start = revision
            .transitions
            .first()
            .map_or(status.created, |t| t.time);
        // The final state is reported last, because it counts the objects.
        let ended = has_ended(revision.state);

        // Facts arrive in any order: wait for the first one.
        if !ended
            && !revision
                .transitions
                .iter()
                .any(|t| FIRST_EVENTS.contains(&t.event.as_str()))
        {
            return vec![];
        }

        // While the revision is pending, and at the first report about it, the objects may still be those of the
        // earlier one. They are then remembered, but not reported. A wait is, because no other report may follow it.
        let is_waiting = status.objects.iter().any(|object| object.reason == WAITING);
        let earlier = revision.state == State::Pending
            || (self.reported_transitions == 0 && self.revision > 1 && !ended && !is_waiting);
        let mut lines = self.report_states(status, revision, start, ended);

        // During a deletion, the number in the status falls.
        let object_count = status
            .objects
            .len()
            .max(self.known.map_or(0, |known| known.count));
        if status.desired_revision == self.revision && object_count > MANY_OBJECTS {
            let after = format_elapsed(status.updated.duration_since(start));
            if earlier {
                self.object_summary.skip(&status.objects);
            } else {
                lines.extend(self.object_summary.report(
                    &status.objects,
                    &after,
                    revision.state,
                    Instant::now(),
                ));
            }
        } else if status.desired_revision == self.revision {
            let fresh: Vec<ProgressLine> = status
                .objects
                .iter()
                .filter_map(|o| self.report_object(o, status, start))
                .collect();
            if !earlier {
                lines.extend(fresh);
            }
        }

        if ended && self.reported_state != Some(revision.state) {
            lines.extend(
                revision
                    .transitions
                    .last()
                    .map(|t| self.report_state(status, revision, t.state, start, t.time)),
            );
        }
        lines
    }

    /// Returns the last lines of crashed containers, once per object, while the revision has not ended.
    pub fn take_excerpts<'s>(&mut self, status: &'s TaskStatus) -> Vec<&'s LogExcerpt> {
        let is_applying =
            status.desired_revision == self.revision && status.state == State::ApplyingInCluster;
        status
            .logs
            .iter()
            .filter(|excerpt| is_applying && self.with_excerpt.insert(excerpt.object.clone()))
            .collect()
    }

    fn report_states(
        &mut self,
        status: &TaskStatus,
        revision: &RevisionStatus,
        start: Timestamp,
        ended: bool,
    ) -> Vec<ProgressLine> {
        let end = revision
            .transitions
            .len()
            .saturating_sub(usize::from(ended));
        let fresh = revision
            .transitions
            .get(self.reported_transitions..end)
            .unwrap_or_default();

        let mut lines = Vec::new();
        for transition in fresh {
            if self.reported_state != Some(transition.state) {
                lines.push(self.report_state(
                    status,
                    revision,
                    transition.state,
                    start,
                    transition.time,
                ));
            }
        }

        self.reported_transitions = self.reported_transitions.max(end);
        lines
    }

    fn report_state(
        &mut self,
        status: &TaskStatus,
        of: &RevisionStatus,
        state: State,
        start: Timestamp,
        at: Timestamp,
    ) -> ProgressLine {
        self.reported_state = Some(state);
        let text = match state {
            State::Pending => self.describe_sent(of),
            State::ApplyingInCluster => shorten_added(&describe_added(&of.added)),
            State::Done => describe_healthy(&status.objects),
            State::Failed | State::Rejected | State::RollbackBlocked => {
                let reverted = if of.revision == status.desired_revision {
                    status.describe_automatic_revert()
                } else {
                    None
                };
                format_count(count_errors(of), "problem")
                    + &reverted.map(|text| format!("; {text}")).unwrap_or_default()
            }
            // All objects that the task had: the status may already lack deleted ones, and does not say which ones will
            // be kept.
            State::RollingBack => self.known.map_or(String::new(), |known| {
                format_count(known.count, "object") + " in the cluster"
            }),
            State::RolledBack => describe_kept(status),
            State::Superseded => of
                .superseded_by
                .map(|by| format!("by revision {by}"))
                .unwrap_or_default(),
        };

        let after = format_elapsed(at.duration_since(start));
        ProgressLine {
            after,
            subject: state.as_str().to_owned(),
            text,
            tone: state.into(),
        }
    }

    fn describe_sent(&self, revision: &RevisionStatus) -> String {
        let files = (revision.files > 0).then(|| format_count(revision.files as usize, "file"));
        let objects = self.known.map(|known| format_count(known.count, "object"));
        files
            .or_else(|| revision.describe_revert())
            .into_iter()
            .chain(objects)
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// Reports an object when its health or the reason for it changes.
    fn report_object(
        &mut self,
        object: &ObjectStatus,
        status: &TaskStatus,
        start: Timestamp,
    ) -> Option<ProgressLine> {
        // A start has several steps, each with its own message.
        let detail = if object.reason == STARTING {
            &object.message
        } else {
            &object.reason
        };
        let now = (object.health, detail.clone());
        let before = self.objects.insert(object.object.clone(), now.clone());

        // A kind that is healthy at once is reported only if it was not, for example while it waited for others.
        let passive = object.health == Health::Healthy
            && object.reason.is_empty()
            && !schema::kinds::Kind::of(&object.object.api_version, &object.object.kind)
                .is_active();
        // Expected progress is not reported, but a reason is, for example that an image cannot be pulled.
        let on_its_way = object.health == Health::Progressing
            && matches!(object.reason.as_str(), "" | "Running");
        if before.as_ref() == Some(&now) || on_its_way || (before.is_none() && passive) {
            return None;
        }

        let namespace = &object.object.namespace;
        let mut namespaces = status.objects.iter().map(|other| &other.object.namespace);
        let text = if namespace.is_empty()
            || namespaces.all(|other| other.is_empty() || other == namespace)
        {
            describe_object(object)
        } else {
            format!("in {namespace}: {}", describe_object(object))
        };

        // The times of Kubernetes have whole seconds; the time of the fact is more precise.
        let after = format_elapsed(status.updated.duration_since(start));
        Some(ProgressLine {
            after,
            subject: object.object.to_string(),
            text,
            tone: object.health.into(),
        })
    }
}

/// Returns true if a revision in this state needs no more waiting: it has ended, or its deletion is blocked.
pub fn has_ended(state: State) -> bool {
    state.is_final() || state == State::RollbackBlocked
}

fn describe_object(object: &ObjectStatus) -> String {
    match (
        object.reason.as_str(),
        object.message.as_str(),
        object.health,
    ) {
        ("", "", Health::Healthy) => "healthy".to_owned(),
        ("", "", Health::Progressing) => "progressing".to_owned(),
        ("", "", Health::Degraded) => "degraded".to_owned(),
        (reason, "", _) => reason.to_owned(),
        ("", message, _) | (_, message, Health::Healthy) => message.to_owned(),
        (reason, message, _) => format!("{reason}: {message}"),
    }
}

/// Describes added defaults, for example `automountServiceAccountToken: false in Deployment/web`.
pub fn describe_added(added: &[String]) -> String {
    added
        .iter()
        .map(|line| match line.rsplit_once(": ") {
            // The line of an added autoscaler names no objects.
            Some((what, objects)) if objects.contains('/') => format!("{what} in {objects}"),
            _ => line.clone(),
        })
        .collect::<Vec<_>>()
        .join("; ")
}

/// Shortens the description of added defaults, which names every object.
fn shorten_added(text: &str) -> String {
    match text.char_indices().nth(MAX_ADDED_CHARACTERS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

fn count_errors(revision: &RevisionStatus) -> usize {
    revision.problems.iter().filter(|p| p.is_error()).count()
}

/// Returns for example `6 of 6 objects healthy`.
pub fn describe_healthy(objects: &[ObjectStatus]) -> String {
    let healthy = objects
        .iter()
        .filter(|o| o.health == Health::Healthy)
        .count();
    format!(
        "{healthy} of {} healthy",
        format_count(objects.len(), "object")
    )
}

fn describe_kept(status: &TaskStatus) -> String {
    if status.kept.is_empty() {
        return "all objects deleted".to_owned();
    }
    let names = status
        .kept
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(", ");
    format!("all objects deleted except {names}")
}
