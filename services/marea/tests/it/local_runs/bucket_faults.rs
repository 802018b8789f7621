//! Buckets behind a slow line that breaks, and answers that only the stores of AWS and Google give.

use std::{
    fs,
    future::pending,
    io::Write as _,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{
    Router,
    http::{HeaderMap, StatusCode},
    routing::get,
};
use flate2::{Compression, write::GzEncoder};
use testkit::S3;
use testkit_base::user::{User, assert_reports};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::Mutex,
    task::block_in_place,
    time::{Instant, sleep, sleep_until},
};

use super::{PROGRAM, buckets::create_user_with_bucket};

/// A proxy whose connections share one slow line.
struct SlowLine {
    bytes_per_second: f64,
    /// Times at which all open connections break.
    breaks: Vec<Instant>,
    in_use: Mutex<()>,
    broken_connections: AtomicUsize,
}

impl SlowLine {
    /// Puts a line between the user and the server. It breaks after each of these numbers of seconds.
    async fn start(user: &mut User, s3: &S3, bytes_per_second: f64, breaks: &[u64]) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        user.variables[2].1 = format!("http://{}", listener.local_addr().expect("bound"));
        let breaks = breaks
            .iter()
            .map(|seconds| Instant::now() + Duration::from_secs(*seconds))
            .collect();
        let line = Arc::new(Self {
            bytes_per_second,
            breaks,
            in_use: Mutex::new(()),
            broken_connections: 0.into(),
        });
        let (shared, server) = (line.clone(), s3.url().replace("http://", ""));
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(
                    shared
                        .clone()
                        .connect(client, TcpStream::connect(&server).await.expect("it runs")),
                );
            }
        });
        line
    }

    async fn connect(self: Arc<Self>, mut client: TcpStream, mut server: TcpStream) {
        let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
        let await_break = async {
            match self.breaks.iter().find(|time| **time > Instant::now()) {
                Some(time) => sleep_until(*time).await,
                None => pending().await,
            }
        };
        tokio::select! {
            () = self.forward(from_client, to_server) => {}
            () = self.forward(from_server, to_client) => {}
            () = await_break => drop(self.broken_connections.fetch_add(1, Ordering::SeqCst)),
        }
    }

    async fn forward(&self, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) {
        let mut buffer = vec![0; 16 << 10];
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            let turn = self.in_use.lock().await;
            sleep(Duration::from_secs_f64(
                length as f64 / self.bytes_per_second,
            ))
            .await;
            drop(turn);
            if to.write_all(&buffer[..length]).await.is_err() {
                break;
            }
        }
    }
}

/// Fetches an object through the line, and saves a file that has it several times.
async fn copy_object(bytes: u32, copies: usize, bytes_per_second: f64, breaks: &[u64]) {
    let Some(s3) = S3::start().await else { return };
    let mut user = create_user_with_bucket(&s3);
    let content: Vec<u8> = (0..bytes / 4).flat_map(u32::to_le_bytes).collect();
    user.write("here/data", &content);
    assert_reports(
        &user.run_shell(
            "run fill --each here --save s3://lab/in",
            "cp {} {out}/{name}",
        ),
        0,
        &[],
    );
    let line = SlowLine::start(&mut user, &s3, bytes_per_second, breaks).await;
    let command = format!("cat {} > {{out}}/all", "{} ".repeat(copies));
    let ran = block_in_place(|| {
        user.run_shell(
            "run copy --each s3://lab/in --retries 0 --save s3://lab/out",
            &command,
        )
    });
    assert_reports(&ran, 0, &["saved 1 file"]);
    assert!(fs::read(s3.data().join("lab/out/all")).expect("saved") == content.repeat(copies));
    assert!(
        line.broken_connections.load(Ordering::SeqCst) >= 2,
        "the line has not broken both transfers"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn transfers_go_on_after_the_line_has_broken() {
    copy_object(6_000_000, 2, 2e6, &[2, 4, 6, 8]).await;
}

/// The download breaks after 17 s. The first part of the upload breaks too, and then takes 140 s.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn transfers_take_as_long_as_a_slow_line_needs() {
    copy_object(1_200_000, 7, 60e3, &[17, 40]).await;
}

/// Starts a stand-in for a store whose bucket `lab` has these keys, each with so many bytes. `objects` answers for them.
async fn start_store(keys: &[String], bytes: usize, objects: Router) -> User {
    let describe = |key| {
        let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
        format!("<Contents><Key>{key}</Key>{time}<ETag>\"1\"</ETag><Size>{bytes}</Size></Contents>")
    };
    let page = format!(
        "<ListBucketResult>{}</ListBucketResult>",
        keys.iter().map(describe).collect::<String>()
    );
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let mut user = User::new(PROGRAM);
    user.variables = vec![(
        "AWS_ENDPOINT_URL",
        format!("http://{}", listener.local_addr().expect("bound")),
    )];
    tokio::spawn(
        axum::serve(listener, objects.route("/lab", get(async move || page))).into_future(),
    );
    user
}

const VERSION_HEADERS: [(&str, &str); 2] = [
    ("etag", "\"1\""),
    ("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT"),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_expires_ends_the_run_once_with_that_cause() {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = requests.clone();
    let answer = async move || match counter.fetch_add(1, Ordering::SeqCst) {
        0..3 => (StatusCode::OK, VERSION_HEADERS, "a\n"),
        _ => (
            StatusCode::BAD_REQUEST,
            VERSION_HEADERS,
            "<Error><Code>ExpiredToken</Code></Error>",
        ),
    };
    let keys: Vec<_> = (100..200).map(|number| format!("in/{number}")).collect();
    let user = start_store(&keys, 2, Router::new().route("/lab/in/{name}", get(answer))).await;
    let run = || block_in_place(|| user.run("run texts --each s3://lab/in --workers 1 -- cat"));
    let ran = run();
    assert_reports(
        &ran,
        2,
        &[
            "the key has expired",
            "export a new key",
            "only what is missing",
        ],
    );
    assert_eq!(
        (
            ran.err.matches("expired").count(),
            requests.load(Ordering::SeqCst)
        ),
        (1, 4),
        "{}",
        ran.err
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn odd_keys_are_named_and_the_other_objects_are_pieces() {
    let keys = ["in/../a", "in//b", "in/c", "in/d&#x1;", "in/e"].map(str::to_owned);
    let objects = Router::new().route("/lab/in/{name}", get(async || (VERSION_HEADERS, "a\n")));
    let user = start_store(&keys, 2, objects).await;
    let ran = block_in_place(|| user.run("run texts --each s3://lab/in -- cat"));
    assert_reports(
        &ran,
        0,
        &[
            "warning: --each: left out 3 objects",
            "\"in//b\"",
            "2 of 2 pieces done",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_google_would_unpack_arrives_as_it_is_stored() {
    let mut packer = GzEncoder::new(vec![], Compression::default());
    packer.write_all(b"alpha\n").expect("in memory");
    let packed = packer.finish().expect("in memory");
    let bytes = packed.len();
    let answer = async move |request: HeaderMap| {
        let stored = [("x-goog-stored-content-encoding", "gzip")];
        if request
            .get("accept-encoding")
            .is_some_and(|accepted| accepted == "gzip")
        {
            Ok((
                VERSION_HEADERS,
                stored,
                [("content-encoding", "gzip")],
                packed,
            ))
        } else {
            Err((VERSION_HEADERS, stored, "alpha\n"))
        }
    };
    let user = start_store(
        &["in/a".to_owned()],
        bytes,
        Router::new().route("/lab/in/a", get(answer)),
    )
    .await;
    let ran = block_in_place(|| user.run_shell("run texts --each s3://lab/in", "gunzip < {}"));
    assert_eq!(ran.out, "alpha\n", "{}", ran.err);
}
