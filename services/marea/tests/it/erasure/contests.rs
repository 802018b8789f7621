//! `contest delete` and `forget`, and contests that rest.

use std::{fs, path::PathBuf};

use serde_json::json;
use testkit::{Mongo, RedisCluster, until};

use super::{PATIENCE, Site, assert_lacks, assert_refused, stores};
use crate::program::ok;

pub const FROM_FILE: &str = "{name: poll, title: Poll, kind: votes, fields: {name: {type: string}}, tallies: {names: {by: [name]}}}";

const MEET: &str = "
name: meet
title: Meet
kind: scores
fields:
  band: {type: string, values: [Luna, Sol]}
  score: {type: integer, min: 0, max: 10}
  mail: {type: string}
tallies:
  points: {by: [band], sum: score}
voters: {required: true, corrections: true, per: band}
hidden: [voter, mail]
";

/// Creates a jury with one choice of its own, and returns the code of its first judge.
pub fn create_jury(site: &Site, token: &str, name: &str, choice: &str) -> String {
    let options = format!(
        "--template judges --title {choice}-title --choice {choice} --choice Sol --voters code"
    );
    ok(site.run_as(token, &format!("contest create {name} {options}")));
    let codes = ok(site.run_as(token, &format!("contest codes {name} --count 1")));
    codes
        .lines()
        .last()
        .and_then(|line| line.split(',').nth(1))
        .expect("a code")
        .to_owned()
}

pub async fn score(site: &Site, contest: &str, code: &str, choice: &str) -> u16 {
    site.post(
        &format!("/scores/{contest}"),
        &json!({ "voter": code, "choice": choice, "score": 8 }),
    )
    .await
}

/// Copies the database as the backup guide does, and returns the copy.
fn back_up(site: &Site) -> PathBuf {
    let backup = site.folder.path().join("backup.db");
    let database =
        rusqlite::Connection::open(site.folder.path().join("data/marea.db")).expect("a database");
    database
        .execute("VACUUM INTO ?", [backup.to_str()])
        .expect("a backup");
    backup
}

async fn await_logged(site: &Site, contest: &str, count: usize) {
    site.await_output(
        &site.admin,
        &format!("contest log {contest} -o csv"),
        |log| log.lines().count() == count + 1,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_contest_leaves_nothing_and_its_name_starts_empty() {
    let site = Site::start(&[], &[]).await;
    let kept = create_jury(&site, &site.admin, "kept", "Stella");
    let old = create_jury(&site, &site.admin, "gala", "Moonbeam");
    assert_eq!(score(&site, "gala", &old, "Moonbeam").await, 202);
    await_logged(&site, "gala", 1).await;
    ok(site.run("contest clear gala --yes"));
    assert_eq!(score(&site, "gala", &old, "Moonbeam").await, 202);
    await_logged(&site, "gala", 1).await;
    assert_refused(
        &site.run("contest delete gala --yes"),
        &["contest close gala"],
    );
    ok(site.run("contest close gala --yes"));
    assert_refused(
        &site.run("contest delete gala"),
        &["2 logged ballots in 2 rounds", "--yes"],
    );
    ok(site.run("contest delete gala --yes"));
    assert!(ok(site.run("audit-log")).contains("contest.deleted"));
    assert_lacks(&ok(site.run("contest list")), &["gala"]);
    assert_eq!(score(&site, "gala", &old, "Moonbeam").await, 404);

    let new = create_jury(&site, &site.admin, "gala", "Luna");
    assert_ne!(new, old);
    assert_eq!(site.read_json("contest audit gala")["counted"], 0);
    assert_eq!(score(&site, "gala", &old, "Luna").await / 100, 4);
    assert_eq!(score(&site, "gala", &new, "Luna").await, 202);
    assert_eq!(score(&site, "kept", &kept, "Stella").await, 202);
    await_logged(&site, "gala", 1).await;
    ok(site.run("contest verify gala"));
    let backup = fs::read(back_up(&site)).expect("a backup");
    for files in [
        String::from_utf8_lossy(&backup).into_owned(),
        site.stop_and_read_files().await,
    ] {
        assert!(files.contains("Stella"));
        assert_lacks(&files, &["Moonbeam"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contest_from_a_file_is_deleted_only_after_its_file() {
    let site = Site::start(&[], &[]).await;
    let voters = site.create_tenant("voters", "voters");
    ok(site.run_as(&voters, "vote poll name=Moonbeam"));
    assert_refused(
        &site.run("contest delete poll --yes"),
        &["comes from a file", "poll.yaml"],
    );
    fs::remove_file(site.folder.path().join("contests/poll.yaml")).expect("removed");
    site.await_output(&site.admin, "contest delete poll --yes", |_| true)
        .await;
    site.write("contests/poll.yaml", FROM_FILE);
    site.await_output(&voters, "vote poll name=Luna", |_| true)
        .await;
    site.await_output(&site.admin, "contest standings poll -o csv", |rows| {
        rows.contains("Luna,1")
    })
    .await;
    assert_lacks(&site.stop_and_read_files().await, &["Moonbeam"]);
}

/// Forgets a voter with a correction, and one who is struck, in two rounds.
async fn forget_voters(site: &Site) {
    site.write("meet.yaml", MEET);
    let voters = site.create_tenant("voters", "voters");
    ok(site.run_as(&voters, "contest apply meet.yaml"));
    ok(site.run_as(
        &voters,
        "score meet band=Luna score=1 mail=xilonen@mail.example --voter xilonen",
    ));
    await_logged(site, "meet", 1).await;
    ok(site.run("contest clear meet --yes"));
    for (voter, score) in [("xilonen", 3), ("xilonen", 5), ("yatzil", 7), ("zazil", 9)] {
        ok(site.run_as(
            &voters,
            &format!(
                "score meet band=Luna score={score} mail={voter}@mail.example --voter {voter}"
            ),
        ));
    }
    await_logged(site, "meet", 4).await;
    ok(site.run("contest strike meet yatzil --yes"));
    assert_refused(
        &site.run("contest forget meet --voter xilonen"),
        &["contest close meet"],
    );
    ok(site.run("contest close meet"));
    site.await_output(&site.admin, "contest standings meet -o csv", |rows| {
        rows.contains("Luna,14")
    })
    .await;
    let list_verdicts = || {
        let log = ok(site.run("contest log meet -o csv"));
        ["counted", "replaced", "struck"].map(|verdict| log.matches(verdict).count())
    };
    let verdicts = list_verdicts();

    assert!(ok(site.run("contest forget meet --voter xilonen")).contains("3 entries"));
    assert!(
        ok(site.run("contest forget meet --voter yatzil"))
            .contains("erased the hidden fields: mail")
    );
    assert_refused(
        &site.run("contest forget meet --voter xilonen"),
        &["no ballot of `xilonen`"],
    );
    assert_eq!(list_verdicts(), verdicts);
    assert_refused(
        &site.run("contest open meet"),
        &["could then count twice", "contest clear meet"],
    );
    ok(site.run("contest rebuild meet"));
    ok(site.run("contest verify meet"));
    assert!(ok(site.run("contest standings meet -o csv")).contains("Luna,14"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forgotten_voter_leaves_the_data_folder_and_the_counts_stay() {
    let site = Site::start(&[], &[]).await;
    forget_voters(&site).await;
    let files = site.stop_and_read_files().await;
    assert!(files.contains("zazil@mail.example"));
    assert_lacks(&files, &["xilonen", "yatzil"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_judge_is_forgotten_by_an_earlier_name_and_a_deletion_erases_struck_names() {
    let site = Site::start(&[], &[]).await;
    let code = create_jury(&site, &site.admin, "gala", "Luna");
    let ballot = json!({ "voter": code, "judge": "Xilonen", "choice": "Luna", "score": 8 });
    assert_eq!(site.post("/scores/gala", &ballot).await, 202);
    await_logged(&site, "gala", 1).await;
    ok(site.run("contest clear gala --yes"));
    ok(site.run("contest close gala --yes"));
    ok(site.run("contest forget gala --voter xilonen"));

    let voters = site.create_tenant("voters", "voters");
    site.write("meet.yaml", MEET);
    ok(site.run_as(&voters, "contest apply meet.yaml"));
    ok(site.run_as(
        &voters,
        "score meet band=Luna score=1 mail=none --voter yatzil",
    ));
    await_logged(&site, "meet", 1).await;
    for command in [
        "contest strike meet yatzil --yes",
        "contest close meet",
        "contest delete meet --yes",
    ] {
        ok(site.run(command));
    }
    assert_lacks(&site.stop_and_read_files().await, &["Xilonen", "yatzil"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_forgotten_voter_leaves_mongodb_and_redis_and_the_counts_stay() {
    let Some((mongo, redis)) = Mongo::shared().await.zip(RedisCluster::start().await) else {
        return;
    };
    let url = mongo.url("marea-forget");
    let site = Site::start(&[], &["--mongo", &url, "--redis", &redis.url()]).await;
    forget_voters(&site).await;
    for (store, kept) in [
        (stores::read_mongo(&url).await, "zazil@mail"),
        (stores::read_redis(&redis).await, "zazil"),
    ] {
        let content: String = store.into_values().collect();
        assert!(content.contains(kept), "{kept}");
        assert_lacks(&content, &["xilonen", "yatzil"]);
    }
    mongo.drop_database("marea-forget").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resting_contest_is_readable_and_opens_at_once_also_after_a_restart() {
    let records = tempfile::tempdir().expect("a folder");
    let site = Site::start(
        &[],
        &["--blobs", &format!("file://{}", records.path().display())],
    )
    .await;
    let code = create_jury(&site, &site.admin, "gala", "Luna");
    assert_eq!(score(&site, "gala", &code, "Luna").await, 202);
    ok(site.run_as(
        &site.create_tenant("voters", "voters"),
        "vote poll name=Luna",
    ));
    ok(site.run("contest close poll"));
    ok(site.run("contest close gala --yes"));
    let is_final = |json: &str| json.contains("\"final\": true");
    site.await_output(&site.admin, "contest standings gala -o json", is_final)
        .await;
    let has_rested = async || {
        let changes = stores::read_files(&records.path().join("_organized"));
        (changes
            .values()
            .filter(|change| change.contains("rested"))
            .count()
            == 2)
            .then_some(())
            .ok_or(format!("{changes:?}"))
    };
    until("a rest", PATIENCE, has_rested)
        .await
        .expect("in time");
    // A change that is refused leaves the stored definition in force.
    site.write(
        "contests/poll.yaml",
        &FROM_FILE.replace("by: [name]", "by: [name], where: {name: Sol}"),
    );
    site.up.process.restart();
    site.up.ready().await;
    assert!(ok(site.run("contest list")).contains("gala"));
    assert_eq!(score(&site, "gala", &code, "Luna").await, 409);
    assert!(is_final(&ok(site.run("contest standings gala -o json"))));
    await_logged(&site, "gala", 1).await;
    ok(site.run("contest open gala"));
    assert_eq!(score(&site, "gala", &code, "Sol").await, 202);
    ok(site.run("contest open poll"));
    await_logged(&site, "gala", 2).await;
    assert!(!is_final(&ok(site.run("contest standings gala -o json"))));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_resting_contest_is_no_longer_final_after_an_older_ledger_is_restored() {
    let records = tempfile::tempdir().expect("a folder");
    let site = Site::start(
        &[],
        &["--blobs", &format!("file://{}", records.path().display())],
    )
    .await;
    let code = create_jury(&site, &site.admin, "gala", "Luna");
    assert_eq!(score(&site, "gala", &code, "Luna").await, 202);
    await_logged(&site, "gala", 1).await;
    let backup = back_up(&site);
    assert_eq!(score(&site, "gala", &code, "Sol").await, 202);
    ok(site.run("contest close gala --yes"));
    let has_rested = async || {
        let changes = stores::read_files(&records.path().join("_organized"));
        changes
            .values()
            .any(|change| change.contains("rested"))
            .then_some(())
            .ok_or("none")
    };
    until("a rest", PATIENCE, has_rested)
        .await
        .expect("in time");
    site.await_output(&site.admin, "contest list", |list| list.contains("final"))
        .await;
    site.stop_and_read_files().await;
    fs::rename(backup, site.folder.path().join("data/marea.db")).expect("restored");
    site.up.process.restart();
    site.await_output(&site.admin, "contest list", |list| {
        list.contains("gala") && !list.contains("final")
    })
    .await;
}
