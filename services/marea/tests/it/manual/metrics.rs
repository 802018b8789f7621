//! Metrics and alerts.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    fs,
    time::Duration,
};

use bootstrap::telemetry::METRICS;
use serde::Deserialize;
use testkit::{
    check_released_names,
    manual::{cell, check_page},
};

use crate::program::{CONFIG, Up, folder, ok};

/// Far above the moment that counting takes.
const COUNTED_WITHIN: Duration = Duration::from_secs(30);

#[test]
fn every_metric_keeps_working() {
    let names = METRICS
        .iter()
        .map(|metric| format!("{} {}", metric.name, metric.kind.name()))
        .collect();
    check_released_names("metrics", &names);
}

#[tokio::test]
async fn metrics_that_the_services_show_are_explained() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("unused"), &["--ephemeral"]);
    let (_files, path) = folder("shop", CONFIG);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    ok(up.run(&[
        "vote",
        "bands",
        "name=Alux Nahual",
        "album=Leyenda",
        "year=1989",
        "rank=5",
    ]));
    let counted = async || {
        let shown = metrics_of(&up).await;
        if shown.contains("tally_ballots_total{") {
            Ok(shown)
        } else {
            Err("no vote was counted")
        }
    };
    let shown = testkit::until("metrics of a counted vote", COUNTED_WITHIN, counted)
        .await
        .expect("counted");
    let shown = shown
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE "))
        .collect::<BTreeSet<_>>();
    assert!(shown.len() > 20, "{shown:#?}");
    let listed = METRICS
        .iter()
        .map(|metric| format!("{} {}", metric.name, metric.kind.name()))
        .collect::<Vec<_>>();
    let missing = shown
        .iter()
        .filter(|line| !listed.iter().any(|listed| listed == *line))
        .collect::<Vec<_>>();
    assert!(missing.is_empty(), "`METRICS` lacks {missing:#?}");
}

async fn metrics_of(up: &Up) -> String {
    let answer = testkit::http()
        .get(format!("{}/metrics", up.server))
        .send()
        .await
        .expect("answered");
    answer.text().await.expect("text")
}

#[derive(Deserialize)]
struct RuleFile {
    groups: Vec<RuleGroup>,
}

#[derive(Deserialize)]
struct RuleGroup {
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
struct Rule {
    alert: Option<String>,
    #[serde(default)]
    labels: BTreeMap<String, String>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

#[test]
fn the_manual_lists_every_metric_and_alert() {
    let mut page =
        "# Metrics and alerts\n\nGenerated from the code by a test of `services/marea` (`BLESS=1`); do not edit.\n\n\
        Every service serves its metrics for Prometheus at `GET /metrics`. Durations are in seconds.\n\n## Metrics\n\n\
        | Metric | Type | Labels | Meaning |\n|---|---|---|---|\n"
            .to_owned();
    for metric in METRICS {
        let labels = metric
            .labels
            .iter()
            .map(|label| format!("`{label}`"))
            .collect::<Vec<_>>()
            .join(", ");
        let _ = writeln!(
            page,
            "| `{}` | {} | {labels} | {} |",
            metric.name,
            metric.kind.name(),
            cell(metric.help)
        );
    }
    page.push_str(
        "\n## Alerts\n\n| Alert | Severity | Fires when | Runbook |\n|---|---|---|---|\n",
    );
    for (alert, rule) in alerts() {
        let severity = &rule.labels["severity"];
        let summary = cell(&rule.annotations["summary"])
            .replace("{{", "`{{")
            .replace("}}", "}}`");
        let runbook = rule.annotations["runbook"].trim_start_matches("docs/");
        let _ = writeln!(
            page,
            "| `{alert}` | {severity} | {summary} | [{alert}](../{runbook}) |"
        );
    }
    check_page("docs/reference/metrics.md", &page);
}

/// The alerts of `k8s/monitoring/rules`, by name.
fn alerts() -> BTreeMap<String, Rule> {
    let folder = fs::read_dir(testkit::workspace().join("k8s/monitoring/rules")).expect("rules");
    let files = folder.map(|entry| entry.expect("rules").path());
    let files = files
        .filter(|path| !path.ends_with("kustomization.yaml"))
        .map(|path| {
            let text = fs::read_to_string(&path).expect("rules");
            serde_saphyr::from_str::<RuleFile>(&text)
                .unwrap_or_else(|error| panic!("{}: {error}", path.display()))
        });
    let rules = files
        .flat_map(|file| file.groups)
        .flat_map(|group| group.rules);
    rules
        .filter_map(|rule| Some((rule.alert.clone()?, rule)))
        .collect()
}

#[test]
fn every_alert_has_a_runbook() {
    let alerts = alerts();
    assert!(alerts.len() > 15, "{:?}", alerts.keys());
    for (alert, rule) in alerts {
        let runbook = testkit::workspace().join(
            rule.annotations["runbook"]
                .split('#')
                .next()
                .expect("a path"),
        );
        let text = fs::read_to_string(&runbook)
            .unwrap_or_else(|error| panic!("{}: {error}", runbook.display()));
        assert!(
            text.contains(&alert),
            "{} does not mention {alert}",
            runbook.display()
        );
    }
}
