//! The audit page, which accounts for every accepted ballot.

use client::Contest;
use contests::{Audit, audit::Interval, audit::ProducerAudit, gate::ContestState};
use jiff::Timestamp;
use maud::{Html, html};

use super::{
    TablePage,
    contest::{Section, section_links},
    format_number,
    frame::{Frame, NavigationItem},
};
use crate::{account::Account, time::render_age};

/// Seconds after which the page reloads without script.
const REFRESH: u32 = 10;
/// Producers per page.
const PAGE_SIZE: usize = 100;

/// Renders the audit page with a page of the producers. If the contest could not be read, the title contains its name.
pub fn audit(
    audit: &Audit,
    waiting: Option<u64>,
    contest: Option<&Contest>,
    number: usize,
    now: Timestamp,
    signed_in: Option<&Account>,
) -> Html {
    let title = format!(
        "Audit of {}",
        contest.map_or(&audit.contest, |contest| &contest.title)
    );
    let state = contest.map_or(ContestState::Open, |contest| contest.state);

    let content = html! {
        h1 { (title) }
        (section_links(&audit.contest, state, Section::Audit))
        div #live data-changes={ "/standings/" (audit.contest) "/audit/changes?page=" (number) } {
            (audit_live(audit, waiting, number, now))
        }
    };

    Frame {
        refresh: Some(REFRESH),
        ..Frame::new(&title, NavigationItem::Contests, signed_in)
    }
    .around(&content)
}

/// Renders the live part of the page. `waiting` is the number of ballots of all contests in the queues.
pub fn audit_live(audit: &Audit, waiting: Option<u64>, number: usize, now: Timestamp) -> Html {
    html! {
        p {
            @if audit.settled {
                span.badge.good { "settled" } " Every accepted ballot was received"
                (if audit.lost > 0 { ", is a dead letter, or is lost." } else { " or is a dead letter." })
            } @else if audit.count_unaccepted_loss() > 0 {
                span.badge.bad { "not settled" }
            } @else {
                span.badge.busy { "not settled" } " The audit cannot prove yet that nothing is in flight. That needs a pause in the voting."
            }
        }
        (super::standings::render_loss(&audit.contest, audit.lost, audit.loss_accepted))
        @if audit.unread > 0 { (render_unread(audit)) }
        (render_totals(audit, waiting))
        h2 #producers { "Producers" }
        p.hint { "A producer is one ingest process. It numbers its batches, so that missing ones are noticed." }
        (render_producers(audit, number, now))
    }
}

fn render_unread(audit: &Audit) -> Html {
    let unread = document::amounts::format_phrase(
        audit.unread,
        "record of Kafka was",
        "records of Kafka were",
    );
    html! {
        @if audit.unread_accepted {
            p #unread .reason.busy data-key="unread-accepted" { (unread) " unread at the close. An organizer has accepted the loss." }
        } @else {
            p #unread .reason.bad role="alert" data-key="unread" {
                (unread) " unread at the close, so the standings cannot become final. Open the round again until they are read, or run "
                code { "marea contest accept-loss " (audit.contest) } "."
            }
        }
    }
}

fn render_totals(audit: &Audit, waiting: Option<u64>) -> Html {
    let totals = &audit.totals;

    html! {
        dl.facts {
            div { dt { "Accepted" } dd { (format_number(audit.accepted)) } }
            div { dt { "Received" } dd { (format_number(audit.received)) } }
            div { dt { "Counted" } dd { (format_number(totals.counted)) } }
            div { dt { "Duplicate" } dd { (format_number(totals.duplicate)) } }
            div { dt { "of which conflicting" } dd { (format_number(totals.conflicting)) } }
            div { dt { "Over limit" } dd { (format_number(totals.over_limit)) } }
            @if totals.replaced > 0 { div { dt { "Replaced" } dd { (format_number(totals.replaced)) } } }
            @if totals.rulings > 0 {
                div { dt { "Struck" } dd { (format_number(totals.struck)) } }
                div { dt { "Rulings of the organizer" } dd { (format_number(totals.rulings)) } }
            }
            div { dt { "Dead letters" } dd { (format_number(totals.dead)) } }
            div { dt { "In flight" } dd { (format_interval(audit.in_flight, waiting)) } }
            div { dt { "Lost" } dd { @if audit.lost > 0 { strong.bad { (format_number(audit.lost)) } } @else { "0" } } }
            div { dt { "Abandoned" } dd { (format_number(audit.abandoned)) } }
            @if audit.late > 0 { div { dt { "Late" } dd { (format_number(audit.late)) } } }
        }
        p.hint {
            "Always: received " (format_number(audit.received)) " = counted " (format_number(totals.counted)) " + duplicate "
            (format_number(totals.duplicate)) " + over limit " (format_number(totals.over_limit))
            @if totals.replaced > 0 { " + replaced " (format_number(totals.replaced)) }
            @if totals.rulings > 0 { " + struck " (format_number(totals.struck)) " + rulings " (format_number(totals.rulings)) }
            ". Once settled: accepted = received + dead letters + lost."
        }
    }
}

fn format_interval(interval: Interval, waiting: Option<u64>) -> String {
    match interval.at_most {
        Some(most) if most == interval.at_least => format_number(most),
        Some(most) => format!(
            "{} to {}",
            format_number(interval.at_least),
            format_number(most)
        ),
        None if interval.at_least > waiting.unwrap_or_default() => {
            format!("{} or more", format_number(interval.at_least))
        }
        None => super::describe_waiting(waiting),
    }
}

// The roles keep the table a table for screen readers on phones, where CSS shows each row as a card.
fn render_producers(audit: &Audit, number: usize, now: Timestamp) -> Html {
    let page = TablePage::new(number, PAGE_SIZE, audit.producers.len());
    let mut producers: Vec<_> = audit.producers.iter().collect();
    // Those that still run come first, and keep their order.
    producers.sort_by_key(|producer| producer.settled);

    html! {
        @if audit.producers.is_empty() { p.soft { "No producer has sent a batch yet." } } @else {
            div.scroll tabindex="0" role="region" aria-labelledby="producers" #producer-table {
                table.cards role="table" {
                    @if let Some(part) = page.describe() { caption { "Unsettled producers first: " (part) } }
                    thead role="rowgroup" {
                        tr role="row" {
                            th scope="col" role="columnheader" { "Producer" }
                            th.number scope="col" role="columnheader" { "Accepted" }
                            th.number scope="col" role="columnheader" { "Batches" }
                            th.number scope="col" role="columnheader" { "Missing batches" }
                            th scope="col" role="columnheader" { "Settled" }
                            th scope="col" role="columnheader" { "Newest batch" }
                        }
                    }
                    tbody role="rowgroup" { @for producer in page.select(&producers) { (render_row(producer, now)) } }
                }
            }
            (page.render_links("producers", |number| format!("/standings/{}/audit?page={number}", audit.contest)))
        }
    }
}

fn render_row(producer: &ProducerAudit, now: Timestamp) -> Html {
    html! {
        tr data-key=(producer.id) role="row" {
            th scope="row" role="rowheader" { code { (producer.id) } }
            td.number role="cell" data-label="accepted" { (format_number(producer.accepted)) }
            td.number role="cell" data-label="batches" { (format_number(producer.batches)) }
            td.number role="cell" data-label="missing batches" { (format_number(producer.missing)) }
            td role="cell" data-label="settled" { @if producer.settled { "yes" } @else { "not yet" } }
            td role="cell" data-label="newest batch" { (render_age(producer.newest, now)) }
        }
    }
}
