//! Lists which tasks of a tenant run and wait, from their pods and from the Workloads of Kueue.

#[cfg(test)]
mod tests;

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use manifests::{
    annotations::{QUEUE_GATE, TENANT},
    read_reserved,
};
use serde_json::Value;
use task_model::{
    TaskId, Tenant,
    api::{Priority, QueuedTask, Reserved},
};

use crate::{
    Engine, StepError,
    api::{Accept, Api, Call, SendDeadline},
    fair_share::{has_coordinator, is_queued_job, read_priority},
    problems::shorten,
    task::read_task_key,
    view,
};

/// Versions of Kueue's API, newest first.
const KUEUE_APIS: [&str; 2] = [
    "/apis/kueue.x-k8s.io/v1beta2",
    "/apis/kueue.x-k8s.io/v1beta1",
];

/// Objects of a tenant.
#[derive(Default)]
struct QueueObjects {
    pods: Vec<Value>,
    jobs: Vec<Value>,
    workloads: Vec<Value>,
}

impl Engine {
    /// Returns the tasks with pods that run or wait: first those that only run, then the others in their order. Their
    /// names and senders are not filled in.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn read_queue(&self, tenant: &Tenant) -> Result<Vec<QueuedTask>, StepError> {
        let process = self
            .api
            .for_session(None, SendDeadline::unlimited(), Duration::ZERO);
        let run_as = manifests::impersonated_user(tenant);
        let account =
            self.api
                .for_session(run_as.as_deref(), SendDeadline::unlimited(), Duration::ZERO);

        let selector = format!("{TENANT}={}", tenant.name);
        let own = [("labelSelector", selector.as_str())];

        let may_list_all = tenant.every_namespace
            && list_items(&process, "/api/v1/pods", &[("limit", "1")])
                .await?
                .is_some();
        let scopes = if may_list_all {
            vec![String::new()]
        } else {
            tenant
                .namespaces
                .iter()
                .map(|namespace| format!("/namespaces/{namespace}"))
                .collect()
        };

        let mut objects = QueueObjects::default();
        for scope in scopes {
            objects.pods.extend(
                list_items(&process, &format!("/api/v1{scope}/pods"), &own)
                    .await?
                    .unwrap_or_default(),
            );
            if self.queue.is_none() {
                continue;
            }

            objects.jobs.extend(
                list_items(&process, &format!("/apis/batch/v1{scope}/jobs"), &own)
                    .await?
                    .unwrap_or_default(),
            );
            for api in KUEUE_APIS {
                if let Some(workloads) =
                    list_items(&account, &format!("{api}{scope}/workloads"), &[]).await?
                {
                    objects.workloads.extend(workloads);
                    break;
                }
            }
        }

        Ok(order_tasks(&objects))
    }
}

/// Returns the queue for the coordinators of runs, if the namespace has one next to `queue`. It keeps them out of the
/// default queue, where they would take the places of their workers.
pub(crate) async fn find_coordinator_queue(
    api: &Api,
    queue: &str,
    namespace: &str,
) -> Result<Option<String>, StepError> {
    let name = format!("{queue}-coordinators");
    let path = format!(
        "{}/namespaces/{namespace}/localqueues/{name}",
        KUEUE_APIS[0]
    );

    match api.send(&Call::get(&path, &[], Accept::Metadata)).await {
        Ok(_) => Ok(Some(name)),
        Err(error)
            if error
                .refusal()
                .is_some_and(|refusal| matches!(refusal.code, 403 | 404)) =>
        {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the items of a list; `None` if it does not exist or may not be read.
pub(crate) async fn list_items(
    api: &Api,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Option<Vec<Value>>, StepError> {
    match api.send(&Call::get(path, query, Accept::Object)).await {
        Ok(mut list) => Ok(Some(
            list.body["items"]
                .as_array_mut()
                .map(std::mem::take)
                .unwrap_or_default(),
        )),
        Err(error) if error.refusal().is_some() => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn order_tasks(objects: &QueueObjects) -> Vec<QueuedTask> {
    let mut by_id = BTreeMap::new();
    for pod in objects.pods.iter().filter(|pod| is_active(pod)) {
        let Some(task) = find_task(&mut by_id, pod) else {
            continue;
        };
        if view::list(pod, "/spec/schedulingGates")
            .iter()
            .any(|gate| gate["name"] == QUEUE_GATE)
        {
            add_queued(task, pod, 1, &objects.workloads);
        } else if view::text(pod, "/spec/nodeName").is_empty() {
            add_waiting(task, pod, 1);
            task.waiting_for
                .get_or_insert_with(|| "a node that fits".to_owned());
        } else if !has_coordinator(pod) {
            task.running += 1;
            task.reserved.add_times(read_reserved(pod), 1.0);
        }
    }

    for job in objects.jobs.iter().filter(|job| is_queued_job(job)) {
        let Some(task) = find_task(&mut by_id, job) else {
            continue;
        };
        add_queued(
            task,
            job,
            u32::try_from(view::int(job, "/spec/parallelism"))
                .unwrap_or(1)
                .max(1),
            &objects.workloads,
        );
    }

    let mut tasks: Vec<QueuedTask> = by_id.into_values().collect();
    // Kueue takes higher priorities first, and then older Workloads.
    tasks.sort_by_key(|task| {
        (
            task.before.is_some(),
            Reverse(task.priority),
            task.waiting_since,
        )
    });

    for (place, task) in (0..).zip(tasks.iter_mut().filter(|task| task.before.is_some())) {
        task.before = Some(place);
    }
    tasks
}

fn is_active(pod: &Value) -> bool {
    !matches!(view::text(pod, "/status/phase"), "Succeeded" | "Failed")
        && !view::is_terminating(pod)
}

fn find_task<'a>(
    by_id: &'a mut BTreeMap<TaskId, QueuedTask>,
    object: &Value,
) -> Option<&'a mut QueuedTask> {
    let key = read_task_key(object)?;
    let task = by_id.entry(key.id).or_insert_with(|| QueuedTask {
        tenant: key.tenant,
        id: key.id,
        name: None,
        person: None,
        priority: Priority::Normal,
        running: 0,
        reserved: Reserved::default(),
        waiting: 0,
        waiting_since: None,
        waiting_for: None,
        before: None,
    });

    // A coordinator, and the pods of a Job, have no priority of their own.
    if read_priority(object) != Priority::Normal && task.priority != Priority::High {
        task.priority = read_priority(object);
    }
    Some(task)
}

fn add_waiting(task: &mut QueuedTask, object: &Value, pods: u32) {
    task.waiting += pods;
    task.waiting_since = task
        .waiting_since
        .into_iter()
        .chain(view::time(object, "/metadata/creationTimestamp"))
        .min();
}

fn add_queued(task: &mut QueuedTask, object: &Value, pods: u32, workloads: &[Value]) {
    add_waiting(task, object, pods);
    let workload = workloads.iter().find(|workload| {
        view::list(workload, "/metadata/ownerReferences")
            .iter()
            .any(|owner| owner["uid"] == object["metadata"]["uid"])
    });
    let message = workload
        .and_then(|workload| view::condition(workload, "QuotaReserved"))
        .map(|c| view::text(c, "/message"));
    // Kueue may not have looked at each pod of a task.
    if task.before.is_none() || message.is_some() {
        task.waiting_for = Some(translate_reason(message.unwrap_or_default()));
    }
    task.before = Some(0);
}

/// Returns what a Workload waits for, from the message of Kueue.
fn translate_reason(message: &str) -> String {
    let name_resource = |after: &str| match message.split_once(after)?.1.split(' ').next()? {
        "cpu" => Some("CPU"),
        "nvidia.com/gpu" => Some("GPUs"),
        "ephemeral-storage" => Some("disk space"),
        other => Some(other),
    };

    if let Some(resource) = name_resource("insufficient quota for ") {
        return format!(
            "more {resource} than the tenant can ever get; ask for less, or ask an administrator for more"
        );
    }
    match name_resource("insufficient unused quota for ") {
        _ if message.contains("Pending the preemption") => "other pods to give way".to_owned(),
        Some(resource) => format!("{resource} in the tenant's share of the cluster"),
        None if message.is_empty() || message.starts_with("Quota reserved") => {
            "the tenant's share of the cluster".to_owned()
        }
        None => format!("Kueue, which says: {}", shorten(message)),
    }
}
