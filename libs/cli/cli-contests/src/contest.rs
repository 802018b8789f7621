//! `contest`: commands for contest files on this computer, and for contests on a server.

mod addresses;
mod choices;
mod codes;
mod confirmation;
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

use cli_base::{CommandResult, connect::create_client, options::GlobalOptions, ui::Ui};

use crate::options::ContestCommand;

/// Runs the command `contest`.
pub async fn run(command: ContestCommand, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    match command {
        ContestCommand::Create(options) => {
            organize::create(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Apply(options) => {
            organize::apply(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Rename(options) => {
            choices::rename(&create_client(global)?, &options, ui).await
        }
        ContestCommand::AddChoice(options) => {
            choices::add_choice(&create_client(global)?, &options, ui).await
        }
        ContestCommand::RemoveChoice(options) => {
            choices::remove_choice(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Copy(options) => {
            organize::copy(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Clear(options) => {
            evening::clear(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Jury { contest } => {
            evening::show_jury(&create_client(global)?, &contest, ui).await
        }
        ContestCommand::Strike(options) => strike::run(&create_client(global)?, &options, ui).await,
        ContestCommand::Reveal(options) => {
            evening::reveal(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Codes(options) => codes::run(&create_client(global)?, &options, ui).await,
        ContestCommand::Withdraw { contest } => {
            organize::withdraw(&create_client(global)?, &contest, ui).await
        }
        ContestCommand::Init(options) => files::init(&options, ui),
        ContestCommand::Check { files } => files::check(&files, ui),
        ContestCommand::Generate(options) => files::generate(&options, ui),
        ContestCommand::List => show::list(&create_client(global)?, ui).await,
        ContestCommand::Show { contest } => show::show(&create_client(global)?, &contest, ui).await,
        ContestCommand::Open(when) => {
            gate::set_gate(&create_client(global)?, &when, true, ui).await
        }
        ContestCommand::Close { when, yes } => {
            evening::close(&create_client(global)?, &when, yes, ui).await
        }
        ContestCommand::Standings(options) => {
            standings::run(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Dashboard { contest } => {
            dashboard::run(&create_client(global)?, &contest, ui).await
        }
        ContestCommand::Log(options) => log::log(&create_client(global)?, &options, ui).await,
        ContestCommand::Audit { contest, round } => {
            show::audit(&create_client(global)?, &contest, round, ui).await
        }
        ContestCommand::AcceptLoss(options) => {
            loss::accept(&create_client(global)?, &options, ui).await
        }
        ContestCommand::Verify { contest } => {
            counters::verify(&create_client(global)?, &contest, ui).await
        }
        ContestCommand::Rebuild { contest } => {
            counters::rebuild(&create_client(global)?, &contest, ui).await
        }
        ContestCommand::Export(options) => log::export(&create_client(global)?, &options, ui).await,
        ContestCommand::Forget { contest, voter } => {
            deletion::forget(&create_client(global)?, &contest, &voter, ui).await
        }
        ContestCommand::Delete { contest, yes } => {
            deletion::delete(&create_client(global)?, &contest, yes, ui).await
        }
    }
}
