//! The whole ranking of one tally.

use axum::{
    extract::{Path, Query},
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, Error};
use contests::{Standings, standings::FoundRow};

use super::{TableQuery, contest::ContestQuery};
use crate::{
    error::PageError,
    page::{self, ContestLayout, ROWS_PER_PAGE},
    session::PageReader,
};

/// Number of rows before and after one that the reader has searched for.
const NEIGHBORS: usize = 5;

/// Shows a page of one tally, or the rows around the one with a key.
pub async fn show_page(
    reader: PageReader,
    Path((name, tally)): Path<(String, String)>,
    Query(asked): Query<TableQuery>,
    Query(view): Query<ContestQuery>,
    Query(pairs): Query<Vec<(String, String)>>,
) -> Result<Response, PageError> {
    let date = pairs
        .iter()
        .find(|(name, _)| name == "period")
        .map(|(_, date)| date.clone());
    let mut ranking = vec![("tally", tally.as_str())];
    ranking.extend(date.as_deref().map(|date| ("period", date)));

    let row = pairs
        .iter()
        .find(|(name, _)| name == "row")
        .and_then(|(_, number)| number.parse::<u32>().ok());
    let mut key: Vec<String> = pairs
        .into_iter()
        .filter(|(name, _)| name == "key")
        .map(|(_, value)| value.trim().to_owned())
        .collect();
    if key.iter().all(String::is_empty) {
        key.clear();
    }
    let ((_, definition), standings) = tokio::try_join!(
        reader.client.contest_defined(&name),
        read_rows(
            &reader.client,
            &name,
            &tally,
            &ranking,
            &key,
            row,
            asked.page
        )
    )?;
    let is_hidden = !standings.tallies.contains_key(&tally)
        || (standings.hidden
            && definition.may_await_reveal()
            && view.layout() != ContestLayout::Private);
    Ok(match definition.find_tally(&tally) {
        Some(rules) if !is_hidden => {
            // The API has checked it.
            let date = date.and_then(|date| date.parse().ok());
            page::tally(
                &definition,
                &standings,
                rules,
                &key,
                date,
                reader.signed_in(),
            )
            .into_response()
        }
        _ => Redirect::to(&format!("/standings/{}", standings.contest)).into_response(),
    })
}

/// Reads the rows around a key, or around the row with a number from 1. Without such a row, reads the page
/// with this number, or else the last one. `ranking` has the parameters that select the tally and its period.
async fn read_rows(
    client: &Client,
    name: &str,
    tally: &str,
    ranking: &[(&str, &str)],
    key: &[String],
    row: Option<u32>,
    mut number: usize,
) -> Result<Standings, Error> {
    if let Some(offset) = row.map(|row| row.saturating_sub(1) as usize) {
        let [first, top] =
            [offset.saturating_sub(NEIGHBORS), 2 * NEIGHBORS + 1].map(|number| number.to_string());
        let mut standings = client
            .standings(
                name,
                &[ranking, &[("offset", &first), ("top", &top)]].concat(),
            )
            .await?;

        if let Some(ranking) = standings.tallies.get_mut(tally)
            && let Some(found) = ranking.rows.get(offset.min(NEIGHBORS))
        {
            ranking.found = Some(FoundRow {
                offset,
                rank: found.place,
            });
            return Ok(standings);
        }
        number = usize::MAX;
    }

    if !key.is_empty() {
        let neighbors = NEIGHBORS.to_string();
        let mut query = [ranking, &[("neighbors", &neighbors)]].concat();
        query.extend(key.iter().map(|value| ("key", value.as_str())));
        match client.standings(name, &query).await {
            Err(error) if error.has_code("no-row") => {}
            found => return found,
        }
    }

    let top = ROWS_PER_PAGE.to_string();
    loop {
        let offset = number
            .saturating_mul(ROWS_PER_PAGE)
            .min(u32::MAX as usize)
            .to_string();
        let query = [ranking, &[("top", &top), ("offset", &offset)]].concat();
        let standings = client.standings(name, &query).await?;

        let last = standings
            .tallies
            .get(tally)
            .map_or(0, |ranking| ranking.total.saturating_sub(1) / ROWS_PER_PAGE);
        if number <= last {
            return Ok(standings);
        }
        number = last;
    }
}
