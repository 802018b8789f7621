use task_model::{FactBody, Health, ObjectRef, ObjectStatus, Problem};

use super::cause::explain_fact;

#[test]
fn a_cause_has_codes_and_places_but_no_values() {
    let problems = vec![
        Problem::warning("latest_tag", "hunter2"),
        Problem::error("wrong_type", "found `hunter2`")
            .on("Job/a")
            .at("spec.parallelism"),
        Problem::error("invalid", "Invalid value: hunter2")
            .on("Secret/b")
            .at("data.hunter2"),
        Problem::error("unknown_field", "remove it")
            .on("Job/a")
            .at("env[0].hunter2"),
        Problem::error("other", "hunter2"),
    ];
    let objects = ["OOMKilled", "login with hunter2 failed"].map(|reason| ObjectStatus {
        object: ObjectRef {
            kind: "Job".into(),
            name: "a".into(),
            ..ObjectRef::default()
        },
        health: Health::Degraded,
        reason: reason.into(),
        message: "hunter2".into(),
        since: None,
    });

    let (_, cause) = explain_fact(&FactBody::Failed {
        problems,
        objects: objects.into(),
    })
    .expect("a change");
    assert_eq!(
        cause,
        "wrong_type in Job/a at spec.parallelism; invalid in Secret/b; unknown_field in Job/a; 1 more; Job/a: OOMKilled"
    );
}
