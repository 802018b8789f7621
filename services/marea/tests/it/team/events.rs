//! Events reach their receivers, whatever other receivers do.

use std::{fs, process::Command};

use serde_json::{Value, json};
use testkit::{RabbitMq, until};

use super::{PATIENCE, Team, assert_says, receiver::Receiver, write_deployment};
use crate::program::{CONFIG, Up, ok};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_event_arrives_although_other_receivers_fail() {
    release_with_receivers(&Team::start(&[])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn each_event_arrives_through_quorum_queues() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    release_with_receivers(&Team::start(&[(
        "MAREA_AMQP",
        &broker.create_vhost("team-events").await,
    )]))
    .await;
}

async fn release_with_receivers(team: &Team) {
    let receiver = Receiver::start().await;
    let add = |rest: &str| {
        ok(team.run(&format!("notify add {}{rest} -o name", receiver.url)))
            .trim()
            .to_owned()
    };
    let moved = add("/moved");
    for rest in [
        "/silent",
        "/flaky",
        "/chat --format slack --event revision.failed",
        "/all",
    ] {
        add(rest);
    }
    let refused = team.run(&format!(
        "notify add {}/all",
        receiver.url.replace("127.0.0.1", "localhost")
    ));
    assert_says(&refused.err, &["`notify_hosts` does not list localhost:"]);
    assert_says(
        &team.run(&format!("notify test {moved}")).err,
        &["307", "redirects are not followed"],
    );

    team.write("shop.yaml", &write_deployment("shop:1", ""));
    ok(team.run("apply -f shop.yaml --wait"));
    team.write(
        "shop.yaml",
        &write_deployment("shop:2", "sandbox.marea.dev/outcome: CrashLoopBackOff").replace(
            "metadata: {labels: {app: web}}",
            "metadata: {labels: {app: web}, annotations: {sandbox.marea.dev/outcome: CrashLoopBackOff}}",
        ),
    );
    assert_eq!(
        team.run("apply -f shop.yaml --wait --on-failure revert --ready-deadline 5s -m <!channel>")
            .code,
        1
    );
    team.write(
        "shop.yaml",
        &write_deployment(
            "shop:3",
            "marea.dev/rollout: canary, marea.dev/canary-for: manual",
        ),
    );
    ok(team.run("apply -f shop.yaml"));
    let mut expected = vec![
        "shop revision.done 1",
        "shop revision.failed 2",
        "shop revision.reverted 2",
        "shop canary.waiting 3",
    ];
    receiver.await_events("/all", &expected, PATIENCE).await;
    ok(team.run("revert shop --wait"));
    expected.push("shop revision.reverted 4");
    receiver.await_events("/all", &expected, PATIENCE).await;

    let is_accepted = async || {
        let attempts = receiver.list_requests("/flaky").len();
        (attempts >= 3 * expected.len())
            .then_some(())
            .ok_or(attempts)
    };
    until("the third attempts arrive", PATIENCE, is_accepted)
        .await
        .expect("in time");
    assert_eq!(
        receiver.list_events("/flaky").len(),
        expected.len(),
        "an id has changed between attempts"
    );
    assert_eq!(
        receiver.list_requests("/all").len(),
        expected.len(),
        "an event was repeated without a fault"
    );
    assert!(receiver.list_requests("/target").is_empty());
    let [line] = &receiver.list_requests("/chat")[..] else {
        panic!("expected one line in the chat")
    };
    assert_says(
        &line.body,
        &[
            &format!("<{}/tasks/", team.up.server),
            "|shop>: revision 2 has failed",
            "`&lt;!channel&gt;`",
        ],
    );
    let listed = ok(team.run("notify list"));
    assert!(
        listed.contains("ago: it answered 307") && !listed.contains("/moved"),
        "{listed}"
    );
    ok(team.run(&format!("notify remove {moved}")));
    assert_eq!(
        team.read_json("notify list")["receivers"]
            .as_array()
            .map(Vec::len),
        Some(4)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_contest_ends_once_for_each_time_that_it_took_votes() {
    let team = Team::start(&[]);
    let receiver = Receiver::start().await;
    ok(team.run(&format!("notify add {}/all", receiver.url)));
    ok(team
        .run("contest create songs --title Songs --choice Siempre --choice Nunca --voters anyone"));
    let url = format!("{}/contests/songs/standings", team.up.server);
    let is_final = async || {
        let standings: Value = testkit::http()
            .get(&url)
            .send()
            .await
            .expect("answered")
            .json()
            .await
            .expect("JSON");
        (standings["final"] == true)
            .then_some(())
            .ok_or("provisional")
    };
    // Each end is over long before the next regular audit.
    for has_votes in [true, false, true] {
        if has_votes {
            ok(team.run("vote songs choice=Siempre"));
        }
        ok(team.run("contest close songs"));
        until("the standings are final", PATIENCE, is_final)
            .await
            .expect("in time");
        ok(team.run("contest open songs"));
    }
    receiver
        .await_events("/all", &["songs contest.ended null"; 2], PATIENCE)
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_host_is_allowed_by_default_and_no_address_is_stored_in_plain_text() {
    let receiver = Receiver::start().await;
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let url = format!("{}/private-part", receiver.url);
    let config = folder.path().join("up.yaml");
    fs::write(&config, "notify_hosts: [127.0.0.1]").expect("written");
    let up = Up::start(&data, &["--config", &config.display().to_string()]);
    let added: Value =
        serde_json::from_str(&ok(up.run(&["notify", "add", &url, "-o", "json"]))).expect("JSON");
    ok(up.run(&["notify", "test"]));
    up.kill();
    let key = added["key"]
        .as_str()
        .expect("a key")
        .trim_start_matches("whsec_");
    let files = fs::read_dir(&data)
        .expect("a folder")
        .filter_map(|entry| fs::read(entry.ok()?.path()).ok());
    let stored = String::from_utf8_lossy(&files.flatten().collect::<Vec<_>>()).into_owned();
    assert!(
        stored.contains(&receiver.url) && !stored.contains("private-part") && !stored.contains(key)
    );

    let up = Up::start(&data, &[]);
    assert_says(
        &up.run(&["notify", "test"]).err,
        &["`notify_hosts` does not list 127.0.0.1:"],
    );
    assert_eq!(up.run(&["notify", "add", &url]).code, 1);
    assert_eq!(receiver.list_requests("/private-part").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn ends_of_contests_and_computations_have_signatures_that_the_published_library_accepts() {
    const VERIFY: &str = "import json, sys, standardwebhooks\n\
                          key, body, headers = sys.argv[1:]\n\
                          standardwebhooks.Webhook(key).verify(body, json.loads(headers))";
    let Some([python]) = testkit::find_programs_of("further.sh", ["webhooks-python"]) else {
        return;
    };
    let team = Team::start(&[]);
    let receiver = Receiver::start().await;
    let key = team.read_json(&format!("notify add {}/all", receiver.url))["key"].clone();
    ok(team
        .run("contest create songs --title Songs --choice Siempre --choice Nunca --voters anyone"));
    ok(team.run("vote songs choice=Siempre"));
    ok(team.run("contest close songs"));
    ok(team.run("run pi --image registry.example/swj:1 --split split --work work --join join --workers 2 --wait"));
    team.write("shop.yaml", CONFIG);
    ok(team.run("apply -f shop.yaml --wait -m Añadió—«más»"));
    let expected = [
        "songs contest.ended null",
        "pi computation.ended 1",
        "shop revision.done 1",
    ];
    receiver.await_events("/all", &expected, 2 * PATIENCE).await;
    for posted in receiver.list_requests("/all") {
        assert!(!posted.body.contains("Siempre"), "{}", posted.body);
        let headers = posted
            .headers
            .iter()
            .map(|(name, value)| (name.to_string(), json!(value.to_str().expect("ASCII"))));
        let headers = Value::Object(headers.collect()).to_string();
        let verify = |body: &str| {
            let arguments = ["-c", VERIFY, key.as_str().expect("a key"), body, &headers];
            Command::new(&python)
                .args(arguments)
                .output()
                .expect("started")
                .status
                .success()
        };
        assert!(
            verify(&posted.body) && !verify(&format!("{} ", posted.body)),
            "{}",
            posted.body
        );
    }
}
