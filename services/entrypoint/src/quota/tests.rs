use super::*;

fn list_tasks(count: usize, at: Instant) -> TenantTasks {
    let existing = (0..count).map(|_| TaskId::new()).collect();
    TenantTasks {
        existing,
        listed_at: Some(at),
        ..TenantTasks::default()
    }
}

#[test]
fn a_list_is_used_again_only_while_other_replicas_cannot_have_reached_the_limit() {
    let listed = Instant::now();
    let tasks = list_tasks(100, listed);
    let is_used = |limit, millis| tasks.is_far_below(limit, listed + Duration::from_millis(millis));
    assert!(is_used(1_100, 150));
    assert!(!is_used(1_100, 200));
    assert!(!is_used(120, 0), "near the limit, each request lists");
    assert!(is_used(1_000_000, 999));
    assert!(!is_used(1_000_000, 1_000));
}

#[test]
fn a_repeated_request_makes_the_next_one_list() {
    let listed = Instant::now();
    let mut tasks = list_tasks(1, listed);
    tasks.relist_repeated();
    assert!(!tasks.is_far_below(1_000, listed));
}
