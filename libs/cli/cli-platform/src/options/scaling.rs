//! Options of the commands for scaling rules.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use cli_base::{
    options::parse_limit,
    time::{parse_duration, parse_time},
};
use document::duration;
use jiff::Timestamp;

#[cfg(test)]
mod tests;

/// Subcommands of `scaling`.
#[derive(Debug, Subcommand)]
pub enum ScalingCommand {
    /// List scaling rules with their state, and the problems of their files.
    List,
    /// Show what a rule does, and the reasons for its latest decisions.
    Explain(ExplainOptions),
    /// Check rule files on this computer, by the same rules as the server.
    Check(CheckRulesOptions),
    /// Keep the number of replicas until a time, or until somebody resumes the rule.
    Pause(PauseOptions),
    /// End a pause, and forget a number of replicas that was set by hand.
    Resume {
        /// Name of the rule.
        rule: String,
    },
    /// Run other rules over the recorded metrics, and compare them with what really happened.
    Replay(ReplayOptions),
}

/// Options of `scaling explain`.
#[derive(Debug, Args)]
pub struct ExplainOptions {
    /// Name of the rule.
    pub rule: String,
    /// Only decisions of this period until now.
    #[arg(long, value_name = "TIME", default_value = "24h", value_parser = parse_duration)]
    pub since: Duration,
    /// Maximum number of decisions, up to 1000; 0 for 1000.
    #[arg(long, default_value_t = 20, value_parser = parse_limit)]
    pub limit: usize,
}

/// Options of `scaling check`.
#[derive(Debug, Args)]
pub struct CheckRulesOptions {
    /// Rule files, manifests of ConfigMaps with rules, folders of them, or `-` for stdin.
    #[arg(required = true, value_name = "FILE|DIR|-")]
    pub files: Vec<PathBuf>,
    /// Check them as rules of the tenant that owns this namespace.
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// The administrator's rule file, if the rules use sources that it shares with the tenant.
    #[arg(long, value_name = "FILE", requires = "namespace")]
    pub sources: Option<PathBuf>,
}

/// Options of `scaling pause`.
#[derive(Debug, Args)]
pub struct PauseOptions {
    /// Name of the rule.
    pub rule: String,
    /// End of the pause, for example 2026-12-01T00:00:00Z, or its length, for example 2h [default: until somebody
    /// resumes the rule].
    #[arg(long, value_name = "TIME", value_parser = parse_end)]
    pub until: Option<Timestamp>,
    /// Pause only scaling down; the rule may still add replicas.
    #[arg(long)]
    pub down_only: bool,
}

/// Options of `scaling replay`.
#[derive(Debug, Args)]
pub struct ReplayOptions {
    /// Rule file, or `-` for stdin.
    #[arg(value_name = "FILE|-")]
    pub file: PathBuf,
    /// Period until now that is replayed.
    #[arg(long, value_name = "TIME", default_value = "7d", value_parser = parse_duration)]
    pub since: Duration,
    /// Time until a new replica is ready.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_duration)]
    pub start_up: Duration,
}

/// Parses a time such as `2026-12-01T00:00:00Z`, or the length of time until then, such as `2h`.
fn parse_end(text: &str) -> Result<Timestamp, String> {
    // `18:00:00` and `1800` are probably meant as times of the day.
    let length = duration::require_unit(text)
        .filter(|text| !text.contains(':'))
        .and_then(duration::parse_positive);
    let end = length.and_then(|length| Timestamp::now().checked_add(length).ok());
    match end {
        Some(end) => Ok(end),
        None => parse_time(text)
            .map_err(|expected| format!("{expected}, or a length of time such as 2h")),
    }
}
