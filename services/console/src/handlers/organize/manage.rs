//! The page that manages one contest, and its commands: open, close and withdraw.

use std::time::Duration;

use axum::{
    Form,
    extract::Path,
    http::{HeaderMap, HeaderValue, StatusCode, Uri},
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, Error};
use contests::{Gate, Round};
use jiff::{SignedDuration, Timestamp};
use maud::Html;
use serde::Deserialize;
use task_model::Problem;

use super::{copy::suggest_copy_name, parse_number};
use crate::{
    error::PageError,
    handlers::PAUSE_HEADER,
    page::organize::{self, MAX_MANAGED_TEXTS, MAX_MINUTES, ManagedContest},
    session::PageReader,
};

/// Longest wait until the API shows a command. Its replicas keep a contest's gate for a second.
const GATE_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause between requests during that wait.
const GATE_PAUSE: Duration = Duration::from_millis(100);

/// A command to open or close a contest.
#[derive(Debug, Deserialize)]
pub struct GateForm {
    open: bool,
    /// Minutes until the command takes effect; `None` is now.
    minutes: Option<String>,
    /// Round on the page, so that an outdated page does not open or close a later one.
    round: Option<Round>,
    /// True to close even if a jury lacks scores.
    #[serde(default)]
    is_confirmed: bool,
}

pub async fn show_page(
    reader: PageReader,
    Path(name): Path<String>,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response, PageError> {
    show_with_problems(&reader, &name, &headers, &uri, &[]).await
}

/// Shows the page, with the problems of one of its forms if there are any.
pub(super) async fn show_with_problems(
    reader: &PageReader,
    name: &str,
    headers: &HeaderMap,
    uri: &Uri,
    problems: &[Problem],
) -> Result<Response, PageError> {
    let (managed, copy_name) = tokio::join!(
        Box::pin(read_contest(&reader.client, name)),
        suggest_copy_name(&reader.client, name)
    );
    let managed = managed?;

    let base_url = audience::find_base_url(
        managed.contest.public_url().unwrap_or_default(),
        headers,
        uri,
    );
    let status = if problems.is_empty() {
        StatusCode::OK
    } else {
        StatusCode::UNPROCESSABLE_ENTITY
    };

    Ok((
        status,
        organize::render_manage_page(
            &managed,
            &base_url,
            copy_name.as_deref(),
            problems,
            reader.signed_in(),
        ),
    )
        .into_response())
}

/// Returns the live part of the page as a response to the script.
pub async fn show_changes(
    reader: PageReader,
    Path(name): Path<String>,
) -> Result<(HeaderMap, Html), PageError> {
    let managed = Box::pin(read_contest(&reader.client, &name)).await?;
    let headers = HeaderMap::from_iter([(PAUSE_HEADER, HeaderValue::from_static("2000"))]);
    Ok((headers, organize::manage_live(&managed)))
}

async fn read_contest(client: &Client, name: &str) -> Result<ManagedContest, Error> {
    let (contest, definition) = client.contest_defined(name).await?;
    let top = if organize::list_typed_fields(&definition).next().is_some() {
        // One more shows whether the list is cut.
        MAX_MANAGED_TEXTS + 1
    } else {
        1
    };

    // A contest can be closed even if its standings cannot be read.
    let standings = client
        .standings(name, &[("top", &top.to_string())])
        .await
        .ok();
    let jury = if definition.voters.is_jury {
        client.jury(name).await.ok()
    } else {
        None
    };

    Ok(ManagedContest {
        gate: contest.gate(),
        contest,
        definition,
        standings,
        jury,
        now: Timestamp::now(),
    })
}

pub async fn set_gate(
    reader: PageReader,
    Path(name): Path<String>,
    headers: HeaderMap,
    uri: Uri,
    Form(form): Form<GateForm>,
) -> Result<Response, PageError> {
    if let Some(round) = form.round
        && reader.client.contest(&name).await?.gate().round > round
    {
        let problems = [Problem::error(
            "outdated",
            "nothing was changed, because somebody has cleared the votes meanwhile",
        )];
        return show_with_problems(&reader, &name, &headers, &uri, &problems).await;
    }

    let at = match form
        .minutes
        .as_deref()
        .map(|minutes| parse_number(minutes, MAX_MINUTES))
        .transpose()
    {
        Ok(minutes) => {
            minutes.map(|minutes| Timestamp::now() + SignedDuration::from_mins(minutes.into()))
        }
        Err(message) => {
            let problems = [Problem::error("out_of_range", message).at("minutes")];
            return show_with_problems(&reader, &name, &headers, &uri, &problems).await;
        }
    };
    if !form.open && !form.is_confirmed {
        // Most contests have no jury, and any contest must close even if `tally` does not answer.
        let jury = tokio::time::timeout(GATE_TIMEOUT, reader.client.jury(&name))
            .await
            .ok()
            .and_then(Result::ok);
        if let Some(gaps) = jury
            .map(|jury| jury.describe_gaps())
            .filter(|gaps| !gaps.is_empty())
        {
            return Ok(organize::confirm_close(
                &name,
                &gaps,
                form.minutes.as_deref(),
                form.round,
                reader.signed_in(),
            )
            .into_response());
        }
    }
    change_gate(&reader.client, &name, form.open, at).await?;
    Ok(Redirect::to(&organize::manage_path(&name)).into_response())
}

/// Opens or closes a contest, and waits until the next page would show that.
pub(super) async fn change_gate(
    client: &Client,
    name: &str,
    open: bool,
    at: Option<Timestamp>,
) -> Result<(), Error> {
    let change = client.set_gate(name, open, at).await?;
    wait_for_gate(client, name, move |gate| {
        gate.steps.last() == change.gate.steps.last()
    })
    .await;
    Ok(())
}

pub async fn withdraw_contest(
    reader: PageReader,
    Path(name): Path<String>,
) -> Result<Redirect, PageError> {
    reader.client.withdraw_contest(&name).await?;
    wait_for_gate(&reader.client, &name, |gate| gate.withdrawn.is_some()).await;
    Ok(Redirect::to(&organize::manage_path(&name)))
}

/// Waits until the API shows a changed gate, for at most [`GATE_TIMEOUT`].
pub(super) async fn wait_for_gate(
    client: &Client,
    name: &str,
    is_changed: impl Fn(&Gate) -> bool + Send + Sync,
) {
    let wait = async {
        while client
            .contest(name)
            .await
            .is_ok_and(|contest| !is_changed(&contest.gate()))
        {
            tokio::time::sleep(GATE_PAUSE).await;
        }
    };

    if tokio::time::timeout(GATE_TIMEOUT, Box::pin(wait))
        .await
        .is_err()
    {
        tracing::debug!(contest = name, "changed gate not visible yet");
    }
}
