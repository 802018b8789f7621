use messaging::{Route, topology::STATUS_WORKER};
use task_model::{FactBody, TaskKey};
use testkit_base::await_within;

use crate::harness::{
    Harness, applied, apply_action, fact, new_command, new_key, send, submitted, wait_for_state,
};

/// Stores the command of a new task. A request removes a state that has no command.
async fn create_task(harness: &Harness) -> TaskKey {
    let key = new_key();
    harness
        .context
        .records
        .create_command(&new_command(&key, 1, apply_action()))
        .await
        .expect("stored");
    key
}

#[tokio::test]
async fn published_facts_change_the_status() {
    let harness = Harness::new().await;
    harness.start_consumer();
    let key = create_task(&harness).await;
    for body in [
        submitted(),
        FactBody::ApplyStarted { objects: 1 },
        applied(),
    ] {
        harness.publish(&fact(&key, 1, body)).await;
    }
    let status = wait_for_state(&harness, &format!("/status/{}", key.id), "DONE").await;
    assert_eq!(
        (&status["live_revision"], &status["desired_revision"]),
        (&1.into(), &1.into())
    );
}

#[tokio::test]
async fn a_thousand_tasks_get_a_status() {
    let harness = Harness::new().await;
    harness.start_consumer();
    let keys = futures::future::join_all((0..1000).map(|_| create_task(&harness))).await;
    let facts: Vec<_> = keys.iter().map(|k| fact(k, 1, submitted())).collect();
    futures::future::join_all(facts.iter().map(|f| harness.publish(f))).await;
    for key in &keys {
        // Version 0 is the status that follows from the command alone.
        let (_, status) = send(harness.get(&format!("/status/{}?after=0&wait=60s", key.id))).await;
        assert_eq!(
            (&status["state"], &status["version"]),
            (&"PENDING".into(), &1.into()),
            "{status}"
        );
    }
    let (_, page) = send(harness.get("/status?limit=200")).await;
    assert_eq!(page["tasks"].as_array().map(Vec::len), Some(200));
}

#[tokio::test]
async fn an_invalid_message_becomes_a_dead_letter() {
    let harness = Harness::new().await;
    harness.start_consumer();
    let key = new_key();
    let mut message = task_history::to_message(&fact(&key, 1, submitted()));
    message.body = "{}".into();
    harness
        .context
        .bus
        .publish(&Route::Queue(&STATUS_WORKER), message.clone())
        .await
        .expect("confirmed");
    let given_up = async {
        loop {
            let letters = harness
                .context
                .bus
                .list_dead_letters(10)
                .await
                .expect("listed");
            if let Some(letter) = letters.into_iter().next() {
                return letter;
            }
            tokio::task::yield_now().await;
        }
    };
    let letter = await_within(
        "the dead letter",
        std::time::Duration::from_secs(10),
        given_up,
    )
    .await;
    assert_eq!(letter.id, message.id);
}
