//! Tests of manifests that kubectl writes: `autoscaling/v1`, and KYAML.

use serde_json::json;

use super::*;

fn autoscaler(metadata: &str, spec: &str) -> String {
    format!(
        "apiVersion: autoscaling/v1\nkind: HorizontalPodAutoscaler\nmetadata: {{name: worker{metadata}}}\nspec:\n  \
         maxReplicas: 4\n  scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: worker}}\n{spec}"
    )
}

#[test]
fn a_v1_autoscaler_is_applied_as_v2_and_prevents_a_second_one() {
    let text = autoscaler(
        "",
        "  minReplicas: 1\n  targetCPUUtilizationPercentage: 75\n",
    );
    let both = format!("{text}---\n{}", deployment("worker", "", "", ""));
    let rendering = rendering(&both);
    assert_eq!(rendering.problems, []);
    let objects = objects(&rendering);
    assert_eq!(objects.len(), 2, "no second autoscaler: {objects:#?}");
    assert_eq!(objects[0]["apiVersion"], "autoscaling/v2");
    let target = json!({"type": "Utilization", "averageUtilization": 75});
    let metrics = json!([{"type": "Resource", "resource": {"name": "cpu", "target": target}}]);
    assert_eq!(objects[0]["spec"]["metrics"], metrics);
    assert_eq!(
        objects[0]["spec"].get("targetCPUUtilizationPercentage"),
        None
    );
}

#[test]
fn annotations_written_by_kubectl_become_fields() {
    let metrics = r#"[{"type":"Resource","resource":{"name":"memory","targetAverageUtilization":60}},{"type":"Pods","pods":{"metricName":"jobs","targetAverageValue":"5"}}]"#;
    let behavior = r#"{"ScaleUp":null,"ScaleDown":{"StabilizationWindowSeconds":60,"SelectPolicy":"Max","Policies":[{"Type":"Pods","Value":1,"PeriodSeconds":30}]}}"#;
    let annotations = format!(
        ", annotations: {{autoscaling.alpha.kubernetes.io/metrics: '{metrics}', \
         autoscaling.alpha.kubernetes.io/behavior: '{behavior}', autoscaling.alpha.kubernetes.io/conditions: '[]'}}"
    );
    let object = objects(&rendering(&autoscaler(
        &annotations,
        "  targetCPUUtilizationPercentage: 50\n",
    )))
    .remove(0);
    assert_eq!(object["metadata"]["annotations"], json!({}));
    let names = object["spec"]["metrics"]
        .as_array()
        .unwrap()
        .iter()
        .map(|m| m["type"].as_str().unwrap());
    assert_eq!(names.collect::<Vec<_>>(), ["Resource", "Pods", "Resource"]);
    let memory =
        json!({"name": "memory", "target": {"type": "Utilization", "averageUtilization": 60}});
    assert_eq!(object["spec"]["metrics"][0]["resource"], memory);
    let policies = json!([{"type": "Pods", "value": 1, "periodSeconds": 30}]);
    let down =
        json!({"stabilizationWindowSeconds": 60, "selectPolicy": "Max", "policies": policies});
    assert_eq!(object["spec"]["behavior"], json!({ "scaleDown": down }));
}

#[test]
fn errors_refer_to_the_fields_of_the_submitted_version() {
    for (spec, expected) in [
        (
            "  targetCPUUtilizationPercentage: '75'\n",
            "7 spec.targetCPUUtilizationPercentage wrong_type",
        ),
        (
            "  targetCPUUtilizationPercentage: 0\n",
            "7 spec.targetCPUUtilizationPercentage out_of_range",
        ),
        ("  metrics: []\n", "7 spec.metrics unknown_field"),
        ("  minReplicas: 9\n", "5 spec.maxReplicas out_of_range"),
    ] {
        assert_eq!(errors(&autoscaler("", spec)), [expected], "{spec}");
    }
    let v2 = rendering(&autoscaler("", "  metrics: []\n"))
        .problems
        .remove(0);
    assert!(
        v2.message.contains("write `apiVersion: autoscaling/v2`"),
        "{v2}"
    );
    let beta = rendering(&autoscaler("", "").replace("autoscaling/v1", "autoscaling/v2beta2"))
        .problems
        .remove(0);
    assert!(beta.message.contains("deprecated or removed"), "{beta}");
}

/// ConfigMap as `kubectl get -o kyaml` writes it.
const KYAML: &str = r#"---
{
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: {
    name: "lamp",
    labels: {
      "no": "quoted",
    },
  },
  data: {
    # The lamps of one room.
    lamps.yaml: "\
       lamps:\n\
      \  - name: desk\n\
      \n\
       on: \"20:30\"\n\
      ",
    country: "NO",
    version: "1.10",
  },
}
"#;

#[test]
fn kyaml_is_read_like_any_other_manifest() {
    let rendering = rendering(KYAML);
    assert_eq!(rendering.problems, []);
    let object = objects(&rendering).remove(0);
    let lamps = "lamps:\n  - name: desk\n\non: \"20:30\"\n";
    assert_eq!(
        object["data"],
        json!({"lamps.yaml": lamps, "country": "NO", "version": "1.10"})
    );
    assert_eq!(object["metadata"]["labels"]["no"], "quoted");
}
