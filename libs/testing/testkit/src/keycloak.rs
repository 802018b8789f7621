//! Keycloak, as a provider of OpenID Connect.
//!
//! Its realm `marea` has the public client `marea`, with the code flow and the device flow. Both require PKCE. ID tokens
//! list the paths of the user's groups in the claim `groups`. The users are `user-a` in `/team-a`, `user-b` in
//! `/team-b`, `user-ab` in both, and `user-none` in `/admins/team-a`. A password is the user's name followed by `-password`.

mod browser;

use std::process::Command;
use std::time::Duration;

use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use serde_json::{Value, json};

use self::browser::{Browser, FORM_TYPE, Page};
use crate::http::fetch_json;
use crate::{Folder, Process, free_port, http, programs};

/// Starts in under a minute on two busy cores.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// Time for a request of the administrator. The import of the realm takes 20 s on two busy cores.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(180);
/// Id and secret of the administrator's client.
const ADMIN: &str = "testkit";
/// The realm, without redirect URLs.
const REALM: &str = include_str!("keycloak/realm.json");
/// Type of the components that hold a realm's keys.
const KEY_PROVIDER: &str = "org.keycloak.keys.KeyProvider";
/// Provider of RSA keys for signatures.
const RSA_PROVIDER: &str = "rsa-generated";

/// A Keycloak server with the realm `marea`.
#[derive(Debug)]
pub struct Keycloak {
    url: String,
    issuer: String,
    process: Process,
    _folder: Folder,
}

impl Keycloak {
    /// Starts a server for one test, whose client accepts this redirect URL. Returns `None`, and reports a skipped
    /// test, if `servers/further.sh` has not installed Keycloak.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start(redirect_url: &str) -> Option<Self> {
        let [program] = programs::find_programs_of("further.sh", ["keycloak"])?;
        let folder = Folder::new("keycloak");
        let port = free_port();
        let url = format!("http://127.0.0.1:{port}");
        let mut command = Command::new(program);
        command.args([
            "start",
            "--optimized",
            "--cache=local",
            "--http-enabled=true",
            "--http-host=127.0.0.1",
        ]);
        command.args([format!("--http-port={port}"), format!("--hostname={url}")]);
        command.arg(format!("--bootstrap-admin-client-id={ADMIN}"));
        command.arg(format!("--bootstrap-admin-client-secret={ADMIN}"));
        // Java's optimizing compiler costs more time than it saves in a test.
        command
            .env("JAVA_OPTS_KC_HEAP", "-Xms128m -Xmx512m")
            .env("JAVA_OPTS_APPEND", "-XX:TieredStopAtLevel=1");
        let process = Process::start("keycloak", command, &folder.path().join("log"));
        let keycloak = Self {
            issuer: format!("{url}/realms/marea"),
            url,
            process,
            _folder: folder,
        };
        keycloak
            .process
            .await_ready(START_TIMEOUT, || keycloak.fetch_admin_token())
            .await;

        let mut realm: Value = serde_json::from_str(REALM).expect("the realm is JSON");
        realm["clients"][0]["redirectUris"] = json!([redirect_url]);
        keycloak.administer(Method::POST, "", Some(realm)).await;
        Some(keycloak)
    }

    /// Returns the URL of the issuer: plain HTTP, without a slash at its end.
    pub fn issuer(&self) -> &str {
        &self.issuer
    }

    /// Logs a user in for the code flow. Returns the redirect URL with its code and state, and does not open it.
    ///
    /// # Panics
    /// If Keycloak refuses the request or the user.
    pub async fn log_in(&self, authorization_url: &str, user: &str) -> String {
        let (_, page) = self.submit_login(authorization_url, user).await;
        assert!(
            !page.url.as_str().starts_with(&self.issuer),
            "{user} cannot log in: {page:?}"
        );
        page.url.into()
    }

    /// Logs a user in for the device flow, and grants the device access.
    ///
    /// # Panics
    /// If Keycloak refuses the code or the user.
    pub async fn approve_device(&self, verification_uri_complete: &str, user: &str) {
        let (mut browser, consent) = self.submit_login(verification_uri_complete, user).await;
        let code = consent.read_attribute(r#"name="code""#, "value");
        let status = browser
            .submit(&consent, &[("code", code.as_str()), ("accept", "")])
            .await;
        assert!(
            status.html.contains("Device Login Successful"),
            "{user} cannot approve the device: {status:?}"
        );
    }

    /// Disables a user, who can then neither log in nor refresh a token.
    ///
    /// # Panics
    /// If the user does not exist.
    pub async fn disable_user(&self, name: &str) {
        let path = self.find_user_path(name).await;
        self.administer(Method::PUT, &path, Some(json!({"enabled": false})))
            .await;
    }

    /// Removes a user from a group.
    ///
    /// # Panics
    /// If the user or the group does not exist.
    pub async fn leave_group(&self, user: &str, group: &str) {
        let user = self.find_user_path(user).await;
        let group = self
            .administer(Method::GET, &format!("/marea/group-by-path/{group}"), None)
            .await;
        self.administer(
            Method::DELETE,
            &format!("{user}/groups/{}", read_id(&group)),
            None,
        )
        .await;
    }

    /// Creates a new RSA key for signatures, and deletes the old ones. Refresh tokens have another key, and stay valid.
    ///
    /// # Panics
    /// If Keycloak refuses.
    pub async fn rotate_keys(&self) {
        let old = self
            .administer(
                Method::GET,
                &format!("/marea/components?type={KEY_PROVIDER}"),
                None,
            )
            .await;

        let config = json!({"priority": ["100"]});
        let new = json!({"name": "rotated", "providerId": RSA_PROVIDER, "providerType": KEY_PROVIDER, "config": config});
        self.administer(Method::POST, "/marea/components", Some(new))
            .await;

        for provider in old.as_array().expect("components are a list") {
            if provider["providerId"] == RSA_PROVIDER {
                self.administer(
                    Method::DELETE,
                    &format!("/marea/components/{}", read_id(provider)),
                    None,
                )
                .await;
            }
        }
    }

    /// Pauses the server by SIGSTOP: connections stay open and silent.
    pub fn pause(&self) {
        self.process.pause();
    }

    /// Resumes the server by SIGCONT.
    pub fn resume(&self) {
        self.process.resume();
    }

    /// Opens the login page in a new browser and submits it. Returns the browser and the next page.
    async fn submit_login(&self, url: &str, user: &str) -> (Browser, Page) {
        let mut browser = Browser::new(&self.issuer);
        let login = browser.open(url).await;
        let password = format!("{user}-password");
        let next = browser
            .submit(
                &login,
                &[("username", user), ("password", password.as_str())],
            )
            .await;
        (browser, next)
    }

    async fn find_user_path(&self, name: &str) -> String {
        let users = self
            .administer(
                Method::GET,
                &format!("/marea/users?exact=true&username={name}"),
                None,
            )
            .await;
        format!("/marea/users/{}", read_id(&users[0]))
    }

    /// Sends a request to a path below `/admin/realms`. Returns the answer, or `null` if it is empty.
    async fn administer(&self, method: Method, path: &str, body: Option<Value>) -> Value {
        let token = self
            .fetch_admin_token()
            .await
            .expect("Keycloak knows its administrator");
        let url = format!("{}/admin/realms{path}", self.url);
        let mut request = http()
            .request(method, url)
            .bearer_auth(token)
            .timeout(ADMIN_TIMEOUT);
        if let Some(body) = body {
            request = request.json(&body);
        }
        fetch_json(request)
            .await
            .unwrap_or_else(|error| panic!("{path}: {error}\n{}", self.process.tail()))
    }

    async fn fetch_admin_token(&self) -> Result<String, String> {
        let url = format!("{}/realms/master/protocol/openid-connect/token", self.url);
        let form = format!("grant_type=client_credentials&client_id={ADMIN}&client_secret={ADMIN}");
        let answer =
            fetch_json(http().post(url).header(CONTENT_TYPE, FORM_TYPE).body(form)).await?;
        answer["access_token"]
            .as_str()
            .map(str::to_owned)
            .ok_or_else(|| format!("no token in {answer}"))
    }
}

fn read_id(object: &Value) -> &str {
    object["id"]
        .as_str()
        .expect("the realm has this user, group or key")
}
