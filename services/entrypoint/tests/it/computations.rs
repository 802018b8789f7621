use axum::{
    Router,
    body::Body,
    http::StatusCode,
    response::{IntoResponse as _, Response},
    routing::get,
};
use reqwest::{
    RequestBuilder,
    multipart::{Form, Part},
};
use serde_json::{Value, json};
use task_history::{create_fact, create_outcome, create_progress_body};
use task_model::{
    Action, Command, Health, ObjectRef, ObjectStatus, Outcome, Rendered, TaskKey, Tenant,
    record::Ending,
};
use tokio::net::TcpListener;

use crate::harness::{CONFIG_MAP, Harness, HarnessOptions, send};

fn computation() -> Value {
    json!({"name": "pi", "image": "swj:1", "split": "split", "work": "work", "join": "join", "workers": "3..15"})
}

/// Returns the computation with other values of some fields.
fn changed(fields: Value) -> Value {
    let mut computation = computation();
    computation
        .as_object_mut()
        .expect("a map")
        .extend(fields.as_object().expect("a map").clone());
    computation
}

fn run(harness: &Harness, computation: &Value) -> RequestBuilder {
    harness
        .http
        .post(format!("{}/swj", harness.url))
        .json(computation)
}

fn rerun(harness: &Harness, task: &str, computation: &Value) -> RequestBuilder {
    harness
        .http
        .put(format!("{}/swj/{task}", harness.url))
        .json(computation)
}

/// Returns the key of the task in a response.
fn read_key(body: &Value) -> TaskKey {
    let id = body["id"]
        .as_str()
        .and_then(|id| id.parse().ok())
        .expect("an id");
    TaskKey {
        tenant: Tenant::local().name,
        id,
    }
}

/// Returns the content of a file of the task.
async fn read_file(harness: &Harness, task: &str, name: &str) -> String {
    let (_, source) = send(harness.get(&format!("/yaml/{task}"))).await;
    let files = source["files"].as_array().expect("files");
    let file = files
        .iter()
        .find(|file| file["name"] == name)
        .unwrap_or_else(|| panic!("no {name}: {source}"));
    file["content"].as_str().expect("text").to_owned()
}

#[tokio::test]
async fn a_computation_becomes_a_task_with_readable_manifests() {
    let harness = Harness::new().await;
    let (status, body) = send(run(&harness, &changed(json!({"set": {"SAMPLES": "100"}})))).await;
    assert_eq!(
        (status, &body["name"], &body["revision"]),
        (202, &"pi".into(), &1.into()),
        "{body}"
    );
    assert!(
        read_file(&harness, "pi", "settings.yaml")
            .await
            .contains("SAMPLES: \"100\"")
    );
}

#[tokio::test]
async fn a_computation_gets_the_servers_of_the_installation_unless_it_names_others() {
    let options = HarnessOptions {
        task_redis: "redis://127.0.0.1:6379".to_owned(),
        ..HarnessOptions::default()
    };
    let harness = Harness::start(options).await;
    assert_eq!(send(run(&harness, &computation())).await.0, 202);
    assert!(
        read_file(&harness, "pi", "worker.yaml")
            .await
            .contains("marea.dev/needs: rabbitmq, redis, storage\n")
    );
    assert_eq!(
        send(rerun(
            &harness,
            "pi",
            &changed(json!({"needs": ["rabbitmq"]}))
        ))
        .await
        .0,
        202
    );
    assert!(
        read_file(&harness, "pi", "worker.yaml")
            .await
            .contains("marea.dev/needs: rabbitmq\n")
    );
}

#[tokio::test]
async fn a_repeated_request_runs_one_computation() {
    let harness = Harness::new().await;
    let attempt = |value: &'static str| {
        let computation = changed(json!({"set": {"N": value}}));
        send(run(&harness, &computation).header("idempotency-key", "k"))
    };
    let (_, first) = attempt("1").await;
    let (status, again) = attempt("1").await;
    assert_eq!((status, &again["id"]), (202, &first["id"]), "{again}");
    assert_eq!(attempt("2").await.0, 422);
    assert_eq!(harness.count_tasks().await, 1);
}

#[tokio::test]
async fn a_taken_name_is_refused_with_the_ways_to_go_on() {
    let harness = Harness::new().await;
    let (_, first) = send(run(&harness, &computation())).await;
    let (status, body) = send(run(&harness, &computation())).await;
    assert_eq!(
        (status, &body["errors"][0]["code"], &body["id"]),
        (409, &"name_taken".into(), &first["id"]),
        "{body}"
    );
    let again = format!(
        "run it again with PUT /swj/{}",
        first["id"].as_str().expect("an id")
    );
    assert!(
        body["detail"]
            .as_str()
            .is_some_and(|detail| detail.contains(&again)),
        "{body}"
    );
    assert_eq!(harness.count_tasks().await, 1);
}

#[tokio::test]
async fn input_files_are_sent_next_to_the_computation() {
    let harness = Harness::new().await;
    let send_form = |form: Form| {
        send(
            harness
                .http
                .post(format!("{}/swj", harness.url))
                .multipart(form),
        )
    };
    let input = || Part::bytes(b"x,y\n1,2\n".to_vec()).file_name("points.csv");
    let form = || Form::new().text("computation", computation().to_string());
    let (status, body) = send_form(form().part("inputs", input())).await;
    assert_eq!(status, 202, "{body}");
    assert!(
        read_file(&harness, "pi", "input.yaml")
            .await
            .contains("x,y\n    1,2\n")
    );
    for (form, expected) in [
        (
            Form::new().part("inputs", input()),
            "the part `computation` is missing",
        ),
        (form().part("files", input()), "unexpected part `files`"),
        (form().text("inputs", "x,y"), "unexpected part `inputs`"),
    ] {
        let (status, body) = send_form(form).await;
        assert!(
            status == 400
                && body["detail"]
                    .as_str()
                    .is_some_and(|d| d.contains(expected)),
            "{body}"
        );
    }
}

#[tokio::test]
async fn a_wrong_computation_is_refused_with_the_name_of_the_field() {
    let harness = Harness::new().await;
    for (fields, field, expected) in [
        (json!({"image": "my image"}), "image", "contains a space"),
        (json!({"split": ""}), "split", "the command is empty"),
        (json!({"cpu": "lots"}), "cpu", "not an amount of cpu"),
        (
            json!({"set": {"1A": "x"}}),
            "set.1A",
            "not the name of a variable",
        ),
        (
            json!({"workers": "5..500"}),
            "workers",
            "more than the tenant's limit of 50",
        ),
        (json!({"workers": 0}), "workers", "at least 1 worker"),
        (
            json!({"workers": "9..3"}),
            "workers",
            "the minimum of 9 workers is above the maximum of 3",
        ),
    ] {
        let (status, body) = send(run(&harness, &changed(fields))).await;
        assert_eq!(
            (status, &body["errors"][0]["field"]),
            (400, &field.into()),
            "{body}"
        );
        assert!(
            body["detail"]
                .as_str()
                .is_some_and(|detail| detail.contains(expected)),
            "{body}"
        );
    }
    let (_, body) = send(run(
        &harness,
        &changed(json!({"workers": "5..500", "image": "my image"})),
    ))
    .await;
    let fields: Vec<_> = body["errors"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|problem| &problem["field"])
        .collect();
    assert_eq!(fields, ["workers", "image"], "{body}");
    let (status, body) = send(run(&harness, &changed(json!({"gpus": 1})))).await;
    assert!(
        status == 400
            && body["detail"]
                .as_str()
                .is_some_and(|detail| detail.contains("`gpus`")),
        "{body}"
    );
    assert_eq!(harness.count_tasks().await, 0);
}

#[tokio::test]
async fn a_computation_runs_again_as_the_next_revision_of_its_task() {
    let harness = Harness::new().await;
    assert_eq!(send(run(&harness, &computation())).await.0, 202);
    let (status, body) = send(rerun(&harness, "pi", &changed(json!({"set": {"N": "2"}})))).await;
    assert_eq!((status, &body["revision"]), (202, &2.into()), "{body}");
    let (status, body) = send(rerun(&harness, "pi", &changed(json!({"name": "e"})))).await;
    assert_eq!(
        (status, &body["errors"][0]["field"]),
        (400, &"name".into()),
        "{body}"
    );
    assert_eq!(send(rerun(&harness, "e", &computation())).await.0, 404);
    harness.submit("?name=shop").await;
    let (status, body) = send(rerun(&harness, "shop", &changed(json!({"name": "shop"})))).await;
    assert!(
        status == 409
            && body["detail"]
                .as_str()
                .is_some_and(|d| d.contains("runs no computation")),
        "{body}"
    );
}

#[tokio::test]
async fn the_jobs_of_a_computation_start_again_after_other_values_and_after_a_failure() {
    let harness = Harness::new().await;
    let with = |value: &str| changed(json!({"set": {"N": value}}));
    let splitter = async || read_file(&harness, "pi", "splitter.yaml").await;
    let (_, task) = send(run(&harness, &with("1"))).await;
    let first = splitter().await;
    assert_eq!(send(rerun(&harness, "pi", &with("1"))).await.0, 202);
    assert_eq!(splitter().await, first, "nothing has changed");
    for (value, revision) in [("2", 3), ("1", 4)] {
        // A repeated request is the same revision.
        for _ in 0..2 {
            let (status, body) =
                send(rerun(&harness, "pi", &with(value)).header("idempotency-key", value)).await;
            assert_eq!(
                (status, &body["revision"]),
                (202, &revision.into()),
                "{body}"
            );
        }
    }
    let again = splitter().await;
    assert_ne!(again, first);

    let key = read_key(&task);
    harness
        .context
        .records
        .put_outcome(&key, 4, &create_outcome(Ending::Failed))
        .await
        .expect("stored");
    assert_eq!(send(rerun(&harness, "pi", &with("1"))).await.0, 202);
    assert_ne!(splitter().await, again);
}

#[tokio::test]
async fn an_unchanged_computation_does_not_run_again_after_it_got_new_credentials() {
    let harness = Harness::new().await;
    let with = |value: &str| changed(json!({"set": {"N": value}}));
    let splitter = async || read_file(&harness, "pi", "splitter.yaml").await;
    let (_, task) = send(run(&harness, &with("1"))).await;
    let (key, first) = (read_key(&task), splitter().await);
    let revert = async |query: &str, to: u32| {
        harness
            .context
            .records
            .put_rendered(&key, to, &Rendered::default())
            .await
            .expect("stored");
        let (status, body) = send(harness.put("pi", &format!("?revision={to}{query}"), "")).await;
        assert_eq!(status, 202, "{body}");
    };
    assert_eq!(send(rerun(&harness, "pi", &with("2"))).await.0, 202);
    let second = splitter().await;
    revert("&rotate_credentials=true", 2).await;
    revert("&rotate_credentials=true", 3).await;
    assert_eq!(send(rerun(&harness, "pi", &with("2"))).await.0, 202);
    assert_eq!(splitter().await, second);

    // The stored result is that of the second run.
    revert("", 1).await;
    revert("&rotate_credentials=true", 6).await;
    assert_eq!(send(rerun(&harness, "pi", &with("1"))).await.0, 202);
    assert_ne!(splitter().await, first);
}

#[tokio::test]
async fn a_computation_can_be_read_and_run_again_after_hundreds_of_rotations() {
    let harness = Harness::new().await;
    let (_, task) = send(run(&harness, &computation())).await;
    let splitter = async || read_file(&harness, "pi", "splitter.yaml").await;
    let (records, first) = (&harness.context.records, splitter().await);
    let command = records
        .read_command(&read_key(&task), 1)
        .await
        .expect("read")
        .expect("stored");
    for revision in 2..=300 {
        let rotation = Command {
            revision,
            action: Action::Revert { to: revision - 1 },
            ..command.clone()
        };
        assert!(records.create_command(&rotation).await.expect("stored"));
    }
    assert_eq!(splitter().await, first);
    let (status, body) = send(rerun(&harness, "pi", &computation())).await;
    assert_eq!((status, &body["revision"]), (202, &301.into()), "{body}");
    assert_eq!(splitter().await, first, "nothing has changed");
}

#[tokio::test]
async fn a_repeated_run_is_the_same_request_although_another_revision_arrived() {
    let harness = Harness::new().await;
    let with = |value: &str| changed(json!({"set": {"N": value}}));
    assert_eq!(send(run(&harness, &with("1"))).await.0, 202);
    let attempt = |value: &str| {
        rerun(&harness, "pi", &with(value))
            .header("idempotency-key", "k")
            .header("if-match", "2")
    };
    // This attempt binds the key, but stores no revision.
    assert_eq!(send(attempt("1")).await.0, 412);
    assert_eq!(send(rerun(&harness, "pi", &with("2"))).await.0, 202);
    for _ in 0..2 {
        let (status, body) = send(attempt("1")).await;
        assert_eq!((status, &body["revision"]), (202, &3.into()), "{body}");
    }
    let (status, body) = send(attempt("3")).await;
    assert_eq!(
        (status, &body["type"]),
        (422, &"urn:marea:problem:idempotency-key-reused".into()),
        "{body}"
    );
}

#[tokio::test]
async fn a_repeated_run_with_another_input_file_is_another_request() {
    let harness = Harness::new().await;
    assert_eq!(send(run(&harness, &computation())).await.0, 202);
    let attempt = |content: &'static str| {
        let input = Part::text(content).file_name("points.csv");
        let form = Form::new()
            .text("computation", computation().to_string())
            .part("inputs", input);
        send(
            harness
                .http
                .put(format!("{}/swj/pi", harness.url))
                .multipart(form)
                .header("idempotency-key", "k"),
        )
    };
    for (content, expected) in [("1,2", 202), ("1,2", 202), ("1,3", 422)] {
        let (status, body) = attempt(content).await;
        assert_eq!(status, expected, "{body}");
    }
}

fn completed_splitter() -> ObjectStatus {
    let [namespace, api_version, kind, name] =
        ["default", "batch/v1", "Job", "pi-splitter"].map(str::to_owned);
    let object = ObjectRef {
        namespace,
        api_version,
        kind,
        name,
    };
    ObjectStatus {
        object,
        health: Health::Healthy,
        reason: "Complete".to_owned(),
        message: String::new(),
        since: None,
    }
}

/// Runs the computation again, and returns true if its splitter waits for the workers of the last run.
async fn waits_for_workers(harness: &Harness, value: &str) -> bool {
    let (status, body) = send(rerun(harness, "pi", &changed(json!({"set": {"N": value}})))).await;
    assert_eq!(status, 202, "{body}");
    let splitter = read_file(harness, "pi", "splitter.yaml").await;
    splitter.contains("\n    marea.dev/depends-on: Deployment/pi-worker\n")
}

#[tokio::test]
async fn after_a_failure_without_a_queue_the_splitter_does_not_wait_for_workers() {
    let harness = Harness::new().await;
    let (_, task) = send(run(&harness, &computation())).await;
    let (key, records) = (read_key(&task), &harness.context.records);
    records
        .put_outcome(&key, 1, &create_outcome(Ending::Failed))
        .await
        .expect("stored");
    assert!(!waits_for_workers(&harness, "1").await);
    // The second splitter completes while the workers still run.
    let command = records
        .read_command(&key, 2)
        .await
        .expect("read")
        .expect("stored");
    let progress = create_progress_body(1, Health::Progressing, &[completed_splitter()], None);
    let facts = [
        command.to_fact(),
        create_fact(&command, command.created, progress),
    ];
    harness
        .context
        .states
        .add_facts(&facts)
        .await
        .expect("stored");
    assert!(waits_for_workers(&harness, "2").await);
}

#[tokio::test]
async fn after_a_failure_of_the_joiner_the_splitter_waits_for_workers() {
    let harness = Harness::new().await;
    let (_, task) = send(run(&harness, &computation())).await;
    let outcome = Outcome {
        objects: vec![completed_splitter()],
        ..create_outcome(Ending::Failed)
    };
    harness
        .context
        .records
        .put_outcome(&read_key(&task), 1, &outcome)
        .await
        .expect("stored");
    assert!(waits_for_workers(&harness, "1").await);
}

#[tokio::test]
async fn new_credentials_are_an_option_of_a_revision() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    let (status, body) = send(harness.put(&id, "?rotate_credentials=true", CONFIG_MAP)).await;
    assert_eq!(status, 202, "{body}");
    let key = task_model::TaskKey {
        tenant: Tenant::local().name,
        id: id.parse().expect("an id"),
    };
    let command = harness
        .context
        .records
        .read_command(&key, 2)
        .await
        .expect("read")
        .expect("stored");
    assert!(command.options.rotate_credentials);
}

/// Starts entrypoint with the task `pi`, and a cluster-applier that answers requests for its result.
async fn start_with_result(answer: fn() -> Response) -> Harness {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let applier_url = format!("http://{}", listener.local_addr().expect("bound"));
    let router = Router::new().route(
        "/tasks/local/{id}/result",
        get(move || async move { answer() }),
    );
    tokio::spawn(async move { axum::serve(listener, router).await });
    let harness = Harness::start(HarnessOptions {
        applier_url,
        ..HarnessOptions::default()
    })
    .await;
    harness.submit("?name=pi").await;
    harness
}

#[tokio::test]
async fn a_result_is_returned_with_its_type_and_cannot_run_scripts() {
    let harness =
        start_with_result(|| ([("content-type", "image/svg+xml")], "<svg/>").into_response()).await;
    let answer = harness.get("/result/pi").send().await.expect("answered");
    assert_eq!(
        (
            answer.status().as_u16(),
            answer.headers()["content-type"].as_bytes()
        ),
        (200, &b"image/svg+xml"[..])
    );
    let policy = answer.headers()["content-security-policy"]
        .to_str()
        .expect("text");
    assert!(policy.contains("sandbox"), "{policy}");
    assert_eq!(answer.text().await.expect("a body"), "<svg/>");
    assert_eq!(send(harness.get("/result/none")).await.0, 404);
}

#[tokio::test]
async fn a_result_of_more_than_a_gibibyte_is_refused() {
    let endless = || {
        let body = Body::from_stream(futures::stream::pending::<Result<String, std::io::Error>>());
        ([("content-length", "10737418240")], body).into_response()
    };
    let (status, body) = send(start_with_result(endless).await.get("/result/pi")).await;
    assert_eq!(status, 413, "{body}");
    let detail = body["detail"].as_str().expect("text");
    assert!(
        detail.contains("the result is larger than 1 GiB")
            && detail.contains("read it from the object storage"),
        "{detail}"
    );
}

#[tokio::test]
async fn a_missing_result_is_answered_as_cluster_applier_says() {
    let missing = || {
        let problem = [("content-type", "application/problem+json")];
        (
            StatusCode::NOT_FOUND,
            problem,
            r#"{"detail": "the computation has no result yet"}"#,
        )
            .into_response()
    };
    let (status, body) = send(start_with_result(missing).await.get("/result/pi")).await;
    assert_eq!(
        (status, &body["detail"]),
        (404, &"the computation has no result yet".into())
    );
}
