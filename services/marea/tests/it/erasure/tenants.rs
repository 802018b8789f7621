//! `tenant delete`, with and without `--purge`.

use std::collections::BTreeMap;

use serde_json::json;
use testkit::{Kubernetes, KubernetesOptions, Mongo, RabbitMq, RedisCluster, S3, until};

use super::{
    PATIENCE, Site, assert_lacks, assert_refused,
    contests::{create_jury, score},
    stores::{self, Items},
};
use crate::{
    plan::seeded,
    program::{FEW_QUEUES, ok},
    team::{commit_all, receiver::Receiver},
};

/// Begins the name of the tenant that is purged, and every text that it sends.
const MARK: &str = "qzmark";
/// The same for the tenant that stays.
const OTHER: &str = "qzother";
/// Enough to last for the whole purge.
const KILLS: usize = 20;
const VHOST: &str = "purged-tenant";

/// `@` stands for the mark.
const TASK: &str = "
{apiVersion: v1, kind: Secret, metadata: {name: @-secret, annotations: {marea.dev/on-delete: keep}}, stringData: {@-key: @-password}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: @-claim, annotations: {marea.dev/on-delete: keep, marea.dev/wait: started}},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: @-map, labels: {@-label: @-value}}, data: {@-key: @-data}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: @-web}, spec: {selector: {matchLabels: {app: @}},
  template: {metadata: {labels: {app: @}}, spec: {containers: [{name: @-box, image: '@-image:1'}]}}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: @-scaling, labels: {marea.dev/scaling-rules: 'true'}}
data:
  rules.yaml: |
    rules:
      - {name: @-rule, workload: {name: @-web}, replicas: {min: 1, max: 2}, schedule: [{time_zone: UTC, min: 2}], check_every: 1s}
";
const CONTEST: &str = "
name: @-meet
title: @-title
kind: scores
fields:
  @_band: {type: string, values: [@-luna, @-sol]}
  @_points: {type: integer, min: 0, max: 10}
  @_mail: {type: string}
tallies:
  @_tally: {by: [@_band], sum: @_points}
voters: {required: true, corrections: true, per: @_band}
hidden: [voter, @_mail]
";

/// Creates a tenant that uses every feature, and returns its token. Its namespace has no mark, because the
/// administrator owns that.
async fn use_everything(site: &Site, mark: &str, namespace: &str, receiver: &Receiver) -> String {
    let token = site.create_tenant(mark, namespace);
    let run = |words: &str| site.run_as(&token, &words.replace('@', mark));
    site.write(&format!("{mark}-app.yaml"), &TASK.replace('@', mark));
    site.write(
        &format!("{mark}-bad.yaml"),
        &"{apiVersion: v1, kind: @, metadata: {name: @}}".replace('@', mark),
    );
    site.write(&format!("{mark}-meet.yaml"), &CONTEST.replace('@', mark));
    ok(run(&format!(
        "notify add {}/@-hook --note @-note",
        receiver.url
    )));
    ok(run(
        "apply -f @-app.yaml --name @-task -m @-message --delete-after 48h --wait",
    ));
    ok(run("restart @-task --wait"));
    assert_refused(
        &run("apply -f @-bad.yaml --name @-rejected --no-check --wait"),
        &["REJECTED"],
    );
    ok(run(
        "versions record @-service dev @-version --image @-image:2 --by @-person",
    ));
    let rule = format!("{namespace}/{mark}-rule");
    site.await_output(&token, &format!("scaling explain {rule} -o json"), |json| {
        json.contains("\"applied\"")
    })
    .await;
    ok(run(&format!("scaling pause {rule}")));
    ok(run("contest apply @-meet.yaml"));
    for round in 1..=2 {
        for (id, voter) in [(1, "ana"), (2, "ana"), (3, "eva")] {
            let fields = format!("@_band=@-luna @_points={id} @_mail=@-mail");
            ok(run(&format!(
                "score @-meet {fields} --voter @-{voter} --id @-{round}-{id}"
            )));
        }
        let log = format!("contest log {mark}-meet -o csv");
        site.await_output(&token, &log, |log| log.lines().count() == 4)
            .await;
        ok(run(if round == 1 {
            "contest clear @-meet --yes"
        } else {
            "contest strike @-meet @-eva --yes"
        }));
    }
    let (jury, choice) = (format!("{mark}-gala"), format!("{mark}-choice"));
    assert_eq!(
        score(
            site,
            &jury,
            &create_jury(site, &token, &jury, &choice),
            &choice
        )
        .await,
        202
    );
    site.await_output(&token, &format!("contest log {jury} -o csv"), |log| {
        log.lines().count() == 2
    })
    .await;
    token
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_of_a_deleted_tenant_reaches_a_later_one_unless_an_administrator_asks() {
    let site = Site::start(&[("MAREA_NOTIFY_HOSTS", "127.0.0.1")], &[]).await;
    let receiver = Receiver::start().await;
    let token = use_everything(&site, MARK, "default", &receiver).await;
    ok(site.run_as(&token, "delete qzmark-task qzmark-rejected --wait"));
    let deleted = ok(site.run("tenant delete qzmark"));
    for left in [
        "contest qzmark-gala",
        "Secret/qzmark-secret",
        "PersistentVolumeClaim/qzmark-claim",
        "2 tasks",
        "1 receiver",
    ] {
        assert!(deleted.contains(left), "{left}: {deleted}");
    }
    assert_eq!(
        site.read_json("contest show qzmark-gala")["state"],
        "closed"
    );
    let is_refused = async || {
        let request = testkit::http()
            .post(format!("{}/scores/qzmark-gala", site.up.url))
            .json(&json!({}));
        let status = request.send().await.expect("answered").status();
        (status == 404).then_some(()).ok_or(status)
    };
    until("a hidden contest", PATIENCE, is_refused)
        .await
        .expect("in time");
    assert_refused(
        &site.run("tenant set qzmark --namespace other"),
        &["--purge", "--inherit-tasks"],
    );
    assert_refused(
        &site.run("tenant set next --namespace default"),
        &["Secret/qzmark-secret", "--purge"],
    );
    let stranger = site.create_tenant("next", "other");
    assert_lacks(&ok(site.run_as(&stranger, "contest list")), &[MARK]);
    assert_refused(
        &site.run_as(&stranger, "contest standings qzmark-meet"),
        &["no contest"],
    );

    ok(site.run("tenant set qzmark --namespace default --inherit-tasks"));
    let heir = site.create_tenant(MARK, "default");
    site.await_output(&heir, "contest standings qzmark-meet -o csv", |rows| {
        rows.contains("qzmark-luna,2")
    })
    .await;

    assert_refused(
        &site.run("tenant delete qzmark --purge"),
        &["contest qzmark-meet", "--yes"],
    );
    ok(site.run("tenant delete qzmark --purge --yes"));
    ok(site.run("tenant set next --namespace default"));
    let heir = site.create_tenant(MARK, "third");
    assert_eq!(ok(site.run_as(&heir, "list -o name")), "");
    assert_lacks(
        &site.stop_and_read_files().await,
        &["qzmark-data", "qzmark-ana", "qzmark-title", "qzmark-secret"],
    );
}

/// The real servers.
struct Servers {
    broker: &'static RabbitMq,
    redis: RedisCluster,
    mongo: String,
    s3: S3,
    cluster: Kubernetes,
}

impl Servers {
    async fn start() -> Option<Self> {
        let (broker, mongo) = RabbitMq::shared().await.zip(Mongo::shared().await)?;
        let (redis, s3) = RedisCluster::start().await.zip(S3::start().await)?;
        let cluster = Kubernetes::start(KubernetesOptions::default())
            .await
            .filter(|one| one.kubectl().is_some())?;
        Some(Self {
            broker,
            redis,
            mongo: mongo.url(VHOST),
            s3,
            cluster,
        })
    }

    async fn start_marea(&self) -> Site {
        let Self {
            broker,
            redis,
            mongo,
            s3,
            cluster,
        } = self;
        let login = format!(
            "access_key_id={},secret_access_key={}",
            s3.key(),
            s3.secret()
        );
        let options = format!(
            "endpoint={},region={},allow_http=true,{login}",
            s3.url(),
            s3.region()
        );
        let variables = [
            ("MAREA_AMQP", broker.create_vhost(VHOST).await),
            ("MAREA_REDIS", redis.url()),
            ("MAREA_MONGO", mongo.clone()),
            ("MAREA_BLOBS", s3.create_bucket("marea")),
            ("MAREA_BLOBS_OPTIONS", options.clone()),
            (
                "MAREA_SECRETS_KEY",
                "0123456789abcdef0123456789abcdef".to_owned(),
            ),
            (
                "MAREA_TASK_RABBITMQ",
                format!(
                    "amqp://{}",
                    broker.authorities()[0].rsplit('@').next().expect("a host")
                ),
            ),
            ("MAREA_TASK_RABBITMQ_ADMIN", broker.management(0).to_owned()),
            ("MAREA_TASK_STORAGE", s3.create_bucket("tasks")),
            ("MAREA_TASK_STORAGE_OPTIONS", options),
            (
                "MAREA_TASK_SECRET",
                "fedcba9876543210fedcba9876543210".to_owned(),
            ),
            ("MAREA_NOTIFY_HOSTS", "127.0.0.1".to_owned()),
            ("MAREA_STABLE_SECONDS", "0".to_owned()),
            ("KUBECONFIG", cluster.kubeconfig().display().to_string()),
        ];
        let variables: Vec<_> = variables
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .chain(FEW_QUEUES)
            .collect();
        Site::start(&variables, &["--kube-context", "test"]).await
    }

    /// Returns the items of each store that contain any of these texts, without those of the audit log.
    async fn search(&self, texts: &[&str]) -> BTreeMap<&'static str, Items> {
        let mut stores = BTreeMap::from([
            ("MongoDB", stores::read_mongo(&self.mongo).await),
            ("Redis", stores::read_redis(&self.redis).await),
            ("bucket", stores::read_files(&self.s3.data().join("marea"))),
            (
                "bucket for tasks",
                stores::read_files(&self.s3.data().join("tasks")),
            ),
            ("queues", stores::read_queues(self.broker, VHOST).await),
            (
                "cluster",
                tokio::task::block_in_place(|| stores::read_cluster(&self.cluster)),
            ),
        ]);
        for items in stores.values_mut() {
            items.retain(|name, item| {
                !name.starts_with("_audit/") && texts.iter().any(|text| item.contains(text))
            });
        }
        stores.retain(|_, items| !items.is_empty());
        stores
    }
}

/// Uploads the files of a computation, whose pods are only simulated, and applies a commit.
fn run_and_follow(site: &Site, token: &str) {
    let run = |words: &str| ok(site.run_as(token, &words.replace('@', MARK)));
    site.write("qzmark-input.txt", "qzmark-line");
    run(
        "run @-run --each @-input.txt --image @-image:1 --secret MAREA_TOKEN --detach -- cat {} @-argument",
    );
    let repository = site.folder.path().join("qzmark-repository");
    std::fs::create_dir(&repository).expect("made");
    site.write(
        "qzmark-repository/map.yaml",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: qzmark-followed}}",
    );
    commit_all(&repository, "qzmark-commit");
    run("follow @-repository --name @-followed --once --wait");
}

/// Returns what the other tenant can read.
fn read_other(site: &Site, token: &str) -> Vec<String> {
    let commands = [
        "list -o name",
        "get qzother-task",
        "history qzother-task -o json",
        "notify list -o name",
        "contest log qzother-meet -o csv",
        "contest log qzother-meet --round 1 -o csv",
        "contest standings qzother-meet -o csv",
        "contest codes qzother-gala --count 1",
    ];
    commands.map(|words| ok(site.run_as(token, words))).into()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn only_the_audit_log_names_a_tenant_that_was_purged_between_random_kills() {
    let Some(servers) = Servers::start().await else {
        return;
    };
    let site = servers.start_marea().await;
    let receiver = Receiver::start().await;
    for namespace in ["first", "second"] {
        servers.cluster.create_namespace(namespace).await;
    }
    let token = use_everything(&site, MARK, "first", &receiver).await;
    run_and_follow(&site, &token);
    let other = use_everything(&site, OTHER, "second", &receiver).await;
    // Stores the autoscaler's recordings.
    site.stop_and_read_files().await;
    site.up.process.restart();
    site.up.ready().await;
    let (before, other_before) = (servers.search(&[OTHER]).await, read_other(&site, &other));
    let marked = servers.search(&[MARK]).await;
    assert!(
        ["MongoDB", "Redis", "bucket", "bucket for tasks", "cluster"]
            .iter()
            .all(|store| marked.contains_key(store)),
        "{marked:?}"
    );
    assert!(
        marked["bucket"]
            .keys()
            .any(|name| name.starts_with("_scaling/recordings/"))
    );
    ok(site.run_as(
        &token,
        "delete qzmark-task qzmark-rejected qzmark-run qzmark-followed --wait",
    ));

    // The command is repeated only until the purge has begun. The server must finish it alone.
    let purge = async {
        let has_begun = async || {
            let mut marea = tokio::process::Command::from(crate::program::command(&site.up.url));
            marea
                .env("MAREA_TOKEN", &site.admin)
                .args(["tenant", "delete", MARK, "--purge", "--yes"])
                .kill_on_drop(true);
            let ran = tokio::time::timeout(std::time::Duration::from_secs(3), marea.output()).await;
            let records = stores::read_files(&servers.s3.data().join("marea"));
            records
                .values()
                .any(|record| record.contains("\"is_purging\":true"))
                .then_some(())
                .ok_or(format!("{ran:?}"))
        };
        until("a purge", PATIENCE, has_begun)
            .await
            .expect("in time");
    };
    tokio::join!(purge, site.up.kill_at_random(KILLS, seeded()));

    let is_gone = async || {
        let found = servers.search(&[MARK, "unread"]).await;
        if found.is_empty() {
            Ok(())
        } else {
            Err(format!("{found:#?}"))
        }
    };
    until("no mark", PATIENCE, is_gone)
        .await
        .unwrap_or_else(|error| panic!("{error}\n{}", site.up.process.tail()));
    assert!(ok(site.run("audit-log")).contains("tenant.purged"));
    assert_eq!(read_other(&site, &other), other_before);
    let after = servers.search(&[OTHER]).await;
    for store in ["MongoDB", "bucket", "cluster"] {
        let is_lasting =
            |name: &&String| !name.starts_with("_accepted/") && !name.starts_with("_scaling/");
        let lost: Vec<_> = before[store]
            .keys()
            .filter(is_lasting)
            .filter(|name| !after[store].contains_key(*name))
            .collect();
        assert!(lost.is_empty(), "{store} has lost {lost:?}");
    }
    assert!(
        after["bucket"]
            .keys()
            .any(|name| name.starts_with("_scaling/recordings/"))
    );
    ok(site.run("contest verify qzother-meet"));
    assert_lacks(&site.stop_and_read_files().await, &[MARK]);
    servers.broker.delete_vhost(VHOST).await;
}
