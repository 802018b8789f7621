use jiff::Timestamp;
use task_model::{fact::CommandKind, status::Transition};

use super::*;

fn create_transition(event: &str, second: i64, state: State) -> Transition {
    let time = Timestamp::from_second(second).expect("in range");
    Transition {
        event: event.to_owned(),
        state,
        time,
        stamps: Default::default(),
    }
}

fn create_revision(command: CommandKind, transitions: Vec<Transition>) -> RevisionStatus {
    RevisionStatus {
        provenance: Default::default(),
        actor: None,
        revision: 2,
        command,
        to: None,
        rotate_credentials: false,
        restart: false,
        rerun: false,
        take_over: false,
        state: transitions.last().expect("one at least").state,
        superseded_by: None,
        transitions,
        problems: vec![],
        added: vec![],
        files: 0,
    }
}

#[test]
fn a_reverted_revision_is_awaited_until_the_cause_of_its_failure_has_arrived() {
    let lacks = |events: &[&str]| {
        let transitions = events
            .iter()
            .map(|event| create_transition(event, 0, State::Failed))
            .collect();
        lacks_cause(&create_revision(CommandKind::Apply, transitions))
    };
    assert!(lacks(&["task.reverted"]));
    assert!(!lacks(&["task.failed", "task.reverted"]) && !lacks(&["task.failed"]));
}

#[test]
fn the_time_of_a_resumed_deletion_counts_from_its_command() {
    let transitions = vec![
        create_transition("", 0, State::RollingBack),
        create_transition("", 120, State::RollbackBlocked),
    ];
    let blocked = create_revision(CommandKind::Delete, transitions);
    let resumed_at = Instant::now();
    let resumed = ResumedDeletion::new(blocked.clone(), resumed_at);
    let is_outdated = |end: &RevisionStatus, after| {
        resumed.is_outdated(end, resumed_at + Duration::from_secs(after))
    };
    assert!(is_outdated(&blocked, 120) && !is_outdated(&blocked, 140));
    let other = RevisionStatus {
        problems: vec![Problem::error("rollback_blocked", "waits for b")],
        ..blocked
    };
    assert!(!is_outdated(&other, 1));
}
