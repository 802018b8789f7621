//! Health of Marea's own services.

use client::ServiceWorkload;
use maud::{Html, html};

use super::{Overview, PartError};
use crate::page::format_count;

/// Lists the services that answer requests of this page, each with the path of its page.
pub fn list_services(
    overview: &Overview,
) -> impl Iterator<Item = (&'static str, &'static str, Option<PartError>)> {
    [
        ("Tasks", "/tasks", overview.tasks.as_ref().err()),
        ("Contests", "/standings", overview.contests.as_ref().err()),
        ("Scaling", "/autoscaling", overview.scaling.as_ref().err()),
        ("Versions", "/releases", overview.versions.as_ref().err()),
    ]
    .map(|(name, path, error)| (name, path, error.copied()))
    .into_iter()
}

/// Renders the services, the servers that do not respond, and the workloads that are not ready.
pub fn render_services(overview: &Overview) -> Html {
    html! {
        section.part aria-labelledby="part-services" data-key="services" {
            h2 #part-services { "Marea's services" }
            ul.lines.services {
                @for (name, path, error) in list_services(overview) {
                    @let (tone, word) = match error {
                        None => ("good", "responding"),
                        Some(PartError::NotInstalled) => ("soft", "not installed"),
                        Some(PartError::NotPermitted) => ("soft", "no permission"),
                        Some(PartError::NotResponding) => ("bad", "not responding"),
                    };
                    li data-key=(name) {
                        @if error == Some(PartError::NotInstalled) { (name) } @else { a href=(path) { (name) } }
                        " " span class={ "badge " (tone) } { (word) }
                    }
                }
                @for server in &overview.unresponsive_servers {
                    li data-key={ "part-" (server) } { (server) " " span.badge.bad { "not responding" } }
                }
                (render_workloads(&overview.own_workloads))
            }
        }
    }
}

/// Renders the workloads that are not ready, or how many there are.
fn render_workloads(workloads: &[ServiceWorkload]) -> Html {
    let unready: Vec<_> = workloads
        .iter()
        .filter(|one| !one.text.is_empty())
        .collect();
    html! {
        @if unready.is_empty() && !workloads.is_empty() {
            li data-key="workloads" {
                a href="/releases/marea" { (format_count(workloads.len(), "workload")) } " " span.badge.good { "ready" }
            }
        }
        @for one in unready {
            li data-key={ (one.environment) "-" (one.name) } {
                a href="/releases/marea" { (one.name) " in " (one.environment.as_str().to_uppercase()) } " "
                span class=(if one.ready < one.desired { "bad" } else { "busy" }) { (one.text) }
            }
        }
    }
}
