//! `contest log` and `contest export`: print ballots as rows.

pub(super) mod pages;
mod printer;

use cli_base::{
    CommandResult, connect::RETRY_TIME, failure::Failure, options::OutputFormat, report, ui::Ui,
};
use client::{Client, HIDDEN_PARAMETER, ROUND_PARAMETER, name_field_filter};
use contests::{
    Definition, Round,
    export::{BallotTable, CURRENT, CsvWriter, ExportCheck, REMOVED},
    period::PeriodDate,
};
use document::csv::csv_line;
use pages::Pages;
use printer::Printer;
use serde_json::{Map, Value, json};

use super::csv::choose_escaping;
use crate::{
    cast::exported::REMOVED_COLUMN,
    options::{BallotLogOptions, ExportOptions, FileFormat},
};

/// Parameters of the log that select ballots by their origin.
const REVEALING_FILTERS: [&str; 5] = ["id", "voter", "since", "until", "cursor"];
/// Columns that every ballot has in addition to its fields.
const COMMON_COLUMNS: [&str; 4] = ["id", "voter", "time", "verdict"];

pub async fn log(client: &Client, options: &BallotLogOptions, ui: &mut Ui) -> CommandResult {
    let escapes_formulas = choose_escaping(options.formulas, options.output.is_csv())?;
    let definition = read_definition(client, &options.contest).await?;
    let is_secret = definition.as_ref().is_some_and(Definition::is_secret);
    if is_secret {
        refuse_revealing_options(options, ui)?;
    }
    let filters = list_filters(options, definition.as_ref());
    let mut pages = Pages::new(client, &options.contest, filters, options.limit());
    pages.is_secret = is_secret;

    if options.output.is_csv() {
        let Some(definition) = &definition else {
            return print_csv(&mut pages, None, escapes_formulas, ui).await;
        };
        pages.is_oldest_first = definition.ranks_by_order();
        return print_ballot_table(pages, definition, escapes_formulas, ui).await;
    }
    let mut printer = new_printer(definition.as_ref());
    while let Some(ballots) = pages.read_next().await? {
        printer.print(ballots, ui)?;
    }
    printer.finish(pages.cursor(), ui)
}

/// Reads the definition of a contest. Returns `None` if the server does not show it or it cannot be parsed here; the
/// request for the log then reports any problem.
async fn read_definition(client: &Client, contest: &str) -> Result<Option<Definition>, Failure> {
    match client
        .clone()
        .retry_for(RETRY_TIME)
        .contest_defined(contest)
        .await
    {
        Ok((_, definition)) => Ok(Some(definition)),
        Err(client::Error::Unexpected { .. }) => Ok(None),
        Err(error) if error.is_temporary() => Err(error.into()),
        Err(_) => Ok(None),
    }
}

/// Refuses options that could link a voter of a secret contest to a choice.
fn refuse_revealing_options(options: &BallotLogOptions, ui: &Ui) -> CommandResult {
    let has_filter = options
        .filters
        .iter()
        .any(|(name, _)| REVEALING_FILTERS.contains(&name.as_str()));
    if has_filter
        || options.since.is_some()
        || options.until.is_some()
        || ui.format == OutputFormat::Name
    {
        let message = format!(
            "the ballots of `{}` are secret: its log has no ids, voters or times",
            options.contest
        );
        return Err(Failure::usage(message)
            .hint("leave out --since, --until, `-o name`, `id=` and `voter=`"));
    }
    Ok(())
}

/// Returns the filters by parameter.
fn list_filters(
    options: &BallotLogOptions,
    definition: Option<&Definition>,
) -> Vec<(String, String)> {
    let mut filters = options.filters.clone();
    if let Some(definition) = definition {
        for (name, value) in &mut filters {
            *name = name_field_filter(definition, name, value).to_owned();
        }
    }

    let times = [("since", options.since), ("until", options.until)];
    filters.extend(
        times
            .into_iter()
            .filter_map(|(key, at)| Some((key.to_owned(), at?.to_string()))),
    );

    filters.extend(
        options
            .verdict
            .iter()
            .map(|verdict| ("verdict".to_owned(), verdict.clone())),
    );
    filters.extend(select_round(options.round));
    filters
}

fn select_round(round: Option<Round>) -> Vec<(String, String)> {
    round
        .map(|round| (ROUND_PARAMETER.to_owned(), round.to_string()))
        .into_iter()
        .collect()
}

/// Creates the printer. Tables show fields in the order of the contest file, which only the definition has; without it,
/// columns appear in the order found.
fn new_printer(definition: Option<&Definition>) -> Printer {
    let Some(definition) = definition else {
        return Printer::new(vec![], vec![]);
    };
    Printer::new(
        definition
            .fields
            .iter()
            .map(|field| field_column(&field.name))
            .collect(),
        shown_columns(definition),
    )
}

pub async fn export(client: &Client, options: &ExportOptions, ui: &mut Ui) -> CommandResult {
    let escapes_formulas = choose_escaping(options.formulas, options.format == FileFormat::Csv)?;
    let mut definition = read_definition(client, &options.contest).await?;
    let mut parameters = select_round(options.round);
    if let Some(date) = options.period {
        parameters.extend(select_period(definition.as_ref(), date)?);
    }
    if options.with_hidden {
        parameters.push((HIDDEN_PARAMETER.to_owned(), true.to_string()));
        definition = definition
            .map(|definition| {
                definition.show_hidden().ok_or_else(|| {
                    Failure::usage(format!(
                        "the vote `{}` is secret, so nobody gets its hidden fields",
                        options.contest
                    ))
                    .hint("leave out --with-hidden")
                })
            })
            .transpose()?;
    }

    let mut pages = Pages::new(client, &options.contest, parameters, usize::MAX);
    pages.is_secret = definition.as_ref().is_some_and(Definition::is_secret);
    pages.is_oldest_first = definition.as_ref().is_some_and(Definition::ranks_by_order);
    pages.check = definition.as_ref().map(ExportCheck::new);

    match options.format {
        FileFormat::Csv => {
            print_csv(
                &mut pages,
                definition.as_ref().map(exported_columns),
                escapes_formulas,
                ui,
            )
            .await?;
        }
        FileFormat::Json => print_array(&mut pages, ui).await?,
        FileFormat::Ndjson => {
            while let Some(ballots) = pages.read_next().await? {
                ballots
                    .iter()
                    .try_for_each(|ballot| ui.print_line(json!(ballot)))?;
            }
        }
    }

    if let Some(check) = &pages.check {
        let round = options.round.map(|round| round.to_string());
        let mut query = vec![("top", "1")];
        query.extend(round.as_deref().map(|round| ("round", round)));
        // The log does not need the counters, so an export must work without them.
        let standings = client.standings(&options.contest, &query).await.ok();
        for obstacle in check.list_obstacles(standings.as_ref()) {
            report!(
                "warning: a copy of the contest may not get the same standings from this export: {obstacle}"
            );
        }
    }
    Ok(())
}

/// Returns the parameters that select the ballots of a period.
fn select_period(
    definition: Option<&Definition>,
    date: PeriodDate,
) -> Result<[(String, String); 2], Failure> {
    let found = definition
        .filter(|definition| !definition.is_secret())
        .and_then(|definition| definition.find_named_period(date));
    let period = found.ok_or_else(|| {
        Failure::usage("--period needs a contest that has a tally with a `period`, and whose ballots are not secret")
    })?;
    Ok([("since", period.from), ("until", period.to)]
        .map(|(name, time)| (name.to_owned(), time.to_string())))
}

/// Returns the columns of an export. Renames and removals add some.
fn exported_columns(definition: &Definition) -> Vec<String> {
    let mut columns = shown_columns(definition);
    let shown = definition
        .fields
        .iter()
        .filter(|field| definition.shows_field(&field.name));
    for field in shown.clone().filter(|field| field.has_edits()) {
        columns.push(format!("{CURRENT}.{}", field.name));
    }
    if shown.clone().any(|field| !field.removed.is_empty()) {
        columns.push(REMOVED_COLUMN.to_owned());
    }
    columns
}

/// Prints ballots as one JSON array.
async fn print_array(pages: &mut Pages<'_>, ui: &mut Ui) -> CommandResult {
    let mut separator = "[";
    while let Some(ballots) = pages.read_next().await? {
        for ballot in ballots {
            ui.print_text(&format!("{separator}{}", json!(ballot)))?;
            separator = ",\n";
        }
    }
    // Without ballots, the array has not begun.
    Ok(ui.print_line(if separator == "[" { "[]" } else { "]" })?)
}

/// Prints the same table as the browser downloads.
async fn print_ballot_table(
    mut pages: Pages<'_>,
    definition: &Definition,
    escapes_formulas: bool,
    ui: &mut Ui,
) -> CommandResult {
    let table = BallotTable::new(definition, escapes_formulas);
    // Printed with the first page, so that a refused request prints nothing.
    let mut text = table.format_heading();
    while let Some(ballots) = pages.read_next().await? {
        text.extend(ballots.iter().map(|ballot| table.format_ballot(ballot)));
        ui.print_text(&std::mem::take(&mut text))?;
    }
    Ok(())
}

/// Returns every column that the log of a contest may have.
fn shown_columns(definition: &Definition) -> Vec<String> {
    let fields = definition
        .fields
        .iter()
        .map(|field| field.name.as_str())
        .filter(|name| definition.shows_field(name));
    let mut columns: Vec<String> = fields.map(field_column).collect();

    if !definition.is_hidden("voter") {
        columns.push("voter".to_owned());
    }
    if !definition.is_secret() {
        columns.extend(["id", "time"].map(str::to_owned));
    }
    columns.push("verdict".to_owned());
    columns
}

/// Prints ballots as CSV, with their values as they were cast. If the columns are unknown, those of the first page are
/// used for all.
async fn print_csv(
    pages: &mut Pages<'_>,
    mut known: Option<Vec<String>>,
    escapes_formulas: bool,
    ui: &mut Ui,
) -> CommandResult {
    let writer = CsvWriter::new(escapes_formulas);
    let mut is_first = true;
    while let Some(mut ballots) = pages.read_next().await? {
        ballots
            .iter_mut()
            .for_each(|ballot| format_texts(ballot, writer));
        let rows: Vec<_> = ballots.iter().map(flatten_ballot).collect();
        let columns: &[String] = known.get_or_insert_with(|| order_columns(&rows, &[]));

        let heading = std::mem::take(&mut is_first).then(|| columns.to_vec());
        for cells in heading
            .into_iter()
            .chain(rows.iter().map(|row| order_cells(row, columns)))
        {
            ui.print_line(csv_line(cells.iter().map(String::as_str)))?;
        }
    }
    Ok(())
}

/// Passes every text of a ballot through the writer. Negative numbers are no formulas, and stay as they are.
fn format_texts(values: &mut Map<String, Value>, writer: CsvWriter) {
    for value in values.values_mut() {
        match value {
            Value::String(text) => *text = writer.format_text(text),
            Value::Object(inner) => format_texts(inner, writer),
            _ => {}
        }
    }
}

/// Returns the column of a field. A field named like a common column, for example `time`, gets a prefix.
fn field_column(field: &str) -> String {
    if COMMON_COLUMNS.contains(&field) {
        format!("fields.{field}")
    } else {
        field.to_owned()
    }
}

/// Returns a ballot's values by column, including those of nested objects.
fn flatten_ballot(ballot: &Map<String, Value>) -> Vec<(String, String)> {
    let mut row = Vec::new();
    for (key, value) in ballot {
        match value {
            Value::Object(inner) if key == CURRENT => {
                row.extend(
                    inner
                        .iter()
                        .map(|(field, value)| (format!("{CURRENT}.{field}"), format_value(value))),
                );
            }
            Value::Array(fields) if key == REMOVED => {
                row.push((
                    REMOVED_COLUMN.to_owned(),
                    fields
                        .iter()
                        .map(format_value)
                        .collect::<Vec<_>>()
                        .join(" "),
                ));
            }
            Value::Object(inner) => row.extend(
                inner
                    .iter()
                    .map(|(key, value)| (field_column(key), format_value(value))),
            ),
            _ => row.push((key.clone(), format_value(value))),
        }
    }
    row
}

fn format_value(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns the columns that occur in the rows: first those in `order`, then all others.
fn order_columns(rows: &[Vec<(String, String)>], order: &[String]) -> Vec<String> {
    let mut columns: Vec<String> = order
        .iter()
        .filter(|name| rows.iter().flatten().any(|(key, _)| key == *name))
        .cloned()
        .collect();
    for (key, _) in rows.iter().flatten() {
        if !columns.contains(key) {
            columns.push(key.clone());
        }
    }
    columns
}

fn order_cells(row: &[(String, String)], columns: &[String]) -> Vec<String> {
    let value = |column: &String| {
        row.iter()
            .find(|(key, _)| key == column)
            .map(|(_, value)| value.clone())
    };
    columns
        .iter()
        .map(|column| value(column).unwrap_or_default())
        .collect()
}

#[cfg(test)]
mod tests;
