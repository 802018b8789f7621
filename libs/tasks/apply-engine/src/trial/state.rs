//! The plan and the progress of a trial. Pure.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use task_model::{Health, ObjectRef, ObjectStatus, Problem, trial::TrialStep};

use super::copies::name_copy;
use crate::Observation;

/// Number of times that a trial overrules an autoscaler whose minimum it cannot raise.
pub(super) const MAX_SCALE_UPS: u8 = 3;

/// Time in which all nodes and proxies learn a new selector. Until then, the pods of the old one must stay.
pub(super) const SWITCH_TIME: SignedDuration = SignedDuration::from_secs(5);
/// Time after which an autoscaler sees the load that has returned to an original.
const METRICS_TIME: SignedDuration = SignedDuration::from_mins(1);

/// Trial of a revision. It is stored between steps, and has no values of settings.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Trial {
    /// Current step.
    pub step: TrialStep,
    /// True once the objects of the step are written.
    pub is_applied: bool,
    /// Time at which they were written, or else at which the step began.
    pub since: Timestamp,
    pub(super) copies: Vec<PlannedCopy>,
    /// Time for which the canaries serve; `None` until somebody approves.
    pub(super) canary_time: Option<SignedDuration>,
    /// Objects of the revision that are applied with the copies, because these may need them.
    pub(super) early: Vec<ObjectRef>,
    /// Settings that the old pods must not see before they are replaced, or that the copies must not see.
    pub(super) copied_settings: Vec<ObjectRef>,
    /// Early Jobs that read a changed key of these.
    #[serde(default)]
    pub(super) jobs_with_new_settings: Vec<ObjectRef>,
    /// NetworkPolicies that treat the copies like their originals.
    pub(super) policies: Vec<Value>,
    /// Time for which the old pods stay after their Services have dropped them.
    #[serde(default)]
    pub(super) switch_time: SignedDuration,
    /// Time at which each pod of a copy became ready, by uid.
    #[serde(default)]
    pub(super) ready_since: BTreeMap<String, Timestamp>,
    /// True as long as the minimum of an autoscaler has to be raised.
    #[serde(default)]
    pub(super) holds_floor: bool,
    /// Number of times that originals were scaled up before the traffic returns.
    #[serde(default)]
    pub scale_ups: u8,
}

/// Copy of one Deployment.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct PlannedCopy {
    pub original: ObjectRef,
    pub is_canary: bool,
    pub has_checks: bool,
    pub replicas: i64,
    /// Labels of its pods.
    pub labels: Value,
    /// Services to switch, by name, as they were before the trial.
    pub services: BTreeMap<String, ServiceRouting>,
    #[serde(default)]
    pub has_new_ports: bool,
    /// Number of pods that the original needs when the traffic returns; 0 for a canary.
    #[serde(default)]
    pub floor: i64,
}

/// Fields by which a Service leads to the pods of one version.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct ServiceRouting {
    pub selector: Value,
    pub ports: Value,
}

impl PlannedCopy {
    pub(super) fn takes_part_in(&self, step: TrialStep) -> bool {
        match step {
            TrialStep::CheckingCopy => self.has_checks,
            TrialStep::Canary => self.is_canary,
            TrialStep::CheckingCanary => self.is_canary && self.has_checks,
            TrialStep::Switching => !self.is_canary,
            TrialStep::StartingCopy
            | TrialStep::Updating
            | TrialStep::Returning
            | TrialStep::RemovingCopy => true,
        }
    }

    pub(super) fn serves_in(&self, step: TrialStep) -> bool {
        let first = if self.is_canary {
            TrialStep::Canary
        } else {
            TrialStep::Switching
        };
        (first..TrialStep::Returning).contains(&step)
    }

    fn is(&self, object: &ObjectRef) -> bool {
        *object
            == ObjectRef {
                name: name_copy(&self.original.name),
                ..self.original.clone()
            }
    }
}

impl Trial {
    /// Moves to the next step. `Returning` is applied twice if it has to lower the minimum of an autoscaler again.
    pub fn advance(&mut self, now: Timestamp) {
        if self.step == TrialStep::Returning && self.holds_floor {
            self.holds_floor = false;
        } else {
            let next = TrialStep::ALL.into_iter().find(|step| {
                *step > self.step && self.copies.iter().any(|copy| copy.takes_part_in(*step))
            });
            self.step = next.unwrap_or(self.step);
        }
        self.is_applied = false;
        self.since = now;
    }

    /// Returns true if only the copies are left to remove.
    pub fn is_over(&self) -> bool {
        self.step == TrialStep::RemovingCopy
    }

    /// Returns the earliest end of a step whose objects are healthy; `None` if only an approval ends it.
    pub fn find_step_end(&self, observation: &Observation) -> Option<Timestamp> {
        match self.step {
            TrialStep::StartingCopy => Some(observation.find_reachable_time()),
            TrialStep::Canary => self.canary_time.map(|time| self.since + time),
            TrialStep::Switching => Some(self.since + self.switch_time.max(SWITCH_TIME)),
            TrialStep::Returning if self.holds_floor => Some(self.since + METRICS_TIME),
            _ => Some(self.since),
        }
    }

    /// Returns true if a copy has crashed after it had been ready.
    pub fn has_crashed(&self, observation: &Observation) -> bool {
        self.step > TrialStep::StartingCopy
            && observation
                .crashes
                .iter()
                .any(|crash| self.copies.iter().any(|copy| copy.is(&crash.object)))
    }

    /// Shows the step in the status of each copy that has no problem to show.
    pub fn show_step(&self, objects: &mut [ObjectStatus]) {
        let end = match (self.step, self.canary_time) {
            (TrialStep::Canary, Some(time)) => format!(" for {time:#}"),
            (TrialStep::Canary, None) => " until `marea approve`".to_owned(),
            _ => String::new(),
        };
        for status in objects {
            let Some(copy) = self.copies.iter().find(|copy| copy.is(&status.object)) else {
                continue;
            };
            if ["", crate::STARTING, crate::WAITING].contains(&status.reason.as_str()) {
                let is_idle = copy.serves_in(self.step) && copy.services.is_empty();
                let traffic = if is_idle { ", without requests" } else { "" };
                status.health = Health::Progressing;
                self.step.as_str().clone_into(&mut status.reason);
                status.message =
                    format!("{}{end}{traffic}; {}", self.step.describe(), status.message);
            }
        }
    }

    /// Returns warnings about what the trial could not show or ensure.
    pub fn list_warnings(&self) -> impl Iterator<Item = Problem> {
        self.copies.iter().filter_map(|copy| {
            let warning = if copy.is_canary && copy.services.is_empty() {
                let text = "its canary got no requests, because no Service selected its pods before";
                Problem::warning("canary_without_traffic", text)
            } else if copy.floor > 0 && self.scale_ups >= MAX_SCALE_UPS {
                let text = "the traffic may have returned to too few pods, because an autoscaler kept removing them while \
                            they were idle; move the autoscaler into this task";
                Problem::warning("returned_to_fewer_pods", text)
            } else {
                return None;
            };
            Some(warning.on(&copy.original))
        })
    }
}
