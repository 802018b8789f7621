//! Progress of a task with many objects: a report every few seconds, grouped by kind and reason, with problems first.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use cli_base::ui::{Tone, format_count};
use task_model::{Health, ObjectRef, ObjectStatus, State, object::group_unhealthy};

use super::{ProgressLine, describe_object, has_ended};

/// Number of objects above which reports are grouped.
pub const MANY_OBJECTS: usize = 30;
/// Minimum time between two reports. Hundreds of objects change many times per second.
const INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of groups in a report.
const MAX_GROUPS: usize = 5;

/// Last report about a task with many objects.
#[derive(Debug, Default)]
pub struct ObjectSummary {
    reported: BTreeMap<ObjectRef, (Health, String)>,
    reported_at: Option<Instant>,
    /// Number of healthy objects in the report, and the description of the others.
    summary: (usize, String),
    /// True if an object has changed since the report.
    changed: bool,
}

impl ObjectSummary {
    /// Returns the time until the next report, or `None` if nothing has changed since the last one.
    pub fn until_report(&self, now: Instant) -> Option<Duration> {
        if !self.changed {
            return None;
        }
        let reported_at = self.reported_at?;
        Some((reported_at + INTERVAL).saturating_duration_since(now))
    }

    /// Remembers the objects' health without a report.
    pub fn skip(&mut self, objects: &[ObjectStatus]) {
        self.reported = objects
            .iter()
            .map(|o| (o.object.clone(), object_state(o)))
            .collect();
    }

    /// Returns the lines of a report, or none if nothing has changed or the last report was less than the minimum time
    /// ago. If the `state` of the revision is its last one, reports at once and leaves the count of healthy objects to
    /// the final line.
    pub fn report(
        &mut self,
        objects: &[ObjectStatus],
        after: &str,
        state: State,
        now: Instant,
    ) -> Vec<ProgressLine> {
        let ended = has_ended(state);
        let fresh = objects
            .iter()
            .filter(|o| self.reported.get(&o.object) != Some(&object_state(o)));
        let fresh = fresh.collect::<Vec<_>>();
        // Deleted objects disappear from the status. It is also empty if the cluster refuses requests.
        let are_fewer = state.is_deletion() && (1..self.reported.len()).contains(&objects.len());
        self.changed = !fresh.is_empty() || are_fewer;

        let early = self.reported_at.is_some_and(|at| now < at + INTERVAL);
        if !self.changed || (early && !ended) {
            return vec![];
        }

        let line = |subject: String, text, tone| ProgressLine {
            after: after.to_owned(),
            subject,
            text,
            tone,
        };
        let healthy = objects
            .iter()
            .filter(|o| o.health == Health::Healthy)
            .count();

        let mut lines = Vec::new();
        let (subject, text) = if state.is_deletion() {
            (
                format_count(objects.len(), "object"),
                format!("left: {}", count_kinds(objects)),
            )
        } else {
            (
                format!("{healthy} of {}", format_count(objects.len(), "object")),
                describe_health(objects),
            )
        };

        // Crashing pods change their reason again and again.
        if !ended && self.summary != (healthy, text.clone()) {
            lines.push(line(subject, text.clone(), Tone::Plain));
        }
        self.summary = (healthy, text);

        // Objects that progress as expected are only counted above.
        let groups = group_unhealthy(fresh.into_iter().filter(|o| {
            o.health == Health::Degraded || !matches!(o.reason.as_str(), "" | "Running")
        }));
        for (first, n) in groups.iter().take(MAX_GROUPS) {
            let more = if *n > 1 {
                format!(" (and {} more)", n - 1)
            } else {
                String::new()
            };
            lines.push(line(
                first.object.to_string(),
                format!("{}{more}", describe_object(first)),
                first.health.into(),
            ));
        }

        if groups.len() > MAX_GROUPS {
            lines.push(line(
                String::new(),
                format!("and {} more reasons", groups.len() - MAX_GROUPS),
                Tone::Dim,
            ));
        }

        self.skip(objects);
        (self.reported_at, self.changed) = (Some(now), false);
        lines
    }
}

fn object_state(object: &ObjectStatus) -> (Health, String) {
    (object.health, object.reason.clone())
}

/// Returns `healthy`, followed by the number of unhealthy objects per kind, if there are any.
fn describe_health(objects: &[ObjectStatus]) -> String {
    let waiting = count_kinds(objects.iter().filter(|o| o.health != Health::Healthy));
    if waiting.is_empty() {
        "healthy".to_owned()
    } else {
        format!("healthy; waiting for {waiting}")
    }
}

/// Returns the number of objects per kind, for example `2 Deployment, 1 Job`.
fn count_kinds<'o>(objects: impl IntoIterator<Item = &'o ObjectStatus>) -> String {
    let mut kinds = BTreeMap::<&str, usize>::new();
    for object in objects {
        *kinds.entry(&object.object.kind).or_default() += 1;
    }
    kinds
        .into_iter()
        .map(|(kind, n)| format!("{n} {kind}"))
        .collect::<Vec<_>>()
        .join(", ")
}
