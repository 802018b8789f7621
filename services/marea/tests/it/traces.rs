//! Traces of `marea up`, configured by the standard variables of OpenTelemetry.

use testkit::Otlp;

use crate::program::{Up, ok};

#[tokio::test(flavor = "multi_thread")]
async fn the_standard_variables_name_the_receiver_of_traces_and_the_service() {
    let otlp = Otlp::start().await;
    let endpoint = format!("{}/v1/traces", otlp.url());
    let run_with = |more: &[(&str, &str)]| {
        let dir = tempfile::tempdir().expect("a folder");
        let own = [
            ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", endpoint.as_str()),
            ("OTEL_SERVICE_NAME", "votes"),
        ];
        let up = Up::with_variables(&[&own[..], more].concat(), &dir.path().join("marea"));
        ok(up.run(&["list"]));
        // Sends the remaining traces.
        assert_eq!(up.interrupt(), 0);
    };
    run_with(&[("OTEL_SDK_DISABLED", "true")]);
    run_with(&[("OTEL_TRACES_EXPORTER", "none")]);
    assert!(otlp.spans().is_empty());
    run_with(&[]);
    let spans = otlp.spans();
    assert!(
        !spans.is_empty() && spans.iter().all(|span| span.service == "votes"),
        "{spans:#?}"
    );
}
