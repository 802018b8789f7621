//! Runs `git`, `helm` and `kubectl` on this computer.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::{Output, Stdio},
    time::Duration,
};

use cli_base::{failure::Failure, ui::escape_controls};
use tempfile::TempDir;
use tokio::{io::AsyncWriteExt as _, process::Command};

/// Time limit of one call, which may download a repository.
const TIMEOUT: Duration = Duration::from_mins(5);
/// Maximum number of lines of an error that are shown.
const MAX_ERROR_LINES: usize = 20;
/// Beginnings of lines that explain nothing. `marea` has no flag `--debug`.
const NOISE: [&str; 2] = [
    "Use --debug flag",
    "warning: filtering not recognized by server",
];
/// Variables that no such program needs: Marea's token, and those by which a Git hook selects its own repository.
const HIDDEN_VARIABLES: [&str; 4] = ["MAREA_TOKEN", "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"];
/// Beginning of the variables with which Helm would reach another cluster.
const CLUSTER_VARIABLES: &str = "HELM_KUBE";
/// Variables that would replace the namespace, or make Helm print the values of Secrets.
const HELM_VARIABLES: [&str; 3] = ["HELM_NAMESPACE", "HELM_DEBUG", "HELM_DRIVER"];

/// Prepares a call that asks no questions, and ends when its future is dropped.
pub fn prepare_program(name: &str) -> Command {
    let mut command = Command::new(name);
    for variable in HIDDEN_VARIABLES {
        command.env_remove(variable);
    }
    command
        .env("GIT_TERMINAL_PROMPT", "0")
        .env("GIT_OPTIONAL_LOCKS", "0")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    command
}

/// Prepares `helm`, or a program that calls it, so that it cannot reach the user's cluster.
pub fn prepare_without_cluster(program: &str) -> Command {
    let mut command = prepare_program(program);
    for (variable, _) in std::env::vars_os() {
        let name = variable.to_string_lossy();
        if name.starts_with(CLUSTER_VARIABLES) || HELM_VARIABLES.contains(&&*name) {
            command.env_remove(&variable);
        }
    }

    command.env("KUBECONFIG", "/dev/null");
    command
}

/// Creates a temporary folder that only this user can read. Its path has no links.
pub fn create_private_folder() -> Result<TempDir, Failure> {
    let parent = std::env::temp_dir()
        .canonicalize()
        .map_err(describe_file_error)?;

    let mut builder = tempfile::Builder::new();
    builder
        .prefix("marea-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(parent)
        .map_err(describe_file_error)
}

/// Writes a file into such a folder. The owner may also run it.
pub fn write_temporary_file(path: &Path, content: &[u8]) -> Result<(), Failure> {
    fs::write(path, content).map_err(describe_file_error)?;
    fs::set_permissions(path, Permissions::from_mode(0o700)).map_err(describe_file_error)
}

/// Converts an error about a temporary file or folder.
pub fn describe_file_error(error: io::Error) -> Failure {
    Failure::failed(format!("cannot use a temporary file: {error}"))
}

/// Returns the output of a program. `purpose` follows the word "cannot" in errors.
///
/// # Errors
/// Wrong usage if the program is missing, and otherwise a failure with its error output, which the summary lacks.
pub async fn run_program(command: &mut Command, purpose: &str) -> Result<String, Failure> {
    let output = run_with_input(command, &[], purpose).await?;

    String::from_utf8(output).map_err(|_| {
        Failure::failed(format!(
            "{}: its output is not UTF-8; save the files as UTF-8",
            describe_call(command, purpose)
        ))
    })
}

/// Like [`run_program`], but sends `input` to the program, and returns bytes.
pub async fn run_with_input(
    command: &mut Command,
    input: &[u8],
    purpose: &str,
) -> Result<Vec<u8>, Failure> {
    let summary = describe_call(command, purpose);
    let output = run_to_end(command, input, purpose).await?;
    if output.status.success() {
        return Ok(output.stdout);
    }

    let errors = String::from_utf8_lossy(&output.stderr);
    let lines = errors
        .lines()
        .filter(|line| !line.trim().is_empty() && !NOISE.iter().any(|text| line.starts_with(text)));
    let lines = lines.map(|line| {
        ["Error: ", "error: ", "fatal: "]
            .iter()
            .fold(line, |rest, label| rest.trim_start_matches(label))
    });
    let lines: Vec<_> = lines.take(MAX_ERROR_LINES).map(escape_controls).collect();
    let cause = if lines.is_empty() {
        output.status.to_string()
    } else {
        lines.join("\n")
    };
    Err(Failure::failed(format!("{summary}: {cause}")).with_summary(summary))
}

/// Like [`run_with_input`], but also returns the output of a program that has failed.
pub async fn run_to_end(
    command: &mut Command,
    input: &[u8],
    purpose: &str,
) -> Result<std::process::Output, Failure> {
    let summary = describe_call(command, purpose);

    match tokio::time::timeout(TIMEOUT, collect_output(command, input)).await {
        Ok(Ok(output)) => Ok(output),
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => {
            let name = command.as_std().get_program().display();
            Err(
                Failure::usage(format!("cannot {purpose}: the program `{name}` is missing"))
                    .hint(format_args!("install {name}, or add its folder to PATH")),
            )
        }
        Ok(Err(error)) => Err(Failure::failed(format!("{summary}: {error}"))),
        Err(_) => Err(Failure::failed(format!(
            "{summary}: it has not ended within {} s",
            TIMEOUT.as_secs()
        ))),
    }
}

fn describe_call(command: &Command, purpose: &str) -> String {
    format!(
        "{} cannot {purpose}",
        command.as_std().get_program().display()
    )
}

async fn collect_output(command: &mut Command, input: &[u8]) -> io::Result<Output> {
    if input.is_empty() {
        return command.output().await;
    }

    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let mut stdin = child.stdin.take().expect("it is piped");
    // A program that stops reading has failed, and its output says why.
    let (_written, output) = tokio::join!(
        async move { stdin.write_all(input).await },
        child.wait_with_output()
    );
    output
}
