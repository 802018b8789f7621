//! `contest dashboard`: prints a Grafana dashboard with the standings of one contest. It has no variables, because
//! Grafana cannot share dashboards that have them. `.ci/dashboards` runs its queries.

use std::collections::HashSet;

use cli_base::{CommandResult, ui::Ui};
use client::Client;
use contests::{
    Definition,
    chart::format_color,
    definition::{Measure, Method, PartYield, Tally},
    standings::AVERAGE_DECIMALS,
};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use crate::requests::check_answer;

#[cfg(test)]
mod tests;

/// Rows per panel. A tally may have thousands, and each viewer requests them every few seconds.
const MAX_PANEL_ROWS: usize = 20;
/// Grafana refuses dashboards with a longer uid.
const MAX_UID_LENGTH: usize = 40;
/// Width of a dashboard, in cells of Grafana's grid.
const GRID_WIDTH: usize = 24;
/// Height of the panel with the contest's state, in cells of the grid.
const SUMMARY_HEIGHT: usize = 4;
/// Height of the panel of a tally, in cells of the grid.
const TALLY_HEIGHT: usize = 14;
/// Stands for a missing place or value.
const NO_VALUE: &str = "–";

/// Column of a panel.
struct PanelColumn {
    /// GJSON path of the value in a row.
    selector: String,
    /// Name that viewers see.
    heading: String,
    /// `string` or `number`.
    value_type: &'static str,
    /// Number of decimals to show; `None` shows as many as a value has.
    decimals: Option<u8>,
    /// Texts or colors by value.
    mappings: Option<Value>,
}

impl PanelColumn {
    fn new(selector: &str, heading: &str, value_type: &'static str) -> Self {
        Self {
            selector: selector.to_owned(),
            heading: heading.to_owned(),
            value_type,
            decimals: Some(0),
            mappings: None,
        }
    }
}

pub async fn run(client: &Client, name: &str, ui: &mut Ui) -> CommandResult {
    let (contest, definition) =
        check_answer(client, name, client.contest_defined(name).await).await?;
    if let Some(owner) = contest.owner()
        && definition.readers.is_empty()
    {
        cli_base::report!(
            "note: only the tenant {owner} may read {name}; if Grafana's token belongs to another one, name that in the \
             contest's `access.readers`"
        );
    }

    let dashboard = build_dashboard(&definition);
    let uid = build_uid(&definition.name);
    Ok(ui.print_result(&dashboard, uid, format_args!("{dashboard:#}"))?)
}

/// Returns a dashboard with the contest's state at the top, then its board, and then its other tallies in pairs.
fn build_dashboard(definition: &Definition) -> Value {
    let mut panels = vec![build_summary_panel(definition)];
    for (index, tally) in definition.list_charted_tallies().into_iter().enumerate() {
        let position = definition
            .tallies
            .iter()
            .take_while(|other| other.name != tally.name)
            .count();

        let mut panel = build_tally_panel(definition, tally);
        // Links to a panel contain its id, so it does not depend on the board. The summary has the id 1.
        panel["id"] = json!(position + 2);
        panel["gridPos"] = place_tally(index);
        panels.push(panel);
    }

    json!({
        "uid": build_uid(&definition.name),
        "title": format!("{} ({})", definition.title, definition.name),
        "tags": ["marea"],
        "schemaVersion": 39,
        "refresh": "5s",
        // Standings do not depend on a time range.
        "time": { "from": "now-5m", "to": "now" },
        "timepicker": { "hidden": true },
        "panels": panels,
    })
}

/// Returns a uid that depends only on the contest's name, so that a new import replaces the dashboard.
fn build_uid(contest: &str) -> String {
    let uid = format!("marea-contest-{contest}");
    if uid.len() <= MAX_UID_LENGTH {
        return uid;
    }
    let hash = digest(&SHA256, contest.as_bytes());
    format!("marea-contest-{}", hex::encode(hash))
        .chars()
        .take(MAX_UID_LENGTH)
        .collect()
}

/// Returns the position of a tally's panel. The first one has the whole width.
fn place_tally(index: usize) -> Value {
    let width = if index == 0 {
        GRID_WIDTH
    } else {
        GRID_WIDTH / 2
    };
    let left = index.saturating_sub(1) % 2 * width;
    json!({ "x": left, "y": SUMMARY_HEIGHT + index.div_ceil(2) * TALLY_HEIGHT, "w": width, "h": TALLY_HEIGHT })
}

fn build_summary_panel(definition: &Definition) -> Value {
    let mut columns = vec![
        PanelColumn::new(
            "totals.counted",
            &format!("Counted {}", definition.kind),
            "number",
        ),
        PanelColumn::new("state", "State", "string"),
        PanelColumn::new("final", "Final", "string"),
        PanelColumn::new("warning", "Warning", "string"),
    ];
    let mut lengths = HashSet::new();
    for tally in &definition.tallies {
        if let Some(length) = tally.period.filter(|length| lengths.insert(*length)) {
            let selector = format!("tallies.{}.period.label", tally.name);
            columns.push(PanelColumn::new(
                &selector,
                &format!("Shown {}", length.as_str()),
                "string",
            ));
        }
    }

    let mut panel = build_panel(
        &format!("/contests/{}/standings?top=1", definition.name),
        "",
        &columns,
    );
    panel["id"] = json!(1);
    panel["type"] = json!("stat");
    panel["title"] = json!(definition.title);
    panel["gridPos"] = json!({ "x": 0, "y": 0, "w": GRID_WIDTH, "h": SUMMARY_HEIGHT });
    panel["options"] = json!({
        // By default, the panel shows only numbers.
        "reduceOptions": { "calcs": ["lastNotNull"], "fields": "/.*/" },
        "textMode": "value_and_name",
        "colorMode": "none",
    });
    panel
}

/// Returns a bar chart if the longest bar is the winner's, and has one label. Otherwise returns a table with places.
fn build_tally_panel(definition: &Definition, tally: &Tally) -> Value {
    let has_columns =
        !tally.then.is_empty() || tally.is_combined() || tally.method == Method::Runoff;
    let is_plain = !has_columns
        && !tally.first_wins_ties
        && tally.min_ballots.is_none()
        && !has_times(definition, tally);
    let is_chart = tally.by.len() == 1 && is_plain && tally.order.is_descending();
    let mut columns = Vec::new();
    if !is_chart {
        // The ballots without any key have the rank 0.
        let mappings = json!({ "0": { "text": NO_VALUE } });
        columns.push(PanelColumn {
            mappings: Some(mappings),
            ..PanelColumn::new("rank", "Place", "number")
        });
    }
    for (part, field) in tally.by.iter().enumerate() {
        let column = PanelColumn::new(
            &format!("key.{part}"),
            &definition.fields[*field].caption(),
            "string",
        );
        columns.push(PanelColumn {
            mappings: if is_chart {
                map_colors(definition, *field)
            } else {
                None
            },
            ..column
        });
    }
    columns.push(build_value_column(
        definition,
        tally,
        "",
        &definition.caption_values(tally),
    ));
    for (position, later) in definition.list_tie_breakers(tally).enumerate() {
        columns.push(build_value_column(
            definition,
            later,
            &format!("then.{position}."),
            &later.caption(),
        ));
    }
    for (position, part) in tally.parts().iter().enumerate() {
        columns.push(build_value_column(
            definition,
            tally,
            &format!("parts.{position}."),
            &part.caption(),
        ));
    }
    if tally.method == Method::Runoff {
        columns.push(PanelColumn::new("rounds.0", "First choices", "number"));
        columns.push(PanelColumn::new("rounds.#", "Last round", "number"));
    }

    let url = format!(
        "/contests/{}/standings?tally={}&top={MAX_PANEL_ROWS}",
        definition.name, tally.name
    );
    // The plugin tries GJSON before JSONata, so only GJSON is safe.
    let rows = if is_chart {
        format!("tallies.{}.rows", tally.name)
    } else {
        format!("tallies.{}.[rows,without_value].@flatten", tally.name)
    };
    let mut panel = build_panel(&url, &rows, &columns);
    let explanation = definition.explain_tally(tally);
    let title = if explanation.is_empty() {
        tally.caption()
    } else {
        format!("{} · {explanation}", tally.caption())
    };
    panel["title"] = json!(title);
    panel["type"] = json!(if is_chart { "barchart" } else { "table" });
    if is_chart {
        panel["options"] = json!({ "orientation": "horizontal", "showValue": "always", "legend": { "showLegend": false } });
        if columns[0].mappings.is_some() {
            panel["options"]["colorByField"] = json!(name_column(0));
        }
    }
    panel
}

/// Returns the colors that the listed values of a field have on Marea's own pages.
fn map_colors(definition: &Definition, field: usize) -> Option<Value> {
    let values = definition.fields[field].field_type.values();
    if values.is_empty() {
        return None;
    }

    let colors = values.iter().map(|value| {
        let color = format_color(definition.choose_color(field, value));
        (value.clone(), json!({ "color": color }))
    });
    Some(Value::Object(colors.collect()))
}

fn has_times(definition: &Definition, tally: &Tally) -> bool {
    if let Some(Ok((_, part))) = definition.find_parts(tally, |_| None).first() {
        return tally.parts()[0].yields == PartYield::Value
            && has_times(definition, &definition.tallies[*part]);
    }
    tally
        .measure
        .field()
        .is_some_and(|field| definition.fields[field].is_duration)
}

/// `prefix` begins the path of the value in a row.
fn build_value_column(
    definition: &Definition,
    tally: &Tally,
    prefix: &str,
    heading: &str,
) -> PanelColumn {
    if has_times(definition, tally) {
        return PanelColumn::new(&format!("{prefix}text"), heading, "string");
    }

    let more_decimals = if matches!(tally.measure, Measure::Average(_)) {
        AVERAGE_DECIMALS
    } else {
        0
    };
    let decimals = tally
        .measure
        .field()
        .map_or(0, |field| definition.fields[field].decimals)
        + more_decimals;
    PanelColumn {
        decimals: (!tally.is_combined()).then_some(decimals),
        ..PanelColumn::new(&format!("{prefix}value"), heading, "number")
    }
}

/// The plugin sorts columns by name and merges those with equal names. A panel has at most 16.
fn name_column(index: usize) -> String {
    format!("column {index:x}")
}

/// Returns the query of a panel, and the headings of its columns.
fn build_panel(url: &str, root_selector: &str, columns: &[PanelColumn]) -> Value {
    let mut selectors = Vec::new();
    let mut overrides = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        let name = name_column(index);
        selectors
            .push(json!({ "selector": column.selector, "text": name, "type": column.value_type }));

        let mut properties = vec![json!({ "id": "displayName", "value": column.heading })];
        properties.extend(
            (column.decimals != Some(0))
                .then(|| json!({ "id": "decimals", "value": column.decimals })),
        );
        let mappings = column
            .mappings
            .as_ref()
            .map(|options| json!([{ "type": "value", "options": options }]));
        properties.extend(mappings.map(|mappings| json!({ "id": "mappings", "value": mappings })));

        overrides.push(
            json!({ "matcher": { "id": "byName", "options": name }, "properties": properties }),
        );
    }

    let datasource = json!({ "type": "yesoreyeram-infinity-datasource", "uid": "marea" });
    json!({
        "datasource": datasource,
        "fieldConfig": { "defaults": { "unit": "none", "decimals": 0, "noValue": NO_VALUE }, "overrides": overrides },
        "targets": [{
            "refId": "A",
            "datasource": datasource,
            "type": "json",
            "source": "url",
            // Other parsers run in the browser, so they do not work in shared dashboards.
            "parser": "backend",
            "format": "table",
            "url": url,
            "url_options": { "method": "GET" },
            "root_selector": root_selector,
            "columns": selectors,
        }],
    })
}
