//! `contest`: commands for contest files on this computer, and for contests on a server.

mod addresses;
mod choices;
mod codes;
mod counters;
mod csv;
mod dashboard;
mod deletion;
mod evening;
mod files;
mod fit;
mod gate;
mod log;
mod loss;
mod organize;
mod show;
mod standings;
mod strike;

use cli_base::{
    CommandResult,
    connect::create_client,
    failure::Failure,
    options::GlobalOptions,
    ui::{Ui, escape_controls},
};
use client::Client;

use crate::options::ContestCommand;

/// Runs the command `contest`.
pub async fn run(command: ContestCommand, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    match command {
        ContestCommand::Create(options) => organize::create(&create_client(global)?, &options, ui).await,
        ContestCommand::Apply(options) => organize::apply(&create_client(global)?, &options, ui).await,
        ContestCommand::Rename(options) => choices::rename(&create_client(global)?, &options, ui).await,
        ContestCommand::AddChoice(options) => choices::add_choice(&create_client(global)?, &options, ui).await,
        ContestCommand::RemoveChoice(options) => choices::remove_choice(&create_client(global)?, &options, ui).await,
        ContestCommand::Copy(options) => organize::copy(&create_client(global)?, &options, ui).await,
        ContestCommand::Clear(options) => evening::clear(&create_client(global)?, &options, ui).await,
        ContestCommand::Jury { contest } => evening::show_jury(&create_client(global)?, &contest, ui).await,
        ContestCommand::Strike(options) => strike::run(&create_client(global)?, &options, ui).await,
        ContestCommand::Reveal(options) => evening::reveal(&create_client(global)?, &options, ui).await,
        ContestCommand::Codes(options) => codes::run(&create_client(global)?, &options, ui).await,
        ContestCommand::Withdraw { contest } => organize::withdraw(&create_client(global)?, &contest, ui).await,
        ContestCommand::Init(options) => files::init(&options, ui),
        ContestCommand::Check { files } => files::check(&files, ui),
        ContestCommand::Generate(options) => files::generate(&options, ui),
        ContestCommand::List => show::list(&create_client(global)?, ui).await,
        ContestCommand::Show { contest } => show::show(&create_client(global)?, &contest, ui).await,
        ContestCommand::Open(when) => gate::set_gate(&create_client(global)?, &when, true, ui).await,
        ContestCommand::Close { when, yes } => evening::close(&create_client(global)?, &when, yes, ui).await,
        ContestCommand::Standings(options) => standings::run(&create_client(global)?, &options, ui).await,
        ContestCommand::Dashboard { contest } => dashboard::run(&create_client(global)?, &contest, ui).await,
        ContestCommand::Log(options) => log::log(&create_client(global)?, &options, ui).await,
        ContestCommand::Audit { contest, round } => show::audit(&create_client(global)?, &contest, round, ui).await,
        ContestCommand::AcceptLoss(options) => loss::accept(&create_client(global)?, &options, ui).await,
        ContestCommand::Verify { contest } => counters::verify(&create_client(global)?, &contest, ui).await,
        ContestCommand::Rebuild { contest } => counters::rebuild(&create_client(global)?, &contest, ui).await,
        ContestCommand::Export(options) => log::export(&create_client(global)?, &options, ui).await,
        ContestCommand::Forget { contest, voter } => {
            deletion::forget(&create_client(global)?, &contest, &voter, ui).await
        }
        ContestCommand::Delete { contest, yes } => deletion::delete(&create_client(global)?, &contest, yes, ui).await,
    }
}

/// Returns the answer to a request about a contest, or converts its error. `contest` is the name that the user gave.
pub async fn check_answer<T>(client: &Client, contest: &str, answer: Result<T, client::Error>) -> Result<T, Failure> {
    match answer {
        Ok(answer) => Ok(answer),
        Err(error) => Err(contest_failure(client, contest, error).await),
    }
}

/// Converts a failed request about a contest. If the contest does not exist, the hint suggests one with a similar name,
/// and names the command that lists all contests.
async fn contest_failure(client: &Client, contest: &str, error: client::Error) -> Failure {
    if error.has_code("missing-scope") && error.to_string().contains("contests") {
        return Failure::from(error).hint(
            "an administrator creates a token for organizers with `{marea} token create --tenant NAME --scope contests`",
        );
    }
    let similar = if error.status() == Some(404) { find_similar_contest(client, contest).await } else { None };
    let failure = Failure::with_list_hint(error, "contest list");
    match similar {
        Some(name) => failure.hint(format_args!("did you mean `{name}`? List contests with `{{marea}} contest list`")),
        None => failure,
    }
}

/// Returns the name of the contest that a misspelled name probably means. Returns `None` if no name is similar, or the
/// server does not list its contests.
pub async fn find_similar_contest(client: &Client, name: &str) -> Option<String> {
    let contests = client.contests().await.ok()?;
    let nearest = document::find_nearest(name, contests.iter().map(|contest| contest.name.as_str()))?;
    // Requests about an existing contest also get status 404, for example if it has no such tally.
    (nearest != name).then(|| escape_controls(nearest))
}

/// Converts a failed request that casts ballots. Suggests no similar name, because commands read the contest first.
pub fn cast_failure(error: client::Error) -> Failure {
    let lacks_scope = error.has_code("missing-scope");
    let failure = Failure::with_list_hint(error, "contest list");
    match lacks_scope {
        true => failure.hint(
            "the token may not cast ballots; an administrator creates one that may with \
             `{marea} token create --tenant NAME --scope ballots`",
        ),
        false => failure,
    }
}
