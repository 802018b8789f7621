//! A local run that stays in progress until the test lets it end.

use std::{
    future::ready,
    io::{BufRead as _, BufReader, Read as _},
    process::{Child, Command, Stdio},
};

use crate::{
    until,
    user::{TIMEOUT, User},
};

/// The second piece waits while the file `hold` exists. The text doesn't name it, which would make it an input.
pub const HOLDS: &str = "echo begun{}; if [ {} = 2 ]; then echo waiting >&2; while ls | grep -qx 'h[o]ld'; do sleep 0.1; done; fi; echo ended{}";

/// A command of `marea`, which is killed when this value is dropped.
pub struct Started(pub Child, BufReader<std::process::ChildStdout>);

impl Started {
    /// Starts it with pipes.
    pub fn new(mut command: Command) -> Self {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("started");
        let output = BufReader::new(child.stdout.take().expect("a pipe"));
        Self(child, output)
    }

    /// Returns the next line of its output.
    pub fn read_line(&mut self) -> String {
        let mut line = String::new();
        self.1.read_line(&mut line).expect("read");
        line
    }

    /// Returns the rest of the output, and the exit code.
    pub fn finish(&mut self) -> (String, Option<i32>) {
        let mut rest = String::new();
        self.0.stdin = None;
        self.1.read_to_string(&mut rest).expect("read");
        (rest, self.0.wait().expect("ended").code())
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Starts the run `held`, and returns when its second piece waits.
pub async fn start_held(user: &User, options: &str) -> Started {
    user.write("hold", "");
    let run = Started::new(user.prepare(
        &format!("run held --range 1..3 --time-limit 2m {options}"),
        &["--shell", HOLDS],
    ));
    until("the second piece waits", TIMEOUT, || {
        ready(
            Some(user.run("logs held --local --piece 2").out)
                .filter(|log| log.contains("waiting"))
                .ok_or("no log"),
        )
    })
    .await
    .expect("in time");
    run
}
