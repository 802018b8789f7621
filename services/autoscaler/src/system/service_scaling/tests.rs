use super::*;

#[test]
fn the_targets_are_those_of_the_installed_autoscalers() {
    let manifests = include_str!("../../../../../k8s/base/autoscalers.yaml");
    let mut autoscalers: Vec<DynamicObject> =
        serde_saphyr::from_multiple(manifests).expect("objects");
    autoscalers[0].data["spec"]["metrics"] =
        serde_json::json!([{"type": "Resource", "resource": {"name": "cpu"}}]);
    let scaling = describe_scaling(&autoscalers);
    assert_eq!(
        scaling["ingest"],
        ServiceScaling::Load {
            target: 4_000.0,
            requests_target: None,
            min: 2,
            max: 20
        }
    );
    assert_eq!(
        scaling["tally"],
        ServiceScaling::Load {
            target: 64.0,
            requests_target: Some(1_000.0),
            min: 2,
            max: 12
        }
    );
    assert_eq!(
        (scaling["entrypoint"], scaling["versions"]),
        (ServiceScaling::Other, ServiceScaling::Nothing)
    );
}
