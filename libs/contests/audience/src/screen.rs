//! The big screen of a hall, which phones show as a list.

mod rows;
#[cfg(test)]
mod tests;

use std::time::Duration;

use axum::http::StatusCode;
use contests::{
    ContestKind, Definition, Standings,
    definition::{Audience, MAX_VALUES, Visibility, VoterProof},
    gate::ContestState,
};
use maud::{Html, html};

use self::rows::{Board, Row};
use crate::{
    Page, Texts,
    document::{SCREEN_SCRIPT, SCREEN_STYLES},
    draw_qr_code, is_local_url, shorten_address, vote_path,
};

/// Number of rows in one column. More rows get further columns.
const COLUMN_ROWS: usize = 12;
/// Letters of several names that fit into the headline. Beyond it, only the bars show who shares a place.
const MAX_HEADLINE_LETTERS: usize = 60;
/// Longest time that the clock shows. An opening that is further away means that the contest waits for its organizer.
const MAX_SHOWN_TIME: Duration = Duration::from_secs(10 * 365 * 86_400);

/// What the big screen shows.
#[derive(Debug, Clone, Copy)]
pub struct Screen<'a> {
    /// The contest.
    pub definition: &'a Definition,
    /// Its standings, with the board. The screen hides them if the contest says so.
    pub standings: &'a Standings,
    /// Time until the contest opens or closes, if that is planned.
    pub next_change: Option<Duration>,
    /// Address at which phones reach Marea.
    pub base_url: &'a str,
    /// Path that returns [`Screen::render_live`].
    pub live_path: &'a str,
    /// True if the start page at that address leads to the contest.
    pub is_shared: bool,
}

impl Screen<'_> {
    /// Number of rows that the standings should have: as many as a field can list.
    pub const MAX_ROWS: usize = MAX_VALUES;

    /// Returns true if the screen invites people to vote. Only the organizer invites judges.
    fn has_invitation(&self) -> bool {
        self.definition.audience.is_some() && !self.definition.voters.is_jury
    }

    /// Returns the whole page.
    pub fn render(&self, texts: &Texts) -> Page {
        let definition = self.definition;
        let url = format!("{}{}", self.base_url, vote_path(&definition.name));
        let short = shorten_address(self.base_url, &definition.name, self.is_shared);

        let head = html! { noscript { meta http-equiv="refresh" content="3"; } };
        let body = html! {
            h1 dir="auto" style=(count_letters(&definition.title)) { (definition.title) }
            @if self.has_invitation() {
                aside {
                    h2 { (texts.scan) }
                    (draw_qr_code(&url))
                    p.address { @for (position, part) in short.split('/').enumerate() { @if position > 0 { wbr; "/" } (part) } }
                    @if definition.audience.is_some_and(|audience| audience.voters == VoterProof::Code) { p { (texts.needs_code) } }
                    @if is_local_url(&url) { p.warning { (texts.local_address) } }
                }
            }
            (self.render_live(texts).markup)
            p #offline.warning hidden { (texts.offline) }
            script data-live=(self.live_path) { (Html::from_already_escaped_const(SCREEN_SCRIPT)) }
        };

        Page::new(texts, &definition.title, &SCREEN_STYLES, &head, &body)
    }

    /// Returns the part that changes. If `data-frame` changes, the script loads the whole page again.
    pub fn render_live(&self, texts: &Texts) -> Page {
        let standings = self.standings;
        let Board {
            rows,
            omitted,
            notes,
            warnings,
        } = Board::new(self.definition, standings, texts);

        let columns = rows.len().div_ceil(COLUMN_ROWS).clamp(1, 4);
        let height = rows.len().div_ceil(columns).max(1);
        let has_ended = matches!(
            standings.state,
            ContestState::Closed | ContestState::Withdrawn
        );
        let ballots = if standings.kind == ContestKind::Scores {
            &texts.scores
        } else {
            &texts.ballots
        };

        let markup = html! {
            main.ended[has_ended].wide[!self.has_invitation()] data-frame={ (self.base_url) " " (self.definition.title) } {
                div #headline { (self.render_headline(texts, &rows)) }
                ol style=(format!("--rows:{height};--columns:{columns}")) {
                    @for (position, row) in rows.iter().enumerate() { (self.render_row(row, position)) }
                }
                footer {
                    span { (ballots) " " b #counted { (standings.totals.counted) } }
                    @for note in &notes { span { bdi { (note) } } }
                    @for warning in &warnings { span.warning { (warning) } }
                    @if standings.lost > 0 { span.warning { (texts.lost_ballots.replace("{count}", &standings.lost.to_string())) } }
                    @if omitted > 0 { span { (texts.more_rows.replace("{count}", &omitted.to_string())) } }
                    @if let Some(time) = self.next_change.filter(|time| !has_ended && *time < MAX_SHOWN_TIME) {
                        @let label = if standings.state == ContestState::Open { &texts.time_left } else { &texts.starts_in };
                        span { (label) " " b { (format_clock(time)) } }
                    }
                }
            }
        };

        Page {
            status: StatusCode::OK,
            markup,
        }
    }

    fn render_row(&self, row: &Row, position: usize) -> Html {
        // No text of a ballot begins with a space.
        let Some(label) = &row.label else {
            return html! { li.covered data-key={ " " (position) } { "?" } };
        };
        let is_winner = row.place == Some(1) && self.standings.r#final;
        html! {
            @let [left, right] = row.bar;
            @let style = format!("--from:{left:.3};--share:{:.3};{}", right - left, count_letters(label));
            li class={ "k" (row.color) @if is_winner { " first" } @if row.is_negative { " negative" } } data-key=(label) style=(style) {
                @if let Some(place) = row.place { span.place { (place) "." } " " }
                span.name { bdi { (label) } }
                @if !row.value.is_empty() {
                    " " span.value { b { (row.value) } @if !row.detail.is_empty() { " " small { (row.detail) } } }
                }
                @for (title, value) in &row.columns { " " span.value { b { (value) } " " small { (title) } } }
            }
        }
    }

    fn render_headline(&self, texts: &Texts, rows: &[Row]) -> Html {
        let Standings {
            state,
            hidden,
            reveal,
            ..
        } = *self.standings;

        let is_never = matches!(
            self.definition.audience,
            Some(Audience {
                standings: Visibility::Never,
                ..
            })
        );
        // A part in another contest may be hidden for any time.
        let is_never = is_never
            || !self.definition.hides_standings(state, None)
            || (state == ContestState::Closed && reveal.is_none());

        let shown_from = reveal.and_then(|reveal| reveal.shown_from);
        let best = rows.iter().filter_map(|row| row.place).min();
        let at_best = rows
            .iter()
            .filter(|row| best.is_some() && row.place == best);
        let names: Vec<&str> = at_best.filter_map(|row| row.label.as_deref()).collect();

        html! {
            @match (state, best) {
                (ContestState::Open, _) => {},
                (ContestState::Upcoming, _) => h2 { (texts.upcoming) },
                (ContestState::Withdrawn, _) => h2 { (texts.closed) },
                (ContestState::Closed, Some(place)) if hidden => {
                    (render_names("revealed", &texts.place.replace("{place}", &place.to_string()), &names))
                },
                (ContestState::Closed, None) if hidden => h2 { (texts.closed) },
                // Ballots from just before the close may still change the winner.
                (ContestState::Closed, _) if !self.standings.r#final => h2 { (texts.closed) ". " (texts.waiting) },
                (ContestState::Closed, None) if self.standings.totals.received() + self.standings.lost == 0 => h2 { (texts.no_votes) },
                // Ballots may be struck, be for removed choices, or be too few for a place.
                (ContestState::Closed, None) => h2 { (texts.no_winner) },
                (ContestState::Closed, Some(_)) => {
                    (render_names("winner", if names.len() == 1 { &texts.winner } else { &texts.tie }, &names))
                },
            }
            @if hidden && shown_from.is_none() && state != ContestState::Withdrawn {
                p { (if reveal.is_some() { &texts.reveal_follows } else if is_never { &texts.hidden } else { &texts.hidden_until_close }) }
            }
        }
    }
}

/// Renders who has a place.
fn render_names(class: &str, place: &str, names: &[&str]) -> Html {
    let joined = names.join(" · ");
    html! {
        @if names.len() == 1 || joined.chars().count() <= MAX_HEADLINE_LETTERS {
            h2 class=(class) style=(count_letters(&joined)) { small { (place) } " " bdi { (joined) } }
        } @else {
            h2 class=(class) style=(count_letters(place)) { (place) }
        }
    }
}

/// Returns the style from which the style sheet computes a size at which the whole text fits.
fn count_letters(text: &str) -> String {
    format!("--letters:{}", text.chars().count().max(1))
}

fn format_clock(time: Duration) -> String {
    let seconds = time.as_secs() + u64::from(time.subsec_nanos() > 0);
    match seconds {
        ..3_600 => format!("{}:{:02}", seconds / 60, seconds % 60),
        3_600..172_800 => format!(
            "{}:{:02}:{:02}",
            seconds / 3_600,
            seconds / 60 % 60,
            seconds % 60
        ),
        _ => format!("{} d", seconds / 86_400),
    }
}
