use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use scaling::{Cause, Decision, Reason, ReplicaLimits, WorkloadKind, WorkloadRef};

use super::*;

const RETENTION: Retention = Retention {
    age: SignedDuration::from_hours(48),
    bytes: 1 << 30,
};

async fn records() -> Records {
    let database = Database::open_temporary().expect("a database");
    Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ))
}

fn decision(rule: &str, at: Timestamp, from: u32, to: u32) -> RecordedDecision {
    let workload = WorkloadRef {
        kind: WorkloadKind::Deployment,
        namespace: "shop".to_owned(),
        name: rule.to_owned(),
    };
    let reason = Reason {
        cause: Cause::Metric,
        text: String::new(),
    };
    let decision = Decision {
        from,
        to,
        reason,
        limits: ReplicaLimits { min: 1, max: 20 },
        metrics: vec![],
    };
    RecordedDecision {
        at,
        rule: rule.to_owned(),
        workload,
        applied: true,
        decision,
    }
}

fn minutes_ago(minutes: i64) -> Timestamp {
    Timestamp::now() - SignedDuration::from_mins(minutes)
}

#[tokio::test]
async fn a_new_leader_reads_what_a_replica_recorded_that_started_later() {
    let records = records().await;
    let waiting = Recorder::new(&records, RETENTION);
    // The start of a block identifies it, in milliseconds.
    tokio::time::sleep(Duration::from_millis(2)).await;
    let leader = Recorder::new(&records, RETENTION);
    leader.add_decision(decision("gateway", minutes_ago(5), 2, 4));
    leader.store_current_block().await.expect("stored");
    let recording = waiting
        .read_recording(minutes_ago(60), |_| false)
        .await
        .expect("recordings");
    assert_eq!(
        recording
            .decisions()
            .map(|one| one.decision.to)
            .collect::<Vec<_>>(),
        [4]
    );
}

/// Returns the replicas that the decisions of the last half hour chose, newest first.
async fn recent_replicas(recorder: &Recorder) -> Vec<u32> {
    let decisions = recorder
        .read_decisions(minutes_ago(30), 100, |_| true)
        .await
        .expect("decisions");
    decisions.iter().map(|one| one.decision.to).collect()
}

#[tokio::test]
async fn recent_decisions_of_all_replicas_stay_in_memory() {
    let records = records().await;
    let (previous, leader) = (
        Recorder::new(&records, RETENTION),
        Recorder::new(&records, RETENTION),
    );
    previous.add_decision(decision("gateway", minutes_ago(40), 1, 2));
    previous.add_decision(decision("gateway", minutes_ago(20), 2, 4));
    previous.store_current_block().await.expect("stored");
    leader.add_decision(decision("gateway", minutes_ago(5), 6, 8));
    leader.read_earlier_leaders().await.expect("read");
    for block in records.scaling().list_recordings().await.expect("a list") {
        records
            .scaling()
            .delete_recording(block)
            .await
            .expect("deleted");
    }
    assert_eq!(recent_replicas(&leader).await, [8, 4]);
    // The previous leader stores its last decisions late.
    previous.add_decision(decision("gateway", minutes_ago(10), 4, 6));
    previous.store_current_block().await.expect("stored");
    leader.read_earlier_leaders().await.expect("read");
    assert_eq!(recent_replicas(&leader).await, [8, 6, 4]);
}

#[test]
fn many_decisions_replace_the_oldest_ones_in_memory() {
    let at = |second: u32| Timestamp::UNIX_EPOCH + SignedDuration::from_secs(second.into());
    let mut recent = RecentDecisions::default();
    recent.include(at(0), &[], &Recording::default());
    recent.add(decision("quiet", at(0), 5, 5));
    for second in 1..40_000 {
        recent.add(decision("busy", at(second), second, second + 1));
    }
    assert!(recent.find_since(at(0)).is_none());
    let count = |recent: &RecentDecisions, rule: &str| {
        let recording = recent.find_since(at(39_000)).expect("the newest decisions");
        recording.decisions().filter(|one| one.rule == rule).count()
    };
    assert!((1_000..30_000).contains(&count(&recent, "busy")));
    // The last decision of a rule stays, so its repetition is still recognized.
    recent.add(decision("quiet", at(40_000), 5, 5));
    assert_eq!(count(&recent, "quiet"), 1);
}
