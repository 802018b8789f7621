use jiff::Timestamp;
use task_model::{fact::CommandKind, status::Transition};

use super::*;

#[test]
fn the_time_of_a_resumed_deletion_counts_from_its_command() {
    let transition = |second, state| {
        let time = Timestamp::from_second(second).expect("in range");
        Transition { event: String::new(), state, time, stamps: Default::default() }
    };
    let blocked = RevisionStatus {
        provenance: Default::default(),
        actor: None,
        revision: 2,
        command: CommandKind::Delete,
        to: None,
        rotate_credentials: false,
        restart: false,
        rerun: false,
        take_over: false,
        state: State::RollbackBlocked,
        superseded_by: None,
        transitions: vec![transition(0, State::RollingBack), transition(120, State::RollbackBlocked)],
        problems: vec![],
        added: vec![],
        files: 0,
    };
    let resumed_at = Instant::now();
    let resumed = ResumedDeletion::new(blocked.clone(), resumed_at);
    let is_outdated = |end: &RevisionStatus, after| resumed.is_outdated(end, resumed_at + Duration::from_secs(after));
    assert!(is_outdated(&blocked, 120) && !is_outdated(&blocked, 140));
    let other = RevisionStatus { problems: vec![Problem::error("rollback_blocked", "waits for b")], ..blocked };
    assert!(!is_outdated(&other, 1));
}
