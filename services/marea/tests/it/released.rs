//! What users of earlier versions stored opens whole, and can be continued.

mod servers;

use std::{collections::BTreeSet, fs, path::Path, process::Stdio, time::Duration};

use serde_json::{Value, json};
use testkit_base::released::{RELEASES, locate_version, unpack};

use crate::program::{Ran, Up, command, ok};

/// Administrator of the installations that wrote the released data.
const ADMIN: &str =
    "mrt_0123456789ab_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Version whose data has neither a computation nor reported versions.
const FIRST_VERSION: &str = "d982ea0";

/// A released data folder, opened by this version.
struct Opened {
    up: Up,
    token: String,
    _dir: tempfile::TempDir,
}

impl Opened {
    /// Opens the folder after starts that were killed at these times.
    async fn start(version: &Path, kills: &[Duration]) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        unpack(&version.join("data.tar.gz"), dir.path());
        let data = dir.path().join("data");
        let contests = dir.path().join("contests").display().to_string();
        let options = ["--contests", &contests, "--admin-token", ADMIN];

        for lifetime in kills {
            let mut start = command("http://127.0.0.1:1");
            start
                .args(["up", "--listen", "127.0.0.1:0", "--data"])
                .arg(&data)
                .args(options);
            let mut process = start
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .expect("started");
            tokio::time::sleep(*lifetime).await;
            process.kill().expect("killed");
            assert_eq!(
                process.wait().expect("ended").code(),
                None,
                "the start has failed"
            );
        }

        let up = Up::start(&data, &options);
        let token = fs::read_to_string(dir.path().join("token"))
            .expect("a token")
            .trim()
            .to_owned();
        Self {
            up,
            token,
            _dir: dir,
        }
    }

    fn run(&self, arguments: &[&str]) -> Ran {
        command(&self.up.server)
            .env("MAREA_TOKEN", &self.token)
            .args(arguments)
            .output()
            .expect("started")
            .into()
    }

    fn json(&self, arguments: &[&str]) -> Value {
        let printed = ok(self.run(&[arguments, &["-o", "json"]].concat()));
        serde_json::from_str(&printed).unwrap_or_else(|error| panic!("{error}: {printed}"))
    }

    /// Name and state of each task.
    fn tasks(&self) -> BTreeSet<(String, String)> {
        let tasks = self.json(&["list"]);
        let tasks = tasks
            .get("tasks")
            .unwrap_or(&tasks)
            .as_array()
            .expect("tasks")
            .clone();
        let text = |task: &Value, key: &str| task[key].as_str().unwrap_or_default().to_owned();
        tasks
            .iter()
            .map(|task| (text(task, "name"), text(task, "state")))
            .collect()
    }
}

#[tokio::test]
async fn data_of_released_versions_opens_whole_and_can_be_continued() {
    check_data(&[]).await;
}

#[tokio::test]
async fn data_of_released_versions_survives_crashes_during_its_first_starts() {
    let kills: Vec<_> = (1..=20)
        .map(|number| Duration::from_millis(number * 5))
        .collect();
    check_data(&kills).await;
}

async fn check_data(kills: &[Duration]) {
    for version in RELEASES.map(locate_version) {
        let opened = Opened::start(&version, kills).await;
        let expected = [("bad", "REJECTED"), ("gone", "FAILED"), ("shop", "DONE")];
        let has_computation = !version.ends_with(FIRST_VERSION);
        let expected = expected
            .into_iter()
            .chain(has_computation.then_some(("pi", "DONE")));
        let expected = expected.map(|(name, state)| (name.to_owned(), state.to_owned()));
        assert_eq!(opened.tasks(), expected.collect(), "{}", version.display());
        if has_computation {
            check_computation_and_versions(&opened).await;
        }
        let shop = ok(opened.run(&["get", "shop", "--revision", "1"]));
        assert!(shop.contains("replicas: 2"), "{shop}");

        let audit = opened.json(&["contest", "audit", "songs"]);
        assert_eq!(
            (&audit["counted"], &audit["over_limit"]),
            (&7.into(), &1.into()),
            "{audit}"
        );
        ok(opened.run(&["vote", "songs", "song=Siempre", "stars=5", "--voter", "ana"]));

        ok(opened.run(&["revert", "shop", "--to", "1", "--wait"]));
        ok(opened.run(&["delete", "shop", "--wait"]));
    }
}

async fn check_computation_and_versions(opened: &Opened) {
    let is_paused = || {
        // Fails until the autoscaler is elected.
        let rules = opened.run(&["scaling", "list"]);
        std::future::ready(
            rules
                .out
                .contains("paused")
                .then_some(())
                .ok_or(rules.out + &rules.err),
        )
    };
    testkit::until(
        "the rule is shown as paused",
        Duration::from_secs(60),
        is_paused,
    )
    .await
    .expect("in time");
    let board = ok(opened.run(&["versions"]));
    assert!(
        ["cart", "1.0.0", "1.1.0"]
            .iter()
            .all(|text| board.contains(text)),
        "{board}"
    );
    let parts = [
        "--split=split",
        "--work=work",
        "--join=join",
        "--workers=2..4",
        "--set=SAMPLES=20",
        "--wait",
    ];
    ok(opened.run(&[&["run", "pi", "--image=registry.example/swj:1"][..], &parts].concat()));
    ok(opened.run(&["delete", "pi", "--wait"]));
}

#[tokio::test]
async fn the_scores_and_codes_of_a_released_audience_stay_valid() {
    for version in &RELEASES[2..] {
        check_audience(version).await;
    }
}

async fn check_audience(version: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    unpack(
        &locate_version(version).join("runs-and-audience.tar.gz"),
        folder.path(),
    );
    let up = Up::start(&folder.path().join("data"), &[]);
    let standings = ok(command(&up.server)
        .args(["contest", "standings", "gala"])
        .output()
        .expect("started")
        .into());
    assert!(
        standings.contains("Ceiba") && standings.contains("8.5"),
        "{standings}"
    );
    let codes = read(&folder.path().join("codes.csv"));
    let code = codes
        .lines()
        .nth(2)
        .and_then(|line| line.split(',').nth(1))
        .expect("a second code");
    tls::install_tls();
    let browser = reqwest::Client::builder()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .build()
        .expect("a client");
    let mut page = browser
        .get(format!("{}/vote/gala?code={code}", up.server))
        .send()
        .await
        .expect("it runs");
    // In a contest with corrections, a code leads to the judge's sheet.
    if let Some(sheet) = page.headers().get("location") {
        let cookies = page.headers().get_all("set-cookie").iter();
        let cookies: Vec<_> = cookies
            .filter_map(|cookie| cookie.to_str().ok()?.split(';').next())
            .collect();
        let request = browser.get(format!("{}{}", up.server, sheet.to_str().expect("a path")));
        page = request
            .header("cookie", cookies.join("; "))
            .send()
            .await
            .expect("it runs");
    }
    assert!(page.status().is_success() && page.text().await.expect("text").contains("Quetzal"));
}

#[test]
fn a_released_trial_can_be_approved_and_reverted_with_its_secret() {
    for version in &RELEASES[4..] {
        check_trial(version);
    }
}

fn check_trial(version: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    unpack(&locate_version(version).join("trial.tar.gz"), folder.path());
    let up = Up::start(&folder.path().join("data"), &[]);
    ok(up.run(&["approve", "web", "--wait"]));
    assert!(ok(up.run(&["status", "web"])).contains("DONE"));
    let compare_password = |password: &str| {
        let file = folder.path().join("secret.yaml");
        let secret = "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {PASSWORD: VALUE}}";
        fs::write(&file, secret.replace("VALUE", password)).expect("written");
        ok(up.run(&[
            "diff",
            "--confirm-prune",
            "--name",
            "web",
            "-f",
            file.to_str().expect("UTF-8"),
        ]))
        .contains("unchanged Secret/login")
    };
    assert_eq!(
        ["made-up-1", "made-up-2"].map(compare_password),
        [false, true]
    );
    ok(up.run(&["revert", "web", "--to", "1", "--wait"]));
    assert_eq!(
        ["made-up-1", "made-up-2"].map(compare_password),
        [true, false]
    );
}

#[tokio::test]
async fn a_released_team_keeps_its_receiver_its_chart_and_its_final_result() {
    // In this release, `--namespace staging` did not move the chart's ConfigMap. The tally `total` was added late, and
    // lacks 25 points of Red. An upgrade alone changes neither.
    let rows =
        json!([{"key": ["Blue"], "value": 8, "rank": 1}, {"key": ["Red"], "value": 7, "rank": 2}]);
    check_team("7d283e80", "default", &rows).await;

    let rows =
        json!([{"key": ["Red"], "value": 32, "rank": 1}, {"key": ["Blue"], "value": 8, "rank": 2}]);
    check_team("e4e3bf6c", "staging", &rows).await;
}

async fn check_team(version: &str, namespace: &str, total_rows: &Value) {
    let folder = tempfile::tempdir().expect("a folder");
    unpack(&locate_version(version).join("team.tar.gz"), folder.path());
    let up = Up::start(&folder.path().join("data"), &[]);
    let read_json =
        |arguments: &[&str]| serde_json::from_str::<Value>(&ok(up.run(arguments))).expect("JSON");

    let receivers = ok(up.run(&["notify", "list"]));
    assert!(
        ["127.0.0.1:18375", "slack", "commit.refused"]
            .iter()
            .all(|text| receivers.contains(text)),
        "{receivers}"
    );

    let shop = read_json(&["status", "shop", "-o", "json"]);
    assert_eq!(
        [&shop["state"], &shop["objects"][0]["namespace"]],
        ["DONE", namespace],
        "{shop}"
    );

    let read_final = async || {
        let cup = read_json(&["contest", "standings", "cup", "-o", "json"]);
        if cup["final"] == true {
            Ok(cup)
        } else {
            Err(cup)
        }
    };
    let cup = testkit::until("final standings", Duration::from_secs(60), read_final)
        .await
        .expect("in time");
    assert_eq!(
        [&cup["totals"]["counted"], &cup["totals"]["struck"]],
        [3, 1],
        "{cup}"
    );
    assert_eq!(cup["tallies"]["total"]["rows"], *total_rows);
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}
