//! The sample check that judges a canary, with a real Prometheus.

use std::process::Command;

use axum::{Router, routing::get};
use serde_json::{Value, json};
use testkit::{Folder, Process, free_port};

use super::{PATIENCE, assert_says};
use crate::program::{Ran, marea, ok};

const SAMPLE: &str = include_str!("../../../../../docs/samples/error-rate-check.yaml");
/// Namespaces, each with the good and the failed requests of its canary.
const CANARIES: [(&str, u32, u32); 4] = [
    ("good", 995, 5),
    ("bad", 950, 50),
    ("quiet", 20, 0),
    ("broken", 0, 20),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn the_sample_check_tells_errors_from_a_lack_of_requests() {
    let Some([prometheus, python]) = testkit::find_programs(["prometheus", "python3"]) else {
        return;
    };
    let folder = Folder::new("error-rate");
    let shop = testkit::workspace()
        .join("docs/samples/shop.yaml")
        .display()
        .to_string();
    ok(marea(&[
        "check",
        &shop,
        &folder.write("check.yaml", SAMPLE).display().to_string(),
    ]));
    let mut metrics = String::new();
    for (namespace, good, failed) in CANARIES {
        for (pod, code, count) in [
            ("shop-trial-1", 200, good),
            ("shop-trial-1", 500, failed),
            ("shop-1", 500, 999),
        ] {
            if count > 0 {
                metrics += &format!(
                    "http_requests_total{{namespace=\"{namespace}\",pod=\"{pod}\",code=\"{code}\"}} {count}\n"
                );
            }
        }
    }
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let scrape = json!({"job_name": "shop", "scrape_interval": "1s", "static_configs": [{"targets": [listener.local_addr().expect("bound")]}]});
    tokio::spawn(
        axum::serve(
            listener,
            Router::new().route("/metrics", get(async move || metrics)),
        )
        .into_future(),
    );
    let address = format!("127.0.0.1:{}", free_port());
    let mut command = Command::new(prometheus);
    command.arg("--config.file").arg(folder.write(
        "prometheus.yaml",
        &json!({"scrape_configs": [scrape]}).to_string(),
    ));
    command
        .args(["--web.listen-address", &address, "--storage.tsdb.path"])
        .arg(folder.path().join("data"));
    let server = Process::start("prometheus", command, &folder.path().join("log"));

    let job: Value = serde_saphyr::from_str(SAMPLE).expect("YAML");
    let container = &job["spec"]["template"]["spec"]["containers"][0];
    let check = |namespace: &str, variables: &[(&str, &str)]| -> Ran {
        let text = |value: &Value| {
            value
                .as_str()
                .expect("a text")
                .replace("=\"shop\"", &format!("=\"{namespace}\""))
        };
        let mut check = Command::new(&python);
        check
            .env_clear()
            .args(["-c", &text(&container["command"][2])]);
        check.envs(
            container["env"]
                .as_array()
                .expect("a list")
                .iter()
                .map(|pair| (text(&pair["name"]), text(&pair["value"]))),
        );
        check
            .env("PROMETHEUS", format!("http://{address}"))
            .env("MAREA_CHECK_STEP", "canary")
            .env("WAIT_SECONDS", "0");
        check
            .envs(variables.iter().copied())
            .output()
            .expect("started")
            .into()
    };
    // Waits for the start of Prometheus, and for its first scrape.
    let first = check("good", &[("WAIT_SECONDS", &PATIENCE.as_secs().to_string())]);
    assert_eq!(
        first.out,
        "pass: 5 errors in 1000 requests\n",
        "{}{}",
        first.err,
        server.tail()
    );
    for (namespace, variables, code, verdict) in [
        ("bad", &[][..], 1, "fail: 50 errors in 1000 requests"),
        ("broken", &[], 1, "fail: 20 errors in 20 requests"),
        ("quiet", &[], 0, "too few requests: 0 errors in 20"),
        (
            "absent",
            &[("IF_TOO_FEW", "fail")],
            2,
            "too few requests: 0 errors in 0",
        ),
        (
            "good",
            &[("ERRORS", "sum(")],
            1,
            "fail: no answer from Prometheus",
        ),
        ("bad", &[("MAREA_CHECK_STEP", "copy")], 0, "skipped"),
    ] {
        let ran = check(namespace, variables);
        assert_says(&ran.out, &[verdict]);
        assert_eq!(ran.code, code, "{namespace}: {}", ran.err);
    }
}
