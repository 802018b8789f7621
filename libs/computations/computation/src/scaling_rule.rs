//! Scaling of the workers.

use std::fmt::Write as _;

use manifests::annotations::{AUTOSCALE, MAX_REPLICAS, SCALING_RULES};
use task_model::{TaskName, TaskServer};

use crate::{Computation, Workers};

/// Queue with one message per piece of work.
pub const QUEUE: &str = "work";
/// Time after which idle workers end. Short, because the splitter or the joiner may need their room.
pub(crate) const IDLE_TIME: &str = "5s";
/// Queue to which each idle runner adds a binding, with the name of its pod as the key.
pub const IDLE_QUEUE: &str = "idle";

/// Returns the name of the Deployment with the workers of a size.
pub(crate) fn name_workers(task: &TaskName, size: u8) -> String {
    if size == 0 {
        format!("{task}-worker")
    } else {
        format!("{task}-worker{}", size + 1)
    }
}

/// Returns the queue with the pieces for the runners of a size.
pub fn name_work_queue(size: u8) -> String {
    if size == 0 {
        QUEUE.to_owned()
    } else {
        format!("{QUEUE}-{}", size + 1)
    }
}

/// Returns the queue in which a coordinator keeps one message per worker that it needs of a size. It is a classic queue,
/// because the broker reports the length of a quorum queue five seconds late.
pub fn name_demand_queue(size: u8) -> String {
    format!("demand-{}", size + 1)
}

/// Returns the ConfigMap with the rule that scales the workers with their queue, as a further document. Empty if the
/// computation has no RabbitMQ.
pub(crate) fn write_scaling_rule(computation: &Computation) -> String {
    if !computation.list_needs().contains(&TaskServer::Rabbitmq) {
        return String::new();
    }
    write_queue_rule(&computation.name, computation.workers)
}

/// Returns the lines of a rule that set its pace.
pub(crate) fn write_pace(idle_time: &str) -> String {
    format!("scale_down: {{wait: {idle_time}}}\n    check_every: 2s")
}

/// Returns the beginning of the ConfigMap with the rules.
fn write_rules_head(name: &TaskName) -> String {
    format!(
        "# $(TASK_ID) stands for the id of the task.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {name}-scaling
  labels:
    {SCALING_RULES}: \"true\"
data:
  rules.yaml: |
    sources:
      marea-$(TASK_ID):
        type: rabbitmq
        url: {{secret: {{name: marea-$(TASK_ID)-services, key: RABBITMQ_MANAGEMENT_URL}}}}
        username: marea-$(TASK_ID)
        password: {{secret: {{name: marea-$(TASK_ID)-services, key: RABBITMQ_PASSWORD}}}}
    rules:"
    )
}

/// Returns the ConfigMap with one rule per size of runners, as a further document.
pub(crate) fn write_demand_rules(name: &TaskName, workers: Workers, sizes: u8) -> String {
    let rules: String = (0..sizes)
        .map(|size| write_demand_rule(name, workers, size))
        .collect();
    format!(
        "---\n# Scaling rules: as many workers as the coordinator asks for. Only idle ones end.\n{}\n{rules}",
        write_rules_head(name)
    )
}

fn write_demand_rule(name: &TaskName, workers: Workers, size: u8) -> String {
    let workload = name_workers(name, size);
    let queue = name_demand_queue(size);
    let max = workers.max();
    let rule = if size == 0 { name.as_str() } else { &workload };
    // The first workers start together with the coordinator, and must stay until it has created their queue.
    let missing = if size == 0 { "" } else { " when_empty: 0," };

    format!(
        "      - name: {rule}
        workload: {{name: {workload}}}
        replicas: {{min: 0, max: {max}}}
        metrics:
          - {{strategy: backlog, source: marea-$(TASK_ID), vhost: marea-$(TASK_ID), queue: {queue},{missing}
             throughput: 1, empty_within: 1s}}
        scale_up: {{wait: 0s}}
        scale_down: {{wait: 1s}}
        check_every: 1s
        busy: {{source: marea-$(TASK_ID), vhost: marea-$(TASK_ID), queue: {IDLE_QUEUE}, pods: idle_bindings,
               wait_at_most: 365d}}
"
    )
}

/// Returns the ConfigMap with the rule of a computation's own workers, as a further document.
fn write_queue_rule(name: &TaskName, workers: Workers) -> String {
    let head = write_rules_head(name);
    let pace = write_pace(IDLE_TIME).replace('\n', "\n    ");
    let min = workers.min();
    let max = workers.max();
    let number = if min == max {
        min.to_string()
    } else {
        format!("{min} to {max}")
    };

    format!(
        "---
# Scaling rule: {number} workers while the queue `{QUEUE}` has messages, and none afterwards.
{head}
      - name: {name}
        workload: {{name: {name}-worker}}
        replicas: {{min: 0, max: {max}, min_when_active: {min}}}
        # One worker per message, up to the maximum.
        metrics:
          - {{strategy: backlog, source: marea-$(TASK_ID), vhost: marea-$(TASK_ID), queue: {QUEUE}, when_empty: 0,
             throughput: 1, empty_within: 1s}}
        scale_up: {{wait: 0s}}
        {pace}
        # Spares workers that hold a message, if they name their connection after their pod (HOSTNAME).
        busy: {{source: marea-$(TASK_ID), vhost: marea-$(TASK_ID), queue: {QUEUE}, pod_label: connection_name,
               wait_at_most: 365d}}
"
    )
}

/// Returns the annotations that scale the workers with their CPU use, if the computation has no queue.
pub(crate) fn write_scaling_annotations(computation: &Computation) -> String {
    let workers = computation.workers;
    let mut text = String::new();
    if !computation.list_needs().contains(&TaskServer::Rabbitmq) {
        let _ = if workers.min() == workers.max() {
            writeln!(text, "    {AUTOSCALE}: \"false\"")
        } else {
            writeln!(text, "    {MAX_REPLICAS}: \"{}\"", workers.max())
        };
    }
    text
}
