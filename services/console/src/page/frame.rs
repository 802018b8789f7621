//! The frame of every page: head, navigation, footer.

use maud::{DOCTYPE, Html, html};

use crate::{
    account::Account,
    assets::{Asset, LIVE_SCRIPT, PAGE_STYLES},
};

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
    /// The reader, if they have signed in.
    pub signed_in: Option<&'a Account>,
    /// Seconds after which the page reloads without script.
    pub refresh: Option<u32>,
    /// Style sheet that only some pages need.
    pub more_styles: Option<&'static Asset>,
}

impl<'a> Frame<'a> {
    pub(super) fn new(
        title: &'a str,
        place: NavigationItem,
        signed_in: Option<&'a Account>,
    ) -> Self {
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
                body data-denied=[self.signed_in.map(Account::list_denied)] data-now=(jiff::Timestamp::now()) {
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
                            li data-needs="tasks" { a href="/upload" aria-current=[current(NavigationItem::Upload)] { "Deploy" } }
                            li { a href="/costs" aria-current=[current(NavigationItem::Costs)] { "Costs" } }
                            li { a href="/standings" aria-current=[current(NavigationItem::Contests)] { "Contests" } }
                            li { a href="/autoscaling" aria-current=[current(NavigationItem::Scaling)] { "Scaling" } }
                            li { a href="/releases" aria-current=[current(NavigationItem::Versions)] { "Versions" } }
                        }
                    }
                    @if let Some(Account { name, .. }) = self.signed_in {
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
