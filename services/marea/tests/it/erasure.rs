//! Deleted contests, voters, tasks and tenants are gone from every store, and nothing else changes.

mod contests;
mod stores;
mod tasks;
mod tenants;

use std::{fs, time::Duration};

use serde_json::Value;
use tempfile::TempDir;
use testkit::{http, until};

use crate::{
    deadlines::send_in_time,
    killed::{STOP_TIMEOUT, Up},
    program::{Ran, command, ok},
};

/// Longest wait for anything. Other tests share the two cores.
const PATIENCE: Duration = Duration::from_secs(120);

/// `marea up` with tokens, at a fixed address, and a working folder.
struct Site {
    up: Up,
    folder: TempDir,
    admin: String,
}

impl Site {
    async fn start(variables: &[(&str, &str)], more: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let contests = folder.path().join("contests");
        fs::create_dir(&contests).expect("made");
        fs::write(contests.join("poll.yaml"), contests::FROM_FILE).expect("written");
        let (_, token) =
            bootstrap::issue_token("root".parse().expect("a name"), [], None, String::new());
        let admin = token.expose().to_owned();
        let own = [
            "--admin-token",
            &admin,
            "--contests",
            contests.to_str().expect("UTF-8"),
        ];
        let up = Up::with_variables(
            variables,
            &folder.path().join("data"),
            &[&own, more].concat(),
        );
        up.ready().await;
        Self { up, folder, admin }
    }

    /// Runs `marea` with words that spaces separate.
    fn run_as(&self, token: &str, words: &str) -> Ran {
        let mut marea = command(&self.up.url);
        marea
            .current_dir(self.folder.path())
            .env("MAREA_TOKEN", token)
            .args(words.split(' '));
        tokio::task::block_in_place(|| marea.output())
            .expect("started")
            .into()
    }

    fn run(&self, words: &str) -> Ran {
        self.run_as(&self.admin, words)
    }

    fn read_json(&self, words: &str) -> Value {
        serde_json::from_str(&ok(self.run(&format!("{words} -o json")))).expect("JSON")
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.folder.path().join(name), content).expect("written");
    }

    /// Creates a tenant with a namespace, and returns a token with every scope but `admin`.
    fn create_tenant(&self, name: &str, namespace: &str) -> String {
        ok(self.run(&format!("tenant set {name} --namespace {namespace}")));
        let scopes = "--scope read --scope write --scope ballots --scope contests";
        ok(self.run(&format!(
            "token create --tenant {name} {scopes} --note {name}-note -o name"
        )))
        .trim()
        .to_owned()
    }

    /// Repeats a command until it succeeds and its output passes the check.
    async fn await_output(&self, token: &str, words: &str, check: impl Fn(&str) -> bool) {
        let probe = async || {
            let ran = self.run_as(token, words);
            if ran.code == 0 && check(&ran.out) {
                Ok(())
            } else {
                Err(format!("{}{}", ran.out, ran.err))
            }
        };
        until(words, PATIENCE, probe)
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", self.up.process.tail()));
    }

    /// Sends a ballot as a phone does, and returns the status.
    async fn post(&self, path: &str, ballot: &Value) -> u16 {
        send_in_time(http().post(format!("{}{path}", self.up.url)).json(ballot))
            .await
            .status()
            .as_u16()
    }

    /// Stops the process cleanly, and returns the content of its data folder.
    async fn stop_and_read_files(&self) -> String {
        self.up.process.terminate();
        let ended = self.up.process.await_end(STOP_TIMEOUT).await;
        let code = ended.unwrap_or_else(|error| panic!("{error}\n{}", self.up.process.tail()));
        assert_eq!(code, Some(0), "{}", self.up.process.tail());
        stores::read_files(&self.folder.path().join("data"))
            .into_values()
            .collect()
    }
}

#[track_caller]
fn assert_refused(ran: &Ran, parts: &[&str]) {
    assert!(
        ran.code != 0 && parts.iter().all(|part| ran.err.contains(part)),
        "{parts:?}: {}{}",
        ran.out,
        ran.err
    );
}

#[track_caller]
fn assert_lacks(text: &str, parts: &[&str]) {
    for part in parts {
        if let Some(at) = text.find(part) {
            let around = &text[text.floor_char_boundary(at.saturating_sub(200))
                ..text.floor_char_boundary(at + 200)];
            panic!("found {part} in {around:?}");
        }
    }
}
