//! Cost of many rules, measured on the program itself.

use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::{apps::v1::Deployment, core::v1::Namespace};
use kube::api::{Api, PostParams};
use serde_json::{Value, json};
use testkit::{Folder, Kubernetes, KubernetesOptions, Service, http, until};

use crate::{metric_server::MetricServer, world::SOON};

const RULES: usize = 1_000;
/// Different queries; 100 rules share each.
const QUERIES: usize = 10;
/// Two intervals of the rules.
const PERIOD: Duration = Duration::from_secs(30);
/// Share of a core. Without optimization, the same work takes several times as long.
const MAX_CPU: f64 = if cfg!(debug_assertions) { 0.4 } else { 0.1 };
const MAX_MEMORY_KIB: u64 = 100 * 1024;
const ADMIN_TOKEN: &str =
    "mrt_0123456789ab_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

async fn create_deployments(cluster: &Kubernetes) {
    let client = cluster.client().await;
    let namespace = serde_json::from_value(json!({"metadata": {"name": "many"}})).unwrap();
    Api::<Namespace>::all(client.clone())
        .create(&PostParams::default(), &namespace)
        .await
        .unwrap();
    let api: Api<Deployment> = Api::namespaced(client, "many");
    for chunk in (0..RULES).collect::<Vec<_>>().chunks(50) {
        let creates = chunk.iter().map(|n| {
            let (api, name) = (api.clone(), format!("w{n}"));
            async move {
                let labels = json!({"app": name});
                let pod = json!({"containers": [{"name": "c", "image": "i"}]});
                let template = json!({"metadata": {"labels": labels}, "spec": pod});
                let spec = json!({"replicas": 2, "selector": {"matchLabels": labels}, "template": template});
                let object = serde_json::from_value(json!({"metadata": {"name": name}, "spec": spec})).unwrap();
                api.create(&PostParams::default(), &object).await.unwrap();
            }
        });
        join_all(creates).await;
    }
}

fn rules(metrics: &MetricServer) -> String {
    let rule = |n: usize| {
        format!(
            "  - name: r{n}
    workload: {{kind: Deployment, namespace: many, name: w{n}}}
    replicas: {{min: 1, max: 9}}
    check_every: 15s
    metrics:
      - {{strategy: threshold, source: metrics, path: m{}, json_path: $, scale_up_above: 80, scale_down_below: 40}}
",
            n % QUERIES
        )
    };
    let sources = format!(
        "sources: {{metrics: {{type: http, url: '{}'}}}}\nrules:\n",
        metrics.url()
    );
    sources + &(0..RULES).map(rule).collect::<String>()
}

/// Resources that a process has used.
struct Usage {
    cpu_seconds: f64,
    memory_kib: u64,
}

fn read_usage(pid: u32) -> Usage {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    // After the name in parentheses, utime and stime are the 12th and 13th field, in hundredths of a second.
    let fields: Vec<&str> = stat
        .rsplit_once(')')
        .unwrap()
        .1
        .split_whitespace()
        .collect();
    let ticks = fields[11].parse::<f64>().unwrap() + fields[12].parse::<f64>().unwrap();
    Usage {
        cpu_seconds: ticks / 100.0,
        memory_kib: testkit::processes::read_memory(pid, "VmRSS"),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_thousand_rules_need_a_tenth_of_a_core_and_100_mb() {
    testkit::require_linux!("measuring memory");
    let Some(cluster) = Kubernetes::start(KubernetesOptions::api_server_only()).await else {
        return;
    };
    create_deployments(&cluster).await;
    let (metrics, folder) = (MetricServer::start().await, Folder::new("many-rules"));
    (0..QUERIES).for_each(|n| metrics.set(&format!("m{n}"), json!(60)));
    let file = folder.write("rules.yaml", &rules(&metrics));
    let (blobs, kubeconfig) = (
        format!("file://{}", folder.path().join("blobs").display()),
        cluster.kubeconfig(),
    );
    let variables = [
        ("MAREA_BLOBS", blobs.as_str()),
        ("MAREA_ADMIN_TOKEN", ADMIN_TOKEN),
        ("MAREA_KUBECONFIG", kubeconfig.to_str().unwrap()),
        ("MAREA_SCALING_RULES", file.to_str().unwrap()),
    ];
    let service = Service::start("autoscaler", &variables).await;
    let decided = until("decisions of all rules", SOON, || async {
        let request = http()
            .get(format!("{}/scaling", service.url()))
            .bearer_auth(ADMIN_TOKEN);
        let all: Value = request
            .send()
            .await
            .map_err(|e| e.to_string())?
            .json()
            .await
            .map_err(|e| e.to_string())?;
        let rules = all["rules"].as_array().ok_or_else(|| all.to_string())?;
        let decided = rules
            .iter()
            .filter(|rule| rule["last_decision"].is_object())
            .count();
        if decided == RULES {
            Ok(())
        } else {
            Err(format!("{decided} rules have decided"))
        }
    });
    decided
        .await
        .unwrap_or_else(|e| panic!("{e}\n{}", service.process().tail()));
    let pid = service.process().pid().unwrap();
    let (requests_before, before) = (metrics.requests(), read_usage(pid));
    tokio::time::sleep(PERIOD).await;
    let (asked, after) = (metrics.requests() - requests_before, read_usage(pid));
    let (share, memory) = (
        (after.cpu_seconds - before.cpu_seconds) / PERIOD.as_secs_f64(),
        after.memory_kib,
    );
    println!(
        "{RULES} rules: {share:.3} cores, {} MiB, {asked} requests for metrics",
        memory / 1024
    );
    assert!(
        asked <= 3 * QUERIES,
        "equal queries are asked once per interval: {asked} requests"
    );
    testkit::compare_speed(
        "CPU time for two intervals",
        PERIOD.mul_f64(share),
        PERIOD.mul_f64(MAX_CPU),
    );
    assert!(memory < MAX_MEMORY_KIB, "{memory} KiB");
}
