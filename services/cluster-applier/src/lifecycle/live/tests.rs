use serde_json::json;
use task_history::create_outcome_at;
use task_model::{
    Health, ObjectRef, ObjectStatus, Options, Problem, TaskId, status::NOT_READY_IN_TIME,
};

use super::*;

const ENDED: Timestamp = Timestamp::UNIX_EPOCH;

/// Searches after revision 2 has ended. If it has failed, revision 1 was live before.
fn search(ending: Ending, options: &Options) -> LiveSearch {
    let command = json!({"tenant": "local", "task": TaskId::new(), "name": "shop", "revision": 2, "action": "apply",
        "sources": [], "options": options, "created": ENDED, "actor": "local"});
    let mut outcome = Outcome {
        live: Some(2),
        ..create_outcome_at(ending, ENDED)
    };
    if ending == Ending::Failed {
        outcome.live = Some(1);
        outcome
            .problems
            .push(Problem::error(NOT_READY_IN_TIME, "ready 0/1"));
    }

    LiveSearch::new(
        serde_json::from_value(command).expect("a command"),
        &outcome,
        Rendered::default(),
    )
}

fn find_live(ending: Ending, options: &Options) -> LiveRevision {
    let LiveSearch::Live(live) = search(ending, options) else {
        panic!("no revision is live")
    };
    *live
}

fn create_status(reason: &str) -> ObjectStatus {
    let status = json!({"namespace": "shop", "api_version": "apps/v1", "kind": "Deployment", "name": "web",
        "health": Health::Degraded, "reason": reason});
    serde_json::from_value(status).expect("the status of an object")
}

fn observe_outdated(reason: &str) -> Observation {
    let status = create_status(reason);
    let overwritten: Vec<ObjectRef> = vec![status.object.clone()];
    Observation {
        objects: vec![status],
        overwritten,
        ..Observation::default()
    }
}

#[test]
fn an_overwritten_object_is_repaired_but_a_deleted_one_is_only_reported() {
    let live = find_live(Ending::Applied, &Options::default());
    let check = |seen| live.advance(live.begin_check(), LiveEvent::Seen(seen), Occasion::Change);

    assert_eq!(
        check(observe_outdated("")),
        LivePhase::Repairing(observe_outdated(""))
    );
    assert!(matches!(
        check(observe_outdated(apply_engine::MISSING)),
        LivePhase::Tidying(_)
    ));
}

#[test]
fn a_refused_repair_keeps_what_the_check_has_seen() {
    let live = find_live(Ending::Applied, &Options::default());
    let seen = observe_outdated(apply_engine::EDITED);

    let next = live.advance(
        LivePhase::Repairing(seen.clone()),
        LiveEvent::Refused,
        Occasion::Change,
    );
    assert_eq!(next, LivePhase::Tidying(seen));
}

#[test]
fn a_late_revision_is_watched_but_never_written() {
    let live = find_live(Ending::Failed, &Options::default());
    let next = live.advance(
        live.begin_check(),
        LiveEvent::Seen(observe_outdated("")),
        Occasion::Change,
    );
    assert!(matches!(next, LivePhase::Checked(_)));

    let last_check = search(Ending::Failed, &Options::default()).plan_last_check(Timestamp::MAX);
    assert!(matches!(last_check, LastCheck::Skip));

    let reverting = Options {
        on_failure: OnFailure::Revert,
        ..Options::default()
    };
    assert!(matches!(
        search(Ending::Failed, &reverting),
        LiveSearch::Nothing
    ));
}

#[test]
fn the_last_check_waits_for_the_requests_of_stale_writers() {
    let plan = |seconds| {
        search(Ending::Applied, &Options::default())
            .plan_last_check(ENDED + SignedDuration::from_secs(seconds))
    };

    assert!(matches!(plan(10), LastCheck::Postpone));
    assert!(matches!(plan(15), LastCheck::Run(_)));
}

#[test]
fn only_the_last_check_prunes_and_not_beside_copies_or_after_a_take_over() {
    let live = find_live(Ending::Applied, &Options::default());
    let tidy = |occasion| {
        live.advance(
            LivePhase::Tidying(Observation::default()),
            LiveEvent::Done,
            occasion,
        )
    };
    assert!(matches!(tidy(Occasion::Change), LivePhase::Checked(_)));

    let remove_copies = |live: &LiveRevision, objects| {
        let copies = RemainingCopies {
            objects,
            resource_version: 0,
            are_serving: false,
        };
        live.advance(
            tidy(Occasion::LastCheck),
            LiveEvent::Copies(copies),
            Occasion::LastCheck,
        )
    };
    assert!(matches!(
        remove_copies(&live, vec![]),
        LivePhase::Pruning(_)
    ));
    assert_eq!(
        remove_copies(&live, vec![create_status("Terminating")]),
        LivePhase::Postponed
    );

    let take_over = find_live(
        Ending::Reverted,
        &Options {
            take_over: true,
            ..Options::default()
        },
    );
    assert!(matches!(
        remove_copies(&take_over, vec![]),
        LivePhase::Checked(_)
    ));
}
