//! Checks the Helm chart in a namespace of its own, against stores that it does not install. The values are in
//! `e2e/helm`.

use std::{path::Path, process::Command};

use serde_json::json;
use testkit::{cache_folder, workspace};

use crate::{
    alerts::Webhook,
    formats,
    installer::TAG,
    step,
    tasks::{SQUARES, run_printed_commands},
    user::{User, assert_says, await_ok, run},
};

/// Namespace of the release. The stores are in `marea`.
const NAMESPACE: &str = "platform";
/// Tag of the images in `upgrade.yaml`.
const NEXT_TAG: &str = "next";
/// Name under which KEDA's adapter serves metrics.
const METRICS_API: &str = "v1beta1.external.metrics.k8s.io";

pub async fn check_helm(user: &User, programs: &Path) {
    for name in user.cluster.load_marea(programs, TAG) {
        let image = format!("localhost/marea/{name}");
        user.cluster
            .node
            .tag_image(&format!("{image}:{TAG}"), &format!("{image}:{NEXT_TAG}"));
    }

    step(
        "the operator has stores and KEDA's APIService",
        prepare_cluster(user),
    )
    .await;
    let notes = step("helm installs Marea", install_earlier_format(user)).await;
    step(
        "the chart's notes run a computation",
        check_notes(user, &notes),
    )
    .await;

    let keys = read_keys(user).await;
    step(
        "helm changes the stored format",
        check_change_of_format(user),
    )
    .await;
    step("helm upgrades Marea", check_upgrade(user)).await;
    assert_eq!(
        read_keys(user).await,
        keys,
        "an upgrade has changed the generated Secrets"
    );

    step(
        "helm uninstalls Marea, and keeps the tenants",
        check_uninstallation(user),
    )
    .await;

    step(
        "helm installs Marea again",
        deploy(user, "install", &["values.yaml"]),
    )
    .await;
    assert_eq!(
        read_keys(user).await,
        keys,
        "a new installation has changed the generated Secrets"
    );
    let token = create_token(user, "physics").await;
    assert_eq!(marea(user, &token, "result squares").await, SQUARES);

    step(
        "with the value alerts, a stopped tally is reported",
        check_alerts(user),
    )
    .await;
}

async fn kubectl(user: &User, words: &str) -> String {
    user.kubectl(&format!("--namespace {NAMESPACE} {words}"))
        .await
}

fn helm(user: &User, words: &str) -> Command {
    let program = cache_folder().join("tools/bin/helm");
    assert!(
        program.exists(),
        "{} is missing; run .ci/tools helm",
        program.display()
    );
    user.command(
        &program.to_string_lossy(),
        &format!("{words} --namespace {NAMESPACE} --wait --timeout 6m"),
    )
}

/// Installs or upgrades the release with these files of values. Returns the notes.
async fn deploy(user: &User, verb: &str, files: &[&str]) -> String {
    deploy_chart(user, &workspace().join("k8s/helm"), verb, files).await
}

async fn deploy_chart(user: &User, chart: &Path, verb: &str, files: &[&str]) -> String {
    let mut command = helm(user, &format!("{verb} marea"));
    command.arg(chart);
    for file in files {
        command
            .arg("--values")
            .arg(workspace().join("e2e/helm").join(file));
    }
    run(command).await.expect_success()
}

/// Installs a copy of the chart that claims another stored format. Returns the notes.
async fn install_earlier_format(user: &User) -> String {
    let copy = r#"cp -r k8s/helm ~/chart
        sed -i -E 's|(marea.dev/format: ).*|\1"1"|; s/MAREA_STORED_FORMAT/UNUSED/' ~/chart/generated/services.yaml"#;
    user.run_in_repository(copy).await.expect_success();
    deploy_chart(
        user,
        &user.cluster.home().join("chart"),
        "install",
        &["values.yaml"],
    )
    .await
}

async fn check_change_of_format(user: &User) {
    // This kubectl needs the system's loader, although it names no library.
    let copy = r"mkdir ~/image && cp -L $(command -v kubectl) ~/image
        cp -L --parents $(ldd /bin/sh | grep -o '/[^ ]*') ~/image";
    user.run_in_repository(copy).await.expect_success();
    let config = json!({"Entrypoint": ["/kubectl"]});
    user.cluster.node.load_image(
        "localhost/kubectl:1",
        &config,
        &[&user.cluster.home().join("image")],
    );

    let upgrade = async {
        deploy(
            user,
            "upgrade --set kubectl.image=localhost/kubectl:1",
            &["values.yaml"],
        )
        .await;
    };
    formats::check_change_of_format(user, NAMESPACE, upgrade).await;
}

async fn marea(user: &User, token: &str, words: &str) -> String {
    let address = kubectl(user, "get service front -o jsonpath={.spec.clusterIP}").await;
    let mut command = user.command("marea", words);
    command
        .env("MAREA_SERVER", format!("http://{address}:8080"))
        .env("MAREA_TOKEN", token);
    run(command).await.expect_success()
}

/// Creates a tenant if it is new, and returns a token of it.
async fn create_token(user: &User, tenant: &str) -> String {
    let admin = kubectl(
        user,
        "get secret marea-admin -o go-template={{.data.token|base64decode}}",
    )
    .await;
    marea(
        user,
        &admin,
        &format!("tenant set {tenant} --namespace {tenant} --service-account marea-runner"),
    )
    .await;
    let token = marea(
        user,
        &admin,
        &format!("token create --tenant {tenant} --scope read --scope write"),
    )
    .await;
    token.trim().to_owned()
}

async fn read_keys(user: &User) -> String {
    kubectl(
        user,
        "get secrets marea-admin marea-keys marea-secrets-key -o jsonpath={.items[*].data}",
    )
    .await
}

async fn prepare_cluster(user: &User) {
    user.kubectl("create namespace marea").await;
    let mut stores = user.command(
        "kubectl",
        "apply --server-side --selector marea.dev/part=store --kustomize",
    );
    stores.arg(workspace().join("e2e/helm/stores"));
    run(stores).await.expect_success();

    let spec = json!({"group": "external.metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100,
        "versionPriority": 100, "insecureSkipTLSVerify": true, "service": {"name": "adapter", "namespace": "keda"}});
    user.cluster.create_objects([
        json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": METRICS_API}, "spec": spec}),
    ]);

    kubectl(user, &format!("create namespace {NAMESPACE}")).await;
    kubectl(
        user,
        &format!("label namespace {NAMESPACE} pod-security.kubernetes.io/enforce=restricted"),
    )
    .await;
    // For this Service, Kubernetes gives MAREA_SERVICE_HOST and MAREA_PORT to each pod that does not opt out.
    kubectl(user, "create service clusterip marea --tcp 8080").await;
    user.kubectl("rollout status statefulset --timeout 6m")
        .await;
}

/// Runs the commands that Helm has printed, without any other setting.
async fn check_notes(user: &User, notes: &str) {
    assert!(!notes.contains("mrt_"), "{notes}");
    let (output, _forwarder) = run_printed_commands(user, notes).await;
    assert_says(&output, SQUARES);
}

async fn check_upgrade(user: &User) {
    let old_token = create_token(user, "physics").await;
    let stores = kubectl(user, "get secret marea-stores -o jsonpath={.data}").await;
    let data: serde_json::Value =
        serde_json::from_str(&stores).expect("kubectl prints maps as JSON");
    user.cluster
        .create_objects([json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "own-stores", "namespace": NAMESPACE}, "data": data})]);
    kubectl(
        user,
        "create secret generic own-settings --from-literal currency=CHF",
    )
    .await;

    let upgrade = async {
        deploy(user, "upgrade", &["values.yaml", "upgrade.yaml"]).await;
    };
    formats::check_pod_by_pod(user, NAMESPACE, upgrade).await;
    assert_eq!(kubectl(user, "get jobs -o name").await, "");
    let images = kubectl(
        user,
        "get deployments --selector marea.dev/part=service -o jsonpath={..image}",
    )
    .await;
    assert!(
        images.split(' ').all(|image| image.ends_with(NEXT_TAG)),
        "{images}"
    );
    await_ok(
        "a HorizontalPodAutoscaler without metrics keeps its minimum",
        async || {
            let replicas = kubectl(
                user,
                "get deployment entrypoint -o jsonpath={.status.readyReplicas}",
            )
            .await;
            if replicas == "2" {
                Ok(())
            } else {
                Err(replicas)
            }
        },
    )
    .await;
    assert_eq!(marea(user, &old_token, "result squares").await, SQUARES);
    assert_says(&marea(user, &old_token, "usage --output json").await, "CHF");
    let new_token = create_token(user, "biology").await;
    let computation = "run numbers --range 1..3 --image busybox:1 --timeout 5m -- echo";
    assert_eq!(marea(user, &new_token, computation).await, "1\n2\n3\n");
}

async fn check_alerts(user: &User) {
    user.cluster.load_stand_ins("monitoring");
    let webhook = Webhook::start().await;
    let values =
        json!({"alerts": {"url": webhook.build_url("helm"), "rabbitmq": ["rabbitmq.marea:15692"]}});
    user.write("alerts.json", &values.to_string());
    deploy(user, "upgrade --values alerts.json", &["values.yaml"]).await;
    kubectl(user, "scale deployment tally --replicas 0").await;
    webhook.await_alert("helm", "ServiceIsDown", "tally").await;
    webhook
        .await_alert("helm", "NoConsumer", "marea.ballots.")
        .await;
}

async fn check_uninstallation(user: &User) {
    let kinds = "configmaps,networkpolicies,resourcequotas,limitranges";
    let list_kept = async || {
        user.kubectl(&format!("--namespace physics get {kinds} -o name"))
            .await
    };
    let before = list_kept().await;

    assert_says(
        &run(helm(user, "uninstall marea")).await.expect_success(),
        "[Namespace] physics",
    );
    assert_eq!(
        kubectl(user, "get deployments,networkpolicies,rolebindings -o name").await,
        ""
    );
    assert_eq!(
        kubectl(user, "get namespace physics -o jsonpath={.status.phase}").await,
        "Active"
    );
    assert_eq!(list_kept().await, before);

    let adapter = kubectl(
        user,
        &format!("get apiservice {METRICS_API} -o jsonpath={{.spec.service.namespace}}"),
    )
    .await;
    assert_eq!(adapter, "keda");
}
