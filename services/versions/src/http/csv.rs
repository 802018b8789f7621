//! The board as CSV, one line per cell.

use document::csv::{csv_line, escape_formula};
use version_board::{Name, VersionBoard, VersionCell};

#[cfg(test)]
mod tests;

const HEADER: &str = "service,environment,state,version,wanted,commit,ready,desired,by,at,behind_releases,behind_days,text,link\r\n";

/// Encodes a board.
pub fn encode_board(board: &VersionBoard) -> String {
    let mut csv = HEADER.to_owned();
    for row in &board.services {
        let in_order = board
            .environments
            .iter()
            .filter_map(|column| Some((&column.name, row.cells.get(&column.name)?)));
        for (environment, cell) in in_order {
            let fields = list_fields(&row.name, environment, cell);
            let fields = fields.each_ref().map(|field| escape_formula(field));
            csv.push_str(&csv_line(fields.iter().map(AsRef::as_ref)));
            csv.push_str("\r\n");
        }
    }
    csv
}

fn list_fields(service: &Name, environment: &Name, cell: &VersionCell) -> [String; 14] {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let number = |number: Option<u32>| number.map(|number| number.to_string()).unwrap_or_default();
    [
        service.to_string(),
        environment.to_string(),
        cell.state.as_str().to_owned(),
        cell.version.clone(),
        text(&cell.wanted),
        text(&cell.commit),
        number(cell.ready),
        number(cell.desired),
        text(&cell.by),
        cell.at.map(|at| at.to_string()).unwrap_or_default(),
        number(cell.behind.as_ref().map(|lag| lag.releases)),
        number(cell.behind.as_ref().map(|lag| lag.days)),
        cell.text.clone(),
        text(&cell.link),
    ]
}
