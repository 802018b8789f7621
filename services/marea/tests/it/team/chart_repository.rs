//! Charts from a Helm repository on loopback.

use std::{fs, path::PathBuf};

use axum::http::{HeaderMap, StatusCode, Uri, header::AUTHORIZATION};
use sha2::{Digest, Sha256};
use testkit::Registry;
use tokio::{net::TcpListener, task::JoinSet};

use super::{Team, assert_says, write_settings};
use crate::program::ok;

/// Value of `Authorization` for `ana:secret`.
const LOGIN: &str = "Basic YW5hOnNlY3JldA==";

/// Serves a folder until it is dropped. Paths with `private` need the login.
pub struct ChartRepository {
    pub url: String,
    pub folder: PathBuf,
    _server: JoinSet<std::io::Result<()>>,
}

impl ChartRepository {
    pub async fn start(team: &Team) -> Self {
        let folder = team.folder.path().join("www");
        fs::create_dir(&folder).expect("made");
        let served = folder.clone();
        let answer = async move |uri: Uri, headers: HeaderMap| {
            if uri.path().starts_with("/private/")
                && headers
                    .get(AUTHORIZATION)
                    .is_none_or(|login| login != LOGIN)
            {
                return Err(StatusCode::UNAUTHORIZED);
            }
            fs::read(served.join(uri.path().rsplit('/').next().unwrap_or_default()))
                .map_err(|_| StatusCode::NOT_FOUND)
        };

        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let mut server = JoinSet::new();
        server.spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        Self {
            url,
            folder,
            _server: server,
        }
    }

    /// Adds a version of the chart in a folder.
    pub fn publish(&self, team: &Team, chart: &str, version: &str) {
        let folder = self.folder.display();
        ok(team.run_tool(
            "helm",
            &format!("package {chart} --version {version} --destination {folder}"),
        ));
        ok(team.run_tool("helm", &format!("repo index {folder}")));
    }

    /// Adds a version of the chart `shop`, whose ConfigMap has that version and the value `size`.
    pub fn publish_shop(&self, team: &Team, version: &str) {
        team.write(
            "../shop/Chart.yaml",
            "{apiVersion: v2, name: shop, version: 0.0.1}",
        );
        team.write(
            "../shop/templates/settings.yaml",
            &write_settings(
                "{{ .Release.Name }}",
                "{{ .Chart.Version }} {{ .Values.size }}",
            ),
        );
        self.publish(team, "../shop", version);
    }
}

/// Returns the value of a task's only ConfigMap.
pub fn read_value(team: &Team, task: &str) -> String {
    team.read_json(&format!("get {task} --rendered"))["objects"][0]["manifest"]["data"]["value"]
        .as_str()
        .expect("a ConfigMap")
        .to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_chart_comes_in_the_newest_matching_version_and_a_revert_needs_no_repository() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    let repository = ChartRepository::start(&team).await;
    let chart = format!(
        "--chart shop --repo {} --set size=small --chart-version",
        repository.url
    );
    for version in ["1.0.0", "1.1.0", "2.0.0"] {
        repository.publish_shop(&team, version);
    }

    ok(team.run(&format!("check {chart} 1.*")));
    ok(team.run(&format!("apply {chart} 1.* --wait")));
    assert_eq!(read_value(&team, "shop"), "1.1.0 small");
    let digest = hex::encode(Sha256::digest(
        fs::read(repository.folder.join("shop-1.1.0.tgz")).expect("published"),
    ));
    assert_says(
        &ok(team.run("history shop")),
        &[&format!(
            "shop 1.1.0 sha256:{digest} from {}",
            repository.url
        )],
    );

    assert_says(
        &ok(team.run(&format!("diff {chart} 2.*"))),
        &["\"1.1.0 small\" → \"2.0.0 small\""],
    );
    assert_says(
        &team.run(&format!("apply {chart} 3.*")).err,
        &["cannot get the chart shop 3.*"],
    );

    let follow = format!("follow {chart} 2.* --name shop --once --wait");
    for (version, revision) in [("2.0.1", 2), ("3.0.0", 2), ("2.1.0", 3)] {
        repository.publish_shop(&team, version);
        ok(team.run(&follow));
        assert_eq!(
            team.read_json("status shop")["desired_revision"],
            revision,
            "{version}"
        );
    }

    drop(repository);
    for unreachable in [format!("apply {chart} 1.*"), follow] {
        assert_says(
            &team.run(&unreachable).err,
            &["cannot read the chart repository"],
        );
    }
    assert_eq!(read_value(&team, "shop"), "2.1.0 small");
    ok(team.run("revert shop --to 1 --wait"));
    assert_says(&ok(team.run("status shop")), &["shop 1.1.0 sha256:"]);
    assert_says(
        &team.run("apply --chart shop --version 1.0.0").err,
        &["--chart-version"],
    );
    assert_eq!(read_value(&team, "shop"), "1.1.0 small");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_private_repository_gets_the_login_of_helm() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    let repository = ChartRepository::start(&team).await;
    repository.publish_shop(&team, "1.0.0");
    let url = format!("{}/private", repository.url);
    assert_says(
        &team.run(&format!("apply --chart shop --repo {url}")).err,
        &["401"],
    );

    ok(team.run_tool(
        "helm",
        &format!("repo add own {url} --username ana --password secret"),
    ));
    ok(team.run(&format!("apply --chart shop --repo {url} --wait")));
    ok(team.run("apply --chart own/shop --wait"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_chart_comes_from_a_registry_with_the_login_of_helm() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    let repository = ChartRepository::start(&team).await;
    let registry = Registry::start().await;
    let (host, (user, password)) = (&registry.host, Registry::LOGIN);

    ok(team.run_tool(
        "helm",
        &format!("registry login {host} --plain-http --username {user} --password {password}"),
    ));
    for version in ["1.0.0", "1.1.0", "2.0.0"] {
        repository.publish_shop(&team, version);
        ok(team.run_tool(
            "helm",
            &format!("push ../www/shop-{version}.tgz oci://{host}/charts --plain-http"),
        ));
    }

    let apply = format!("apply --chart oci://{host}/charts/shop --wait --chart-version");
    ok(team.run(&format!("{apply} 1.*")));
    assert_eq!(read_value(&team, "shop"), "1.1.0 ");
    assert_says(&ok(team.run("history shop")), &["shop 1.1.0 sha256:", host]);

    ok(team.run_tool("helm", &format!("registry logout {host}")));
    assert_says(
        &team.run(&format!("{apply} 2.*")).err,
        &["cannot get the chart shop"],
    );
    assert_eq!(read_value(&team, "shop"), "1.1.0 ");
}
