use serde_json::json;
use task_model::annotations;

use super::*;

fn describe_pod(task: TaskId, uid: &str, minute: u32, class: &str, spec: &Value) -> Value {
    let labels = json!({annotations::TASK: task, annotations::TENANT: "team", "kueue.x-k8s.io/priority-class": class});
    let created = format!("2027-01-01T00:{minute:02}:00Z");
    json!({"metadata": {"uid": uid, "labels": labels, "creationTimestamp": created}, "spec": spec})
}

#[test]
fn waiting_tasks_are_ordered_by_priority_and_then_by_age() {
    let [running, old, new, urgent] = [(); 4].map(|()| TaskId::new());
    let gated = json!({"schedulingGates": [{"name": QUEUE_GATE}]});
    let placed =
        json!({"nodeName": "a", "containers": [{"resources": {"requests": {"cpu": "2"}}}]});
    let message = "couldn't assign flavors to pod set main: insufficient unused quota for cpu in flavor any, 1 more needed";
    let workload = json!({
        "metadata": {"ownerReferences": [{"uid": "n"}]},
        "status": {"conditions": [{"type": "QuotaReserved", "message": message}]},
    });
    let pods = vec![
        describe_pod(new, "n", 5, "", &gated),
        describe_pod(old, "o1", 9, "", &gated),
        describe_pod(old, "o2", 1, "", &gated),
        describe_pod(urgent, "u", 8, "marea-high", &gated),
        describe_pod(running, "r", 0, "marea-low", &placed),
    ];
    let tasks = order_tasks(&QueueObjects {
        pods,
        jobs: vec![],
        workloads: vec![workload],
    });
    let places: Vec<_> = tasks
        .iter()
        .map(|task| (task.id, task.running, task.waiting, task.before))
        .collect();
    assert_eq!(
        places,
        [
            (running, 1, 0, None),
            (urgent, 0, 1, Some(0)),
            (old, 0, 2, Some(1)),
            (new, 0, 1, Some(2))
        ]
    );
    assert_eq!(
        (tasks[0].reserved.cpu, tasks[0].priority),
        (2.0, Priority::Low)
    );
    assert_eq!(
        tasks[3].describe_waiting().as_deref(),
        Some("CPU in the tenant's share of the cluster; 2 tasks of the tenant are before it")
    );
}

#[test]
fn a_request_beyond_the_whole_quota_is_named_as_such() {
    let message = "couldn't assign flavors to pod set main: insufficient quota for memory in flavor any, previously \
                   considered podsets requests (0) + current podset request (64Gi) > maximum capacity (16Gi)";
    assert!(translate_reason(message).starts_with("more memory than the tenant can ever get"));
}
