//! Counts requests that cast ballots by status, for autoscaling and the error budget.

use http::StatusCode;
use metrics::Counter;
use tonic::Code;

/// Label `path` for every HTTP route that casts ballots.
const BALLOTS_PATH: &str = "/contests/{contest}/ballots";

/// A method of the gRPC service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GrpcMethod {
    /// One message and one reply.
    Cast,
    /// A stream of messages. Each message is counted, because the call itself can last for hours.
    CastStream,
}

impl GrpcMethod {
    /// Returns the method that a path names.
    pub fn from_path(path: &str) -> Option<Self> {
        [Self::Cast, Self::CastStream]
            .into_iter()
            .find(|method| method.path() == path)
    }

    const fn path(self) -> &'static str {
        match self {
            Self::Cast => "/marea.ingest.v1.Ingest/Cast",
            Self::CastStream => "/marea.ingest.v1.Ingest/CastStream",
        }
    }
}

/// Counters of requests. Keeps the handles for the most frequent status.
pub struct RequestCounters {
    accepted: Counter,
    cast: Counter,
    streamed: Counter,
}

impl Default for RequestCounters {
    fn default() -> Self {
        Self {
            accepted: request_counter(BALLOTS_PATH, StatusCode::ACCEPTED),
            cast: request_counter(GrpcMethod::Cast.path(), StatusCode::ACCEPTED),
            streamed: request_counter(GrpcMethod::CastStream.path(), StatusCode::ACCEPTED),
        }
    }
}

impl RequestCounters {
    /// Counts a response by status.
    pub fn count_response(&self, status: StatusCode) {
        if status == StatusCode::ACCEPTED {
            self.accepted.increment(1);
        } else {
            request_counter(BALLOTS_PATH, status).increment(1);
        }
    }

    /// Counts the reply to a gRPC message under the matching HTTP status, because the status of the response itself is
    /// always 200.
    pub fn count_message(&self, method: GrpcMethod, code: Code) {
        match (method, http_status(code)) {
            (GrpcMethod::Cast, StatusCode::ACCEPTED) => self.cast.increment(1),
            (GrpcMethod::CastStream, StatusCode::ACCEPTED) => self.streamed.increment(1),
            (_, status) => request_counter(method.path(), status).increment(1),
        }
    }
}

/// Returns the HTTP status for a gRPC code, as defined for [`google.rpc.Code`].
///
/// [`google.rpc.Code`]: https://github.com/googleapis/googleapis/blob/master/google/rpc/code.proto
fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::ACCEPTED,
        Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        // `google.rpc.Code` maps a failed precondition to 400. Here, it means that a contest is not open, which is 409
        // over HTTP.
        Code::FailedPrecondition | Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        // The client disconnected. HTTP has no status for this; 499 is nginx's.
        Code::Cancelled => StatusCode::from_u16(499).expect("between 100 and 999"),
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Internal | Code::Unknown | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

fn request_counter(path: &'static str, status: StatusCode) -> Counter {
    let status = status.as_u16().to_string();
    metrics::counter!("http_requests_total", "method" => "POST", "path" => path, "status" => status)
}
