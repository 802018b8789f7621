//! The gRPC interface, with the same checks as HTTP.

mod cast;
mod health;
mod limited_body;
mod message_ballots;
mod reply;

use axum::{body::Body, response::Response};
use http::{HeaderMap, HeaderValue, Request, header};
use hyper::body::Incoming;
use tonic::{Code, service::Routes};
use tower::ServiceExt;

use crate::{
    proto::{self, ingest_server::IngestServer},
    request_metrics::GrpcMethod,
    service::Ingest,
};
use limited_body::LimitedBody;
use reply::to_status;

/// Maximum size of a message, in bytes. Decoded, it can briefly take many times that.
const MAX_MESSAGE_BYTES: usize = 1 << 20;

/// Returns true for gRPC requests.
pub fn is_grpc(headers: &HeaderMap) -> bool {
    headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

/// Ballots, reflection and health over gRPC. Cheap to clone.
#[derive(Clone)]
pub struct GrpcService {
    ingest: Ingest,
    routes: axum::Router,
}

impl GrpcService {
    /// Creates the services for `ingest`.
    pub fn new(ingest: &Ingest) -> Self {
        let server = IngestServer::new(ingest.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES);
        // Many tools still use the older name of the protocol.
        let reflection = configure_reflection()
            .build_v1()
            .expect("the descriptions are generated");
        let older_reflection = configure_reflection()
            .build_v1alpha()
            .expect("the descriptions are generated");

        let routes = Routes::new(server)
            .add_service(reflection)
            .add_service(older_reflection);
        let routes = routes
            .add_service(health::create_server(ingest))
            .into_axum_router();
        Self {
            ingest: ingest.clone(),
            routes,
        }
    }

    /// Answers and counts a request. The messages of a stream are counted one by one with their replies.
    pub async fn answer_request(self, request: Request<Incoming>) -> Response {
        let method = GrpcMethod::from_path(request.uri().path());
        let ingest = self.ingest.clone();
        let response = self.check_and_route(method, request).await;

        // The status is in the headers if the whole call failed, else in the trailers.
        let failed = response
            .headers()
            .get("grpc-status")
            .map(|status| Code::from_bytes(status.as_bytes()));
        match method {
            Some(GrpcMethod::Cast) => ingest
                .0
                .requests
                .count_message(GrpcMethod::Cast, failed.unwrap_or(Code::Ok)),
            Some(GrpcMethod::CastStream) => {
                if let Some(code) = failed {
                    ingest
                        .0
                        .requests
                        .count_message(GrpcMethod::CastStream, code);
                }
            }
            None => {}
        }

        response
    }

    async fn check_and_route(
        self,
        method: Option<GrpcMethod>,
        request: Request<Incoming>,
    ) -> Response {
        if let Err(refused) = self.ingest.check_origin(request.headers(), request.uri()) {
            return to_status(refused.into()).into_http();
        }

        // The token is looked up before the body is read. Otherwise, decoded messages could wait for object storage, in
        // memory that no limit counts.
        if method.is_some()
            && let Err(refused) = self.ingest.look_up_token(request.headers()).await
        {
            self.ingest.count_refusal(&refused);
            return to_status(refused).into_http();
        }

        let backpressure = &self.ingest.0.commit.backpressure;
        let request = request.map(|body| Body::new(LimitedBody::new(body, backpressure)));
        // Continues in `cast`, with the decoded message.
        let mut response = self
            .routes
            .oneshot(request)
            .await
            .unwrap_or_else(|never| match never {});

        // tonic reports an invalid message as an internal error, but the client caused it.
        if let Some(status) = response.headers_mut().get_mut("grpc-status")
            && *status == HeaderValue::from(Code::Internal as i32)
        {
            *status = HeaderValue::from(Code::InvalidArgument as i32);
        }

        response
    }
}

/// Returns a builder of the reflection service that describes ingest and its health check.
fn configure_reflection() -> tonic_reflection::server::Builder<'static> {
    tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(proto::DESCRIPTION)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
}
