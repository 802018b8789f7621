//! `--dry-run`: prints the command of each piece, and says which would run and why.

use std::io::{BufWriter, Write as _};

use cli_base::{
    CommandResult, report,
    ui::{Ui, escape_controls},
};
use piece_engine::Batcher;
use pieces::{
    IoContext as _, ListedPiece, PieceCommands, RunDescription, Work,
    format::{format_count, format_number},
};

/// Gets a piece, and true if its result would be reused.
pub type PieceVisitor<'v> = &'v mut dyn FnMut(ListedPiece, bool) -> pieces::Result<()>;

/// Prints the pieces that `preview` visits, and then the reasons that it returns; `None` if it does not know them.
pub fn print_preview(
    run: &RunDescription,
    commands: &PieceCommands,
    preview: impl FnOnce(PieceVisitor<'_>) -> pieces::Result<Option<Vec<String>>>,
    ui: &mut Ui,
) -> CommandResult {
    let mut output = BufWriter::new(ui.writer());
    let mut total = 0u32;
    let mut reused = 0u32;
    let mut batcher = Batcher::new(run, commands);
    let mut print = |pieces: Vec<ListedPiece>| {
        writeln!(output, "{}", show_work(run, commands, &pieces)).during("write the output")
    };

    let notes = preview(&mut |listed, is_reused| {
        total += 1;
        if is_reused {
            reused += 1;
        }

        // Reused pieces keep their earlier batches.
        let is_skipped = is_reused && run.batch_size() > 1;
        if is_skipped {
            Ok(())
        } else {
            batcher.push(listed).map_or(Ok(()), &mut print)
        }
    })?;

    batcher.finish().map_or(Ok(()), print)?;
    output.flush()?;

    let Some(notes) = notes else { return Ok(()) };
    notes
        .iter()
        .for_each(|note| report!("{}", escape_controls(note)));
    report!(
        "would run {} of {}, and reuse {}",
        format_number(total - reused),
        format_count(total, "piece"),
        format_number(reused)
    );
    Ok(())
}

fn show_work(run: &RunDescription, commands: &PieceCommands, pieces: &[ListedPiece]) -> String {
    let first = &pieces[0];
    match (&run.work, commands.select(&first.piece)) {
        (Work::Call(function), _) if run.options.batch.is_some() => {
            format!(
                "{}([{}])",
                function.name,
                Vec::from_iter(pieces.iter().map(|listed| listed.piece.label())).join("; ")
            )
        }
        (Work::Call(function), _) if first.piece.0.is_empty() => format!("{}()", function.name),
        (Work::Call(function), _) => format!("{}({})", function.name, first.piece.label()),
        (work, Ok(template)) if work.is_resident() || first.input.is_some() => {
            format!("{}  # reads {}", template.show(pieces), first.piece.label())
        }
        (_, Ok(template)) => template.show(pieces),
        (_, Err(error)) => {
            report!(
                "piece #{} would fail: {}",
                first.index,
                escape_controls(&error.to_string())
            );
            first.piece.value().to_string()
        }
    }
}
