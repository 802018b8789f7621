//! Computes the status of a task from its facts.

use std::collections::BTreeMap;

use super::{RevisionStatus, State, TaskStatus, Transition};
use crate::{
    Fact, FactBody, Health, Provenance, Revision, fact::CommandKind, object::find_worst_health,
};

/// Facts by revision and rank, one of each type.
type FactSet<'a> = BTreeMap<(Revision, u8), &'a Fact>;

/// Computes the status of a task; `None` without facts. Order and repetition do not matter: of two facts with the same
/// revision and type, the one with the higher [`Fact::precedence`] counts.
pub fn compute_status<'a>(facts: impl IntoIterator<Item = &'a Fact>) -> Option<TaskStatus> {
    let set = select_facts(facts);
    let (_, first) = set.first_key_value()?;
    let mut revisions = compute_revisions(&set);
    mark_superseded(&mut revisions, set.values().copied());
    revisions.reverse();
    let desired = revisions.first()?;
    let in_force = revisions
        .iter()
        .find(|revision| revision.state != State::Rejected)
        .map(|revision| revision.revision);
    let mut status = TaskStatus {
        id: first.task,
        tenant: first.tenant.clone(),
        name: first.name.clone(),
        state: desired.state,
        desired_revision: desired.revision,
        live_revision: None,
        health: if in_force.is_some() {
            Health::Progressing
        } else {
            Health::Degraded
        },
        trial_step: None,
        // Only the number of facts. Callers replace it with the store's version, which also grows when a fact is
        // replaced.
        version: u64::try_from(set.len()).unwrap_or(u64::MAX),
        // The first revisions may have been removed.
        created: match first.task.find_time() {
            Some(made) if first.revision > 1 => made.min(first.time),
            _ => first.time,
        },
        updated: set
            .values()
            .map(|fact| fact.time)
            .max()
            .unwrap_or(first.time),
        delete_at: set.values().find_map(|fact| match &fact.body {
            FactBody::Submitted { context, .. } if Some(fact.revision) == in_force => {
                context.delete_at
            }
            _ => None,
        }),
        revisions,
        objects: vec![],
        kept: vec![],
        logs: vec![],
    };
    set.values()
        .for_each(|fact| status.update_live_revision(fact));
    status.update_objects(set.values().copied());
    status.end_progress();
    let TaskStatus { kept, objects, .. } = &mut status;
    kept.retain(|object| !objects.iter().any(|listed| listed.object.is_same(object)));

    let applying = status
        .revisions
        .iter()
        .find(|revision| revision.state == State::ApplyingInCluster);
    status.trial_step = set.values().find_map(|fact| match fact.body {
        FactBody::Progress { trial_step, .. } if fact.revision == applying?.revision => trial_step,
        _ => None,
    });
    Some(status)
}

fn select_facts<'a>(facts: impl IntoIterator<Item = &'a Fact>) -> FactSet<'a> {
    let mut set = FactSet::new();
    for fact in facts {
        let slot = set.entry((fact.revision, fact.body.rank())).or_insert(fact);
        if fact.precedence() > slot.precedence() {
            *slot = fact;
        }
    }
    set
}

/// Returns the status of each revision, oldest first, without regard to the other revisions.
fn compute_revisions(set: &FactSet<'_>) -> Vec<RevisionStatus> {
    let mut revisions = Vec::<RevisionStatus>::new();
    for (&(number, _), fact) in set {
        if revisions
            .last()
            .is_none_or(|revision| revision.revision != number)
        {
            revisions.push(RevisionStatus::new(fact));
        }
        if let Some(revision) = revisions.last_mut() {
            revision.apply_fact(fact);
        }
    }
    revisions
}

/// Marks each unfinished revision as superseded by the next later revision that was accepted or deletes the task.
/// Revisions that were rejected, or are not validated yet, do not supersede others.
fn mark_superseded<'a>(revisions: &mut [RevisionStatus], facts: impl Iterator<Item = &'a Fact>) {
    let mut superseding = BTreeMap::new();
    for fact in facts.filter(|fact| fact.body.supersedes_earlier_revisions()) {
        superseding.entry(fact.revision).or_insert(fact);
    }
    for revision in revisions.iter_mut().filter(|r| !r.state.is_final()) {
        if let Some((_, by)) = superseding.range(revision.revision + 1..).next() {
            revision.supersede_by(by);
        }
    }
}

impl RevisionStatus {
    fn new(fact: &Fact) -> Self {
        Self {
            revision: fact.revision,
            command: CommandKind::Apply,
            to: None,
            rotate_credentials: false,
            restart: false,
            rerun: false,
            take_over: false,
            state: State::Pending,
            superseded_by: None,
            transitions: vec![],
            problems: vec![],
            added: vec![],
            files: 0,
            actor: None,
            provenance: Provenance::default(),
        }
    }

    fn apply_fact(&mut self, fact: &Fact) {
        let state = match &fact.body {
            FactBody::Submitted {
                command,
                files,
                to,
                actor,
                take_over,
                context,
            } => {
                self.provenance.clone_from(&context.provenance);
                self.take_over = *take_over;
                self.rerun = to.is_some_and(|revert| revert.rerun);
                self.actor.clone_from(actor);
                (self.command, self.files) = (*command, *files);
                self.to = to.map(|revert| revert.revision);
                self.rotate_credentials = to.is_some_and(|revert| revert.rotate_credentials);
                self.restart = to.is_some_and(|revert| revert.restart);
                State::Pending
            }
            FactBody::Validated {
                warnings, added, ..
            } => {
                self.problems.extend_from_slice(warnings);
                self.added.clone_from(added);
                State::Pending
            }
            FactBody::ApplyStarted { .. } => State::ApplyingInCluster,
            FactBody::Progress { .. } => return,
            FactBody::Applied { warnings, .. } => {
                self.problems.extend_from_slice(warnings);
                State::Done
            }
            FactBody::Rejected { problems } => {
                self.problems.clone_from(problems);
                State::Rejected
            }
            FactBody::Failed { problems, .. } => {
                self.problems.extend_from_slice(problems);
                State::Failed
            }
            FactBody::Reverted { .. } => State::Failed,
            FactBody::RollbackRequested { actor } => {
                self.actor.clone_from(actor);
                self.command = CommandKind::Delete;
                State::RollingBack
            }
            FactBody::RollbackBlocked { problems, .. } => {
                self.command = CommandKind::Delete;
                self.problems.clone_from(problems);
                State::RollbackBlocked
            }
            FactBody::RolledBack { warnings, .. } => {
                self.command = CommandKind::Delete;
                self.problems.clone_from(warnings);
                State::RolledBack
            }
        };

        self.enter_state(state, fact);
    }

    fn enter_state(&mut self, state: State, fact: &Fact) {
        self.state = state;
        let time = match fact.body {
            // Each report replaces the one before.
            FactBody::RollbackBlocked {
                since: Some(since), ..
            } => since,
            _ => fact.time,
        };
        self.transitions.push(Transition {
            event: fact.body.type_name().to_owned(),
            state,
            time,
            stamps: fact.stamps,
        });
    }

    fn supersede_by(&mut self, other: &Fact) {
        self.superseded_by = Some(other.revision);
        self.enter_state(State::Superseded, other);
    }
}

impl TaskStatus {
    /// Updates the live revision and the kept objects. Expects facts in order of revision and rank.
    fn update_live_revision(&mut self, fact: &Fact) {
        match &fact.body {
            FactBody::Applied { kept, .. } => {
                self.live_revision = Some(fact.revision);
                self.kept.clone_from(kept);
            }
            FactBody::Reverted { to, kept, .. } => {
                self.live_revision = Some(*to);
                // A revert deletes no kept object, and stored facts may lack the list.
                if !kept.is_empty() {
                    self.kept.clone_from(kept);
                }
            }
            FactBody::RolledBack { kept, .. } => {
                self.live_revision = None;
                self.kept.clone_from(kept);
            }
            _ => {}
        }
    }

    /// Takes health and objects from the newest fact that has them: from the highest revision, and there from the fact
    /// with the highest `resourceVersion`. A fact without a version counts as the newest of its revision, except
    /// for a check after the failure. After an automatic revert, `task.failed` contains the objects of the live
    /// revision. They are as recent as the `resourceVersion` in `task.reverted`.
    fn update_objects<'a>(&mut self, facts: impl Iterator<Item = &'a Fact> + Clone) {
        let reverted: BTreeMap<_, _> = facts
            .clone()
            .filter_map(|fact| match fact.body {
                FactBody::Reverted {
                    observed_version, ..
                } => Some((fact.revision, observed_version)),
                _ => None,
            })
            .collect();
        let mut latest = None;
        for fact in facts {
            // A revision that could not look at the cluster has not changed it.
            if matches!(&fact.body, FactBody::Failed { objects, .. } if objects.is_empty())
                && !reverted.contains_key(&fact.revision)
                && let Some(((revision, _, _), health, _)) = &mut latest
                && *revision < fact.revision
            {
                *health = Health::Degraded;
                continue;
            }

            let (version, health, objects) = match &fact.body {
                FactBody::Progress {
                    health,
                    objects,
                    after_failure: true,
                    ..
                } => (u64::MAX, *health, objects.as_slice()),
                FactBody::Progress {
                    observed_version,
                    health,
                    objects,
                    ..
                } => (*observed_version, *health, objects.as_slice()),
                FactBody::Applied {
                    observed_version,
                    objects,
                    ..
                } => (
                    *observed_version,
                    find_worst_health(objects),
                    objects.as_slice(),
                ),
                FactBody::Failed { objects, .. } if reverted.contains_key(&fact.revision) => (
                    reverted[&fact.revision],
                    find_worst_health(objects),
                    objects.as_slice(),
                ),
                FactBody::Failed { objects, .. } | FactBody::RollbackBlocked { objects, .. } => {
                    (u64::MAX - 1, Health::Degraded, objects.as_slice())
                }
                FactBody::RolledBack { .. } => (u64::MAX, Health::Healthy, [].as_slice()),
                _ => continue,
            };
            let recency = (fact.revision, version, fact.body.rank());
            if latest
                .as_ref()
                .is_none_or(|(latest_recency, _, _)| recency >= *latest_recency)
            {
                latest = Some((recency, health, objects));
            }
        }
        if let Some((_, health, objects)) = latest {
            self.health = health;
            self.objects = objects.to_vec();
        }
    }

    /// Nothing continues after a failure without a revert, so whatever was not healthy by then is degraded.
    fn end_progress(&mut self) {
        let in_force = self
            .revisions
            .iter()
            .find(|revision| revision.state != State::Rejected);
        if in_force.is_none_or(|revision| revision.state != State::Failed || revision.is_reverted())
        {
            return;
        }

        let of_objects = self.objects.iter_mut().map(|object| &mut object.health);
        for health in of_objects.chain([&mut self.health]) {
            if *health == Health::Progressing {
                *health = Health::Degraded;
            }
        }
    }
}
