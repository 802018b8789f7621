//! The page of one contest.

use contests::gate::ContestState;
use maud::{Html, html};

use super::{
    contest_content::ContestPage,
    dashboard::render_dashboard,
    embedded,
    frame::{Frame, NavigationItem},
    organize::manage_path,
    standings::{Leader, find_leader, render_loss},
};
use crate::{account::Account, assets::CONTEST_STYLES};

/// Seconds after which the page reloads without script, while standings may change.
const REFRESH: u32 = 5;

/// Pages of a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Section {
    Standings,
    Log,
    Audit,
    Vote,
    Tally,
    Manage,
}

/// Renders the links to a contest's pages. Contests that accept no more ballots have no link to the voting page.
pub(super) fn section_links(contest: &str, state: ContestState, shown: Section) -> Html {
    let is_over = matches!(state, ContestState::Closed | ContestState::Withdrawn);
    let all = [
        (Section::Standings, "", "Standings"),
        (Section::Log, "/ballots", "Ballots"),
        (Section::Audit, "/audit", "Audit"),
        (Section::Vote, "/vote", "Vote"),
    ];
    html! {
        nav.actions aria-label="This contest" {
            @for (section, path, word) in all.into_iter().filter(|(section, ..)| !is_over || *section != Section::Vote) {
                a.button href={ "/standings/" (contest) (path) } aria-current=[(section == shown).then_some("page")] { (word) }
            }
            // The page that manages a contest has a button of its own.
            @if shown != Section::Manage { a.button href={ "/standings/" (contest) "?view=screen" } { "Big screen" } }
            a.button href=(manage_path(contest)) aria-current=[(shown == Section::Manage).then_some("page")] { "Manage" }
        }
    }
}

/// Renders the page of a contest. `version` is that of its live part.
pub fn contest(page: &ContestPage, version: &str, signed_in: Option<&Account>) -> Html {
    let standings = &page.standings;
    let period = page
        .period
        .map(|period| format!("since={}&", period.as_str()))
        .unwrap_or_default();
    let path = |what| {
        format!(
            "/standings/{}/{what}?{}{period}after=",
            standings.contest,
            page.layout.query()
        )
    };

    let live = html! {
        div #live data-changes=(path("changes")) data-events=(path("events")) data-version=(version) {
            (contest_live(page))
        }
    };

    let refresh = (!standings.r#final).then_some(REFRESH);
    let frame = Frame::new(&standings.title, NavigationItem::Contests, signed_in);
    let frame = Frame {
        refresh,
        more_styles: Some(&CONTEST_STYLES),
        ..frame
    };
    if page.layout.is_bare() {
        embedded::render_bare_page(&standings.contest, &frame, &live)
    } else {
        frame.around(&live)
    }
}

/// Returns the announcement for screen readers. It names the leader and the state, so that not every ballot is
/// announced.
pub fn announce_contest(page: &ContestPage) -> String {
    let standings = &page.standings;
    let state = match (standings.r#final, standings.state) {
        (true, _) => "; final",
        (false, ContestState::Open) => "",
        (false, ContestState::Upcoming) => "; not open yet",
        (false, ContestState::Closed) => "; closed",
        (false, ContestState::Withdrawn) => "; withdrawn",
    };

    if page.hides_standings() || standings.hidden {
        return format!("{}: the standings are hidden{state}", standings.title);
    }

    match find_leader(standings) {
        Some(Leader {
            name,
            is_tied: true,
        }) => format!("{name} shares the lead in {}{state}", standings.title),
        Some(Leader { name, .. }) => format!("{name} leads {}{state}", standings.title),
        None => format!("{}: nothing counted yet{state}", standings.title),
    }
}

/// Renders the live part of the page. The title is in it, because it may be corrected during the contest.
pub fn contest_live(page: &ContestPage) -> Html {
    if page.layout.is_bare() {
        return embedded::render_live(page);
    }
    let standings = &page.standings;
    html! {
        div.heading {
            h1 { (standings.title) }
            (section_links(&standings.contest, standings.state, Section::Standings))
        }
        (render_loss(&standings.contest, standings.lost, standings.loss_accepted))
        (super::standings::render_cut(standings))
        (render_dashboard(page))
    }
}
