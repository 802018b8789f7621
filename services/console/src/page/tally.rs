//! The page of one tally: its whole ranking in pages, and a search for one row.

use contests::{Definition, Standings, definition::Tally, period::PeriodDate};
use maud::{Html, html};

use super::{
    TablePage,
    contest::{Section, section_links},
    format_number,
    frame::{Frame, NavigationItem},
    medals::MedalTable,
    organize::manage_path,
    standings::{TitledTally, render_table, row_label},
    tally_period::render_period_choice,
};
use crate::{account::Account, assets::CONTEST_STYLES};

/// Rows per page.
pub const ROWS_PER_PAGE: usize = 200;

/// Renders the rows that the standings have of a tally. `key` is what the reader has searched for, and `date` the
/// period, if anything.
pub fn tally(
    definition: &Definition,
    standings: &Standings,
    rules: &Tally,
    key: &[String],
    date: Option<PeriodDate>,
    signed_in: Option<&Account>,
) -> Html {
    let ranking = standings.tallies.get(&rules.name);
    let period = ranking.and_then(|ranking| ranking.period.as_ref());
    let shown = ranking.filter(|ranking| {
        (standings.has_ballots_for(&rules.name) && ranking.total > 0)
            || !ranking.list_warnings().is_empty()
    });
    let path = format!("/standings/{}/tallies/{}", standings.contest, rules.name);

    let content = html! {
        h1 { (standings.title) ": " (rules.caption()) }
        (section_links(&standings.contest, standings.state, Section::Tally))
        @if let Some(period) = period { (render_period_choice(definition, period, &path, standings.hidden)) }
        @match (shown, period) {
            (Some(ranking), _) => (render_ranking(standings, TitledTally { definition, rules, ranking }, key, date, &path)),
            (None, Some(period)) => p.soft { (period.describe()) " has no ballots." },
            (None, None) => p.soft { "No ballots counted yet." },
        }
    };
    let title = format!("{} of {}", rules.caption(), standings.title);
    Frame {
        more_styles: Some(&CONTEST_STYLES),
        ..Frame::new(&title, NavigationItem::Contests, signed_in)
    }
    .around(&content)
}

fn render_ranking(
    standings: &Standings,
    tally: TitledTally<'_>,
    key: &[String],
    date: Option<PeriodDate>,
    path: &str,
) -> Html {
    let ranking = tally.ranking;
    let period = date
        .map(|date| format!("&period={date}"))
        .unwrap_or_default();
    let hidden_inputs = html! {
        @if standings.hidden { input type="hidden" name="view" value="private"; }
        @if let Some(date) = date { input type="hidden" name="period" value=(date); }
    };
    let view = if standings.hidden {
        "&view=private"
    } else {
        ""
    };
    let url = |number: usize| format!("{path}?page={number}{view}{period}");

    let page = TablePage::new(ranking.offset / ROWS_PER_PAGE, ROWS_PER_PAGE, ranking.total);
    let part = if ranking.found.is_some() {
        None
    } else {
        page.describe()
    };
    let caption: Vec<String> = [tally.describe()]
        .into_iter()
        .chain(part)
        .filter(|text| !text.is_empty())
        .collect();

    html! {
        (tally.render_warnings())
        @if !ranking.by.is_empty() {
            form.row method="get" action=(path) role="search" aria-label="Rows" {
                (hidden_inputs)
                @for (position, field) in ranking.by.iter().enumerate() {
                    div {
                        label for={ "q-" (field) } { (tally.definition.caption_field(field)) }
                        input.medium id={ "q-" (field) } type="search" name="key" value=[key.get(position)] autocomplete="off";
                    }
                }
                button.primary type="submit" { "Find its place" }
            }
        }
        @if ranking.total > ROWS_PER_PAGE {
            form.row method="get" action=(path) {
                (hidden_inputs)
                div { label for="q-row" { "Row number" } input #q-row .medium type="number" name="row" min="1" max=(ranking.total) required; }
                button type="submit" { "Go" }
            }
        }

        @match ranking.found {
            Some(found) => p #found role="status" {
                @if let Some(place) = found.rank { strong { "Place " (format_number(place)) } " of " (format_number(ranking.total as u64)) ". " }
                @else { "This row has no place. " }
                a href=(url(found.offset / ROWS_PER_PAGE)) { "Show its page" }
            },
            None if !key.is_empty() => p #found .bad role="alert" { "This ranking has no row " bdi { (row_label(key)) } "." },
            None => {},
        }

        @if ranking.found.is_none() && let Some(medals) = MedalTable::find(tally) {
            (medals.render())
            h2 { "Ranking" }
        }
        (render_table(tally, &ranking.rows, Some(caption.join(" · ")).filter(|text| !text.is_empty()).as_deref()))
        @if ranking.found.is_none() { (page.render_links("rows", url)) }
        @if date.is_some() {
            p { a.button href={ (manage_path(&standings.contest)) "/ranking.csv?tally=" (tally.rules.name) (period) } { "This ranking as CSV" } }
        }
    }
}
