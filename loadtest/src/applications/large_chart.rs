//! Installs and upgrades a chart with 150 objects and 4 MB of definitions, with Marea and with Helm.

use std::{fmt::Write as _, fs, path::Path, time::Instant};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use kube::{
    Api,
    api::{ListParams, PostParams},
};
use serde_json::json;
use task_model::{
    Tenant,
    access::{CLUSTER_WIDE_USER, Scope},
    api::TokenRequest,
};
use tokio::process::Command;

use crate::{
    cpu::sum_peak_memory,
    line::TaskInstallation,
    report::{Row, percentile},
    up::binary,
};

const DEFINITIONS: usize = 10;
const DEFINITION_BYTES: usize = 400_000;
/// Each has seven objects.
const COMPONENTS: usize = 20;
const SERVICES: [&str; 4] = [
    "entrypoint",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
];
/// 300 MB, in MiB.
const MAX_MEMORY: u64 = 286;

/// No Deployment has pods, because both tools would wait for them equally long.
const COMPONENT: &str = "\
{{- $name := printf \"%s-NUMBER\" .Release.Name }}
{{- $metadata := dict \"name\" $name \"labels\" (dict \"release\" .Release.Name \"version\" (print \"v\" .Values.version)) | toJson }}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {{ $metadata }}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {{ $metadata }}, data: {version: '{{ .Values.version }}', minor: '{{ .Capabilities.KubeVersion.Minor }}'}}
---
{apiVersion: v1, kind: Secret, metadata: {{ $metadata }}, stringData: {password: word}}
---
{apiVersion: v1, kind: Service, metadata: {{ $metadata }}, spec: {clusterIP: None, ports: [{port: 80}]}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {{ $metadata }}, rules: [{apiGroups: [''], resources: [pods], verbs: [get]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {{ $metadata }},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}},
  subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}]}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {{ $metadata }}, spec: {replicas: 0, selector: {matchLabels: {app: {{ $name }}}},
  template: {metadata: {labels: {app: {{ $name }}}}, spec: {containers: [{name: main, image: 'component:{{ .Values.version }}'}]}}}}
";

/// Measures each tool once per round, and compares the medians.
pub async fn measure(rounds: usize) -> Result<Vec<Row>> {
    let [helm] = testkit::find_programs(["helm"]).context("run .ci/tools helm")?;
    let installation = TaskInstallation::start().await?;
    let token = create_administrator(&installation).await?;
    let folder = tempfile::tempdir()?;
    write_chart(&folder.path().join("chart"))?;

    let run = async |program: &Path, words: String| {
        let mut command = Command::new(program);
        command
            .args(words.split(' '))
            .current_dir(folder.path())
            .env_clear()
            .env("HOME", folder.path());
        command
            .env("PATH", helm.parent().context("a folder")?)
            .env("KUBECONFIG", installation.kubernetes.kubeconfig());
        command
            .env("MAREA_SERVER", &installation.gateway.url)
            .env("MAREA_TOKEN", &token);

        let began = Instant::now();
        let output = command.output().await?;
        ensure!(
            output.status.success(),
            "{words}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(began.elapsed().as_secs_f64())
    };

    let roles = Api::<ClusterRole>::all(installation.kubernetes.client().await);
    let tools = [
        (
            binary("marea")?,
            "apply -f chart --wait --name",
            "delete --prune-cluster-wide --wait",
        ),
        (helm.clone(), "upgrade --install --wait", "uninstall --wait"),
    ];
    let mut seconds = [vec![], vec![]];
    for round in 0..rounds {
        for (index, (program, install, delete)) in tools.iter().enumerate() {
            let name = format!("large-{round}-{index}");
            let chart = if *program == helm { " ./chart" } else { "" };
            let mut sum = 0.0;
            for version in [1, 2] {
                sum += run(
                    program,
                    format!("{install} {name}{chart} --set=version={version}"),
                )
                .await?;
                let current = roles
                    .list_metadata(
                        &ListParams::default()
                            .labels(&format!("release={name},version=v{version}")),
                    )
                    .await?;
                ensure!(
                    current.items.len() == COMPONENTS,
                    "{name} does not have version {version}"
                );
            }
            seconds[index].push(sum);
            run(program, format!("{delete} {name}")).await?;
        }
    }

    let [own, other] = seconds.map(|mut all| percentile(&mut all, 50.0));
    let (memory, service) = SERVICES
        .map(|service| (sum_peak_memory(&[service]), service))
        .into_iter()
        .max()
        .unwrap_or_default();
    Ok(vec![
        Row {
            what: "a chart with 150 objects and 4 MB of definitions, installed and upgraded"
                .to_owned(),
            ours: format!("{own:.2} s"),
            bare: format!("`helm upgrade --install --wait`: {other:.2} s"),
            ratio: format!("{:.2}", own / other),
            goal: "≤ 0.5",
            met: own / other <= 0.5,
        },
        Row {
            what: "highest peak memory of a service for that chart".to_owned(),
            ours: format!("{memory} MiB (`{service}`)"),
            bare: String::new(),
            ratio: String::new(),
            goal: "≤ 300 MB",
            met: memory <= MAX_MEMORY,
        },
    ])
}

/// Returns the token of a tenant that may apply every kind.
async fn create_administrator(installation: &TaskInstallation) -> Result<String> {
    let binding = serde_json::from_value(json!({
        "metadata": {"name": "marea-cluster-wide"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "User", "name": CLUSTER_WIDE_USER}],
    }))?;
    Api::<ClusterRoleBinding>::all(installation.kubernetes.client().await)
        .create(&PostParams::default(), &binding)
        .await?;

    let tenant: Tenant = serde_json::from_value(
        json!({"name": "infra", "namespaces": ["infra"], "cluster_wide": true}),
    )?;
    testkit::until(
        "the account is granted",
        std::time::Duration::from_secs(30),
        || installation.client.put_tenant(&tenant, false),
    )
    .await
    .map_err(anyhow::Error::msg)?;

    let request = TokenRequest {
        tenant: tenant.name,
        scopes: [Scope::Read, Scope::Write].into(),
        expires: None,
        note: String::new(),
    };
    Ok(installation.client.create_token(&request).await?.token)
}

/// The definitions are templates, because Helm never upgrades those in the folder `crds`.
fn write_chart(chart: &Path) -> Result<()> {
    let templates = chart.join("templates");
    fs::create_dir_all(&templates)?;
    fs::write(
        chart.join("Chart.yaml"),
        "{apiVersion: v2, name: large, version: 1.0.0}",
    )?;

    for number in 0..COMPONENTS {
        fs::write(
            templates.join(format!("component-{number}.yaml")),
            COMPONENT.replace("NUMBER", &number.to_string()),
        )?;
    }
    for number in 0..DEFINITIONS {
        fs::write(
            templates.join(format!("definition-{number}.yaml")),
            write_definition(number)?,
        )?;
    }
    Ok(())
}

/// Like generated definitions, it consists mostly of descriptions.
fn write_definition(number: usize) -> Result<String> {
    let mut text = format!(
        "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata:\n  \
         name: parts{number}.{{{{ .Release.Name }}}}.example.org\n  labels: {{version: 'v{{{{ .Values.version }}}}'}}\nspec:\n  \
         group: {{{{ .Release.Name }}}}.example.org\n  scope: Namespaced\n  names: {{kind: Part{number}, plural: parts{number}}}\n  \
         versions:\n  - name: v1\n    served: true\n    storage: true\n    schema:\n      openAPIV3Schema:\n        \
         type: object\n        properties:\n"
    );

    for section in 0.. {
        if text.len() >= DEFINITION_BYTES {
            break;
        }
        writeln!(
            text,
            "          section{section}:\n            type: object\n            properties:"
        )?;
        for field in 0..20 {
            let line = format!(
                "                  Setting {field} of section {section} changes how the controller treats the part.\n"
            );
            write!(
                text,
                "              field{field}:\n                type: string\n                description: |-\n{}",
                line.repeat(3)
            )?;
        }
    }
    Ok(text)
}
