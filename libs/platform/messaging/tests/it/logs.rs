//! What this crate logs: the cause of a failure, and never a ballot.

use std::fmt::{Debug, Write};
use std::sync::Once;

use messaging::rabbitmq::Config;
use messaging::topology::{SCORES, VOTES};
use messaging::{HandlerError, Message, PublishError, Route};
use parking_lot::Mutex;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber, span};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use crate::support::{
    Consumer, ScriptedHandler, connect_without_tasks, expect_confirms, wait_until,
};

/// Content of a ballot. Lines of concurrent tests do not contain it.
const SECRET: &str = "xanadu";

static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Collects the log lines of this crate, including spans.
struct LogCollector;

#[derive(Default)]
struct Line(String);

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        write!(self.0, "{field}={value:?} ").unwrap();
    }
}

impl<S: Subscriber> Layer<S> for LogCollector {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        if event.metadata().target().starts_with("messaging") {
            let mut line = Line::default();
            event.record(&mut line);
            LINES.lock().push(line.0);
        }
    }

    fn on_new_span(&self, attributes: &span::Attributes<'_>, _: &span::Id, _: Context<'_, S>) {
        let mut line = Line::default();
        attributes.record(&mut line);
        LINES.lock().push(line.0);
    }
}

fn keep_logs() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| tracing_subscriber::registry().with(LogCollector).init());
}

fn secret(id: &str) -> Message {
    let body = format!("a vote for {SECRET}").into_bytes();
    Message::binary(
        "dev.marea.test.v1",
        id.to_owned(),
        "contests/bands",
        jiff::Timestamp::now(),
        body.into(),
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn logs_never_quote_a_ballot() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    keep_logs();
    let url = broker.create_vhost("messaging-logs").await;
    let bus = connect_without_tasks(Config::new(&url)).await;
    let handler = ScriptedHandler::new(|id, times| match (id, times) {
        ("unfit", _) => Err(HandlerError::fail(format!("there is no band `{SECRET}`"))),
        ("panic", _) => std::panic::panic_any(format!("what is `{SECRET}`?")),
        _ => Ok(()),
    });
    let consumer = Consumer::start(&bus, &VOTES, handler);
    let route = |group| Route::Ballots {
        key: format!("votes.bands.{SECRET}").into(),
        group,
        index: 0,
    };
    for id in ["unfit", "panic", "good"] {
        expect_confirms([bus.publish(&route(&VOTES), secret(id)).await]);
    }
    wait_until("two dead letters", async || {
        bus.list_dead_letters(9).await.unwrap().len() == 2
    })
    .await;
    assert!(
        bus.list_dead_letters(9)
            .await
            .unwrap()
            .iter()
            .all(|letter| letter.reason.contains(SECRET))
    );
    consumer.stop().await;

    // If the broker returns a message, neither the log nor the error may contain the routing key.
    expect_confirms([bus.publish(&route(&SCORES), secret("routed")).await]);
    remove(&url, &SCORES.member_name(0)).await;
    expect_confirms([bus.publish(&route(&SCORES), secret("returned")).await]);
    let refused = bus.publish(&Route::Fact(SECRET), secret("unbound")).await;
    assert!(
        matches!(&refused, Err(PublishError::Refused(why)) if !why.contains(SECRET)),
        "{refused:?}"
    );

    let lines = LINES.lock();
    assert!(
        lines.iter().any(|line| line.contains("gave up a message")),
        "{lines:#?}"
    );
    let quoted: Vec<_> = lines.iter().filter(|line| line.contains(SECRET)).collect();
    assert!(quoted.is_empty(), "{quoted:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_login_that_is_refused_after_the_start_is_logged_as_such() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    keep_logs();
    let _bus =
        connect_without_tasks(Config::new(broker.create_vhost("messaging-login").await)).await;
    broker.delete_vhost("messaging-login").await;
    wait_until("a line in the log", async || {
        LINES
            .lock()
            .iter()
            .any(|line| line.contains("refused the login"))
    })
    .await;
}

async fn remove(url: &str, queue: &str) {
    let connection = lapin::Connection::connect(url, lapin::ConnectionProperties::default())
        .await
        .unwrap();
    let channel = connection.create_channel().await.unwrap();
    channel
        .queue_delete(queue.into(), lapin::options::QueueDeleteOptions::default())
        .await
        .unwrap();
}
