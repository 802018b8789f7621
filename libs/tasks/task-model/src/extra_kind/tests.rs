use super::*;

#[test]
fn a_resource_name_has_a_plural_and_a_group() {
    let parts = |text: &str| {
        text.parse::<ResourceName>()
            .map(|name| (name.plural().to_owned(), name.group().to_owned()))
    };
    assert_eq!(
        parts("jobsets.jobset.x-k8s.io"),
        Ok(("jobsets".to_owned(), "jobset.x-k8s.io".to_owned()))
    );
    assert_eq!(
        parts("podtemplates"),
        Ok(("podtemplates".to_owned(), String::new()))
    );
    for text in [
        "",
        "JobSet",
        "jobsets.",
        "../secrets",
        "jobsets/status",
        "a b",
        "-a.b",
    ] {
        assert!(parts(text).is_err(), "{text}");
    }
}

#[test]
fn a_kind_matches_only_in_served_versions() {
    let name = "jobsets.jobset.x-k8s.io".parse().expect("a name");
    let kind = ExtraKind {
        name,
        kind: "JobSet".into(),
        api_versions: vec!["jobset.x-k8s.io/v1alpha2".into()],
        cluster_scoped: false,
    };
    assert!(kind.matches("jobset.x-k8s.io/v1alpha2", "JobSet"));
    assert!(!kind.matches("jobset.x-k8s.io/v1", "JobSet"));
    assert!(!kind.matches("jobset.x-k8s.io/v1alpha2", "Job"));
}

#[test]
fn a_request_needs_only_the_name() {
    let kind: ExtraKind =
        serde_json::from_str(r#"{"name": "jobsets.jobset.x-k8s.io"}"#).expect("a kind");
    assert_eq!(
        kind,
        ExtraKind::from(
            "jobsets.jobset.x-k8s.io"
                .parse::<ResourceName>()
                .expect("a name")
        )
    );
}
