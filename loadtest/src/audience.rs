//! Measures a hall: phones load the form, vote and ask for their receipt, each on a connection of its own.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    time::Duration,
};

use anyhow::{Context, Result, anyhow, bail, ensure};
use bytes::Bytes;
use client::{Client, ContestSource, PutContestOptions};
use contests::templates::TemplateAnswers;
use futures::future::try_join_all;
use http_body_util::{BodyExt as _, Full};
use hyper::{Method, Request, client::conn::http1};
use hyper_util::rt::TokioIo;
use testkit::{Mongo, free_port, until};
use tokio::{
    net::TcpSocket,
    time::{Instant, sleep, sleep_until},
};

use crate::{
    contest::Servers,
    cpu::CpuTime,
    report::{NO_GOAL, Row, percentile},
    up::{Up, start_service},
};

/// Number of phones.
const PHONES: u32 = 10_000;
/// Time in which they begin, evenly.
const DURATION: Duration = Duration::from_millis(9_700);
/// Goal: 99th percentile of the time to load the form and have the vote received, in milliseconds.
const MAX_P99: f64 = 200.0;
/// Goal: 99th percentile of the time until the page says that the vote counts, in milliseconds.
const MAX_COUNTED_P99: f64 = 3_000.0;
/// Pauses of the page before it asks for the receipt, in milliseconds, as in `receipt.js`.
const RECEIPT_PAUSES: [u64; 10] = [
    700, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000, 10_000, 10_000, 10_000,
];
/// Time in which the standings have to show all votes.
const COUNT_TIMEOUT: Duration = Duration::from_secs(60);

/// Addresses and clients of the services.
struct Hall {
    forms: SocketAddr,
    receipts: SocketAddr,
    organizer: Client,
    reader: Client,
}

/// Measures `marea up --share`, and ingest and tally with real servers.
pub async fn measure() -> Result<Vec<Row>> {
    bootstrap::raise_open_files_limit();

    let embedded = {
        let shared = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let up = Up::start(&["--share", &shared.to_string()]).await?;
        let client = Client::new(&up.url, None)?;
        Hall {
            forms: shared,
            receipts: shared,
            organizer: client.clone(),
            reader: client,
        }
        .fill("`marea up --share`")
        .await?
    };

    let servers = Servers::start(1).await?;
    let mongo = Mongo::start().await.context("no MongoDB")?;
    let ingest = servers.start_ingest().await?;
    let mut variables = servers.variables();
    variables.push(("MAREA_MONGO", mongo.url("marea")));
    let tally = start_service("tally", &variables, servers.folder.path()).await?;

    let [forms, receipts] =
        [&ingest.url, &tally.url].map(|url| url.trim_start_matches("http://").parse());
    let organizer = Client::new(&ingest.url, None)?;
    let reader = Client::new(&tally.url, None)?;
    let hall = Hall {
        forms: forms?,
        receipts: receipts?,
        organizer,
        reader,
    };
    Ok(vec![
        embedded,
        hall.fill("RabbitMQ, Redis and MongoDB").await?,
    ])
}

impl Hall {
    async fn fill(&self, place: &str) -> Result<Row> {
        let choices = (0..8).map(|number| format!("song{number}")).collect();
        let answers = TemplateAnswers {
            title: "Best song?".into(),
            choices,
            ..TemplateAnswers::default()
        };
        self.organizer
            .put_contest(
                "hall",
                ContestSource::Template(&answers),
                PutContestOptions::default(),
            )
            .await?;

        let cpu = CpuTime::now();
        let start = Instant::now();
        let forms = self.forms;
        let receipts = self.receipts;
        let phones = (0..PHONES).map(|number| {
            tokio::spawn(use_phone(
                number,
                start + DURATION * number / PHONES,
                forms,
                receipts,
            ))
        });
        let times = try_join_all(phones.collect::<Vec<_>>())
            .await?
            .into_iter()
            .collect::<Result<Vec<_>>>()?;
        let cpu = CpuTime::now().since(&cpu).per(PHONES.into());
        let (mut received, mut counted): (Vec<f64>, Vec<f64>) = times.into_iter().unzip();

        until("each vote counts once", COUNT_TIMEOUT, || async {
            let totals = self.reader.standings("hall", &[]).await?.totals;
            ensure!(
                (totals.counted, totals.received()) == (PHONES.into(), PHONES.into()),
                "{totals:?}"
            );
            Ok(())
        })
        .await
        .map_err(|why| anyhow!(why))?;

        let p50 = percentile(&mut received, 50.0);
        let p99 = percentile(&mut received, 99.0);
        let shown = percentile(&mut counted, 99.0);
        Ok(Row {
            what: format!(
                "{PHONES} phones from two addresses load the form and vote within 10 s, {place}"
            ),
            ours: format!(
                "none refused, all counted once; received after p50 {p50:.0} ms, p99 {p99:.0} ms; `Counted` after p99 {shown:.0} ms; {cpu}"
            ),
            bare: NO_GOAL.into(),
            ratio: NO_GOAL.into(),
            goal: "p99 < 200 ms; `Counted` ≤ 3 s",
            met: p99 < MAX_P99 && shown <= MAX_COUNTED_P99,
        })
    }
}

/// Returns the milliseconds from the time at which a phone is due until its vote is received, and until it shows that the
/// vote counts.
async fn use_phone(
    number: u32,
    due: Instant,
    forms: SocketAddr,
    receipts: SocketAddr,
) -> Result<(f64, f64)> {
    sleep_until(due).await;
    let own = Ipv4Addr::new(127, 0, 0, if number.is_multiple_of(2) { 2 } else { 3 }).into();
    let mut connection = Connection::open(own, forms).await?;
    let form = connection
        .send(Method::GET, "/vote/hall", String::new())
        .await?
        .1;

    let answers = format!(
        "_n={}&choice=song{}",
        find_attribute(&form, "name=\"_n\" value")?,
        number % 8
    );
    let (status, page) = connection.send(Method::POST, "/vote/hall", answers).await?;
    ensure!(status == 202, "a vote was answered with {status}");
    let received = due.elapsed();

    let receipt = find_attribute(&page, "data-next")?;
    if receipts != forms {
        connection = Connection::open(own, receipts).await?;
    }
    for pause in RECEIPT_PAUSES {
        sleep(Duration::from_millis(pause)).await;
        if connection
            .send(Method::GET, receipt, String::new())
            .await?
            .1
            .contains("<h1>Counted")
        {
            return Ok((
                received.as_secs_f64() * 1e3,
                due.elapsed().as_secs_f64() * 1e3,
            ));
        }
    }

    bail!("{receipt} does not say that the vote counts")
}

fn find_attribute<'p>(page: &'p str, name: &str) -> Result<&'p str> {
    let value = page
        .split_once(&format!("{name}=\""))
        .and_then(|(_, rest)| rest.split('"').next());
    value.with_context(|| format!("the page has no {name}"))
}

/// Connection of a phone, with its cookie.
struct Connection {
    sender: http1::SendRequest<Full<Bytes>>,
    cookie: String,
}

impl Connection {
    async fn open(own: IpAddr, server: SocketAddr) -> Result<Self> {
        let socket = TcpSocket::new_v4()?;
        // Otherwise closed connections keep their ports for a minute, and the search for a free one takes all CPU time.
        socket.set_zero_linger()?;
        socket.bind((own, 0).into())?;
        let stream = socket.connect(server).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(Self {
            sender,
            cookie: String::new(),
        })
    }

    async fn send(&mut self, method: Method, path: &str, body: String) -> Result<(u16, String)> {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("host", "127.0.0.1")
            .header("cookie", &self.cookie);

        self.sender.ready().await?;
        let (head, body) = self
            .sender
            .send_request(request.body(Full::from(body))?)
            .await?
            .into_parts();

        if let Some(cookie) = head.headers.get("set-cookie") {
            cookie
                .to_str()?
                .split(';')
                .next()
                .unwrap_or_default()
                .clone_into(&mut self.cookie);
        }

        Ok((
            head.status.as_u16(),
            String::from_utf8(body.collect().await?.to_bytes().into())?,
        ))
    }
}
