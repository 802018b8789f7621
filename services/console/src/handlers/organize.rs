//! The organizer's pages: create a contest, open and close it, print its codes and download its results.

mod codes;
mod copy;
mod create;
mod downloads;
mod edit;
mod evening;
mod file;
mod manage;
mod short_name;
mod stored;
mod strike;
mod texts;

use axum::{
    Router,
    http::StatusCode,
    response::Redirect,
    routing::{get, post},
};
use client::Error;
use task_model::Problem;

use crate::{ConsoleService, page::organize};

/// Returns the routes below `/organize`. Contests have a prefix of their own, because one may be named `new`.
pub fn routes() -> Router<ConsoleService> {
    Router::new()
        .route("/organize", get(async || Redirect::to("/standings")))
        .route(
            organize::NEW_PATH,
            get(create::show_form).post(create::create_contest),
        )
        .route(organize::PREVIEW_PATH, post(create::show_preview))
        .route(
            organize::FILE_PATH,
            get(file::show_form).post(file::store_file),
        )
        .route("/organize/contests/{contest}", get(manage::show_page))
        .route(
            "/organize/contests/{contest}/changes",
            get(manage::show_changes),
        )
        .route("/organize/contests/{contest}/gate", post(manage::set_gate))
        .route(
            "/organize/contests/{contest}/clear",
            get(evening::show_clear_form).post(evening::clear_votes),
        )
        .route(
            "/organize/contests/{contest}/strike",
            get(strike::show_form).post(strike::apply_strike),
        )
        .route(
            "/organize/contests/{contest}/texts",
            get(texts::show_page).post(texts::change_text),
        )
        .route(
            "/organize/contests/{contest}/copy",
            post(copy::copy_contest),
        )
        .route(
            "/organize/contests/{contest}/reveal",
            post(evening::reveal_place),
        )
        .route(
            "/organize/contests/{contest}/withdraw",
            post(manage::withdraw_contest),
        )
        .route(
            "/organize/contests/{contest}/edit",
            get(edit::show_form).post(edit::rename_choices),
        )
        .route("/organize/contests/{contest}/codes", get(codes::show_sheet))
        .route(
            "/organize/contests/{contest}/codes.csv",
            get(codes::send_codes),
        )
        .route(
            "/organize/contests/{contest}/ranking.csv",
            get(downloads::send_ranking),
        )
        .route(
            "/organize/contests/{contest}/ballots.csv",
            get(downloads::send_ballots),
        )
}

/// Returns the status and the problems with which a form is shown again after a failed request.
fn explain_failure(error: Error) -> (StatusCode, Vec<Problem>) {
    if error.is_temporary() {
        tracing::warn!(%error, "request to Marea's API failed");
        let message = "Marea's API is not responding; send this form again in a moment";
        return (
            StatusCode::SERVICE_UNAVAILABLE,
            vec![Problem::error("unavailable", message)],
        );
    }
    super::forms::explain_failure(error)
}

/// Returns the lines of a text that are not blank, trimmed.
fn split_lines(text: &str) -> Vec<String> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Parses the input of a field as a whole number from 1 to `max`. Returns the message for any other text.
fn parse_number(text: &str, max: u32) -> Result<u32, String> {
    let number = text
        .trim()
        .parse::<u32>()
        .ok()
        .filter(|number| (1..=max).contains(number));
    number.ok_or_else(|| format!("expected a whole number from 1 to {max}"))
}
