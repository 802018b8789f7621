//! Random facts about many tasks, in random order and batches, with repetitions, from concurrent writers.

use std::sync::Arc;

use futures::future::join_all;
use rand::{
    RngExt, SeedableRng,
    rngs::StdRng,
    seq::{IndexedRandom, SliceRandom},
};
use task_model::{Fact, FactBody, Health, Problem, status};
use task_states::StateStore;

use crate::facts::{Task, tenant};

type Store = Arc<dyn StateStore>;

const WRITERS: usize = 8;
const TASKS: usize = 40;

fn bodies() -> Vec<FactBody> {
    let objects = vec![];
    vec![
        FactBody::Validated { objects: 1, warnings: vec![], added: vec!["a".into()] },
        FactBody::Rejected { problems: vec![Problem::error("code", "what")] },
        FactBody::ApplyStarted { objects: 1 },
        FactBody::Applied { observed_version: 50, objects: objects.clone(), kept: vec![], warnings: vec![] },
        FactBody::Failed { problems: vec![], objects: objects.clone() },
        FactBody::Reverted { to: 1, observed_version: 11 },
        FactBody::RollbackRequested { actor: None },
        FactBody::RollbackBlocked { problems: vec![], objects, since: None },
        FactBody::RolledBack { kept: vec![], warnings: vec![] },
    ]
}

fn random_fact(random: &mut StdRng, task: &Task) -> Fact {
    let revision = random.random_range(1..4);
    let health = *[Health::Healthy, Health::Progressing, Health::Degraded].choose(random).expect("some");
    // Chooses a version that belongs to this health only, because two observations of one version are always equal.
    let observed_version = random.random_range(0..60) * 3 + health as u64;
    let progress = FactBody::Progress { observed_version, health, objects: vec![], trial_step: None };
    let body = if random.random_bool(0.4) { progress } else { bodies().choose(random).expect("some").clone() };
    task.fact(revision, body)
}

fn seed() -> u64 {
    let seed = std::env::var("TESTKIT_SEED").ok().and_then(|s| s.parse().ok());
    let seed = seed.unwrap_or_else(rand::random);
    println!("again with TESTKIT_SEED={seed}");
    seed
}

pub async fn facts_in_any_order_from_concurrent_writers_give_the_same_status(store: Store) {
    let random = &mut StdRng::seed_from_u64(seed());
    let tenant = tenant();
    let tasks: Vec<_> = (0..TASKS).map(|n| Task::of(&tenant, &format!("task-{n}"))).collect();
    let facts: Vec<Vec<Fact>> =
        tasks.iter().map(|task| (0..random.random_range(1..30)).map(|_| random_fact(random, task)).collect()).collect();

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
    join_all(writers.map(tokio::spawn).collect::<Vec<_>>()).await.into_iter().for_each(|w| w.expect("no panic"));

    for (task, facts) in tasks.iter().zip(&facts) {
        let expected = status::compute_status(facts).expect("facts");
        let found = store.read_status(&task.key).await.expect("an answer").expect("the task");
        let version = found.version;
        assert!(version >= expected.version, "{version} < {}", expected.version);
        assert_eq!(*found, task_model::TaskStatus { version, ..expected });
    }
}
