//! An organizer in a world that requires tokens.

use std::time::Instant;

use bootstrap::{Access, Secret, issue_token};
use reqwest::{Response, StatusCode};
use task_model::{Tenant, access::Scope};
use task_records::Records;

use super::world::{LONG, MAX_ANSWER_DELAY, World};
use crate::pages::header;

/// Token of the administrator.
pub const ADMIN_TOKEN: &str =
    "mrt_0123456789ab_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
/// Path of the page that manages the contest of [`Organizer::create`].
pub const MANAGE: &str = "/organize/contests/best-song";

pub struct Organizer {
    pub world: World,
    /// Token with only the scope `contests`.
    pub token: String,
}

impl Organizer {
    /// Starts a world whose page has a token for frames.
    pub async fn new() -> Self {
        let tenant = Tenant {
            name: "choir".parse().expect("a label"),
            every_namespace: false,
            ..Tenant::local()
        };
        let (own, secret) =
            issue_token(tenant.name.clone(), [Scope::Contests], None, String::new());
        let (for_frames, embed_token) =
            issue_token(tenant.name.clone(), [Scope::Read], None, String::new());
        let access = async |records: Records| {
            records.access().put_tenant(&tenant).await.expect("stored");
            records.access().put_token(&own).await.expect("stored");
            records
                .access()
                .put_token(&for_frames)
                .await
                .expect("stored");
            Access::require_tokens(records, &Secret::from(ADMIN_TOKEN.to_owned()))
        };
        Self {
            world: World::create(access, embed_token).await,
            token: secret.expose().to_owned(),
        }
    }

    pub async fn open(&self, path: &str) -> Response {
        let request = self.world.http.get(format!("{}{path}", self.world.page));
        request
            .header("cookie", format!("marea_token={}", self.token))
            .send()
            .await
            .expect("answered")
    }

    /// Returns the content of a page or file. Keeps a byte-order mark.
    pub async fn read(&self, path: &str) -> (StatusCode, String) {
        let answer = self.open(path).await;
        (
            answer.status(),
            String::from_utf8(answer.bytes().await.expect("read").to_vec()).expect("UTF-8"),
        )
    }

    pub async fn send(&self, path: &str, fields: &[(&str, &str)]) -> Response {
        self.world
            .post(path, fields, Some(&format!("marea_token={}", self.token)))
            .await
    }

    /// Sends the form for a contest file.
    pub async fn paste_file(&self, text: &str) -> Response {
        let request = self
            .world
            .http
            .post(format!("{}/organize/file", self.world.page));
        let form = reqwest::multipart::Form::new().text("text", text.to_owned());
        request
            .header("cookie", format!("marea_token={}", self.token))
            .multipart(form)
            .send()
            .await
            .expect("answered")
    }

    /// Creates the open contest `best-song`, with these further fields of the form.
    pub async fn create(&self, more: &[(&str, &str)]) {
        let fields = [
            ("title", "Best song?"),
            ("choices", "Luna\r\n=Sol\r\n"),
            ("opens_at_once", "true"),
        ];
        let answer = self
            .send("/organize/new", &[&fields[..], more].concat())
            .await;
        let location = header(&answer, "location");
        assert_eq!(location, MANAGE, "{}", answer.text().await.expect("text"));
    }

    /// Votes in `best-song` as a phone without cookies. `fields` is the body of the form.
    pub async fn vote(&self, fields: &str) {
        let request = self
            .world
            .http
            .post(format!("{}/vote/best-song", self.world.api));
        let request = request.header("content-type", "application/x-www-form-urlencoded");
        let body = format!("_n={}&{fields}", uuid::Uuid::now_v7().simple());
        let began = Instant::now();
        let answer = request.body(body).send().await.expect("answered");
        let mark = if answer.status() == 503 && began.elapsed() >= MAX_ANSWER_DELAY {
            testkit::TIMED_OUT
        } else {
            ""
        };
        assert!(
            answer.status().as_u16() < 400,
            "{mark}{}",
            answer.text().await.expect("text")
        );
    }

    /// Waits until a page contains a text, and returns the page.
    pub async fn wait_for(&self, path: &str, part: &str) -> String {
        let page = testkit::until(part, LONG, || async {
            let (_, page) = self.read(path).await;
            if page.contains(part) {
                Ok(page)
            } else {
                Err(page)
            }
        });
        page.await.expect("shown")
    }
}
