//! Kills and restarts the process on one data folder: nothing is lost, and nothing is done twice.

mod kills;
mod servers;
mod stored_data;

use crate::program::{CONFIG, Up, command, folder, marea, ok};

#[test]
fn a_second_start_names_the_process_that_uses_the_folder() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("data");
    let up = Up::start(&data, &[]);
    let second = command("")
        .args(["up", "--listen", "127.0.0.1:0", "--data"])
        .arg(&data)
        .output()
        .expect("ended");
    let err = String::from_utf8_lossy(&second.stderr).into_owned();
    assert_eq!(second.status.code(), Some(1), "{err}");
    assert!(
        err.contains(&format!("in use by process {}", up.pid())),
        "{err}"
    );
}

#[test]
fn a_kill_loses_nothing_and_a_reset_keeps_nothing() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("data");
    let (_files, path) = folder("shop", CONFIG);
    let up = Up::start(&data, &[]);
    assert_eq!(up.run(&["apply", "-f", &path, "--wait"]).code, 0);
    // Accepted, but perhaps not even started when the process is killed.
    assert_eq!(up.run(&["apply", "-f", &path, "--name", "second"]).code, 0);
    up.kill();
    let up = Up::start(&data, &[]);
    let status = up.run(&["status", "shop", "-o", "json"]).out;
    assert!(status.contains("\"state\": \"DONE\""), "{status}");
    let second = up.run(&["status", "second", "--watch"]);
    assert!(
        second.code == 0 && second.out.contains("FAILED"),
        "the same ConfigMap is shop's: {}",
        second.out
    );
    let gone = up.run(&["delete", "shop", "--wait"]);
    assert!(gone.out.contains("ROLLED_BACK"), "{}{}", gone.out, gone.err);
    assert_eq!(up.interrupt(), 0);
    let up = Up::start(&data, &["--reset"]);
    assert_eq!(up.run(&["list", "-o", "name"]).out, "");
}

#[test]
fn a_start_with_other_stores_does_not_hide_the_data_in_the_folder() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("data");
    let blobs = format!("file://{}", dir.path().join("blobs").display());
    let (_files, path) = folder("shop", CONFIG);
    let up = Up::start(&data, &[]);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    ok(up.run(&[
        "vote",
        "bands",
        "name=Alux",
        "album=Leyenda",
        "year=1989",
        "rank=5",
    ]));
    assert_eq!(up.interrupt(), 0);

    let data = data.to_str().expect("UTF-8");
    for (option, store) in [
        ("--blobs", blobs.as_str()),
        ("--mongo", "mongodb://mongo.invalid/marea"),
    ] {
        let ran = marea(&[
            "up",
            "--listen",
            "127.0.0.1:0",
            "--data",
            data,
            option,
            store,
        ]);
        assert!(
            ran.code == 2 && ran.err.contains(&format!("start without {option}")),
            "{}",
            ran.err
        );
    }
}
