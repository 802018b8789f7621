//! Shows an error as a page with a way back, if a person has opened the address or sent a form in a browser.

use axum::{
    http::{HeaderMap, HeaderValue, Uri, header},
    response::Response,
};
use maud::{DOCTYPE, html};

use super::{accepts, error::ErrorDetail};

const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:";
const STYLE: &str = ":root { color-scheme: light dark; background: light-dark(#fbfcfd, #10161c); color: light-dark(#17212b, #e7edf3) } \
    body { max-width: 42rem; margin: 3rem auto; padding: 0 1.25rem; font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: break-word } \
    a { color: light-dark(#0b5a8f, #7cc4f5) }";

/// A request by which a browser opens a page.
pub(super) struct Navigation {
    /// Path of the page with the link or the form, if that belongs to this site.
    earlier_page: Option<String>,
}

impl Navigation {
    /// Returns `None` for the request of a program or a script. Some libraries also accept `text/html`, but no XHTML.
    pub(super) fn read(headers: &HeaderMap) -> Option<Self> {
        accepts(headers, "application/xhtml+xml").then(|| Self {
            earlier_page: find_earlier_page(headers),
        })
    }

    /// Replaces the body of an [`HttpError`](super::HttpError). Leaves other responses as they are.
    pub(super) fn show_error(self, mut response: Response) -> Response {
        let Some(ErrorDetail(detail)) = response.extensions_mut().remove() else {
            return response;
        };

        let title = response.status().canonical_reason().unwrap_or("Error");
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (title) " · Marea" }
                    link rel="icon" href="data:,";
                    style { (STYLE) }
                }
                body {
                    main {
                        h1 { (title) }
                        p role="alert" { (document::text::format_sentence(&detail)) }
                        p {
                            @if let Some(path) = &self.earlier_page { a href=(path) { "Back" } " · " }
                            a href="/" { "Overview" }
                        }
                    }
                }
            }
        };

        let headers = response.headers_mut();
        headers.remove(header::CONTENT_LENGTH);
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static("text/html; charset=utf-8"),
        );
        headers.insert(
            header::CONTENT_SECURITY_POLICY,
            HeaderValue::from_static(POLICY),
        );
        response.map(|_| page.into_string().into())
    }
}

/// Returns the path and query of the page from which a browser has come, if that belongs to this site.
pub fn find_earlier_page(headers: &HeaderMap) -> Option<String> {
    let earlier = Uri::try_from(headers.get(header::REFERER)?.as_bytes()).ok()?;
    let path = earlier.path_and_query()?.as_str();

    // Browsers take `//host` and `/\host` for another site.
    let is_own = earlier.authority()?.as_str() == headers.get(header::HOST)?
        && !path.starts_with("//")
        && !path.starts_with("/\\");
    is_own.then(|| path.to_owned())
}
