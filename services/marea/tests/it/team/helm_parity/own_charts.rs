//! Charts that treat their passwords as popular ones do.

use std::path::PathBuf;

use crate::team::{Team, write_deployment};

/// Keeps its password, and refuses an upgrade without it.
const KEPT_PASSWORD: &str = r#"
{{- $old := lookup "v1" "Secret" .Release.Namespace "login" }}
{{- if and .Release.IsUpgrade (not $old) }}{{ fail "provide the current password" }}{{ end }}
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: '{{ .Release.Namespace }}'}
data: {password: '{{ dig "data" "password" (randAlphaNum 20 | b64enc) $old }}'}
"#;
const DATABASE: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database, labels: {version: 'v{{ .Chart.Version }}'}}
spec:
  selector: {matchLabels: {app: database}}
  template:
    metadata:
      labels: {app: database}
      annotations: {checksum: '{{ include (print .Template.BasePath "/0.yaml") . | sha256sum }}'}
    spec: {containers: [{name: database, image: 'database:{{ .Chart.Version }}', envFrom: [{secretRef: {name: login}}]}]}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
"#;
/// Silently generates a certificate if it finds none.
const CERTIFICATE: &str = r#"
{{- $old := lookup "v1" "Secret" .Release.Namespace "certificate" }}
apiVersion: v1
kind: Secret
metadata: {name: certificate}
data: {ca.crt: '{{ if $old }}{{ index $old.data "ca.crt" }}{{ else }}{{ (genCA "shop" 1).Cert | b64enc }}{{ end }}'}
"#;
const CLUSTER_FACTS: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: facts}
data:
  version: '{{ .Capabilities.KubeVersion }}'
  apis: '{{ range list "policy/v1/PodDisruptionBudget" "policy/v1beta1" "apps/v1/Scale" "other.example/v1" }}{{ $.Capabilities.APIVersions.Has . }} {{ end }}'
  services: '{{ range (lookup "v1" "Service" .Release.Namespace "").items }}{{ .metadata.name }}{{ end }}'
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
"#;
/// Needs nothing else of the cluster, so Helm gets it as an option.
const CLUSTER_VERSION: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: version}, \
    data: {whole: '{{ .Capabilities.KubeVersion }}', parts: '{{ toJson .Capabilities.KubeVersion }}'}}";
/// Changes in each upgrade, also with Helm.
const NEW_PASSWORD: &str = "{apiVersion: v1, kind: Secret, metadata: {name: cookie}, stringData: {key: '{{ randAlphaNum 20 }}'}}";

/// Returns the folder with the charts.
pub fn write_all(team: &Team) -> PathBuf {
    let web = write_deployment("shop:{{ .Chart.Version }}", "");
    let charts: [(&str, &[&str]); 3] = [
        ("database", &[KEPT_PASSWORD, DATABASE]),
        ("proxy", &[CERTIFICATE, CLUSTER_FACTS, &web]),
        ("login", &[NEW_PASSWORD, CLUSTER_VERSION, &web]),
    ];

    for (name, templates) in charts {
        team.write(
            &format!("charts/{name}/Chart.yaml"),
            &format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\n"),
        );
        for (number, template) in templates.iter().enumerate() {
            team.write(
                &format!("charts/{name}/templates/{number}.yaml"),
                &format!("---\n{template}"),
            );
        }
    }
    team.locate("charts")
}
