use std::collections::HashSet;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{Artifact, ServiceEvent};
use crate::{DeploymentReport, Release};

/// The example of the specification.
fn event(predicate: &str, custom: &Value) -> Value {
    let artifact =
        "pkg:oci/myapp@sha256%3A0b31b1c02ff458ad9b7b81cbdf8f028bd54699fa151f221d1e8de6817db93427";
    json!({
        "context": {
            "specversion": "0.5.0",
            "id": "271069a8-fc18-44f1-b38f-9d70a1695819",
            "chainId": "4c8cb7dd-3448-41de-8768-eec704e2829b",
            "source": "/event/source/123",
            "type": format!("dev.cdevents.service.{predicate}.0.3.0"),
            "timestamp": "2023-03-20T14:27:05.315384Z",
        },
        "subject": {
            "id": "service/myapp",
            "source": "/event/source/123",
            "content": {"environment": {"id": "test123"}, "artifactId": artifact},
        },
        "customData": custom,
    })
}

fn check(event: Value) -> Result<DeploymentReport, Vec<String>> {
    let event: ServiceEvent = serde_json::from_value(event).unwrap();
    event
        .check(Timestamp::now())
        .map_err(|problems| problems.into_iter().map(|problem| problem.field).collect())
}

#[test]
fn the_published_example_is_a_report() {
    for predicate in ["deployed", "upgraded", "rolledback"] {
        let report = check(event(predicate, &Value::Null)).unwrap();
        assert_eq!(
            (report.service.as_str(), report.environment.as_str()),
            ("myapp", "test123")
        );
        let release = report.entry.release.unwrap();
        assert_eq!(release.label(), "0b31b1c02ff4");
        assert_eq!((release.version, report.entry.by), (None, None));
    }
    assert_eq!(
        check(event("removed", &json!({"version": "1"})))
            .unwrap()
            .entry
            .release,
        None
    );
}

#[test]
fn custom_data_names_version_and_person() {
    let custom = json!({"version": "1.4.2", "user": "Ada", "url": "https://ci.example/1", "other": {"a": 1}});
    let entry = check(event("deployed", &custom)).unwrap().entry;
    assert_eq!(
        (entry.release.unwrap().label(), entry.by.as_deref()),
        ("1.4.2", Some("Ada"))
    );
    assert_eq!(entry.link.as_deref(), Some("https://ci.example/1"));
}

#[test]
fn an_event_without_a_release_is_an_unknown_one() {
    let mut event = event("deployed", &Value::Null);
    event["subject"]["content"]["artifactId"] = json!("pkg:generic/myapp");
    let release = check(event).unwrap().entry.release.unwrap();
    assert_eq!(release.label(), "unknown");
    assert_eq!(release.compare(&Release::of_image("myapp:1.4.2")), None);
}

#[test]
fn other_events_are_refused() {
    assert_eq!(
        check(event("published", &Value::Null)),
        Err(vec!["context.type".to_owned()])
    );
}

#[test]
fn problems_name_the_fields_of_the_event() {
    let mut event = event(
        "deployed",
        &json!({"version": "<b>1</b>", "user": "a\u{202e}b"}),
    );
    event["context"]["timestamp"] = json!("2999-01-01T00:00:00Z");
    event["subject"]["id"] = json!("a b");
    event["subject"]["content"]["artifactId"] = json!("pkg:oci/my<b>app@1");
    let places = [
        "subject.id",
        "customData.version",
        "subject.content.artifactId",
        "customData.user",
        "context.timestamp",
    ];
    assert_eq!(check(event).unwrap_err(), places);
}

#[test]
fn package_urls_become_images_versions_and_commits() {
    let image = |text| Artifact::parse(text).image;
    let full = "pkg:oci/checkout@sha256%3A0b31?repository_url=ghcr.io/shop/checkout&tag=1.4.2";
    assert_eq!(
        image(full).as_deref(),
        Some("ghcr.io/shop/checkout:1.4.2@sha256:0b31")
    );
    let docker = "pkg:docker/shop/checkout@1.4.2?repository_url=gcr.io";
    assert_eq!(image(docker).as_deref(), Some("gcr.io/shop/checkout:1.4.2"));
    let module = Artifact::parse("pkg:golang/git.example/shop/checkout@234fd47e07d1004f0aed9c");
    assert_eq!(module.commit.as_deref(), Some("234fd47e07d1004f0aed9c"));
    assert_eq!(
        Artifact::parse("checkout-1.14.0.whl").version.as_deref(),
        Some("checkout-1.14.0.whl")
    );
}

#[test]
fn a_package_url_may_have_a_tag_or_a_digest_alone() {
    let image = |text: &str| Artifact::parse(text).image.unwrap();
    assert_eq!(
        image("pkg:oci/web?tag=7.0&repository_url=ghcr.io/shop"),
        "ghcr.io/shop/web:7.0"
    );
    assert_eq!(image("pkg:docker/shop/web?tag=7.0"), "shop/web:7.0");
    let digits = "0b31".repeat(16);
    assert_eq!(
        image(&format!("pkg:oci/web@{digits}")),
        format!("web@sha256:{digits}")
    );
}

#[test]
fn different_ids_stay_different_services_and_environments() {
    let name = |id: &str| {
        let mut event = event("deployed", &Value::Null);
        event["subject"]["id"] = json!(id);
        event["subject"]["content"]["environment"]["id"] = json!(id);
        let report = check(event).unwrap();
        assert_eq!(report.service, report.environment);
        report.service.to_string()
    };
    assert_eq!(
        ["/web/", "/shop/web", "/blog/web"].map(name),
        ["web", "shop.web", "blog.web"]
    );
    let long = format!("shop/{}", "w".repeat(100));
    let others = [
        "a.b/web",
        "a/b.web",
        "a/b/web",
        "https://eu.example/web",
        "https://us.example/web",
        long.as_str(),
    ];
    assert_eq!(HashSet::from(others.map(name)).len(), others.len());
}
