//! Timeline of a task's newest revision: the time that it has spent in each of the four services.

use jiff::{SignedDuration, Timestamp};
use maud::{Html, html};
use task_model::{
    fact::CommandKind,
    status::{RevisionStatus, State, Transition, format_elapsed},
};

#[cfg(test)]
mod tests;

/// Time of a revision in a service, including the wait in its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ServiceTime {
    Took(SignedDuration),
    /// It has passed, but a time is missing, for example because the state was computed again from the records.
    Unknown,
    /// It has been here since this time.
    Since(Timestamp),
    NotYet,
    /// It does not pass this service.
    Skipped,
}

impl ServiceTime {
    fn between(start: Option<Timestamp>, end: Option<Timestamp>) -> Self {
        start.zip(end).map_or(Self::Unknown, |(start, end)| {
            Self::Took(end.duration_since(start))
        })
    }
}

/// Renders the services with their times.
pub fn render_timeline(revision: &RevisionStatus) -> Html {
    html! {
        h2 #timeline { "Timeline of revision " (revision.revision) }
        ol.stages aria-labelledby="timeline" {
            @for (service, time) in list_times(revision) {
                li aria-current=[matches!(time, ServiceTime::Since(_)).then_some("step")] {
                    strong { (service) }
                    @match time {
                        ServiceTime::Took(duration) => span { (format_time(duration)) },
                        ServiceTime::Unknown => span.soft { "time unknown" },
                        ServiceTime::Since(start) => span.busy { "in progress since " time datetime=(start) { (start.strftime("%H:%M:%S UTC")) } },
                        ServiceTime::NotYet => span.soft { "pending" },
                        ServiceTime::Skipped => span.soft { "skipped" },
                    }
                }
            }
        }
        p.hint { "Each time includes the wait in the service's queue. For cluster-applier, it lasts until the objects are healthy or gone." }
    }
}

fn format_time(duration: SignedDuration) -> String {
    // The clocks of two machines may differ.
    match duration.as_secs_f64().max(0.0) * 1_000.0 {
        ..1.0 => "under 1 ms".to_owned(),
        millis @ ..999.5 => format!("{millis:.0} ms"),
        _ => format_elapsed(duration),
    }
}

fn list_times(revision: &RevisionStatus) -> [(&'static str, ServiceTime); 4] {
    let find = |events: &[&str]| -> Option<&Transition> {
        revision
            .transitions
            .iter()
            .find(|step| step.state != State::Superseded && events.contains(&step.event.as_str()))
    };

    let first = find(&["task.submitted", "task.rollback_requested"]);
    let checked = find(&["task.validated", "task.rejected"]).map(|step| step.time);
    let last = find(&[
        "task.rejected",
        "task.applied",
        "task.failed",
        "task.rolled_back",
    ]);

    let sent = first.map(|step| step.stamps.published.unwrap_or(step.time));
    let is_deletion = revision.command == CommandKind::Delete;
    let is_past_manager = is_deletion
        || checked.is_some()
        || last.is_some()
        || find(&["task.apply_started"]).is_some();
    // The records do not say when a revision was checked. A fact that was computed from them has the command's time.
    let checked = checked.filter(|time| first.is_none_or(|first| first.time != *time));

    let since = |start: Option<Timestamp>| start.map_or(ServiceTime::Unknown, ServiceTime::Since);
    let manager = match (is_deletion, is_past_manager) {
        (true, _) => ServiceTime::Skipped,
        (false, true) => ServiceTime::between(sent, checked),
        (false, false) => since(sent),
    };

    let applier_start = if is_deletion { sent } else { checked };
    let applier = match last {
        Some(last) if last.state == State::Rejected => ServiceTime::Skipped,
        Some(last) => ServiceTime::between(applier_start, Some(last.time)),
        None if is_past_manager => since(applier_start),
        None => ServiceTime::NotYet,
    };

    [
        (
            "entrypoint",
            ServiceTime::between(
                first.map(|step| step.time),
                first.and_then(|step| step.stamps.published),
            ),
        ),
        ("yaml-manager", manager),
        ("cluster-applier", applier),
        (
            "status-worker",
            last.map_or(ServiceTime::NotYet, |last| {
                ServiceTime::between(Some(last.time), last.stamps.stored)
            }),
        ),
    ]
}
