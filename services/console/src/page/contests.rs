//! The list of contests.

use std::collections::BTreeMap;

use client::Contest;
use contests::Standings;
use maud::{Html, html};

use super::{
    TablePage, format_number,
    frame::{Frame, NavigationItem},
    organize::render_new_button,
    standings::{leader_label, state_badge},
};
use crate::account::Account;

/// Seconds after which the page reloads without script.
const REFRESH: u32 = 10;
/// Contests per page. The standings of each are read.
pub const CONTESTS_PER_PAGE: usize = 50;

/// One contest of the list.
#[derive(Debug, Clone)]
pub struct ListedContest {
    /// The contest.
    pub contest: Contest,
    /// Standings; `None` if they could not be read.
    pub standings: Option<Standings>,
}

/// Page of the list of contests.
#[derive(Debug, Clone)]
pub struct ContestList {
    /// Contests of this page.
    pub listed: Vec<ListedContest>,
    /// Place of the page in the whole list.
    pub page: TablePage,
    /// Problems of contest files, by name.
    pub file_problems: BTreeMap<String, String>,
}

/// Renders the list of contests.
pub fn contests(list: &ContestList, signed_in: Option<&Account>) -> Html {
    let content = html! {
        h1 { "Contests" }
        (render_new_button())
        div #live data-changes={ "/changes/standings?page=" (list.page.number()) } { (contests_live(list)) }
    };
    Frame {
        refresh: Some(REFRESH),
        ..Frame::new("Contests", NavigationItem::Contests, signed_in)
    }
    .around(&content)
}

/// Renders the live part of the page.
pub fn contests_live(list: &ContestList) -> Html {
    html! {
        @for (file, problem) in &list.file_problems {
            div.note { p { strong { (file) } " is not applied: " (problem) } }
        }
        @if list.listed.is_empty() {
            div.note {
                p { "No contests yet. Press “New contest”, or write a file for ingest's contest folder:" }
                pre { code { "marea contest init songs" } }
            }
        } @else {
            (render_table(list))
            (list.page.render_links("contests", |number| format!("/standings?page={number}")))
        }
    }
}

fn render_table(list: &ContestList) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Contests" #contests {
            table.cards role="table" {
                @if let Some(part) = list.page.describe() { caption { "Open contests first: " (part) } }
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Contest" }
                        th scope="col" role="columnheader" { "Kind" }
                        th scope="col" role="columnheader" { "State" }
                        th.number scope="col" role="columnheader" { "Counted" }
                        th scope="col" role="columnheader" { "Leader" }
                    }
                }
                tbody role="rowgroup" { @for listed in &list.listed { (render_row(listed)) } }
            }
        }
    }
}

fn render_row(listed: &ListedContest) -> Html {
    let ListedContest { contest, standings } = listed;
    html! {
        tr data-key=(contest.name) role="row" {
            th scope="row" role="rowheader" { a href={ "/standings/" (contest.name) } { (contest.title) } " " span.soft { (contest.name) } }
            td role="cell" { (contest.kind) }
            td role="cell" { (state_badge(contest.state, standings.as_ref().is_some_and(|s| s.r#final))) }
            td.number role="cell" data-label="counted" { @match standings { Some(s) => (format_number(s.totals.counted)), None => span.soft { "?" } } }
            td.message role="cell" data-label="leader" { (standings.as_ref().and_then(leader_label).unwrap_or_else(|| "–".to_owned())) }
        }
    }
}
