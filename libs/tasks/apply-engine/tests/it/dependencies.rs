//! Objects that wait for others with `marea.dev/depends-on`.

use apply_engine::{Verdict, WAITING};
use serde_json::{Value, json};
use task_model::{Health, annotations};

use crate::harness::{Harness, config_map, job, service};

fn waiting_for(names: &str, mut manifest: Value) -> Value {
    manifest["metadata"]["annotations"] = json!({annotations::DEPENDS_ON: names});
    manifest
}

async fn config_value(harness: &Harness) -> Option<Value> {
    harness
        .get("/api/v1", "configmaps/conf")
        .await
        .map(|live| live["data"]["key"].clone())
}

pub async fn an_object_waits_until_the_others_are_complete(harness: Harness) {
    let joiner = waiting_for("Job/split, ConfigMap/a", job("join", "example/a:1"));
    let rendered = harness.rendered([config_map("a", "1"), job("split", "example/a:1"), joiner]);
    let applied = harness.session().apply(&rendered).await.unwrap();
    assert!(harness.get("/apis/batch/v1", "jobs/join").await.is_none());
    let held = applied
        .observation
        .objects
        .iter()
        .find(|status| status.object.name == "join")
        .unwrap();
    assert_eq!(
        (held.health, held.reason.as_str()),
        (Health::Progressing, WAITING)
    );
    assert_eq!(
        (held.message.as_str(), applied.wrote_waiting_objects),
        ("waits for Job/split", false)
    );
    let Verdict::Pending(unready) = &applied.observation.verdict else {
        panic!("{applied:?}")
    };
    assert!(
        unready.iter().all(|problem| problem.object != "Job/join"),
        "its deadline has not begun: {unready:?}"
    );
    let seen = harness
        .await_verdict(&rendered, |seen| !seen.due.is_empty())
        .await;
    assert_eq!(
        (seen.due[0].to_string(), seen.overwritten),
        ("Job/join".to_owned(), vec![])
    );
    assert!(matches!(seen.verdict, Verdict::Pending(_)));
    assert!(
        harness
            .session()
            .apply(&rendered)
            .await
            .unwrap()
            .wrote_waiting_objects
    );
    harness.await_healthy(&rendered).await;
}

pub async fn objects_whose_dependencies_are_ready_are_written_by_the_same_apply(harness: Harness) {
    let chain = [
        waiting_for("Service/b", config_map("c", "1")),
        waiting_for("ConfigMap/a", service("b")),
        config_map("a", "1"),
    ];
    let rendered = harness.rendered(chain);
    let applied = harness.session().apply(&rendered).await.unwrap();
    assert_eq!(
        (applied.observation.verdict, applied.wrote_waiting_objects),
        (Verdict::Healthy, true)
    );
    let again = harness.session().apply(&rendered).await.unwrap();
    assert_eq!(
        (again.observation.verdict, again.wrote_waiting_objects),
        (Verdict::Healthy, false)
    );
}

pub async fn the_old_version_of_a_changed_object_stays_while_the_new_one_waits(harness: Harness) {
    let revision = |image: &str, value: &str| {
        harness.rendered([
            job("migrate", image),
            waiting_for("Job/migrate", config_map("conf", value)),
        ])
    };
    let first = revision("example/a:1", "1");
    harness.session().apply(&first).await.unwrap();
    assert_eq!(config_value(&harness).await, None);
    harness
        .await_verdict(&first, |seen| !seen.due.is_empty())
        .await;
    harness.session().apply(&first).await.unwrap();
    harness.await_healthy(&first).await;
    let second = revision("example/a:2", "2");
    let applied = harness.session().apply(&second).await.unwrap();
    assert!(
        matches!(applied.observation.verdict, Verdict::Pending(_)),
        "{applied:?}"
    );
    assert_eq!(config_value(&harness).await, Some(json!("1")));
    harness
        .await_verdict(&second, |seen| !seen.due.is_empty())
        .await;
    harness.session().apply(&second).await.unwrap();
    assert_eq!(config_value(&harness).await, Some(json!("2")));
    // An object that does not change has nothing to wait for.
    let applied = harness
        .session()
        .apply(&revision("example/a:3", "2"))
        .await
        .unwrap();
    let waiting = applied
        .observation
        .objects
        .iter()
        .filter(|status| status.reason == WAITING)
        .count();
    assert_eq!((waiting, applied.wrote_waiting_objects), (0, false));
}
