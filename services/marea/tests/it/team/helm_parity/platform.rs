//! The same comparison for charts with cluster-wide kinds, which come from a repository, and for their deletion.
//! `TESTKIT_PLATFORM_CHARTS` names a folder with other charts, as `NAME.tgz` and with values in `NAME.yaml`.

use std::{fs, panic::AssertUnwindSafe, path::PathBuf};

use testkit::{Kubernetes, KubernetesOptions};

use super::snapshot::Snapshot;
use crate::{
    program::ok,
    team::{
        Team,
        chart_repository::ChartRepository,
        cluster_wide::{CLUSTER_ROLE, DEFINITION, write_widget},
        write_deployment,
    },
};

const AGENT: &str = r#"
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent, namespace: kube-system}, spec: {selector: {matchLabels: {app: agent}},
  template: {metadata: {labels: {app: agent}}, spec: {hostNetwork: true, priorityClassName: agent, containers: [{name: agent,
  image: 'agent:{{ .Chart.Version }}', env: [{name: CLUSTER, value: '{{ (lookup "v1" "Namespace" "" "kube-system").metadata.uid }}'}]}]}}}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: agent}, value: 1000}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: agent},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: [{kind: Group, name: agents}]}
"#;
const WEBHOOK: &str = r#"
{apiVersion: v1, kind: Service, metadata: {name: webhook}, spec: {selector: {app: web}, ports: [{port: 443}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: widgets, annotations: {
  served: '{{ .Capabilities.APIVersions.Has "example.test/v1" }}'}}, webhooks: [{name: widgets.example.test, sideEffects: None,
  admissionReviewVersions: [v1], failurePolicy: Ignore, timeoutSeconds: 1, clientConfig: {service: {name: webhook,
  namespace: '{{ .Release.Namespace }}'}}, rules: [{apiGroups: [example.test], apiVersions: [v1], operations: [CREATE], resources: [widgets]}]}]}
"#;
/// The second version adds this.
const ADDED: &str = "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: 'added-{{ .Release.IsUpgrade }}'}}";

/// One chart in a namespace of the same name, in the versions 1.0.0 and 2.0.0.
struct Comparison<'a> {
    team: &'a Team,
    repository: &'a ChartRepository,
    name: String,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_chart_with_cluster_wide_kinds_gives_the_objects_of_helm() {
    let Some(cluster) = Kubernetes::start(KubernetesOptions::default()).await else {
        return;
    };
    let Some(mut team) = Team::on_cluster(&cluster, &["--cluster-wide"]) else {
        return;
    };
    // The snapshots change its namespace.
    fs::copy(cluster.kubeconfig(), team.locate("kubeconfig")).unwrap();
    team.variables
        .push(("KUBECONFIG", team.locate("kubeconfig")));
    let repository = ChartRepository::start(&team).await;

    let folder = std::env::var_os("TESTKIT_PLATFORM_CHARTS")
        .map_or_else(|| write_own_charts(&team), PathBuf::from);
    let mut charts: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    charts.retain(|chart| {
        chart
            .extension()
            .is_some_and(|extension| extension == "tgz")
    });
    charts.sort();
    assert!(!charts.is_empty());

    let mut failed = vec![];
    for chart in charts {
        let folder = chart.file_stem().unwrap().to_str().unwrap();
        fs::create_dir(team.locate(folder)).unwrap();
        ok(team.run_tool(
            "tar",
            &format!(
                "--extract --strip-components 1 --directory {folder} --file {}",
                chart.display()
            ),
        ));
        let main_file = fs::read_to_string(team.locate(folder).join("Chart.yaml")).unwrap();
        let name = main_file
            .lines()
            .find_map(|line| line.strip_prefix("name: "))
            .expect("a name")
            .to_owned();
        team.write(
            "values.yaml",
            &fs::read_to_string(chart.with_extension("yaml")).unwrap_or_default(),
        );
        repository.publish(&team, folder, "1.0.0");
        team.write(&format!("{folder}/templates/added.yaml"), ADDED);
        repository.publish(&team, folder, "2.0.0");

        let comparison = Comparison {
            team: &team,
            repository: &repository,
            name,
        };
        if std::panic::catch_unwind(AssertUnwindSafe(|| comparison.compare_tools())).is_err() {
            team.run(&format!(
                "delete {} --prune-cluster-wide --prune-volumes --wait --timeout 1m",
                comparison.name
            ));
            team.run_tool(
                "helm",
                &format!("uninstall {0} --namespace {0} --no-hooks", comparison.name),
            );
            failed.push(comparison.name);
        }
        fs::read_dir(&repository.folder)
            .unwrap()
            .for_each(|file| fs::remove_file(file.unwrap().path()).unwrap());
    }
    assert!(failed.is_empty(), "{failed:?}");
}

fn write_own_charts(team: &Team) -> PathBuf {
    let operator = [
        &write_deployment("operator:{{ .Chart.Version }}", ""),
        "---",
        WEBHOOK,
        CLUSTER_ROLE,
        &write_widget("name: first", "size: 1"),
    ]
    .concat();
    team.write("own/operator/crds/widgets.yaml", DEFINITION);

    for (name, template) in [("agent", AGENT), ("operator", &operator)] {
        team.write(
            &format!("own/{name}/Chart.yaml"),
            &format!("apiVersion: v2\nname: {name}\nversion: 0.1.0\n"),
        );
        team.write(
            &format!("own/{name}/templates/objects.yaml"),
            &format!("---\n{template}"),
        );
        ok(team.run_tool("helm", &format!("package own/{name} --destination own")));
    }
    team.locate("own")
}

impl Comparison<'_> {
    fn compare_tools(&self) {
        let Self { team, name, .. } = self;
        let helm = [
            self.install_with_helm(1),
            self.install_with_helm(2),
            self.run_helm(&format!("rollback {name} 1")),
        ];
        let all = self.list_helm_objects(2);
        ok(team.run_tool(
            "helm",
            &format!("uninstall {name} --namespace {name} --no-hooks"),
        ));
        let left_by_helm = self.take(&all);
        self.remove(&all);

        let marea = [
            self.apply(1, ""),
            self.apply(2, ""),
            self.run_marea(&format!("revert {name} --to 1 --wait")),
        ];
        ok(team.run(&format!("delete {name} --wait")));
        let left = self.take(&all);
        let is_protected = |object: &str| {
            [
                "CustomResourceDefinition/",
                "Namespace/",
                "PersistentVolume",
                "Secret/",
            ]
            .iter()
            .any(|kind| object.starts_with(kind))
        };
        for object in left.list_objects() {
            assert!(
                is_protected(object) || left_by_helm.list_objects().contains(&object),
                "{object} is left"
            );
        }
        let count_definitions = |snapshot: &Snapshot| {
            snapshot
                .list_objects()
                .iter()
                .filter(|object| object.starts_with("CustomResourceDefinition/"))
                .count()
        };
        assert_eq!(
            count_definitions(&left),
            count_definitions(&helm[0]),
            "definitions that stay"
        );
        self.remove(&all);

        let before = self.install_with_helm(1);
        let generated = before.list_differences(&helm[0]);
        marea[0].assert_equals(&helm[0], &generated, "installation");
        marea[1].assert_equals(&helm[1], &generated, "upgrade");
        marea[2]
            .without_hooks()
            .assert_equals(&helm[2].without_hooks(), &generated, "revert");

        ok(team.run_tool(
            "kubectl",
            &format!("annotate namespace {name} marea.dev/lookup=Secret/* --overwrite"),
        ));
        self.apply(2, " --take-over")
            .assert_equals(&helm[1], &generated, "take-over");
        ok(team.run(&format!(
            "delete {name} --prune-cluster-wide --prune-volumes --wait"
        )));
        ok(team.run_tool(
            "kubectl",
            &format!("delete secrets --namespace {name} --selector owner=helm"),
        ));
        self.remove(&all);
        println!("{name}: {} objects are equal", before.list_objects().len());
    }

    fn remove(&self, manifests: &str) {
        if !self.take(manifests).list_objects().is_empty() {
            self.team.run_tool(
                "kubectl",
                "delete --filename wanted.yaml --ignore-not-found --timeout 60s",
            );
        }
    }

    fn take(&self, manifests: &str) -> Snapshot {
        Snapshot::of_manifests(self.team, &self.name, manifests).without_runs()
    }

    fn list_helm_objects(&self, revision: u8) -> String {
        let Self {
            team,
            name,
            repository,
        } = self;
        let get = |part: &str| {
            ok(team.run_tool(
                "helm",
                &format!("get {part} {name} --namespace {name} --revision {revision}"),
            ))
        };
        let definitions = ok(team.run_tool(
            "helm",
            &format!("show crds {}/{name}-1.0.0.tgz", repository.folder.display()),
        ));
        [get("manifest"), get("hooks"), definitions].join("\n---\n")
    }

    fn install_with_helm(&self, version: u8) -> Snapshot {
        let Self {
            name, repository, ..
        } = self;
        self.run_helm(&format!("upgrade --install {name} {name} --repo {} --version {version}.0.0 --values values.yaml --create-namespace", repository.url))
    }

    /// Revision 0 is the newest one.
    fn run_helm(&self, words: &str) -> Snapshot {
        ok(self.team.run_tool(
            "helm",
            &format!("{words} --namespace {} --timeout 2m", self.name),
        ));
        self.take(&self.list_helm_objects(0))
    }

    fn apply(&self, version: u8, more: &str) -> Snapshot {
        let Self {
            name, repository, ..
        } = self;
        let chart = format!(
            "--chart {name} --repo {} --chart-version {version}.* --values values.yaml",
            repository.url
        );
        self.run_marea(&format!(
            "apply {chart} --namespace {name} --wait --ready-deadline 1m{more}"
        ))
    }

    fn run_marea(&self, words: &str) -> Snapshot {
        ok(self.team.run(words));
        self.take(&ok(self.team.run(&format!("get {} --rendered", self.name))))
    }
}
