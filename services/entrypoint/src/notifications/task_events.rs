//! Finds the events that follow from the facts of a task.
//!
//! One fact ends a revision, and gives one event. Health, a waiting canary and a stalled follower are lasting states.
//! A record has those that were announced, so only a change gives an event.

use std::{sync::Arc, time::Duration};

use bootstrap::notifications::publish_step;
use jiff::{SignedDuration, Timestamp};
use manifests::annotations::COMPUTATION;
use messaging::{HandlerError, topology::Delay};
use serde::Deserialize;
use task_model::{
    Health, Revision, State, TaskKey, TaskStatus,
    api::FollowStatus,
    event::{Event, EventData, EventType, NotificationStep},
    provenance::shorten_text,
    status::{CERTIFICATE_EXPIRES, RevisionStatus},
    trial::{TRIAL_NOTE, TrialStep},
};
use task_records::AnnouncedStates;

use super::Notifier;
use crate::history::{compute_status_from_records, read_status};

/// Part of the note about a trial.
#[derive(Deserialize)]
struct NotedTrial {
    /// `None` if the canary serves until somebody approves it.
    canary_time: Option<SignedDuration>,
}

/// Reason to look for changes. Only a follower's report is worth reading its record.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Fact,
    Follower,
}

impl Notifier {
    /// Distributes the events of a fact that the state store has.
    pub(super) async fn announce_fact(
        &self,
        key: &TaskKey,
        revision: Revision,
        fact: &str,
    ) -> Result<(), HandlerError> {
        if fact != "task.progress" {
            let Some(status) = self.read_status_with(key, revision, fact).await? else {
                return Ok(());
            };
            let rendered = self
                .context
                .records
                .read_rendered(key, revision)
                .await?
                .unwrap_or_default();
            let mut manifests = rendered.objects.iter().map(|object| &object.manifest);
            let is_computation = manifests
                .any(|manifest| manifest["metadata"]["annotations"][COMPUTATION].is_string());
            if let Some(event) = describe_ending(&status, revision, fact, is_computation) {
                self.distribute_event(&self.name_sender(event).await?)
                    .await?;
            }
        }

        self.announce_changes(key, Cause::Fact).await
    }

    /// Announces that the follower of a task has stalled or resumed. Until its next report, checks again whether it has
    /// gone silent.
    pub(super) async fn watch_follower(
        &self,
        key: TaskKey,
        checked: Timestamp,
    ) -> Result<(), HandlerError> {
        let now = Timestamp::now();
        let Some(follow) = self.context.records.follows().read_follow(&key).await? else {
            return Ok(());
        };
        let announced = self
            .context
            .records
            .announcements()
            .read_states(&key)
            .await?;
        if announced.pending.is_some()
            || follow.describe_stall(now).is_some() != announced.stalled.is_some()
        {
            self.announce_changes(&key, Cause::Follower).await?;
        }

        let Some(due) = follow.find_due_time() else {
            return Ok(());
        };
        if follow.checked != checked || due < now {
            return Ok(());
        }

        let left = Duration::try_from(now.duration_until(due)).unwrap_or_default();
        let mut delays = [Delay::H1, Delay::M10, Delay::M1, Delay::S15].into_iter();
        let delay = delays
            .find(|delay| delay.duration() <= left)
            .unwrap_or(Delay::S5);
        let step = NotificationStep::WatchFollower {
            tenant: key.tenant,
            task: key.id,
            checked,
        };
        Ok(publish_step(&*self.context.bus, &step, Some(delay)).await?)
    }

    async fn announce_changes(&self, key: &TaskKey, cause: Cause) -> Result<(), HandlerError> {
        let _turn = self.task_turns
            [usize::from(key.id.uuid().as_bytes()[15]) % self.task_turns.len()]
        .lock()
        .await;
        // Another replica may have compared a newer status with the older record meanwhile.
        while self.announce_change(key, cause).await? {}
        Ok(())
    }

    /// Returns a status that contains this fact, and all revisions that its event names.
    async fn read_status_with(
        &self,
        key: &TaskKey,
        revision: Revision,
        fact: &str,
    ) -> Result<Option<Arc<TaskStatus>>, blobs::Error> {
        match self.context.states.read_recent_status(key).await {
            Ok(Some(recent))
                if has_fact(&recent, revision, fact)
                    && has_related_revisions(&recent, revision) =>
            {
                Ok(Some(recent))
            }
            Ok(_) => {
                read_status(&self.context, key, |status| {
                    has_fact(status, revision, fact)
                })
                .await
            }
            Err(error) => {
                tracing::debug!(task.id = %key.id, %error, "state not read; computing it from the records");
                compute_status_from_records(&self.context, key).await
            }
        }
    }

    /// Distributes the last change of a lasting state, and records the next one. Returns false if there is none.
    async fn announce_change(&self, key: &TaskKey, cause: Cause) -> Result<bool, HandlerError> {
        let records = &self.context.records;
        let mut announced = records.announcements().read_states(key).await?;
        // The record comes first. Otherwise, a crash in between could leave a receiver with a state that has ended.
        if let Some(event) = announced.pending.take() {
            self.distribute_event(&event).await?;
            records.announcements().put_states(key, &announced).await?;
        }

        let Some(status) = self.context.states.read_recent_status(key).await? else {
            return Ok(false);
        };
        let mut change = describe_health_change(&status, &announced);
        if change.is_none()
            && cause == Cause::Follower
            && let Some(follow) = records.follows().read_follow(key).await?
        {
            change = describe_stall_change(&status, &follow, &announced, Timestamp::now());
        }

        if let Some(canary) =
            find_canary(&status).filter(|canary| canary.revision > announced.canary)
        {
            let trial = records.read_note(key, canary.revision, TRIAL_NOTE).await?;
            if let Some(NotedTrial { canary_time: None }) = trial {
                let event = create_event(EventType::CanaryWaiting, &status, canary, status.updated);
                change = Some((
                    event,
                    AnnouncedStates {
                        canary: canary.revision,
                        ..announced
                    },
                ));
            }
        }

        let Some((event, announced)) = change else {
            return Ok(false);
        };
        let pending = Some(self.name_sender(event).await?);
        records
            .announcements()
            .put_states(
                key,
                &AnnouncedStates {
                    pending,
                    ..announced
                },
            )
            .await?;
        Ok(true)
    }

    /// Replaces the id of a token by its note.
    async fn name_sender(&self, mut event: Event) -> Result<Event, blobs::Error> {
        if let Some(actor) = &mut event.data.actor
            && let Some(note) = self.context.records.access().read_token_note(actor).await?
        {
            *actor = shorten_text(&note);
        }
        Ok(event)
    }
}

fn has_fact(status: &TaskStatus, number: Revision, fact: &str) -> bool {
    let Some(revision) = status.find_revision(number) else {
        return false;
    };
    // A status that is being rebuilt may lack the command.
    revision.find_fact_time(fact).is_some() && revision.find_fact_time("task.submitted").is_some()
}

/// Returns true if a status has the revision with the files of this one, and the one to which it was reverted.
pub(super) fn has_related_revisions(status: &TaskStatus, number: Revision) -> bool {
    let Some(revision) = status.find_revision(number) else {
        return false;
    };
    let has_files = status.find_files_revision(revision).to.is_none();
    has_files && (!revision.is_reverted() || status.find_automatic_revert(revision).is_some())
}

/// Returns the event of a fact that ends a revision.
pub(super) fn describe_ending(
    status: &TaskStatus,
    number: Revision,
    fact: &str,
    is_computation: bool,
) -> Option<Event> {
    let revision = status.find_revision(number)?;
    let kind = match fact {
        "task.applied" if revision.goes_back() => EventType::RevisionReverted,
        "task.applied" | "task.failed" if is_computation && revision.to.is_none() => {
            EventType::ComputationEnded
        }
        "task.applied" => EventType::RevisionDone,
        "task.failed" | "task.rejected" => EventType::RevisionFailed,
        "task.reverted" => EventType::RevisionReverted,
        _ => return None,
    };

    let mut event = create_event(kind, status, revision, revision.find_fact_time(fact)?);
    let expiring = revision
        .problems
        .iter()
        .filter(|problem| problem.code == CERTIFICATE_EXPIRES);
    let expiring: Vec<_> = expiring.map(|problem| problem.object.as_str()).collect();
    if !expiring.is_empty() {
        event.data.warning = Some(shorten_text(&format!(
            "generated certificates expire soon in {}",
            expiring.join(", ")
        )));
    }

    if kind == EventType::RevisionReverted {
        event.data.reverted_to = status.find_automatic_revert(revision).or(revision.to);
    } else {
        let cause = revision.problems.iter().find(|problem| problem.is_error());
        event.data.problem = cause.map(|problem| shorten_text(&problem.to_string()));
    }
    Some(event)
}

/// Returns the event and the new record, if the health of the running revision is not the announced one. The failure
/// of a revision is an event of its own, and no change of health.
pub(super) fn describe_health_change(
    status: &TaskStatus,
    announced: &AnnouncedStates,
) -> Option<(Event, AnnouncedStates)> {
    let newest = status
        .revisions
        .iter()
        .find(|revision| revision.state != State::Rejected)?;
    // Between the two facts of an automatic revert, the status has the health of the failed revision.
    let is_reverted = ["task.failed", "task.reverted"]
        .iter()
        .all(|fact| newest.find_fact_time(fact).is_some());
    let was_healthy = announced.health_changes.is_multiple_of(2);
    let kind = match status.health {
        _ if newest.state != State::Done && !is_reverted => return None,
        Health::Degraded if was_healthy => EventType::TaskUnhealthy,
        Health::Healthy if !was_healthy => EventType::TaskRecovered,
        _ => return None,
    };

    let degraded = status
        .objects
        .iter()
        .filter(|object| object.health == Health::Degraded)
        // A Service without pods only follows its workload, which names the cause.
        .min_by_key(|object| object.object.kind == "Service");
    let data = EventData {
        name: status.name.to_string(),
        task: Some(status.id),
        revision: status.live_revision,
        problem: degraded.map(|found| {
            shorten_text(&format!(
                "{}: {} {}",
                found.object, found.reason, found.message
            ))
        }),
        ..EventData::default()
    };

    let health_changes = announced.health_changes + 1;
    let event = Event::new(
        kind,
        status.tenant.clone(),
        &format!("{}/{health_changes}", status.id),
        status.updated,
        data,
    );
    Some((
        event,
        AnnouncedStates {
            health_changes,
            ..announced.clone()
        },
    ))
}

/// Returns the event and the new record, if the follower has stalled or resumed since the last announcement.
pub(super) fn describe_stall_change(
    status: &TaskStatus,
    follow: &FollowStatus,
    announced: &AnnouncedStates,
    now: Timestamp,
) -> Option<(Event, AnnouncedStates)> {
    let problem = follow.describe_stall(now);
    let (kind, began, stalled) = match (&problem, announced.stalled) {
        (Some(_), None) => (
            EventType::FollowStalled,
            follow.checked,
            Some(follow.checked),
        ),
        // A follower that is back, but cannot read its repository, has not resumed.
        (None, Some(began)) if follow.failed_checks == 0 => (EventType::FollowResumed, began, None),
        _ => return None,
    };

    let data = EventData {
        name: status.name.to_string(),
        task: Some(status.id),
        problem,
        ..EventData::default()
    };
    let event = Event::new(
        kind,
        status.tenant.clone(),
        &format!("{}/{began}", status.id),
        now,
        data,
    );
    Some((
        event,
        AnnouncedStates {
            stalled,
            ..announced.clone()
        },
    ))
}

fn find_canary(status: &TaskStatus) -> Option<&RevisionStatus> {
    if status.trial_step != Some(TrialStep::Canary) {
        return None;
    }
    status
        .revisions
        .iter()
        .find(|revision| revision.state == State::ApplyingInCluster)
}

fn create_event(
    kind: EventType,
    status: &TaskStatus,
    revision: &RevisionStatus,
    time: Timestamp,
) -> Event {
    let data = EventData {
        name: status.name.to_string(),
        task: Some(status.id),
        revision: Some(revision.revision),
        state: Some(revision.state),
        actor: revision.actor.clone(),
        provenance: status.find_provenance(revision),
        ..EventData::default()
    };

    Event::new(
        kind,
        status.tenant.clone(),
        &format!("{}/{}", status.id, revision.revision),
        time,
        data,
    )
}
