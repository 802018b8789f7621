//! Checks of `k8s/install` and `k8s/uninstall` on a new cluster.

use serde_json::json;

use crate::{
    load::count_ballots,
    user::{Ran, User, assert_says, await_ok, run},
};

/// Tag of the images of a new installation.
pub const TAG: &str = "e2e";

pub async fn install(user: &User, options: &str) -> Ran {
    run(user.script("k8s/install", options)).await
}

/// Returns the contents of all Secrets, one per line.
pub async fn read_secrets(user: &User) -> String {
    user.kubectl("get secrets --no-headers -o custom-columns=:.metadata.name,:.data")
        .await
}

/// Returns the ids of the pods of Marea, except those of Jobs.
pub async fn list_pod_ids(user: &User) -> String {
    user.kubectl("get pods --selector !job-name --no-headers -o custom-columns=:.metadata.name,:.metadata.uid").await
}

pub async fn check_refusals(user: &User) {
    let refuse = async |options: &str, code: i32, reason: &str| {
        let ran = install(user, options).await;
        assert_says(&ran.err, reason);
        assert_eq!(ran.code, Some(code), "{}", ran.err);
    };
    let tag = format!("--tag {TAG}");
    refuse("--tag", 2, "--tag needs a value").await;
    refuse("--tag=a\"b", 2, "expected a tag such as").await;
    refuse(
        "--registry https://registry.example",
        2,
        "expected a prefix such as",
    )
    .await;
    refuse("--ha --no-ha", 2, "expected either --ha or --no-ha").await;
    refuse("--ha=false", 2, "--ha takes no value").await;
    refuse("--context absent", 1, "the context absent does not answer").await;
    refuse("", 2, "is not one of kind, k3d or minikube. Add --registry").await;

    user.kubectl("create namespace demo").await;
    refuse(&tag, 1, "the namespace demo exists and is not one of Marea").await;
    user.kubectl("delete namespace demo").await;

    let metrics = "v1beta1.external.metrics.k8s.io";
    let spec = json!({"group": "external.metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100,
        "versionPriority": 100, "insecureSkipTLSVerify": true, "service": {"name": "adapter", "namespace": "keda"}});
    let metadata = json!({"name": metrics});
    user.cluster.create_objects([
        json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": metadata, "spec": spec}),
    ]);
    refuse(&tag, 1, "an adapter in the namespace keda serves").await;
    user.kubectl(&format!("delete apiservice {metrics}")).await;

    let default =
        "annotate --overwrite storageclass local storageclass.kubernetes.io/is-default-class";
    user.kubectl(&format!("{default}=false")).await;
    refuse(&tag, 1, "no default StorageClass").await;
    user.kubectl(&format!("{default}=true")).await;

    let open_network = refuse(&tag, 1, "For a trial by one person, add --no-isolation");
    user.cluster.run_without_policies(open_network).await;

    assert_eq!(
        user.kubectl("get namespace marea --ignore-not-found").await,
        "",
        "a refused run changed the cluster"
    );
}

/// Installs Marea and logs in. Returns the advice that the command printed.
pub async fn check_first_run(user: &User) -> String {
    check_first_run_with(user, "--timeout 400").await
}

/// Does the same with options.
pub async fn check_first_run_with(user: &User, options: &str) -> String {
    let ran = install(user, &format!("--tag {TAG} {options}")).await;
    let printed = format!("{}{}", ran.err, ran.out);
    let advice = ran.expect_success();
    println!("{printed}");
    for text in ["ok    access", "ok    log", "http://127.0.0.1:8080"] {
        assert_says(&printed, text);
    }
    assert!(
        !printed.contains("mrt_") && !printed.contains("Warning"),
        "{printed}"
    );
    let decoded = "go-template={{range.items}}{{range.data}}{{.|base64decode}}{{end}}{{end}}";
    assert!(
        !user
            .kubectl(&format!("get secrets -o {decoded}"))
            .await
            .contains("single"),
        "a password is public"
    );
    user.log_in(user.cluster.read_token("marea-demo"));

    let mut grafana = user.command("marea", "contest standings bands");
    grafana.env("MAREA_TOKEN", user.cluster.read_token("marea-grafana"));
    run(grafana).await.expect_success();
    advice
}

pub async fn check_second_run(user: &User) {
    let read_state = async || {
        let mut tokens = user.command("marea", "token list --output name");
        tokens.env("MAREA_TOKEN", user.cluster.read_token("marea-admin"));
        let tokens = run(tokens).await.expect_success();
        (
            read_secrets(user).await,
            list_pod_ids(user).await,
            tokens,
            count_ballots(user, "bands").await,
        )
    };
    let before = read_state().await;
    let refused = install(user, "--tag other --ha").await;
    assert_says(&refused.err, "--ha cannot convert its data");
    assert_eq!(refused.code, Some(1));

    install(user, &format!("--tag {TAG}"))
        .await
        .expect_success();
    assert_eq!(read_state().await, before);

    // New passwords would lock the services out of their data.
    user.write(
        "stores.json",
        &user.kubectl("get secret stores -o json").await,
    );
    user.kubectl("delete secret stores").await;
    assert_says(
        &install(user, &format!("--tag {TAG}")).await.err,
        "the Secret stores with its passwords",
    );
    user.kubectl("create --filename stores.json").await;
}

/// A StatefulSet does not replace a pod that never became ready, so the installer has to.
pub async fn check_repair(user: &User) {
    user.kubectl("set image statefulset/redis *=localhost/missing")
        .await;
    await_ok("the store is broken", async || {
        let pods = user
            .kubectl("get pods --selector app.kubernetes.io/name=redis")
            .await;
        if pods.contains("ImagePull") {
            Ok(())
        } else {
            Err(pods)
        }
    })
    .await;
    install(user, &format!("--tag {TAG}"))
        .await
        .expect_success();
}

/// Removes Marea, installs it again on its data, and then deletes the data.
pub async fn check_uninstallation(user: &User) {
    let uninstall = async |options: &str| run(user.script("k8s/uninstall", options)).await;
    let secrets = read_secrets(user).await;
    let counted = count_ballots(user, "bands").await;

    assert_says(&uninstall("").await.expect_success(), "This data stays");
    assert_eq!(user.kubectl("get pods -o name").await, "");

    install(user, &format!("--tag {TAG}"))
        .await
        .expect_success();
    assert_eq!(read_secrets(user).await, secrets);
    await_ok("the votes are back", async || {
        // The new Service has another address.
        let mut command = user.command("marea", "contest standings bands --output json");
        command.env("MAREA_SERVER", user.cluster.find_front());
        let printed = run(command).await.into_result()?;

        let standings: serde_json::Value = serde_json::from_str(&printed).expect("JSON");
        if standings["totals"]["counted"] == counted {
            Ok(())
        } else {
            Err(printed)
        }
    })
    .await;

    uninstall("--purge --yes").await.expect_success();
    let left = user
        .kubectl("get namespaces,clusterroles,apiservices,pvc --all-namespaces -o name")
        .await;
    assert!(!left.contains("marea") && !left.contains("demo"), "{left}");
}

/// The node lacks the image of the metrics adapter.
pub async fn check_missing_adapter(user: &User) {
    user.kubectl("create namespace passing").await;
    user.kubectl("delete namespace passing --timeout 2m").await;
}
