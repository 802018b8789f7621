//! Random facts about many tasks, in random order and batches, with repetitions, from concurrent writers.

use std::{ops::Range, sync::Arc};

use futures::future::join_all;
use rand::{
    RngExt, SeedableRng,
    rngs::StdRng,
    seq::{IndexedRandom, SliceRandom},
};
use task_model::{Fact, FactBody, Health, Problem, Revision, State, TaskKey, TaskStatus, status};
use task_states::StateStore;

use crate::facts::{Task, tenant};

type Store = Arc<dyn StateStore>;

const WRITERS: usize = 8;
const TASKS: usize = 40;

fn bodies() -> Vec<FactBody> {
    let objects = vec![];
    vec![
        FactBody::Validated {
            objects: 1,
            warnings: vec![],
            added: vec!["a".into()],
        },
        FactBody::Rejected {
            problems: vec![Problem::error("code", "what")],
        },
        FactBody::ApplyStarted { objects: 1 },
        FactBody::Applied {
            observed_version: 50,
            objects: objects.clone(),
            kept: vec![],
            warnings: vec![],
        },
        FactBody::Failed {
            problems: vec![],
            objects: objects.clone(),
        },
        FactBody::Reverted {
            to: 1,
            observed_version: 11,
            kept: vec![],
        },
        FactBody::RollbackRequested { actor: None },
        FactBody::RollbackBlocked {
            problems: vec![],
            objects,
            since: None,
        },
        FactBody::RolledBack {
            kept: vec![],
            warnings: vec![],
        },
    ]
}

fn random_fact(random: &mut StdRng, task: &Task, revisions: Range<Revision>) -> Fact {
    let revision = random.random_range(revisions);
    let health = *[Health::Healthy, Health::Progressing, Health::Degraded]
        .choose(random)
        .expect("some");
    // Chooses a version that belongs to this health only, because two observations of one version are always equal.
    let observed_version = random.random_range(0..60) * 3 + health as u64;
    let progress = FactBody::Progress {
        observed_version,
        health,
        objects: vec![],
        trial_step: None,
        after_failure: false,
    };
    let body = if random.random_bool(0.4) {
        progress
    } else {
        bodies().choose(random).expect("some").clone()
    };
    task.fact(revision, body)
}

fn seed() -> u64 {
    let seed = std::env::var("TESTKIT_SEED")
        .ok()
        .and_then(|s| s.parse().ok());
    let seed = seed.unwrap_or_else(rand::random);
    println!("again with TESTKIT_SEED={seed}");
    seed
}

pub async fn facts_in_any_order_from_concurrent_writers_give_the_same_status(store: Store) {
    let random = &mut StdRng::seed_from_u64(seed());
    let tenant = tenant();
    let tasks: Vec<_> = (0..TASKS)
        .map(|n| Task::of(&tenant, &format!("task-{n}")))
        .collect();
    let facts: Vec<Vec<Fact>> = tasks
        .iter()
        .map(|task| {
            (0..random.random_range(1..30))
                .map(|_| random_fact(random, task, 1..4))
                .collect()
        })
        .collect();

    let writers = (0..WRITERS).map(|_| {
        // Every writer adds all facts in a different order, as with redelivered messages.
        let mut own = facts.concat();
        own.shuffle(random);
        let size = random.random_range(1..40);
        let store = store.clone();
        async move {
            for batch in own.chunks(size) {
                store.add_facts(batch).await.expect("an answer");
            }
        }
    });
    join_all(writers.map(tokio::spawn).collect::<Vec<_>>())
        .await
        .into_iter()
        .for_each(|w| w.expect("no panic"));

    for (task, facts) in tasks.iter().zip(&facts) {
        let expected = status::compute_status(facts).expect("facts");
        let found = store
            .read_status(&task.key)
            .await
            .expect("an answer")
            .expect("the task");
        let version = found.version;
        assert!(
            version >= expected.version,
            "{version} < {}",
            expected.version
        );
        assert_eq!(
            *found,
            TaskStatus {
                version,
                ..expected
            }
        );
    }
}

pub async fn a_recent_status_agrees_with_the_whole_one(store: Store) {
    let random = &mut StdRng::seed_from_u64(seed());
    let task = Task::new();
    let mut shortened = 0;

    for step in 0..150 {
        // Facts arrive late, and revisions have gaps. For a while, none succeeds.
        let mut facts: Vec<_> = (0..4)
            .map(|_| random_fact(random, &task, step / 2 + 1..step + 4))
            .collect();
        if (60..100).contains(&step) {
            facts.retain(|fact| {
                !matches!(
                    fact.body,
                    FactBody::Applied { .. } | FactBody::RolledBack { .. }
                )
            });
        }
        facts.push(Fact {
            revision: step + 1,
            ..task.submitted()
        });
        if step >= 130 {
            facts.push(Fact {
                revision: step + 5,
                ..task.applied()
            });
        }
        store.add_facts(&facts).await.expect("an answer");
        if step % 25 == 24 {
            store
                .remove_revisions(&task.key, &[step / 5])
                .await
                .expect("an answer");
        }

        let recent = store
            .read_recent_status(&task.key)
            .await
            .expect("an answer")
            .expect("the task");
        let whole = store
            .read_status(&task.key)
            .await
            .expect("an answer")
            .expect("the task");
        let mut revisions = whole.revisions.clone();
        if recent.revisions.len() < revisions.len() {
            revisions.retain(|revision| revision.revision + 16 > whole.desired_revision);
            assert!(
                revisions
                    .iter()
                    .any(|revision| matches!(revision.state, State::Done | State::RolledBack))
            );
            shortened += 1;
        }
        let (created, updated) = (recent.created, recent.updated);
        assert_eq!(
            *recent,
            TaskStatus {
                revisions,
                created,
                updated,
                ..(*whole).clone()
            },
            "step {step}"
        );
    }

    assert!(
        shortened >= 19,
        "only {shortened} statuses have left revisions out"
    );
    let foreign = TaskKey {
        tenant: tenant(),
        id: task.key.id,
    };
    assert_eq!(
        store.read_recent_status(&foreign).await.expect("an answer"),
        None
    );
    assert_eq!(
        store
            .read_recent_status(&Task::new().key)
            .await
            .expect("an answer"),
        None
    );
}
