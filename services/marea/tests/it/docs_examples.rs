//! Sends the example of every operation in `/openapi.json`, as the page `/docs` would.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use reqwest::{Method, RequestBuilder, StatusCode, Url, header::CONTENT_TYPE};
use serde_json::Value;

use crate::program::Up;

/// Limit for each wait. The longest one, for the deletion of a canary, takes ten seconds.
const TIMEOUT: Duration = Duration::from_mins(2);

/// Media types whose body the page shows as text. For the others, the user chooses files.
const TEXT_TYPES: [&str; 3] = [
    "application/json",
    "application/x-ndjson",
    "application/yaml",
];

/// Operations that cannot succeed in `marea up`, and the error that each must return.
struct Refusal {
    operations: &'static [&'static str],
    code: &'static str,
    /// Part of the error's detail. It differs from that of an unknown path or task.
    reason: &'static str,
}

const REFUSALS: [Refusal; 5] = [
    Refusal {
        operations: &[
            "login_provider",
            "begin_device_login",
            "begin_browser_login",
            "create_session",
        ],
        code: "not-found",
        reason: "has no login provider",
    },
    Refusal {
        operations: &["drop_dead_letter", "requeue_dead_letter"],
        code: "not-found",
        reason: "dead letter not found",
    },
    Refusal {
        operations: &["upload", "upload_part"],
        code: "not-possible",
        reason: "the cluster is simulated",
    },
    Refusal {
        operations: &["result"],
        code: "no-result",
        reason: "the cluster is simulated",
    },
    // Only a real cluster accepts a computation that runs a command.
    Refusal {
        operations: &[
            "files",
            "piece_log",
            "output",
            "sorted_pieces",
            "progress",
            "records",
            "piece_table",
            "piece_tail",
            "stop",
        ],
        code: "no-pieces",
        reason: "runs no command",
    },
];

#[tokio::test]
async fn the_example_of_every_request_works() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::with_variables(
        &[("MAREA_NOTIFY_HOSTS", "127.0.0.1")],
        &dir.path().join("marea"),
    );
    let page = DocsPage::open(&up.server).await;
    for (id, operation) in &page.operations {
        operation.check_examples(id);
    }

    // These need no earlier request.
    page.send_all("cast_votes cast_scores cast_votes_in cast_scores_in cast_ballots")
        .await;

    // The stories are independent, and most of their time is the server's own waiting.
    tokio::join!(
        Box::pin(send_task_examples(&page)),
        Box::pin(send_contest_examples(&page)),
        Box::pin(send_computation_examples(&page)),
        Box::pin(send_version_examples(&page)),
        Box::pin(send_administration_examples(&page)),
    );
    for refusal in &REFUSALS {
        for id in refusal.operations {
            page.expect_refusal(id, refusal).await;
        }
    }

    let sent = page.sent.lock().expect("no panic");
    let missing: Vec<_> = page
        .operations
        .keys()
        .filter(|id| !sent.contains(*id))
        .collect();
    assert!(missing.is_empty(), "add these to a story: {missing:?}");
}

async fn send_task_examples(page: &DocsPage) {
    page.send_all("submit").await;
    wait_for_hello(page, |status| status["live_revision"] == 1).await;
    page.send_all("list why live_object logs read read_capabilities compare_files look_up")
        .await;
    page.send_all("report_follow read_follow list_follows queue usage")
        .await;

    page.wait_for("scaling_rule", &[], |_| true).await;
    page.send_all("scaling_rules recent_scaling_decisions scaling_decisions scaling_measurements")
        .await;
    page.send_all("replay_scaling pause_scaling resume_scaling")
        .await;

    page.send_all("replace_images").await;
    wait_for_hello(page, |status| status["live_revision"] == 2).await;
    page.send_all("find_previous list_history replace").await;
    wait_for_hello(page, |status| status["trial_step"] == "Canary").await;
    page.send_all("approve").await;
    wait_for_hello(page, |_| true).await;

    page.send_all("delete").await;
    page.wait_for("status", &[], |status| status["state"] == "ROLLED_BACK")
        .await;
    page.send_all("purge").await;
}

/// Waits for a status of the task `hello`, and checks that no example has scheduled its deletion.
async fn wait_for_hello(page: &DocsPage, is_expected: fn(&Value) -> bool) {
    let status = page.wait_for("status", &[], is_expected).await;
    assert!(status["delete_at"].is_null(), "{status}");
}

async fn send_contest_examples(page: &DocsPage) {
    page.send_all("put_contest contests contest contest_files codes put_cast casts report_unread")
        .await;
    page.send_all("strikes").await;
    page.send_all("post_strike ballots jury audit put_gate put_loss rebuild")
        .await;

    page.wait_for("standings", &[], |standings| standings["final"] == true)
        .await;
    page.send_all("put_reveal verify forget_voter put_round")
        .await;
    page.send_all("withdraw_contest plan_contest_deletion delete_contest")
        .await;
}

async fn send_computation_examples(page: &DocsPage) {
    let task = page.send_with("run", &[]).await;
    let id = [("id", read_text(&task, "id"))];
    page.wait_for("status", &id, |status| status["state"] == "DONE")
        .await;
    page.send_all("rerun").await;

    // The server refuses an upload before it reads the body.
    let upload = &page.operations["upload"].description["requestBody"]["content"];
    let upload = upload["application/json"]["example"].clone();
    serde_json::from_value::<computation::FileUpload>(upload).expect("a list of files");
}

async fn send_version_examples(page: &DocsPage) {
    page.send_all("report_applications list_applications approve_commit remove_approval")
        .await;

    page.send_all("report_version report_version_event").await;
    page.wait_for("service_versions", &[], |_| true).await;
    page.send_all("versions version_badge version_history")
        .await;
}

async fn send_administration_examples(page: &DocsPage) {
    page.send_all("put_tenant list_tenants read_tenant read_tenant_use")
        .await;
    let token = page.send_with("create_token", &[]).await;
    let log_out = page.build_request("end_session", None, &[]);
    let (status, answer) = fetch(log_out.bearer_auth(read_text(&token, "token"))).await;
    assert!(status.is_success(), "end_session: {status} {answer}");
    page.send_with("revoke_token", &[("id", read_text(&token, "id"))])
        .await;
    page.send_all("list_tokens tenant_remains delete_tenant purge_tenant audit_log")
        .await;

    // The server is its own receiver, so that no event leaves this computer.
    let url = format!("{}/livez", page.server);
    let receiver = page
        .send_with("add_receiver", &[("url", url.as_str())])
        .await;
    let id = [("id", read_text(&receiver, "id"))];
    page.send_with("test_receiver", &id).await;
    page.send_with("remove_receiver", &id).await;

    page.send_all("list_receivers read_session system_ballots system_flow list_dead_letters")
        .await;
}

/// Values that the user enters because the description says so, by the name of a parameter or of a field of the body.
type Entries<'a> = &'a [(&'a str, &'a str)];

struct DocsPage {
    server: String,
    client: reqwest::Client,
    operations: BTreeMap<String, DocumentedOperation>,
    /// Ids of the operations that were sent.
    sent: Mutex<BTreeSet<String>>,
}

impl DocsPage {
    async fn open(server: &str) -> Self {
        let client = testkit::http();
        let (_, document) = fetch(client.get(format!("{server}/openapi.json"))).await;

        let mut operations = BTreeMap::new();
        for (path, item) in document["paths"].as_object().expect("paths") {
            for (method, description) in item.as_object().expect("operations") {
                let id = read_text(description, "operationId");
                let operation = DocumentedOperation {
                    method: method.to_uppercase().parse().expect("a method"),
                    path: path.clone(),
                    description: description.clone(),
                };
                let earlier = operations.insert(id.to_owned(), operation);
                assert!(earlier.is_none(), "two operations have the id {id}");
            }
        }

        Self {
            server: server.to_owned(),
            client,
            operations,
            sent: Mutex::default(),
        }
    }

    /// Sends the unchanged examples of operations in order. Their ids are separated by spaces.
    async fn send_all(&self, ids: &str) {
        for id in ids.split(' ') {
            self.send_with(id, &[]).await;
        }
    }

    /// Sends an operation with each of its text bodies, expects success, and returns the last answer.
    async fn send_with(&self, id: &str, entries: Entries<'_>) -> Value {
        let mut last_answer = Value::Null;
        for request in self.build_requests(id, entries) {
            let (status, answer) = fetch(request).await;
            assert!(status.is_success(), "{id}: {status} {answer}");
            last_answer = answer;
        }
        last_answer
    }

    /// Repeats an operation without a body until it returns the expected answer.
    async fn wait_for(
        &self,
        id: &str,
        entries: Entries<'_>,
        is_expected: fn(&Value) -> bool,
    ) -> Value {
        let probe = || async move {
            let (status, answer) = fetch(self.build_request(id, None, entries)).await;
            if status.is_success() && is_expected(&answer) {
                Ok(answer)
            } else {
                Err(format!("{status} {answer}"))
            }
        };
        testkit::until(id, TIMEOUT, probe)
            .await
            .unwrap_or_else(|error| panic!("{error}"))
    }

    async fn expect_refusal(&self, id: &str, refusal: &Refusal) {
        for request in self.build_requests(id, &[]) {
            let (status, answer) = fetch(request).await;
            assert!(
                answer["type"] == format!("urn:marea:problem:{}", refusal.code)
                    && read_text(&answer, "detail").contains(refusal.reason),
                "{id}: {status} {answer}"
            );
        }
    }

    /// Returns a request per text body, or one without a body.
    fn build_requests(&self, id: &str, entries: Entries<'_>) -> Vec<RequestBuilder> {
        let requests: Vec<_> = self.operations[id]
            .list_bodies()
            .filter(|(media_type, _)| TEXT_TYPES.contains(media_type))
            .map(|body| self.build_request(id, Some(body), entries))
            .collect();
        if requests.is_empty() {
            return vec![self.build_request(id, None, entries)];
        }
        requests
    }

    fn build_request(
        &self,
        id: &str,
        body: Option<(&str, &Value)>,
        entries: Entries<'_>,
    ) -> RequestBuilder {
        self.sent.lock().expect("no panic").insert(id.to_owned());
        let operation = &self.operations[id];

        let mut path = operation.path.clone();
        let mut query = Vec::new();
        for parameter in operation.list_parameters() {
            let name = read_text(parameter, "name");
            let value = match entries.iter().find(|entry| entry.0 == name) {
                Some(entry) => Some(entry.1.to_owned()),
                None => find_prefilled_value(parameter).map(format_value),
            };
            let Some(value) = value else { continue };
            match read_text(parameter, "in") {
                "path" => path = path.replace(&format!("{{{name}}}"), &value),
                "query" => query.push((name, value)),
                other => panic!("{id}: the test cannot send `{name}` in the {other}"),
            }
        }

        let mut url = Url::parse(&format!("{}{path}", self.server)).expect("a URL");
        for (name, value) in query {
            url.query_pairs_mut().append_pair(name, &value);
        }
        let request = self.client.request(operation.method.clone(), url);
        let Some((media_type, example)) = body else {
            return request;
        };

        let mut example = example.clone();
        for &(name, value) in entries {
            if let Some(field) = example.get_mut(name) {
                *field = Value::from(value);
            }
        }
        request
            .header(CONTENT_TYPE, media_type)
            .body(format_value(&example))
    }
}

struct DocumentedOperation {
    method: Method,
    path: String,
    /// The operation's object in the document.
    description: Value,
}

impl DocumentedOperation {
    fn list_parameters(&self) -> impl Iterator<Item = &Value> {
        self.description["parameters"]
            .as_array()
            .into_iter()
            .flatten()
    }

    /// Returns media types and their examples. They are sorted, as in the document and on the page.
    fn list_bodies(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.description["requestBody"]["content"]
            .as_object()
            .into_iter()
            .flatten()
            .map(|(media_type, content)| (media_type.as_str(), &content["example"]))
    }

    fn check_examples(&self, id: &str) {
        for parameter in self.list_parameters() {
            let is_needed = matches!(
                (id, read_text(parameter, "name")),
                ("submit", "name") | ("strikes", "voter")
            );
            assert_eq!(
                find_example(parameter).is_some(),
                parameter["required"] == true || is_needed,
                "{id}: the page sends every example, so only needed parameters have one: {parameter}"
            );
        }

        let mut follows_files = false;
        for (media_type, example) in self.list_bodies() {
            if TEXT_TYPES.contains(&media_type) {
                assert!(!example.is_null(), "{id}: no example of {media_type}");
                assert!(!follows_files, "{id}: the page offers files first");
            } else {
                follows_files = true;
            }
        }
    }
}

fn find_example(parameter: &Value) -> Option<&Value> {
    [
        "/example",
        "/examples",
        "/schema/example",
        "/schema/examples",
    ]
    .into_iter()
    .find_map(|pointer| parameter.pointer(pointer))
}

/// Returns the value that the page enters for a parameter.
fn find_prefilled_value(parameter: &Value) -> Option<&Value> {
    find_example(parameter).or_else(|| parameter.pointer("/schema/default"))
}

/// Returns a string without quotes, and anything else as JSON.
fn format_value(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn read_text<'a>(object: &'a Value, key: &str) -> &'a str {
    object[key]
        .as_str()
        .unwrap_or_else(|| panic!("no `{key}` in {object}"))
}

/// Sends a request. An answer that is not JSON becomes a string.
async fn fetch(request: RequestBuilder) -> (StatusCode, Value) {
    let response = request.send().await.expect("answered");
    let status = response.status();
    let text = response.text().await.expect("text");
    let answer = serde_json::from_str(&text);
    (status, answer.unwrap_or(Value::String(text)))
}
