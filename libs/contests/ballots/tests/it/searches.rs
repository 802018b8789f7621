//! Counting while slow searches run.

use std::{
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use ballots::{BallotLog, Ledger, LogQuery, mongo::MongoBallots};
use futures::future::{join, join_all};
use testkit::Mongo;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

use crate::batches::{TestBatch, contest};

/// Duration of a search in a long log.
const SEARCH: Duration = Duration::from_secs(5);
/// Occurs in every search by a field, and nowhere else.
const MARK: &[u8] = b"fields.name";

/// Starts a proxy to the server that slows down searches, and returns its port.
async fn slow_down_searches(server: u16) -> u16 {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .expect("loopback has a free port");
    let port = listener
        .local_addr()
        .expect("a bound socket has an address")
        .port();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(forward(client, server));
        }
    });
    port
}

async fn forward(client: TcpStream, server: u16) -> std::io::Result<()> {
    let server = TcpStream::connect((Ipv4Addr::LOCALHOST, server)).await?;
    let ((mut asked, mut client), (mut answered, mut server)) =
        (client.into_split(), server.into_split());
    let back = tokio::spawn(async move { tokio::io::copy(&mut answered, &mut client).await });
    let mut bytes = vec![0; 64 << 10];
    while let length @ 1.. = asked.read(&mut bytes).await? {
        if bytes[..length].windows(MARK.len()).any(|part| part == MARK) {
            tokio::time::sleep(SEARCH).await;
        }
        server.write_all(&bytes[..length]).await?;
    }
    back.abort();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn ballots_are_counted_during_many_slow_searches() {
    let Some(server) = Mongo::shared().await else {
        return;
    };
    let port = slow_down_searches(server.port()).await;
    // Otherwise the driver would connect to the address that the replica set announces, past the proxy.
    let url = format!("mongodb://127.0.0.1:{port}/searches-{port}?directConnection=true");
    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let contest = contest("");
    TestBatch::new(&contest)
        .ballot("first", "x", None)
        .insert(&log)
        .await;

    let nobody = LogQuery {
        fields: crate::batches::filter_by("name", "nobody"),
        limit: 10,
        ..LogQuery::default()
    };
    let searching = join_all((0..30).map(|_| log.query_log("c", &nobody)));
    let began = Instant::now();
    let counting = async {
        for number in 0..5 {
            let batch = TestBatch::new(&contest).ballot(&format!("ballot-{number}"), "x", None);
            let verdicts = batch.insert(&log).await;
            log.write_entries(&[batch.entry(&verdicts)])
                .await
                .expect("an answer");
        }
        began.elapsed()
    };
    let (found, counted) = join(searching, counting).await;
    let (answered, refused): (Vec<_>, Vec<_>) = found.into_iter().partition(Result::is_ok);
    assert!(
        !answered.is_empty() && !refused.is_empty(),
        "{} answered",
        answered.len()
    );
    assert!(
        refused
            .iter()
            .all(|refused| refused.as_ref().is_err_and(ballots::Error::is_busy)),
        "{refused:?}"
    );
    testkit::assert_in_time("counting", counted, SEARCH);
}
