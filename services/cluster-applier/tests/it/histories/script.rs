//! A history: an application, and a sequence of acts.

use std::fmt;

use task_model::trial::TrialStep;

use super::application::{Application, Change, Fault};

/// An application, and what happens to it.
#[derive(Debug, Clone)]
pub struct Script {
    pub application: Application,
    pub steps: Vec<Step>,
}

#[derive(Debug, Clone, Copy)]
pub struct Step {
    pub act: Act,
    /// The process crashes after this many effects: writes to the cluster or the records, and messages.
    pub crash_after: Option<u32>,
    /// The next act does not wait for the end of this one, only for this step of its trial, if it has a trial.
    pub until: Option<TrialStep>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    Apply {
        change: Change,
        fault: Option<Fault>,
        reverts: bool,
        takes_over: bool,
    },
    Revert,
    Restart,
    /// Runs the migration again.
    Rerun,
    Approve,
    Edit(Edit),
    /// Runs the command that `DONE` offers.
    Undo,
    Delete,
}

/// Change with kubectl.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Edit {
    SetImage,
    AddVariable,
    /// Adds the variable, or gives it and the key `BANNER` a value that the files never have.
    SetVariable,
    SetMode,
}

impl Act {
    /// Returns an apply of good files, without options.
    pub fn apply(change: Change) -> Self {
        Self::Apply {
            change,
            fault: None,
            reverts: false,
            takes_over: false,
        }
    }
}

impl From<Act> for Step {
    fn from(act: Act) -> Self {
        Self {
            act,
            crash_after: None,
            until: None,
        }
    }
}

impl Script {
    /// Returns the same history without crashes, in which the steps `ended_early` are not interrupted.
    pub fn without_crashes(&self, ended_early: &[usize]) -> Self {
        let mut steps: Vec<_> = self
            .steps
            .iter()
            .map(|step| Step {
                crash_after: None,
                ..*step
            })
            .collect();
        for index in ended_early {
            steps[*index].until = None;
        }
        Self {
            application: self.application,
            steps,
        }
    }

    /// Returns true for a history of some length whose result depends neither on timing nor on a kubelet or metrics.
    pub fn can_be_replayed(&self) -> bool {
        let needs_kubelet = |step: &Step| {
            matches!(
                step.act,
                Act::Apply {
                    fault: Some(Fault::MissingKey),
                    ..
                }
            )
        };
        self.steps.len() >= 5
            && !self.application.has_autoscaler
            && self
                .steps
                .iter()
                .all(|step| step.until.is_none() && !needs_kubelet(step))
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "  {:?}", self.application)?;
        for Step {
            act,
            crash_after,
            until,
        } in &self.steps
        {
            write!(f, "\n  {act:?}")?;
            crash_after
                .iter()
                .try_for_each(|count| write!(f, ", crash after {count} effects"))?;
            until
                .iter()
                .try_for_each(|step| write!(f, ", only until {step:?}"))?;
        }
        Ok(())
    }
}
