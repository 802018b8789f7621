//! Options of the commands for contests and ballots.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use cli_base::{
    options::{CsvOutput, parse_limit, parse_number},
    time::parse_time,
};
use contests::{Round, period::PeriodDate};
use jiff::Timestamp;

use super::{
    AcceptLossOptions, ApplyContestOptions, ChoiceOptions, ClearOptions, CodesOptions, CopyOptions,
    CreateContestOptions, FileFormat, InitOptions, RenameOptions, RevealOptions, StrikeOptions,
};

/// Default of `--top`.
const DEFAULT_ROWS: usize = 20;
/// Default of `--limit`.
const DEFAULT_BALLOTS: usize = 50;

/// Subcommands of `contest`.
#[derive(Debug, Subcommand)]
pub enum ContestCommand {
    /// Create a contest in which an audience votes on their phones, and print its addresses.
    ///
    /// `--voters device` stops casual repeats, but not a private window or a script. Only `--voters code` stops a
    /// script. The token needs the scope `contests` or `admin`.
    Create(CreateContestOptions),
    /// Create or change a contest on the server from a contest file.
    ///
    /// The token needs the scope `contests` or `admin`. A name has one owner: a contest that the server reads from its
    /// own files can only be changed there.
    Apply(ApplyContestOptions),
    /// Rename a choice or a typed text. It keeps its votes, and ballots with the old name still count for it.
    Rename(RenameOptions),
    /// Add a choice, or restore a removed choice or typed text with its votes.
    AddChoice(ChoiceOptions),
    /// Remove a choice or a typed text, such as an insult. Its ballots stay in the log, but rankings leave it out.
    RemoveChoice(ChoiceOptions),
    /// Create a contest with the rules and choices of another one. It has no votes, and codes of its own.
    Copy(CopyOptions),
    /// Clear the votes, for example after a rehearsal: start a new round at the same address, with the same codes.
    ///
    /// Everybody can vote again. The old round stays in the log; read it with `--round`. A closed contest then waits
    /// until you open it.
    Clear(ClearOptions),
    /// Show which judge has not scored which choice.
    Jury {
        /// Name of the contest.
        contest: String,
    },
    /// Strike the ballots of a voter, or one ballot, so that they do not count. The log keeps them, and gets an entry.
    Strike(StrikeOptions),
    /// Reveal the next place of a closed contest on the big screen, from the last one to the winner.
    Reveal(RevealOptions),
    /// Print single-use codes for a contest with `voters: code`, as CSV: number, code and address.
    ///
    /// A number always has the same code, so printing it again makes no new one. For further codes, use `--from`.
    Codes(CodesOptions),
    /// Withdraw a contest that `create` or `apply` made. It takes no more ballots; its ballots and standings stay.
    Withdraw {
        /// Name of the contest.
        contest: String,
    },
    /// Write a commented contest file, NAME.yaml: an example, or one that fits a file of ballots.
    Init(InitOptions),
    /// Check contest files on this computer, by the same rules as the server.
    ///
    /// Only the server can check whether a contest that already takes ballots may change as its new file says. `marea
    /// doctor` reports such problems of `marea up`. With Compose and on Kubernetes, they are in the log of `ingest`.
    Check {
        /// Contest files, folders of them, or `-` for stdin.
        #[arg(required = true, value_name = "FILE|DIR|-")]
        files: Vec<PathBuf>,
    },
    /// Print realistic ballots for a contest.
    Generate(GenerateOptions),
    /// List contests.
    List,
    /// Show a contest with its definition.
    Show {
        /// Name of the contest.
        contest: String,
    },
    /// Open a contest for ballots (its organizers and administrators).
    ///
    /// This removes commands that were planned with `--at` for the same time or later, for example to close the contest
    /// tomorrow. The times in the contest's file still apply. If the contest takes ballots before the time of `--at`,
    /// for example because it is open already, the output says how to prevent that.
    Open(GateOptions),
    /// Close a contest, so that it takes no more ballots (its organizers and administrators).
    ///
    /// This removes commands that were planned with `--at` for the same time or later. The times in the contest's file
    /// still apply: if `open.from` is later, the contest opens then, unless you close it `--at` exactly that time.
    ///
    /// If a jury lacks scores, the command says which. In a terminal, it then asks whether to close.
    Close {
        /// Contest and time.
        #[command(flatten)]
        when: GateOptions,
        /// Close without asking, even if a jury lacks scores.
        #[arg(long, short)]
        yes: bool,
    },
    /// Show the ranking of a contest.
    Standings(StandingsOptions),
    /// Print a Grafana dashboard with the standings of a contest, as JSON.
    ///
    /// The dashboard has one panel per tally. It has no variables, so Grafana can share it without a login. It reads
    /// from the Infinity data source with the uid `marea`, which Marea's installations of Grafana have.
    Dashboard {
        /// Name of the contest.
        contest: String,
    },
    /// Print ballots, newest first.
    ///
    /// If voters are devices or codes and no jury, ballots have no id and no time and are sorted by their content,
    /// so that nobody can link a voter to a choice.
    Log(BallotLogOptions),
    /// Show what became of every accepted ballot: counted, duplicate, over the limit, replaced, struck, queued or lost.
    Audit {
        /// Name of the contest.
        contest: String,
        /// Round to show, from 1; `contest clear` starts the next one [default: the current one].
        #[arg(long, value_name = "N")]
        round: Option<Round>,
    },
    /// Accept that ballots or rows are lost, so that the standings can become final without them (organizers and administrators).
    ///
    /// Ballots are lost if a queue was purged, if the ballot log was restored from an older backup, or if records of
    /// Kafka were unread at the close. The standings name the loss from then on, and the audit log records who accepted it.
    /// This also accepts that a ranking lacks the rows beyond its limit.
    AcceptLoss(AcceptLossOptions),
    /// Compare the ledger, the log and the counters of a contest (administrators only).
    Verify {
        /// Name of the contest.
        contest: String,
    },
    /// Rebuild the counters of a contest from its ledger (administrators only).
    Rebuild {
        /// Name of the contest.
        contest: String,
    },
    /// Print every ballot in the log.
    Export(ExportOptions),
    /// Replace one voter's name by a random one in a closed contest, and erase their hidden fields.
    Forget {
        /// Name of the contest.
        contest: String,
        /// The voter, as in the log; or a judge's name.
        #[arg(long, value_name = "VOTER", allow_hyphen_values = true)]
        voter: String,
    },
    /// Remove a closed contest for good, with the ballots of all its rounds.
    Delete {
        /// Name of the contest.
        contest: String,
        /// Confirm the deletion. Without this option, only say what would be removed.
        #[arg(long, short)]
        yes: bool,
    },
}

/// Options of `contest generate`.
#[derive(Debug, Args)]
pub struct GenerateOptions {
    /// Sample contest (bands or olympics), or a contest file.
    #[arg(value_name = "NAME|FILE")]
    pub contest: String,
    /// Number of ballots.
    #[arg(long, short = 'n', default_value_t = 1_000, value_parser = parse_number::<u64>)]
    pub count: u64,
    /// Seed: the same one always gives the same ballots.
    #[arg(long, default_value_t = 1, value_parser = parse_number::<u64>)]
    pub seed: u64,
    /// Make one ballot in ten invalid: broken JSON, wrong types, numbers out of range and more.
    #[arg(long)]
    pub hostile: bool,
    /// Format of the ballots.
    #[arg(long, value_enum, default_value_t)]
    pub format: FileFormat,
}

/// Options of `contest open` and `contest close`.
#[derive(Debug, Args)]
pub struct GateOptions {
    /// Name of the contest.
    pub contest: String,
    /// Time at which to open or close it, for example 2026-12-01T00:00:00Z [default: now].
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub at: Option<Timestamp>,
}

/// Options of `contest standings`.
#[derive(Debug, Args)]
pub struct StandingsOptions {
    /// Name of the contest.
    pub contest: String,
    /// Round to show, from 1; `contest clear` starts the next one [default: the current one].
    #[arg(long, value_name = "N")]
    pub round: Option<Round>,
    /// A date in the period to show, for a tally with a `period`: 2027-01-08, or 2027-01-08T14 for an hour [default: the
    /// current one; after the close, the last].
    #[arg(long, value_name = "DATE")]
    pub period: Option<PeriodDate>,
    /// Show every change as it happens, until Ctrl-C.
    #[arg(long, short)]
    pub watch: bool,
    /// Tally to show [default: the one that the contest names as its board].
    #[arg(long)]
    pub tally: Option<String>,
    /// Maximum number of rows, 0 for all [default: 20; in CSV, all].
    #[arg(long, value_name = "N", value_parser = parse_limit)]
    top: Option<usize>,
    /// Number of rows to skip.
    #[arg(long, value_name = "N", value_parser = parse_number::<u32>)]
    pub offset: Option<u32>,
    /// Show the row with this key, and its neighbors; repeat it for each field of the tally's key.
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["top", "offset"])]
    pub key: Vec<String>,
    /// Output format.
    #[command(flatten)]
    pub output: CsvOutput,
    /// Treatment of texts in CSV.
    #[command(flatten)]
    pub formulas: FormulaOptions,
}

impl StandingsOptions {
    /// Returns the maximum number of rows.
    pub fn top(&self) -> usize {
        self.top.unwrap_or(if self.output.is_csv() {
            usize::MAX
        } else {
            DEFAULT_ROWS
        })
    }
}

/// Options for texts in CSV.
#[derive(Debug, Clone, Copy, Args)]
pub struct FormulaOptions {
    /// In CSV, put an apostrophe before texts that a spreadsheet would run as formulas; `cast` removes it. Use `=false`
    /// only for programs [default: true].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub escape_formulas: Option<bool>,
}

/// Options of `contest log`.
#[derive(Debug, Args)]
pub struct BallotLogOptions {
    /// Name of the contest.
    pub contest: String,
    /// Only ballots that count for these values, also under an earlier name or among several choices. A field may be
    /// named like its column.
    #[arg(value_name = "FIELD=VALUE", value_parser = parse_pair)]
    pub filters: Vec<(String, String)>,
    /// Round to show, from 1; `contest clear` starts the next one [default: the current one].
    #[arg(long, value_name = "N")]
    pub round: Option<Round>,
    /// Only ballots cast at or after this time, for example 2026-12-01T00:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub since: Option<Timestamp>,
    /// Only ballots cast before this time.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub until: Option<Timestamp>,
    /// Only ballots with this verdict.
    #[arg(long, value_parser = ["counted", "over_limit", "replaced", "struck", "late", "strike", "restore"])]
    pub verdict: Option<String>,
    /// Maximum number of ballots, 0 for all [default: 50; in CSV, all].
    #[arg(long, value_parser = parse_limit)]
    limit: Option<usize>,
    /// Output format.
    #[command(flatten)]
    pub output: CsvOutput,
    /// Treatment of texts in CSV.
    #[command(flatten)]
    pub formulas: FormulaOptions,
}

impl BallotLogOptions {
    /// Returns the maximum number of ballots.
    pub fn limit(&self) -> usize {
        self.limit.unwrap_or(if self.output.is_csv() {
            usize::MAX
        } else {
            DEFAULT_BALLOTS
        })
    }
}

/// Options of `contest export`.
#[derive(Debug, Args)]
pub struct ExportOptions {
    /// Name of the contest.
    pub contest: String,
    /// Round to show, from 1; `contest clear` starts the next one [default: the current one].
    #[arg(long, value_name = "N")]
    pub round: Option<Round>,
    /// Only the ballots of this hour, day or month, or of the shortest `period` of the tallies if that is longer.
    #[arg(long, value_name = "DATE")]
    pub period: Option<PeriodDate>,
    /// Format of the ballots.
    #[arg(long, value_enum, default_value_t)]
    pub format: FileFormat,
    /// Add the hidden fields and voters, for example to write to a winner. Needs the scope `contests` or `admin`, and is
    /// recorded in the audit log. Not in a secret vote.
    #[arg(long)]
    pub with_hidden: bool,
    /// Treatment of texts in CSV.
    #[command(flatten)]
    pub formulas: FormulaOptions,
}

/// Options of `vote` and `score`.
#[derive(Debug, Args)]
pub struct BallotOptions {
    /// Contest [default: MAREA_VOTES_CONTEST or MAREA_SCORES_CONTEST, else the sample], then the fields of the ballot.
    #[arg(required = true, value_name = "[CONTEST] FIELD=VALUE")]
    pub words: Vec<String>,
    /// Name of the voter.
    #[arg(long)]
    pub voter: Option<String>,
    /// Id of the ballot; sent again under the same id, it counts once [default: a new id].
    #[arg(long)]
    pub id: Option<String>,
}

/// Parses `FIELD=VALUE`.
pub fn parse_pair(text: &str) -> Result<(String, String), String> {
    let (field, value) = text
        .split_once('=')
        .ok_or_else(|| format!("`{text}`: expected FIELD=VALUE"))?;
    Ok((field.to_owned(), value.to_owned()))
}
