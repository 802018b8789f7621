//! Reads and writes W3C trace contexts. One trace covers a task from its POST to the last apply.

use std::collections::HashMap;

use ::http::HeaderMap;
use opentelemetry::{Context, propagation::TextMapPropagator, trace::TraceContextExt};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt;

use crate::telemetry;

#[cfg(test)]
mod tests;

/// Name of the header, in HTTP and in messages.
pub const HEADER: &str = "traceparent";

/// Returns the `traceparent` for outgoing messages: that of `span` if traces are sent, otherwise `received`.
pub fn outgoing_traceparent(span: &Span, received: Option<&str>) -> Option<String> {
    if telemetry::sends_traces() {
        let mut carrier = HashMap::new();
        TraceContextPropagator::new().inject_context(&span.context(), &mut carrier);
        if let Some(own) = carrier.remove(HEADER) {
            return Some(own);
        }
    }
    received
        .filter(|parent| is_valid(parent))
        .map(str::to_owned)
}

/// Returns the `traceparent` for a change that a request causes. Begins a trace if there is none, because its id connects
/// log lines even if no traces are sent.
pub fn request_traceparent(headers: &HeaderMap) -> String {
    outgoing_traceparent(&Span::current(), received_traceparent(headers))
        .unwrap_or_else(begin_trace)
}

/// Returns the `traceparent` of a new trace. It is marked as sampled, so that services which send traces continue it.
pub fn begin_trace() -> String {
    format!(
        "00-{:032x}-{:016x}-01",
        rand::random::<u128>().max(1),
        rand::random::<u64>().max(1)
    )
}

/// Returns the id of the trace in a valid `traceparent`.
pub(crate) fn find_trace_id(traceparent: &str) -> Option<&str> {
    if is_valid(traceparent) {
        traceparent.split('-').nth(1)
    } else {
        None
    }
}

/// Makes `span` a child of the span in `traceparent`, if there is one.
pub fn continue_trace(span: &Span, traceparent: Option<&str>) {
    let Some(parent) = traceparent else {
        return;
    };
    if !telemetry::sends_traces() {
        return;
    }
    let carrier = HashMap::from([(HEADER.to_owned(), parent.to_owned())]);
    let context: Context = TraceContextPropagator::new().extract(&carrier);
    if context.span().span_context().is_valid() {
        // Fails if the span is disabled or has a parent already. Then the trace lacks this span.
        let _ = span.set_parent(context);
    }
}

/// Creates the span for a delivery, which continues the trace of the message.
pub fn create_message_span(kind: &str, id: &str, traceparent: Option<&str>) -> Span {
    let span = tracing::info_span!(
        "consume",
        message.kind = kind,
        message.id = id,
        task.id = tracing::field::Empty
    );
    continue_trace(&span, traceparent);
    span
}

/// Returns the `traceparent` of a request, if it is valid.
pub fn received_traceparent(headers: &HeaderMap) -> Option<&str> {
    headers
        .get(HEADER)?
        .to_str()
        .ok()
        .filter(|parent| is_valid(parent))
}

/// Checks the format `00-<32 hex>-<16 hex>-<2 hex>`.
fn is_valid(parent: &str) -> bool {
    let lengths = parent.split('-').map(str::len).collect::<Vec<_>>();
    lengths == [2, 32, 16, 2]
        && parent
            .bytes()
            .all(|b| b == b'-' || b.is_ascii_digit() || (b'a'..=b'f').contains(&b))
}
