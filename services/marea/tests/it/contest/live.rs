//! `marea up` with a folder in which commands run.

use std::{fs, time::Duration};

use serde_json::Value;
use tempfile::TempDir;

use crate::{
    deadlines::block_until,
    program::{Ran, Up, command, ok},
};

/// Time limit for a change to reach every service.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A server, and the folder of its user.
pub struct Live {
    pub up: Up,
    dir: TempDir,
}

impl Live {
    /// Starts a server without contests of its own.
    pub fn start(more: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        Self {
            up: Up::start(
                &dir.path().join("marea"),
                &[&["--ephemeral"], more].concat(),
            ),
            dir,
        }
    }

    /// Starts a server with the contest `fair`, whose file ends with this text.
    pub fn with_contest(rest: &str) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        let folder = dir.path().join("contests");
        fs::create_dir(&folder).expect("a folder");
        fs::write(
            folder.join("fair.yaml"),
            format!("name: fair\ntitle: Fair\nkind: votes\n{rest}"),
        )
        .expect("written");
        let folder = folder.display().to_string();
        Self {
            up: Up::start(
                &dir.path().join("marea"),
                &["--ephemeral", "--contests", &folder],
            ),
            dir,
        }
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.dir.path().join(name), content).expect("written");
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.path().join(name)).expect("there")
    }

    /// Runs a command whose arguments are separated by spaces.
    pub fn run(&self, line: &str) -> Ran {
        self.run_as("", line)
    }

    /// Like [`Live::run`], with a token unless it is empty.
    pub fn run_as(&self, token: &str, line: &str) -> Ran {
        let mut command = command(&self.up.server);
        command.envs((!token.is_empty()).then_some(("MAREA_TOKEN", token)));
        command
            .current_dir(self.dir.path())
            .args(line.split(' '))
            .output()
            .expect("started")
            .into()
    }

    /// Repeats a command until its result is right.
    pub fn wait_for(&self, line: &str, is_right: impl Fn(&Ran) -> bool) -> Ran {
        block_until(line, TIMEOUT, || {
            let ran = self.run(line);
            if is_right(&ran) {
                Ok(ran)
            } else {
                Err(format!("{}{}", ran.out, ran.err))
            }
        })
    }

    /// Returns the rows of the ranking of `fair` as CSV, once this many ballots count.
    pub fn rank(&self, counted: u64) -> Vec<String> {
        self.wait_for("contest standings fair -o json", |ran| {
            serde_json::from_str::<Value>(&ran.out)
                .is_ok_and(|standings| standings["totals"]["counted"] == counted)
        });
        ok(self.run("contest standings fair -o csv"))
            .lines()
            .skip(1)
            .map(str::to_owned)
            .collect()
    }
}
