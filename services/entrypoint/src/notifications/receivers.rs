//! Routes under `/receivers`.

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid, RefusedBody},
    },
    notifications::RECEIVER_CACHE_TIME,
};
use jiff::Timestamp;
use reqwest::Url;
use task_model::{
    TaskId,
    access::Scope,
    api::{CreatedReceiver, DeliveryAttempt, Receiver, ReceiverRequest},
    event::{Event, EventData, EventType},
};
use task_records::ReceiverSecret;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::EntrypointService;

/// Maximum number of receivers per tenant. Each event becomes one message per receiver.
const MAX_RECEIVERS: usize = 20;
/// Maximum length of an address, in bytes.
const MAX_URL_BYTES: usize = 2_000;
/// Maximum length of a note, in bytes.
const MAX_NOTE_BYTES: usize = 200;

pub(crate) fn routes() -> OpenApiRouter<EntrypointService> {
    OpenApiRouter::new()
        .routes(routes!(list_receivers, add_receiver))
        .routes(routes!(remove_receiver))
        .routes(routes!(test_receiver))
}

/// List receivers
///
/// Returns the tenant's receivers of events, each with the result of its last delivery.
#[utoipa::path(
    get, path = "/receivers", tag = "notifications", operation_id = "list_receivers",
    responses((status = 200, description = "The receivers, oldest first.", body = Vec<Receiver>), Denied, Invalid),
)]
async fn list_receivers(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<Vec<Receiver>>, HttpError> {
    caller.require_scope(Scope::Read)?;
    let records = &service.context.records;
    let mut receivers = records
        .receivers()
        .list_receivers(&caller.tenant.name)
        .await?;

    for receiver in &mut receivers {
        receiver.last_attempt = records
            .receivers()
            .read_last_attempt(&caller.tenant.name, &receiver.id)
            .await?;
    }

    receivers.sort_by_key(|receiver| receiver.created);
    Ok(Json(receivers))
}

/// Add a receiver
///
/// Subscribes the tenant to events. The receiver gets every event that happens after the response.
#[utoipa::path(
    post, path = "/receivers", tag = "notifications", operation_id = "add_receiver",
    request_body(content = ReceiverRequest, description = "The address, of at most 2,000 bytes."),
    responses(
        (status = 201, description = "Added. The key is shown only once.", body = CreatedReceiver),
        (status = 409, description = "The tenant has 20 receivers."),
        (status = 422, description = "The host is not allowed."),
        Denied,
        Invalid,
        RefusedBody,
    ),
)]
async fn add_receiver(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
    headers: HeaderMap,
    Body(request): Body<ReceiverRequest>,
) -> Result<(StatusCode, Json<CreatedReceiver>), HttpError> {
    caller.require_scope(Scope::Write)?;

    let context = &service.context;
    let tenant = &caller.tenant.name;
    let url = parse_address("url", &request.url)?;
    if let Some(refusal) = service.sender.find_refusal(&url) {
        return Err(HttpError::unprocessable("host-not-allowed", refusal));
    }
    if request.note.len() > MAX_NOTE_BYTES {
        return Err(HttpError::bad_request(
            "invalid-json",
            format!("`note`: expected at most {MAX_NOTE_BYTES} bytes"),
        ));
    }

    let host = headers
        .get(header::HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or("localhost");
    let page_url = request
        .page_url
        .or_else(|| context.platform.find_public_url().map(str::to_owned));
    let page_url = parse_address(
        "page_url",
        &page_url.unwrap_or_else(|| format!("http://{host}")),
    )?;

    if !context.records.encryption().encrypts_secrets() {
        let detail = format!(
            "the address of a receiver is secret, but {}",
            task_records::KEY_MISSING
        );
        return Err(HttpError::unprocessable("not-possible", detail));
    }
    if context
        .records
        .receivers()
        .list_receivers(tenant)
        .await?
        .len()
        >= MAX_RECEIVERS
    {
        let detail =
            format!("the tenant has {MAX_RECEIVERS} receivers, which is the limit; remove one");
        return Err(HttpError::conflict("too-many-receivers", detail));
    }

    let kinds = EventType::SUBSCRIBABLE
        .into_iter()
        .chain([EventType::ReceiverTested]);
    let receiver = Receiver {
        id: TaskId::new().suffix(),
        origin: url.origin().ascii_serialization(),
        format: request.format,
        note: request.note,
        events: kinds
            .filter(|kind| request.events.contains(kind))
            .map(|kind| kind.as_str().to_owned())
            .collect(),
        page_url: page_url.origin().ascii_serialization() + page_url.path().trim_end_matches('/'),
        created: Timestamp::now(),
        last_attempt: None,
    };
    let secret = ReceiverSecret {
        url: url.into(),
        key: tls::generate_secret(),
    };

    context
        .records
        .receivers()
        .put_receiver(tenant, &receiver, &secret)
        .await?;
    caller
        .record_change(
            &context.records,
            "receiver.added",
            &receiver.id,
            &receiver.origin,
        )
        .await;
    tokio::time::sleep(RECEIVER_CACHE_TIME).await;

    Ok((
        StatusCode::CREATED,
        Json(CreatedReceiver {
            receiver,
            key: format!("whsec_{}", secret.key),
        }),
    ))
}

/// Remove a receiver
///
/// Its waiting events are dropped.
#[utoipa::path(
    delete, path = "/receivers/{id}", tag = "notifications", operation_id = "remove_receiver",
    params(("id" = String, Path, description = "Id of the receiver.")),
    responses((status = 204, description = "Removed."), Denied, Invalid, Absent),
)]
async fn remove_receiver(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Write)?;
    let records = &service.context.records;
    let receiver = records
        .receivers()
        .read_receiver(&caller.tenant.name, &id)
        .await?
        .ok_or_else(receiver_not_found)?;
    records
        .receivers()
        .delete_receiver(&caller.tenant.name, &id)
        .await?;
    caller
        .record_change(records, "receiver.removed", &id, &receiver.origin)
        .await;
    Ok(StatusCode::NO_CONTENT)
}

/// Test a receiver
///
/// Posts the event `receiver.tested` once, and returns the result.
#[utoipa::path(
    post, path = "/receivers/{id}/test", tag = "notifications", operation_id = "test_receiver",
    params(("id" = String, Path, description = "Id of the receiver.")),
    responses(
        (status = 200, description = "The result, also of a failed attempt.", body = DeliveryAttempt),
        (status = 429, description = "Too many tests of this receiver at a time."),
        Denied,
        Invalid,
        Absent,
    ),
)]
async fn test_receiver(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<DeliveryAttempt>, HttpError> {
    caller.require_scope(Scope::Write)?;
    let tenant = &caller.tenant.name;
    let receiver = service
        .context
        .records
        .receivers()
        .read_receiver(tenant, &id)
        .await?
        .ok_or_else(receiver_not_found)?;

    let now = Timestamp::now();
    let data = EventData {
        name: "Marea".to_owned(),
        ..EventData::default()
    };
    let event = Event::new(
        EventType::ReceiverTested,
        tenant.clone(),
        &format!("{id}/{now}"),
        now,
        data,
    );

    let attempt = service.sender.post_event(&receiver, &event, false).await?;
    attempt.map(Json).ok_or_else(|| {
        HttpError::new(
            StatusCode::TOO_MANY_REQUESTS,
            "rate-limited",
            "other tests are running; try again",
        )
    })
}

/// The error does not repeat the address, which is secret.
fn parse_address(field: &str, text: &str) -> Result<Url, HttpError> {
    if let Ok(url) = Url::parse(text)
        && matches!(url.scheme(), "http" | "https")
        && text.len() <= MAX_URL_BYTES
    {
        return Ok(url);
    }

    let detail = format!(
        "`{field}`: expected an address with https:// or http://, of at most {MAX_URL_BYTES} bytes"
    );
    Err(HttpError::bad_request("invalid-json", detail))
}

fn receiver_not_found() -> HttpError {
    HttpError::not_found("the tenant has no receiver with this id")
}
