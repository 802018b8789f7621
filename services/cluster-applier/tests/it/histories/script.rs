//! Histories, and how they are generated.

use std::fmt;

use proptest::{collection::vec, option::weighted, prelude::*, sample::select};
use task_model::trial::TrialStep;

use super::application::{Application, Change, Fault, Hook, Origin, Rollout};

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
    SetMode,
}

/// Simpler values come first, because proptest shrinks towards them.
pub fn generate() -> impl Strategy<Value = Script> {
    let flag = prop::bool::weighted;
    let rollouts = [Rollout::Rolling, Rollout::Rolling, Rollout::Canary, Rollout::ManualCanary, Rollout::BlueGreen];
    let application = (
        select(&[Origin::New, Origin::New, Origin::New, Origin::HelmTemplate, Origin::HelmManifest][..]),
        select(rollouts.to_vec()),
        select(&[Hook::None, Hook::Plain, Hook::Plain, Hook::WithTtl, Hook::EachRevision][..]),
        [flag(0.5), flag(0.3), flag(0.4), flag(0.3), flag(0.2)],
    )
        .prop_map(
            |(origin, rollout, hook, [has_database, has_schedule, has_ingress, has_autoscaler, has_check])| {
                Application {
                    origin,
                    rollout,
                    hook,
                    has_database,
                    has_schedule,
                    has_ingress,
                    has_autoscaler,
                    has_check,
                }
            },
        );
    let fault = weighted(0.25, select(&[Fault::BadImage, Fault::FailingHook, Fault::MissingKey][..]));
    let apply = (select(Change::ALL), fault, flag(0.3), flag(0.1))
        .prop_map(|(change, fault, reverts, takes_over)| Act::Apply { change, fault, reverts, takes_over });
    let act = prop_oneof![
        24 => apply,
        5 => Just(Act::Revert),
        2 => Just(Act::Restart),
        2 => Just(Act::Rerun),
        2 => Just(Act::Approve),
        6 => select(&[Edit::SetImage, Edit::AddVariable, Edit::SetMode][..]).prop_map(Act::Edit),
        1 => Just(Act::Undo),
        1 => Just(Act::Delete),
    ];
    let until = weighted(0.15, select(&[TrialStep::StartingCopy, TrialStep::Updating][..]));
    let step =
        (act, weighted(0.08, 1..40_u32), until).prop_map(|(act, crash_after, until)| Step { act, crash_after, until });
    (application, weighted(0.1, 1..20_u32), vec(step, 0..7)).prop_map(|(application, crash_after, mut steps)| {
        let act = Act::Apply { change: Change::Nothing, fault: None, reverts: false, takes_over: false };
        steps.insert(0, Step { act, crash_after, until: None });
        Script { application, steps }
    })
}

impl Script {
    /// Returns the same history without crashes, in which the steps `ended_early` are not interrupted.
    pub fn without_crashes(&self, ended_early: &[usize]) -> Self {
        let mut steps: Vec<_> = self.steps.iter().map(|step| Step { crash_after: None, ..*step }).collect();
        for index in ended_early {
            steps[*index].until = None;
        }
        Self { application: self.application, steps }
    }

    /// Returns true for a history of some length whose result depends neither on timing nor on a kubelet or metrics.
    pub fn can_be_replayed(&self) -> bool {
        let needs_kubelet = |step: &Step| matches!(step.act, Act::Apply { fault: Some(Fault::MissingKey), .. });
        self.steps.len() >= 5
            && !self.application.has_autoscaler
            && self.steps.iter().all(|step| step.until.is_none() && !needs_kubelet(step))
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "  {:?}", self.application)?;
        for Step { act, crash_after, until } in &self.steps {
            write!(f, "\n  {act:?}")?;
            crash_after.iter().try_for_each(|count| write!(f, ", crash after {count} effects"))?;
            until.iter().try_for_each(|step| write!(f, ", only until {step:?}"))?;
        }
        Ok(())
    }
}
