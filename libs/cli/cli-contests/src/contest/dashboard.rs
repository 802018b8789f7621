//! `contest dashboard`: prints a Grafana dashboard with the standings of one contest. It has no variables, because
//! Grafana cannot share dashboards that have them. `.ci/dashboards` runs its queries.

use cli_base::{CommandResult, ui::Ui};
use client::Client;
use contests::{
    Definition,
    definition::{Measure, Tally},
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::check_answer;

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
/// Number of decimals that an average has in the standings, beyond those of its field.
const AVERAGE_DECIMALS: u8 = 2;

/// Column of a panel.
struct PanelColumn {
    /// GJSON path of the value in a row.
    selector: String,
    /// Name that viewers see.
    heading: String,
    /// `string` or `number`.
    value_type: &'static str,
    /// Number of decimals to show.
    decimals: u8,
}

impl PanelColumn {
    fn new(selector: &str, heading: &str, value_type: &'static str) -> Self {
        Self { selector: selector.to_owned(), heading: heading.to_owned(), value_type, decimals: 0 }
    }
}

pub async fn run(client: &Client, name: &str, ui: &mut Ui) -> CommandResult {
    let (_, definition) = check_answer(client, name, client.contest_defined(name).await).await?;
    let dashboard = build_dashboard(&definition);
    let uid = build_uid(&definition.name);
    Ok(ui.print_result(&dashboard, uid, format_args!("{dashboard:#}"))?)
}

/// Returns a dashboard with the contest's state at the top, then its board, and then its other tallies in pairs.
fn build_dashboard(definition: &Definition) -> Value {
    let mut tallies: Vec<(usize, &Tally)> = definition.tallies.iter().enumerate().collect();
    tallies.sort_by_key(|(position, _)| *position != definition.board);
    let mut panels = vec![build_summary_panel(definition)];
    for (index, (position, tally)) in tallies.into_iter().enumerate() {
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
    format!("marea-contest-{}", hex::encode(Sha256::digest(contest))).chars().take(MAX_UID_LENGTH).collect()
}

/// Returns the position of a tally's panel. The first one has the whole width.
fn place_tally(index: usize) -> Value {
    let width = if index == 0 { GRID_WIDTH } else { GRID_WIDTH / 2 };
    let left = index.saturating_sub(1) % 2 * width;
    json!({ "x": left, "y": SUMMARY_HEIGHT + index.div_ceil(2) * TALLY_HEIGHT, "w": width, "h": TALLY_HEIGHT })
}

fn build_summary_panel(definition: &Definition) -> Value {
    let columns = [
        PanelColumn::new("totals.counted", &format!("counted {}", definition.kind), "number"),
        PanelColumn::new("state", "state", "string"),
        PanelColumn::new("final", "final", "string"),
    ];
    let mut panel = build_panel(&format!("/contests/{}/standings?top=1", definition.name), "", &columns);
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

/// Returns a bar chart if the tally's key is one field. Otherwise returns a table, because a bar has only one label.
fn build_tally_panel(definition: &Definition, tally: &Tally) -> Value {
    let is_chart = tally.by.len() == 1;
    let mut columns = if is_chart { vec![] } else { vec![PanelColumn::new("rank", "place", "number")] };
    for (part, field) in tally.by.iter().enumerate() {
        columns.push(PanelColumn::new(&format!("key.{part}"), find_field_title(definition, *field), "string"));
    }
    columns.push(build_value_column(definition, tally));
    let url = format!("/contests/{}/standings?tally={}&top={MAX_PANEL_ROWS}", definition.name, tally.name);
    // The plugin tries GJSON before JSONata, so only a plain path is safe.
    let mut panel = build_panel(&url, &format!("tallies.{}.rows", tally.name), &columns);
    panel["title"] = json!(tally.title.as_ref().unwrap_or(&tally.name));
    panel["type"] = json!(if is_chart { "barchart" } else { "table" });
    if is_chart {
        panel["options"] =
            json!({ "orientation": "horizontal", "showValue": "always", "legend": { "showLegend": false } });
    }
    panel
}

fn build_value_column(definition: &Definition, tally: &Tally) -> PanelColumn {
    let title = |field| find_field_title(definition, field);
    let (heading, more_decimals) = match tally.measure {
        Measure::Count => (definition.kind.to_string(), 0),
        Measure::Sum(field) => (format!("sum of {}", title(field)), 0),
        Measure::Average(field) => (format!("average of {}", title(field)), AVERAGE_DECIMALS),
        Measure::Best(field) => (format!("best of {}", title(field)), 0),
    };
    let order = if tally.order.is_descending() { "" } else { " (lowest wins)" };
    let field = tally.measure.field().and_then(|field| definition.fields.get(field));
    let decimals = field.map_or(0, |field| field.decimals) + more_decimals;
    PanelColumn { decimals, ..PanelColumn::new("value", &format!("{heading}{order}"), "number") }
}

fn find_field_title(definition: &Definition, position: usize) -> &str {
    definition.fields.get(position).map_or("", |field| field.title.as_deref().unwrap_or(&field.name))
}

/// Returns the query of a panel, and the headings of its columns.
fn build_panel(url: &str, root_selector: &str, columns: &[PanelColumn]) -> Value {
    let (mut selectors, mut overrides) = (Vec::new(), Vec::new());
    for (index, column) in columns.iter().enumerate() {
        // The plugin sorts columns by name and merges those with equal names. A panel has fewer than ten.
        let name = format!("column {index}");
        selectors.push(json!({ "selector": column.selector, "text": name, "type": column.value_type }));
        let mut properties = vec![json!({ "id": "displayName", "value": column.heading })];
        properties.extend((column.decimals > 0).then(|| json!({ "id": "decimals", "value": column.decimals })));
        overrides.push(json!({ "matcher": { "id": "byName", "options": name }, "properties": properties }));
    }
    let datasource = json!({ "type": "yesoreyeram-infinity-datasource", "uid": "marea" });
    json!({
        "datasource": datasource,
        "fieldConfig": { "defaults": { "unit": "none", "decimals": 0 }, "overrides": overrides },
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
