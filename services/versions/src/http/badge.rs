//! `GET /versions/{service}/badge.svg`: a small picture for web pages.

use axum::{
    extract::State,
    http::{HeaderMap, header},
    response::{IntoResponse, Response},
};
use bootstrap::{
    AccessError, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
        single_header,
    },
};
use serde::Deserialize;
use task_model::{TenantName, access::Scope};
use unicode_width::UnicodeWidthStr as _;
use utoipa::IntoParams;
use version_board::{CellState, Name, ServiceRow, VersionCell};

use super::filter::parse_environment;
use crate::Versions;

#[cfg(test)]
mod tests;

/// Average width of a character at 11 px, and the space around a text. Those of East Asia are twice as wide.
const CHARACTER_WIDTH: usize = 7;
const PADDING: usize = 12;
/// Longest shown text in characters.
const MAX_TEXT_LENGTH: usize = 40;

/// Query parameters of `GET /versions/{service}/badge.svg`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct BadgeQuery {
    /// Environment. By default, the last one that has the service.
    #[param(value_type = Option<String>, nullable = false)]
    environment: Option<String>,
    /// Tenant, for requests without a token. Its badges must be public.
    #[param(value_type = Option<String>, nullable = false)]
    tenant: Option<String>,
}

/// Get a badge
///
/// Returns a picture with the version of a service in an environment. Its color and a word show the state.
#[utoipa::path(
    get, path = "/versions/{service}/badge.svg", tag = "versions", operation_id = "version_badge",
    params(("service" = String, Path, description = "Name of the service."), BadgeQuery),
    responses(
        (status = 200, description = "The picture.", body = String, content_type = "image/svg+xml"),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn show_badge(
    State(versions): State<Versions>,
    Path(service): Path<Name>,
    Query(query): Query<BadgeQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let tenant = versions
        .find_badge_tenant(&headers, query.tenant.as_deref())
        .await?;
    let asked = query
        .environment
        .as_deref()
        .map(parse_environment)
        .transpose()?;

    versions.await_first_state().await?;
    let row = versions.find_row(&tenant, &service)?;

    let environment = asked.or_else(|| versions.find_last_environment(&row));
    let title = environment
        .iter()
        .fold(service.to_string(), |title, name| format!("{title} {name}"));
    let cell = environment.and_then(|name| row.cells.get(&name));

    let headers = [
        (header::CONTENT_TYPE, "image/svg+xml"),
        (header::CACHE_CONTROL, "no-cache"),
    ];
    Ok((headers, draw_badge(&title, cell)).into_response())
}

impl Versions {
    /// Returns the last environment of the settings that has the service, else any other one.
    fn find_last_environment(&self, row: &ServiceRow) -> Option<Name> {
        let configured = self.0.parts.iter().rev().map(|part| &part.name);
        configured
            .chain(row.cells.keys())
            .find(|name| row.cells.contains_key(*name))
            .cloned()
    }

    /// Returns the caller's tenant. Without a token, returns the named one if its badges are public.
    async fn find_badge_tenant(
        &self,
        headers: &HeaderMap,
        named: Option<&str>,
    ) -> Result<TenantName, HttpError> {
        let token = single_header(headers, header::AUTHORIZATION.as_str())?
            .map(|value| value.to_str().unwrap_or("not text"));

        match self.0.context.access.authenticate(token).await {
            Ok(caller) => {
                caller.require_scope(Scope::Read)?;
                Ok(caller.tenant.name.clone())
            }
            Err(AccessError::Missing) => {
                let public = self
                    .0
                    .public_badges
                    .iter()
                    .find(|tenant| Some(tenant.as_str()) == named);
                public.cloned().ok_or_else(|| AccessError::Missing.into())
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Draws a title and the state of a cell.
fn draw_badge(title: &str, cell: Option<&VersionCell>) -> String {
    let (color, word) = match cell.map(|cell| cell.state) {
        None => ("#555", ""),
        Some(CellState::Ready | CellState::Reported) => ("#1a7f37", ""),
        Some(CellState::Stopped) => ("#555", " stopped"),
        Some(CellState::RollingOut) => ("#0969da", " rolling out"),
        Some(CellState::Drifted) => ("#cf222e", " drifted"),
        Some(CellState::Failed) => ("#cf222e", " failed"),
    };
    let version = cell.map_or("–", |cell| cell.version.as_str());
    let title = shorten(title);
    let value = format!("{}{word}", shorten(version));

    let width = |text: &str| text.width() * CHARACTER_WIDTH + PADDING;
    let left = width(&title);
    let right = width(&value);
    let total = left + right;
    let left_middle = left / 2;
    let right_middle = left + right / 2;

    let title = escape_xml(&title);
    let value = escape_xml(&value);
    format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="{total}" height="20" role="img" aria-label="{title}: {value}"><title>{title}: {value}</title><rect width="{total}" height="20" rx="3" fill="{color}"/><path d="M3 0h{left_path}v20H3a3 3 0 0 1-3-3V3a3 3 0 0 1 3-3z" fill="#333"/><g fill="#fff" text-anchor="middle" font-family="Verdana,Geneva,DejaVu Sans,sans-serif" font-size="11"><text x="{left_middle}" y="14">{title}</text><text x="{right_middle}" y="14">{value}</text></g></svg>"##,
        left_path = left - 3,
    )
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(MAX_TEXT_LENGTH) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Escapes markup, and replaces the characters that XML does not allow in any form.
fn escape_xml(text: &str) -> String {
    let text = text.replace(
        |c: char| c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}'),
        "\u{fffd}",
    );
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
