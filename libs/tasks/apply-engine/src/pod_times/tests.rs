use serde_json::json;
use task_model::{TaskId, annotations};

use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).expect("in range")
}

fn describe_pod(uid: &str, finished: Option<i64>) -> Value {
    let labels = json!({annotations::TASK: TaskId::new(), annotations::TENANT: "team"});
    let status = match finished {
        None => json!({"phase": "Running", "startTime": at(0)}),
        Some(end) => {
            let container = json!({"state": {"terminated": {"finishedAt": at(end)}}});
            json!({"phase": "Failed", "startTime": at(0), "containerStatuses": [container]})
        }
    };
    json!({"metadata": {"uid": uid, "labels": labels}, "status": status})
}

fn take(pods: &WatchedPods, now: i64) -> Vec<(String, i64, PodState)> {
    let times = pods.take_times(at(now)).into_iter();
    let mut ends: Vec<_> = times
        .map(|time| {
            (
                time.uid,
                time.until.duration_since(time.started).as_secs(),
                time.state,
            )
        })
        .collect();
    ends.sort_by(|a, b| a.0.cmp(&b.0));
    ends
}

#[test]
fn a_pod_counts_from_its_start_to_its_own_end_and_not_while_it_waits() {
    let pods = WatchedPods::default();
    let mut waiting = describe_pod("waiting", None);
    waiting["status"] = json!({"phase": "Pending"});
    pods.replace_pods(&[describe_pod("a", None), waiting], at(5));
    assert_eq!(take(&pods, 20), [("a".to_owned(), 20, PodState::Running)]);
    pods.remove_pod(&describe_pod("a", Some(25)), at(40));
    assert_eq!(take(&pods, 50), [("a".to_owned(), 25, PodState::Ended)]);
    assert_eq!(take(&pods, 60), []);
}

#[test]
fn a_pod_that_disappears_during_an_outage_counts_until_the_outage() {
    let pods = WatchedPods::default();
    pods.replace_pods(
        &[describe_pod("gone", None), describe_pod("stays", None)],
        at(5),
    );
    pods.mark_blind(at(10));
    pods.mark_blind(at(300));
    assert_eq!(
        take(&pods, 400),
        ["gone", "stays"].map(|uid| (uid.to_owned(), 10, PodState::Running))
    );
    pods.replace_pods(&[describe_pod("stays", None)], at(500));
    assert_eq!(
        take(&pods, 600),
        [
            ("gone".to_owned(), 10, PodState::Gone),
            ("stays".to_owned(), 600, PodState::Running)
        ]
    );
}

#[test]
fn a_pod_on_a_lost_node_counts_until_the_end_of_its_grace_period() {
    let pods = WatchedPods::default();
    let mut lost = describe_pod("a", None);
    lost["metadata"]["deletionTimestamp"] = json!(at(40));
    pods.set_pod(&lost, at(10));
    assert_eq!(
        take(&pods, 3_600),
        [("a".to_owned(), 40, PodState::Running)]
    );
}
