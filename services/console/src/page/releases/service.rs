//! A service in all environments, with its workloads and its history.

use client::{ServiceVersions, ServiceWorkload};
use jiff::Timestamp;
use maud::{Html, html};
use version_board::{DeployedRelease, EnvironmentColumn, ReportSource};

use super::{
    PATH, REFRESH,
    cell::{render_link, render_version},
};
use crate::{
    account::Account,
    page::frame::{Frame, NavigationItem},
    time::render_age,
};

/// Content of a service's page.
#[derive(Debug)]
pub struct ServiceDetails {
    /// All environments in the order of the board.
    pub environments: Vec<EnvironmentColumn>,
    /// Service with its workloads.
    pub service: ServiceVersions,
    /// Deployments, newest first.
    pub history: Vec<DeployedRelease>,
    /// Time of the request.
    pub now: Timestamp,
}

/// Renders the page of a service.
pub fn service(details: &ServiceDetails, signed_in: Option<&Account>) -> Html {
    let name = details.service.row.name.as_str();
    let content = html! {
        p { a href=(PATH) { "← All services" } }
        h1 { (name) }
        div #live data-changes={ (PATH) "/" (name) "/changes" } { (service_live(details)) }
    };
    Frame {
        refresh: Some(REFRESH),
        ..Frame::new(name, NavigationItem::Versions, signed_in)
    }
    .around(&content)
}

/// Renders the live part of the page.
pub fn service_live(details: &ServiceDetails) -> Html {
    let cells = &details.service.row.cells;

    html! {
        dl.facts.environments {
            @for EnvironmentColumn { name, .. } in &details.environments {
                div data-key={ "in-" (name) } {
                    dt { (name.as_str().to_uppercase()) }
                    dd {
                        @match cells.get(name) {
                            Some(cell) => (render_version(cell, details.now)),
                            None => span.soft { "–" },
                        }
                    }
                }
            }
        }
        @if !details.service.workloads.is_empty() {
            h2 #workloads-title { "Workloads" }
            (render_workloads(&details.service.workloads))
        }
        h2 #history-title { "History" }
        @if details.history.is_empty() { p { "No deployment is recorded yet." } } @else { (render_history(details)) }
    }
}

// The roles keep the tables tables for screen readers on phones, where CSS shows each row as a card.
fn render_workloads(workloads: &[ServiceWorkload]) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Workloads" #workloads {
            table.cards role="table" {
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Workload" }
                        th scope="col" role="columnheader" { "Environment" }
                        th scope="col" role="columnheader" { "Ready" }
                        th scope="col" role="columnheader" { "Image" }
                        th scope="col" role="columnheader" { "State" }
                    }
                }
                tbody role="rowgroup" { @for one in workloads { (render_workload(one)) } }
            }
        }
    }
}

fn render_workload(one: &ServiceWorkload) -> Html {
    html! {
        tr role="row" {
            th.message scope="row" role="rowheader" { (one.kind) " " (one.namespace) "/" (one.name) }
            td role="cell" { (one.environment.as_str().to_uppercase()) }
            td role="cell" data-label="ready" { (one.ready.min(one.desired)) " of " (one.desired) }
            td.message role="cell" { code { (one.image) } }
            td.message role="cell" { @if one.text.is_empty() { span.good { "ready" } } @else { (one.text) } }
        }
    }
}

fn render_history(details: &ServiceDetails) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="History" #history {
            table.cards role="table" {
                caption { "Newest first" }
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Version" }
                        th scope="col" role="columnheader" { "Environment" }
                        th scope="col" role="columnheader" { "Deployed by" }
                        th scope="col" role="columnheader" { "Time" }
                    }
                }
                tbody role="rowgroup" { @for one in &details.history { (render_deployment(one, details.now)) } }
            }
        }
    }
}

fn render_deployment(one: &DeployedRelease, now: Timestamp) -> Html {
    html! {
        tr role="row" {
            th.message scope="row" role="rowheader" {
                @match &one.version {
                    Some(version) => span title=[one.commit.as_deref()] { (render_link(one.link.as_deref(), version)) },
                    None => "removed",
                }
                @if one.rollback { " " span.badge.soft { "rollback" } }
            }
            td role="cell" { (one.environment.as_str().to_uppercase()) }
            td role="cell" data-label="by" {
                (one.by.as_deref().unwrap_or("unknown"))
                @if one.source == ReportSource::Cluster { " " span.soft { "(seen in the cluster)" } }
            }
            td role="cell" { (render_age(one.at, now)) }
        }
    }
}
