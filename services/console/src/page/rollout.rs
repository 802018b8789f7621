//! Progress of a rollout: the steps of a canary or blue-green trial, and the replicas of workloads that are not ready.

use document::text::format_sentence;
use manifests::rollouts::RolloutStrategy;
use maud::{Html, html};
use schema::kinds::Kind;
use task_model::{Health, ObjectStatus, State, TaskStatus, trial::TrialStep};

use super::{format_count, topology::Topology};

#[cfg(test)]
mod tests;

/// Maximum number of workloads with a progress bar.
const MAX_WORKLOADS: usize = 8;

/// Replicas of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ReplicaCounts {
    ready: usize,
    desired: usize,
    /// Replicas with an earlier pod template. Some messages do not have this number.
    old: Option<usize>,
}

impl ReplicaCounts {
    /// Reads a message such as `ready 2/3, 1 old to remove`. The API has these numbers nowhere else: its list of pods
    /// includes terminating ones, and does not say which ReplicaSet is new. Another wording only hides the bar.
    fn parse(message: &str) -> Option<Self> {
        // After the colon, the cluster's own words follow.
        let figures = message.split(':').next()?;
        let mut parts = figures.split([',', ';']).map(str::trim);

        let (ready, desired) = parts
            .find_map(|part| part.strip_prefix("ready "))?
            .split_once('/')?;
        let old = parts.find_map(|part| part.split_once(" old")?.0.parse().ok());

        Some(Self {
            ready: ready.parse().ok()?,
            desired: desired.parse().ok()?,
            old,
        })
    }

    /// Returns the number of replicas that are both updated and ready. It is too low while old ones are not ready.
    /// `None` if all are ready but none is known to be old: the workload waits for something else, or all are old.
    fn count_updated(self) -> Option<usize> {
        match self.old {
            Some(old) => Some(self.ready.saturating_sub(old).min(self.desired)),
            None => (self.ready < self.desired).then_some(self.ready),
        }
    }
}

/// Renders the section; nothing unless a rollout is in progress or has stopped halfway.
pub(super) fn render_rollout(task: &TaskStatus, topology: &Topology) -> Html {
    let workloads = list_unready_workloads(task);
    if task.trial_step.is_none() && workloads.is_empty() {
        return html! {};
    }

    html! {
        section #rollout aria-labelledby="rollout-title" {
            h2 #rollout-title { "Rollout" }
            @if let Some(step) = task.trial_step { (render_trial(task, step, topology)) }
            @if !workloads.is_empty() {
                ul.replicas data-key="replicas" {
                    @for (status, counts) in workloads.iter().take(MAX_WORKLOADS) { (render_replicas(status, *counts)) }
                }
            }
            @if workloads.len() > MAX_WORKLOADS {
                p.hint { (format_count(workloads.len() - MAX_WORKLOADS, "more workload")) " not ready" }
            }
        }
    }
}

fn list_unready_workloads(task: &TaskStatus) -> Vec<(&ObjectStatus, ReplicaCounts)> {
    let newest = task
        .revisions
        .iter()
        .find(|revision| revision.state != State::Rejected);
    let is_unfinished = newest.is_some_and(|revision| {
        matches!(revision.state, State::ApplyingInCluster | State::Failed)
            && !revision.is_reverted()
    });
    if !is_unfinished {
        return vec![];
    }

    let workloads = task
        .objects
        .iter()
        .filter(|status| Kind::of(&status.object.api_version, &status.object.kind).has_rollouts());
    let unready = workloads.filter(|status| status.health != Health::Healthy);

    unready
        .filter_map(|status| Some((status, ReplicaCounts::parse(&status.message)?)))
        .collect()
}

fn render_replicas(status: &ObjectStatus, counts: ReplicaCounts) -> Html {
    let object = &status.object;
    let updated = counts.count_updated();

    html! {
        li data-key={ (object.namespace) "/" (object) } {
            strong { (object) }
            @if let Some(updated) = updated {
                progress max=(counts.desired.max(1)) value=(updated) aria-label={ "Replicas of " (object) } {}
            }
            span {
                (counts.ready) " of " (format_count(counts.desired, "replica")) " ready"
                @if let Some(old) = counts.old { "; " (old) " old left" }
            }
        }
    }
}

/// Renders the steps of a trial.
fn render_trial(task: &TaskStatus, current: TrialStep, topology: &Topology) -> Html {
    let is_applying = task.revisions.iter().any(|revision| {
        Some(revision.revision) == topology.revision
            && revision.state == State::ApplyingInCluster
            && !revision.goes_back()
    });
    if !is_applying || topology.strategies.is_empty() {
        return html! { p { (format_sentence(current.describe())) } };
    }

    let is_canary = topology
        .strategies
        .values()
        .any(|strategy| *strategy != RolloutStrategy::BlueGreen);
    let steps = list_steps(current, is_canary, topology.has_checks);
    let number = steps.iter().filter(|step| **step <= current).count();
    // The status does not say whether the earlier steps have succeeded, so they are not marked then.
    let may_be_aborted = current >= TrialStep::Returning;

    html! {
        p {
            strong { @if is_canary { "Canary" } @else { "Blue-green" } ", step " (number) " of " (steps.len()) ": " }
            (current.describe())
        }
        ol.steps data-key="steps" {
            @for step in steps {
                li.passed[step < current && !may_be_aborted] aria-current=[(step == current).then_some("step")] { (name_step(step)) }
            }
        }
        @if may_be_aborted { p.hint { "This step also follows if the rollout has failed or was aborted." } }
    }
}

/// Returns the steps that the manifests ask for. The current one is always among them.
fn list_steps(current: TrialStep, is_canary: bool, has_checks: bool) -> Vec<TrialStep> {
    let mut steps = TrialStep::ALL.to_vec();

    steps.retain(|step| match step {
        _ if *step == current => true,
        TrialStep::CheckingCopy => has_checks,
        TrialStep::Canary => is_canary,
        TrialStep::CheckingCanary => is_canary && has_checks,
        TrialStep::Switching => !is_canary,
        TrialStep::StartingCopy
        | TrialStep::Updating
        | TrialStep::Returning
        | TrialStep::RemovingCopy => true,
    });
    steps
}

fn name_step(step: TrialStep) -> &'static str {
    match step {
        TrialStep::StartingCopy => "Start copy",
        TrialStep::CheckingCopy => "Check copy",
        TrialStep::Canary => "Serve canary",
        TrialStep::CheckingCanary => "Check canary",
        TrialStep::Switching => "Switch traffic",
        TrialStep::Updating => "Update original",
        TrialStep::Returning => "Return traffic",
        TrialStep::RemovingCopy => "Remove copy",
    }
}
