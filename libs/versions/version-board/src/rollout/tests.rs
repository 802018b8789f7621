use jiff::{SignedDuration, Timestamp};

use super::{PodCounts, RolloutState, RunningWorkload, Stall};
use crate::{PodFailure, clock::BoardClock};

const DEADLINE: SignedDuration = SignedDuration::from_mins(10);

fn time(minute: i64) -> Timestamp {
    Timestamp::from_second(1_700_000_000 + 60 * minute).unwrap()
}

/// Three pods are wanted; the rollout began at minute 0.
fn workload(total: u32, updated: u32, ready: u32) -> RunningWorkload {
    RunningWorkload {
        labeled_service: None,
        own_name: None,
        part_of: None,
        component: None,
        images: ["checkout:2".into()].into(),
        is_main_image_known: true,
        has_images_of_pods: false,
        pods: PodCounts {
            desired: 3,
            desired_updated: 3,
            total,
            updated,
            ready,
        },
        is_observed: true,
        stall: None,
        is_progressing: false,
        template_changed: Some(time(0)),
        images_changed: Some(time(0)),
        incomplete_since: Some(time(0)),
        trial: None,
    }
}

fn assess_rollout(
    workload: &RunningWorkload,
    problem: Option<PodFailure>,
    minute: i64,
) -> (RolloutState, String) {
    let status = workload.assess_rollout(problem, DEADLINE, &mut BoardClock::new(time(minute)));
    (status.state, status.text)
}

#[test]
fn a_rollout_shows_its_progress() {
    assert_eq!(
        assess_rollout(&workload(4, 1, 3), None, 1),
        (RolloutState::Rolling, "rolling out 0 of 3".to_owned())
    );
    assert_eq!(
        assess_rollout(&workload(4, 2, 3), None, 1),
        (RolloutState::Rolling, "rolling out 1 of 3".to_owned())
    );
    assert_eq!(
        assess_rollout(&workload(3, 3, 3), None, 1),
        (RolloutState::Complete, String::new())
    );
    let begins = RunningWorkload {
        is_observed: false,
        ..workload(3, 3, 3)
    };
    assert_eq!(
        assess_rollout(&begins, None, 1),
        (RolloutState::Rolling, "rolling out 0 of 3".to_owned())
    );
}

#[test]
fn a_failed_rollout_names_its_reason() {
    let stuck = workload(4, 1, 3);
    let pull = Some(PodFailure::ImagePull);
    let expected = "0 of 3 updated: the image cannot be pulled";
    assert_eq!(
        assess_rollout(&stuck, pull, 1),
        (RolloutState::Failed, expected.to_owned())
    );
    let expected = "2 of 3 ready: the image cannot be pulled";
    assert_eq!(
        assess_rollout(&workload(3, 3, 2), pull, 1),
        (RolloutState::Failed, expected.to_owned())
    );
    let late = RunningWorkload {
        stall: Some(Stall::Deadline),
        ..stuck
    };
    let expected = "0 of 3 updated: no progress before the deadline";
    assert_eq!(
        assess_rollout(&late, None, 1),
        (RolloutState::Failed, expected.to_owned())
    );
}

#[test]
fn a_pod_without_a_node_fails_at_the_deadline() {
    let waiting = workload(3, 3, 2);
    let problem = Some(PodFailure::Unschedulable);
    assert_eq!(
        assess_rollout(&waiting, problem, 9).0,
        RolloutState::Rolling
    );
    assert_eq!(
        assess_rollout(&waiting, problem, 10).0,
        RolloutState::Failed
    );
    let mut clock = BoardClock::new(time(9));
    waiting.assess_rollout(problem, DEADLINE, &mut clock);
    assert_eq!(clock.next_change(), Some(time(10)));
}

#[test]
fn a_long_rollout_may_continue_while_it_makes_progress() {
    let large = RunningWorkload {
        is_progressing: true,
        ..workload(4, 2, 3)
    };
    assert_eq!(
        assess_rollout(&large, None, 30),
        (RolloutState::Rolling, "rolling out 1 of 3".to_owned())
    );
    let late = RunningWorkload {
        stall: Some(Stall::Deadline),
        is_progressing: false,
        ..large
    };
    assert_eq!(assess_rollout(&late, None, 40).0, RolloutState::Failed);
}

#[test]
fn more_replicas_are_no_rollout() {
    let scaled = RunningWorkload {
        incomplete_since: Some(time(60)),
        ..workload(2, 2, 2)
    };
    assert_eq!(
        assess_rollout(&scaled, None, 60),
        (RolloutState::Complete, "2 of 3 ready".to_owned())
    );
}

#[test]
fn pods_that_are_missing_for_a_minute_are_a_failure() {
    let partial = RunningWorkload {
        incomplete_since: Some(time(60)),
        ..workload(3, 3, 2)
    };
    assert_eq!(assess_rollout(&partial, None, 60).0, RolloutState::Complete);
    let expected = "2 of 3 ready: pods have been missing for more than a minute";
    assert_eq!(
        assess_rollout(&partial, None, 61),
        (RolloutState::Failed, expected.to_owned())
    );
}

#[test]
fn a_paused_rollout_fails_at_the_deadline() {
    let paused = RunningWorkload {
        stall: Some(Stall::Paused),
        ..workload(4, 1, 3)
    };
    assert_eq!(
        assess_rollout(&paused, None, 9),
        (
            RolloutState::Rolling,
            "rolling out 0 of 3: paused".to_owned()
        )
    );
    let expected = "0 of 3 updated: paused for more than 10 minutes";
    assert_eq!(
        assess_rollout(&paused, None, 10),
        (RolloutState::Failed, expected.to_owned())
    );
}

#[test]
fn a_service_without_any_ready_pod_fails_soon() {
    let down = RunningWorkload {
        incomplete_since: Some(time(60)),
        ..workload(3, 3, 0)
    };
    assert_eq!(
        assess_rollout(&down, None, 60),
        (RolloutState::Complete, "0 of 3 ready".to_owned())
    );
    assert_eq!(assess_rollout(&down, None, 61).0, RolloutState::Failed);
    // The first pods of a new workload have the whole time.
    assert_eq!(
        assess_rollout(&workload(3, 3, 0), None, 9).0,
        RolloutState::Rolling
    );
}

#[test]
fn old_pods_of_a_partial_update_stay() {
    let mut partial = workload(3, 1, 3);
    partial.pods.desired_updated = 1;
    let expected = "1 of 3 updated: OnDelete or a partition holds back the rest";
    assert_eq!(
        assess_rollout(&partial, None, 1),
        (RolloutState::Complete, expected.to_owned())
    );
    // The StatefulSet waits for a person to delete its pods.
    partial.pods.desired_updated = 0;
    partial.pods.updated = 0;
    assert_eq!(assess_rollout(&partial, None, 1).0, RolloutState::Complete);
}

#[test]
fn nothing_is_missing_while_no_pods_are_wanted() {
    let mut stopped = workload(0, 0, 0);
    stopped.pods.desired = 0;
    assert_eq!(assess_rollout(&stopped, None, 1).0, RolloutState::Stopped);
}
