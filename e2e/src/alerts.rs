//! Checks that alerts reach a webhook, as `docs/operation/alerts.md` describes.

use std::{
    fs::File,
    path::Path,
    sync::{Arc, Mutex},
};

use axum::{Json, Router, extract::Path as UrlPath, routing::post};
use serde_json::Value;
use testkit::LOOPBACK_ADDRESS;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use crate::{
    installer::{TAG, check_first_run, install, list_pod_ids, read_secrets},
    load::{cast, count_ballots},
    step,
    user::{User, assert_says, await_ok, read_commands, run},
};

/// Part of each URL of the webhook, which no output may show.
const SECRET: &str = "s3cr3t";
/// Number of ballots that wait while tally is stopped.
const WAITING_BALLOTS: u64 = 10;

/// A server that records firing alerts.
pub struct Webhook {
    port: u16,
    /// The path of each request, with one of its alerts.
    received: Arc<Mutex<Vec<(String, Value)>>>,
    _server: AbortOnDropHandle<()>,
}

impl Webhook {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let port = listener.local_addr().expect("it listens").port();

        let received = Arc::new(Mutex::new(vec![]));
        let shared = Arc::clone(&received);
        let routes = Router::new().route(
            "/{path}",
            post(
                async move |UrlPath(path): UrlPath<String>, Json(body): Json<Value>| {
                    let alerts = body["alerts"].as_array().expect("a list of alerts").iter();
                    let firing = alerts.filter(|alert| alert["status"] == "firing");
                    shared
                        .lock()
                        .expect("no panic")
                        .extend(firing.map(|alert| (path.clone(), alert.clone())));
                },
            ),
        );

        let server =
            tokio::spawn(async { axum::serve(listener, routes).await.expect("it serves") });
        Self {
            port,
            received,
            _server: AbortOnDropHandle::new(server),
        }
    }

    /// Returns a URL for pods.
    pub fn build_url(&self, path: &str) -> String {
        format!(
            "http://{LOOPBACK_ADDRESS}:{}/{path}?key={SECRET}&to=a,b",
            self.port
        )
    }

    /// Waits for an alert at a path, whose summary contains a text.
    pub async fn await_alert(&self, path: &str, name: &str, text: &str) {
        await_ok(&format!("the webhook gets {name}"), async || {
            let received = self.received.lock().expect("no panic");
            let has_arrived = received.iter().any(|(at, alert)| {
                let summary = alert["annotations"]["summary"].as_str().unwrap_or_default();
                at == path && alert["labels"]["alertname"] == name && summary.contains(text)
            });
            if has_arrived {
                Ok(())
            } else {
                Err(format!("{received:?}"))
            }
        })
        .await;
    }
}

pub async fn check_alerts(user: &User, programs: &Path) {
    user.cluster.load_marea(programs, TAG);
    user.cluster.load_stand_ins("monitoring");
    let webhook = Webhook::start().await;
    step("invalid webhooks are refused", check_refusals(user)).await;
    step("one command installs Marea", check_first_run(user)).await;
    assert_eq!(list_objects(user).await, "");
    step(
        "--alerts adds Alertmanager",
        check_installation(user, &webhook),
    )
    .await;
    step(
        "a stopped tally is reported at the webhook",
        check_stopped_tally(user, &webhook),
    )
    .await;
    step("--alerts off removes Alertmanager", check_removal(user)).await;
}

async fn check_refusals(user: &User) {
    let urls = [
        "ftp://host/",
        "https:///",
        "https://host:65536/",
        "https://host:x/",
        "https://host/%x",
        "host/",
    ];

    let options = urls.map(|url| format!("--alerts {url}{SECRET}"));
    for options in options.into_iter().chain([
        "--alerts -".to_owned(),
        format!("--alert=https://host/{SECRET}"),
    ]) {
        let ran = install(user, &format!("--tag {TAG} {options}")).await;
        assert_eq!(ran.code, Some(2), "{options}: {}", ran.err);
        assert!(
            ran.err.contains("--alert") && !ran.err.contains(SECRET),
            "{}",
            ran.err
        );
    }
}

/// Returns the objects that exist only for alerts.
async fn list_objects(user: &User) -> String {
    let all = user
        .kubectl("get deployments,services,networkpolicies,configmaps,secrets -o name")
        .await;
    all.lines()
        .filter(|name| name.contains("alert"))
        .collect::<Vec<_>>()
        .join(" ")
}

async fn check_installation(user: &User, webhook: &Webhook) {
    user.write("url", &webhook.build_url("first"));
    let mut command = user.script("k8s/install", &format!("--tag {TAG} --alerts -"));
    command.stdin(File::open(user.cluster.home().join("url")).expect("it was written"));
    let ran = run(command).await;
    assert!(!ran.err.contains(SECRET), "{}", ran.err);
    assert!(!ran.expect_success().contains(SECRET));
    for command in read_commands("alerts.md", "One cluster") {
        user.run_in_repository(&command).await.expect_success();
    }
    webhook.await_alert("first", "Test", "").await;

    let before = (read_secrets(user).await, list_pod_ids(user).await);
    install(user, &format!("--tag {TAG}"))
        .await
        .expect_success();
    assert_eq!((read_secrets(user).await, list_pod_ids(user).await), before);
}

/// Also changes the URL, which has taken effect when the alerts fire.
async fn check_stopped_tally(user: &User, webhook: &Webhook) {
    install(
        user,
        &format!("--tag {TAG} --alerts {}", webhook.build_url("second")),
    )
    .await
    .expect_success();
    let before = count_ballots(user, "bands").await;
    user.kubectl("scale deployment tally --replicas 0").await;
    cast(
        user,
        (0..WAITING_BALLOTS).map(|number| format!("waiting-{number}")),
    )
    .await;
    webhook
        .await_alert("second", "ServiceIsDown", "tally")
        .await;
    webhook
        .await_alert("second", "NoConsumer", "marea.ballots.")
        .await;
    for (_, alert) in webhook.received.lock().expect("no panic").iter() {
        let labels = alert["labels"].to_string();
        assert!(
            ["Test", "tally", "marea.ballots."]
                .iter()
                .any(|cause| labels.contains(cause)),
            "false alert: {alert}"
        );
    }
    user.kubectl("scale deployment tally --replicas 1").await;
    assert_eq!(count_ballots(user, "bands").await - before, WAITING_BALLOTS);

    let visible = user.kubectl("get deployments,configmaps -o yaml").await;
    let log = user.kubectl("logs deployment/alertmanager").await;
    assert!(!visible.contains(SECRET) && !log.contains(SECRET), "{log}");
}

async fn check_removal(user: &User) {
    let advice = install(user, &format!("--tag {TAG} --alerts off"))
        .await
        .expect_success();
    assert_says(&advice, "Alerts reach nobody");
    assert_eq!(list_objects(user).await, "");
}
