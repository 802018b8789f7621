//! Casts the ballots of gRPC messages.

use std::{pin::Pin, sync::Arc};

use futures::{Stream, StreamExt, stream};
use http::{HeaderMap, header};
use prost::Message as _;
use tonic::{Code, Request, Response, Status, Streaming};

use super::{
    message_ballots::{MessageNames, read_ballot},
    reply::{correct_status, to_reply, to_status},
};
use crate::{
    active_contests::ActiveContest,
    admission::AdmittedCaller,
    ballot_collector::{BallotCollector, CastResult, UnconfirmedBallot},
    proto::{self, CastReply, CastRequest, ingest_server::Ingest as Interface},
    refusal::{IdRange, Refusal, format_for_status, is_rate_limited},
    request_metrics::GrpcMethod,
    service::Ingest,
    voters::{Peer, Sender},
};

/// Maximum number of ballots per message.
const MAX_BALLOTS: usize = 10_000;
/// Maximum number of unconfirmed messages per stream, which bounds its memory.
const MAX_UNCONFIRMED_MESSAGES: usize = 8;

type Replies = Pin<Box<dyn Stream<Item = Result<CastReply, Status>> + Send>>;

/// Contest and tenant of a message whose ballots may be cast.
struct AdmittedMessage {
    contest: Arc<ActiveContest>,
    sender: Sender,
    /// Position in the contest's definition for each value of a ballot.
    positions: Vec<usize>,
}

#[tonic::async_trait]
impl Interface for Ingest {
    /// Casts the ballots of one message.
    async fn cast(&self, request: Request<CastRequest>) -> Result<Response<CastReply>, Status> {
        let headers = request.metadata().clone().into_headers();
        let peer = find_peer(&request);
        let message = request.into_inner();

        let admitted = self
            .admit_message(
                &headers,
                peer,
                &message,
                &mut MessageNames::from_message(&message),
            )
            .await?;
        let result = match message.ballots.as_slice() {
            [ballot] => {
                self.cast_single_ballot(&admitted, &message.voter, ballot)
                    .await?
            }
            _ => {
                self.collect_ballots(admitted, &message)
                    .await
                    .wait_for_results()
                    .await
            }
        };

        if result.ids.is_none()
            && let Some(first) = result.rejected.first()
        {
            if is_rate_limited(&result.rejected) {
                return Err(Status::resource_exhausted(&first.message));
            }
            return Err(Status::invalid_argument(format!(
                "no ballot is valid: {}",
                format_for_status(first)
            )));
        }

        to_reply(result).map(Response::new)
    }

    type CastStreamStream = Replies;

    /// Casts the ballots of a stream's messages, and replies to each message when its ballots are confirmed.
    async fn cast_stream(
        &self,
        request: Request<Streaming<CastRequest>>,
    ) -> Result<Response<Replies>, Status> {
        let headers = Arc::new(keep_credentials(&request.metadata().clone().into_headers()));
        let ingest = self.clone();
        let names = MessageNames::default();
        let peer = find_peer(&request);

        let collected = stream::unfold(Some((request.into_inner(), names)), move |open| {
            let ingest = ingest.clone();
            let headers = headers.clone();
            async move {
                let (mut messages, mut names) = open?;
                match messages.message().await {
                    Ok(None) => None,
                    Ok(Some(message)) => {
                        names.update_from(&message);
                        let collected = ingest
                            .cast_streamed_message(&headers, peer, &message, &mut names)
                            .await;
                        let next = collected.is_ok().then_some((messages, names));
                        Some((collected, next))
                    }
                    Err(status) => Some((Err(correct_status(status)), None)),
                }
            }
        });

        let replies =
            collected.map(|collected| async move { to_reply(collected?.wait_for_results().await) });
        let replies = replies.buffered(MAX_UNCONFIRMED_MESSAGES);
        Ok(Response::new(Box::pin(end_after_failure(
            self.clone(),
            replies,
        ))))
    }
}

impl Ingest {
    /// Checks that the contest accepts ballots now, from this caller and with these fields.
    async fn admit_message(
        &self,
        headers: &HeaderMap,
        peer: Peer,
        message: &CastRequest,
        names: &mut MessageNames,
    ) -> Result<AdmittedMessage, Status> {
        if !self.0.commit.backpressure.accepts_requests() {
            return Err(to_status(Refusal::NotAccepted));
        }
        if message.ballots.is_empty() || message.ballots.len() > MAX_BALLOTS {
            return Err(Status::invalid_argument(format!(
                "expected 1 to {MAX_BALLOTS} ballots in a message"
            )));
        }

        let admitted = self
            .admit_caller(names.contest(), None, headers, peer)
            .await;
        let admitted = admitted.inspect_err(|refusal| self.count_refusal(refusal));
        let AdmittedCaller { contest, sender } = admitted.map_err(to_status)?;

        let positions = names
            .find_positions(&contest.definition)
            .map_err(Status::invalid_argument)?;
        Ok(AdmittedMessage {
            contest,
            sender,
            positions,
        })
    }

    /// Casts the only ballot of a message and waits for its batch.
    async fn cast_single_ballot(
        &self,
        message: &AdmittedMessage,
        voter: &str,
        ballot: &proto::Ballot,
    ) -> Result<CastResult, Status> {
        let AdmittedMessage {
            contest,
            sender,
            positions,
        } = message;
        let mut result = CastResult::default();

        let checked = read_ballot(&contest.definition, positions, voter, ballot);
        let added = match checked.and_then(|valid| contest.admit_ballot(sender, valid)) {
            Ok(valid) => {
                self.add_single_ballot(contest, &sender.tenant, ballot.encoded_len(), valid)
            }
            Err(faults) => {
                self.count_faults(&faults);
                result.add_rejection(0, faults);
                return Ok(result);
            }
        };

        let UnconfirmedBallot { id, ticket } = added.map_err(to_status)?;
        result.ids = Some(IdRange::one(id));
        result.add_outcome(ticket.wait().await, 1);
        Ok(result)
    }

    /// Adds the ballots of a message to their lanes, without waiting for the results.
    async fn collect_ballots(
        &self,
        admitted: AdmittedMessage,
        message: &CastRequest,
    ) -> BallotCollector {
        let AdmittedMessage {
            contest,
            sender,
            positions,
        } = admitted;
        let mut collector = BallotCollector::new(self, contest.clone(), sender);

        // Trimmed once, and not for each ballot.
        let voter = message.voter.trim();
        for (position, ballot) in (0..).zip(&message.ballots) {
            match read_ballot(&contest.definition, &positions, voter, ballot) {
                Ok(ballot) => collector.add_ballot(position, ballot),
                Err(faults) => collector.reject_ballot(position, faults),
            }
        }

        collector.flush_segments().await;
        if collector.count_rejections() > 0 {
            // Only valid ballots make a stream wait for the broker, which lets other requests run.
            tokio::task::yield_now().await;
        }
        collector
    }

    async fn cast_streamed_message(
        &self,
        headers: &HeaderMap,
        peer: Peer,
        message: &CastRequest,
        names: &mut MessageNames,
    ) -> Result<BallotCollector, Status> {
        let admitted = self.admit_message(headers, peer, message, names).await?;
        Ok(self.collect_ballots(admitted, message).await)
    }
}

/// Counts the replies of a stream, and ends it after a message that failed, so that no later one is acknowledged. A
/// message without valid ballots does not fail.
fn end_after_failure<S>(ingest: Ingest, replies: S) -> impl Stream<Item = Result<CastReply, Status>>
where
    S: Stream<Item = Result<CastReply, Status>>,
{
    replies.scan(false, move |failed, reply| {
        let has_ended = std::mem::replace(failed, reply.is_err());
        if !has_ended {
            let code = reply.as_ref().err().map_or(Code::Ok, Status::code);
            ingest
                .0
                .requests
                .count_message(GrpcMethod::CastStream, code);
        }
        futures::future::ready(if has_ended { None } else { Some(reply) })
    })
}

fn find_peer<T>(request: &Request<T>) -> Peer {
    request.extensions().get().copied().unwrap_or_default()
}

/// Keeps only the headers that name the sender: a stream can last long, and headers can take up to 32 KiB.
fn keep_credentials(headers: &HeaderMap) -> HeaderMap {
    let mut kept = HeaderMap::new();
    for (name, value) in headers {
        if name == header::AUTHORIZATION || name == "x-forwarded-for" {
            kept.append(name.clone(), value.clone());
        }
    }
    kept
}
