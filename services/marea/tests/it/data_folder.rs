//! Faults of the data folder are named, with the path and the remedy.

use std::{fs, path::Path};

use rusqlite::Connection;

use crate::program::{CONFIG, Up, folder, marea, ok};

/// Runs `marea up` on a folder that it must refuse, and returns the message.
fn start_refused(data: &Path) -> String {
    // The port is in use, so that a start that accepts the folder ends, too.
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = taken.local_addr().expect("bound").to_string();
    let ran = marea(&[
        "up",
        "--listen",
        &address,
        "--data",
        data.to_str().expect("UTF-8"),
    ]);
    assert!(
        ran.code == 1
            && ran
                .err
                .contains(&data.join("marea.db").display().to_string()),
        "{}",
        ran.err
    );
    ran.err
}

#[test]
fn newer_damaged_and_emptied_data_is_refused_until_a_reset() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("marea");
    let file = data.join("marea.db");
    Up::start(&data, &[]).kill();
    Connection::open(&file)
        .expect("opened")
        .pragma_update(None, "user_version", 99)
        .expect("written");
    let message = start_refused(&data);
    assert!(
        message.contains("has format 99") && message.contains("newer version"),
        "{message}"
    );
    for (content, fault) in [("some text", "is damaged"), ("", "was emptied")] {
        fs::write(&file, content).expect("written");
        let message = start_refused(&data);
        assert!(
            message.contains(fault) && message.contains("--reset"),
            "{message}"
        );
    }
    ok(Up::start(&data, &["--reset"]).run(&["list"]));
}

#[tokio::test]
async fn a_request_that_fails_on_an_unreadable_record_names_it_and_so_does_the_doctor() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("marea");
    let file = data.join("marea.db");
    let up = Up::start(&data, &[]);
    let (_files, path) = folder("shop", CONFIG);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    up.kill();
    let spoil = "UPDATE blobs SET body = 7 WHERE key LIKE '%/command'";
    assert_eq!(
        Connection::open(&file)
            .expect("opened")
            .execute(spoil, [])
            .expect("written"),
        1
    );

    let up = Up::start(&data, &[]);
    let response = testkit::http()
        .get(format!("{}/yaml/shop", up.server))
        .send()
        .await
        .expect("answered");
    let problem = response.text().await.expect("text");
    let expected = format!("{} has a record that cannot be read", file.display());
    assert!(
        problem.contains(&expected) && !problem.contains("try again"),
        "{problem}"
    );
    let doctor = up.run(&["doctor"]);
    assert!(
        doctor.code == 1 && doctor.out.contains("FAIL  data") && doctor.out.contains(&expected),
        "{}",
        doctor.out
    );
}

#[test]
fn a_task_that_the_list_omits_is_named_by_the_doctor_and_a_file_repairs_its_contest() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("marea");
    let up = Up::start(&data, &[]);
    let (_files, path) = folder("shop", CONFIG);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    up.kill();
    let spoil = "UPDATE state_facts SET body = '{'; UPDATE blobs SET body = x'7b' WHERE key LIKE '_contests/%/current'";
    Connection::open(data.join("marea.db"))
        .expect("opened")
        .execute_batch(spoil)
        .expect("written");

    let up = Up::start(&data, &[]);
    ok(up.run(&["contest", "standings", "bands"]));
    ok(up.run(&["list"]));
    let doctor = up.run(&["doctor"]);
    assert!(
        doctor.code == 1
            && doctor
                .out
                .contains("marea.db has a record that cannot be read"),
        "{}",
        doctor.out
    );
}

#[tokio::test]
async fn a_process_that_has_started_during_an_outage_ends_when_it_finds_records_of_a_newer_format()
{
    let dir = tempfile::tempdir().expect("a folder");
    let record = dir.path().join("records/_upgrades/format");
    fs::create_dir_all(dir.path().join("records/_upgrades")).expect("created");
    // A link to itself cannot be read.
    std::os::unix::fs::symlink(&record, &record).expect("linked");
    let blobs = format!("file://{}", dir.path().join("records").display());
    let log = dir.path().join("log");
    let up = Up::with_log_file(&log, &["--blobs", &blobs]);

    fs::write(dir.path().join("newer"), "99").expect("written");
    fs::rename(dir.path().join("newer"), record).expect("moved");

    let has_ended = || async {
        let text = fs::read_to_string(&log).expect("a log");
        let answers = testkit::http()
            .get(format!("{}/livez", up.server))
            .send()
            .await
            .is_ok();
        if text.contains("the records have format 99") && !answers {
            Ok(())
        } else {
            Err(text)
        }
    };
    testkit::until("the process ends", testkit::HANG_TIMEOUT, has_ended)
        .await
        .expect("in time");
}
