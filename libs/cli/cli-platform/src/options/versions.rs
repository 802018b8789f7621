//! Options of the commands for the version board.

use std::time::Duration;

use clap::{Args, Subcommand};
use cli_base::time::{parse_duration, parse_time};
use jiff::Timestamp;

/// Options of `versions`.
#[derive(Debug, Args)]
pub struct VersionsOptions {
    /// Subcommand. Without one, the board is shown.
    #[command(subcommand)]
    pub command: Option<VersionsCommand>,
    /// Only these environments, separated by commas.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub environment: Vec<String>,
    /// Only services with this text in any field.
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    pub search: String,
    /// Only services that do not run the version that a pipeline reported.
    #[arg(long)]
    pub drift: bool,
    /// Print the board again at every change.
    #[arg(long)]
    pub watch: bool,
    /// Print only problems, and exit with 1 if there are any: a deployment failed, a service does not run the deployed
    /// version, or a cluster does not answer.
    #[arg(long, conflicts_with_all = ["watch", "drift"])]
    pub check: bool,
    /// With --check: also report services that lack a release for longer than this, for example 14d.
    #[arg(long, value_name = "TIME", value_parser = parse_duration, requires = "check")]
    pub max_behind: Option<Duration>,
}

/// Subcommands of `versions`.
#[derive(Debug, Subcommand)]
pub enum VersionsCommand {
    /// Report a deployment, before it begins.
    Record(Box<RecordOptions>),
}

/// Options of `versions record`.
#[derive(Debug, Args)]
pub struct RecordOptions {
    /// Name of the service.
    pub service: String,
    /// Name of the environment. A new one appears on the board by itself.
    pub environment: String,
    /// Version. Not needed with --commit, --image or --removed.
    #[arg(value_name = "VERSION", required_unless_present_any = ["commit", "image", "removed"])]
    pub release: Option<String>,
    /// Commit, at least seven digits.
    #[arg(long)]
    pub commit: Option<String>,
    /// Image with its tag or digest.
    #[arg(long)]
    pub image: Option<String>,
    /// Person who deploys.
    #[arg(long, value_name = "PERSON")]
    pub by: Option<String>,
    /// Link to the pipeline.
    #[arg(long, value_name = "URL")]
    pub link: Option<String>,
    /// Address of the source repository, for links to commits [default: taken from the link, if possible].
    #[arg(long, value_name = "URL")]
    pub repository: Option<String>,
    /// Time of the deployment, for example 2026-12-01T00:00:00Z [default: now].
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub at: Option<Timestamp>,
    /// The service no longer runs in the environment.
    #[arg(long, conflicts_with_all = ["release", "commit", "image"])]
    pub removed: bool,
}
