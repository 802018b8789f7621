//! `--dry-run`: prints the command of each piece, and says which would run and why.

use std::io::{BufWriter, Write as _};

use cli_base::{
    CommandResult, report,
    ui::{Ui, escape_controls},
};
use pieces::{
    IoContext as _, ListedPiece, PieceCommands,
    format::{format_count, format_number},
};

/// Gets a piece, and true if its result would be reused.
pub type PieceVisitor<'v> = &'v mut dyn FnMut(&ListedPiece, bool) -> pieces::Result<()>;

/// Prints the pieces that `preview` visits, and then the reasons that it returns; `None` if it does not know them.
pub fn print_preview(
    commands: &PieceCommands,
    preview: impl FnOnce(PieceVisitor<'_>) -> pieces::Result<Option<Vec<String>>>,
    ui: &mut Ui,
) -> CommandResult {
    let mut output = BufWriter::new(ui.writer());
    let mut total = 0u32;
    let mut reused = 0u32;
    let notes = preview(&mut |listed, is_reused| {
        total += 1;
        reused += u32::from(is_reused);
        let command = match commands.select(&listed.piece) {
            Ok(template) => template.show(listed.index, &listed.piece),
            Err(error) => {
                report!("piece #{} would fail: {}", listed.index, escape_controls(&error.to_string()));
                listed.piece.value().to_string()
            }
        };
        writeln!(output, "{command}").during("write the output")
    })?;
    output.flush()?;
    let Some(notes) = notes else { return Ok(()) };
    notes.iter().for_each(|note| report!("{}", escape_controls(note)));
    report!(
        "would run {} of {}, and reuse {}",
        format_number(total - reused),
        format_count(total, "piece"),
        format_number(reused)
    );
    Ok(())
}
