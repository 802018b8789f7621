//! Options of the commands that follow a repository, list revisions and notify people.

use std::{
    path::{Component, Path, PathBuf},
    time::Duration,
};

use clap::{Args, Subcommand, ValueEnum};
use cli_base::{options::parse_number, time::parse_duration};
use cli_runs::options::{RevisionOptions, parse_lifetime};
use task_model::{
    TaskName, api::EventFormat, event::EventType, limits::MAX_FOLLOW_PAUSE_SECONDS,
    provenance::MAX_PROVENANCE_BYTES,
};

use super::ChartOptions;

/// Options of `history`.
#[derive(Debug, Args)]
pub struct HistoryOptions {
    /// Name or id of the task.
    pub task: String,
    /// Maximum number of revisions; 0 for all.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = parse_number::<usize>)]
    pub limit: usize,
}

/// Options of `follow`.
#[derive(Debug, Args)]
pub struct FollowOptions {
    /// Address or folder of a Git repository, as for `git clone`.
    ///
    /// With --chart, only the files of --values come from it, and it may be left out.
    #[arg(required_unless_present = "chart_name")]
    pub repository: Option<String>,
    /// File, folder, chart or overlay in the repository. Relative paths of --values also begin at its top.
    #[arg(long, default_value = ".", value_parser = parse_inner_path, conflicts_with = "chart_name")]
    pub path: String,
    /// Name of the task [default with --chart: the chart's name].
    #[arg(long, required_unless_present_any = ["apps", "chart_name", "dry_run"])]
    pub name: Option<TaskName>,
    /// Folder in the repository with Application files of Argo CD. Each is followed as a task.
    #[arg(long, value_name = "FOLDER", value_parser = parse_inner_path, conflicts_with_all = ["name", "path", "ChartOptions"])]
    pub apps: Option<String>,
    /// Let the Application of this name continue an existing task from another source; may be repeated.
    #[arg(long, value_name = "NAME", requires = "apps", conflicts_with = "name")]
    pub adopt: Vec<TaskName>,
    /// Let Applications and their files use this Git repository, chart repository or registry; may be repeated.
    ///
    /// A pattern covers everything below it, and `*` stands for any text: `https://github.com/acme`, `*.github.io`. Only
    /// a pattern that begins with / or file:// covers folders of this computer.
    #[arg(long, value_name = "PATTERN")]
    pub allow_repo: Vec<String>,
    /// Send Applications for the cluster of this name or address to a --target, or to `default`; may be repeated.
    #[arg(long, value_name = "NAME=TARGET", value_parser = parse_destination, requires = "apps", conflicts_with = "name")]
    pub destination: Vec<(String, String)>,
    /// Print whether Marea can carry each Application, and change nothing. The exit code is 1 unless it can carry all.
    #[arg(long, requires = "apps", conflicts_with_all = ["name", "wait"])]
    pub dry_run: bool,
    /// Branch, tag or commit id to follow; with --apps, the one with that folder [default: the repository's own branch].
    #[arg(long)]
    pub branch: Option<String>,
    /// Time between two checks, of 1s to 24h.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = parse_pause, conflicts_with = "once")]
    pub every: Duration,
    /// Check once, and end. The exit code is 1 if the objects of the newest commit neither run nor are on their way.
    #[arg(long)]
    pub once: bool,
    /// With --once, wait until the revision has ended.
    #[arg(long, short, requires = "once")]
    pub wait: bool,
    /// Time to wait. After that, the exit code is 3, and the server carries on.
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = parse_duration, requires = "wait")]
    pub timeout: Duration,
    /// Undo edits by hand: with each commit, and between commits with growing pauses.
    #[arg(long)]
    pub repair: bool,
    /// Include subfolders.
    #[arg(long, short = 'R')]
    pub recursive: bool,
    /// Delete the task at this time after its last applied commit, for example 48h.
    #[arg(long, value_name = "TIME", value_parser = parse_lifetime)]
    pub delete_after: Option<String>,
    /// Options of the revisions.
    #[command(flatten)]
    pub revision_options: RevisionOptions,
    /// Options of a chart.
    #[command(flatten)]
    pub chart: ChartOptions,
}

impl FollowOptions {
    /// Returns the branch or the tag; `None` for the default branch, which Argo CD calls `HEAD`.
    pub fn find_branch(&self) -> Option<&str> {
        self.branch.as_deref().filter(|branch| *branch != "HEAD")
    }
}

/// Returns one spelling of a path within a repository.
pub fn parse_inner_path(text: &str) -> Result<String, String> {
    let parts: PathBuf = Path::new(text)
        .components()
        .filter(|part| *part != Component::CurDir)
        .collect();
    if text.len() > MAX_PROVENANCE_BYTES
        || !parts
            .components()
            .all(|part| matches!(part, Component::Normal(_)))
    {
        return Err(format!(
            "expected a path within the repository, without `..`, of at most {MAX_PROVENANCE_BYTES} bytes"
        ));
    }
    Ok(if parts.as_os_str().is_empty() {
        ".".to_owned()
    } else {
        parts.display().to_string()
    })
}

fn parse_destination(text: &str) -> Result<(String, String), &'static str> {
    let (name, target) = text
        .rsplit_once('=')
        .filter(|(name, _)| !name.is_empty())
        .ok_or("expected NAME=TARGET, for example pro=default")?;
    Ok((name.to_owned(), target.to_owned()))
}

fn parse_pause(text: &str) -> Result<Duration, String> {
    let pause = parse_duration(text)?;
    if pause < Duration::from_secs(1)
        || pause > Duration::from_secs(MAX_FOLLOW_PAUSE_SECONDS.into())
    {
        Err("expected 1s to 24h".to_owned())
    } else {
        Ok(pause)
    }
}

/// Subcommands of `notify`.
#[derive(Debug, Subcommand)]
pub enum NotifyCommand {
    /// Send the tenant's events to an address.
    Add(ReceiverOptions),
    /// List the receivers, with the result of their last delivery.
    List,
    /// Send a test event, and show whether it was accepted.
    Test {
        /// Id of the receiver [default: the only one].
        id: Option<String>,
    },
    /// Remove a receiver, and drop its waiting events.
    Remove {
        /// Id of the receiver.
        id: String,
    },
}

/// Options of `notify add`.
#[derive(Debug, Args)]
pub struct ReceiverOptions {
    /// Address to post to, or `-` to read it from stdin. The server's setting notify_hosts must list its host.
    pub url: String,
    /// Form of the events.
    #[arg(long, value_enum, default_value_t)]
    pub format: FormatName,
    /// Send only this type of event, for example revision.failed; may be repeated.
    #[arg(long = "event", value_name = "TYPE", value_delimiter = ',')]
    pub events: Vec<EventType>,
    /// Note for `notify list`, such as the name of the channel.
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    pub note: String,
    /// Address of Marea's page in links [default: that of the server].
    #[arg(long, value_name = "URL")]
    pub page_url: Option<String>,
}

/// Form of events.
#[derive(Debug, Clone, Copy, Default, ValueEnum)]
pub enum FormatName {
    /// CloudEvents in JSON, signed as in Standard Webhooks.
    #[default]
    Cloudevents,
    /// A line with a link, for an incoming webhook of Slack or of a compatible chat.
    Slack,
}

impl From<FormatName> for EventFormat {
    fn from(name: FormatName) -> Self {
        match name {
            FormatName::Cloudevents => Self::CloudEvents,
            FormatName::Slack => Self::Slack,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follow_pauses_for_at_least_a_second() {
        assert_eq!(
            ["0s", "999ms", "1s", "1d", "25h"].map(|text| parse_pause(text).is_ok()),
            [false, false, true, true, false]
        );
    }
}
