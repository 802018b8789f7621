//! Ballots over gRPC.

use futures::StreamExt;
use ingest::proto::{self, CastRequest, ingest_client::IngestClient, value::Value as Sent};
use tonic::{Code, transport::Channel};

use crate::{
    harness::{Environment, Harness, HarnessOptions},
    on_both,
    stalls::{has_just_stalled, unwrap_in_time},
};

on_both! {
    valid_ballots_are_accepted_and_invalid_ones_reported,
    a_stream_is_acknowledged_message_by_message,
    closing_a_contest_ends_streams_and_refuses_calls,
    each_refusal_has_its_status_code,
    reflection_and_health_are_served,
    calls_and_stream_messages_are_counted_as_requests,
    a_stream_continues_after_a_message_without_valid_ballots,
}

pub async fn start_client(environment: Environment) -> (Harness, IngestClient<Channel>) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let channel = Channel::from_shared(harness.url.clone())
        .unwrap()
        .connect()
        .await
        .unwrap();
    let client = IngestClient::new(channel).max_decoding_message_size(64 << 20);
    (harness, client)
}

pub fn ballot(name: &str, rank: i64) -> proto::Ballot {
    let text = |text: &str| proto::Value {
        value: Some(Sent::Text(text.to_owned())),
    };
    let number = |number| proto::Value {
        value: Some(Sent::Integer(number)),
    };
    let values = vec![text(name), text("Leyenda"), number(1989), number(rank)];
    proto::Ballot {
        id: String::new(),
        voter: String::new(),
        values,
    }
}

pub fn request(ballots: Vec<proto::Ballot>) -> CastRequest {
    let fields = ["name", "album", "year", "rank"].map(str::to_owned).into();
    CastRequest {
        contest: "bands".to_owned(),
        fields,
        voter: "Zoë".to_owned(),
        ballots,
    }
}

/// Casts ballots. Ends the test with a time-out if the broker confirmed too late, as it can on a busy machine.
pub async fn cast_in_time(
    client: &mut IngestClient<Channel>,
    request: CastRequest,
) -> proto::CastReply {
    unwrap_in_time(client.cast(request).await).into_inner()
}

async fn valid_ballots_are_accepted_and_invalid_ones_reported(environment: Environment) {
    let (harness, mut client) = start_client(environment).await;
    let reply = cast_in_time(&mut client, request(vec![ballot(" a ", 5)])).await;
    assert_eq!((reply.accepted, &reply.first_id), (1, &reply.last_id));
    let received = harness.received.expect_ballot(&reply.first_id).await;
    assert_eq!(
        (received.values[0].as_str(), received.voter.as_deref()),
        ("a", Some("Zoë"))
    );
    let mixed = cast_in_time(
        &mut client,
        request(vec![ballot("a", 5), ballot("b", 6), ballot("", 1)]),
    )
    .await;
    assert_eq!((mixed.accepted, mixed.rejections), (1, 2));
    let rejected: Vec<_> = mixed
        .rejected
        .iter()
        .map(|r| (r.position, r.field.as_str()))
        .collect();
    assert_eq!(rejected, [(1, "rank"), (2, "name")]);
}

async fn a_stream_is_acknowledged_message_by_message(environment: Environment) {
    let (harness, mut client) = start_client(environment).await;
    // A large message waits for the previous reply. A busy machine cannot confirm all 50 within ingest's one second.
    for (size, unanswered) in [(10, 50), (1_000, 1)] {
        let mut messages = (0..50).map(|n| {
            let message = request(
                (0..size)
                    .map(|i| ballot("a", 1 + i64::from((i + n) % 5)))
                    .collect(),
            );
            // The contest and fields of the first message apply to the following ones.
            if n == 0 {
                message
            } else {
                CastRequest {
                    contest: String::new(),
                    fields: vec![],
                    ..message
                }
            }
        });
        let (sender, sent) = futures::channel::mpsc::unbounded();
        let mut send_next = || match messages.next() {
            Some(message) => sender.unbounded_send(message).unwrap(),
            None => sender.close_channel(),
        };
        (0..unanswered).for_each(|_| send_next());
        let replies = client.cast_stream(sent).await.unwrap().into_inner();
        let replies: Vec<_> = replies
            .map(unwrap_in_time)
            .inspect(|_| send_next())
            .collect()
            .await;
        assert_eq!(replies.len(), 50);
        assert!(replies.iter().all(|reply| reply.accepted == size));
        let requests = replies
            .iter()
            .map(|reply| reply.first_id.strip_suffix(".0").unwrap());
        let ids: Vec<_> = requests
            .flat_map(|request| (0..size).map(move |n| format!("{request}.{n}")))
            .collect();
        harness.received.expect_ballots(&ids).await;
    }
}

async fn closing_a_contest_ends_streams_and_refuses_calls(environment: Environment) {
    let (harness, mut client) = start_client(environment).await;
    let (sender, messages) = futures::channel::mpsc::unbounded();
    sender
        .unbounded_send(request(vec![ballot("in time", 5)]))
        .unwrap();
    let mut replies = client.cast_stream(messages).await.unwrap().into_inner();
    assert_eq!(unwrap_in_time(replies.message().await).unwrap().accepted, 1);
    harness.set_open(false).await;
    sender
        .unbounded_send(request(vec![ballot("late", 5)]))
        .unwrap();
    let status = replies.message().await.unwrap_err();
    assert_eq!(status.code(), Code::FailedPrecondition, "{status:?}");
    assert!(replies.message().await.unwrap().is_none());
    let status = client
        .cast(request(vec![ballot("late", 5)]))
        .await
        .unwrap_err();
    assert_eq!(status.code(), Code::FailedPrecondition, "{status:?}");
    harness.received.wait_for_name("in time", 1).await;
    assert_eq!(harness.received.count_name("late"), 0);
}

async fn each_refusal_has_its_status_code(environment: Environment) {
    let (_harness, mut client) = start_client(environment).await;
    let changed = |change: fn(&mut CastRequest)| {
        let mut message = request(vec![ballot("a", 5)]);
        change(&mut message);
        message
    };
    let cases = [
        (
            changed(|m| m.contest = "nothing".to_owned()),
            Code::NotFound,
        ),
        (
            changed(|m| m.fields[0] = "colour".to_owned()),
            Code::InvalidArgument,
        ),
        (changed(|m| m.fields.clear()), Code::InvalidArgument),
        (changed(|m| m.ballots.clear()), Code::InvalidArgument),
        (
            changed(|m| m.ballots = vec![ballot("a", 6)]),
            Code::InvalidArgument,
        ),
        (
            changed(|m| m.ballots = vec![ballot("a", 5); 10_001]),
            Code::InvalidArgument,
        ),
        (
            changed(|m| m.ballots = vec![ballot(&"x".repeat(5 << 20), 5)]),
            Code::OutOfRange,
        ),
        (
            changed(|m| m.ballots = vec![ballot(&"x".repeat(1 << 20), 5)]),
            Code::OutOfRange,
        ),
    ];
    for (message, expected) in cases {
        let status = client.cast(message).await.unwrap_err();
        assert_eq!(status.code(), expected, "{status:?}");
    }
    assert_eq!(
        cast_in_time(&mut client, request(vec![ballot("good", 5)]))
            .await
            .accepted,
        1
    );
}

/// A stall can make a readiness check miss its deadline, which is a time-out.
#[track_caller]
fn assert_serving(status: i32) {
    let mark = if has_just_stalled() {
        testkit::TIMED_OUT
    } else {
        ""
    };
    assert!(
        status == tonic_health::ServingStatus::Serving as i32,
        "{mark}the status is {status}"
    );
}

async fn reflection_and_health_are_served(environment: Environment) {
    use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};
    let (harness, _client) = start_client(environment).await;
    let is_ready = async || {
        harness
            .http
            .get(format!("{}/readyz", harness.url))
            .send()
            .await?
            .error_for_status()
    };
    testkit::until("the service is ready", testkit::HANG_TIMEOUT, is_ready)
        .await
        .unwrap();
    let channel = Channel::from_shared(harness.url.clone())
        .unwrap()
        .connect()
        .await
        .unwrap();
    let mut health = HealthClient::new(channel.clone());
    let check_request = |service: &str| HealthCheckRequest {
        service: service.to_owned(),
    };
    for service in ["", "marea.ingest.v1.Ingest"] {
        let state = health
            .check(check_request(service))
            .await
            .unwrap()
            .into_inner();
        assert_serving(state.status);
    }
    assert_eq!(
        health
            .check(check_request("somebody.Else"))
            .await
            .unwrap_err()
            .code(),
        Code::NotFound
    );
    // A watching client sees when the service stops, and only then the stream ends.
    let mut watched = health.watch(check_request("")).await.unwrap().into_inner();
    assert_serving(watched.next().await.unwrap().unwrap().status);
    // An unknown service is an error for a check and a status for a watch.
    let mut unknown = health
        .watch(check_request("somebody.Else"))
        .await
        .unwrap()
        .into_inner();
    let status = tonic_health::pb::health_check_response::ServingStatus::ServiceUnknown;
    assert_eq!(unknown.next().await.unwrap().unwrap().status(), status);
    // Tools use either name of the protocol.
    macro_rules! list_services {
        ($version:ident) => {{
            use tonic_reflection::pb::$version::{
                ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
                server_reflection_request::MessageRequest,
            };
            let list = ServerReflectionRequest {
                host: String::new(),
                message_request: Some(MessageRequest::ListServices(String::new())),
            };
            let mut client = ServerReflectionClient::new(channel.clone());
            let answer = client
                .server_reflection_info(futures::stream::iter([list]))
                .await
                .unwrap();
            format!("{:?}", answer.into_inner().next().await.unwrap().unwrap())
        }};
    }
    for listed in [list_services!(v1), list_services!(v1alpha)] {
        assert!(listed.contains("marea.ingest.v1.Ingest"), "{listed}");
    }
    harness.context.stopping.cancel();
    assert_eq!(
        watched.next().await.unwrap().unwrap().status,
        tonic_health::ServingStatus::NotServing as i32
    );
    assert!(watched.next().await.is_none());
}

async fn calls_and_stream_messages_are_counted_as_requests(environment: Environment) {
    let (harness, mut client) = start_client(environment).await;
    let read_counter = async |call: &str, status: u16| -> u64 {
        let metrics = harness
            .http
            .get(format!("{}/metrics", harness.url))
            .send()
            .await
            .unwrap()
            .text()
            .await
            .unwrap();
        let series = format!(
            "http_requests_total{{method=\"POST\",path=\"/marea.ingest.v1.Ingest/{call}\",status=\"{status}\"}} "
        );
        metrics
            .lines()
            .find_map(|line| line.strip_prefix(&series))
            .map_or(0, |count| count.parse().unwrap())
    };
    let read_counters = async |status: u16| {
        (
            read_counter("Cast", status).await,
            read_counter("CastStream", status).await,
        )
    };
    let before = [read_counters(202).await, read_counters(400).await];
    cast_in_time(&mut client, request(vec![ballot("a", 5)])).await;
    client
        .cast(request(vec![ballot("a", 6)]))
        .await
        .unwrap_err();
    // Requests that tonic itself refuses are counted too.
    client
        .cast(request(vec![ballot(&"x".repeat(5 << 20), 5)]))
        .await
        .unwrap_err();
    let valid = || request(vec![ballot("a", 5)]);
    let empty = request(vec![]);
    let messages = vec![valid(), valid(), empty, valid()];
    let replies = client
        .cast_stream(futures::stream::iter(messages))
        .await
        .unwrap()
        .into_inner();
    let replies: Vec<_> = replies.collect().await;
    for reply in replies.iter().take(2) {
        unwrap_in_time(reply.clone());
    }
    assert_eq!(replies.len(), 3);
    // Other tests count in the same process, so these are lower bounds.
    let after = [read_counters(202).await, read_counters(400).await];
    let ([accepted_before, refused_before], [accepted, refused]) = (before, after);
    assert!(
        accepted.0 > accepted_before.0 && accepted.1 >= accepted_before.1 + 2,
        "{before:?} {after:?}"
    );
    assert!(
        refused.0 >= refused_before.0 + 2 && refused.1 > refused_before.1,
        "{before:?} {after:?}"
    );
}

async fn a_stream_continues_after_a_message_without_valid_ballots(environment: Environment) {
    let (harness, mut client) = start_client(environment).await;
    let messages = vec![request(vec![ballot("a", 6)]), request(vec![ballot("b", 5)])];
    let replies = client
        .cast_stream(futures::stream::iter(messages))
        .await
        .unwrap()
        .into_inner();
    let replies: Vec<_> = replies.map(unwrap_in_time).collect().await;
    let counts: Vec<_> = replies
        .iter()
        .map(|reply| (reply.accepted, reply.rejections))
        .collect();
    assert_eq!(counts, [(0, 1), (1, 0)]);
    assert_eq!(
        (
            replies[0].rejected[0].field.as_str(),
            replies[0].first_id.as_str()
        ),
        ("rank", "")
    );
    // A client that repeats the second ballot uses the id from the reply.
    assert_eq!(
        harness
            .received
            .expect_ballot(&replies[1].first_id)
            .await
            .values[0]
            .as_str(),
        "b"
    );
}
