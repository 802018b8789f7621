//! The error page.

use document::text::format_sentence;
use maud::{Html, html};
use task_model::Problem;

use super::{
    frame::{Frame, NavigationItem},
    message::render_message,
    render_problems,
};
use crate::account::Account;

/// Seconds after which the page reloads while the API does not respond.
const REFRESH: u32 = 5;

/// Content of an error page.
#[derive(Debug, Clone, Copy)]
pub struct Failure<'a> {
    /// HTTP status.
    pub status: u16,
    /// What has happened.
    pub text: &'a str,
    /// Problems that the API has listed.
    pub errors: &'a [Problem],
    /// True if the page reloads by itself.
    pub reloads: bool,
    /// Page with the link or the form that has led here.
    pub earlier_page: Option<&'a str>,
    /// Address of the wanted page without the query that it does not understand.
    pub plain_page: Option<&'a str>,
}

impl<'a> Failure<'a> {
    /// Creates a page with only the usual links.
    pub fn new(status: u16, text: &'a str) -> Self {
        Self {
            status,
            text,
            errors: &[],
            reloads: false,
            earlier_page: None,
            plain_page: None,
        }
    }

    /// Renders the page.
    pub fn render(&self, signed_in: Option<&Account>) -> Html {
        let title = match self.status {
            403 => "Access denied",
            404 => "Not found",
            412 => "Edit conflict",
            400 | 409 | 413 | 415 | 422 => "Request rejected",
            502..=504 => "Service unavailable",
            _ => "Something went wrong",
        };

        let content = html! {
            h1 { (title) }
            p role="alert" { (render_message(&format_sentence(self.text))) }
            @if !self.errors.is_empty() { (render_problems(self.errors)) }
            p {
                @if let Some(path) = self.plain_page { a href=(path) { "Open the page without it" } " · " }
                @if let Some(path) = self.earlier_page { a href=(path) { "Back" } " · " }
                a href="/tasks" { "All tasks" } " · "
                a href="/standings" { "All contests" } " · "
                a href="/releases" { "All services" }
            }
        };

        let frame = Frame {
            refresh: self.reloads.then_some(REFRESH),
            ..Frame::new(title, NavigationItem::Elsewhere, signed_in)
        };
        frame.around(&content)
    }
}
