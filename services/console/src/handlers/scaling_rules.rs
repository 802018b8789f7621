//! Scaling rules: the list, and one rule with its charts, its decisions, and forms to pause it.

use std::time::Duration;

use axum::{
    Form,
    extract::{Path, Query, State},
    http::{HeaderMap, HeaderValue},
    response::Redirect,
};
use jiff::Timestamp;
use maud::Html;
use serde::Deserialize;

use super::TableQuery;
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, Period, RuleDetails},
    session::PageReader,
};

/// Returns headers that let the script ask again after two seconds.
fn live_headers() -> HeaderMap {
    HeaderMap::from_iter([(super::PAUSE_HEADER, HeaderValue::from_static("2000"))])
}

pub async fn show_list(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Query(asked): Query<TableQuery>,
) -> Result<Html, PageError> {
    Ok(page::rules(
        &reader.client.scaling_rules().await?,
        asked.page,
        Timestamp::now(),
        service.is_simulated,
        reader.signed_in(),
    ))
}

/// Returns the live part of the list as a response to the script.
pub async fn show_list_changes(
    reader: PageReader,
    Query(asked): Query<TableQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    Ok((
        live_headers(),
        page::rules_live(
            &reader.client.scaling_rules().await?,
            asked.page,
            Timestamp::now(),
        ),
    ))
}

/// Query of a rule's page.
#[derive(Debug, Deserialize)]
pub struct RuleQuery {
    #[serde(default)]
    since: Period,
    /// Number of the page of decisions, from 0.
    #[serde(default)]
    page: usize,
}

async fn read_rule(
    reader: &PageReader,
    name: &str,
    RuleQuery {
        since: period,
        page,
    }: RuleQuery,
) -> Result<RuleDetails, PageError> {
    let client = &reader.client;
    let since = period.as_str();
    let (rule, decisions, series) = tokio::try_join!(
        client.scaling_rule(name),
        client.scaling_decisions(name, since),
        client.scaling_measurements(name, since)
    )?;

    Ok(RuleDetails {
        rule,
        decisions,
        series,
        period,
        page,
        now: Timestamp::now(),
    })
}

pub async fn show_rule(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<RuleQuery>,
) -> Result<Html, PageError> {
    Ok(page::rule(
        &read_rule(&reader, &name, asked).await?,
        service.is_simulated,
        reader.signed_in(),
    ))
}

/// Returns the live part of a rule's page as a response to the script.
pub async fn show_rule_changes(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<RuleQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    Ok((
        live_headers(),
        page::rule_live(&read_rule(&reader, &name, asked).await?),
    ))
}

/// Fields of the form that pauses a rule.
#[derive(Debug, Deserialize)]
pub struct PauseForm {
    /// Length of the pause; 0 lasts until somebody resumes the rule.
    hours: u32,
    #[serde(default)]
    down_only: bool,
}

pub async fn pause_rule(
    reader: PageReader,
    Path(name): Path<String>,
    Form(asked): Form<PauseForm>,
) -> Result<Redirect, PageError> {
    let length = Duration::from_secs(3_600 * u64::from(asked.hours));
    let until = Some(length)
        .filter(|length| !length.is_zero())
        .and_then(|length| Timestamp::now().checked_add(length).ok());
    let rule = reader
        .client
        .pause_scaling(&name, until, asked.down_only)
        .await?;
    Ok(Redirect::to(&page::rule_path(&rule.name)))
}

pub async fn resume_rule(
    reader: PageReader,
    Path(name): Path<String>,
) -> Result<Redirect, PageError> {
    let rule = reader.client.resume_scaling(&name).await?;
    Ok(Redirect::to(&page::rule_path(&rule.name)))
}
