//! Installs, upgrades, reverts and takes over charts with Marea and with Helm on a real API server, and compares the
//! objects. `TESTKIT_CHARTS` names a folder with other charts; a file `NAME.yaml` beside a chart has its values.

mod own_charts;
mod platform;
mod snapshot;

use std::{fs, panic::AssertUnwindSafe, path::PathBuf};

use serde_json::json;
use testkit::{Kubernetes, KubernetesOptions};

use self::snapshot::Snapshot;
use super::{Team, write_settings};
use crate::program::ok;

/// One chart in a namespace of the same name. Its folders `NAME-1` and `NAME-2` have two versions.
struct Comparison<'a> {
    team: &'a Team,
    name: String,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_chart_gives_the_objects_of_helm_and_keeps_its_generated_values() {
    let Some(cluster) = Kubernetes::start(KubernetesOptions::default()).await else {
        return;
    };
    let Some(team) = Team::on_cluster(&cluster, &[]) else {
        return;
    };
    let folder = std::env::var_os("TESTKIT_CHARTS")
        .map_or_else(|| own_charts::write_all(&team), PathBuf::from);
    let mut charts: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    charts.retain(|chart| chart.is_dir());
    assert!(!charts.is_empty());

    let mut failed = vec![];
    for chart in charts {
        let comparison = Comparison {
            team: &team,
            name: chart.file_name().unwrap().to_str().unwrap().to_owned(),
        };
        let values = fs::read_to_string(chart.with_extension("yaml")).unwrap_or_default();
        comparison.write_versions(chart.to_str().unwrap(), &values);
        if std::panic::catch_unwind(AssertUnwindSafe(|| comparison.compare_tools())).is_err() {
            failed.push(comparison.name);
        }
    }
    assert!(failed.is_empty(), "{failed:?}");
}

impl Comparison<'_> {
    fn write_versions(&self, chart: &str, values: &str) {
        let Self { team, name } = self;
        team.write(&format!("{name}.yaml"), values);
        for version in [1, 2] {
            ok(team.run_tool("cp", &format!("-RL {chart} {name}-{version}")));
        }

        let main_file = format!("{name}-2/Chart.yaml");
        let text = fs::read_to_string(team.locate(&main_file)).expect("a chart");
        let lines = text.lines().map(|line| {
            if line.starts_with("version:") {
                "version: 999.0.0"
            } else {
                line
            }
        });
        team.write(&main_file, &lines.collect::<Vec<_>>().join("\n"));
        team.write(
            &format!("{name}-2/templates/added.yaml"),
            &write_settings("added", "{{ .Release.IsUpgrade }}"),
        );
    }

    fn compare_tools(&self) {
        let Self { team, name } = self;
        self.reset_namespace();
        let helm = [
            self.install_with_helm(1),
            self.install_with_helm(2),
            self.run_helm(&format!("rollback {name} 1 --namespace {name}")),
        ];

        self.reset_namespace();
        let marea = [self.apply(1, ""), self.apply(2, ""), self.revert()];
        ok(team.run(&format!("delete {name} --wait")));

        self.reset_namespace();
        let before = self.install_with_helm(1);
        let generated = before.list_differences(&helm[0]);
        marea[0].assert_equals(&helm[0], &generated, "installation");
        marea[1].assert_equals(&helm[1], &generated, "upgrade");
        let changed = helm[1].list_changed_secrets(&helm[0]);
        assert_eq!(
            marea[1].list_changed_secrets(&marea[0]),
            [""; 0],
            "Secrets that the upgrade changes"
        );
        // Helm's rollback leaves the hooks as they are.
        marea[2]
            .without_hooks()
            .assert_equals(&helm[2].without_hooks(), &generated, "revert");
        assert_eq!(
            marea[2].list_changed_secrets(&marea[0]),
            [""; 0],
            "Secrets that the revert does not restore"
        );

        let permission = format!("marea.dev/take-over={}", before.list_objects().join(","));
        ok(team.run_tool(
            "kubectl",
            &format!("annotate namespace {name} {permission}"),
        ));
        let taken = self.apply(2, " --take-over");
        taken.assert_equals(&helm[1], &generated, "take-over");
        assert_eq!(
            taken.list_changed_secrets(&before),
            [""; 0],
            "Secrets that the take-over changes"
        );

        ok(team.run(&format!("delete {name} --wait")));
        println!(
            "{name}: {} objects are equal; Helm's upgrade changes {changed:?}",
            before.list_objects().len()
        );
    }

    /// Replaces the namespace, and adds volumes for its claims.
    fn reset_namespace(&self) {
        let Self { team, name } = self;
        let mut items =
            vec![json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})];
        for _ in 0..6 {
            let spec = json!({"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/none"}});
            items.push(json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"generateName": "disk-"}, "spec": spec}));
        }
        team.write(
            "namespace.json",
            &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
        );

        ok(team.run_tool(
            "kubectl",
            &format!("delete namespace {name} --ignore-not-found"),
        ));
        ok(team.run_tool(
            "kubectl",
            "create --validate=false --filename namespace.json",
        ));
    }

    fn install_with_helm(&self, version: u8) -> Snapshot {
        let name = &self.name;
        self.run_helm(&format!(
            "upgrade --install {name} ./{name}-{version} --values {name}.yaml --namespace {name}"
        ))
    }

    fn run_helm(&self, words: &str) -> Snapshot {
        ok(self.team.run_tool("helm", words));
        Snapshot::take(self.team, &self.name)
    }

    fn write_apply(&self, version: u8, more: &str) -> String {
        let name = &self.name;
        format!(
            "apply -f {name}-{version} --values {name}.yaml --name {name} --namespace {name} --wait --ready-deadline 2m{more}"
        )
    }

    fn apply(&self, version: u8, more: &str) -> Snapshot {
        ok(self.team.run(&self.write_apply(version, more)));
        Snapshot::take(self.team, &self.name)
    }

    fn revert(&self) -> Snapshot {
        ok(self
            .team
            .run(&format!("revert {} --to 1 --wait", self.name)));
        Snapshot::take(self.team, &self.name)
    }
}
