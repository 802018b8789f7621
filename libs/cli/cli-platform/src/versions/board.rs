//! Prints the version board as a table.

use cli_base::{
    CommandResult,
    options::OutputFormat,
    table::{Cell, Table, cell},
    time::format_age,
    ui::{Tone, Ui, escape_controls},
};
use jiff::Timestamp;
use version_board::{CellState, EnvironmentColumn, VersionBoard, VersionCell};

/// Prints the board in the chosen format.
pub fn print_board(board: &VersionBoard, ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(board)? {
        return Ok(());
    }

    if ui.format == OutputFormat::Name {
        return Ok(board
            .services
            .iter()
            .try_for_each(|row| ui.print_line(&row.name))?);
    }

    if board.services.is_empty() {
        ui.print_line("no services")?;
    } else {
        create_table(board, ui.format == OutputFormat::Wide, Timestamp::now()).print(ui)?;
    }

    for line in board.environments.iter().filter_map(describe_outage) {
        let line = ui.paint(Tone::Bad, line);
        ui.print_line(line)?;
    }
    Ok(())
}

/// Explains why an environment shows an old state. `None` if its cluster answers.
pub fn describe_outage(environment: &EnvironmentColumn) -> Option<String> {
    let problem = environment.problem.as_deref()?;
    Some(format!(
        "{}: {}",
        environment.name,
        escape_controls(problem)
    ))
}

fn create_table(board: &VersionBoard, wide: bool, now: Timestamp) -> Table {
    let names = board
        .environments
        .iter()
        .map(|one| one.name.as_str().to_uppercase());
    let titles: Vec<String> = std::iter::once("SERVICE".to_owned()).chain(names).collect();
    let mut table = Table::new(&titles.iter().map(String::as_str).collect::<Vec<_>>());

    for row in &board.services {
        let cells = board
            .environments
            .iter()
            .map(|one| match row.cells.get(&one.name) {
                Some(version) => create_cell(version, wide, now),
                None => cell(Tone::Dim, "-"),
            });
        table.row(
            std::iter::once(row.name.as_str().into())
                .chain(cells)
                .collect(),
        );
    }
    table
}

fn create_cell(version: &VersionCell, wide: bool, now: Timestamp) -> Cell {
    let tone = match version.state {
        CellState::Ready => Tone::Good,
        CellState::RollingOut => Tone::Busy,
        CellState::Drifted | CellState::Failed => Tone::Bad,
        CellState::Stopped => Tone::Dim,
        CellState::Reported => Tone::Plain,
    };
    cell(tone, format_version(version, wide, now))
}

/// Returns letter, version and explanation; with `wide`, also the lag, the person and the age.
pub fn format_version(version: &VersionCell, wide: bool, now: Timestamp) -> String {
    let mut parts = vec![format!("{} {}", version.letter, version.version)];
    parts.extend(Some(version.explain().into_owned()).filter(|text| !text.is_empty()));
    if wide {
        parts.extend(version.behind.as_ref().map(ToString::to_string));
        parts.extend(version.by.clone());
        parts.extend(version.at.map(|at| format!("{} ago", format_age(at, now))));
    }
    parts.join(", ")
}
