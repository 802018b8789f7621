//! Options of the commands with which organizers create and change contests on a server.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use cli_base::options::{CsvOutput, parse_number, parse_positive};
use contests::{
    definition::{Visibility, VoterProof},
    templates::{Template, TemplateAnswers},
};

/// Options of `contest create`.
#[derive(Debug, Args)]
pub struct CreateContestOptions {
    /// Name of the contest, which is part of its address.
    pub name: String,
    /// Kind of question.
    #[arg(long, value_enum, default_value_t)]
    template: TemplateName,
    /// The question.
    #[arg(long)]
    title: String,
    /// A choice; repeat it for each one. Every template but open-answer needs some.
    #[arg(
        long = "choice",
        value_name = "TEXT",
        required_unless_present = "template"
    )]
    choices: Vec<String>,
    /// Maximum number of choices per ballot, for several-choices and ranked [default: all].
    #[arg(long, value_name = "N", value_parser = parse_number::<usize>)]
    max_choices: Option<usize>,
    /// What identifies a voter [default: code for judges, otherwise device].
    #[arg(long, value_enum)]
    voters: Option<VoterProofName>,
    /// When the audience sees the standings.
    #[arg(long, value_enum, default_value_t, value_name = "WHEN")]
    standings: VisibilityName,
    /// Show the result at the close, instead of place by place with `contest reveal`.
    #[arg(long)]
    no_reveal: bool,
    /// Number of judges; the scores of further ones do not count.
    #[arg(long, value_name = "N", value_parser = parse_positive)]
    judges: Option<u32>,
    /// Leave out the highest and the lowest score of each choice that has three or more.
    #[arg(long)]
    drop_extremes: bool,
    /// Another tenant that may read the contest, such as Grafana's; may be repeated.
    #[arg(long = "reader", value_name = "TENANT")]
    readers: Vec<String>,
    /// Check everything and print the contest's file, but create nothing.
    #[arg(long)]
    pub dry_run: bool,
}

impl CreateContestOptions {
    /// Returns the answers for the template.
    pub fn to_answers(&self) -> TemplateAnswers {
        TemplateAnswers {
            template: match self.template {
                TemplateName::OneChoice => Template::OneChoice,
                TemplateName::SeveralChoices => Template::SeveralChoices,
                TemplateName::Ranked => Template::Ranked,
                TemplateName::OpenAnswer => Template::OpenAnswer,
                TemplateName::Stars => Template::Stars,
                TemplateName::Judges => Template::Judges,
            },
            title: self.title.clone(),
            choices: self.choices.clone(),
            readers: self.readers.clone(),
            max_choices: self.max_choices,
            voters: self.voters.map(|voters| match voters {
                VoterProofName::Device => VoterProof::Device,
                VoterProofName::Code => VoterProof::Code,
                VoterProofName::Anyone => VoterProof::Anyone,
            }),
            standings: match self.standings {
                VisibilityName::Live => Visibility::Live,
                VisibilityName::AfterClose => Visibility::AfterClose,
                VisibilityName::Never => Visibility::Never,
            },
            reveal: self.no_reveal.then_some(false),
            jury: None,
            judges: self.judges,
            drop_extremes: self.drop_extremes,
            is_first_edition: false,
        }
    }
}

/// Kind of question.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
enum TemplateName {
    /// Each voter picks one choice; most votes win.
    #[default]
    OneChoice,
    /// Each voter ticks several choices; most votes win.
    SeveralChoices,
    /// Each voter puts the choices in order; an instant runoff finds the winner.
    Ranked,
    /// Each voter types an answer; most votes win.
    OpenAnswer,
    /// Each voter gives each choice 1 to 5 stars; the best average wins.
    Stars,
    /// Each judge gives each choice 0 to 10 points, with one decimal, and may correct them; the best average wins.
    Judges,
}

/// What identifies a voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum VoterProofName {
    /// One vote per browser: stops casual repeats, but not a script.
    Device,
    /// One vote per code that you hand out: the only way to stop a script.
    Code,
    /// Every ballot counts.
    Anyone,
}

/// When the audience sees the standings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
enum VisibilityName {
    /// While people vote.
    #[default]
    Live,
    /// After the close, when you reveal them.
    #[value(alias = "after_close")]
    AfterClose,
    /// Only if you reveal them.
    Never,
}

/// Options of `contest apply`.
#[derive(Debug, Args)]
pub struct ApplyContestOptions {
    /// Contest file, or `-` for stdin.
    #[arg(value_name = "FILE|-")]
    pub file: PathBuf,
    /// Check everything, also on the server, but change nothing.
    #[arg(long)]
    pub dry_run: bool,
}

/// Options of `contest rename`.
#[derive(Debug, Args)]
pub struct RenameOptions {
    /// Name of the contest.
    pub contest: String,
    /// Current name of the choice, or the typed text.
    pub old: String,
    /// New name. If it is another typed text, the two rows become one.
    pub new: String,
    /// Field with the choice [default: the only one that has it].
    #[arg(long)]
    pub field: Option<String>,
}

/// Options of `contest add-choice` and `remove-choice`.
#[derive(Debug, Args)]
pub struct ChoiceOptions {
    /// Name of the contest.
    pub contest: String,
    /// Name of the choice, or the typed text.
    pub choice: String,
    /// Field with the choice [default: the only one that fits].
    #[arg(long)]
    pub field: Option<String>,
}

/// Options of `contest copy`.
#[derive(Debug, Args)]
pub struct CopyOptions {
    /// Name of the contest.
    pub contest: String,
    /// Name of the copy.
    pub name: String,
    /// Question of the copy [default: the same].
    #[arg(long)]
    pub title: Option<String>,
}

/// Options of `contest clear`.
#[derive(Debug, Args)]
pub struct ClearOptions {
    /// Name of the contest.
    pub contest: String,
    /// Do not ask for a confirmation.
    #[arg(long, short)]
    pub yes: bool,
}

/// Options of `contest accept-loss`.
#[derive(Debug, Args)]
pub struct AcceptLossOptions {
    /// Name of the contest.
    pub contest: String,
    /// Round that has lost ballots, from 1 [default: the current one].
    #[arg(long, value_name = "N")]
    pub round: Option<contests::Round>,
    /// Do not ask for a confirmation.
    #[arg(long, short)]
    pub yes: bool,
}

/// Options of `contest strike`.
#[derive(Debug, Args)]
pub struct StrikeOptions {
    /// Name of the contest.
    pub contest: String,
    /// The voter. For a judge, also the name that `contest jury` shows, or the number of the code.
    #[arg(required_unless_present = "ballot")]
    pub voter: Option<String>,
    /// Strike the ballot with this id. A secret contest takes only ids.
    #[arg(long, value_name = "ID", conflicts_with_all = ["voter", "choice"])]
    pub ballot: Option<String>,
    /// In a jury, strike only the score for this choice; the judge may then send another one.
    #[arg(long, value_name = "TEXT")]
    pub choice: Option<String>,
    /// Take back such a strike.
    #[arg(long)]
    pub undo: bool,
    /// Do not ask for a confirmation.
    #[arg(long, short)]
    pub yes: bool,
}

/// Options of `contest reveal`.
#[derive(Debug, Args)]
pub struct RevealOptions {
    /// Name of the contest.
    pub contest: String,
    /// Reveal this place and all worse ones; 1 is the winner [default: the next place].
    #[arg(long, value_name = "N", value_parser = parse_positive)]
    pub place: Option<u32>,
}

/// Options of `contest codes`.
#[derive(Debug, Args)]
pub struct CodesOptions {
    /// Name of the contest.
    pub contest: String,
    /// Number of codes.
    #[arg(long, short = 'n', value_name = "N", value_parser = parse_positive)]
    pub count: u32,
    /// Number of the first code.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = parse_positive)]
    pub from: u32,
    /// Output format. Tables are CSV, too.
    #[command(flatten)]
    pub output: CsvOutput,
}
