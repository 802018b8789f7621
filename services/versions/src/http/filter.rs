//! Query parameters that select a part of the board. Unknown ones are refused.

use std::{borrow::Cow, sync::Arc, time::Duration};

use bootstrap::HttpError;
use serde::Deserialize;
use utoipa::IntoParams;
use version_board::{Name, ServiceRow, VersionBoard, VersionCell};

#[cfg(test)]
mod tests;

/// Longest wait for a change. Below the time after which silent connections are closed.
const MAX_WAIT: Duration = Duration::from_secs(60);
/// Longest text to search for, in characters.
const MAX_SEARCH_LENGTH: usize = 200;

/// Query parameters of `GET /versions`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct BoardQuery {
    /// Return only these environments, for example `pre,pro`, and services that have a cell there.
    #[param(value_type = Option<String>, nullable = false)]
    environment: Option<String>,
    /// Return only services with this text in any field. Ignores case.
    #[param(value_type = Option<String>, nullable = false, max_length = 200)]
    search: Option<String>,
    /// Return only services that need attention: a deployment failed, or a service does not run the deployed version.
    #[param(value_type = Option<bool>, nullable = false)]
    problems: bool,
    /// Return only services that do not run the version that a pipeline reported, even if the cluster still has time to
    /// follow the report.
    #[param(value_type = Option<bool>, nullable = false)]
    drift: bool,
    /// `csv` for a table with one line per cell, or `json`. By default, the header `Accept` decides.
    #[param(value_type = Option<String>, nullable = false, pattern = "^(csv|json)$")]
    format: Option<String>,
    /// Time to wait until the board differs from `If-None-Match`, at most `60s`.
    #[param(value_type = Option<String>, nullable = false)]
    wait: Option<String>,
}

/// Checked selection of a part of the board.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BoardFilter {
    /// Environments. All if empty.
    environments: Vec<Name>,
    /// Text in lower case. Empty for all services.
    search: String,
    problems: bool,
    drift: bool,
}

/// Parses the query parameter `environment`.
pub fn parse_environment(text: &str) -> Result<Name, HttpError> {
    text.parse::<Name>()
        .map_err(|error| HttpError::invalid_parameter("environment", error.to_string()))
}

impl BoardQuery {
    /// Returns the selection.
    pub fn filter(&self) -> Result<BoardFilter, HttpError> {
        let names = self
            .environment
            .as_deref()
            .unwrap_or_default()
            .split(',')
            .filter(|name| !name.trim().is_empty());
        let names = names.map(parse_environment);

        let search = self.search.as_deref().unwrap_or_default().trim();
        if search.chars().count() > MAX_SEARCH_LENGTH {
            return Err(HttpError::invalid_parameter(
                "search",
                format!("expected up to {MAX_SEARCH_LENGTH} characters"),
            ));
        }

        let environments = names.collect::<Result<_, _>>()?;
        let search = search.to_lowercase();
        Ok(BoardFilter {
            environments,
            search,
            problems: self.problems,
            drift: self.drift,
        })
    }

    /// Returns true if the parameter `format` asks for CSV, and false if it asks for JSON. `None` without the
    /// parameter: then the header `Accept` decides.
    pub fn wants_csv(&self) -> Result<Option<bool>, HttpError> {
        match self.format.as_deref() {
            None => Ok(None),
            Some("csv") => Ok(Some(true)),
            Some("json") => Ok(Some(false)),
            Some(_) => Err(HttpError::invalid_parameter(
                "format",
                "expected csv or json",
            )),
        }
    }

    /// Returns the time to wait for a change.
    pub fn wait(&self) -> Result<Option<Duration>, HttpError> {
        let Some(text) = &self.wait else {
            return Ok(None);
        };
        let wait = document::duration::parse(text).filter(|wait| *wait <= MAX_WAIT);
        wait.map(Some).ok_or_else(|| {
            HttpError::invalid_parameter("wait", "expected a time up to 60s, for example 20s")
        })
    }
}

impl BoardFilter {
    /// Returns the selected part of a board.
    pub fn apply(&self, board: &Arc<VersionBoard>) -> Arc<VersionBoard> {
        if *self == Self::default() {
            return board.clone();
        }

        let is_selected =
            |name: &Name| self.environments.is_empty() || self.environments.contains(name);
        let rows = board.services.iter().filter_map(|row| {
            let cells = row.cells.iter().filter(|(name, _)| is_selected(name));
            let row = ServiceRow {
                name: row.name.clone(),
                cells: cells.map(|(k, v)| (k.clone(), v.clone())).collect(),
            };
            self.matches(&row).then_some(row)
        });

        let environments = board
            .environments
            .iter()
            .filter(|column| is_selected(&column.name))
            .cloned()
            .collect();
        Arc::new(VersionBoard {
            environments,
            services: rows.collect(),
        })
    }

    fn matches(&self, row: &ServiceRow) -> bool {
        let has = |fits: fn(&VersionCell) -> bool| row.cells.values().any(fits);
        !row.cells.is_empty()
            && (!self.problems || has(|cell| cell.state.is_problem()))
            && (!self.drift || has(|cell| cell.wanted.is_some()))
            && (self.search.is_empty() || self.matches_search(row))
    }

    fn matches_search(&self, row: &ServiceRow) -> bool {
        contains(row.name.as_str(), &self.search)
            || row.cells.iter().any(|(name, cell)| {
                contains(name.as_str(), &self.search)
                    || texts(cell).any(|text| contains(&text, &self.search))
            })
    }
}

/// Returns the texts of a cell that people see.
fn texts(cell: &VersionCell) -> impl Iterator<Item = Cow<'_, str>> {
    // The web page shows the same words for a missing person.
    let person = cell.by.as_deref().unwrap_or("person unknown");
    let required = [
        cell.explain(),
        cell.state.as_str().into(),
        cell.version.as_str().into(),
        person.into(),
    ];

    let optional = [&cell.wanted, &cell.commit, &cell.image, &cell.link];
    let known = required.into_iter().chain(
        optional
            .into_iter()
            .flatten()
            .map(|text| text.as_str().into()),
    );

    // People type a time with a space, programs with a `T`.
    let times = cell
        .at
        .into_iter()
        .flat_map(|at| [at.to_string(), at.strftime("%Y-%m-%d %H:%M").to_string()]);
    known.chain(
        times
            .chain(cell.behind.as_ref().map(ToString::to_string))
            .map(Cow::Owned),
    )
}

fn contains(text: &str, part: &str) -> bool {
    text.to_lowercase().contains(part)
}
