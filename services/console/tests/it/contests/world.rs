//! Ingest and tally in one process, with the page in front of them.

use std::{sync::Arc, time::Duration};

use axum::{http::Uri, response::Redirect, routing::get};
use ballots::embedded::EmbeddedBallots;
use blobs::embedded::EmbeddedBlobs;
use bootstrap::{Access, Context, Secret, app, http::Server, issue_token};
use counters::EmbeddedCounterStore;
use embedded::Database;
use ingest::{FrontService, Ingest};
use messaging::embedded::EmbeddedBus;
use reqwest::{Client, Response, StatusCode, redirect::Policy};
use serde_json::{Value, json};
use tally::{Stores, TallyService};
use task_model::{Tenant, access::Scope};
use task_records::Records;
use task_states::embedded::EmbeddedStateStore;
use testkit::until;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::pages::expect_accepted;

/// Longer than any step takes on a busy machine.
pub const LONG: Duration = Duration::from_secs(90);

/// Time after which ingest answers that the outcome of a ballot is unknown.
pub const MAX_ANSWER_DELAY: Duration = Duration::from_secs(1);

/// Value of hidden fields, which no page may show.
pub const HIDDEN: &str = "Zaphod-the-hidden";

/// Site that may embed standings.
pub const EMBEDDING_SITE: &str = "https://faculty.example";

/// A contest with limits, hidden and optional fields, and a title that must never become markup.
const CLUBS: &str = "name: clubs
title: Best <club>
kind: votes
fields:
  club:    {type: string, max_length: 12}
  level:   {type: integer, min: 1, max: 3, optional: true}
  day:     {type: string, values: [monday, friday]}
  comment: {type: string, optional: true}
  outcome: {type: string, optional: true}
tallies:
  clubs:  {by: [club]}
  levels: {by: [club], sum: level}
voters: {required: true, max_ballots: 2}
hidden: [voter, comment]
";

pub struct World {
    /// URL of the API.
    pub api: String,
    /// URL of the page.
    pub page: String,
    pub http: Client,
    stop: CancellationToken,
    _folder: tempfile::TempDir,
}

impl Drop for World {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl World {
    pub async fn new() -> Self {
        Self::with(async |records| Access::allow_local(records, Tenant::local())).await
    }

    pub async fn with(access: impl AsyncFnOnce(Records) -> Access) -> Self {
        Self::create(access, Secret::default()).await
    }

    /// Requires tokens. The page has one for frames on other sites.
    pub async fn with_embed_token() -> Self {
        let tenant = Tenant {
            name: "shop".parse().expect("a label"),
            every_namespace: false,
            ..Tenant::local()
        };
        let (token, secret) = issue_token(tenant.name.clone(), [Scope::Read], None, String::new());
        let access = async |records: Records| {
            records.access().put_tenant(&tenant).await.expect("stored");
            records.access().put_token(&token).await.expect("stored");
            tokens(records).await
        };
        Self::create(access, secret).await
    }

    pub async fn create(access: impl AsyncFnOnce(Records) -> Access, embed_token: Secret) -> Self {
        bootstrap::install_tls();
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("clubs.yaml"), CLUBS).expect("written");
        let database = Database::open_temporary().expect("a database");
        let context = context(&database, access).await;
        let stop = CancellationToken::new();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let api = format!("http://{}", listener.local_addr().expect("bound"));
        let contests = folder.path().to_string_lossy().into_owned();
        let config = ingest::Config {
            samples: true,
            draw_key: "key".into(),
            contests,
            ..ingest::Config::default()
        };
        let ingest = Ingest::start(&context, &config).await;
        let stores = Stores {
            ballots: Arc::new(
                EmbeddedBallots::open(database.clone())
                    .await
                    .expect("tables"),
            ),
            counters: Arc::new(EmbeddedCounterStore::open(database).await.expect("tables")),
        };
        let config = tally::Config {
            listen: None,
            sweep_seconds: 1,
            ..tally::Config::default()
        };
        let tally = TallyService::new(&context, stores, &config);
        let routes = ingest::routes(&ingest).merge(tally::routes(&tally));
        let front = FrontService::new(ingest.clone(), app(&context, routes));
        let stopped = stop.clone();
        tokio::spawn(async move {
            let serving = Server::default().serve_service(listener, front, stopped.clone());
            tokio::join!(
                serving,
                ingest.maintain(&stopped),
                tally::run_counting(&tally, &config, stopped.clone())
            );
        });
        let page = page(api.clone(), embed_token, stop.clone()).await;
        let http = Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .redirect(Policy::none())
            .build()
            .expect("a client");
        Self {
            api,
            page,
            http,
            stop,
            _folder: folder,
        }
    }

    /// Casts ballots through the API.
    pub async fn cast(&self, contest: &str, ballots: &Value) {
        let post = self
            .http
            .post(format!("{}/contests/{contest}/ballots", self.api))
            .json(ballots);
        let answer = post.send().await.expect("answered");
        expect_accepted(answer).await;
    }

    /// Casts a number of votes for a band.
    pub async fn bands(&self, name: &str, times: usize) {
        let vote = json!({ "name": name, "album": "Leyenda", "year": 1989, "rank": 5 });
        self.cast("bands", &vec![vote; times].into()).await;
    }

    /// Waits until the totals have these values.
    pub async fn totals(&self, contest: &str, wanted: &[(&str, u64)]) {
        let looked = until("the totals", LONG, || async {
            let answer = self
                .http
                .get(format!("{}/contests/{contest}/standings", self.api))
                .send()
                .await;
            let body: Value = answer
                .map_err(|e| e.to_string())?
                .json()
                .await
                .map_err(|e| e.to_string())?;
            let as_wanted = wanted.iter().all(|(name, n)| body["totals"][*name] == *n);
            if as_wanted {
                Ok(())
            } else {
                Err(body.to_string())
            }
        });
        looked.await.expect("counted");
    }

    pub async fn open(&self, path: &str) -> Response {
        self.http
            .get(format!("{}{path}", self.page))
            .send()
            .await
            .expect("answered")
    }

    pub async fn read(&self, path: &str) -> (StatusCode, String) {
        let answer = self.open(path).await;
        (answer.status(), answer.text().await.expect("text"))
    }

    /// Sends a form.
    pub async fn send(&self, path: &str, fields: &[(&str, &str)]) -> Response {
        self.post(path, fields, None).await
    }

    /// Sends a form, with a cookie if given.
    pub async fn post(
        &self,
        path: &str,
        fields: &[(&str, &str)],
        cookie: Option<&str>,
    ) -> Response {
        let body = fields.iter().map(|(name, value)| {
            let value =
                percent_encoding::utf8_percent_encode(value, percent_encoding::NON_ALPHANUMERIC);
            format!("{name}={value}")
        });
        let post = self
            .http
            .post(format!("{}{path}", self.page))
            .header("origin", &self.page);
        let post = post.header("content-type", "application/x-www-form-urlencoded");
        let post = cookie
            .into_iter()
            .fold(post, |post, cookie| post.header("cookie", cookie));
        post.body(body.collect::<Vec<_>>().join("&"))
            .send()
            .await
            .expect("answered")
    }
}

async fn context(database: &Database, access: impl AsyncFnOnce(Records) -> Access) -> Context {
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database.clone()).await.expect("tables"),
    ));
    let states = Arc::new(
        EmbeddedStateStore::open(database.clone())
            .await
            .expect("tables"),
    );
    let bus = Arc::new(EmbeddedBus::open(database.clone()).await.expect("tables"));
    let access = access(records.clone()).await;
    Context::new("contests", bus, records, states, access)
}

async fn page(server: String, embed_token: Secret, stop: CancellationToken) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = format!("http://{}", listener.local_addr().expect("bound"));
    let embed_origins = vec![EMBEDDING_SITE.to_owned()];
    // As in `console::run`, the pages for an audience are at the address of the API.
    let api = server.clone();
    let to_api = get(move |uri: Uri| {
        std::future::ready(Redirect::temporary(&format!("{api}{}", uri.path())))
    });
    let config = console::Config {
        server,
        secure_cookie: false,
        embed_origins,
        embed_token,
        ..console::Config::default()
    };
    let routes = console::routes(&config, stop.clone())
        .expect("an address")
        .route("/screen/{contest}", to_api);
    tokio::spawn(bootstrap::serve(listener, routes, None, stop));
    address
}

/// Requires tokens, of which there are none.
pub async fn tokens(records: Records) -> Access {
    Access::require_tokens(records, &Secret::default())
}
