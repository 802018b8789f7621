//! Removes, restores and renames texts that people have typed.

use axum::{
    Form,
    extract::{Path, Query},
    http::StatusCode,
    response::{IntoResponse as _, Redirect, Response},
};
use client::Client;
use contests::{Definition, Standings, definition::Tally};
use maud::Html;
use serde::Deserialize;
use task_model::Problem;

use crate::{
    account::Permission,
    error::PageError,
    page::organize::{self, manage_path},
    session::PageReader,
};

/// Query of the page and of its forms.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct TextsQuery {
    search: String,
    /// `manage` to return to the page that manages the contest.
    to: String,
}

/// A change of one text. The pressed button sends `remove`, `rename` or `restore`.
#[derive(Debug, Deserialize)]
pub struct TextForm {
    field: String,
    remove: Option<String>,
    rename: Option<String>,
    /// New name for `rename`.
    #[serde(default)]
    name: String,
    /// Number of removed texts that the page showed.
    restore: Option<usize>,
}

impl TextForm {
    fn apply(&self, current: &Definition) -> Result<Definition, Vec<Problem>> {
        let removed = current
            .field_position(&self.field)
            .map(|position| current.fields[position].removed.len());
        match (&self.remove, &self.rename) {
            (Some(text), _) => current.remove_choice(&self.field, text),
            (_, Some(text)) => current.rename_text(&self.field, text, &self.name),
            _ if self.restore == removed => current.restore_text(&self.field, None),
            _ => Ok(current.clone()),
        }
    }
}

pub async fn show_page(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<TextsQuery>,
) -> Result<Html, PageError> {
    reader.require(Permission::Contests)?;
    render_page(&reader, &name, &asked.search, &[]).await
}

async fn render_page(
    reader: &PageReader,
    name: &str,
    search: &str,
    problems: &[Problem],
) -> Result<Html, PageError> {
    let ((_, definition), mut standings) = tokio::try_join!(
        reader.client.contest_defined(name),
        reader.client.standings(name, &[])
    )?;
    if !search.trim().is_empty() {
        add_later_matches(&reader.client, &definition, &mut standings, search).await?;
    }

    Ok(organize::render_texts_page(
        &definition,
        &standings,
        search,
        problems,
        reader.signed_in(),
    ))
}

/// Adds the matching rows beyond the first answer of the server.
async fn add_later_matches(
    client: &Client,
    definition: &Definition,
    standings: &mut Standings,
    search: &str,
) -> Result<(), client::Error> {
    let wanted = search.trim().to_lowercase();
    for Tally { name, by, .. } in &definition.tallies {
        if !by.iter().any(|&at| definition.fields[at].is_typed()) {
            continue;
        }
        let mut matches = Vec::new();
        let mut later = client.read_later_rows(standings, name).await?;
        while let Some(page) = later {
            let rows = page.tallies.values().flat_map(|ranking| &ranking.rows);
            let found = rows.filter(|row| row.key.concat().to_lowercase().contains(&wanted));
            matches.extend(found.cloned());
            later = client.read_later_rows(&page, name).await?;
        }

        if let Some(ranking) = standings.tallies.get_mut(name) {
            ranking.rows.extend(matches);
        }
    }
    Ok(())
}

pub async fn change_text(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<TextsQuery>,
    Form(form): Form<TextForm>,
) -> Result<Response, PageError> {
    if let Err(problems) = Box::pin(
        reader
            .client
            .edit_contest(&name, |current| form.apply(current)),
    )
    .await?
    {
        let problems: Vec<_> = problems.into_iter().map(|problem| problem.at("")).collect();
        return Ok((
            StatusCode::UNPROCESSABLE_ENTITY,
            render_page(&reader, &name, "", &problems).await?,
        )
            .into_response());
    }

    Ok(
        Redirect::to(&(manage_path(&name) + if asked.to == "manage" { "" } else { "/texts" }))
            .into_response(),
    )
}
