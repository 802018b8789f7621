//! Strikes ballots or a judge's scores, and restores them.

use axum::{
    Form,
    extract::{Path, Query},
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, Error, LogPage};
use contests::{
    Definition,
    strike::{StrikeCommand, has_shown_result},
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

use crate::{
    account::Permission,
    error::PageError,
    page::organize::{self, manage_path},
    session::PageReader,
};

/// Query of a form that strikes.
#[derive(Debug, Deserialize)]
pub struct Confirmation {
    /// True to strike even if people have seen the result.
    #[serde(default)]
    is_confirmed: bool,
}

pub async fn show_form(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<StrikeCommand>,
) -> Result<Response, PageError> {
    reader.require(Permission::Contests)?;

    let (contest, definition) = reader.client.contest_defined(&name).await?;
    let gate = contest.gate();
    let is_shown = has_shown_result(&definition, &gate, contest.state);

    if !asked.concerns_judge(&definition) {
        let state = reader.client.find_strike_state(&name, &asked).await?;
        let ballots = find_ballots(&reader.client, &definition, &asked).await?;
        let command = StrikeCommand {
            round: Some(gate.round),
            ..asked
        };
        return Ok(organize::confirm_ballots(
            &definition,
            &command,
            Some(state),
            ballots.as_ref(),
            is_shown,
            reader.signed_in(),
        )
        .into_response());
    }

    let jury = reader.client.jury(&name).await?;
    Ok(
        match jury
            .judges
            .iter()
            .find(|judge| Some(&judge.voter) == asked.voter.as_ref())
        {
            Some(judge) => organize::confirm_strike(
                &definition,
                judge,
                gate.round,
                is_shown,
                reader.signed_in(),
            )
            .into_response(),
            // The judge was struck meanwhile, or the votes were cleared.
            None => Redirect::to(&manage_path(&name)).into_response(),
        },
    )
}

/// Returns the newest ballots that a command concerns. `None` if that would show how somebody has voted in secret.
async fn find_ballots(
    client: &Client,
    definition: &Definition,
    command: &StrikeCommand,
) -> Result<Option<LogPage>, Error> {
    if definition.is_secret() || definition.is_hidden("voter") && command.voter.is_some() {
        return Ok(None);
    }

    let filter = match (&command.ballot, &command.voter) {
        (Some(id), _) => ("id", id.as_str()),
        (None, Some(voter)) => ("voter", voter.as_str()),
        (None, None) => return Ok(None),
    };
    let found = client
        .ballots(&definition.name, &[filter, ("limit", "20")])
        .await?;
    Ok(Some(found))
}

/// Leads to a page with the new state of the ballots.
pub async fn apply_strike(
    reader: PageReader,
    Path(name): Path<String>,
    Query(Confirmation { is_confirmed }): Query<Confirmation>,
    Form(command): Form<StrikeCommand>,
) -> Result<Response, PageError> {
    let (contest, definition) = reader.client.contest_defined(&name).await?;
    let state = if command.concerns_judge(&definition) {
        None
    } else {
        Some(reader.client.find_strike_state(&name, &command).await?)
    };

    if !is_confirmed && has_shown_result(&definition, &contest.gate(), contest.state) {
        return Ok(organize::confirm_ballots(
            &definition,
            &command,
            state,
            find_ballots(&reader.client, &definition, &command)
                .await?
                .as_ref(),
            true,
            reader.signed_in(),
        )
        .into_response());
    }

    let Some(state) = state else {
        reader.client.strike_judge(&name, &command).await?;
        return Ok(Redirect::to(&manage_path(&name)).into_response());
    };

    reader.client.strike_ballots(&name, &command, state).await?;
    let (key, value) = command
        .ballot
        .map_or(("voter", command.voter.unwrap_or_default()), |id| {
            ("ballot", id)
        });
    let next = format!(
        "{}/strike?{key}={}",
        manage_path(&name),
        utf8_percent_encode(&value, NON_ALPHANUMERIC)
    );
    Ok(Redirect::to(&next).into_response())
}
