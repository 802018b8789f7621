use jiff::Timestamp;
use serde_json::{Value, json};
use task_model::annotations;

use super::{Phase, assess_conditions};

const CREATED: &str = "2026-01-01T00:00:00Z";

/// Assesses an object of generation 2 at a number of seconds after its creation.
fn assess(kind: &str, wait: &str, status: &Value, seconds: i64) -> (Phase, String) {
    let mut live =
        json!({"kind": kind, "metadata": {"generation": 2, "creationTimestamp": CREATED}});
    live["metadata"]["annotations"] = json!({annotations::WAIT: wait});
    if !status.is_null() {
        live["status"] = status.clone();
    }
    let created = CREATED.parse::<Timestamp>().expect("a time");
    let assessment = assess_conditions(&live, created + jiff::SignedDuration::from_secs(seconds));
    (assessment.phase, assessment.message)
}

fn condition(kind: &str, status: &str) -> Value {
    json!({"conditions": [{"type": kind, "status": status, "reason": "R", "message": "m"}]})
}

#[test]
fn known_conditions_decide() {
    let cases = [
        (condition("Ready", "True"), Phase::Current, "ready"),
        (
            condition("Ready", "False"),
            Phase::InProgress,
            "not ready: m",
        ),
        (
            condition("Available", "Unknown"),
            Phase::InProgress,
            "not ready: m",
        ),
        (condition("Completed", "True"), Phase::Current, "complete"),
        (condition("Complete", "False"), Phase::Unbounded, "running"),
        (
            condition("Succeeded", "Unknown"),
            Phase::Unbounded,
            "running",
        ),
        (condition("Succeeded", "False"), Phase::Failed, "failed: m"),
        (condition("Failed", "True"), Phase::Failed, "failed: m"),
        (condition("Failed", "False"), Phase::Current, "applied"),
        (
            json!({"phase": "Error", "message": "m"}),
            Phase::Failed,
            "failed: m",
        ),
        (condition("Valid", "True"), Phase::Current, "applied"),
    ];
    for (status, phase, message) in cases {
        assert_eq!(
            assess("Thing", "", &status, 60),
            (phase, message.to_owned()),
            "{status}"
        );
    }
}

#[test]
fn an_existing_object_never_gets_the_reason_of_a_missing_or_waiting_one() {
    for (given, expected) in [("R", "R"), ("Missing", ""), ("Waiting", "")] {
        for kind in ["Ready", "Succeeded"] {
            let mut status = condition(kind, "False");
            status["conditions"][0]["reason"] = json!(given);
            let live = json!({"kind": "Thing", "metadata": {"creationTimestamp": CREATED}, "status": status});
            assert_eq!(
                assess_conditions(&live, Timestamp::now()).reason,
                expected,
                "{kind}: {given}"
            );
        }
    }
}

#[test]
fn a_status_of_an_earlier_version_does_not_count() {
    let mut status = condition("Ready", "True");
    status["conditions"][0]["observedGeneration"] = json!(1);
    assert_eq!(assess("Thing", "", &status, 60).0, Phase::InProgress);
    status["conditions"][0]["observedGeneration"] = json!(2);
    assert_eq!(assess("Thing", "", &status, 60).0, Phase::Current);
    status["observedGeneration"] = json!(1);
    assert_eq!(assess("Thing", "", &status, 60).0, Phase::InProgress);
}

#[test]
fn a_controller_gets_some_seconds_for_the_first_status() {
    assert_eq!(assess("Thing", "", &Value::Null, 1).0, Phase::InProgress);
    assert_eq!(assess("Thing", "", &Value::Null, 6).0, Phase::Current);
}

#[test]
fn jobs_are_healthy_when_they_are_complete() {
    let running = json!({"restarts": 0});
    assert_eq!(assess("JobSet", "", &Value::Null, 60).0, Phase::InProgress);
    assert_eq!(assess("JobSet", "", &running, 60).0, Phase::Unbounded);
    assert_eq!(assess("JobSet", "started", &running, 60).0, Phase::Current);
    assert_eq!(assess("Workflow", "", &running, 60).0, Phase::Current);
    assert_eq!(
        assess("Workflow", "complete", &running, 60).0,
        Phase::Unbounded
    );
    assert_eq!(
        assess("Workflow", "complete", &condition("Ready", "True"), 60).0,
        Phase::Unbounded
    );
}

#[test]
fn an_available_argo_rollout_is_healthy_only_if_its_phase_says_so() {
    for (phase, observed, expected) in [
        ("Healthy", "2", Phase::Current),
        ("Healthy", "1", Phase::InProgress),
        ("Progressing", "2", Phase::InProgress),
        ("Paused", "2", Phase::Unbounded),
        ("Degraded", "2", Phase::Failed),
    ] {
        let mut status = condition("Available", "True");
        status["phase"] = phase.into();
        status["observedGeneration"] = observed.into();
        let live = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": {"generation": 2},
            "status": status});
        assert_eq!(
            assess_conditions(&live, Timestamp::now()).phase,
            expected,
            "{live}"
        );
    }
}
