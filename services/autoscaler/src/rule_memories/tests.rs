use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use scaling::Pause;

use super::*;

async fn records() -> Records {
    let database = Database::open_temporary().expect("a database");
    Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ))
}

fn paused() -> RuleMemory {
    let pause = Pause {
        since: Timestamp::UNIX_EPOCH,
        until: None,
        down_only: false,
    };
    RuleMemory {
        pause: Some(pause),
        ..RuleMemory::default()
    }
}

#[tokio::test]
async fn a_pause_survives_a_change_of_leader() {
    let records = records().await;
    let first = RuleMemories::take_over(&records, "first").await;
    first.set("gateway", paused());
    assert!(first.store().await.expect("stored"));
    let second = RuleMemories::take_over(&records, "second").await;
    assert_eq!(second.get("gateway"), paused());
    assert_eq!(second.get("other"), RuleMemory::default());
}

#[tokio::test]
async fn a_leader_that_wakes_up_does_not_overwrite_the_state_of_its_successor() {
    let records = records().await;
    let first = RuleMemories::take_over(&records, "first").await;
    let second = RuleMemories::take_over(&records, "second").await;
    second.set("gateway", paused());
    assert!(second.store().await.expect("stored"));
    first.set(
        "gateway",
        RuleMemory {
            replicas: Some(2),
            ..RuleMemory::default()
        },
    );
    assert!(!first.store().await.expect("an answer"));
    assert_eq!(
        RuleMemories::take_over(&records, "third")
            .await
            .get("gateway"),
        paused()
    );
}

#[tokio::test]
async fn a_state_whose_response_was_lost_is_continued() {
    let records = records().await;
    let memories = RuleMemories::take_over(&records, "first").await;
    memories.set("gateway", paused());
    assert!(memories.store().await.expect("stored"));
    memories.state.lock().position -= 1;
    memories.set("gateway", RuleMemory::default());
    assert!(memories.store().await.expect("an answer") && memories.store().await.expect("stored"));
    assert_eq!(
        RuleMemories::take_over(&records, "second")
            .await
            .get("gateway"),
        RuleMemory::default()
    );
}

#[tokio::test]
async fn the_memory_of_a_removed_rule_is_forgotten_after_a_week() {
    let memories = RuleMemories::take_over(&records().await, "first").await;
    memories.set("gateway", paused());
    let start = Timestamp::UNIX_EPOCH;
    memories.mark_removed(|_| false, start);
    memories.mark_removed(|_| false, start + SignedDuration::from_hours(6 * 24));
    assert_eq!(memories.get("gateway"), paused());
    memories.mark_removed(|_| false, start + SignedDuration::from_hours(8 * 24));
    assert_eq!(memories.get("gateway"), RuleMemory::default());
}
