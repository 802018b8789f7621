//! The Applications of Argo CD that followers have reported, with the changes that wait for an approval.

use maud::html;
use serde_json::Value;
use task_model::{
    api::{ApplicationState, ApplicationStatus, Change},
    provenance::shorten_commit,
};

use super::Html;

/// Renders nothing if there are none. Those that need a person come first.
pub(super) fn render_applications(applications: &[ApplicationStatus]) -> Html {
    let (carried, others): (Vec<_>, Vec<_>) = applications
        .iter()
        .partition(|status| status.report.state == ApplicationState::Carried);

    html! {
        @if !applications.is_empty() {
            h2 #applications { "Applications" }
            @for status in others { (render_application(status)) }
            @if !carried.is_empty() {
                details data-key="carried" {
                    summary { (carried.len()) " carried" }
                    ul { @for status in carried { li { strong { (status.report.name) } ": " (status.report.reason) } } }
                }
            }
            h2 { "Their tasks, and others" }
        }
    }
}

/// Renders the state of one Application, and the button that releases its commit.
pub(super) fn render_application(status: &ApplicationStatus) -> Html {
    let report = &status.report;

    html! {
        section data-key={ "application-" (report.name) } {
            p.reason.bad[report.state == ApplicationState::Refused].busy[report.state != ApplicationState::Refused] {
                strong { (report.name) } ": " (super::message::render_message(&status.describe()))
            }
            @if !report.changes.is_empty() {
                details open[report.changes.len() <= 10] {
                    summary { "Changes of commit " (shorten_commit(&report.commit)) }
                    ul { @for change in &report.changes { (render_change(change)) } }
                }
            }
            @if report.state == ApplicationState::Behind && status.approval.is_none() {
                form.actions method="post" action="/approve-commit" data-needs="tasks" {
                    input type="hidden" name="name" value=(report.name);
                    input type="hidden" name="commit" value={ (report.commit) "-" (report.definition) };
                    button.primary { "Release commit " (shorten_commit(&report.commit)) " of " (report.name) }
                }
            }
        }
    }
}

fn render_change(change: &Change<String>) -> Html {
    let show = |value: &Option<Value>| value.as_ref().map_or("(none)".to_owned(), Value::to_string);

    html! {
        li {
            (change.change) " " code { (change.object) }
            @if !change.fields.is_empty() {
                ul {
                    @for field in &change.fields {
                        li { code { (field.field) } ": " code { (show(&field.from)) } " → " code { (show(&field.to)) } }
                    }
                }
            }
        }
    }
}
