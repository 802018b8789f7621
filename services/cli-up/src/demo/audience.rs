//! The demo's contest for phones.

use std::net::SocketAddr;

use client::{Client, ContestSource, PutContestOptions};
use contests::templates::TemplateAnswers;

use crate::services::own_address;

const NAME: &str = "encore";
const TITLE: &str = "Which music for the encore?";
const CHOICES: [&str; 4] = ["Marimba", "Cumbia", "Rock", "Salsa"];

/// Creates the contest unless it exists. Returns the line that invites to it, or `None` after a warning.
pub async fn create_contest(
    client: &Client,
    address: SocketAddr,
    is_shared: bool,
) -> Option<String> {
    let choices = CHOICES.map(str::to_owned).into();
    let answers = TemplateAnswers {
        title: TITLE.to_owned(),
        choices,
        reveal: Some(false),
        ..TemplateAnswers::default()
    };
    let options = PutContestOptions {
        must_be_new: true,
        ..PutContestOptions::default()
    };

    if let Err(error) = client
        .put_contest(NAME, ContestSource::Template(&answers), options)
        .await
        && !error.has_code("name-taken")
    {
        tracing::warn!(target: "marea", %error, "the demo could not create its contest for phones");
        return None;
    }

    let condition = if is_shared {
        ""
    } else {
        " (phones need --share)"
    };
    Some(format!(
        "Vote by QR code: http://{}{}{condition}",
        own_address(address),
        ::audience::screen_path(NAME)
    ))
}
