//! Commands and options of the command line.

mod examples;
mod groups;
#[cfg(any(test, not(feature = "full")))]
pub mod light;
pub mod suggestions;

use clap::{CommandFactory as _, Parser, Subcommand};
use cli_base::options::GlobalOptions;
#[cfg(feature = "full")]
use cli_contests::options::{BallotOptions, CastOptions, ContestCommand};
#[cfg(feature = "full")]
use cli_platform::options::{
    ApplyOptions, ApproveOptions, AuditLogOptions, CheckOptions, DeadLetterCommand, DiffOptions,
    FollowOptions, GetOptions, HistoryOptions, NotifyCommand, PromoteOptions, RerunOptions,
    RestartOptions, RevertOptions, RotateOptions, ScalingCommand, SystemOptions, TenantCommand,
    TokenCommand, VersionsOptions,
};
use cli_runs::options::{
    CleanOptions, ComputationOptions, DeleteOptions, ExplainOptions, ListOptions, LoginOptions,
    LogsOptions, QueueOptions, ResultOptions, StatusOptions, StopOptions, UsageOptions,
    WaitForOptions,
};
#[cfg(feature = "full")]
use cli_up::options::{FractalOptions, UpOptions};

/// Columns after which help texts wrap, even in a wider terminal.
const MAX_HELP_WIDTH: usize = 100;

/// Apply Kubernetes manifests as tasks; run contests and count each vote once; run one command over many inputs, here
/// or on a cluster.
#[derive(Debug, Parser)]
#[command(name = "marea", arg_required_else_help = true, max_term_width = MAX_HELP_WIDTH)]
#[command(version = env!("VERSION_WITH_COMMIT"), propagate_version = true)]
pub struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub global: GlobalOptions,
    /// Command to run.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run every Marea service in one process, with nothing else to install.
    #[cfg(feature = "full")]
    Up(Box<UpOptions>),
    /// Apply manifests as a task, or as a new revision of an existing task.
    #[cfg(feature = "full")]
    Apply(ApplyOptions),
    /// Run one command for each file, line, row or number: here, or with --image on a cluster.
    ///
    /// The result is the output of all pieces in their order, and the files that they write to {out}. A failed piece
    /// does not stop the others. The same command again runs only the pieces that failed, are new or unfinished, or
    /// whose files or variables have changed.
    ///
    /// With --work, your own splitter, workers and joiner run on the cluster, and use its queue and storage themselves.
    Run(Box<ComputationOptions>),
    /// Print or save the result of a computation.
    Result(ResultOptions),
    /// Stop a run and keep its finished pieces; the same `marea run` continues it.
    Stop(StopOptions),
    /// Give a task new credentials for the servers that Marea provides, and restart the pods that use them.
    ///
    /// A Job that runs keeps the old credentials and may fail.
    #[cfg(feature = "full")]
    Rotate(RotateOptions),
    /// Show a task with its objects and problems, or list the newest tasks.
    Status(StatusOptions),
    /// Wait until the latest revision of a task has ended, and exit as `apply --wait` does.
    Wait(WaitForOptions),
    /// List tasks, newest first.
    List(ListOptions),
    /// Print the manifests of a task.
    #[cfg(feature = "full")]
    Get(GetOptions),
    /// Show what applying files would change, without changing anything.
    #[cfg(feature = "full")]
    Diff(DiffOptions),
    /// Delete tasks and their objects, but keep their data.
    ///
    /// Volume claims and their generated Secrets stay for the next task of the same name, unless you add
    /// `--prune-volumes`. Objects with the annotation `marea.dev/on-delete: keep` always stay.
    Delete(DeleteOptions),
    /// Return a task to an earlier revision.
    #[cfg(feature = "full")]
    Revert(RevertOptions),
    /// Replace the pods of a task's Deployments and StatefulSets.
    #[cfg(feature = "full")]
    Restart(RestartOptions),
    /// Run a Job of a task again.
    ///
    /// If the Job has failed the latest revision, that revision continues after it.
    #[cfg(feature = "full")]
    Rerun(RerunOptions),
    /// Let the canary of a task replace the old pods, or release a commit of an Application with --commit.
    #[cfg(feature = "full")]
    Approve(ApproveOptions),
    /// Give a task the images that another task runs, if that one is healthy now.
    #[cfg(feature = "full")]
    Promote(PromoteOptions),
    /// List the revisions of a task: time, sender, outcome, new images, commit and message.
    #[cfg(feature = "full")]
    History(HistoryOptions),
    /// Apply each new commit of a Git repository to a task, or to those of Argo CD's Application files.
    ///
    /// A commit is applied once, and only if it changes the objects. One that was reverted, or has failed because
    /// of its objects, is never applied again. Needs git, and helm or kubectl for a chart or an overlay.
    #[cfg(feature = "full")]
    Follow(Box<FollowOptions>),
    /// Send the tenant's events to a chat or a program.
    #[command(subcommand)]
    #[cfg(feature = "full")]
    Notify(NotifyCommand),
    /// Print the logs of a task's pods, or of the pieces of a run.
    Logs(LogsOptions),
    /// List what a piece of a local run has read and written, and what has changed since.
    Explain(ExplainOptions),
    /// List the earlier editions of local runs and the runs of folders that are gone; free them with --yes.
    ///
    /// The current result of each run stays, and so do saved files.
    Clean(CleanOptions),
    /// Show the tasks whose pods run or wait on the cluster, and what they wait for.
    ///
    /// An administrator sees all tenants.
    Queue(QueueOptions),
    /// Show the reserved CPU hours, GiB hours and GPU hours of tasks, and their cost.
    ///
    /// An administrator sees all tenants.
    Usage(UsageOptions),
    /// Log in to a server with the account of your organization.
    ///
    /// Later commands for this server use the login, unless MAREA_TOKEN is set. It is kept in ~/.config/marea/sessions.
    Login(LoginOptions),
    /// End the login to a server.
    Logout,
    /// Check manifests on this computer, by the same rules as the server.
    #[cfg(feature = "full")]
    Check(CheckOptions),
    /// Create and manage contests: their files, codes, standings, logs and audits.
    #[command(subcommand)]
    #[cfg(feature = "full")]
    Contest(ContestCommand),
    /// Cast one vote.
    #[cfg(feature = "full")]
    Vote(BallotOptions),
    /// Cast one score.
    #[cfg(feature = "full")]
    Score(BallotOptions),
    /// Cast a file of ballots; an interrupted cast continues where it stopped.
    ///
    /// A ballot without an id gets one from the file's content and its line. If you cast the same file again, nothing
    /// is sent; with `--rows all`, or if rows were refused, its ballots are sent again under the same ids, so that each
    /// counts once. If the file has changed, nothing is sent until you choose which rows count: `--rows new` or
    /// `--rows all`.
    #[cfg(feature = "full")]
    Cast(CastOptions),
    /// Explain, check, pause and replay the rules by which workloads are scaled.
    #[command(subcommand)]
    #[cfg(feature = "full")]
    Scaling(ScalingCommand),
    /// Show which version of each service runs in each environment, and check it in scripts.
    #[cfg(feature = "full")]
    Versions(VersionsOptions),
    /// Show, requeue or drop messages that could not be processed (administrators only).
    #[command(subcommand)]
    #[cfg(feature = "full")]
    DeadLetter(DeadLetterCommand),
    /// Manage tenants (administrators only).
    #[command(subcommand)]
    #[cfg(feature = "full")]
    Tenant(TenantCommand),
    /// Manage access tokens (administrators only).
    #[command(subcommand)]
    #[cfg(feature = "full")]
    Token(TokenCommand),
    /// Show who has changed tenants, tokens and contests (administrators only).
    #[cfg(feature = "full")]
    AuditLog(AuditLogOptions),
    /// Show the replicas, rates and queues of Marea's services, and where work piles up (administrators only).
    ///
    /// These are the figures of the page /system. With separate services, they come from Prometheus. Findings do not
    /// change the exit code; it is 1 if nothing could be measured.
    #[cfg(feature = "full")]
    System(SystemOptions),
    /// Check the connection, the server and your access, and suggest fixes.
    ///
    /// With Compose and on Kubernetes, some parts cannot be checked from outside. The line `skipped` lists them.
    #[cfg(feature = "full")]
    Doctor,
    /// Render a tile of the demo's fractal, or join all tiles.
    #[command(hide = true)]
    #[cfg(feature = "full")]
    Fractal(FractalOptions),
    /// Print the version.
    Version,
    /// Print a completion script for a shell.
    Completion {
        /// Shell that runs the script.
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
}

/// Builds the parser; the help of each command ends with examples.
pub fn build_parser() -> clap::Command {
    let command = Cli::command()
        .after_help(examples::examples_for(""))
        .mut_subcommands(add_examples);
    #[cfg(feature = "full")]
    let command = command.mut_subcommands(add_settings);
    #[cfg(not(feature = "full"))]
    let command = light::add_missing_commands(command);

    groups::group_commands(command)
}

fn add_examples(command: clap::Command) -> clap::Command {
    let name = command.get_name().to_owned();
    if !examples::COMMANDS.contains(&name.as_str()) {
        return command;
    }
    if name == "run" {
        return arrange_run_help(command);
    }
    let groups = examples::SUBCOMMAND_EXAMPLES
        .iter()
        .filter(|(group, _)| *group == name);
    let command = command.after_help(examples::examples_for(&name));
    groups
        .flat_map(|(_, examples)| *examples)
        .fold(command, |group, (name, text)| {
            group.mut_subcommand(name, |sub| sub.after_help(format!("Examples:\n{text}")))
        })
}

/// Moves the section of the help that has this option behind the others.
fn move_section_to_end(command: clap::Command, id: &str) -> clap::Command {
    let heading = command
        .get_arguments()
        .find(|option| option.get_id() == id)
        .and_then(clap::Arg::get_help_heading);
    let section = command
        .get_arguments()
        .filter(|option| option.get_help_heading() == heading);
    let ids: Vec<clap::Id> = section.map(|option| option.get_id().clone()).collect();
    // Sections follow the order of their options, and `mut_arg` appends the option that it changes.
    ids.iter()
        .fold(command, |command, id| command.mut_arg(id, |option| option))
}

/// Puts the examples of `run` first, and lets `-h` fit on one screen.
fn arrange_run_help(command: clap::Command) -> clap::Command {
    ["detach", "work"]
        .into_iter()
        .fold(command, move_section_to_end)
        .mut_args(hide_rare_option)
        .help_template(
            "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}",
        )
        .before_help(examples::examples_for("run"))
        .after_help(
            "--help has all options: retries, time limits, rates, GPUs, chunks and clusters.",
        )
        .after_long_help(examples::MORE_RUN)
}

/// Lists the common options of `run` first, and hides the others from the short help.
fn hide_rare_option(option: clap::Arg) -> clap::Arg {
    let common = cli_runs::options::COMMON_RUN_OPTIONS;
    let position = common.iter().position(|id| option.get_id() == id);
    let order = position.unwrap_or(common.len() + option.get_display_order());
    option
        .hide_short_help(position.is_none())
        .display_order(order)
}

/// Lists the settings without a flag in the help of `up`.
#[cfg(feature = "full")]
fn add_settings(command: clap::Command) -> clap::Command {
    if command.get_name() != "up" {
        return command;
    }
    let settings = cli_up::settings::describe_settings_without_flags();
    command.after_long_help(format!("{}\n\n{settings}", examples::examples_for("up")))
}
