//! What several commands do with a run of pieces, whether it is on this computer or on a server.

mod file_warnings;
mod follow;
mod local;
mod progress;
mod report;
mod save;
mod tail;
mod terminal;

use std::io::{self, IsTerminal as _, Write};

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    options::OutputFormat,
    report,
    ui::Ui,
};
use client::{Client, RunOutput};
use pieces::{
    Phase, RunStatus, format::format_count, local::RunFolder, results, sources::BucketAddress,
};

use self::save::has_saved;
pub use self::{
    follow::{FollowedTask, follow_task},
    local::{
        delete_local_runs, find_local_run, list_local_runs, open_local_runs, print_run,
        show_local_run,
    },
    report::describe_run,
};
pub(crate) use self::{
    local::suggest_local_run,
    progress::{RunProgress, StatusLine},
    terminal::TerminalText,
};
use crate::{download::copy_result, options::ComputationOptions};

/// Number of lines of the result that `run` shows on a terminal.
const PREVIEW_LINES: usize = 20;

/// A run of pieces.
pub enum Run {
    /// On this computer.
    Local(RunFolder),
    /// With the id of its task.
    Remote(Client, String),
}

impl Run {
    /// Returns the option that makes a printed command reach this run.
    fn option(&self) -> &'static str {
        if matches!(self, Self::Local(_)) {
            " --local"
        } else {
            ""
        }
    }

    /// Writes the standard output of the result, or a log.
    pub async fn write(&self, what: RunOutput<'_>, output: &mut dyn Write) -> CommandResult {
        let data = match self {
            Self::Remote(client, id) => {
                let opened = client
                    .get_run_output(id, what)
                    .await
                    .map_err(|error| Failure::from(error).without_list_hint())?;
                return copy_result(opened, output).await;
            }
            Self::Local(folder) => folder.open_data()?,
        };
        Ok(match what {
            RunOutput::Log(Some(piece)) => {
                results::write_piece_log(&data, &results::find_piece(&data, piece)?, output)
            }
            RunOutput::Log(None) => results::write_run_log(&data, output),
            RunOutput::Table(format) => results::write_table(&data, format, output),
            _ => results::write_output(&data, output),
        }?)
    }

    /// Prints the same. On a terminal, control characters are replaced.
    pub async fn print(&self, what: RunOutput<'_>, ui: &mut Ui) -> CommandResult {
        if !io::stdout().is_terminal() {
            return self.write(what, ui.writer()).await;
        }
        let mut text = TerminalText::new(ui.writer(), usize::MAX);
        self.write(what, &mut text).await?;
        Ok(text.finish().map(drop)?)
    }
}

/// Reports the end of a run, saves its files and prints its result.
pub async fn finish_run(
    run: &Run,
    status: &RunStatus,
    options: &ComputationOptions,
    ui: &mut Ui,
) -> CommandResult {
    let saving = &options.pieces.saving;
    describe_run(status)
        .iter()
        .for_each(|line| report!("{line}"));
    if status.error_output.is_some() && status.failures.is_empty() {
        report!(
            "see all of it: {} logs {}{}",
            ui.program,
            status.name,
            run.option()
        );
    }

    if !options.run.collect.is_empty()
        && status.phase == Phase::Done
        && status.file_count == 0
        && !status.joined
    {
        report!("warning: the pieces have written no file that --collect matches");
    }

    let saved = match &saving.save {
        _ if status.phase == Phase::Interrupted || status.stale => Ok(()),
        // The coordinator has written to the bucket.
        Some(place) if matches!(run, Run::Remote(..)) && BucketAddress::is_meant(place) => Ok(()),
        Some(place)
            if status.has_files()
                || (status.phase == Phase::Done && has_saved(&status.name, place)) =>
        {
            run.save(status, place, saving, &options.run.set).await
        }
        _ => Ok(()),
    };

    print_outcome(run, status, options, ui)
        .await
        .or_else(Failure::ignore_closed_output)?;

    match explain_end(run, status) {
        Some(failure) => {
            saved
                .err()
                .iter()
                .for_each(|unsaved| _ = unsaved.report(&ui.program));
            Err(failure)
        }
        None => saved,
    }
}

async fn print_outcome(
    run: &Run,
    status: &RunStatus,
    options: &ComputationOptions,
    ui: &mut Ui,
) -> CommandResult {
    if ui.print_json_or_yaml(status)? {
        return Ok(());
    }
    match ui.format {
        OutputFormat::Name => Ok(ui.print_line(&status.name)?),
        _ if status.phase == Phase::Done => print_result(run, status, options, ui).await,
        _ => Ok(()),
    }
}

/// Prints the output of a successful run; on a terminal only its beginning.
async fn print_result(
    run: &Run,
    status: &RunStatus,
    options: &ComputationOptions,
    ui: &mut Ui,
) -> CommandResult {
    let command = format!("{} result {}{}", ui.program, status.name, run.option());
    let has_output = status.output_bytes > 0 && !options.pieces.stream;
    if has_output && !io::stdout().is_terminal() {
        run.write(RunOutput::Text, ui.writer())
            .await
            .or_else(Failure::ignore_closed_output)?;
    } else if has_output {
        let mut text = TerminalText::new(ui.writer(), PREVIEW_LINES);
        run.write(RunOutput::Text, &mut text)
            .await
            .or_else(Failure::ignore_closed_output)?;
        if !text.finish()? {
            report!("… print the whole result: {command}");
        }
    }

    if status.file_count > 0 && options.pieces.saving.save.is_none() {
        report!(
            "save the result's {}: {command} --save DIR",
            format_count(status.file_count, "file")
        );
    }

    if !options.run.grid.is_empty() && io::stdout().is_terminal() {
        report!("compare the combinations: {command} --table csv");
    }
    Ok(())
}

/// Returns the failure of a run that has ended without success.
fn explain_end(run: &Run, status: &RunStatus) -> Option<Failure> {
    let error = status.error.as_ref()?;
    let name = &status.name;
    let option = run.option();
    let again = "the same command runs only what is missing";

    Some(match (status.phase, status.failures.first()) {
        (Phase::Interrupted, _) => Failure::new(Exit::Interrupted, error).hint(again),
        (_, Some(failed)) if ["--split", "--requirements"].contains(&failed.label.as_str()) => {
            Failure::failed(error)
        }
        (_, Some(failed)) => {
            let piece = match failed.label.as_str() {
                "--join" => "join".to_owned(),
                label if is_plain_label(label) && !label.is_empty() => label.to_owned(),
                _ => format!("'#{}'", failed.index),
            };
            Failure::failed(error).hint(format_args!(
                "see more with `{{marea}} logs {name}{option} --piece {piece}`; {again}"
            ))
        }
        (_, None) if status.done > 0 && status.count_unfinished() > 0 => {
            Failure::failed(error).hint(again)
        }
        (_, None) => Failure::failed(error),
    })
}

/// Returns whether `label` can be written after `--piece` without quotes.
fn is_plain_label(label: &str) -> bool {
    label
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"./_".contains(&byte))
}

/// Fails after the successful pieces of an incomplete run were delivered.
pub fn refuse_incomplete(run: &Run, status: &RunStatus) -> CommandResult {
    if status.phase == Phase::Done {
        return Ok(());
    }
    let reason = status.error.as_deref().unwrap_or("the run is in progress");
    if status.stale {
        return Err(Failure::failed(reason));
    }

    report!(
        "warning: this is not the whole result, but the outputs of {} of {}: {reason}",
        pieces::format::format_number(status.done),
        format_count(status.total, "piece")
    );
    Err(Failure::reported().hint(format_args!(
        "see `{{marea}} status {}{}`",
        status.name,
        run.option()
    )))
}
