//! Finds the handler of a request. Requests that cast ballots bypass the router and its layers, because they are the
//! hot path.

use std::{convert::Infallible, pin::Pin};

use axum::{Router, body::Body, response::Response};
use bootstrap::HttpError;
use http::{Method, Request};
use hyper::{body::Incoming, service::Service};
use tower::ServiceExt;

use crate::{
    grpc::{GrpcService, is_grpc},
    http::answer_preflight,
    service::Ingest,
    voters::{FORWARDED_FOR, Peer},
};

/// Answers gRPC requests and HTTP requests that cast ballots, and passes all others to a router.
#[derive(Clone)]
pub struct FrontService {
    ingest: Ingest,
    grpc: GrpcService,
    router: Router,
    offer: Offer,
}

/// Requests that a [`FrontService`] answers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Offer {
    /// Ballots, and the routes of its router.
    Everything,
    /// The routes of its router.
    PublicPages,
    /// Ballots of clients that no proxy vouches for.
    DirectBallots,
}

impl FrontService {
    /// Creates the service for `ingest` and a router.
    pub fn new(ingest: Ingest, router: Router) -> Self {
        let grpc = GrpcService::new(&ingest);
        Self {
            ingest,
            grpc,
            router,
            offer: Offer::Everything,
        }
    }

    /// Creates a service that answers nothing but the pages of this router.
    pub fn for_public_pages(ingest: Ingest, router: Router) -> Self {
        Self {
            offer: Offer::PublicPages,
            ..Self::new(ingest, router)
        }
    }

    /// Creates a service that only takes ballots, and limits their senders by the address of the connection.
    pub fn for_direct_ballots(ingest: Ingest) -> Self {
        Self {
            offer: Offer::DirectBallots,
            ..Self::new(ingest, Router::new().fallback(refuse_other_request))
        }
    }
}

impl Service<Request<Incoming>> for FrontService {
    type Response = Response;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Response, Infallible>> + Send>>;

    fn call(&self, mut request: Request<Incoming>) -> Self::Future {
        let peer = Peer(bootstrap::http::find_calling_peer().map(|address| address.ip()));
        if self.offer == Offer::DirectBallots {
            request.headers_mut().remove(FORWARDED_FOR);
        }

        let takes_ballots = self.offer != Offer::PublicPages;
        if takes_ballots && let Some(target) = self.ingest.find_cast_target(request.uri().path()) {
            match *request.method() {
                Method::POST => {
                    let ingest = self.ingest.clone();
                    let (head, body) = request.into_parts();
                    let head = Box::new(head);
                    return Box::pin(async move {
                        Ok(ingest.cast_over_http(target, peer, head, body).await)
                    });
                }
                Method::OPTIONS => {
                    if let Some(response) =
                        answer_preflight(&self.ingest.0.context.guard, request.headers())
                    {
                        return Box::pin(async move { Ok(response) });
                    }
                }
                _ => {}
            }
        }

        request.extensions_mut().insert(peer);
        if takes_ballots && is_grpc(request.headers()) {
            let grpc = self.grpc.clone();
            return Box::pin(async move { Ok(grpc.answer_request(request).await) });
        }

        Box::pin(self.router.clone().oneshot(request.map(Body::new)))
    }
}

/// Answers a request to the address for direct ballots that is not a ballot.
async fn refuse_other_request() -> HttpError {
    HttpError::not_found(
        "this address only takes ballots, such as POST /votes; use Marea's main address",
    )
}
