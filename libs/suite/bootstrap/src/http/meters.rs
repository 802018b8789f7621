//! Counts and times requests by method, path and status.

use std::{collections::HashMap, time::Duration};

use axum::http::{Method, StatusCode};
use metrics::{Counter, Histogram};
use parking_lot::RwLock;

use crate::telemetry;

/// Method as returned by [`method_label`], and status.
type Labels = (&'static str, u16);

/// Meters of every path. Looking them up in the registry for each request costs more than counting.
#[derive(Debug, Default)]
pub(crate) struct Meters(RwLock<HashMap<String, HashMap<Labels, Meter>>>);

#[derive(Clone)]
struct Meter {
    requests: Counter,
    seconds: Histogram,
}

impl std::fmt::Debug for Meter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Meter")
    }
}

impl Meters {
    /// Counts a request to a route.
    pub(crate) fn record(
        &self,
        method: &Method,
        path: &str,
        status: StatusCode,
        duration: Duration,
    ) {
        let labels = (method_label(method), status.as_u16());
        let existing = self
            .0
            .read()
            .get(path)
            .and_then(|meters| meters.get(&labels))
            .cloned();
        let meter = existing.unwrap_or_else(|| self.add_meter(path, labels));
        meter.requests.increment(1);
        meter.seconds.record(duration);
    }

    fn add_meter(&self, path: &str, labels: Labels) -> Meter {
        // Meters registered before the recorder exists would never count.
        telemetry::install_metrics();
        let meter = Meter::new(path, labels);
        self.0
            .write()
            .entry(path.to_owned())
            .or_default()
            .insert(labels, meter.clone());
        meter
    }
}

impl Meter {
    fn new(path: &str, (method, status): Labels) -> Self {
        let labels = [
            ("method", method.to_owned()),
            ("path", path.to_owned()),
            ("status", status.to_string()),
        ];
        Self {
            requests: metrics::counter!("http_requests_total", &labels),
            seconds: metrics::histogram!("http_request_duration_seconds", &labels),
        }
    }
}

/// Returns the method as a label. Clients may send any word, but the number of labels must stay limited.
fn method_label(method: &Method) -> &'static str {
    const KNOWN_METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH"];
    KNOWN_METHODS
        .into_iter()
        .find(|known| method.as_str() == *known)
        .unwrap_or("other")
}
