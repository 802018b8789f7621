use scaling::{ReplicasWriter, WorkloadState};

use super::*;

fn workload(replicas: u32, scaled_at: Option<&str>) -> Workload {
    let writer = if scaled_at.is_some() {
        ReplicasWriter::Autoscaler
    } else {
        ReplicasWriter::Person
    };
    let scaled_at = scaled_at.map(|time| time.parse().expect("a time"));
    Workload {
        state: WorkloadState {
            replicas,
            ready: replicas,
            writer,
        },
        version: "1".into(),
        uid: "u".into(),
        scaled_at,
        set_by_hand_at: None,
        claimed_by: None,
    }
}

fn recovered(known: Option<u32>, workload: &Workload) -> RuleMemory {
    let mut memory = RuleMemory {
        replicas: known,
        ..RuleMemory::default()
    };
    recover_step(&mut memory, workload);
    memory
}

#[test]
fn a_step_whose_response_was_lost_counts_for_the_waiting_time() {
    let at = "2026-07-01T10:00:00Z";
    let up = recovered(Some(4), &workload(6, Some(at)));
    assert_eq!(
        (up.replicas, up.last_step_up, up.last_step_down),
        (Some(6), Some(at.parse().expect("a time")), None)
    );
    let down = recovered(Some(8), &workload(6, Some(at)));
    assert_eq!(
        (down.last_step_up, down.last_step_down),
        (None, Some(at.parse().expect("a time")))
    );
}

#[test]
fn measurements_from_before_a_long_pause_of_the_process_are_not_used() {
    let measured_at: Timestamp = "2026-07-01T10:00:00Z".parse().expect("a time");
    assert!(check_age(measured_at, measured_at + SignedDuration::from_secs(60)).is_ok());
    let refusal = check_age(measured_at, measured_at + SignedDuration::from_mins(10))
        .expect_err("they are old");
    assert_eq!(
        refusal.to_string(),
        "the measurements were 600 s old and were not used"
    );
}

#[test]
fn replicas_that_others_set_are_not_a_step() {
    assert_eq!(
        recovered(Some(4), &workload(6, None)),
        RuleMemory {
            replicas: Some(4),
            ..RuleMemory::default()
        }
    );
}
