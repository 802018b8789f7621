//! The programs that a user of the cluster runs.

use std::{path::PathBuf, process::Command, sync::OnceLock, time::Duration};

use serde_json::Value;
use testkit::{FullCluster, until, workspace};

/// Longest wait for anything. Thirty containers share two cores.
pub const PATIENCE: Duration = Duration::from_mins(6);
/// Pause between two probes, each of which starts a program.
const PROBE_PAUSE: Duration = Duration::from_secs(1);

/// Somebody with a cluster of their own. Prints the state of the pods if a check fails.
pub struct User {
    pub cluster: FullCluster,
    pub http: reqwest::Client,
    login: OnceLock<Login>,
    /// Replaces `marea` in commands, but not in scripts.
    command_line: OnceLock<PathBuf>,
}

/// Address of Marea, and the token of the tenant `demo`.
#[derive(Debug)]
pub struct Login {
    pub url: String,
    pub token: String,
}

/// Exit code and output of a program.
pub struct Ran {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl Ran {
    /// Returns the standard output of a program that has to succeed.
    #[track_caller]
    pub fn expect_success(self) -> String {
        assert_eq!(self.code, Some(0), "{}{}", self.out, self.err);
        self.out
    }

    /// Returns the standard output, or all output of a program that has failed.
    pub fn into_result(self) -> Result<String, String> {
        if self.code == Some(0) {
            Ok(self.out)
        } else {
            Err(self.out + &self.err)
        }
    }
}

/// Runs a program to its end.
pub async fn run(command: Command) -> Ran {
    let mut command = tokio::process::Command::from(command);
    let output = command
        .kill_on_drop(true)
        .output()
        .await
        .unwrap_or_else(|e| panic!("cannot start {command:?}: {e}"));
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    Ran {
        code: output.status.code(),
        out: text(&output.stdout),
        err: text(&output.stderr),
    }
}

/// Repeats a probe until it succeeds.
pub async fn await_ok<T>(condition: &str, probe: impl AsyncFn() -> Result<T, String>) -> T {
    until(condition, PATIENCE, || async {
        let result = probe().await;
        if result.is_err() {
            tokio::time::sleep(PROBE_PAUSE).await;
        }
        result
    })
    .await
    .unwrap_or_else(|why| panic!("{why}"))
}

#[track_caller]
pub fn assert_says(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}

/// Returns the lines of the shell blocks in a section of a page in `docs/operation`.
pub fn read_commands(page: &str, heading: &str) -> Vec<String> {
    let text = std::fs::read_to_string(workspace().join("docs/operation").join(page))
        .expect("the guide exists");
    let section = text
        .split("\n## ")
        .find(|section| section.starts_with(heading))
        .expect("it has the section");
    let blocks = section
        .split("```")
        .filter_map(|block| block.strip_prefix("sh\n"));
    let commands: Vec<_> = blocks.flat_map(str::lines).map(str::to_owned).collect();
    assert!(
        !commands.is_empty(),
        "{page} has no commands under {heading}"
    );
    commands
}

impl User {
    pub async fn start() -> Option<Self> {
        Some(Self {
            cluster: FullCluster::start().await?,
            http: testkit::http(),
            login: OnceLock::new(),
            command_line: OnceLock::new(),
        })
    }

    /// Uses a token from now on.
    pub fn log_in(&self, token: String) {
        self.login
            .set(Login {
                url: self.cluster.find_front(),
                token,
            })
            .expect("only one login per cluster");
    }

    /// Uses another build of `marea` from now on.
    pub fn use_command_line(&self, program: PathBuf) {
        self.command_line
            .set(program)
            .expect("only one other build per cluster");
    }

    pub fn login(&self) -> &Login {
        self.login.get().expect("Marea is installed")
    }

    pub fn write(&self, name: &str, content: &str) {
        std::fs::write(self.cluster.home().join(name), content)
            .expect("a folder of our own is writable");
    }

    /// Returns a command with arguments that spaces separate.
    pub fn command(&self, program: &str, words: &str) -> Command {
        let mut command = match self.command_line.get() {
            Some(other) if program == "marea" => self.cluster.command(other),
            _ => self.cluster.command(program),
        };
        command.args(words.split_whitespace());
        if let Some(login) = self.login.get() {
            command
                .env("MAREA_SERVER", &login.url)
                .env("MAREA_TOKEN", &login.token);
        }
        command
    }

    /// Returns a command that runs a script of the repository.
    pub fn script(&self, path: &str, words: &str) -> Command {
        self.command(&workspace().join(path).to_string_lossy(), words)
    }

    /// Runs a line of shell in the root of the repository, as the guides expect.
    pub async fn run_in_repository(&self, line: &str) -> Ran {
        let mut shell = self.command("bash", "-ec");
        shell.arg(line).current_dir(workspace());
        run(shell).await
    }

    pub async fn marea(&self, words: &str) -> Ran {
        run(self.command("marea", words)).await
    }

    /// Returns the result of a command of `marea`, or its error.
    pub async fn ask_marea(&self, words: &str) -> Result<Value, String> {
        let ran = self.marea(&format!("{words} --output json")).await;
        serde_json::from_str(&ran.out).map_err(|_| format!("marea {words}: {}{}", ran.out, ran.err))
    }

    /// Runs kubectl, by default in the namespace of Marea.
    pub async fn kubectl(&self, words: &str) -> String {
        run(self.command("kubectl", &format!("--namespace marea {words}")))
            .await
            .expect_success()
    }

    /// Returns the names of the pods of a workload of Marea.
    pub async fn list_pods(&self, workload: &str) -> Vec<String> {
        let names = "jsonpath={.items[*].metadata.name}";
        let listed = self
            .kubectl(&format!(
                "get pods --selector app.kubernetes.io/name={workload} -o {names}"
            ))
            .await;
        listed.split_whitespace().map(str::to_owned).collect()
    }
}

impl Drop for User {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        for words in [
            "get pods,hpa --all-namespaces",
            "get events --all-namespaces --field-selector type=Warning --sort-by lastTimestamp",
            "--namespace marea logs --selector app.kubernetes.io/part-of=marea --all-containers --prefix --tail 8 --ignore-errors",
        ] {
            // The reason of the failure has been printed already.
            let _ = self.command("kubectl", words).status();
        }
    }
}
