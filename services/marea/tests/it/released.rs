//! What users of earlier versions stored and call keeps working.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use serde_json::{Value, json};
use testkit_base::released::{locate_version, unpack};

use crate::{
    manual::http_api,
    program::{Ran, Up, command, ok},
    stored_names::list_declarations,
};

/// Administrator of the installations that wrote the released data.
const ADMIN: &str = "mrt_0123456789ab_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Version whose data has neither a computation nor reported versions.
const FIRST_VERSION: &str = "d982ea0";
/// Lines that the released lists have wrong, each with what that version accepted.
const CORRECTIONS: [(&str, &str); 4] = [
    ("run --workers  flag", "run --workers  value"),
    ("run --work  flag", "run --work  value"),
    ("run --wait  flag", "run --wait -w flag"),
    // The value is optional.
    ("up --share  flag", "up --share  value"),
];

/// Returns one folder per released version.
fn versions() -> Vec<PathBuf> {
    ["d982ea0", "c98bb28", "2d3e3171", "7afdc0a7", "70dba836", "7d283e80"].map(locate_version).into()
}

/// A released data folder, opened by this version.
struct Opened {
    up: Up,
    token: String,
    _dir: tempfile::TempDir,
}

impl Opened {
    fn start(version: &Path) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        unpack(&version.join("data.tar.gz"), dir.path());
        let contests = dir.path().join("contests").display().to_string();
        let up = Up::start(&dir.path().join("data"), &["--contests", &contests, "--admin-token", ADMIN]);
        let token = fs::read_to_string(dir.path().join("token")).expect("a token").trim().to_owned();
        Self { up, token, _dir: dir }
    }

    fn run(&self, arguments: &[&str]) -> Ran {
        command(&self.up.server).env("MAREA_TOKEN", &self.token).args(arguments).output().expect("started").into()
    }

    fn json(&self, arguments: &[&str]) -> Value {
        let printed = ok(self.run(&[arguments, &["-o", "json"]].concat()));
        serde_json::from_str(&printed).unwrap_or_else(|error| panic!("{error}: {printed}"))
    }

    /// Name and state of each task.
    fn tasks(&self) -> BTreeSet<(String, String)> {
        let tasks = self.json(&["list"]);
        let tasks = tasks.get("tasks").unwrap_or(&tasks).as_array().expect("tasks").clone();
        let text = |task: &Value, key: &str| task[key].as_str().unwrap_or_default().to_owned();
        tasks.iter().map(|task| (text(task, "name"), text(task, "state"))).collect()
    }
}

#[tokio::test]
async fn data_of_released_versions_opens_whole_and_can_be_continued() {
    for version in versions() {
        let opened = Opened::start(&version);
        let expected = [("bad", "REJECTED"), ("gone", "FAILED"), ("shop", "DONE")];
        let has_computation = !version.ends_with(FIRST_VERSION);
        let expected = expected.into_iter().chain(has_computation.then_some(("pi", "DONE")));
        let expected = expected.map(|(name, state)| (name.to_owned(), state.to_owned()));
        assert_eq!(opened.tasks(), expected.collect(), "{}", version.display());
        if has_computation {
            check_computation_and_versions(&opened).await;
        }
        let shop = ok(opened.run(&["get", "shop", "--revision", "1"]));
        assert!(shop.contains("replicas: 2"), "{shop}");

        let audit = opened.json(&["contest", "audit", "songs"]);
        assert_eq!((&audit["counted"], &audit["over_limit"]), (&7.into(), &1.into()), "{audit}");
        ok(opened.run(&["vote", "songs", "song=Siempre", "stars=5", "--voter", "ana"]));

        ok(opened.run(&["revert", "shop", "--to", "1", "--wait"]));
        ok(opened.run(&["delete", "shop", "--wait"]));
    }
}

async fn check_computation_and_versions(opened: &Opened) {
    let is_paused = || {
        // Fails until the autoscaler is elected.
        let rules = opened.run(&["scaling", "list"]);
        std::future::ready(rules.out.contains("paused").then_some(()).ok_or(rules.out + &rules.err))
    };
    testkit::until("the rule is shown as paused", Duration::from_secs(60), is_paused).await.expect("in time");
    let board = ok(opened.run(&["versions"]));
    assert!(["cart", "1.0.0", "1.1.0"].iter().all(|text| board.contains(text)), "{board}");
    let parts = ["--split=split", "--work=work", "--join=join", "--workers=2..4", "--set=SAMPLES=20", "--wait"];
    ok(opened.run(&[&["run", "pi", "--image=registry.example/swj:1"][..], &parts].concat()));
    ok(opened.run(&["delete", "pi", "--wait"]));
}

#[tokio::test]
async fn the_scores_and_codes_of_a_released_audience_stay_valid() {
    check_audience("2d3e3171").await;
    check_audience("7afdc0a7").await;
    check_audience("70dba836").await;
    check_audience("7d283e80").await;
}

async fn check_audience(version: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    unpack(&locate_version(version).join("runs-and-audience.tar.gz"), folder.path());
    let up = Up::start(&folder.path().join("data"), &[]);
    let standings = ok(command(&up.server).args(["contest", "standings", "gala"]).output().expect("started").into());
    assert!(standings.contains("Ceiba") && standings.contains("8.5"), "{standings}");
    let codes = read(&folder.path().join("codes.csv"));
    let code = codes.lines().nth(2).and_then(|line| line.split(',').nth(1)).expect("a second code");
    tls::install_tls();
    let browser =
        reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none()).build().expect("a client");
    let mut page = browser.get(format!("{}/vote/gala?code={code}", up.server)).send().await.expect("it runs");
    // In a contest with corrections, a code leads to the judge's sheet.
    if let Some(sheet) = page.headers().get("location") {
        let cookies = page.headers().get_all("set-cookie").iter();
        let cookies: Vec<_> = cookies.filter_map(|cookie| cookie.to_str().ok()?.split(';').next()).collect();
        let request = browser.get(format!("{}{}", up.server, sheet.to_str().expect("a path")));
        page = request.header("cookie", cookies.join("; ")).send().await.expect("it runs");
    }
    assert!(page.status().is_success() && page.text().await.expect("text").contains("Quetzal"));
}

#[test]
fn a_released_trial_can_be_approved_and_reverted_with_its_secret() {
    check_trial("70dba836");
    check_trial("7d283e80");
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
        ok(up.run(&["diff", "--confirm-prune", "--name", "web", "-f", file.to_str().expect("UTF-8")]))
            .contains("unchanged Secret/login")
    };
    assert_eq!(["made-up-1", "made-up-2"].map(compare_password), [false, true]);
    ok(up.run(&["revert", "web", "--to", "1", "--wait"]));
    assert_eq!(["made-up-1", "made-up-2"].map(compare_password), [true, false]);
}

#[tokio::test]
async fn a_released_team_keeps_its_receiver_its_chart_and_its_final_result() {
    let folder = tempfile::tempdir().expect("a folder");
    unpack(&locate_version("7d283e80").join("team.tar.gz"), folder.path());
    let up = Up::start(&folder.path().join("data"), &[]);
    let read_json = |arguments: &[&str]| serde_json::from_str::<Value>(&ok(up.run(arguments))).expect("JSON");

    let receivers = ok(up.run(&["notify", "list"]));
    assert!(["127.0.0.1:18375", "slack", "commit.refused"].iter().all(|text| receivers.contains(text)), "{receivers}");

    // The chart was applied with `--namespace staging`, which did not move its ConfigMap.
    let shop = read_json(&["status", "shop", "-o", "json"]);
    assert_eq!([&shop["state"], &shop["objects"][0]["namespace"]], ["DONE", "default"], "{shop}");

    let read_final = async || {
        let cup = read_json(&["contest", "standings", "cup", "-o", "json"]);
        if cup["final"] == true { Ok(cup) } else { Err(cup) }
    };
    let cup = testkit::until("final standings", Duration::from_secs(60), read_final).await.expect("in time");
    assert_eq!([&cup["totals"]["counted"], &cup["totals"]["struck"]], [3, 1], "{cup}");
    // This tally was added late, and lacks 25 points of Red. An upgrade alone changes no final result.
    let rows = json!([{"key": ["Blue"], "value": 8, "rank": 1}, {"key": ["Red"], "value": 7, "rank": 2}]);
    assert_eq!(cup["tallies"]["total"]["rows"], rows);
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Checks that a list of names that must keep working contains all names of a released version.
fn check_pinned(list: &str, version: &Path, released: &BTreeSet<String>) {
    let folder = testkit::workspace().join("services/marea/tests/interfaces");
    let mut pinned: BTreeSet<String> = read(&folder.join(list)).lines().map(str::to_owned).collect();
    if list == "settings.txt" {
        // The settings of `7afdc0a7` include the options of `up`, which are pinned with the command line.
        let options = read(&folder.join("command-line.txt"));
        pinned.extend(
            options.lines().filter_map(|line| Some(format!("up --{}", line.strip_prefix("up --")?.split(' ').next()?))),
        );
    }
    let missing = released.iter().filter(|name| !pinned.contains(name.as_str())).collect::<Vec<_>>();
    assert!(missing.is_empty(), "{}: {list} lacks {missing:#?}", version.display());
}

#[test]
fn options_settings_metrics_and_routes_of_released_versions_are_pinned() {
    for version in versions() {
        for (released, list) in
            [("cli.txt", "command-line.txt"), ("settings.txt", "settings.txt"), ("metrics.txt", "metrics.txt")]
        {
            let text = CORRECTIONS
                .iter()
                .fold(read(&version.join(released)), |text, (wrong, right)| text.replace(wrong, right));
            let released = text.lines().map(str::to_owned).collect();
            check_pinned(list, &version, &released);
        }
        let released = list_declarations(&read(&version.join("proto/ingest.proto")));
        check_pinned("grpc.txt", &version, &released);
        let document: Value = serde_json::from_str(&read(&version.join("openapi.json"))).expect("JSON");
        check_pinned("http-api.txt", &version, &http_api::collect_names(&document));
    }
}
