use std::time::Instant;

use messaging::topology::CONFIRM_TIMEOUT;
use reqwest::multipart::{Form, Part};
use task_model::{Action, FactBody, OnFailure, TaskKey};
use testkit_base::assert_in_time;

use crate::harness::{CONFIG_MAP, Harness, next_fact, send};

#[tokio::test]
async fn a_raw_body_is_stored_published_and_accepted() {
    let harness = Harness::new().await;
    let mut facts = harness.subscribe_to_facts().await;
    let began = Instant::now();
    let response = harness
        .post(
            "?name=demo&on_failure=revert&ready_deadline=90s",
            CONFIG_MAP,
        )
        .send()
        .await
        .expect("sent");
    if response.status() == 503 {
        assert_in_time(
            "the confirmation of the bus",
            began.elapsed(),
            CONFIRM_TIMEOUT,
        );
    }
    assert_eq!(response.status(), 202);
    let location = response.headers()["location"]
        .to_str()
        .expect("text")
        .to_owned();
    let body: serde_json::Value = response.json().await.expect("json");
    let id = body["id"].as_str().expect("id");
    assert_eq!(location, format!("/status/{id}"));
    assert_eq!(body["links"]["status"], location);
    assert_eq!(
        (&body["name"], &body["revision"], &body["state"]),
        (&"demo".into(), &1.into(), &"PENDING".into())
    );
    let key = TaskKey {
        tenant: "local".parse().expect("label"),
        id: id.parse().expect("id"),
    };
    let command = harness
        .context
        .records
        .read_command(&key, 1)
        .await
        .expect("read")
        .expect("stored");
    assert_eq!(
        (
            command.options.on_failure,
            command.options.ready_deadline_seconds
        ),
        (OnFailure::Revert, 90)
    );
    assert!(
        matches!(&command.action, Action::Apply { sources } if sources[0].content == CONFIG_MAP)
    );
    let fact = next_fact(&mut facts).await;
    assert_eq!((fact.key(), fact.revision), (key, 1));
    assert!(matches!(fact.body, FactBody::Submitted { files: 1, .. }));
}

fn two_files() -> Form {
    let part = |name: &str| {
        Part::text(CONFIG_MAP.replace("name: a", &format!("name: {name}")))
            .file_name(format!("{name}.yaml"))
    };
    Form::new()
        .part("files", part("a"))
        .part("files", part("b"))
}

#[tokio::test]
async fn several_files_form_one_task() {
    let harness = Harness::new().await;
    let (status, body) = send(
        harness
            .http
            .post(format!("{}/yaml", harness.url))
            .multipart(two_files()),
    )
    .await;
    assert_eq!(status, 202, "{body}");
    let id = body["id"].as_str().expect("id");
    assert_eq!(body["name"], format!("task-{}", &id.replace('-', "")[20..]));
    let (_, source) = send(harness.get(&format!("/yaml/{id}"))).await;
    let names: Vec<_> = source["files"]
        .as_array()
        .expect("files")
        .iter()
        .map(|f| f["name"].as_str())
        .collect();
    assert_eq!(names, [Some("a.yaml"), Some("b.yaml")]);
}

#[tokio::test]
async fn several_large_files_form_one_task() {
    let harness = Harness::new().await;
    let part = |name: &str| {
        let content = CONFIG_MAP.replace("k: v", &format!("k: {}", "v".repeat(1 << 20)));
        Part::text(content.replace("name: a", &format!("name: {name}")))
            .file_name(format!("{name}.yaml"))
    };
    let form = ["a", "b", "c"]
        .into_iter()
        .fold(Form::new(), |form, name| form.part("files", part(name)));
    let (status, body) = send(
        harness
            .http
            .post(format!("{}/yaml", harness.url))
            .multipart(form),
    )
    .await;
    assert_eq!(status, 202, "{body}");
}

#[tokio::test]
async fn a_repeated_key_returns_the_same_task_even_with_another_boundary() {
    let harness = Harness::new().await;
    let request = || {
        harness
            .http
            .post(format!("{}/yaml?name=once", harness.url))
            .header("idempotency-key", "k1")
            .multipart(two_files())
    };
    let ((first, one), (second, two)) = (send(request()).await, send(request()).await);
    assert_eq!((first, second), (202, 202), "{two}");
    assert_eq!(one["id"], two["id"]);
    let (status, other) = send(
        harness
            .post("?name=once", CONFIG_MAP)
            .header("idempotency-key", "k1"),
    )
    .await;
    assert_eq!(
        (status, &other["type"]),
        (422, &"urn:marea:problem:idempotency-key-reused".into())
    );
    assert_eq!(harness.count_tasks().await, 1);
}

#[tokio::test]
async fn concurrent_requests_with_the_same_key_create_one_task() {
    let harness = Harness::new().await;
    let sends = (0..8).map(|_| send(harness.post("", CONFIG_MAP).header("idempotency-key", "k")));
    let answers = futures::future::join_all(sends).await;
    let ids: std::collections::BTreeSet<_> = answers
        .iter()
        .map(|(s, b)| (*s, b["id"].to_string()))
        .collect();
    assert_eq!(ids.len(), 1, "{answers:?}");
    assert_eq!(harness.count_tasks().await, 1);
}

#[tokio::test]
async fn a_name_belongs_to_one_task() {
    let harness = Harness::new().await;
    let id = harness.submit("?name=demo").await;
    let (status, body) = send(harness.post("?name=demo", CONFIG_MAP)).await;
    assert_eq!((status, &body["id"]), (409, &id.as_str().into()));
    assert_eq!(body["errors"][0]["field"], "name");
    assert_eq!(harness.count_tasks().await, 1);
    let (status, _) = send(harness.post("?name=task-0123456789ab", CONFIG_MAP)).await;
    assert_eq!(status, 400);
}

#[tokio::test]
async fn the_command_stores_the_trace_context_of_the_request() {
    let harness = Harness::new().await;
    let parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let (_, body) = send(harness.post("", CONFIG_MAP).header("traceparent", parent)).await;
    let id = body["id"].as_str().expect("id").parse().expect("id");
    let key = TaskKey {
        tenant: "local".parse().expect("label"),
        id,
    };
    let command = harness
        .context
        .records
        .read_command(&key, 1)
        .await
        .expect("read")
        .expect("stored");
    assert_eq!(command.traceparent.as_deref(), Some(parent));
}

#[tokio::test]
async fn the_service_provides_documentation_and_health_checks() {
    let harness = Harness::new().await;
    let (status, api) = send(harness.get("/openapi.json")).await;
    assert_eq!((status, &api["openapi"]), (200, &"3.1.0".into()));
    for path in [
        "/yaml",
        "/yaml/{id}",
        "/tenants",
        "/tenants/{name}",
        "/tokens",
        "/tokens/{id}",
        "/dead-letters",
    ] {
        assert!(api["paths"].get(path).is_some(), "{path}");
    }
    let (_, page) = send(harness.get("/docs")).await;
    assert!(
        page.as_str()
            .expect("a page")
            .contains("/docs/assets/swagger-ui-bundle.js")
    );
    let (status, script) = send(harness.get("/docs/assets/swagger-ui-bundle.js")).await;
    assert!(
        status == 200
            && script
                .as_str()
                .expect("a script")
                .contains("SwaggerUIBundle")
    );
    assert_eq!(send(harness.get("/livez")).await.0, 200);
    let (status, ready) = send(harness.get("/readyz")).await;
    assert_eq!((status, &ready["ready"]), (200, &true.into()), "{ready}");
}

#[tokio::test]
async fn only_a_small_task_without_secrets_is_copied_into_its_message() {
    let harness = Harness::new().await;
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {k: password}\n";
    for file in [
        secret.to_owned(),
        format!("{CONFIG_MAP}# {}\n", "x".repeat(9_000)),
        CONFIG_MAP.to_owned(),
    ] {
        assert_eq!(send(harness.post("", file)).await.0, 202);
    }

    let published = harness.bus.published.lock();
    let copied: Vec<_> = published
        .iter()
        .map(|message| message.headers.contains_key(task_history::COMMAND_HEADER))
        .collect();
    assert_eq!(copied, [false, false, true]);
}
