use super::stages::{self, Effect, Outcome, PodState};

#[test]
fn the_requested_outcome_selects_the_next_stage() {
    let to = |state, outcome, ends| stages::next_stage(state, outcome, ends).map(|s| s.effect);
    assert_eq!(
        to(PodState::Unscheduled, Outcome::Normal, false),
        Some(Effect::Bound)
    );
    assert_eq!(
        to(PodState::Unscheduled, Outcome::Unschedulable, false),
        Some(Effect::Unschedulable)
    );
    assert_eq!(
        to(PodState::Scheduled, Outcome::ImagePullBackOff, true),
        Some(Effect::PullFailed)
    );
    assert_eq!(to(PodState::Running, Outcome::Normal, false), None);
    assert_eq!(
        to(PodState::Running, Outcome::Normal, true),
        Some(Effect::Complete)
    );
    assert_eq!(
        to(PodState::Running, Outcome::OutOfMemory, false),
        Some(Effect::Crashed)
    );
    assert_eq!(
        to(PodState::BackOff, Outcome::CrashLoopBackOff, false),
        Some(Effect::Starting)
    );
    assert_eq!(to(PodState::Ended, Outcome::Normal, true), None);
    assert_eq!(
        to(PodState::Deleted, Outcome::Unschedulable, true),
        Some(Effect::Gone)
    );
}
