//! Processes and folders are removed with their handle or their parent.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use testkit::processes::is_alive;
use testkit::{Folder, Process, until};

const SOON: Duration = Duration::from_secs(20);

/// Starts a process with a child. The log has the child's id.
fn start_family(folder: &Folder) -> Process {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "sleep 600 & echo $! ; wait"]);
    Process::start("family", shell, &folder.path().join("log"))
}

async fn read_grandchild_id(process: &Process) -> String {
    let line = until("its child's id", SOON, || async {
        let text = std::fs::read_to_string(process.log()).unwrap_or_default();
        text.lines().next().map(str::to_owned).ok_or("nothing yet")
    });
    line.await.expect("the shell says it at once")
}

async fn await_end(pid: &str) {
    until("the end of a grandchild", SOON, || async {
        if is_alive(pid) { Err(pid) } else { Ok(()) }
    })
    .await
    .expect("it was killed");
}

#[tokio::test]
async fn dropping_a_handle_kills_the_whole_process_group() {
    let folder = Folder::new("ends");
    let process = start_family(&folder);
    let pid = read_grandchild_id(&process).await;
    assert!(is_alive(&pid));
    drop(process);
    await_end(&pid).await;
    let path = folder.path().to_owned();
    drop(folder);
    assert!(!path.exists());
}

#[tokio::test]
async fn a_paused_process_can_be_killed_and_started_again() {
    let folder = Folder::new("ends");
    let process = start_family(&folder);
    let pid = read_grandchild_id(&process).await;
    process.pause();
    process.kill();
    await_end(&pid).await;
    assert_eq!(process.pid(), None);
    process.restart();
    assert!(process.pid().is_some());
}

/// Set in the process that the next test starts and kills.
const PARENT: &str = "TESTKIT_PARENT_TO_BE_KILLED";

async fn wait_to_be_killed() {
    let folder = Folder::new("ends");
    let process = start_family(&folder);
    println!(
        "{} {}",
        read_grandchild_id(&process).await,
        folder.path().display()
    );
    std::future::pending::<()>().await;
}

#[tokio::test]
async fn a_killed_parent_leaves_nothing_behind() {
    if std::env::var_os(PARENT).is_some() {
        return wait_to_be_killed().await;
    }
    let mut parent = Command::new(std::env::current_exe().unwrap());
    parent
        .args([
            "--exact",
            "ends::a_killed_parent_leaves_nothing_behind",
            "--nocapture",
        ])
        .env(PARENT, "1");
    let mut parent = parent
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let lines = BufReader::new(parent.stdout.take().unwrap()).lines();
    let line = lines
        .map_while(Result::ok)
        .find(|line| line.contains("marea-test-ends"))
        .unwrap();
    // The harness prints `test name ... ` in front of the test's output.
    let (pid, folder) = line.rsplit_once(' ').unwrap();
    let pid = pid.rsplit(' ').next().unwrap();
    assert!(is_alive(pid));

    parent.kill().unwrap();
    parent.wait().unwrap();
    await_end(pid).await;
    until("the end of its folder", SOON, || async {
        if Path::new(folder).exists() {
            Err("it is there")
        } else {
            Ok(())
        }
    })
    .await
    .unwrap();
}
