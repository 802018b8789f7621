//! As much of a browser as Keycloak's forms need: cookies and redirects.

use std::collections::BTreeMap;

use reqwest::header::{CONTENT_TYPE, COOKIE, LOCATION, SET_COOKIE};
use reqwest::redirect::Policy;
use reqwest::{Client, RequestBuilder, Response, Url};

use crate::http::client_builder;

/// Content type of a submitted form.
pub(super) const FORM_TYPE: &str = "application/x-www-form-urlencoded";
/// A login needs two redirects in a row; more than this is a loop.
const MAX_REDIRECTS: usize = 10;

/// A browser that stays within one realm.
pub(super) struct Browser {
    client: Client,
    realm_url: String,
    cookies: BTreeMap<String, String>,
}

/// A page of the realm, or the target of a redirect that leaves it. The latter has no HTML.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) url: Url,
    pub(super) html: String,
}

impl Browser {
    pub(super) fn new(realm_url: &str) -> Self {
        let client = client_builder().redirect(Policy::none()).build();
        let client = client.expect("a plain client needs nothing from its surroundings");
        Self {
            client,
            realm_url: realm_url.to_owned(),
            cookies: BTreeMap::new(),
        }
    }

    pub(super) async fn open(&mut self, url: &str) -> Page {
        assert!(
            url.starts_with(&self.realm_url),
            "{url} is not a page of {}",
            self.realm_url
        );
        let request = self.client.get(url);
        self.load(request).await
    }

    /// Submits the first form of a page.
    pub(super) async fn submit(&mut self, page: &Page, fields: &[(&str, &str)]) -> Page {
        let action = page
            .url
            .join(&page.read_attribute("<form", "action"))
            .expect("a form's action is a URL");
        // A form has the encoding of a query.
        let mut encoded = action.clone();
        encoded.query_pairs_mut().clear().extend_pairs(fields);
        let form = encoded.query().unwrap_or_default().to_owned();
        let request = self
            .client
            .post(action)
            .header(CONTENT_TYPE, FORM_TYPE)
            .body(form);
        self.load(request).await
    }

    /// Sends a request, and follows redirects within the realm.
    async fn load(&mut self, mut request: RequestBuilder) -> Page {
        for _ in 0..MAX_REDIRECTS {
            let cookies: Vec<String> = self
                .cookies
                .iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            let response = request
                .header(COOKIE, cookies.join("; "))
                .send()
                .await
                .expect("Keycloak answers");
            self.keep_cookies(&response);

            let url = response.url().clone();
            let Some(target) = find_redirect(&response) else {
                return Page {
                    url,
                    html: response
                        .text()
                        .await
                        .expect("Keycloak sends the whole page"),
                };
            };
            if !target.as_str().starts_with(&self.realm_url) {
                return Page {
                    url: target,
                    html: String::new(),
                };
            }
            request = self.client.get(target);
        }

        panic!("Keycloak redirects more than {MAX_REDIRECTS} times");
    }

    /// Stores the cookies of a response. Keycloak deletes a cookie by an empty value.
    fn keep_cookies(&mut self, response: &Response) {
        let headers = response.headers().get_all(SET_COOKIE);
        let cookies = headers
            .iter()
            .filter_map(|header| header.to_str().ok()?.split(';').next()?.split_once('='));
        for (name, value) in cookies {
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        self.cookies.retain(|_, value| !value.is_empty());
    }
}

impl Page {
    /// Returns the value of the first attribute with this name after the text `after`.
    pub(super) fn read_attribute(&self, after: &str, name: &str) -> String {
        let start = format!("{name}=\"");
        let value = self
            .html
            .split_once(after)
            .and_then(|(_, rest)| rest.split_once(start.as_str())?.1.split_once('"'));
        let (value, _) =
            value.unwrap_or_else(|| panic!("expected `{after}` with `{name}` in {self:?}"));
        value.replace("&amp;", "&")
    }
}

fn find_redirect(response: &Response) -> Option<Url> {
    let location = response.headers().get(LOCATION)?.to_str().ok()?;
    response.url().join(location).ok()
}
