//! The page of one contest: standings as charts and as tables, and totals.

use contests::{Definition, Standings, gate::ContestState, standings::MAX_REQUESTED_ROWS};
use maud::{Markup, html};

use super::{
    TablePage,
    contest_content::ContestPage,
    format_number,
    frame::{Frame, NavigationItem},
    medals::MedalTable,
    organize::manage_path,
    screen,
    standings::{Leader, TitledTally, find_leader, render_chart, render_table, state_badge},
    standings_history::{format_rate, render_rate_chart, render_rows_chart},
    titles,
};
use crate::assets::CONTEST_STYLES;

/// Seconds after which the page reloads without script, while standings may change.
const REFRESH: u32 = 5;
/// Maximum number of rows in each table on the page with all tallies.
const MAX_ROWS: usize = 20;
/// Rows per page of a single tally.
pub const ROWS_PER_PAGE: usize = 200;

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
pub(super) fn section_links(contest: &str, state: ContestState, shown: Section) -> Markup {
    let is_over = matches!(state, ContestState::Closed | ContestState::Withdrawn);
    let all = [
        (Section::Standings, "", "Standings"),
        (Section::Log, "/ballots", "Log"),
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
pub fn contest(page: &ContestPage, version: &str, signed_in: Option<&str>) -> Markup {
    let standings = &page.standings;
    let path = |what| format!("/standings/{}/{what}?{}after=", standings.contest, page.layout.query());
    let live = html! {
        div #live data-changes=(path("changes")) data-events=(path("events")) data-version=(version) {
            (contest_live(page))
        }
    };
    let refresh = (!standings.r#final).then_some(REFRESH);
    if page.layout.is_bare() {
        return screen::render_bare_page(page, refresh, &live);
    }
    let frame = Frame::new(&standings.title, NavigationItem::Contests, signed_in);
    Frame { refresh, more_styles: Some(&CONTEST_STYLES), ..frame }.around(&live)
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
        Some(Leader { name, is_tied: true }) => format!("{name} shares the lead in {}{state}", standings.title),
        Some(Leader { name, .. }) => format!("{name} leads {}{state}", standings.title),
        None => format!("{}: nothing counted yet{state}", standings.title),
    }
}

/// Renders the live part of the page. The title is in it, because it may be corrected during the contest.
pub fn contest_live(page: &ContestPage) -> Markup {
    if page.layout.is_bare() {
        return screen::render_live(page);
    }
    let standings = &page.standings;
    html! {
        h1 { (standings.title) }
        (section_links(&standings.contest, standings.state, Section::Standings))
        (super::standings::render_loss(&standings.contest, standings.lost, standings.loss_accepted))
        (render_totals(page))
        h2 #board { "Standings" }
        @match page.board() {
            Some(board) => {
                (render_chart(board))
                @if let Some(history) = &page.history {
                    div.pair { (render_rows_chart(board, history)) (render_rate_chart(history)) }
                }
            }
            None if page.hides_standings() => p.soft {
                "Hidden until you reveal them, in case this page is on a projector. "
                a href={ "/standings/" (standings.contest) "?view=private" } { "Show them only here" }
            },
            None => p.soft { "No ballots counted yet." }
        }
        @for tally in page.tallies() { (render_tally(standings, tally)) }
    }
}

fn render_totals(page: &ContestPage) -> Markup {
    let (standings, totals) = (&page.standings, &page.standings.totals);
    let waiting = if standings.settled { "0".to_owned() } else { super::describe_waiting(page.waiting) };
    html! {
        dl.facts {
            div { dt { "State" } dd { (state_badge(standings.state, standings.r#final)) } }
            div { dt { "Counted" } dd #counted { (format_number(totals.counted)) } }
            @if let Some(history) = &page.history { div { dt { "Per second" } dd { (format_rate(history.per_second)) } } }
            div {
                dt { "Duplicates" }
                dd { (format_number(totals.duplicate)) @if totals.conflicting > 0 { " (" (format_number(totals.conflicting)) " conflicting)" } }
            }
            div { dt { "Over limit" } dd { (format_number(totals.over_limit)) } }
            @if totals.replaced > 0 { div { dt { "Replaced" } dd { (format_number(totals.replaced)) } } }
            @if totals.struck > 0 { div { dt { "Struck" } dd { (format_number(totals.struck)) } } }
            div { dt { "Dead letters" } dd { (format_number(totals.dead)) } }
            div { dt { "Still being counted" } dd { (waiting) } }
        }
    }
}

fn render_tally(standings: &Standings, tally: TitledTally<'_>) -> Markup {
    let (id, size) = (format!("tally-{}", tally.name), tally.ranking.size);
    let medals = MedalTable::new(tally);
    let is_complete = medals.as_ref().map_or(size, MedalTable::count_rows) <= MAX_ROWS;
    html! {
        h2 #(id) { (tally.title()) }
        @match medals {
            Some(medals) => (medals.render(&id, MAX_ROWS)),
            None => (render_table(tally, &id, TablePage::new(0, MAX_ROWS, size))),
        }
        @if !is_complete {
            p { a href={ "/standings/" (standings.contest) "/tallies/" (tally.name) @if standings.hidden { "?view=private" } } { "All " (format_number(size as u64)) " rows of " (tally.title()) } }
        }
    }
}

/// Renders a page of one tally.
pub fn tally(
    definition: &Definition,
    standings: &Standings,
    name: &str,
    number: usize,
    signed_in: Option<&str>,
) -> Markup {
    let title = titles::tally_title(definition, name);
    let content = html! {
        h1 { span #whole { (standings.title) ": " (title) } }
        (section_links(&standings.contest, standings.state, Section::Tally))
        @match standings.tallies.get(name).map(|ranking| TitledTally { definition, name, ranking }) {
            Some(tally) if !tally.ranking.rows.is_empty() => (render_tally_page(standings, tally, number)),
            Some(tally) => p.soft { (tally.describe()) ": no ballots counted yet." },
            None => p.soft { "No ballots counted yet." },
        }
    };
    let title = format!("{title} of {}", standings.title);
    Frame { more_styles: Some(&CONTEST_STYLES), ..Frame::new(&title, NavigationItem::Contests, signed_in) }
        .around(&content)
}

fn render_tally_page(standings: &Standings, tally: TitledTally<'_>, number: usize) -> Markup {
    let contest = &standings.contest;
    let view = if standings.hidden { "&view=private" } else { "" };
    let page = TablePage::new(number, ROWS_PER_PAGE, tally.ranking.size.min(MAX_REQUESTED_ROWS));
    html! {
        (render_table(tally, "whole", page))
        @if tally.ranking.size > MAX_REQUESTED_ROWS {
            p.hint {
                "The tally has " (format_number(tally.ranking.size as u64)) " rows. All of them are in the answer to "
                code { "GET /contests/" (contest) "/standings?tally=" (tally.name) }
            }
        }
        (page.render_links("rows", |number| format!("/standings/{contest}/tallies/{}?page={number}{view}", tally.name)))
    }
}
