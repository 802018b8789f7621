//! State of a workload, from the numbers that the cluster reports.

use jiff::{SignedDuration, Timestamp};

use crate::{Name, PodFailure, clock::BoardClock};

#[cfg(test)]
mod tests;

/// Longest time between the change of a template and its first effect on pods.
const MAX_ROLLOUT_DELAY: SignedDuration = SignedDuration::from_secs(60);
/// Longest time in which wanted pods may be missing, unless a rollout is under way. New pods need it to start.
const MAX_OUTAGE: SignedDuration = SignedDuration::from_mins(1);

/// Kinds of workloads on the board.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(missing_docs, reason = "the variants are Kubernetes' own names")]
pub enum ControllerKind {
    Deployment,
    StatefulSet,
    DaemonSet,
    /// Workload of Argo Rollouts. Most clusters do not have this kind.
    Rollout,
}

impl ControllerKind {
    /// All kinds.
    pub const ALL: [Self; 4] = [
        Self::Deployment,
        Self::StatefulSet,
        Self::DaemonSet,
        Self::Rollout,
    ];

    /// Returns the kind as Kubernetes spells it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Deployment => "Deployment",
            Self::StatefulSet => "StatefulSet",
            Self::DaemonSet => "DaemonSet",
            Self::Rollout => "Rollout",
        }
    }
}

/// Numbers of pods.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PodCounts {
    /// Wanted pods.
    pub desired: u32,
    /// Wanted pods with the newest template. Fewer than `desired` if the update is partial or manual.
    pub desired_updated: u32,
    /// Existing pods.
    pub total: u32,
    /// Existing pods with the newest template.
    pub updated: u32,
    /// Ready pods with any template.
    pub ready: u32,
}

/// Reason why a rollout does not continue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stall {
    /// No progress within `progressDeadlineSeconds`.
    Deadline,
    /// The cluster refuses further pods.
    Refused,
    /// A quota allows no further pods.
    Quota,
    /// A person paused the rollout.
    Paused,
    /// Argo Rollouts gave up, for example after a failed analysis, or rejected the spec.
    Aborted,
}

/// Workload as the board needs it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunningWorkload {
    /// Service that a standard label of the workload or its pods names.
    pub labeled_service: Option<Name>,
    /// Name of the workload.
    pub own_name: Option<Name>,
    /// Application that the workload is a part of, from the label `app.kubernetes.io/part-of`.
    pub part_of: Option<Name>,
    /// Part of a chart that the workload is, from the label `app.kubernetes.io/component`.
    pub component: Option<Name>,
    /// Images of the containers, the main one first.
    pub images: Box<[Box<str>]>,
    /// True if the first image is the service's own for certain. Otherwise, it may be that of a sidecar.
    pub is_main_image_known: bool,
    /// True if only the pods show which images run: none has the newest template, or the workload has no template.
    pub has_images_of_pods: bool,
    /// Pods.
    pub pods: PodCounts,
    /// True if the numbers belong to the newest template.
    pub is_observed: bool,
    /// Reason why the rollout does not continue.
    pub stall: Option<Stall>,
    /// True if the rollout makes progress, and the cluster will report the end of the workload's own deadline.
    pub is_progressing: bool,
    /// Time of the last change of the pod template, which begins a rollout.
    pub template_changed: Option<Timestamp>,
    /// Time of the last change of the images. A restart changes only the template.
    pub images_changed: Option<Timestamp>,
    /// Time since when pods are missing, not ready or outdated. `None` if there are no such pods.
    pub incomplete_since: Option<Timestamp>,
    /// Trial of its next revision.
    pub trial: Option<RunningTrial>,
}

/// Trial of a revision in a temporary copy of a workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningTrial {
    /// Current step, as a phrase.
    pub step: &'static str,
    /// Images of the copy's containers, the main one first.
    pub images: Box<[Box<str>]>,
}

/// State of a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RolloutState {
    /// No pods are wanted.
    Stopped,
    /// No rollout is under way. Pods may be missing for a minute.
    Complete,
    /// Pods are being replaced or are starting.
    Rolling,
    /// It needs a person.
    Failed,
}

/// State of a rollout with its explanation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RolloutStatus {
    /// State.
    pub state: RolloutState,
    /// Explanation in one sentence. Empty if all pods are ready and updated.
    pub text: String,
}

impl PodCounts {
    /// Returns true if every wanted pod is ready and has the newest template.
    pub fn are_complete(&self) -> bool {
        self.ready >= self.desired && !self.are_updating()
    }

    fn old(&self) -> u32 {
        self.total.saturating_sub(self.updated)
    }

    /// Returns true while there are more pods with an older template than should stay.
    fn are_updating(&self) -> bool {
        self.old() > self.desired.saturating_sub(self.desired_updated)
    }
}

impl RunningWorkload {
    /// Returns true if the cluster has done all that the workload asks for.
    pub fn is_complete(&self) -> bool {
        self.is_observed && self.pods.are_complete() && self.stall != Some(Stall::Aborted)
    }

    /// Returns the state of the rollout. `problem` is the worst one of its pods. `deadline` applies if the workload has
    /// none of its own.
    pub fn assess_rollout(
        &self,
        problem: Option<PodFailure>,
        deadline: SignedDuration,
        clock: &mut BoardClock,
    ) -> RolloutStatus {
        let pods = &self.pods;
        if self.is_observed && pods.desired == 0 {
            return RolloutStatus {
                state: RolloutState::Stopped,
                text: "scaled to 0".to_owned(),
            };
        }

        if self.is_complete() {
            let text = match pods.old() {
                0 => String::new(),
                _ => {
                    format!(
                        "{} of {} updated: OnDelete or a partition holds back the rest",
                        pods.updated, pods.desired
                    )
                }
            };
            return RolloutStatus {
                state: RolloutState::Complete,
                text,
            };
        }

        if let Some(reason) = self.find_failure(problem, deadline, clock) {
            let text = format!("{}: {reason}", self.describe_pods(""));
            return RolloutStatus {
                state: RolloutState::Failed,
                text,
            };
        }

        let state = if self.is_rolling_out() {
            RolloutState::Rolling
        } else {
            RolloutState::Complete
        };
        let progress = self.describe_pods("rolling out ");
        let text = match problem {
            _ if self.stall == Some(Stall::Paused) => format!("{progress}: paused"),
            Some(problem) => format!("{progress}: {problem}"),
            None => progress,
        };
        RolloutStatus { state, text }
    }

    /// Returns the reason why the pods will not become ready without help.
    fn find_failure(
        &self,
        problem: Option<PodFailure>,
        deadline: SignedDuration,
        clock: &mut BoardClock,
    ) -> Option<String> {
        if let Some(problem) = problem.filter(|problem| problem.is_failure()) {
            return Some(problem.to_string());
        }

        // The problem of a pod says more than the condition of its workload.
        let explain = |reason: &str| {
            Some(problem.map_or_else(|| reason.to_owned(), |problem| problem.to_string()))
        };
        match self.stall {
            Some(Stall::Quota) => Some("a quota allows no further pods".to_owned()),
            Some(Stall::Refused) => Some("the cluster refuses further pods".to_owned()),
            Some(Stall::Aborted) => explain("Argo Rollouts has aborted or rejected the update"),
            Some(Stall::Deadline) => explain("no progress before the deadline"),
            None if self.is_progressing => None,
            None | Some(Stall::Paused) => explain(&self.find_timeout(deadline, clock)?),
        }
    }

    /// Returns a reason if the pods have been incomplete for too long. A pause does not extend the time.
    fn find_timeout(&self, deadline: SignedDuration, clock: &mut BoardClock) -> Option<String> {
        let is_rolling_out = self.is_rolling_out();
        let limit = if is_rolling_out { deadline } else { MAX_OUTAGE };
        let end = self.incomplete_since?.checked_add(limit).ok()?;
        let minutes = deadline.as_mins();
        clock.has_passed(end).then(|| match self.stall {
            _ if !is_rolling_out => "pods have been missing for more than a minute".to_owned(),
            Some(Stall::Paused) => format!("paused for more than {minutes} minutes"),
            _ => format!("no success within {minutes} minutes"),
        })
    }

    /// Returns true if pods are missing because the template has changed. Otherwise, more pods are wanted, or a node
    /// was lost.
    fn is_rolling_out(&self) -> bool {
        let since_change = self
            .incomplete_since
            .zip(self.template_changed)
            .map(|(since, changed)| since.duration_since(changed));
        !self.is_observed
            || self.pods.are_updating()
            || since_change.is_none_or(|time| time <= MAX_ROLLOUT_DELAY)
    }

    /// Describes the progress, for example `rolling out 1 of 3`, or `1 of 3 updated` without a `prefix`.
    fn describe_pods(&self, prefix: &str) -> String {
        let PodCounts {
            desired,
            desired_updated,
            ready,
            ..
        } = self.pods;
        if !self.is_observed {
            return format!("{prefix}0 of {desired}");
        }
        if !self.pods.are_updating() {
            return format!("{} of {desired} ready", ready.min(desired));
        }
        // A rollout removes old pods only when new ones are ready, so the old ones count as ready first.
        let new_ready = ready.saturating_sub(self.pods.old()).min(desired_updated);
        let unit = if prefix.is_empty() { " updated" } else { "" };
        format!("{prefix}{new_ready} of {desired_updated}{unit}")
    }
}
