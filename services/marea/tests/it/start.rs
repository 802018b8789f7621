//! Starts that wait for a server, and servers that refuse the connection.

use std::{
    io::{BufRead as _, BufReader},
    net::TcpListener,
    process::{Child, Stdio},
    sync::mpsc::{self, Receiver},
    time::{Duration, Instant},
};

use testkit::{Mongo, RabbitMq, RedisCluster, Service, assert_in_time, await_within};
use testkit_base::user::prepare_kill;
use testkit_base::wait::OVERTIME;

use crate::program::command;

/// Time limit for reactions that should be immediate, on a busy machine.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for naming the address.
const LOG_TIMEOUT: Duration = Duration::from_secs(15);
const PASSWORD: &str = "hunter2";

/// `marea up` as a process, with its log.
struct StartingUp {
    child: Child,
    lines: Receiver<String>,
    log: String,
}

impl StartingUp {
    fn new(flags: &[&str]) -> Self {
        let mut command = command("http://127.0.0.1:1");
        command
            .args(["up", "--ephemeral", "--listen", "127.0.0.1:0"])
            .args(flags);
        let mut child = command
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .expect("started");
        let (sender, lines) = mpsc::channel();
        let stderr = BufReader::new(child.stderr.take().expect("piped"));
        // This thread ends with the process.
        std::thread::spawn(move || {
            stderr
                .lines()
                .map_while(Result::ok)
                .try_for_each(|line| sender.send(line))
        });
        Self {
            child,
            lines,
            log: String::new(),
        }
    }

    /// Waits until the log contains all of these texts.
    fn wait_for(&mut self, texts: &[&str]) {
        let began = Instant::now();
        while !texts.iter().all(|text| self.log.contains(text)) {
            let line = self
                .lines
                .recv_timeout((LOG_TIMEOUT + OVERTIME).saturating_sub(began.elapsed()));
            self.log += &line
                .unwrap_or_else(|_| panic!("{texts:?} are not in the log in time: {}", self.log));
        }
        assert_in_time(&format!("logging {texts:?}"), began.elapsed(), LOG_TIMEOUT);
    }

    /// Sends a signal, and checks that the process stops cleanly and at once.
    fn stop(mut self, signal: &str) {
        let began = Instant::now();
        let kill = prepare_kill()
            .args([signal, &self.child.id().to_string()])
            .status()
            .expect("kill runs");
        assert!(kill.success());
        let (code, log) = self.end();
        assert_eq!(code, Some(0), "{signal}: {log}");
        assert!(
            log.contains("stopping") && !log.contains(PASSWORD),
            "{signal}: {log}"
        );
        assert_in_time(
            &format!("the stop after {signal}"),
            began.elapsed(),
            STOP_TIMEOUT,
        );
    }

    /// Waits for the end of the process.
    fn end(&mut self) -> (Option<i32>, String) {
        self.log.extend(self.lines.iter());
        (
            self.child.wait().expect("it ends").code(),
            std::mem::take(&mut self.log),
        )
    }
}

impl Drop for StartingUp {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

fn url(scheme: &str, address: &str) -> String {
    format!("{scheme}://marea:{PASSWORD}@{address}")
}

#[test]
fn a_start_names_the_server_that_does_not_answer_and_can_be_stopped_at_once() {
    // Its backlog accepts connections, but nobody reads from them.
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let silent = silent.local_addr().expect("bound").to_string();
    let closed = format!("127.0.0.1:{}", testkit::free_port());
    for (flag, scheme) in [
        ("--mongo", "mongodb"),
        ("--redis", "redis"),
        ("--redis", "redis-cluster"),
        ("--amqp", "amqp"),
    ] {
        for (address, signal) in [(&closed, "-INT"), (&silent, "-TERM")] {
            let mut up = StartingUp::new(&[flag, &url(scheme, address)]);
            up.wait_for(&[address]);
            up.stop(signal);
        }
    }
}

#[test]
fn every_server_that_does_not_answer_is_named() {
    let ports = [(); 3].map(|()| format!("127.0.0.1:{}", testkit::free_port()));
    let [mongo, redis, amqp] = [
        url("mongodb", &ports[0]),
        url("redis", &ports[1]),
        url("amqp", &ports[2]),
    ];
    let mut up = StartingUp::new(&["--mongo", &mongo, "--redis", &redis, "--amqp", &amqp]);
    up.wait_for(&ports.each_ref().map(String::as_str));
    up.stop("-INT");
}

#[tokio::test]
async fn a_separate_service_names_the_server_that_does_not_answer_and_can_be_stopped_at_once() {
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let silent = silent.local_addr().expect("bound").to_string();
    let folder = tempfile::tempdir().expect("a folder");
    let variables = [
        ("MAREA_AMQP", url("amqp", &silent)),
        ("MAREA_REDIS", url("redis", &silent)),
        ("MAREA_MONGO", url("mongodb", &silent)),
        ("MAREA_BLOBS", format!("file://{}", folder.path().display())),
        // cluster-applier requires one, but reads it only after the stores have answered.
        (
            "KUBECONFIG",
            folder.path().join("kubeconfig").display().to_string(),
        ),
    ];
    for name in [
        "ingest",
        "yaml-manager",
        "entrypoint",
        "status-worker",
        "cluster-applier",
        "tally",
    ] {
        // A service refuses variables that it does not know.
        let own = variables
            .iter()
            .filter(|(variable, _)| *variable != "MAREA_MONGO" || name == "tally");
        let own: Vec<_> = own
            .map(|(variable, value)| (*variable, value.as_str()))
            .collect();
        let service = Service::start_unready(name, &own);
        let log = || std::fs::read_to_string(service.process().log()).expect("UTF-8");
        let named = || async {
            if log().contains(&silent) {
                Ok(())
            } else {
                Err(log())
            }
        };
        testkit::until("the address to be named", LOG_TIMEOUT, named)
            .await
            .unwrap_or_else(|e| panic!("{e} ({name})"));
        service.process().terminate();
        let code = service
            .process()
            .await_end(STOP_TIMEOUT)
            .await
            .unwrap_or_else(|e| panic!("{e}: {}", log()));
        assert_eq!(code, Some(0), "{name}: {}", log());
        assert!(!log().contains(PASSWORD), "{name}: {}", log());
    }
}

/// Starts `marea up` with a server that refuses the connection, and returns the log.
async fn start_refused(flag: &'static str, url: String) -> String {
    let ended = tokio::task::spawn_blocking(move || StartingUp::new(&[flag, &url]).end());
    let (code, log) = await_within("the refusal", LOG_TIMEOUT, ended)
        .await
        .expect("it ran");
    assert_eq!(code, Some(1), "{log}");
    assert!(
        !log.contains("cannot be reached") && !log.contains(PASSWORD),
        "{log}"
    );
    log
}

#[tokio::test]
#[ignore = "servers"]
async fn a_server_s_refusal_is_reported_in_its_own_words() {
    if let Some(mongo) = Mongo::shared().await {
        let address = format!("127.0.0.1:{}", mongo.port());
        let log = start_refused("--mongo", url("mongodb", &address)).await;
        assert!(
            log.contains("Authentication failed") && log.contains(&address),
            "{log}"
        );
    }
    if let Some(broker) = RabbitMq::shared().await {
        let node = broker.url(0);
        let address = node
            .rsplit('@')
            .next()
            .expect("a host")
            .split('/')
            .next()
            .expect("a host");
        let log = start_refused("--amqp", url("amqp", address)).await;
        assert!(
            log.contains("ACCESS_REFUSED") && log.contains(address),
            "{log}"
        );
    }
    if let Some(redis) = RedisCluster::shared().await {
        let address = redis.urls()[0].trim_start_matches("redis://").to_owned();
        for scheme in ["redis", "redis-cluster"] {
            let log = start_refused("--redis", url(scheme, &address)).await;
            assert!(log.contains("WRONGPASS") && log.contains(&address), "{log}");
        }
    }
}
