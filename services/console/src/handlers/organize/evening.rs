//! Clears, copies and reveals a contest.

use axum::{
    Form,
    extract::{Path, Query},
    response::Redirect,
};
use client::{Client, ContestSource, PutContestOptions};
use contests::{Definition, api::RoundCommand};
use maud::Html;
use serde::Deserialize;

use super::{create::NAME_TAKEN, manage::wait_for_gate, short_name::list_copy_names};
use crate::{
    account::Permission,
    error::PageError,
    page::organize::{self, manage_path},
    session::PageReader,
};

/// A step of a reveal.
#[derive(Debug, Deserialize)]
pub struct RevealForm {
    place: u64,
}

pub async fn show_clear_form(
    reader: PageReader,
    Path(name): Path<String>,
) -> Result<Html, PageError> {
    reader.require(Permission::Contests)?;
    let (contest, standings) = tokio::join!(
        reader.client.contest(&name),
        reader.client.standings(&name, &[("top", "1")])
    );
    let counted = standings.ok().map(|standings| standings.totals.counted);
    Ok(organize::confirm_clear(
        &contest?,
        counted,
        reader.signed_in(),
    ))
}

/// The form names the new round, so a double click clears once.
pub async fn clear_votes(
    reader: PageReader,
    Path(name): Path<String>,
    Form(RoundCommand { round }): Form<RoundCommand>,
) -> Result<Redirect, PageError> {
    reader.client.start_round(&name, round).await?;
    Ok(Redirect::to(&manage_path(&name)))
}

pub async fn reveal_place(
    reader: PageReader,
    Path(name): Path<String>,
    Form(RevealForm { place }): Form<RevealForm>,
) -> Result<Redirect, PageError> {
    let reveal = reader.client.reveal(&name, place).await?;
    wait_for_gate(&reader.client, &name, move |gate| {
        gate.revealed_from == reveal.shown_from
    })
    .await;
    Ok(Redirect::to(&manage_path(&name)))
}

/// Query of the form that copies a contest.
#[derive(Debug, Deserialize)]
pub struct CopyQuery {
    /// Name that was free when the form was shown. A second click finds the copy of the first there.
    name: Option<String>,
}

/// Returns the first name for a copy of a contest that the reader does not see in use.
pub(super) async fn suggest_copy_name(client: &Client, original: &str) -> Option<String> {
    let known = client.contests().await.ok()?;
    let mut names = list_copy_names(original).into_iter();
    names.find(|name| known.iter().all(|contest| contest.name != *name))
}

/// Returns true if the reader manages a contest with exactly this definition.
pub(super) async fn is_stored(client: &Client, wanted: &Definition) -> bool {
    let stored = client.contest_defined(&wanted.name).await;
    stored.is_ok_and(|(contest, stored)| {
        contest.is_manageable()
            && contest.owner().is_some()
            && stored.revision() == wanted.revision()
    })
}

/// Stores a copy under the first free name, and leads to it.
pub async fn copy_contest(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<CopyQuery>,
) -> Result<Redirect, PageError> {
    let (_, original) = reader.client.contest_defined(&name).await?;
    let options = PutContestOptions {
        must_be_new: true,
        ..PutContestOptions::default()
    };
    let mut names = list_copy_names(&original.name);
    let is_from_form = asked.name.is_some();
    if let Some(first) = asked.name {
        // The names before it belong to earlier copies. The last name is random.
        let position = names.iter().position(|name| *name == first);
        names.splice(..=position.unwrap_or(names.len() - 1), [first]);
    }

    let mut names = names.into_iter().peekable();
    loop {
        let name = names.next().expect("the loop ends at the last name");
        // The longest title has no room for the remark.
        let copy = original
            .copy(&name, &format!("{} (copy)", original.title))
            .or_else(|_| original.copy(&name, &original.title));
        let copy = copy.map_err(|_| client::Error::Name { name: name.clone() })?;
        match reader
            .client
            .put_contest(&name, ContestSource::File(copy.canonical_json()), options)
            .await
        {
            Err(error)
                if error.has_code(NAME_TAKEN)
                    && is_from_form
                    && is_stored(&reader.client, &copy).await =>
            {
                return Ok(Redirect::to(&manage_path(&name)));
            }
            Err(error) if error.has_code(NAME_TAKEN) && names.peek().is_some() => {}
            stored => return Ok(Redirect::to(&manage_path(&stored?.contest))),
        }
    }
}
