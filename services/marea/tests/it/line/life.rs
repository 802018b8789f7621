//! The whole life of a task on real servers.

use std::{collections::BTreeSet, time::Duration};

use client::{Form, RevisionOptions, Upload};
use kube::{
    Api,
    api::{DynamicObject, ListParams},
    core::{ApiResource, GroupVersionKind},
};
use task_model::{Health, OnFailure, State};
use testkit::{Otlp, Span, until};

use super::{
    laptop,
    manifests::{config, file, job, worker},
    platform::Platform,
    rights::left_over,
};

const TIMEOUT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_task_is_applied_changed_reverted_and_deleted_on_real_servers() {
    let otlp = Otlp::start().await;
    let Some(line) = Platform::start(3, Some(otlp.url())).await else {
        return;
    };
    let files = vec![
        config("settings", "one"),
        config("extra", "x"),
        worker("worker"),
        job("once"),
    ];
    let task = line.post("demo", files).await;
    let done = line
        .reaches(
            &task,
            1,
            &[State::Done, State::Failed, State::Rejected],
            TIMEOUT,
        )
        .await;
    assert_eq!(
        (done.state, done.live_revision, done.health),
        (State::Done, Some(1), Health::Healthy),
        "{done:#?}"
    );
    assert_eq!(
        object_names(&line, "autoscaling", "v2", "HorizontalPodAutoscaler").await,
        ["worker"]
    );
    let pods_of_job = object_names(&line, "", "v1", "Pod")
        .await
        .iter()
        .filter(|n| n.starts_with("once-"))
        .count();

    // Without one of its objects, which is deleted once the new revision is healthy. The finished Job does not run
    // again.
    let files = vec![config("settings", "two"), worker("worker"), job("once")];
    replace_files(&line, &task, files, OnFailure::Keep).await;
    let done = line
        .reaches(&task, 2, &[State::Done, State::Failed], TIMEOUT)
        .await;
    assert_eq!(
        (done.state, done.live_revision),
        (State::Done, Some(2)),
        "{done:#?}"
    );
    let maps = object_names(&line, "", "v1", "ConfigMap").await;
    assert!(
        maps.contains(&"settings".to_owned()) && !maps.contains(&"extra".to_owned()),
        "{maps:?}"
    );
    let again = object_names(&line, "", "v1", "Pod")
        .await
        .iter()
        .filter(|n| n.starts_with("once-"))
        .count();
    assert_eq!(again, pods_of_job);

    // A revision that cannot become healthy is replaced by the last healthy one.
    let broken = file("broken.yaml", worker_with_other_selector());
    replace_files(
        &line,
        &task,
        vec![config("settings", "three"), broken],
        OnFailure::Revert,
    )
    .await;
    let failed = line.reaches(&task, 3, &[State::Failed], TIMEOUT).await;
    let reverted = || async {
        let status = line
            .client
            .get_status(&task)
            .await
            .map_err(|e| e.to_string())?;
        let sources = line
            .client
            .get_revision_yaml(&task, Some(2), Form::Rendered)
            .await
            .map_err(|e| e.to_string())?;
        let value = config_map_value(&line, "settings").await;
        let back = status.live_revision == Some(2) && value == "two" && sources.contains("two");
        back.then_some(())
            .ok_or_else(|| format!("settings: {value}; {status:#?}"))
    };
    until("the revert", TIMEOUT, reverted)
        .await
        .unwrap_or_else(|e| panic!("{e}\n{failed:#?}"));

    line.client
        .delete_task(&task)
        .await
        .expect("the roll back is taken");
    let gone = line
        .reaches(
            &task,
            4,
            &[State::RolledBack, State::RollbackBlocked],
            TIMEOUT,
        )
        .await;
    assert_eq!(gone.state, State::RolledBack, "{gone:#?}");
    assert_eq!(
        left_over(&line.servers.kube.client().await, line.namespace).await,
        Vec::<String>::new()
    );
    let empty = || async {
        (line.queued().await == 0)
            .then_some(())
            .ok_or("messages are left queued")
    };
    until("empty queues", TIMEOUT, empty)
        .await
        .expect("nothing stays queued");
    check_trace(&otlp, &task).await;
    check_sample(&line).await;
    laptop::works_with_the_rights_of_one_namespace(&line).await;
}

/// Applies the sample task unchanged.
async fn check_sample(line: &Platform) {
    let folder = testkit::workspace().join("docs/samples/swj");
    let files = ["joiner.yaml", "splitter.yaml", "worker.yaml"];
    let files = files.map(|name| {
        file(
            name,
            std::fs::read_to_string(folder.join(name)).expect("it is there"),
        )
    });
    let task = line.post("swj", files.into()).await;
    let done = line
        .reaches(
            &task,
            1,
            &[State::Done, State::Failed, State::Rejected],
            TIMEOUT,
        )
        .await;
    assert_eq!(
        (done.state, done.health, done.objects.len()),
        (State::Done, Health::Healthy, 6),
        "{done:#?}"
    );
    line.client
        .delete_task(&task)
        .await
        .expect("the roll back is taken");
    line.reaches(&task, 2, &[State::RolledBack], TIMEOUT).await;
    assert_eq!(
        left_over(&line.servers.kube.client().await, line.namespace).await,
        Vec::<String>::new()
    );
}

/// Checks that one trace covers the first revision from its POST to the last step. status-worker adds facts of many
/// tasks at once, in traces of its own.
async fn check_trace(otlp: &Otlp, task: &str) {
    let has = |span: &Span, key: &str, value: &str| {
        span.attributes.get(key).is_some_and(|found| found == value)
    };
    let covered = || async {
        let spans = otlp.spans();
        // Steps of the stage `settle` do not follow from a message of the task.
        let steps = spans.iter().filter(|span| {
            let of_task = has(span, "task.id", task) && has(span, "task.revision", "1");
            span.name == "task.step" && of_task && !has(span, "task.stage", "settle")
        });
        let traces: BTreeSet<_> = steps.map(|span| &span.trace).collect();
        let [trace] = traces.iter().collect::<Vec<_>>()[..] else {
            return Err(format!("steps in {traces:?}"));
        };
        let own = spans.iter().filter(|span| span.trace == **trace);
        let summaries: Vec<_> = own
            .map(|span| (span.service.as_str(), span.name.as_str(), &span.attributes))
            .collect();
        let posted = summaries.iter().any(|(service, name, about)| {
            (*service, *name) == ("entrypoint", "http")
                && about.get("http.method").is_some_and(|m| m == "POST")
        });
        let validated = summaries
            .iter()
            .any(|(service, name, _)| (*service, *name) == ("yaml-manager", "consume"));
        let ready = summaries.iter().any(|(_, _, about)| {
            about
                .get("task.stage")
                .is_some_and(|stage| stage == "ready")
        });
        let stored = summaries.iter().any(|(service, _, about)| {
            *service == "status-worker"
                && about
                    .get("message.kind")
                    .is_some_and(|kind| kind.contains("task.applied"))
        });
        if posted && validated && ready && stored {
            Ok(())
        } else {
            Err(format!("{summaries:#?}"))
        }
    };
    until(
        "one trace from the POST to the last step",
        Duration::from_secs(30),
        covered,
    )
    .await
    .unwrap_or_else(|e| panic!("{e}"));
}

/// Returns a worker with another selector. The API server refuses this change, because selectors are immutable.
fn worker_with_other_selector() -> String {
    worker("worker")
        .content
        .replace("app: worker}", "app: other}")
}

async fn replace_files(
    line: &Platform,
    task: &str,
    files: Vec<task_model::SourceFile>,
    on_failure: OnFailure,
) {
    let options = RevisionOptions {
        on_failure: Some(on_failure),
        ..RevisionOptions::default()
    };
    let upload = Upload {
        files,
        options,
        ..Upload::default()
    };
    line.client
        .replace_task(task, &upload)
        .await
        .expect("the revision is taken");
}

async fn object_api(line: &Platform, group: &str, version: &str, kind: &str) -> Api<DynamicObject> {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    Api::namespaced_with(line.servers.kube.client().await, line.namespace, &resource)
}

async fn object_names(line: &Platform, group: &str, version: &str, kind: &str) -> Vec<String> {
    let list = object_api(line, group, version, kind)
        .await
        .list(&ListParams::default())
        .await
        .expect("a list");
    list.items
        .into_iter()
        .filter_map(|o| o.metadata.name)
        .collect()
}

async fn config_map_value(line: &Platform, name: &str) -> String {
    let found = object_api(line, "", "v1", "ConfigMap")
        .await
        .get(name)
        .await;
    found
        .map(|o| {
            o.data["data"]["key"]
                .as_str()
                .unwrap_or_default()
                .to_owned()
        })
        .unwrap_or_default()
}
