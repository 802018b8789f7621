//! Clears and reveals a contest.

use axum::{Form, extract::Path, response::Redirect};
use contests::api::RoundCommand;
use maud::Html;
use serde::Deserialize;

use super::manage::wait_for_gate;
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
