use super::*;

#[test]
fn every_reference_names_a_type() {
    fn walk(schema: &ValueSchema) {
        assert!(
            schema.reference.is_some() != schema.primitive.is_some(),
            "{schema:?}"
        );
        assert!(
            schema.reference.is_none() || schema.referenced_type().is_some(),
            "{schema:?}"
        );
        schema
            .items
            .iter()
            .chain(&schema.values)
            .for_each(|s| walk(s));
    }
    assert!(TYPES.len() > 200);
    TYPES
        .values()
        .flat_map(|t| t.fields.values())
        .for_each(walk);
}

#[test]
fn a_list_of_ports_merges_by_port_and_protocol_with_tcp_as_default() {
    let spec = find_type("io.k8s.api.core.v1.ServiceSpec").expect("ServiceSpec");
    let ports = &spec.fields["ports"];
    assert_eq!(ports.list, Some(ListType::Map));
    assert_eq!(ports.keys, ["port", "protocol"]);
    let port = ports
        .items
        .as_ref()
        .and_then(|s| s.referenced_type())
        .expect("ServicePort");
    assert_eq!(port.fields["protocol"].default, Some("TCP".into()));
    assert_eq!(port.required, ["port"]);
}

#[test]
fn a_kind_is_found_by_group_version_and_kind() {
    assert!(schema_of_kind("apps", "v1", "Deployment").is_some());
    assert!(schema_of_kind("", "v1", "ConfigMap").is_some());
    assert!(schema_of_kind("apps", "v1beta1", "Deployment").is_none());
}

#[test]
fn every_allowed_kind_has_a_schema_and_a_tier() {
    for kind in &kinds::ALLOWED_KINDS {
        assert!(
            kind.schema()
                .is_some_and(|schema| schema.fields.contains_key("metadata")),
            "{kind:?}"
        );
        assert!(kind.tier < kinds::TIER_COUNT);
        assert_eq!(
            kinds::find_allowed_kind(&kind.api_version(), kind.kind),
            Some(kind)
        );
        assert_eq!(
            kinds::Kind::of(&kind.api_version(), kind.kind).definition(),
            kind
        );
    }
    assert_eq!(
        kinds::find_allowed_kind("apps/v1", "ControllerRevision"),
        None
    );
}

#[test]
fn an_extra_kind_is_stored_once() {
    let kind = |version: &str| {
        crate::other_kinds::intern_extra_kind(
            &format!("jobset.x-k8s.io/{version}"),
            "JobSet",
            "jobsets",
            true,
        )
    };
    assert!(std::ptr::eq(kind("v1alpha2"), kind("v1alpha2")));
    assert_ne!(kind("v1alpha2"), kind("v1beta1"));
    assert_eq!(
        (
            kind("v1alpha2").api_version(),
            kind("v1alpha2").schema().is_none()
        ),
        ("jobset.x-k8s.io/v1alpha2".into(), true)
    );
}

#[test]
fn a_kind_is_scalable_or_has_pods_exactly_if_its_schema_says_so() {
    for kind in &kinds::ALLOWED_KINDS {
        let find = |path: &[&str]| {
            path.iter().try_fold(kind.schema()?, |t, key| {
                t.fields.get(*key)?.referenced_type()
            })
        };
        let has_field = |path: &[&str], key: &str| {
            find(path).is_some_and(|found| found.fields.contains_key(key))
        };
        assert_eq!(
            kind.id.is_scalable(),
            has_field(&["spec"], "replicas"),
            "{kind:?}"
        );
        // The policy checks only the pods that the table knows of.
        let mut pod_spec = kind
            .template
            .map_or_else(|| vec!["spec", "template"], <[&str]>::to_vec);
        pod_spec.push("spec");
        assert_eq!(
            kind.template.is_some(),
            has_field(&pod_spec, "containers"),
            "{kind:?}"
        );
    }
}

#[test]
fn an_extra_kind_never_gets_the_row_of_a_kind_with_the_same_name() {
    let job = crate::other_kinds::intern_extra_kind("batch.example.org/v1", "Job", "jobs", true);
    assert_eq!(
        (job.group, job.is_extra, job.template),
        ("batch.example.org", true, None)
    );
    assert!(job.schema().is_none());
    assert_eq!(
        kinds::find_allowed_kind("batch.example.org/v1", "Job"),
        None
    );
    assert_eq!(
        crate::other_kinds::intern_extra_kind("example.org/v1", "Widget", "widgets", true).id,
        kinds::Kind::Other
    );
}

#[test]
fn values_ranges_and_unions_are_added_to_their_fields() {
    let port = find_type("io.k8s.api.core.v1.ContainerPort").expect("ContainerPort");
    assert_eq!(
        port.fields["protocol"].values_allowed,
        ["TCP", "UDP", "SCTP"]
    );
    assert_eq!(
        port.fields["containerPort"].range,
        Some(Range {
            least: 1,
            most: 65_535
        })
    );
    let volume = find_type("io.k8s.api.core.v1.Volume")
        .expect("Volume")
        .union
        .as_ref()
        .expect("a union");
    assert!(
        !volume.required
            && volume.fields.contains(&"emptyDir".into())
            && !volume.fields.contains(&"name".into())
    );
}

#[test]
fn image_names_follow_the_grammar_of_the_kubelet() {
    let digest = format!("app:1@sha256:{}", "ab".repeat(32));
    for valid in [
        "nginx",
        "a/b__c/d--e.f:V1_2-x",
        "localhost:5000/app",
        "Registry.example/app:_1",
        "[::1]:5000/a",
        &digest,
    ] {
        assert_eq!(crate::image::find_image_fault(valid), None, "{valid}");
    }
    for invalid in [
        "Nginx",
        "nginx:",
        ":1",
        "a//b",
        "app/",
        "-app",
        "a..b",
        "app:1:2",
        "app:-1",
        "app@sha256:abc",
        "app@",
    ] {
        assert!(
            crate::image::find_image_fault(invalid).is_some(),
            "{invalid}"
        );
    }
}
