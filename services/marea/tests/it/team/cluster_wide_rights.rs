//! What tenants may do on a real API server, where Marea has only the permissions of `k8s/tenants`.

use std::fs;

use client::Client;
use task_model::api::{LookupRequest, Withheld};
use testkit::{Kubernetes, KubernetesOptions};

use super::{
    Team, assert_says,
    cluster_wide::{CLUSTER_ROLE, DEFINITION, write_widget},
    write_settings,
};
use crate::program::{Ran, Up, command, ok};

const ADMIN_TOKEN: &str =
    "mrt_0123456789ab_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
const TENANTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../k8s/tenants");

struct Installation {
    team: Team,
    /// Tokens of the tenants `demo` and `infra`.
    demo: String,
    platform: String,
}

impl Installation {
    fn run(&self, token: &str, words: &str) -> Ran {
        let mut marea = self.team.prepare(command(&self.team.up.server), words);
        marea
            .env("MAREA_TOKEN", token)
            .output()
            .expect("started")
            .into()
    }

    fn kubectl(&self, words: &str) -> String {
        ok(self.team.run_tool("kubectl", words))
    }

    /// Leaves all checks to the server.
    fn apply(&self, token: &str, name: &str, manifests: &str) -> Ran {
        self.team.write("objects.yaml", manifests);
        self.run(
            token,
            &format!("apply -f objects.yaml --name {name} --no-check --take-over --wait"),
        )
    }

    fn add_tenant(&self, name: &str, options: &str) -> String {
        ok(self.run(
            ADMIN_TOKEN,
            &format!("tenant set {name} --namespace {name} {options}"),
        ));
        let created = ok(self.run(
            ADMIN_TOKEN,
            &format!(
                "token create --tenant {name} --scope read --scope write --scope secrets -o json"
            ),
        ));
        serde_json::from_str::<serde_json::Value>(&created).expect("JSON")["token"]
            .as_str()
            .expect("a token")
            .to_owned()
    }

    /// Returns the number of objects that a chart sees, and why it sees no more.
    async fn look_up(&self, token: &str, path: [&str; 4]) -> (usize, Option<Withheld>) {
        let [api_version, kind, namespace, name] = path.map(str::to_owned);
        let client = Client::new(&self.team.up.server, Some(token.to_owned())).expect("an address");
        let request = LookupRequest {
            api_version,
            kind,
            namespace,
            name,
            take_over: true,
        };
        let answer = client
            .look_up("chart", None, &request)
            .await
            .expect("answered");
        (answer.objects.len(), answer.withheld)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn only_a_granted_tenant_reaches_beyond_its_namespaces() {
    let Some(cluster) = Kubernetes::start(KubernetesOptions::default()).await else {
        return;
    };
    let Some(mut team) = Team::on_cluster(&cluster, &[]) else {
        return;
    };
    for part in ["roles", "demo"] {
        ok(team.run_tool("kubectl", &format!("apply --kustomize {TENANTS}/{part}")));
    }
    let mut up = command("http://127.0.0.1:1");
    up.env(
        "KUBECONFIG",
        cluster.kubeconfig_as("system:serviceaccount:marea:cluster-applier", &[]),
    );
    up.env("MAREA_WATCH_NAMESPACES", "demo");
    team.up = Up::spawn(
        up,
        &team.folder.path().join("limited"),
        &[
            "--ephemeral",
            "--kube-context",
            "test",
            "--admin-token",
            ADMIN_TOKEN,
        ],
    );

    let mut marea = Installation {
        team,
        demo: String::new(),
        platform: String::new(),
    };
    marea.demo = marea.add_tenant("demo", "--service-account marea-runner");
    assert_says(
        &marea
            .run(
                ADMIN_TOKEN,
                "tenant set infra --namespace infra --cluster-wide",
            )
            .err,
        &["k8s/tenants/cluster-wide"],
    );
    marea.kubectl(&format!("apply --kustomize {TENANTS}/cluster-wide"));
    let is_granted = async || {
        let set = marea.run(
            ADMIN_TOKEN,
            "tenant set infra --namespace infra --cluster-wide",
        );
        if set.code == 0 { Ok(()) } else { Err(set.err) }
    };
    testkit::until("the account is granted", super::PATIENCE, is_granted)
        .await
        .expect("in time");
    marea.platform = marea.add_tenant("infra", "--cluster-wide");

    let system_settings =
        write_settings("tuning", "").replace("{name:", "{namespace: kube-system, name:");
    ok(marea.apply(
        &marea.platform,
        "operator",
        &[DEFINITION, CLUSTER_ROLE, "---\n", &system_settings].concat(),
    ));
    check_ordinary_tenant(&marea, &system_settings).await;
    check_one_command_allows_a_kind(&marea);
    check_limits_of_the_administrator(&marea).await;
}

async fn check_ordinary_tenant(marea: &Installation, system_settings: &str) {
    let rbac = "apiVersion: rbac.authorization.k8s.io/v1, metadata: {name: wide}";
    let binding = |kind: &str| {
        format!(
            "{{{rbac}, kind: {kind}, roleRef: {{kind: ClusterRole, name: cluster-admin}}, subjects: [{{kind: ServiceAccount, name: default, namespace: demo}}]}}"
        )
    };
    let role = |group: &str, resource: &str, verb: &str| {
        format!(
            "{{{rbac}, kind: Role, rules: [{{apiGroups: ['{group}'], resources: [{resource}], verbs: [{verb}]}}]}}"
        )
    };
    for (manifests, cause) in [
        (DEFINITION.to_owned(), "--cluster-wide"),
        (binding("ClusterRoleBinding"), "--cluster-wide"),
        (binding("RoleBinding"), "--cluster-wide"),
        (system_settings.to_owned(), "--cluster-wide"),
        (write_widget("name: first", ""), "--allow-kind"),
        (
            role("", "users", "impersonate"),
            "`impersonate` is not allowed",
        ),
        (role("apps", "daemonsets", "patch"), "not currently held"),
        (
            role("example.test", "widgets", "create"),
            "not currently held",
        ),
    ] {
        let refused = marea.apply(&marea.demo, "wide", &manifests);
        assert!(
            refused.code == 1 && refused.err.contains(cause),
            "{manifests}\n{}",
            refused.err
        );
    }

    for path in [
        [
            "rbac.authorization.k8s.io/v1",
            "ClusterRole",
            "",
            "widgets:read",
        ],
        ["v1", "Namespace", "", ""],
        ["v1", "ResourceQuota", "demo", ""],
    ] {
        assert_eq!(
            marea.look_up(&marea.demo, path).await,
            (0, Some(Withheld::Kind)),
            "{path:?}"
        );
    }
    assert_eq!(
        marea
            .look_up(&marea.demo, ["v1", "ConfigMap", "kube-system", "tuning"])
            .await,
        (0, Some(Withheld::Namespace))
    );
    assert_says(
        &marea
            .run(
                ADMIN_TOKEN,
                "tenant set demo --allow-kind clusterroles.rbac.authorization.k8s.io",
            )
            .err,
        &["belongs to the whole cluster"],
    );
}

fn check_one_command_allows_a_kind(marea: &Installation) {
    marea.kubectl("label namespace demo pod-security.kubernetes.io/enforce-");
    let allow = "tenant set demo --allow-kind widgets.example.test";

    let other = marea.team.locate("other-cluster");
    marea.team.write(
        "other-cluster/kubectl",
        "#!/bin/sh\necho '{\"metadata\": {\"uid\": \"other\"}}'",
    );
    fs::set_permissions(
        other.join("kubectl"),
        std::os::unix::fs::PermissionsExt::from_mode(0o700),
    )
    .expect("written");
    let mut elsewhere = marea.team.prepare(command(&marea.team.up.server), allow);
    let refused: Ran = elsewhere
        .env("MAREA_TOKEN", ADMIN_TOKEN)
        .env("PATH", other)
        .output()
        .expect("started")
        .into();
    assert_says(&refused.err, &["another cluster"]);

    ok(marea.run(ADMIN_TOKEN, allow));
    ok(marea.apply(
        &marea.demo,
        "widget",
        &write_widget("name: first", "size: 1"),
    ));

    let agent = super::write_deployment("agent:1", "").replace("Deployment", "DaemonSet");
    assert_says(
        &marea.apply(&marea.demo, "agent", &agent).err,
        &["allow daemonSet"],
    );
    ok(marea.run(ADMIN_TOKEN, "tenant set demo --allow daemonSet"));
    ok(marea.apply(&marea.demo, "agent", &agent));
}

async fn check_limits_of_the_administrator(marea: &Installation) {
    let own = &marea.platform;
    assert_says(
        &marea
            .apply(
                own,
                "thief",
                &write_widget("name: first, namespace: demo", ""),
            )
            .err,
        &["another tenant"],
    );
    assert_says(
        &marea
            .apply(
                own,
                "thief",
                &CLUSTER_ROLE.replace("widgets:read", "marea-runner"),
            )
            .err,
        &["the installation of Marea"],
    );

    let claim = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";
    let database = format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {{replicas: 0, selector: {{matchLabels: {{app: db}}}},
          template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: db, image: 'db:1'}}]}}}},
          volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {claim}}}]}}}}"
    );
    ok(marea.apply(&marea.demo, "database", &database));
    let volume = format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data-db-0, namespace: demo}}, spec: {claim}}}"
    );
    marea.team.write("volume.yaml", &format!("---\n{volume}"));
    marea.kubectl("create --filename volume.yaml");
    assert_says(&marea.apply(own, "thief", &volume).err, &["another tenant"]);

    marea.kubectl(
        "create secret generic login --namespace kube-system --from-literal password=secret",
    );
    assert_eq!(
        marea
            .look_up(own, ["v1", "Secret", "kube-system", "login"])
            .await,
        (0, Some(Withheld::Permission))
    );
    marea.kubectl("annotate namespace kube-system marea.dev/lookup=Secret/login");
    assert_eq!(
        marea
            .look_up(own, ["v1", "Secret", "kube-system", "login"])
            .await,
        (1, None)
    );
    assert_eq!(
        marea.look_up(own, ["v1", "Node", "", "missing"]).await,
        (0, None)
    );
    assert_eq!(
        marea
            .look_up(own, ["v1", "Namespace", "", "kube-system"])
            .await,
        (1, None)
    );
    assert_eq!(
        marea
            .look_up(own, ["example.test/v1", "Widget", "", ""])
            .await,
        (0, None)
    );

    ok(marea.run(ADMIN_TOKEN, "tenant set infra --cluster-wide=false"));
    assert_says(
        &marea.run(own, "revert operator --to 1 --wait").err,
        &["no longer has"],
    );
}
