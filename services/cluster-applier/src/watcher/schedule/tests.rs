use std::time::Duration;

use task_model::{TaskId, TaskKey};
use tokio::time::Instant;

use super::{CHECK_PAUSE, CheckResult, GATHER_TIME, MAX_PAUSE, Schedule};

fn new_key() -> TaskKey {
    TaskKey {
        tenant: "local".parse().unwrap(),
        id: TaskId::new(),
    }
}

#[test]
fn simultaneous_changes_cause_one_check() {
    let (mut schedule, key, now) = (Schedule::default(), new_key(), Instant::now());
    schedule.add_change(key.clone(), now);
    schedule.add_change(key.clone(), now + GATHER_TIME / 2);
    assert_eq!(schedule.start_check(now), None);
    assert_eq!(schedule.next_check_time(), Some(now + GATHER_TIME));
    assert_eq!(schedule.start_check(now + GATHER_TIME), Some(key));
    assert_eq!(schedule.next_check_time(), None);
}

#[test]
fn a_task_that_changes_during_its_check_is_checked_again_after_a_pause() {
    let (mut schedule, key, now) = (Schedule::default(), new_key(), Instant::now());
    schedule.add_change(key.clone(), now);
    assert_eq!(schedule.start_check(now + GATHER_TIME), Some(key.clone()));
    schedule.add_change(key.clone(), now + 2 * GATHER_TIME);
    let later = now + Duration::from_secs(1);
    assert_eq!(
        (schedule.next_check_time(), schedule.start_check(later)),
        (None, None)
    );
    schedule.end_check(key.clone(), CheckResult::Conclusive(CHECK_PAUSE), later);
    assert_eq!(schedule.next_check_time(), Some(later + CHECK_PAUSE));
    assert_eq!(schedule.start_check(later + CHECK_PAUSE), Some(key));
}

#[test]
fn two_checks_of_a_task_have_a_pause_in_between() {
    let (mut schedule, key, now) = (Schedule::default(), new_key(), Instant::now());
    schedule.add_change(key.clone(), now);
    schedule.start_check(now + GATHER_TIME);
    schedule.end_check(
        key.clone(),
        CheckResult::Conclusive(CHECK_PAUSE),
        now + GATHER_TIME,
    );
    schedule.add_change(key, now + 2 * GATHER_TIME);
    assert_eq!(
        schedule.next_check_time(),
        Some(now + GATHER_TIME + CHECK_PAUSE)
    );
}

#[test]
fn the_task_that_waits_longest_is_checked_first() {
    let (mut schedule, now) = (Schedule::default(), Instant::now());
    let key_of_tenant = |tenant: &str| TaskKey {
        tenant: tenant.parse().unwrap(),
        ..new_key()
    };
    let (first, second) = (key_of_tenant("zoo"), key_of_tenant("alpha"));
    schedule.add_change(first.clone(), now);
    schedule.add_change(second.clone(), now + Duration::from_millis(1));
    let later = now + Duration::from_secs(1);
    assert_eq!(
        [schedule.start_check(later), schedule.start_check(later)],
        [Some(first), Some(second)]
    );
}

#[test]
fn a_check_without_a_result_is_repeated_with_growing_delays() {
    let (mut schedule, key, mut now) = (Schedule::default(), new_key(), Instant::now());
    schedule.add_change(key.clone(), now);
    let mut pauses = vec![];
    for _ in 0..8 {
        now = schedule.next_check_time().unwrap();
        schedule.start_check(now).unwrap();
        schedule.end_check(key.clone(), CheckResult::Inconclusive, now);
        pauses.push((schedule.next_check_time().unwrap() - now).as_secs());
    }
    assert_eq!(
        pauses,
        [1, 2, 4, 8, 16, 32, MAX_PAUSE.as_secs(), MAX_PAUSE.as_secs()]
    );
    // Events are not delayed by the longer pauses.
    schedule.add_change(key.clone(), now + CHECK_PAUSE);
    assert_eq!(
        schedule.next_check_time(),
        Some(now + CHECK_PAUSE + GATHER_TIME)
    );
    schedule
        .start_check(now + CHECK_PAUSE + GATHER_TIME)
        .unwrap();
    schedule.end_check(
        key,
        CheckResult::Conclusive(CHECK_PAUSE),
        now + 2 * CHECK_PAUSE,
    );
    assert_eq!(schedule.next_check_time(), None);
}
