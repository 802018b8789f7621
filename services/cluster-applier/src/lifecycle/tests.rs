use apply_engine::{StepError, Verdict};
use serde_json::json;
use task_model::{Options, TaskId, record::Ending};

use super::*;

/// A command with a deadline of 60 s, and the time since its start.
struct Machine {
    command: Command,
    deadline: ReadyDeadline,
}

fn at_second(second: i64) -> Timestamp {
    Timestamp::UNIX_EPOCH + SignedDuration::from_secs(second)
}

impl Machine {
    fn new(on_failure: OnFailure) -> Self {
        let options = Options {
            on_failure,
            ready_deadline_seconds: 60,
            ..Options::default()
        };
        let command = json!({"tenant": "local", "task": TaskId::new(), "name": "shop", "revision": 2, "action": "apply",
            "sources": [], "options": options, "created": at_second(0), "actor": "local"});
        Self {
            command: serde_json::from_value(command).expect("a command"),
            deadline: ReadyDeadline::starting(at_second(0)),
        }
    }

    fn advance(&mut self, second: i64, phase: Phase, observed: Observed) -> Transition {
        let stable_time = SignedDuration::from_secs(5);
        let at = Situation {
            now: at_second(second),
            command: &self.command,
            started: at_second(0),
            stable_time,
            blocked_after: SignedDuration::from_secs(120),
        };
        advance(phase, observed, &mut self.deadline, &at)
    }
}

fn list_problems() -> Vec<Problem> {
    vec![Problem::error("not_ready_in_time", "ready 0/1")]
}

fn observe(verdict: Verdict) -> Observed {
    Observed::Check(Check::new(Observation {
        verdict,
        ..Observation::default()
    }))
}

fn examine() -> Observed {
    Observed::Event(Event::Examined {
        live: Some(1),
        existing: vec![],
    })
}

fn create_trial(step: &str) -> Trial {
    let copy = json!({"original": {"namespace": "shop", "api_version": "apps/v1", "kind": "Deployment", "name": "web"},
        "is_canary": true, "has_checks": false, "replicas": 1, "labels": {}, "services": {}});
    let note = json!({"step": step, "is_applied": true, "since": at_second(0), "copies": [copy], "canary_time": null,
        "early": [], "copied_settings": [], "policies": []});
    serde_json::from_value(note).expect("the note of a trial")
}

#[test]
fn unready_objects_fail_at_the_deadline_which_a_running_job_starts_again() {
    let mut machine = Machine::new(OnFailure::Keep);
    for (second, unready, fails) in [
        (59, true, false),
        (500, false, false),
        (501, true, false),
        (561, true, true),
    ] {
        let unready = if unready { list_problems() } else { vec![] };
        let (phase, _) =
            machine.advance(second, Phase::Waiting, observe(Verdict::Pending(unready)));
        assert_eq!(
            matches!(phase, Phase::Failing(_)),
            fails,
            "{phase:?} after {second} s"
        );
    }
}

#[test]
fn a_revert_has_a_deadline_of_its_own_and_is_not_reverted() {
    let mut machine = Machine::new(OnFailure::Revert);
    let (phase, _) = machine.advance(
        60,
        Phase::Waiting,
        observe(Verdict::Pending(list_problems())),
    );
    let (phase, effects) = machine.advance(60, phase, examine());
    assert!(
        matches!(effects[..], [Effect::SaveRevert(Revert { to: 1, .. })]),
        "{effects:?}"
    );
    let (phase, _) = machine.advance(119, phase, observe(Verdict::Pending(list_problems())));
    assert!(matches!(phase, Phase::Reverting(_)), "{phase:?}");
    let (phase, _) = machine.advance(120, phase, observe(Verdict::Pending(list_problems())));
    let (Phase::Ending(outcome), _) = machine.advance(120, phase, examine()) else {
        panic!("the revision goes on")
    };
    assert_eq!(
        (outcome.ending, outcome.problems[1].code.as_str()),
        (Ending::Failed, "revert_failed")
    );
}

#[test]
fn a_failed_trial_is_reverted_whatever_the_options_say() {
    let mut machine = Machine::new(OnFailure::Keep);
    let (phase, _) = machine.advance(
        1,
        Phase::Trying(create_trial("Canary")),
        observe(Verdict::Failed(list_problems())),
    );
    assert!(matches!(
        machine.advance(1, phase, examine()).0,
        Phase::Reverting(_)
    ));
}

#[test]
fn a_manual_canary_waits_for_its_approval() {
    let mut machine = Machine::new(OnFailure::Keep);
    let (phase, effects) = machine.advance(
        9_000,
        Phase::Trying(create_trial("Canary")),
        observe(Verdict::Healthy),
    );
    assert!(
        matches!(effects[..], [Effect::ReportHealth(_), Effect::Wait]),
        "{effects:?}"
    );
    let approved = Check {
        is_approved: true,
        ..Check::new(Observation::default())
    };
    let (_, effects) = machine.advance(9_001, phase, Observed::Check(approved));
    assert!(
        matches!(&effects[..], [Effect::SaveTrial(trial)] if trial.step == TrialStep::Updating),
        "{effects:?}"
    );
}

#[test]
fn an_outage_fails_an_apply_at_the_deadline_but_never_a_prune() {
    let mut machine = Machine::new(OnFailure::Keep);
    let outage = || Observed::Error(StepError::Later(list_problems()));
    assert!(matches!(
        machine.advance(59, Phase::Applying, outage()).0,
        Phase::Applying
    ));
    assert!(matches!(
        machine.advance(60, Phase::Applying, outage()).0,
        Phase::Failing(_)
    ));
    assert!(matches!(
        machine
            .advance(900, Phase::Pruning(Observation::default()), outage())
            .0,
        Phase::Waiting
    ));
}

#[test]
fn a_deletion_is_reported_as_blocked_and_never_given_up() {
    let mut machine = Machine::new(OnFailure::Keep);
    let mut report_at = |second| {
        let remaining = Observed::Event(Event::Remaining(list_problems(), vec![]));
        machine
            .advance(second, Phase::Deleting { is_blocked: false }, remaining)
            .1
            .remove(0)
    };
    assert!(matches!(report_at(119), Effect::ReportDeletion(_)));
    assert!(matches!(report_at(120), Effect::ReportBlockers { .. }));
    assert!(matches!(
        report_at(30 * 86_400),
        Effect::ReportBlockers { .. }
    ));
}

#[test]
fn a_canary_fails_if_it_was_unready_between_two_checks() {
    let mut machine = Machine::new(OnFailure::Keep);
    let see_ready_since = |second| {
        let pod = apply_engine::PodReadiness {
            uid: "a".to_owned(),
            original: "web".to_owned(),
            since: Some(at_second(second)),
        };
        Observed::Check(Check {
            readiness: vec![pod],
            ..Check::new(Observation::default())
        })
    };
    let (phase, effects) =
        machine.advance(5, Phase::Trying(create_trial("Canary")), see_ready_since(1));
    assert!(matches!(effects[0], Effect::SaveTrial(_)), "{effects:?}");
    let (phase, _) = machine.advance(10, phase, see_ready_since(1));
    let (phase, _) = machine.advance(15, phase, see_ready_since(14));
    let Phase::Failing(Failure {
        problems,
        reaction: Reaction::Revert,
        ..
    }) = phase
    else {
        panic!("{phase:?}")
    };
    assert_eq!(
        [&problems[0].code, &problems[0].object],
        ["copy_lost_readiness", "Deployment/web-trial"]
    );
}
