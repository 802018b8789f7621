use proptest::prelude::*;

use super::*;
use crate::{Fact, FactBody};

fn fact(revision: Revision, body: FactBody) -> Fact {
    let id = uuid::Uuid::from_u128(7);
    Fact {
        tenant: "local".parse().expect("label"),
        task: TaskId::from(id),
        name: "demo".parse().expect("label"),
        revision,
        time: Timestamp::UNIX_EPOCH,
        stamps: Default::default(),
        body,
    }
}

fn submitted() -> FactBody {
    FactBody::Submitted {
        command: CommandKind::Apply,
        files: 1,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    }
}

fn applied() -> FactBody {
    FactBody::Applied {
        observed_version: 9,
        objects: vec![],
        kept: vec![],
        warnings: vec![],
    }
}

fn progress(observed_version: u64, health: Health) -> FactBody {
    FactBody::Progress {
        observed_version,
        health,
        objects: vec![],
        trial_step: None,
        after_failure: false,
    }
}

fn blocked(since: Option<Timestamp>) -> FactBody {
    FactBody::RollbackBlocked {
        problems: vec![],
        objects: vec![],
        since,
    }
}

fn every_body() -> Vec<FactBody> {
    vec![
        submitted(),
        FactBody::Validated {
            objects: 1,
            warnings: vec![],
            added: vec![],
        },
        FactBody::Rejected {
            problems: vec![Problem::error("x", "y")],
        },
        FactBody::ApplyStarted { objects: 1 },
        progress(1, Health::Progressing),
        progress(12, Health::Degraded),
        applied(),
        FactBody::Failed {
            problems: vec![],
            objects: vec![],
        },
        FactBody::Reverted {
            to: 1,
            observed_version: 11,
            kept: vec![],
        },
        FactBody::RollbackRequested { actor: None },
        blocked(None),
        FactBody::RolledBack {
            kept: vec![],
            warnings: vec![],
        },
    ]
}

fn compute_from(bodies: Vec<(Revision, FactBody)>) -> TaskStatus {
    let facts: Vec<_> = bodies.into_iter().map(|(r, b)| fact(r, b)).collect();
    compute_status(&facts).expect("some fact")
}

#[test]
fn longer_elapsed_times_have_fewer_decimals_and_larger_units() {
    let of = |millis| format_elapsed(SignedDuration::from_millis(millis));
    assert_eq!(
        [-5, 0, 20, 900, 3_440].map(of),
        ["0.00 s", "0.00 s", "0.02 s", "0.9 s", "3.4 s"]
    );
    assert_eq!(
        [120_000, 700_000, 86_400_000, 400_000_000].map(of),
        ["120 s", "11 min", "24 h", "4 d"]
    );
}

#[test]
fn a_task_without_facts_has_no_status() {
    assert_eq!(compute_status(&[]), None);
}

#[test]
fn a_late_fact_of_lower_rank_does_not_change_the_state() {
    let status = compute_from(vec![
        (1, submitted()),
        (1, applied()),
        (1, FactBody::ApplyStarted { objects: 1 }),
    ]);
    assert_eq!(
        (status.state, status.live_revision, status.version),
        (State::Done, Some(1), 3)
    );
}

#[test]
fn a_failed_revision_does_not_change_the_live_one() {
    let failed = FactBody::Failed {
        problems: vec![],
        objects: vec![],
    };
    let status = compute_from(vec![
        (1, submitted()),
        (1, applied()),
        (2, submitted()),
        (2, failed),
    ]);
    assert_eq!(
        (status.state, status.live_revision, status.desired_revision),
        (State::Failed, Some(1), 2)
    );
}

#[test]
fn a_rollback_wins_over_an_apply_that_ends_later() {
    let status = compute_from(vec![
        (1, submitted()),
        (2, FactBody::RollbackRequested { actor: None }),
        (1, applied()),
    ]);
    assert_eq!(status.state, State::RollingBack);
    let status = compute_from(vec![
        (
            2,
            FactBody::RolledBack {
                kept: vec![],
                warnings: vec![],
            },
        ),
        (1, applied()),
    ]);
    assert_eq!(
        (status.state, status.live_revision),
        (State::RolledBack, None)
    );
}

#[test]
fn a_deletion_is_blocked_since_the_time_that_the_report_names() {
    let [start, reported] =
        [60, 7_200].map(|second| Timestamp::from_second(second).expect("small"));
    let blocked_since = |since| {
        let report = Fact {
            time: reported,
            ..fact(1, blocked(since))
        };
        compute_status(&[report]).expect("a fact").revisions[0].transitions[0].time
    };
    assert_eq!(blocked_since(Some(start)), start);
    assert_eq!(
        blocked_since(None),
        reported,
        "reports of earlier versions name no time"
    );
}

#[test]
fn health_after_done_follows_the_newest_observation() {
    let done = vec![(1, submitted()), (1, applied())];
    let with = |observed_version, health| {
        let mut all = done.clone();
        all.push((1, progress(observed_version, health)));
        compute_from(all)
    };
    assert_eq!(with(3, Health::Progressing).health, Health::Healthy);
    let degraded = with(10, Health::Degraded);
    assert_eq!(
        (degraded.health, degraded.state),
        (Health::Degraded, State::Done)
    );
}

#[test]
fn health_after_a_revert_is_that_of_the_live_revision() {
    let failed = FactBody::Failed {
        problems: vec![],
        objects: vec![],
    };
    let reverted = |observed_version| {
        (
            2,
            FactBody::Reverted {
                to: 1,
                observed_version,
                kept: vec![],
            },
        )
    };
    let base = vec![
        (1, submitted()),
        (1, applied()),
        (2, submitted()),
        (2, failed),
    ];
    let with = |more: Vec<(Revision, FactBody)>| compute_from([base.clone(), more].concat());
    assert_eq!(with(vec![]).health, Health::Degraded);
    assert_eq!(
        with(vec![(2, progress(99, Health::Healthy))]).health,
        Health::Degraded
    );
    let back = with(vec![reverted(20)]);
    assert_eq!(
        (back.state, back.live_revision, back.health),
        (State::Failed, Some(1), Health::Healthy)
    );
    assert_eq!(
        with(vec![(2, progress(19, Health::Degraded)), reverted(20)]).health,
        Health::Healthy
    );
    assert_eq!(
        with(vec![reverted(20), (2, progress(20, Health::Degraded))]).health,
        Health::Healthy
    );
    assert_eq!(
        with(vec![reverted(20), (2, progress(21, Health::Degraded))]).health,
        Health::Degraded
    );
    assert_eq!(
        with(vec![(2, progress(21, Health::Healthy)), reverted(0)]).health,
        Health::Healthy
    );
}

fn validated() -> FactBody {
    FactBody::Validated {
        objects: 1,
        warnings: vec![],
        added: vec![],
    }
}

/// Returns the state of each revision, oldest first.
fn revision_states(bodies: Vec<(Revision, FactBody)>) -> Vec<State> {
    compute_from(bodies)
        .revisions
        .iter()
        .rev()
        .map(|r| r.state)
        .collect()
}

#[test]
fn an_unfinished_revision_is_superseded_by_a_later_accepted_one() {
    let under_way = vec![
        (1, submitted()),
        (1, validated()),
        (1, FactBody::ApplyStarted { objects: 1 }),
    ];
    let with =
        |more: Vec<(Revision, FactBody)>| revision_states([under_way.clone(), more].concat());
    assert_eq!(
        with(vec![(2, submitted())]),
        [State::ApplyingInCluster, State::Pending]
    );
    let rejected = FactBody::Rejected { problems: vec![] };
    assert_eq!(
        with(vec![(2, submitted()), (2, rejected)]),
        [State::ApplyingInCluster, State::Rejected]
    );
    assert_eq!(
        with(vec![(2, submitted()), (2, validated())]),
        [State::Superseded, State::Pending]
    );
    assert_eq!(with(vec![(2, applied())]), [State::Superseded, State::Done]);
    assert_eq!(
        with(vec![(2, FactBody::RollbackRequested { actor: None })]),
        [State::Superseded, State::RollingBack]
    );
    assert_eq!(
        with(vec![(1, applied()), (2, validated())]),
        [State::Done, State::Pending]
    );
}

#[test]
fn a_superseded_revision_names_its_successor() {
    let bodies = vec![
        (1, submitted()),
        (2, submitted()),
        (3, validated()),
        (4, FactBody::RollbackRequested { actor: None }),
    ];
    let status = compute_from(bodies);
    let successors: Vec<_> = status
        .revisions
        .iter()
        .map(|r| (r.revision, r.superseded_by))
        .collect();
    assert_eq!(
        successors,
        [(4, None), (3, Some(4)), (2, Some(3)), (1, Some(3))]
    );
    let last = status.revisions[3]
        .transitions
        .last()
        .expect("a transition");
    assert_eq!(
        (last.state, last.event.as_str()),
        (State::Superseded, "task.validated")
    );
    assert_eq!((status.state, status.version), (State::RollingBack, 4));
}

proptest! {
    #[test]
    fn a_task_is_never_superseded_and_final_states_never_change(
        picks in prop::collection::vec((1u32..5, 0usize..12), 1..30),
    ) {
        let kinds = every_body();
        let facts: Vec<_> = picks.iter().map(|&(r, k)| fact(r, kinds[k].clone())).collect();
        let status = compute_status(&facts).expect("some fact");
        prop_assert!(status.state != State::Superseded);
        for revision in &status.revisions {
            let alone = compute_status(facts.iter().filter(|f| f.revision == revision.revision)).expect("its own facts");
            prop_assert!(!alone.state.is_final() || alone.state == revision.state);
            prop_assert_eq!(revision.state == State::Superseded, revision.superseded_by.is_some());
        }
    }

    #[test]
    fn status_does_not_depend_on_order_or_repetition(
        picks in prop::collection::vec((1u32..4, 0usize..12), 1..30),
        seed in any::<prop::sample::Index>(),
    ) {
        let kinds = every_body();
        let facts: Vec<_> = picks.iter().map(|&(r, k)| fact(r, kinds[k].clone())).collect();
        let mut shuffled = facts.clone();
        shuffled.rotate_left(seed.index(facts.len()));
        shuffled.reverse();
        shuffled.push(facts[0].clone());
        prop_assert_eq!(compute_status(&facts), compute_status(&shuffled));
    }
}
