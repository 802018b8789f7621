//! `POST /versions/-/events`: a deployment as a CDEvent.

use axum::{
    Json,
    extract::{Request, State},
    http::StatusCode,
};
use bootstrap::{
    Caller, HttpError,
    http::{
        error_responses::{Denied, Invalid, RefusedBody},
        has_media_type, read_body,
    },
};
use jiff::Timestamp;
use serde_json::Value;
use task_model::{Problem, access::Scope};
use version_board::{api::ReportReceipt, cdevents::ServiceEvent};

use super::report::{DeniedReport, refuse};
use crate::Versions;

/// Media types of events: `application/json` for a CDEvent alone or in a CloudEvent in binary mode,
/// `application/cloudevents+json` for a CloudEvent in structured mode.
const MEDIA_TYPES: [&str; 2] = ["application/json", "application/cloudevents+json"];
/// Maximum size of an event, as that of all JSON bodies.
const MAX_EVENT_BYTES: usize = 64 << 10;

/// Report a deployment by CDEvent
///
/// Accepts `dev.cdevents.service.deployed`, `upgraded`, `rolledback` and `removed`, also in CloudEvents. `customData`
/// may name `version`, `commit`, `image`, `by`, `link` and `repository`. Ids that are paths become names with dots:
/// `/shop/checkout` is the service `shop.checkout`.
#[utoipa::path(
    post, path = "/versions/-/events", tag = "versions", operation_id = "report_version_event",
    request_body(content = Object, content_type = "application/json", description = "A CDEvent, alone or in a CloudEvent."),
    responses(
        (status = 201, description = "The report is stored.", body = ReportReceipt),
        (status = 200, description = "The report was known.", body = ReportReceipt),
        Invalid,
        Denied,
        DeniedReport,
        RefusedBody,
    ),
)]
pub async fn report_event(
    State(versions): State<Versions>,
    caller: Caller,
    request: Request,
) -> Result<(StatusCode, Json<ReportReceipt>), HttpError> {
    caller.require_scope(Scope::Write)?;
    let event = read_event(request).await?;
    let report = event.check(Timestamp::now()).map_err(refuse)?;
    versions.store_report(&caller, report).await
}

async fn read_event(request: Request) -> Result<ServiceEvent, HttpError> {
    if !has_media_type(request.headers(), &MEDIA_TYPES) {
        let detail = "expected `Content-Type: application/json` or `application/cloudevents+json`";
        return Err(HttpError::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "unsupported-media-type",
            detail,
        ));
    }

    let body = read_body(request).await?;
    if body.len() > MAX_EVENT_BYTES {
        let detail = format!("the body is larger than {MAX_EVENT_BYTES} bytes");
        return Err(HttpError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "too-large",
            detail,
        ));
    }

    let invalid = |path: String, message: String| {
        let problem = Problem::error("invalid_json", &message).at(path);
        HttpError::bad_request("invalid-json", format!("the event is not valid: {message}"))
            .with_problems(vec![problem])
    };
    let mut event: Value =
        serde_json::from_slice(&body).map_err(|error| invalid(String::new(), error.to_string()))?;

    // In structured mode, the CDEvent is the data of the CloudEvent.
    if event.get("context").is_none()
        && let Some(data) = event.get_mut("data")
    {
        event = data.take();
    }
    serde_path_to_error::deserialize(event)
        .map_err(|error| invalid(error.path().to_string(), error.to_string()))
}
