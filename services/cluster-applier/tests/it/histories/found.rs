//! Histories that only the long run has found. They are written out, so that no change of the generator affects them.

use task_model::trial::TrialStep::{StartingCopy, Updating};

use super::{
    application::{Application, Change, Fault, Hook, Origin, Rollout},
    check_script,
    script::{Act, Edit, Script, Step},
};

const PLAIN: Application = Application {
    origin: Origin::New,
    rollout: Rollout::Rolling,
    hook: Hook::None,
    has_database: false,
    has_schedule: false,
    has_ingress: false,
    has_autoscaler: false,
    has_check: false,
};
const CANARY_FROM_HELM: Application = Application {
    origin: Origin::HelmManifest,
    rollout: Rollout::Canary,
    ..PLAIN
};

fn apply(change: Change) -> Step {
    Act::apply(change).into()
}

fn apply_or_revert(change: Change, fault: Option<Fault>) -> Step {
    Act::Apply {
        change,
        fault,
        reverts: true,
        takes_over: false,
    }
    .into()
}

#[test]
fn a_new_workload_keeps_the_copy_of_its_secret() {
    let application = Application {
        rollout: Rollout::BlueGreen,
        hook: Hook::Plain,
        has_ingress: true,
        ..PLAIN
    };
    let steps = vec![
        apply(Change::Nothing),
        Step {
            until: Some(Updating),
            ..apply(Change::Worker)
        },
        apply(Change::Password),
        Act::Rerun.into(),
        Act::Revert.into(),
        Step {
            until: Some(StartingCopy),
            ..apply_or_revert(Change::Worker, None)
        },
        apply(Change::OptionalSetting),
    ];
    check_script(Script { application, steps });
}

#[test]
fn the_hook_of_a_superseded_trial_is_not_rewritten() {
    let application = Application {
        hook: Hook::EachRevision,
        has_schedule: true,
        has_check: true,
        ..CANARY_FROM_HELM
    };
    let steps = vec![
        apply(Change::Nothing),
        apply(Change::AdoptEdits),
        Step {
            until: Some(StartingCopy),
            ..apply_or_revert(Change::Image, Some(Fault::MissingKey))
        },
        apply(Change::Password),
    ];
    check_script(Script { application, steps });
}

#[test]
fn a_crash_may_let_a_revert_end_before_the_next_command_interrupts_it() {
    let application = Application {
        hook: Hook::WithTtl,
        has_ingress: true,
        has_autoscaler: true,
        ..CANARY_FROM_HELM
    };
    let steps = vec![
        apply(Change::Nothing),
        apply(Change::Nothing),
        Act::Approve.into(),
        Step {
            act: Act::Revert,
            crash_after: Some(17),
            until: Some(Updating),
        },
        Act::Restart.into(),
        apply_or_revert(Change::Worker, Some(Fault::FailingHook)),
    ];
    check_script(Script { application, steps });
}

#[test]
fn a_crash_may_be_due_at_the_approval_of_a_canary() {
    let application = Application {
        rollout: Rollout::ManualCanary,
        hook: Hook::WithTtl,
        has_database: true,
        ..PLAIN
    };
    let steps = vec![
        apply(Change::Nothing),
        Act::Edit(Edit::AddVariable).into(),
        Step {
            crash_after: Some(35),
            ..apply_or_revert(Change::OptionalSetting, None)
        },
    ];
    check_script(Script { application, steps });
}

#[test]
fn a_hook_after_the_release_waits_for_the_pods_that_see_a_new_optional_setting() {
    let application = Application {
        hook: Hook::AroundEachRevision,
        ..PLAIN
    };
    let steps = vec![
        apply(Change::Nothing),
        apply(Change::OptionalSetting),
        apply(Change::OptionalSetting),
    ];
    check_script(Script { application, steps });
}

#[test]
fn the_failure_of_another_migration_does_not_renew_an_old_result() {
    let failing = Act::Apply {
        change: Change::Password,
        fault: Some(Fault::FailingHook),
        reverts: false,
        takes_over: false,
    };
    let steps = vec![
        apply(Change::Nothing),
        apply(Change::Password),
        failing.into(),
        apply(Change::Variable),
    ];
    check_script(Script {
        application: Application {
            hook: Hook::Plain,
            ..PLAIN
        },
        steps,
    });
}
