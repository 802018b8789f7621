//! Runs `git`, `helm` and `kubectl` on this computer.

use std::{io, process::Stdio, time::Duration};

use cli_base::{failure::Failure, ui::escape_controls};
use tokio::process::Command;

/// Time limit of one call, which may download a repository.
const TIMEOUT: Duration = Duration::from_mins(5);
/// Maximum number of lines of an error that are shown.
const MAX_ERROR_LINES: usize = 20;
/// Variables that no such program needs: Marea's token, and those by which a Git hook selects its own repository.
const HIDDEN_VARIABLES: [&str; 4] = ["MAREA_TOKEN", "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"];

/// Prepares a call that asks no questions, and ends when its future is dropped.
pub fn prepare_program(name: &str) -> Command {
    let mut command = Command::new(name);
    for variable in HIDDEN_VARIABLES {
        command.env_remove(variable);
    }
    command.env("GIT_TERMINAL_PROMPT", "0").env("GIT_OPTIONAL_LOCKS", "0").stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Returns the output of a program. `purpose` follows the word "cannot" in errors.
///
/// # Errors
/// Wrong usage if the program is missing, and otherwise a failure with its error output.
pub async fn run_program(command: &mut Command, purpose: &str) -> Result<String, Failure> {
    let name = command.as_std().get_program().to_string_lossy().into_owned();
    let fail = |cause: &str| Failure::failed(format!("{name} cannot {purpose}: {cause}"));
    let output = match tokio::time::timeout(TIMEOUT, command.output()).await {
        Ok(Ok(output)) => output,
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => {
            return Err(Failure::usage(format!("cannot {purpose}: the program `{name}` is missing"))
                .hint(format_args!("install {name}, or add its folder to PATH")));
        }
        Ok(Err(error)) => return Err(fail(&error.to_string())),
        Err(_) => return Err(fail(&format!("it has not ended within {} s", TIMEOUT.as_secs()))),
    };
    if output.status.success() {
        return String::from_utf8(output.stdout).map_err(|_| fail("its output is not UTF-8; save the files as UTF-8"));
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    // `marea` has no such flag.
    let lines = errors.lines().filter(|line| !line.trim().is_empty() && !line.starts_with("Use --debug flag"));
    let lines = lines
        .map(|line| ["Error: ", "error: ", "fatal: "].iter().fold(line, |rest, label| rest.trim_start_matches(label)));
    let lines: Vec<_> = lines.take(MAX_ERROR_LINES).map(escape_controls).collect();
    Err(fail(&if lines.is_empty() { output.status.to_string() } else { lines.join("\n") }))
}
