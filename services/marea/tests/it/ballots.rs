//! Contests in `marea up`: ballots cast over HTTP, gRPC and the command line are counted, shown and audited.

mod files;
mod kills;
mod memory;
mod next_steps;
mod selected_rows;

use std::{path::Path, time::Duration};

use ingest::proto::{
    Ballot, CastReply, CastRequest, Value as Sent, ingest_client::IngestClient, value,
};
use serde_json::{Value, json};
use tonic::transport::Channel;

use crate::{
    deadlines::{assert_no_late_ballots, block_until, fail_with, send_in_time},
    program::{Up, ok},
};

const TIMEOUT: Duration = Duration::from_secs(60);
const VOTE: &str = r#"{"id":"v-1","name":"Alux Nahual","album":"Leyenda","year":1989,"rank":5}"#;
const SONGS: &str = "
name: songs
title: Best song
kind: votes
fields:
  song: {type: string, max_length: 80}
tallies:
  songs: {by: [song]}
voters: {required: true, max_ballots: 2}
";

fn run_json(up: &Up, arguments: &[&str]) -> Value {
    serde_json::from_str(&ok(up.run(&[arguments, &["-o", "json"]].concat()))).expect("JSON")
}

/// Repeats a command until its output satisfies the condition.
fn wait_for_output(up: &Up, arguments: &[&str], right: impl Fn(&Value) -> bool) -> Value {
    block_until(&arguments.join(" "), TIMEOUT, || {
        let value = run_json(up, arguments);
        if right(&value) {
            Ok(value)
        } else {
            Err(format!("{value:#}"))
        }
    })
}

fn counted(up: &Up, contest: &str, expected: u64) -> Value {
    wait_for_output(up, &["contest", "standings", contest], |output| {
        output["totals"]["counted"] == expected
    })
}

async fn post(up: &Up, path: &str, media_type: &str, body: String) -> (u16, Value) {
    let request = testkit::http()
        .post(format!("{}{path}", up.server))
        .header("content-type", media_type)
        .body(body);
    let answer = send_in_time(request).await;
    (answer.status().as_u16(), answer.json().await.expect("JSON"))
}

async fn post_json(up: &Up, path: &str, body: &str) -> (u16, Value) {
    post(up, path, "application/json", body.to_owned()).await
}

fn grpc_request(name: &str) -> CastRequest {
    let text = |text: &str| Sent {
        value: Some(value::Value::Text(text.to_owned())),
    };
    let number = |number| Sent {
        value: Some(value::Value::Integer(number)),
    };
    let values = vec![text(name), text("Leyenda"), number(1989), number(4)];
    let fields = ["name", "album", "year", "rank"].map(str::to_owned).into();
    let ballots = vec![Ballot {
        id: "g-1".to_owned(),
        voter: String::new(),
        values,
    }];
    CastRequest {
        contest: "bands".to_owned(),
        fields,
        voter: String::new(),
        ballots,
    }
}

async fn cast_in_time(grpc: &mut IngestClient<Channel>, name: &str) -> CastReply {
    grpc.cast(grpc_request(name))
        .await
        .unwrap_or_else(|status| fail_with(&status.to_string()))
        .into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn ballots_from_every_interface_are_counted_once() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    for _ in 0..2 {
        let (status, answer) = post_json(&up, "/votes", VOTE).await;
        assert_eq!((status, &answer["ids"]), (202, &json!(["v-1"])));
    }
    let lines = format!("{VOTE}\nno JSON\n{}\n", VOTE.replace("v-1", "v-2"));
    let (status, answer) = post(
        &up,
        "/contests/bands/ballots",
        "application/x-ndjson",
        lines,
    )
    .await;
    assert_eq!(
        (status, &answer["accepted"], &answer["rejections"]),
        (202, &json!(2), &json!(1)),
        "{answer}"
    );
    let (status, answer) = post_json(&up, "/votes/olympics", VOTE).await;
    assert!(
        status == 404 && answer.to_string().contains("/scores/olympics"),
        "{answer}"
    );

    let channel = Channel::from_shared(up.server.clone())
        .expect("a URL")
        .connect()
        .await
        .expect("HTTP/2 on the port");
    let mut grpc = IngestClient::new(channel);
    for _ in 0..2 {
        let reply = cast_in_time(&mut grpc, "Malacates").await;
        assert_eq!((reply.accepted, reply.first_id.as_str()), (1, "g-1"));
    }
    ok(up.run(&[
        "vote",
        "name=Alux Nahual",
        "album=Leyenda",
        "year=1989",
        "rank=3",
        "--id",
        "c-1",
    ]));
    let file = dir.path().join("bands.ndjson");
    std::fs::write(
        &file,
        ok(up.run(&["contest", "generate", "bands", "-n", "1500"])),
    )
    .expect("written");
    for _ in 0..2 {
        let cast = ok(up.run(&["cast", &file.display().to_string(), "--rows", "all"]));
        assert!(cast.starts_with("accepted 1500, rejected 0"), "{cast}");
    }

    counted(&up, "bands", 1_504);
    assert_no_late_ballots(&up.server).await;
    // Nothing of the second cast counts. Its ballots may reach tally after those of the first one.
    let standings = wait_for_output(&up, &["contest", "standings", "bands"], |standings| {
        let totals = &standings["totals"];
        (&totals["counted"], &totals["duplicate"]) == (&json!(1_504), &json!(1_503))
    });
    let log = run_json(
        &up,
        &["contest", "log", "bands", "rank=4", "name=Malacates"],
    );
    assert_eq!(
        (
            &log["ballots"][0]["id"],
            log["ballots"].as_array().map(Vec::len)
        ),
        (&json!("g-1"), Some(1))
    );
    let audit = wait_for_output(&up, &["contest", "audit", "bands"], |audit| {
        audit["settled"] == true
    });
    assert_eq!(
        (&audit["accepted"], &audit["received"], &audit["counted"]),
        (&json!(3_007), &json!(3_007), &json!(1_504))
    );
    assert_eq!(
        run_json(&up, &["contest", "verify", "bands"])["agrees"],
        true
    );
    ok(up.run(&["contest", "rebuild", "bands"]));
    assert_eq!(
        counted(&up, "bands", 1_504)["tallies"],
        standings["tallies"]
    );
    assert_eq!(
        ok(up.run(&["contest", "export", "bands"])).lines().count(),
        1_504
    );
    let again = up.run(&["cast", &file.display().to_string(), "--rows", "all"]);
    assert!(
        again.code == 0 && again.err.contains("was cast before"),
        "{}",
        again.err
    );
    assert_eq!(up.interrupt(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ballot_whose_reply_came_too_late_can_be_cast_again() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    let channel = Channel::from_shared(up.server.clone())
        .expect("a URL")
        .connect()
        .await
        .expect("HTTP/2 on the port");
    let mut grpc = IngestClient::new(channel);
    for milliseconds in 1..=4 {
        let mut hurried = tonic::Request::new(grpc_request("Malacates"));
        hurried.set_timeout(Duration::from_millis(milliseconds));
        // The ballot may be accepted even if the deadline passes first.
        let _reply = grpc.cast(hurried).await;
    }
    let reply = cast_in_time(&mut grpc, "Malacates").await;
    assert_eq!((reply.accepted, reply.rejections), (1, 0));
    counted(&up, "bands", 1);
    let audit = wait_for_output(&up, &["contest", "audit", "bands"], |audit| {
        audit["settled"] == true
    });
    assert_eq!(audit["counted"], 1, "{audit:#}");
    assert_eq!(up.interrupt(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drawn_outcome_stays_the_same_after_a_kill() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("data");
    let scores: Vec<_> = (0..40).map(|n| {
        json!({ "id": format!("s-{n}"), "student": "Ana", "age": 20, "faculty": "agronomy", "discipline": "boxing" })
    }).collect();
    let body = Value::Array(scores).to_string();
    let up = Up::start(&data, &[]);
    let (status, answer) = post_json(&up, "/scores", &body).await;
    assert_eq!(status, 202, "{answer}");
    let first = counted(&up, "olympics", 40);
    up.kill();
    let up = Up::start(&data, &[]);
    let (status, answer) = post_json(&up, "/scores", &body).await;
    assert_eq!(status, 202, "{answer}");
    let again = wait_for_output(&up, &["contest", "standings", "olympics"], |output| {
        output["totals"]["duplicate"] == 40
    });
    assert_eq!(
        (&again["tallies"], &again["totals"]["conflicting"]),
        (&first["tallies"], &json!(0))
    );
}

fn write(folder: &Path, name: &str, text: &str) {
    std::fs::write(folder.join(name), text).expect("written");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contest_limits_its_voters_and_can_be_closed() {
    let dir = tempfile::tempdir().expect("a folder");
    let contests = dir.path().join("contests");
    std::fs::create_dir(&contests).expect("made");
    write(&contests, "songs.yaml", SONGS);
    write(&contests, "broken.yaml", "name: broken");
    let folder = contests.display().to_string();
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--contests", &folder],
    );
    let doctor = up.run(&["doctor"]);
    assert!(
        doctor.code == 1 && doctor.out.contains("broken.yaml"),
        "{}",
        doctor.out
    );
    assert_eq!(post_json(&up, "/votes", VOTE).await.0, 404);
    for _ in 0..3 {
        ok(up.run(&["vote", "songs", "song=A", "--voter", "Zoë"]));
    }
    let standings = wait_for_output(&up, &["contest", "standings", "songs"], |output| {
        output["totals"]["over_limit"] == 1
    });
    assert_eq!(standings["totals"]["counted"], 2);
    ok(up.run(&["contest", "close", "songs"]));
    block_until("a vote is refused", TIMEOUT, || {
        let ran = up.run(&["vote", "songs", "song=B", "--voter", "Ana"]);
        if ran.code == 0 { Err(ran.out) } else { Ok(()) }
    });
    wait_for_output(&up, &["contest", "standings", "songs"], |output| {
        output["final"] == true
    });
    ok(up.run(&["contest", "close", "songs"]));
    let list = ok(up.run(&["contest", "list"]));
    assert!(
        list.contains("final"),
        "a second close changes nothing: {list}"
    );
    // Files are read again while the process runs.
    write(&contests, "broken.yaml", &SONGS.replace("songs", "broken"));
    wait_for_output(&up, &["contest", "list"], |output| {
        output["contests"]
            .as_array()
            .is_some_and(|all| all.len() == 2)
    });
}

/// Repeats a vote until it is accepted.
fn wait_until_open(up: &Up, contest: &str) {
    block_until(&format!("{contest} is open"), TIMEOUT, || {
        let ran = up.run(&["vote", contest, "song=A", "--voter", "Ana"]);
        if ran.code == 0 { Ok(()) } else { Err(ran.err) }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contest_closed_by_hand_ignores_a_longer_schedule() {
    let dir = tempfile::tempdir().expect("a folder");
    let write_contests = |end: &str| {
        for name in ["by-hand", "on-time"] {
            let text = format!(
                "{}open: {{to: {end}}}\n",
                SONGS.replace("name: songs", &format!("name: {name}"))
            );
            write(dir.path(), &format!("{name}.yaml"), &text);
        }
    };
    write_contests("2020-01-01T00:00:00Z");
    let folder = dir.path().display().to_string();
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--contests", &folder],
    );
    ok(up.run(&["contest", "close", "by-hand"]));
    write_contests("2999-01-01T00:00:00Z");
    wait_until_open(&up, "on-time");
    let late = up.run(&["vote", "by-hand", "song=A", "--voter", "Ana"]);
    assert!(
        late.code == 1 && late.err.contains("closed"),
        "{}",
        late.err
    );
}
