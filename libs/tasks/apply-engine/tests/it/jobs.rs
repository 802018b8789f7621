//! A `kind: Job` runs once.

use apply_engine::{ApplyResult, HealthyObjects, Observation, StepError, Verdict};
use http::Method;
use serde_json::{Value, json};
use task_model::annotations;

use crate::{
    deletion::delete_task,
    harness::{Harness, config_map, deployment, job, waiting_job},
};

async fn job_uid(harness: &Harness) -> Value {
    harness.get("/apis/batch/v1", "jobs/once").await.unwrap()["metadata"]["uid"].clone()
}

async fn delete_job(harness: &Harness) {
    harness
        .send(
            Method::DELETE,
            &harness.path("/apis/batch/v1", "jobs/once?propagationPolicy=Background"),
            &Value::Null,
        )
        .await;
    harness.await_gone("/apis/batch/v1", "jobs/once").await;
}

pub async fn a_finished_job_is_not_run_again(harness: Harness) {
    let rendered = harness.rendered([job("once", "example/a:1")]);
    harness.session().apply(&rendered).await.unwrap();
    let seen = harness.await_healthy(&rendered).await;
    assert_eq!(
        (
            seen.objects[0].reason.as_str(),
            seen.objects[0].message.as_str()
        ),
        ("Complete", "complete")
    );
    let finished = &seen.finished_jobs[&format!("{}/once", harness.namespace)];
    assert!(finished.complete);
    assert_eq!(job_uid(&harness).await, finished.uid.as_str());
    let written = harness.counts().1;
    assert_eq!(
        harness
            .session()
            .apply(&rendered)
            .await
            .unwrap()
            .observation
            .verdict,
        Verdict::Healthy
    );
    // Only the parent is written.
    assert_eq!(harness.counts().1, written + 1);
}

pub async fn a_finished_job_can_still_be_marked_as_kept(harness: Harness) {
    let first = harness.rendered([job("once", "example/a:1")]);
    harness.session().apply(&first).await.unwrap();
    harness.await_healthy(&first).await;
    let before = job_uid(&harness).await;
    let mut kept = job("once", "example/a:1");
    kept["metadata"]["annotations"] = json!({annotations::ON_DELETE: "keep"});
    let second = harness.rendered([kept]);
    assert_eq!(
        harness
            .session()
            .apply(&second)
            .await
            .unwrap()
            .observation
            .verdict,
        Verdict::Healthy
    );
    let live = harness.get("/apis/batch/v1", "jobs/once").await.unwrap();
    assert_eq!(
        (
            &live["metadata"]["uid"],
            &live["metadata"]["ownerReferences"]
        ),
        (&before, &Value::Null)
    );
    let names: Vec<_> = delete_task(&harness, &[second])
        .await
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(names, ["Job/once"]);
    assert_eq!(job_uid(&harness).await, before, "the Job ran again");
}

pub async fn a_finished_job_that_is_gone_is_not_run_again(harness: Harness) {
    let rendered = harness.rendered([job("once", "example/a:1"), config_map("a", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    harness.await_healthy(&rendered).await;
    delete_job(&harness).await;
    assert_eq!(
        harness.session().check(&rendered).await.unwrap().verdict,
        Verdict::Healthy
    );
    assert_eq!(
        harness
            .session()
            .apply(&rendered)
            .await
            .unwrap()
            .observation
            .verdict,
        Verdict::Healthy
    );
    assert!(harness.get("/apis/batch/v1", "jobs/once").await.is_none());
}

pub async fn a_job_that_was_deleted_while_it_ran_fails(harness: Harness) {
    let rendered = harness.rendered([waiting_job("once", "example/a:1"), config_map("a", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    delete_job(&harness).await;
    for seen in [
        harness.session().check(&rendered).await,
        harness
            .session()
            .apply(&rendered)
            .await
            .map(|a| a.observation),
    ] {
        let Verdict::Failed(problems) = seen.unwrap().verdict else {
            panic!("it counts as complete")
        };
        assert_eq!(problems[0].code, "job_deleted");
    }
}

pub async fn an_explanation_reports_a_deleted_job_without_a_write(harness: Harness) {
    let rendered = harness.rendered([waiting_job("once", "example/a:1"), config_map("a", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    delete_job(&harness).await;
    let written = harness.counts().1;
    let why = harness
        .session()
        .explain_health(&rendered, HealthyObjects::Omit)
        .await
        .unwrap();
    assert_eq!(why.objects[0].status.reason, "Deleted", "{why:?}");
    // A write next to an apply could replace the records of new Jobs.
    assert_eq!(harness.counts().1, written);
}

pub async fn a_job_that_was_deleted_while_another_revision_was_applied_fails(harness: Harness) {
    let first = harness.rendered([waiting_job("once", "example/a:1"), config_map("a", "1")]);
    harness.session().apply(&first).await.unwrap();
    delete_job(&harness).await;
    let second = harness.rendered([waiting_job("other", "example/a:1")]);
    harness.session().apply(&second).await.unwrap();
    let jobs_version = harness.session().check(&second).await.unwrap().jobs_version;
    // The task returns to the first revision.
    let seen = harness
        .session()
        .with_jobs_version(jobs_version)
        .check(&first)
        .await
        .unwrap();
    let Verdict::Failed(problems) = &seen.verdict else {
        panic!("{seen:?}")
    };
    assert_eq!(problems[0].code, "job_deleted");
}

pub async fn a_job_that_its_ttl_deleted_immediately_keeps_its_result(harness: Harness) {
    let mut complete = job("once", "example/a:1");
    complete["spec"]["ttlSecondsAfterFinished"] = json!(0);
    let rendered = harness.rendered([complete, config_map("a", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    harness.await_gone("/apis/batch/v1", "jobs/once").await;
    // No check ran in between.
    let seen = harness.session().check(&rendered).await.unwrap();
    assert_eq!(
        (&seen.verdict, seen.objects[0].reason.as_str()),
        (&Verdict::Healthy, "Complete"),
        "{seen:?}"
    );
    assert_eq!(seen.warnings, vec![]);
    assert!(seen.finished_jobs[&format!("{}/once", harness.namespace)].complete);
    let changed = harness.rendered([rendered.objects[0].manifest.clone(), config_map("a", "2")]);
    assert_eq!(
        harness
            .session()
            .apply(&changed)
            .await
            .unwrap()
            .observation
            .verdict,
        Verdict::Healthy
    );
    assert!(!job_exists(&harness).await, "the Job ran again");
}

pub async fn a_job_with_an_unknown_end_fails_and_is_not_run_again(harness: Harness) {
    let rendered = harness.rendered([waiting_job("once", "example/a:1"), config_map("a", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    delete_job(&harness).await;
    let seen = harness
        .session_without_history()
        .check(&rendered)
        .await
        .unwrap();
    assert_eq!(seen.objects[0].reason, "EndUnknown", "{seen:?}");
    let again = harness.session().apply(&rendered).await.unwrap();
    for verdict in [seen.verdict, again.observation.verdict] {
        let Verdict::Failed(problems) = verdict else {
            panic!("it counts as complete")
        };
        assert_eq!(problems[0].code, "job_outcome_unknown");
        assert!(problems[0].message.contains("marea rerun"), "{problems:?}");
    }
    assert!(!job_exists(&harness).await, "the Job ran again");
}

pub async fn a_changed_job_that_finished_is_replaced(harness: Harness) {
    let first = harness.rendered([job("once", "example/a:1")]);
    harness.session().apply(&first).await.unwrap();
    harness.await_healthy(&first).await;
    let before = job_uid(&harness).await;
    let second = harness.rendered([job("once", "example/a:2")]);
    harness.session().apply(&second).await.unwrap();
    assert_ne!(job_uid(&harness).await, before);
    harness.await_healthy(&second).await;
}

pub async fn a_changed_job_that_may_never_end_is_refused_unless_it_may_be_replaced(
    harness: Harness,
) {
    harness.apply([waiting_job("once", "example/a:1")]).await;
    let (before, written) = (job_uid(&harness).await, harness.counts().1);
    let problems = harness
        .expect_refusal([config_map("a", "1"), waiting_job("once", "example/a:2")])
        .await;
    assert_eq!(problems[0].code, "job_running");
    assert_eq!(harness.counts().1, written);
    let mut replacing = waiting_job("once", "example/a:2");
    replacing["metadata"]["annotations"] = json!({annotations::REPLACE: "true"});
    harness.apply([replacing]).await;
    assert_ne!(job_uid(&harness).await, before);
}

pub async fn a_revert_does_not_run_a_finished_job_again(harness: Harness) {
    let first = harness.rendered([job("once", "example/a:1")]);
    harness.session().apply(&first).await.unwrap();
    harness.await_healthy(&first).await;
    let second = harness.rendered([waiting_job("once", "example/a:2")]);
    harness.session().apply(&second).await.unwrap();
    let back = harness.session().apply(&first).await.unwrap();
    assert_eq!(
        back.observation.verdict,
        Verdict::Healthy,
        "{:?}",
        back.observation.objects
    );
    harness.await_gone("/apis/batch/v1", "jobs/once").await;
}

/// Returns a Job that does not end, with a TTL.
fn with_ttl(seconds: u32) -> Value {
    let mut job = waiting_job("once", "example/a:1");
    job["spec"]["ttlSecondsAfterFinished"] = json!(seconds);
    job
}

async fn job_exists(harness: &Harness) -> bool {
    harness.get("/apis/batch/v1", "jobs/once").await.is_some()
}

/// Applies a revision that must not create the Job, and returns the code of its first problem.
async fn apply_without_job(harness: &Harness, rendered: &task_model::Rendered) -> String {
    let problems = match harness.session().apply(rendered).await {
        Err(StepError::Failed(problems)) => problems,
        Ok(ApplyResult {
            observation:
                Observation {
                    verdict: Verdict::Failed(problems),
                    ..
                },
            ..
        }) => problems,
        other => panic!("{other:?}"),
    };
    assert!(!job_exists(harness).await, "the Job ran again");
    problems[0].code.clone()
}

pub async fn a_job_that_may_have_run_before_a_crash_is_not_run_again(harness: Harness) {
    let rendered = harness.rendered([with_ttl(0)]);
    harness
        .session_that_crashes(true)
        .apply(&rendered)
        .await
        .unwrap_err();
    assert!(
        job_exists(&harness).await,
        "the Job was created, but not recorded"
    );
    delete_job(&harness).await;
    for _ in 0..2 {
        assert_eq!(
            apply_without_job(&harness, &rendered).await,
            "job_outcome_unknown"
        );
    }
    let mut changed = with_ttl(0);
    changed["spec"]["backoffLimit"] = json!(1);
    harness.apply([changed]).await;
    assert!(job_exists(&harness).await);
}

pub async fn a_job_whose_events_show_its_end_is_not_run_again(harness: Harness) {
    let rendered = harness.rendered([with_ttl(0), config_map("a", "1")]);
    harness
        .session_that_crashes(true)
        .apply(&rendered)
        .await
        .unwrap_err();
    let now =
        harness.get("/apis/batch/v1", "jobs/once").await.unwrap()["metadata"]["creationTimestamp"]
            .clone();
    let about = json!({"kind": "Job", "apiVersion": "batch/v1", "namespace": harness.namespace, "name": "once",
        "uid": job_uid(&harness).await});
    let event = json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "once.1"}, "involvedObject": about,
        "reason": "Completed", "message": "Job completed", "type": "Normal", "firstTimestamp": now,
        "lastTimestamp": now, "source": {"component": "job-controller"}, "reportingComponent": "", "reportingInstance": ""});
    delete_job(&harness).await;
    harness.create("/api/v1", "events", event).await;
    assert_eq!(
        harness
            .session()
            .apply(&rendered)
            .await
            .unwrap()
            .observation
            .verdict,
        Verdict::Healthy
    );
    assert!(!job_exists(&harness).await);
    assert_eq!(
        harness.session().check(&rendered).await.unwrap().verdict,
        Verdict::Healthy
    );
}

pub async fn a_job_that_was_not_created_because_of_a_crash_is_created(harness: Harness) {
    let rendered = harness.rendered([with_ttl(3_600)]);
    harness
        .session_that_crashes(false)
        .apply(&rendered)
        .await
        .unwrap_err();
    assert!(!job_exists(&harness).await);
    harness.session().apply(&rendered).await.unwrap();
    assert!(
        job_exists(&harness).await,
        "its TTL of an hour is not over, so it cannot have run"
    );
    let rendered = harness.rendered([waiting_job("for-good", "example/a:1")]);
    harness
        .session_that_crashes(false)
        .apply(&rendered)
        .await
        .unwrap_err();
    harness.session().apply(&rendered).await.unwrap();
    assert!(
        harness
            .get("/apis/batch/v1", "jobs/for-good")
            .await
            .is_some(),
        "without a TTL it would still exist"
    );
    let mut replacing = with_ttl(1);
    replacing["metadata"]["name"] = json!("soon");
    replacing["metadata"]["annotations"] = json!({annotations::REPLACE: "true"});
    let rendered = harness.rendered([replacing]);
    harness
        .session_that_crashes(false)
        .apply(&rendered)
        .await
        .unwrap_err();
    harness.session().apply(&rendered).await.unwrap();
    assert!(
        harness.get("/apis/batch/v1", "jobs/soon").await.is_some(),
        "the annotation allows to run it again"
    );
}

/// Returns a Deployment that the cluster refuses. It is written before Jobs.
fn refused_deployment() -> Value {
    let mut broken = deployment("web", Some(1));
    broken["spec"]["selector"]["matchLabels"]["app"] = json!("other");
    broken
}

pub async fn a_job_that_was_not_created_because_of_an_earlier_tier_is_created(harness: Harness) {
    harness
        .expect_refusal([refused_deployment(), with_ttl(0)])
        .await;
    assert!(!job_exists(&harness).await);
    harness.apply([with_ttl(0)]).await;
    assert!(
        job_exists(&harness).await,
        "no request for the Job was sent before"
    );
}

pub async fn a_job_that_was_not_created_because_of_a_missing_namespace_is_created(
    harness: Harness,
) {
    let mut rendered = harness.rendered([with_ttl(0), config_map("a", "1")]);
    rendered.objects[1].manifest["metadata"]["namespace"] =
        json!(format!("{}-none", harness.namespace));
    harness.session().apply(&rendered).await.unwrap_err();
    assert!(!job_exists(&harness).await);
    harness.apply([with_ttl(0)]).await;
    assert!(
        job_exists(&harness).await,
        "no request for the Job was sent before"
    );
}

pub async fn a_job_that_was_created_before_a_crash_is_not_run_again_after_a_failed_apply(
    harness: Harness,
) {
    let rendered = harness.rendered([with_ttl(0)]);
    harness
        .session_that_crashes(true)
        .apply(&rendered)
        .await
        .unwrap_err();
    harness
        .expect_refusal([refused_deployment(), with_ttl(0)])
        .await;
    delete_job(&harness).await;
    harness.session().apply(&rendered).await.unwrap();
    assert!(!job_exists(&harness).await, "the Job ran again");
}

/// Fills the task's parent with the record of a Job, up to the 1 MiB that Kubernetes allows.
async fn fill_parent(harness: &Harness) {
    let name = harness.task.manager();
    let parent = format!("configmaps/{name}");
    let data = harness.get("/api/v1", &parent).await.unwrap()["data"].clone();
    let mut records: Value = serde_json::from_str(data["state"].as_str().unwrap()).unwrap();
    let room = (1 << 20) - records.to_string().len() - r#","filler/0":{"uid":""}"#.len();
    records["jobs"]["filler/0"] = json!({"uid": "0".repeat(room)});
    let full = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"state": records.to_string()},
        "metadata": {"name": name, "namespace": harness.namespace}});
    harness
        .apply_as(
            &format!("{name}-state"),
            &harness.path("/api/v1", &parent),
            &full,
        )
        .await;
}

pub async fn a_new_job_is_refused_before_any_write_if_there_is_no_room_to_record_it(
    harness: Harness,
) {
    harness.apply([job("once", "example/a:1")]).await;
    fill_parent(&harness).await;
    let written = harness.counts().1;
    let problems = harness
        .expect_refusal([config_map("a", "1"), job("new", "example/a:1")])
        .await;
    assert_eq!(
        (problems[0].code.as_str(), harness.counts().1),
        ("too_many_jobs", written)
    );
    // Revisions without new Jobs are still applied.
    harness
        .apply([config_map("a", "1"), job("once", "example/a:1")])
        .await;
}

pub async fn a_job_with_a_ttl_costs_one_more_read(harness: Harness) {
    harness.apply([with_ttl(60), config_map("a", "1")]).await;
    assert_eq!(harness.counts(), (2 + 1, 2 + 2));
}
