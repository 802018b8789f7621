//! Converts the table to kwok's stages (`kwok --config`), so that pods on a real API server without nodes behave alike.

use super::{ANY_OUTCOME, Delay, Effect, Outcome, PodState, STAGES, Stage};
use crate::names;

const HEADER: &str = "\
# Generated from the sandbox's table of stages. Do not edit; after a change of the table, run
#     TESTKIT_WRITE=1 cargo test -p sandbox testkit_has_the_stages_of_the_sandbox
";

const NODE_STAGE: &str = r#"apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: {name: node-ready}
spec:
  resourceRef: {apiGroup: v1, kind: Node}
  selector:
    matchExpressions:
    - {key: '.status.conditions.[] | select( .type == "Ready" ) | .status', operator: NotIn, values: ['True']}
  next:
    statusTemplate: |
      {{ $now := Now }}
      conditions:
      {{ range NodeConditions }}
      - lastHeartbeatTime: {{ $now | Quote }}
        lastTransitionTime: {{ $now | Quote }}
        message: {{ .message | Quote }}
        reason: {{ .reason | Quote }}
        status: {{ .status | Quote }}
        type: {{ .type | Quote }}
      {{ end }}
      addresses:
      - {address: {{ NodeIP | Quote }}, type: InternalIP}
      - {address: {{ NodeName | Quote }}, type: Hostname}
      allocatable: {cpu: "64", memory: 256Gi, pods: "1000", ephemeral-storage: 1Ti}
      capacity: {cpu: "64", memory: 256Gi, pods: "1000", ephemeral-storage: 1Ti}
      phase: Running
"#;

const STAGE_TEMPLATE: &str = "\
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: {name: @NAME}
spec:
  resourceRef: {apiGroup: v1, kind: Pod}
  selector:
    matchExpressions:
@SELECTOR@DELAY  next:
@NEXT";

const GONE: &str = "    delete: true\n";

const UNSCHEDULABLE: &str = r#"    statusTemplate: |
      {{ $now := Now }}
      conditions:
      - {type: PodScheduled, status: "False", lastTransitionTime: {{ $now | Quote }}, reason: Unschedulable, message: no node fits this pod (simulated)}
      phase: Pending
"#;

const STATUS_TEMPLATE: &str = r#"    statusTemplate: |
      {{ $now := Now }}
      {{ $never := eq .spec.restartPolicy "Never" }}
      conditions:
      - {type: Initialized, status: "True", lastTransitionTime: {{ $now | Quote }}}
      - {type: Ready, status: "@READY", lastTransitionTime: {{ $now | Quote }}}
      - {type: ContainersReady, status: "@READY", lastTransitionTime: {{ $now | Quote }}}
      {{ range .spec.readinessGates }}
      - {type: {{ .conditionType | Quote }}, status: "@READY", lastTransitionTime: {{ $now | Quote }}}
      {{ end }}
      containerStatuses:
      {{ range .spec.containers }}
      - image: {{ .image | Quote }}
        imageID: ""
        name: {{ .name | Quote }}
        ready: @BOOL
        started: @BOOL
        restartCount: @RESTARTS
@STATE      {{ end }}
@MORE      phase: @PHASE
"#;

const RUNNING: &str = "        state: {running: {startedAt: {{ $now | Quote }}}}\n";

const COMPLETE: &str = "        state: {terminated: {exitCode: 0, reason: Completed, startedAt: {{ $now | Quote }}, finishedAt: {{ $now | Quote }}}}\n";

const PULL_FAILED: &str = r#"        state: {waiting: {reason: ImagePullBackOff, message: {{ printf "Back-off pulling image %s (simulated)" .image | Quote }}}}
"#;

const CRASHED: &str = r#"        {{ if $never }}
        state: {terminated: {exitCode: @CODE, reason: @REASON, startedAt: {{ $now | Quote }}, finishedAt: {{ $now | Quote }}}}
        {{ else }}
        state: {waiting: {reason: CrashLoopBackOff, message: {{ printf "back-off restarting failed container %s (simulated)" .name | Quote }}}}
        lastState: {terminated: {exitCode: @CODE, reason: @REASON, startedAt: {{ $now | Quote }}, finishedAt: {{ $now | Quote }}}}
        {{ end }}
"#;

/// First status of a pod on its node, except its containers.
const STARTED: &str = r#"      initContainerStatuses:
      {{ range .spec.initContainers }}
      - image: {{ .image | Quote }}
        imageID: ""
        name: {{ .name | Quote }}
        ready: true
        restartCount: 0
        {{ if eq .restartPolicy "Always" }}
        started: true
        state: {running: {startedAt: {{ $now | Quote }}}}
        {{ else }}
        state: {terminated: {exitCode: 0, reason: Completed, startedAt: {{ $now | Quote }}, finishedAt: {{ $now | Quote }}}}
        {{ end }}
      {{ end }}
      {{ with NodeIPsWith .spec.nodeName }}
      hostIP: {{ index . 0 | Quote }}
      hostIPs:
      {{ range . }}
      - ip: {{ . | Quote }}
      {{ end }}
      {{ end }}
      {{ with PodIPsWith .spec.nodeName ( or .spec.hostNetwork false ) ( or .metadata.uid "" ) ( or .metadata.name "" ) ( or .metadata.namespace "" ) }}
      podIP: {{ index . 0 | Quote }}
      podIPs:
      {{ range . }}
      - ip: {{ . | Quote }}
      {{ end }}
      {{ end }}
      startTime: {{ $now | Quote }}
"#;

/// Returns the table as a file for kwok. Pods are bound by the real scheduler, and containers in back-off never
/// restart.
pub fn kwok_stages() -> String {
    let included = STAGES
        .iter()
        .filter(|s| s.effect != Effect::Bound && s.from != PodState::BackOff);
    let stages = included.flat_map(|stage| match stage.effect {
        // One status template cannot express several outcomes, so each gets a stage.
        Effect::Crashed => stage
            .outcomes
            .iter()
            .map(|outcome| format_stage(stage, &[*outcome]))
            .collect(),
        _ => vec![format_stage(stage, stage.outcomes)],
    });
    format!("{HEADER}{NODE_STAGE}{}", stages.collect::<String>())
}

fn format_stage(stage: &Stage, outcomes: &[Outcome]) -> String {
    let name = match (stage.effect, outcomes) {
        (Effect::Crashed, [outcome]) => format!(
            "{}-{}",
            stage.name,
            annotation_value(*outcome).to_lowercase()
        ),
        _ => stage.name.to_owned(),
    };
    let text = STAGE_TEMPLATE
        .replace("@NAME", &name)
        .replace("@SELECTOR", &format_selector(stage, outcomes));
    text.replace("@DELAY", &format_delay(stage))
        .replace("@NEXT", &format_next(stage, outcomes))
}

/// Returns the annotation's value for an outcome; empty: the annotation is absent.
fn annotation_value(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Normal => "",
        Outcome::ImagePullBackOff => "ImagePullBackOff",
        Outcome::CrashLoopBackOff => "CrashLoopBackOff",
        Outcome::Unschedulable => "Unschedulable",
        Outcome::OutOfMemory => "OOMKilled",
    }
}

fn format_selector(stage: &Stage, outcomes: &[Outcome]) -> String {
    const WAITING: &str = ".status.containerStatuses.[].state.waiting.reason";
    let deleted = if stage.from == PodState::Deleted {
        "Exists"
    } else {
        "DoesNotExist"
    };
    let mut lines = vec![format_expression(
        ".metadata.deletionTimestamp",
        deleted,
        &[],
    )];
    lines.extend(outcome_selector(outcomes));

    match stage.from {
        // kwok sees a pod only after it was bound, so this stage undoes that.
        PodState::Unscheduled => {
            let scheduled = ".status.conditions.[] | select( .type == \"PodScheduled\" ) | .status";
            lines.push(format_expression(".status.phase", "In", &["Pending"]));
            lines.push(format_expression(scheduled, "In", &["True"]));
        }
        PodState::Scheduled => {
            lines.push(format_expression(".status.phase", "In", &["Pending"]));
            lines.push(format_expression(WAITING, "NotIn", &["ImagePullBackOff"]));
        }
        PodState::Running => {
            lines.push(format_expression(".status.phase", "In", &["Running"]));
            lines.push(format_expression(WAITING, "NotIn", &["CrashLoopBackOff"]));
        }
        PodState::Deleted | PodState::BackOff | PodState::Ended => {}
    }

    let always = stage.ends.map(|ends| if ends { "NotIn" } else { "In" });
    lines.extend(
        always.map(|operator| format_expression(".spec.restartPolicy", operator, &["Always"])),
    );
    lines.concat()
}

/// Selects pods by outcome. Pods without the annotation, or with an unknown value, end well.
fn outcome_selector(outcomes: &[Outcome]) -> Option<String> {
    if outcomes.len() == ANY_OUTCOME.len() {
        return None;
    }
    let key = format!(".metadata.annotations[\"{}\"]", names::OUTCOME);
    let words = |all: &[Outcome], wanted: bool| -> Vec<&str> {
        all.iter()
            .filter(|o| outcomes.contains(o) == wanted)
            .map(|o| annotation_value(*o))
            .collect()
    };
    Some(if outcomes.contains(&Outcome::Normal) {
        format_expression(&key, "NotIn", &words(ANY_OUTCOME, false))
    } else {
        format_expression(&key, "In", &words(ANY_OUTCOME, true))
    })
}

fn format_expression(key: &str, operator: &str, values: &[&str]) -> String {
    let quoted: Vec<_> = values.iter().map(|value| format!("'{value}'")).collect();
    let values = if values.is_empty() {
        String::new()
    } else {
        format!(", values: [{}]", quoted.join(", "))
    };
    format!("    - {{key: '{key}', operator: {operator}{values}}}\n")
}

fn format_delay(stage: &Stage) -> String {
    match stage.delay {
        Delay::Between(0, 0) | Delay::BackOff => String::new(),
        Delay::Between(min, max) => {
            format!("  delay: {{durationMilliseconds: {min}, jitterDurationMilliseconds: {max}}}\n")
        }
        Delay::RunFor(default) => {
            let name = names::RUN_FOR;
            let annotation = format!(
                "    durationFrom: {{expressionFrom: '.metadata.annotations[\"{name}\"]'}}\n"
            );
            format!("  delay:\n    durationMilliseconds: {default}\n{annotation}")
        }
    }
}

fn format_next(stage: &Stage, outcomes: &[Outcome]) -> String {
    let (code, reason) = if outcomes == [Outcome::OutOfMemory] {
        ("137", "OOMKilled")
    } else {
        ("1", "Error")
    };

    match stage.effect {
        Effect::Gone | Effect::Bound => GONE.to_owned(),
        Effect::Unschedulable => UNSCHEDULABLE.to_owned(),
        Effect::PullFailed => format_status(false, "0", PULL_FAILED, STARTED, "Pending"),
        Effect::Running => format_status(true, "0", RUNNING, STARTED, "Running"),
        Effect::Starting => format_status(false, "0", RUNNING, STARTED, "Running"),
        Effect::Complete => format_status(false, "0", COMPLETE, "", "Succeeded"),
        Effect::Crashed => format_status(
            false,
            "{{ if $never }}0{{ else }}1{{ end }}",
            &CRASHED.replace("@CODE", code).replace("@REASON", reason),
            "",
            "{{ if $never }}Failed{{ else }}Running{{ end }}",
        ),
    }
}

fn format_status(ready: bool, restarts: &str, state: &str, more: &str, phase: &str) -> String {
    let (word, boolean) = if ready {
        ("True", "true")
    } else {
        ("False", "false")
    };
    let text = STATUS_TEMPLATE
        .replace("@READY", word)
        .replace("@BOOL", boolean)
        .replace("@RESTARTS", restarts);
    text.replace("@STATE", state)
        .replace("@MORE", more)
        .replace("@PHASE", phase)
}
