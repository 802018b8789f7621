//! The frame of every page: head, navigation, footer. Also the error page.

use maud::{DOCTYPE, Html, html};
use task_model::Problem;

use super::message::render_message;
use crate::assets::{Asset, LIVE_SCRIPT, PAGE_STYLES};

/// Section of the navigation that a page belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NavigationItem {
    Overview,
    System,
    Tasks,
    Upload,
    Costs,
    Contests,
    Scaling,
    Versions,
    Elsewhere,
}

/// Frame of a page.
pub(super) struct Frame<'a> {
    /// Title of the page, without the name of the program.
    pub title: &'a str,
    pub place: NavigationItem,
    /// Name of the reader, if they have signed in. It is empty if their browser has only the token.
    pub signed_in: Option<&'a str>,
    /// Seconds after which the page reloads without script.
    pub refresh: Option<u32>,
    /// Style sheet that only some pages need.
    pub more_styles: Option<&'static Asset>,
}

impl<'a> Frame<'a> {
    pub(super) fn new(title: &'a str, place: NavigationItem, signed_in: Option<&'a str>) -> Self {
        Self {
            title,
            place,
            signed_in,
            refresh: None,
            more_styles: None,
        }
    }

    /// Renders the page with this content.
    pub(super) fn around(&self, content: &Html) -> Html {
        html! {
            (DOCTYPE)
            html lang="en" {
                (self.render_head())
                body {
                    a.skip href="#main" { "Skip to content" }
                    (self.render_header())
                    main #main tabindex="-1" { (content) }
                    p #said .skip role="status" aria-live="polite" {}
                    footer {
                        "Marea " (env!("CARGO_PKG_VERSION")) " · " a href="/docs" { "API" }
                    }
                }
            }
        }
    }

    pub(super) fn render_head(&self) -> Html {
        html! {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (self.title) " · Marea" }
                link rel="icon" href="data:,";
                link rel="stylesheet" href=(PAGE_STYLES.path);
                @if let Some(styles) = self.more_styles { link rel="stylesheet" href=(styles.path); }
                script src=(LIVE_SCRIPT.path) defer {}
                @if let Some(seconds) = self.refresh {
                    noscript { meta http-equiv="refresh" content=(seconds); }
                }
            }
        }
    }

    fn render_header(&self) -> Html {
        let current = |place| (self.place == place).then_some("page");
        html! {
            header.site {
                div {
                    a.brand href="/" { span aria-hidden="true" { "≈ " } "Marea" }
                    nav aria-label="Main" {
                        ul {
                            li { a href="/" aria-current=[current(NavigationItem::Overview)] { "Overview" } }
                            li { a href="/system" aria-current=[current(NavigationItem::System)] { "System" } }
                            li { a href="/tasks" aria-current=[current(NavigationItem::Tasks)] { "Tasks" } }
                            li { a href="/upload" aria-current=[current(NavigationItem::Upload)] { "Deploy" } }
                            li { a href="/costs" aria-current=[current(NavigationItem::Costs)] { "Costs" } }
                            li { a href="/standings" aria-current=[current(NavigationItem::Contests)] { "Contests" } }
                            li { a href="/autoscaling" aria-current=[current(NavigationItem::Scaling)] { "Scaling" } }
                            li { a href="/releases" aria-current=[current(NavigationItem::Versions)] { "Versions" } }
                        }
                    }
                    @if let Some(name) = self.signed_in {
                        form.account method="post" action="/logout" {
                            @if !name.is_empty() { span { span.skip { "Signed in as " } (name) } }
                            button type="submit" { "Sign out" }
                        }
                    }
                }
            }
        }
    }
}

/// Renders an error page. With `retry` it reloads after a few seconds.
pub fn failure(
    status: u16,
    text: &str,
    errors: &[Problem],
    retry: bool,
    signed_in: Option<&str>,
) -> Html {
    let title = match status {
        403 => "Access denied",
        404 => "Not found",
        412 => "Edit conflict",
        400 | 409 | 413 | 415 | 422 => "Request rejected",
        502..=504 => "Service unavailable",
        _ => "Something went wrong",
    };
    let content = html! {
        h1 { (title) }
        p role="alert" { (render_message(&format_sentence(text))) }
        @if !errors.is_empty() { (super::render_problems(errors)) }
        p {
            a href="/tasks" { "All tasks" } " · "
            a href="/standings" { "All contests" } " · "
            a href="/releases" { "All services" }
        }
    };
    let frame = Frame {
        refresh: retry.then_some(5),
        ..Frame::new(title, NavigationItem::Elsewhere, signed_in)
    };
    frame.around(&content)
}

/// Returns an error message of the API, which begins in lower case, as a sentence.
pub(super) fn format_sentence(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    let end = if text.ends_with(['.', '!', '?']) {
        ""
    } else {
        "."
    };
    first.chain(letters).chain(end.chars()).collect()
}
