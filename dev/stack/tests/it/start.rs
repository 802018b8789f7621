//! How `make stack` refuses to start, and how it ends.

use std::{
    fs::Permissions,
    net::TcpListener,
    os::unix::fs::{PermissionsExt as _, symlink},
    process::Command,
};

use rustix::process::{Signal, kill_process};
use testkit::{Folder, HANG_TIMEOUT, Process, require_linux, workspace};

use crate::running::{RunningStack, await_ends, list_descendants, to_pid};

/// Runs a command that must fail, and returns its message.
fn read_refusal(command: &mut Command) -> String {
    let ended = command.output().expect("the command starts");
    assert!(!ended.status.success(), "{ended:?}");
    String::from_utf8_lossy(&ended.stderr).into_owned()
}

#[test]
fn all_missing_prerequisites_are_named_at_once() {
    let folder = Folder::new("path");
    let path = std::env::var_os("PATH").unwrap();
    for program in ["bash", "dirname", "uname"] {
        let found = std::env::split_paths(&path)
            .map(|folder| folder.join(program))
            .find(|path| path.exists());
        symlink(found.unwrap(), folder.path().join(program)).unwrap();
    }

    let message = read_refusal(
        Command::new(workspace().join("dev/stack/run"))
            .env_clear()
            .env("PATH", folder.path()),
    );
    assert!(
        ["cargo", "C compiler", "micromamba"]
            .iter()
            .all(|name| message.contains(name)),
        "{message}"
    );
}

#[test]
fn an_address_that_is_taken_or_not_on_loopback_is_refused() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = taken.local_addr().unwrap().to_string();

    for (address, advice) in [
        (&*taken, "Stop `make up`"),
        ("0.0.0.0:80", "only on loopback"),
        ("80", "with a port"),
    ] {
        let message =
            read_refusal(Command::new(env!("CARGO_BIN_EXE_stack")).args(["--listen", address]));
        assert!(message.contains(advice), "{message}");
    }
}

#[tokio::test]
async fn a_kill_of_make_during_the_installation_leaves_no_process() {
    require_linux!("make stack");
    let folder = Folder::new("installation");
    let endless = folder.write(
        "micromamba",
        "#!/bin/sh\ntouch \"$0.started\"\nexec sleep 900\n",
    );
    std::fs::set_permissions(&endless, Permissions::from_mode(0o755)).unwrap();

    let mut command = Command::new("make");
    command
        .arg("stack")
        .current_dir(workspace())
        .env("MAREA_CACHE", folder.path())
        .env_remove("MAKEFLAGS");
    command.env(
        "PATH",
        format!(
            "{}:{}",
            folder.path().display(),
            std::env::var("PATH").unwrap()
        ),
    );
    let make = Process::start("make stack", command, &folder.path().join("output"));
    make.await_ready(HANG_TIMEOUT, || async {
        endless.with_extension("started").metadata()
    })
    .await;

    let pid = make.pid().unwrap();
    let processes = list_descendants(pid);
    assert!(processes.len() >= 3, "{processes:?}");
    kill_process(to_pid(pid), Signal::KILL).unwrap();
    await_ends(&make, &processes).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_kill_of_make_or_of_its_program_leaves_nothing_of_the_stack() {
    require_linux!("make stack");
    RunningStack::start().await.kill_make().await;
    RunningStack::start().await.kill_program().await;
}
