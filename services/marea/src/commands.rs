//! Hands each command to the crate that implements it.

use cli_base::{CommandResult, connect::create_client, options::GlobalOptions, ui::Ui};
#[cfg(feature = "full")]
use cli_contests::{cast, contest, vote};
#[cfg(feature = "full")]
use cli_platform::{
    apply, audit_log, check, dead_letter, diff, doctor, follow, get, history, notify, promote,
    release, revert, rotate, scaling, system, tenant, token, versions,
};
use cli_runs::{
    clean, delete, explain, list, login, logs, queue, result, run, runs, status, stop, usage, wait,
};
#[cfg(feature = "full")]
use contests::ContestKind;

use crate::{cli::Command, completion, version};

/// Runs any command except `up`. Commands that need no server create no client, so that they also run with a wrong
/// address or token.
pub async fn run(command: Command, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    match command {
        #[cfg(feature = "full")]
        Command::Apply(options) => Box::pin(apply::run(&create_client(global)?, options, ui)).await,
        Command::Run(options) => run::run(*options, global, ui).await,
        Command::Result(options) => result::run(&options, global, ui).await,
        Command::Stop(options) => stop::run(&options, global, ui).await,
        #[cfg(feature = "full")]
        Command::Rotate(options) => rotate::run(&create_client(global)?, &options, ui).await,
        Command::Status(options) => status::run(&options, global, ui).await,
        Command::Wait(options) => wait::run_command(&create_client(global)?, &options, ui).await,
        Command::List(options) if options.local => runs::list_local_runs(&options, ui),
        Command::List(options) => list::run(&create_client(global)?, &options, ui).await,
        #[cfg(feature = "full")]
        Command::Get(options) => get::run(&create_client(global)?, &options, ui).await,
        #[cfg(feature = "full")]
        Command::Diff(options) => diff::run(&create_client(global)?, options, ui).await,
        Command::Delete(options) if options.local => runs::delete_local_runs(&options, ui),
        Command::Delete(options) => delete::run(&create_client(global)?, &options, ui).await,
        #[cfg(feature = "full")]
        Command::Revert(options) => revert::run(&create_client(global)?, options, ui).await,
        #[cfg(feature = "full")]
        Command::Restart(options) => {
            release::restart_task(&create_client(global)?, options, ui).await
        }
        #[cfg(feature = "full")]
        Command::Rerun(options) => release::rerun_job(&create_client(global)?, options, ui).await,
        #[cfg(feature = "full")]
        Command::Approve(options) => {
            release::approve_canary(&create_client(global)?, &options, ui).await
        }
        #[cfg(feature = "full")]
        Command::Promote(options) => {
            promote::promote_images(&create_client(global)?, options, ui).await
        }
        #[cfg(feature = "full")]
        Command::History(options) => history::run(&create_client(global)?, &options, ui).await,
        #[cfg(feature = "full")]
        Command::Follow(options) => {
            Box::pin(follow::run(&create_client(global)?, &options, ui)).await
        }
        #[cfg(feature = "full")]
        Command::Notify(command) => notify::run(&create_client(global)?, command, ui).await,
        Command::Logs(options) => logs::run(&options, global, ui).await,
        Command::Explain(options) => explain::run(&options, ui),
        Command::Clean(options) => clean::run(&options, ui),
        Command::Queue(options) => queue::run(&create_client(global)?, &options, ui).await,
        Command::Usage(options) => usage::run(&create_client(global)?, &options, ui).await,
        Command::Login(options) => login::log_in(options, global, ui).await,
        Command::Logout => login::log_out(global, ui).await,
        #[cfg(feature = "full")]
        Command::AuditLog(options) => audit_log::run(&create_client(global)?, &options, ui).await,
        #[cfg(feature = "full")]
        Command::Check(options) => check::run(&options, ui).await,
        #[cfg(feature = "full")]
        Command::Contest(command) => contest::run(command, global, ui).await,
        #[cfg(feature = "full")]
        Command::Vote(options) => {
            vote::run(&create_client(global)?, ContestKind::Votes, &options, ui).await
        }
        #[cfg(feature = "full")]
        Command::Score(options) => {
            vote::run(&create_client(global)?, ContestKind::Scores, &options, ui).await
        }
        #[cfg(feature = "full")]
        Command::Cast(options) => cast::run(&create_client(global)?, &options, ui).await,
        #[cfg(feature = "full")]
        Command::Scaling(command) => scaling::run(command, global, ui).await,
        #[cfg(feature = "full")]
        Command::Versions(options) => versions::run(&create_client(global)?, options, ui).await,
        #[cfg(feature = "full")]
        Command::DeadLetter(command) => {
            dead_letter::run(&create_client(global)?, command, ui).await
        }
        #[cfg(feature = "full")]
        Command::Tenant(command) => tenant::run(&create_client(global)?, command, ui).await,
        #[cfg(feature = "full")]
        Command::Token(command) => token::run(&create_client(global)?, command, ui).await,
        #[cfg(feature = "full")]
        #[cfg(feature = "full")]
        Command::System(options) => system::run(&create_client(global)?, &options, ui).await,
        #[cfg(feature = "full")]
        Command::Doctor => doctor::run(&create_client(global)?, ui).await,
        Command::Version => version::run(ui),
        Command::Completion { shell } => completion::run(shell, ui),
        #[cfg(feature = "full")]
        Command::Fractal(options) => cli_up::render_fractal(&options),
        // `main` runs `up`, which has a runtime of its own.
        #[cfg(feature = "full")]
        Command::Up(_) => Ok(()),
    }
}
