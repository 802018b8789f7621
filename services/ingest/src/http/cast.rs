//! Casts the ballots of a `POST` request. [`Ingest::accept_ballots`] is the path of every vote over HTTP, from its
//! headers to its response.

use axum::{
    body::{Bytes, HttpBody},
    response::{IntoResponse, Response},
};
use bootstrap::{
    HttpError,
    http::{discard_body, single_header},
};
use contests::{
    api::{MAX_ARRAY_BALLOTS, Rejected},
    ballot::{BallotError, BodyError},
};
use http::{HeaderMap, Uri, header, request::Parts};

use super::{
    admitted_request::AdmittedRequest,
    body::{self, Format, WholeBody},
    body_encoding::{encoding_error, encoding_refusal},
    cast_target::CastTarget,
    cors, response, stream,
};
use crate::{
    ballot_collector::{BallotCollector, UnconfirmedBallot},
    group_commit::BatchOutcome,
    large_bodies::MAX_SMALL_BODY_BYTES,
    refusal::{IdRange, PartialResult, Refusal},
    service::Ingest,
    voters::Peer,
};

/// Ballots of a body that wait for the broker.
enum AddedBallots {
    Single(UnconfirmedBallot),
    Array(Box<BallotCollector>),
}

impl Ingest {
    /// Answers a request that casts ballots. The head is boxed, because the future of each async function has room for
    /// its own copy of the arguments.
    pub(crate) async fn cast_over_http<B>(
        &self,
        target: CastTarget,
        peer: Peer,
        head: Box<Parts>,
        body: B,
    ) -> Response
    where
        B: HttpBody<Data = Bytes> + Unpin + Send + 'static,
    {
        let origin = head.headers.get(header::ORIGIN).cloned();
        let mut response = self
            .accept_ballots(target, peer, head, body)
            .await
            .unwrap_or_else(|refusal| {
                self.count_refusal(&refusal);
                refusal.into_response()
            });

        self.0.requests.count_response(response.status());
        if let Some(origin) = origin {
            cors::allow_origin(&self.0.context.guard, origin, &mut response);
        }
        response
    }

    /// Admits a request, reads its body and casts the ballots. Rare cases are boxed, because every request's future has
    /// the size of the largest one.
    async fn accept_ballots<B>(
        &self,
        target: CastTarget,
        peer: Peer,
        head: Box<Parts>,
        body: B,
    ) -> Result<Response, Refusal>
    where
        B: HttpBody<Data = Bytes> + Unpin + Send + 'static,
    {
        let (mut admitted, format) = match self.admit_head(&target, peer, &head).await {
            Ok(admitted) => admitted,
            Err(refusal) => {
                discard_body(&head, body);
                return Err(refusal);
            }
        };

        if format == Format::Lines {
            // Headers are dropped, because a stream can last long and they can take up to 32 KiB.
            let token = head.headers.get(header::AUTHORIZATION).cloned();
            drop(head);
            return Box::pin(stream::cast_lines(self, admitted, token, body)).await;
        }

        let body = body::read_whole_body(&head, body, &self.0.commit.backpressure).await?;
        let turn = if body.json().len() > MAX_SMALL_BODY_BYTES {
            Some(Box::pin(self.0.large_bodies.wait_for_turn()).await)
        } else {
            None
        };
        if body.arrived_late() || turn.is_some() {
            // The contest may have closed meanwhile.
            admitted = Box::pin(self.admit_request(&target, &head.headers, peer)).await?;
        }
        drop(head);

        let added = match turn {
            None => self.add_body(admitted, body)?,
            Some(turn) => {
                let ingest = self.clone();
                Box::pin(turn.run(move || ingest.add_body(admitted, body))).await?
            }
        };

        match added {
            AddedBallots::Single(ballot) => wait_for_single(ballot).await,
            AddedBallots::Array(collector) => {
                response::respond_with_result(Box::pin(collector.wait_for_results()).await)
            }
        }
    }

    /// Checks the ballots of a body, and adds the valid ones to batches. These have their own copy, so the body is freed.
    fn add_body(&self, request: AdmittedRequest, body: WholeBody) -> Result<AddedBallots, Refusal> {
        match body.json().iter().find(|b| !b.is_ascii_whitespace()) {
            None => Err(HttpError::bad_request(
                "empty-body",
                "expected a ballot, or an array of ballots",
            )
            .into()),
            Some(b'[') => self
                .add_array(request, body.json())
                .map(AddedBallots::Array),
            Some(_) => self
                .add_single(&request, body.json())
                .map(AddedBallots::Single),
        }
    }

    /// Refuses requests that cannot succeed, before their body is read.
    async fn admit_head(
        &self,
        target: &CastTarget,
        peer: Peer,
        head: &Parts,
    ) -> Result<(AdmittedRequest, Format), Refusal> {
        self.check_head(&head.headers, &head.uri)?;
        let admitted = self.admit_request(target, &head.headers, peer).await?;
        Ok((admitted, Format::from_headers(&head.headers)?))
    }

    /// Checks the headers `Host` and `Origin`, and that ballots can be accepted at all.
    fn check_head(&self, headers: &HeaderMap, uri: &Uri) -> Result<(), Refusal> {
        single_header(headers, &header::HOST)?;
        self.check_origin(headers, uri)?;
        if self.0.commit.backpressure.accepts_requests() {
            Ok(())
        } else {
            Err(Refusal::NotAccepted)
        }
    }

    fn add_single(
        &self,
        request: &AdmittedRequest,
        json: &[u8],
    ) -> Result<UnconfirmedBallot, Refusal> {
        let AdmittedRequest {
            contest,
            sender,
            voter,
        } = request;

        let parsed = contest.definition.parse_ballot(json, voter.as_deref());
        let parsed = parsed.and_then(|ballot| {
            contest
                .admit_ballot(sender, ballot)
                .map_err(BallotError::Invalid)
        });
        let ballot = parsed.map_err(|error| match error {
            BallotError::Json(error) => Refusal::from(BodyError::from(error)),
            BallotError::Invalid(faults) => {
                self.count_faults(&faults);
                Refusal::NoneValid(Rejected::from_faults(0, faults).collect())
            }
        })?;

        self.add_single_ballot(contest, &sender.tenant, json.len(), ballot)
    }

    fn add_array(
        &self,
        request: AdmittedRequest,
        json: &[u8],
    ) -> Result<Box<BallotCollector>, Refusal> {
        let AdmittedRequest {
            contest,
            sender,
            voter,
        } = request;

        let ballots =
            contest
                .definition
                .parse_ballots(json, voter.as_deref(), MAX_ARRAY_BALLOTS)?;
        if ballots.is_empty() {
            return Err(
                HttpError::unprocessable("empty-array", "expected at least one ballot").into(),
            );
        }

        // An array that is not UTF-8 is refused as a whole. Otherwise, of an array in Latin-1, only the ballots without
        // accents would count, and the standings would be wrong.
        if ballots.iter().any(Result::is_err)
            && let Some(error) = encoding_error(json)
        {
            return Err(encoding_refusal(
                &error,
                &format!("line {}, column {}", error.line, error.column),
            ));
        }

        let mut collector = Box::new(BallotCollector::new(self, contest, sender));
        for (position, ballot) in (0..).zip(ballots) {
            match ballot {
                Ok(ballot) => collector.add_ballot(position, ballot),
                Err(faults) => collector.reject_ballot(position, faults),
            }
        }
        Ok(collector)
    }
}

async fn wait_for_single(
    UnconfirmedBallot { id, ticket }: UnconfirmedBallot,
) -> Result<Response, Refusal> {
    match ticket.wait().await {
        BatchOutcome::Confirmed => Ok(response::respond_to_single(&id)),
        BatchOutcome::Unknown => {
            let ids = Some(IdRange::one(id));
            Err(Refusal::OutcomeUnknown(PartialResult {
                ids,
                ..PartialResult::default()
            }))
        }
        BatchOutcome::NotAccepted => Err(Refusal::NotAccepted),
    }
}
