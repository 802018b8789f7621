//! Decides which health a task reports after its last command has ended, and when it is checked again.

use apply_engine::{Observation, WAITING};
use jiff::{SignedDuration, Timestamp};
use task_history::limit_objects;
use task_model::{
    Health, ObjectStatus, TaskStatus,
    object::{find_worst_health, has_recovered},
};

/// Time for which a status proves that a command is in progress. Later, `status-worker` may be behind.
const STATUS_LIFETIME: SignedDuration = SignedDuration::from_secs(2);

/// Need for another check of a task whose last command has ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum NextCheck {
    /// Only when a watch reports a change.
    OnChange,
    /// At this time, at which the health may change by itself.
    At(Timestamp),
    /// Soon, because the status may not show the health yet. For example, a step in progress may have read the objects
    /// before their last change.
    Soon,
}

/// Returns true if the status alone shows that a command is in progress.
pub(crate) fn proves_progress(status: &TaskStatus, now: Timestamp) -> bool {
    !status.state.is_final() && now.duration_since(status.updated).abs() < STATUS_LIFETIME
}

/// Returns the health of a live revision, and its objects in the form in which a status contains them.
pub(crate) fn judge_health(
    observation: &Observation,
    status: Option<&TaskStatus>,
) -> (Health, Vec<ObjectStatus>) {
    let shown = match status {
        Some(status) if status.state.is_final() => status.objects.as_slice(),
        _ => &[],
    };

    let objects = limit_objects(
        observation
            .objects
            .iter()
            .map(|object| convert_status(object, shown))
            .collect(),
    );
    (find_worst_health(&objects), objects)
}

/// Returns the health and the objects of a revision that has missed its deadline, if it has recovered or relapsed
/// since the status. It is degraded until all its objects are healthy.
pub(crate) fn judge_late_health(
    observation: &Observation,
    status: Option<&TaskStatus>,
) -> Option<(Health, Vec<ObjectStatus>)> {
    let mut objects = limit_objects(observation.objects.clone());
    for status in &mut objects {
        if observation.due.contains(&status.object) {
            WAITING.clone_into(&mut status.reason);
        }
    }
    let health = match find_worst_health(&objects) {
        Health::Healthy => Health::Healthy,
        Health::Progressing | Health::Degraded => Health::Degraded,
    };

    let shown = status.map_or((Health::Degraded, false), |status| {
        (status.health, has_recovered(&status.objects))
    });
    ((health, has_recovered(&objects)) != shown).then_some((health, objects))
}

pub(crate) fn plan_next_check(observation: &Observation, has_published: bool) -> NextCheck {
    // An object can become healthy through time alone. If nothing in the cluster has changed, the report has the
    // version of the one before, and the status ignores it.
    if has_published && find_worst_health(&observation.objects) == Health::Healthy {
        return NextCheck::Soon;
    }

    observation
        .check_at
        .map_or(NextCheck::OnChange, NextCheck::At)
}

/// Converts the health of an object for a report after DONE. Every object was healthy before. If one is progressing
/// again for a reason such as `ImagePullBackOff`, it counts as degraded. Without such a reason, for example while a
/// Deployment is scaled up, it stays progressing, unless it is `shown` as degraded: a cause stays until it is healthy.
fn convert_status(status: &ObjectStatus, shown: &[ObjectStatus]) -> ObjectStatus {
    if status.health != Health::Progressing {
        return status.clone();
    }
    if !matches!(
        status.reason.as_str(),
        "" | "Running" | "Terminating" | apply_engine::STARTING
    ) {
        return ObjectStatus {
            health: Health::Degraded,
            ..status.clone()
        };
    }

    match shown.iter().find(|earlier| earlier.object == status.object) {
        Some(earlier) if has_cause(earlier) => earlier.clone(),
        _ => status.clone(),
    }
}

fn has_cause(status: &ObjectStatus) -> bool {
    status.health == Health::Degraded
        && ![apply_engine::MISSING, apply_engine::EDITED].contains(&status.reason.as_str())
}
