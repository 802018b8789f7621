//! `marea doctor` behind a gateway. `marea up` takes the place of all services except the web page.

use std::{cmp::Reverse, fs, process::Stdio, time::Duration};

use testkit::{Gateway, Mongo, Service, until, workspace};

use crate::program::{Ran, Up, command, ok};

/// The first decisions of the autoscaler may take some seconds.
const TIMEOUT: Duration = Duration::from_secs(60);
const NGINX_FILES: [&str; 2] = ["docker/gateway/nginx.conf", "k8s/front/nginx.conf"];

/// Servers behind a gateway.
struct Servers {
    up: Up,
    page: Service,
}

impl Servers {
    async fn start(up: Up) -> Self {
        let page = Service::start("console", &[("MAREA_SERVER", &up.server)]).await;
        Self { up, page }
    }

    /// Starts a gateway with the paths of an nginx configuration.
    async fn start_nginx(&self, file: &str) -> Gateway {
        let text = fs::read_to_string(workspace().join(file)).expect("a configuration");
        let locations = text
            .lines()
            .filter_map(|line| line.trim().strip_prefix("location ")?.split_once(" {"));
        let mut routes: Vec<_> = locations
            .map(|(path, action)| {
                let server = if action.contains("return") {
                    self.missing_page()
                } else if action.contains("http://console") {
                    self.page.url().to_owned()
                } else {
                    self.up.server.clone()
                };
                (path.trim_start_matches("= "), vec![server])
            })
            .collect();
        // nginx chooses the longest prefix.
        routes.sort_by_key(|(path, _)| Reverse(path.len()));
        Gateway::start(&routes).await
    }

    /// Starts a gateway that sends these paths to the services, and answers all others with 404.
    async fn start_gateway(&self, paths: &[&'static str]) -> Gateway {
        let routes = paths
            .iter()
            .map(|path| (*path, vec![self.up.server.clone()]));
        Gateway::start(
            &routes
                .chain([("/", vec![self.missing_page()])])
                .collect::<Vec<_>>(),
        )
        .await
    }

    /// Returns an address below which every path is answered with 404.
    fn missing_page(&self) -> String {
        format!("{}/missing", self.up.server)
    }
}

/// Runs the command for all gateways at the same time.
fn run_doctors(gateways: &[Gateway]) -> Vec<Ran> {
    let start = |gateway: &Gateway| {
        let mut doctor = command(&gateway.url);
        doctor
            .arg("doctor")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("started")
    };
    let running: Vec<_> = gateways.iter().map(start).collect();
    running
        .into_iter()
        .map(|doctor| doctor.wait_with_output().expect("ended").into())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_outage_of_mongodb_is_found_behind_every_gateway() {
    let Some(mongo) = Mongo::start().await else {
        return;
    };
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--mongo", &mongo.url("marea")],
    );
    let servers = Servers::start(up).await;
    let mut gateways = vec![];
    for file in NGINX_FILES {
        gateways.push(servers.start_nginx(file).await);
    }
    let paths = [
        "/openapi.json",
        "/status",
        "/contests",
        "/votes",
        "/scaling",
        "/versions",
    ];
    gateways.push(servers.start_gateway(&paths).await);
    let all_pass = async || match run_doctors(&gateways).into_iter().find(|ran| ran.code != 0) {
        Some(failed) => Err(failed.out + &failed.err),
        None => Ok(()),
    };
    until("every check to pass", TIMEOUT, all_pass)
        .await
        .expect("no outage");

    mongo.kill();
    for ran in run_doctors(&gateways) {
        assert!(
            ran.code == 1
                && ran
                    .out
                    .contains("FAIL  log      the ballot log did not answer"),
            "{}",
            ran.out
        );
        assert!(
            ran.out.contains("ok    access") && !ran.out.contains("every part answers"),
            "{}",
            ran.out
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn services_that_an_earlier_gateway_does_not_know_are_listed_as_skipped() {
    let dir = tempfile::tempdir().expect("a folder");
    let servers = Servers::start(Up::start(&dir.path().join("marea"), &["--ephemeral"])).await;
    let gateway = servers
        .start_gateway(&["/openapi.json", "/status", "/contests", "/votes"])
        .await;
    let out = ok(command(&gateway.url)
        .arg("doctor")
        .output()
        .expect("started")
        .into());
    assert!(
        out.contains("--    skipped  scaling rules, version board, message broker, "),
        "{out}"
    );
    assert!(
        out.contains("ok    votes") && !out.contains("ok    scaling"),
        "{out}"
    );
}
