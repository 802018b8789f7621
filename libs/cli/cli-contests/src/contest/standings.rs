//! `contest standings`: prints the ranking once, or whenever it changes.

use std::time::Duration;

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    table::{Table, cell},
    ui::{ScreenSize, Tone, Ui, escape_controls},
};
use client::Client;
use contests::{
    chart::BarScale,
    export::CsvWriter,
    standings::{MAX_REQUESTED_ROWS, Ranking, RankingKind, RowValue, Standings, WITHHELD_REASON},
};
use document::amounts::{choose_form, format_count};
use unicode_width::UnicodeWidthStr as _;

use super::{csv::choose_escaping, show::state_tone};
use crate::{options::StandingsOptions, requests::contest_failure};

#[cfg(test)]
mod tests;

/// Length of the longest bar, in characters.
const MAX_BAR_LENGTH: f64 = 30.0;
/// Pause before reconnecting to a stream that ended.
const RECONNECT_PAUSE: Duration = Duration::from_secs(1);

pub async fn run(client: &Client, options: &StandingsOptions, ui: &mut Ui) -> CommandResult {
    choose_escaping(options.formulas, options.output.is_csv())?;
    if options.watch && options.output.is_csv() {
        return Err(Failure::usage("CSV is one table, and cannot show changes")
            .hint("leave out --watch, or use -o json"));
    }

    let top = options.top().to_string();
    let top = (options.top() <= MAX_REQUESTED_ROWS && options.key.is_empty())
        .then_some(("top", top.as_str()));
    let tally = options.tally.as_deref().map(|tally| ("tally", tally));
    let round = options.round.map(|round| round.to_string());
    let period = options.period.map(|date| date.to_string());
    let offset = options.offset.map(|offset| offset.to_string());

    let mut query: Vec<(&str, &str)> = top.into_iter().chain(tally).collect();
    query.extend(round.as_deref().map(|round| ("round", round)));
    query.extend(period.as_deref().map(|date| ("period", date)));
    query.extend(offset.as_deref().map(|offset| ("offset", offset)));
    query.extend(options.key.iter().map(|value| ("key", value.as_str())));

    if !options.watch {
        return match read_all_rows(client, options, &query).await {
            Ok(standings) => print_standings(standings, options, None, ui),
            Err(error) => Err(explain_failure(client, error, options).await),
        };
    }

    loop {
        watch_standings(client, options, &query, ui).await?;
        // The stream ends when the server restarts. If the server is gone, the next attempt reports it.
        tokio::time::sleep(RECONNECT_PAUSE).await;
    }
}

/// Reads as many rows as the options ask for. A large ranking takes several requests.
async fn read_all_rows(
    client: &Client,
    options: &StandingsOptions,
    query: &[(&str, &str)],
) -> Result<Standings, client::Error> {
    let mut standings = client.standings(&options.contest, query).await?;
    if !options.key.is_empty() {
        return Ok(standings);
    }

    let mut shown = Vec::from_iter(standings.tallies.keys().cloned());
    if options.output.is_csv() {
        shown.retain(|tally| tally == options.tally.as_ref().unwrap_or(&standings.board));
    }

    let mut has_changed = false;
    for tally in shown {
        while standings.tallies[&tally].rows.len() < options.top()
            && let Some(mut later) = client.read_later_rows(&standings, &tally).await?
            && let Some(page) = later.tallies.remove(&tally)
            && let Some(ranking) = standings.tallies.get_mut(&tally)
        {
            has_changed |= later.version != standings.version;
            ranking.total = page.total;
            ranking.rows.extend(page.rows);
        }
    }

    if has_changed {
        report!(
            "warning: ballots arrived meanwhile, so a row that has moved may be missing or repeated"
        );
    }
    Ok(standings)
}

/// Converts a failed request for standings. If only the tally does not exist, the hint names the command that shows the
/// contest's tallies.
async fn explain_failure(
    client: &Client,
    error: client::Error,
    options: &StandingsOptions,
) -> Failure {
    let contest = &options.contest;
    if error.has_code("no-row") {
        let key = escape_controls(&options.key.join(" ")).to_string();
        let failure = Failure::failed(format!("the ranking has no row `{key}`"));
        return if is_cut(client, options).await {
            failure.hint("it has reached a limit of rows, so ballots for this key may be missing; raise `max_keys` to count them")
        } else {
            failure
        };
    }

    if options.tally.is_some()
        && options.round.is_none()
        && error.status() == Some(404)
        && client.contest(contest).await.is_ok()
    {
        return Failure::from(error).hint(format_args!(
            "list its tallies with `{{marea}} contest show {contest}`"
        ));
    }
    contest_failure(client, contest, error).await
}

/// Returns true if the selected ranking is known to lack rows.
async fn is_cut(client: &Client, options: &StandingsOptions) -> bool {
    let read = super::loss::read_first_rows(client, &options.contest, options.round);
    let Ok(standings) = read.await else {
        return false;
    };

    let tally = options.tally.as_ref().unwrap_or(&standings.board);
    standings
        .tallies
        .get(tally)
        .is_some_and(|ranking| ranking.others.is_some())
}

/// Prints each event until the stream ends.
async fn watch_standings(
    client: &Client,
    options: &StandingsOptions,
    query: &[(&str, &str)],
    ui: &mut Ui,
) -> CommandResult {
    let client = client.clone().retry_for(cli_base::connect::RETRY_TIME);
    let mut lines = match client.standings_stream(&options.contest, query).await {
        Ok(lines) => lines,
        Err(error) => return Err(explain_failure(&client, error, options).await),
    };

    while let Ok(Some(line)) = lines.next().await {
        let Some(data) = line.strip_prefix("data:") else {
            continue;
        };
        // Skips events that are not standings.
        let Ok(standings) = serde_json::from_str::<Standings>(data.trim_start()) else {
            continue;
        };

        let size = ui.clear_screen()?;
        print_standings(standings, options, size, ui)?;
    }
    Ok(())
}

/// Prints the standings. If the size of a terminal is given, leaves out the last rows that do not fit on it.
fn print_standings(
    mut standings: Standings,
    options: &StandingsOptions,
    size: Option<ScreenSize>,
    ui: &mut Ui,
) -> CommandResult {
    standings
        .tallies
        .values_mut()
        .for_each(|ranking| ranking.rows.truncate(options.top()));
    if ui.print_json_or_yaml(&standings)? {
        return Ok(());
    }
    let tally = options.tally.as_deref().unwrap_or(&standings.board);
    if standings.is_concealed() {
        let message = format!(
            "the standings of {} are hidden from other tenants than its own",
            standings.contest
        );
        if options.watch {
            return Ok(ui.print_line(message)?);
        }
        return Err(Failure::failed(message));
    }
    if standings.withheld.iter().any(|name| name == tally) {
        return Err(Failure::failed(format!("{tally}: {WITHHELD_REASON}")));
    }

    let ranking = standings.tallies.get(tally).ok_or_else(|| {
        let known = standings
            .tallies
            .keys()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join(", ");
        Failure::failed(format!(
            "there is no tally `{tally}`; expected one of {known}"
        ))
    })?;
    if !options.watch
        && let Some(reason) = ranking.missing_part.as_deref()
    {
        return Err(Failure::failed(escape_controls(reason)));
    }
    if options.period.is_some() && ranking.period.is_none() {
        return Err(
            Failure::usage(format!("the tally `{tally}` has no `period`"))
                .hint("name one that has: --tally NAME"),
        );
    }
    if options.output.is_csv() {
        if standings.lost > 0 {
            report!("warning: {}", super::loss::describe_loss(standings.lost));
        }
        return print_csv(ranking, choose_escaping(options.formulas, true)?, ui);
    }
    if ui.format == OutputFormat::Name {
        report_warnings(ranking);
        return Ok(ranking
            .rows
            .iter()
            .try_for_each(|row| ui.print_line(escape_controls(&row.key.join(" "))))?);
    }
    let (heading, heading_width) = format_heading(&standings, tally, options.round.is_some(), ui);
    ui.print_line(&heading)?;
    let mut table = ranking_table(ranking, tally);
    let mut removed = 0;
    if let Some(ScreenSize { columns, lines }) = size {
        // Besides the table, there are the heading, the remarks, a note, and the line of the cursor.
        let remarks: usize = list_remarks(ranking)
            .iter()
            .map(|(_, text)| text.width().div_ceil(columns))
            .sum();
        let others = heading_width.div_ceil(columns) + remarks + 2;
        removed = table.shorten(lines.saturating_sub(others), columns);
    }
    table.print(ui)?;
    if super::loss::has_open_cut(&standings) && !options.watch {
        report!("warning: {}", super::loss::describe_cut(&standings));
    }
    print_notes(ranking, removed, ui)
}

fn print_csv(ranking: &Ranking, escapes_formulas: bool, ui: &mut Ui) -> CommandResult {
    ui.print_text(&CsvWriter::new(escapes_formulas).format_ranking(ranking))?;
    report_warnings(ranking);
    Ok(())
}

fn report_warnings(ranking: &Ranking) {
    for warning in ranking.list_warnings() {
        report!("warning: {warning}");
    }
}

/// Returns the lines below a table that say what its numbers do not show.
fn list_remarks(ranking: &Ranking) -> Vec<(Tone, String)> {
    let mut remarks = Vec::new();
    if let Some(period) = &ranking.period {
        remarks.push((Tone::Dim, escape_controls(&period.describe())));
    }
    if ranking.first_wins_ties {
        remarks.push((
            Tone::Dim,
            "the first to reach a value wins a tie".to_owned(),
        ));
    }

    if let RankingKind::Runoff { exhausted } = &ranking.kind
        && exhausted.iter().any(|ballots| *ballots > 0)
    {
        let by_round = Vec::from_iter(exhausted.iter().map(i64::to_string)).join(", ");
        remarks.push((
            Tone::Dim,
            format!("ballots with no choice left, by round: {by_round}"),
        ));
    }

    if let Some(scores) = ranking.min_ballots {
        remarks.push((
            Tone::Dim,
            format!("a place needs {}", format_count(scores, "score")),
        ));
    }

    remarks.extend(
        ranking
            .list_warnings()
            .into_iter()
            .map(|warning| (Tone::Busy, format!("warning: {warning}"))),
    );
    remarks
}

/// Returns the heading, and the number of terminal columns that it takes. Color codes take none.
fn format_heading(
    standings: &Standings,
    tally: &str,
    asks_for_round: bool,
    ui: &Ui,
) -> (String, usize) {
    let totals = &standings.totals;
    let (tone, state) = if standings.r#final {
        (Tone::Good, "final")
    } else {
        (state_tone(standings.state), standings.state.as_str())
    };

    let aside: Vec<String> = [
        (totals.duplicate, "duplicate"),
        (totals.over_limit, "over limit"),
        (totals.replaced, "replaced"),
        (totals.struck, "struck"),
        (totals.dead, "dead"),
        (
            standings.lost,
            if standings.loss_accepted {
                "lost and given up"
            } else {
                "LOST"
            },
        ),
    ]
    .into_iter()
    .filter(|(count, _)| *count > 0)
    .map(|(count, what)| format!(", {count} {what}"))
    .collect();

    let name = escape_controls(&standings.contest);
    let title = escape_controls(&standings.title);
    let names_round = asks_for_round || !standings.round.is_first();
    let name = if names_round {
        format!("{name}, round {}", standings.round)
    } else {
        name
    };

    let kind = standings.kind.as_str();
    let ballots = choose_form(totals.counted, kind.trim_end_matches('s'), kind);
    let fill_in = |state: &str| {
        format!(
            "{name}: {title} ({state})  {tally}  {} {ballots}{}",
            totals.counted,
            aside.concat()
        )
    };
    (fill_in(&ui.paint(tone, state)), fill_in(state).width())
}

pub(super) fn ranking_table(ranking: &Ranking, tally: &str) -> Table {
    let mut titles = vec!["RANK".to_owned()];
    titles.extend(ranking.by.iter().map(|field| field.to_uppercase()));
    let columns = ranking.name_columns();
    let names_tally =
        !ranking.then.is_empty() && columns == ranking.then && ranking.order.is_descending();
    titles.push(if names_tally {
        tally.to_uppercase()
    } else {
        describe_values(ranking).to_uppercase()
    });
    titles.extend(ranking.kind.has_score_counts().then(|| "SCORES".to_owned()));
    titles.extend(columns.iter().map(|column| column.to_uppercase()));
    titles.push(String::new());

    let mut table = Table::new(&titles.iter().map(String::as_str).collect::<Vec<_>>());
    let scale = BarScale::fit(&ranking.rows, ranking.order);
    for (position, row) in ranking.rows.iter().enumerate() {
        let mut cells = vec![row.format_place().into()];
        cells.extend(row.key.iter().map(Into::into));
        cells.push(row.format_value().into());

        if ranking.kind.has_score_counts() {
            cells.push(
                row.value
                    .as_ref()
                    .map(|_| row.count_scores().to_string())
                    .unwrap_or_default()
                    .into(),
            );
        }

        let later = (0..columns.len()).map(|column| row.find_column(column));
        cells.extend(later.map(|value| value.map(RowValue::format).unwrap_or_default().into()));
        cells.push(match ranking.found {
            Some(found) => cell(
                Tone::Good,
                if found.offset == ranking.offset + position {
                    "◀"
                } else {
                    ""
                },
            ),
            // Bars compare with the leader, which a later page lacks.
            None if ranking.offset > 0 => cell(Tone::Good, ""),
            None => cell(
                Tone::Good,
                scale.locate_bar(row).map(draw_bar).unwrap_or_default(),
            ),
        });

        table.row(cells);
    }
    table
}

/// Returns the heading of a ranking's values, such as `average of stars`.
pub(super) fn describe_values(ranking: &Ranking) -> String {
    let values = match &ranking.kind {
        RankingKind::Count | RankingKind::Points(_) | RankingKind::Combined(_) => {
            ranking.kind.as_str().to_owned()
        }
        RankingKind::Runoff { .. } => "runoff votes".to_owned(),
        RankingKind::Sum(field) => format!("sum of {field}"),
        RankingKind::Average {
            field,
            drops_extremes: false,
        } => format!("average of {field}"),
        RankingKind::Average { field, .. } => {
            format!("average of {field} (without highest and lowest)")
        }
        RankingKind::Best(field) => format!("best of {field}"),
    };

    if ranking.order.is_descending() {
        values
    } else {
        values + " (lowest wins)"
    }
}

/// Prints how many rows are not shown. `removed` is the number of rows that did not fit on the terminal.
fn print_notes(ranking: &Ranking, removed: usize, ui: &mut Ui) -> CommandResult {
    let note = match ranking.found {
        Some(found) => Some(format!("row {} of {}", found.offset + 1, ranking.total)),
        None if ranking.rows.is_empty() && ranking.total > 0 => Some(format!(
            "the ranking has only {}",
            format_count(ranking.total, "row")
        )),
        None => describe_hidden_rows(ranking.count_later_rows(), removed),
    };
    if let Some(note) = note {
        ui.print_line(ui.paint(Tone::Dim, note))?;
    }
    for (tone, remark) in list_remarks(ranking) {
        ui.print_line(ui.paint(tone, remark))?;
    }
    Ok(())
}

/// Describes how to see the rows beyond `--top`, and those that were removed because they did not fit on the terminal.
fn describe_hidden_rows(beyond_top: usize, removed: usize) -> Option<String> {
    let advice = match (beyond_top, removed) {
        (0, 0) => return None,
        (_, 0) => "--top N".to_owned(),
        (0, _) => "in a larger window".to_owned(),
        _ => format!("{removed} in a larger window, {beyond_top} with --top N"),
    };
    Some(format!("and {} more ({advice})", beyond_top + removed))
}

/// Draws a bar between two positions from 0 to 1. Negative bars end where positive ones begin.
fn draw_bar(ends: [f64; 2]) -> String {
    let [left, right] = ends.map(|end| (end * MAX_BAR_LENGTH).round() as usize);
    if left == right {
        String::new()
    } else {
        " ".repeat(left) + &"█".repeat(right - left)
    }
}
