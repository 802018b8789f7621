//! Sends traces by OTLP over HTTP, configured by the setting `otlp` or by OpenTelemetry's standard variables.

use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry_otlp::{SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::{
    Resource, runtime,
    trace::{SdkTracerProvider, span_processor_with_async_runtime::BatchSpanProcessor},
};
use percent_encoding::percent_decode_str;

use crate::config::ConfigError;

/// Time limit for one export.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Attribute with the name of the service.
const SERVICE_NAME: &str = "service.name";

/// Reads an environment variable. An empty one counts as unset, as the specification says.
type Variable<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Destination of the traces, and warnings about ignored variables.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ExportPlan {
    destination: Option<Destination>,
    /// Warnings to be logged.
    pub(super) warnings: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
enum Destination {
    /// URL that spans are posted to.
    Url(String),
    /// Endpoint in the standard variables, which the exporter reads.
    Standard,
}

/// Returns the value of an environment variable.
pub(super) fn read_variable(name: &str) -> Option<String> {
    std::env::var(name)
        .ok()
        .filter(|value| !value.trim().is_empty())
}

impl ExportPlan {
    /// Creates the plan. The setting `otlp` overrides the standard endpoints.
    pub(super) fn new(otlp: &str, variable: Variable<'_>) -> Self {
        let mut warnings = vec![];
        let is_disabled = match variable("OTEL_SDK_DISABLED")
            .map(|value| value.trim().to_ascii_lowercase())
            .as_deref()
        {
            Some("true") => true,
            None | Some("false") => false,
            Some(other) => {
                warnings.push(format!(
                    "OTEL_SDK_DISABLED is `{other}` and is ignored; expected true or false"
                ));
                false
            }
        };

        let exporters = variable("OTEL_TRACES_EXPORTER").unwrap_or_default();
        let mut exporters: Vec<&str> = exporters
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .collect();
        exporters.retain(|name| {
            let known = matches!(*name, "otlp" | "none");
            if !known {
                warnings.push(format!(
                    "OTEL_TRACES_EXPORTER names `{name}`, which is ignored; expected otlp or none"
                ));
            }
            known
        });

        let endpoints = [
            "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
            "OTEL_EXPORTER_OTLP_ENDPOINT",
        ];
        let is_wanted =
            exporters.contains(&"otlp") || endpoints.iter().any(|name| variable(name).is_some());
        let destination = if is_disabled || exporters == ["none"] {
            None
        } else if !otlp.is_empty() {
            Some(Destination::Url(format!(
                "{}/v1/traces",
                otlp.trim_end_matches('/')
            )))
        } else {
            is_wanted.then_some(Destination::Standard)
        };

        Self {
            destination,
            warnings,
        }
    }

    /// Starts to export, unless traces are off.
    pub(super) fn start(
        self,
        resource: Resource,
    ) -> Result<Option<SdkTracerProvider>, ConfigError> {
        let Some(destination) = self.destination else {
            return Ok(None);
        };

        let exporter = SpanExporter::builder()
            .with_http()
            .with_timeout(EXPORT_TIMEOUT);
        let exporter = exporter.with_http_client(reqwest::Client::new());
        let (exporter, origin) = match destination {
            Destination::Url(url) => (exporter.with_endpoint(url), "the setting `otlp`"),
            Destination::Standard => (exporter, "the variables OTEL_EXPORTER_OTLP_*"),
        };
        let exporter = exporter
            .build()
            .map_err(|error| ConfigError(format!("{origin}: {error}")))?;

        let processor = BatchSpanProcessor::builder(exporter, runtime::Tokio).build();
        Ok(Some(
            SdkTracerProvider::builder()
                .with_span_processor(processor)
                .with_resource(resource)
                .build(),
        ))
    }
}

/// Describes this process. `OTEL_SERVICE_NAME` overrides `OTEL_RESOURCE_ATTRIBUTES`, which overrides the defaults.
pub(super) fn describe_process(
    service: &'static str,
    version: &'static str,
    variable: Variable<'_>,
) -> Resource {
    let own = [
        KeyValue::new(SERVICE_NAME, service),
        KeyValue::new("service.version", version),
    ];
    let given = variable("OTEL_RESOURCE_ATTRIBUTES").unwrap_or_default();
    let given = given.split(',').filter_map(|pair| {
        let (key, value) = pair.split_once('=')?;
        let value = percent_decode_str(value.trim())
            .decode_utf8()
            .ok()?
            .into_owned();
        Some(KeyValue::new(key.trim().to_owned(), value))
    });
    let name = variable("OTEL_SERVICE_NAME").map(|name| KeyValue::new(SERVICE_NAME, name));

    Resource::builder()
        .with_attributes(own)
        .with_attributes(given)
        .with_attributes(name)
        .build()
}

#[cfg(test)]
mod tests;
