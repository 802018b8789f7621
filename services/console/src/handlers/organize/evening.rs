//! Clears, copies and reveals a contest.

use axum::{Form, extract::Path, response::Redirect};
use client::{ContestSource, PutContestOptions};
use contests::api::RoundCommand;
use maud::Html;
use serde::Deserialize;

use super::{create::NAME_TAKEN, manage::wait_for_gate, short_name::list_copy_names};
use crate::{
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

/// Stores a copy under the first free name, and leads to it.
pub async fn copy_contest(
    reader: PageReader,
    Path(name): Path<String>,
) -> Result<Redirect, PageError> {
    let (_, original) = reader.client.contest_defined(&name).await?;
    let options = PutContestOptions {
        must_be_new: true,
        ..PutContestOptions::default()
    };
    let mut names = list_copy_names(&original.name).into_iter().peekable();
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
            Err(error) if error.has_code(NAME_TAKEN) && names.peek().is_some() => {}
            stored => return Ok(Redirect::to(&manage_path(&stored?.contest))),
        }
    }
}
