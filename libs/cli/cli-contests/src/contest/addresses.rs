//! Addresses at which an audience reaches a contest.

use audience::{is_local_url, screen_path, vote_path};
use cli_base::{
    report,
    ui::{Ui, escape_controls, insert_program},
};
use client::Client;
use serde::Serialize;

/// Public pages of a contest.
#[derive(Serialize)]
pub struct PublicPages {
    vote_url: String,
    screen_url: String,
}

impl PublicPages {
    /// Asks the server for its public address.
    pub async fn find(client: &Client, name: &str, ui: &Ui) -> Self {
        // The contest is stored already, so a failure here must not fail the command.
        let contest = client.contest(name).await.ok();
        let base = choose_base_url(
            client,
            contest.as_ref().and_then(|contest| contest.public_url()),
            ui,
        );

        let shared = contest.and_then(|contest| contest.shared_address());
        // A screen at this computer's own address keeps working in another network.
        let is_moving =
            shared.is_some_and(|shared| shared.follows_network) && is_local_url(&client.server());
        let screen_base = if is_moving {
            client.server().trim_end_matches('/').to_owned()
        } else {
            base.clone()
        };

        Self {
            vote_url: format!("{base}{}", vote_path(name)),
            screen_url: format!("{screen_base}{}", screen_path(name)),
        }
    }

    /// Returns one line per page.
    pub fn describe(&self) -> String {
        format!(
            "  phones:      {}\n  big screen:  {}",
            self.vote_url, self.screen_url
        )
    }
}

/// Returns the server's public address, or else the one that this command uses, without a slash at its end. Warns if
/// phones cannot reach it.
pub fn choose_base_url(client: &Client, public_url: Option<&str>, ui: &Ui) -> String {
    let url = public_url
        .filter(|url| !url.is_empty())
        .map_or_else(|| client.server(), escape_controls);
    if is_local_url(&url) {
        let advice = insert_program(
            "start `{marea} up` with --share, or give the server a `public_url`",
            &ui.program,
        );
        report!("warning: only this computer reaches {url}; for phones, {advice}");
    }
    url.trim_end_matches('/').to_owned()
}
