use opentelemetry::Key;

use super::{Destination, ExportPlan, describe_process};

/// Returns variables given as `NAME=value`.
fn read_from<'a>(variables: &'a [&'a str]) -> impl Fn(&str) -> Option<String> + 'a {
    |name| {
        variables
            .iter()
            .find_map(|one| one.strip_prefix(name)?.strip_prefix('='))
            .map(str::to_owned)
    }
}

fn destination(otlp: &str, variables: &[&str]) -> Option<Destination> {
    let plan = ExportPlan::new(otlp, &read_from(variables));
    assert_eq!(plan.warnings, [""; 0]);
    plan.destination
}

#[test]
fn traces_are_sent_when_an_endpoint_or_the_exporter_is_named() {
    assert_eq!(destination("", &[]), None);
    for variable in [
        "OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4318",
        "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://c:4318/x",
        "OTEL_TRACES_EXPORTER=otlp",
    ] {
        assert_eq!(
            destination("", &[variable]),
            Some(Destination::Standard),
            "{variable}"
        );
    }
}

#[test]
fn the_setting_comes_before_the_standard_endpoints() {
    let sent = destination(
        "http://mine:4318/",
        &["OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4318"],
    );
    assert_eq!(
        sent,
        Some(Destination::Url("http://mine:4318/v1/traces".to_owned()))
    );
}

#[test]
fn traces_can_be_turned_off_whatever_else_is_set() {
    for variable in [
        "OTEL_SDK_DISABLED=true",
        "OTEL_SDK_DISABLED=TRUE",
        "OTEL_TRACES_EXPORTER=none",
    ] {
        assert_eq!(
            destination(
                "http://mine:4318",
                &[variable, "OTEL_EXPORTER_OTLP_ENDPOINT=http://c"]
            ),
            None
        );
    }
    assert_eq!(
        destination(
            "",
            &["OTEL_SDK_DISABLED=false", "OTEL_TRACES_EXPORTER=otlp"]
        ),
        Some(Destination::Standard)
    );
}

#[test]
fn an_unknown_exporter_is_named_and_ignored() {
    let plan = ExportPlan::new(
        "http://mine:4318",
        &read_from(&["OTEL_TRACES_EXPORTER=jaeger"]),
    );
    assert!(plan.destination.is_some());
    assert!(
        plan.warnings[0].contains("`jaeger`") && plan.warnings[0].contains("expected otlp or none")
    );
}

#[test]
fn the_variable_of_the_service_name_comes_first() {
    let name = |variables: &[&str]| {
        let resource = describe_process("tally", "1.2.3", &read_from(variables));
        resource
            .get(&Key::new("service.name"))
            .map(|name| name.to_string())
            .unwrap_or_default()
    };
    let attributes =
        "OTEL_RESOURCE_ATTRIBUTES=service.name=votes,deployment.environment.name=a%2Cb c";
    assert_eq!(name(&[]), "tally");
    assert_eq!(name(&[attributes]), "votes");
    assert_eq!(name(&[attributes, "OTEL_SERVICE_NAME=mine"]), "mine");
    let resource = describe_process("tally", "1.2.3", &read_from(&[attributes]));
    let value = |key: &'static str| resource.get(&Key::new(key)).map(|value| value.to_string());
    assert_eq!(
        value("deployment.environment.name").as_deref(),
        Some("a,b c")
    );
    assert_eq!(value("service.version").as_deref(), Some("1.2.3"));
}
