//! Requests by which people log in and out.

use reqwest::Method;
use task_model::api::{
    BrowserLogin, CurrentSession, DeviceLogin, LoginProvider, RedirectRequest, Session,
    SessionRequest,
};

use crate::{Client, Error};

impl Client {
    /// Returns whose token this client sends.
    pub async fn get_session(&self) -> Result<CurrentSession, Error> {
        self.get_json(self.build_url(&["sessions", "current"], &[])?)
            .await
    }

    /// Returns the provider at which people log in. The error is 404 if there is none.
    pub async fn get_login_provider(&self) -> Result<LoginProvider, Error> {
        self.get_json(self.build_url(&["sessions", "provider"], &[])?)
            .await
    }

    /// Begins a login in a browser, which the provider then sends to this address.
    pub async fn begin_browser_login(&self, redirect_uri: String) -> Result<BrowserLogin, Error> {
        let request = RedirectRequest { redirect_uri };
        self.request_json(
            Method::POST,
            self.build_url(&["sessions", "redirect"], &[])?,
            |r| r.json(&request),
        )
        .await
    }

    /// Begins a login that the person confirms in any browser.
    pub async fn begin_device_login(&self) -> Result<DeviceLogin, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["sessions", "device"], &[])?,
            |r| r,
        )
        .await
    }

    /// Completes a login. The error is `login-pending` until the person has confirmed it.
    pub async fn create_session(&self, request: &SessionRequest) -> Result<Session, Error> {
        self.request_json(Method::POST, self.build_url(&["sessions"], &[])?, |r| {
            r.json(request)
        })
        .await
    }

    /// Revokes this client's token, if it is that of a login.
    pub async fn end_session(&self) -> Result<(), Error> {
        self.send(
            &Method::DELETE,
            &self.build_url(&["sessions", "current"], &[])?,
            |r| r,
        )
        .await
        .map(drop)
    }
}
