//! Servers that tasks ask for.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use axum::{Router, body::to_bytes, extract::Request};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bootstrap::Access;
use http::{Method, StatusCode};
use parking_lot::Mutex;
use serde_json::{Value, json};
use task_model::{
    OnFailure, Options, State, Tenant, annotations, credentials_secret_name, record::Ending,
};
use task_services::{RabbitMqSettings, Settings, StorageSettings, TaskServers};
use tokio::net::TcpListener;

use crate::world::{NEEDS, World, codes, config_map, deadline, deployment, job, short_deadline};

const WEB: &str = "/apis/apps/v1/namespaces/default/deployments/web";

/// Management API of RabbitMQ that accepts everything.
#[derive(Clone, Default)]
struct FakeRabbitMq {
    is_away: Arc<AtomicBool>,
    deleted: Arc<Mutex<Vec<String>>>,
    /// Requests that create or change something, as path and body.
    writes: Arc<Mutex<Vec<(String, String)>>>,
}

impl FakeRabbitMq {
    /// Starts the server, and makes it the only one that tasks of `world` can use.
    async fn start(world: &mut World) -> Self {
        let fake = Self::default();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let management = format!("http://admin:admin@{}", listener.local_addr().unwrap());
        let answering = fake.clone();
        let router = Router::new().fallback(move |request: Request| answering.answer(request));
        tokio::spawn(async move { axum::serve(listener, router).await });
        let rabbitmq = Some(RabbitMqSettings {
            address: "amqp://rabbitmq.test:5672".to_owned(),
            management,
        });
        let settings = Settings {
            rabbitmq,
            secret: "a secret for tests only ".repeat(2),
            ..Settings::default()
        };
        world.servers = TaskServers::new(settings).unwrap();
        fake
    }

    async fn answer(self, request: Request) -> StatusCode {
        if self.is_away.load(Relaxed) {
            return StatusCode::SERVICE_UNAVAILABLE;
        }
        let path = request.uri().path().to_owned();
        match *request.method() {
            Method::GET => StatusCode::NOT_FOUND,
            Method::DELETE => {
                self.deleted.lock().push(path);
                StatusCode::NO_CONTENT
            }
            _ => {
                let body = to_bytes(request.into_body(), usize::MAX).await.unwrap();
                self.writes
                    .lock()
                    .push((path, String::from_utf8_lossy(&body).into_owned()));
                StatusCode::CREATED
            }
        }
    }
}

/// Returns a Deployment that asks for servers, as it is rendered.
fn with_needs(world: &World, needs: &str) -> Value {
    let mut manifest = deployment("web", "");
    manifest["metadata"]["annotations"] = json!({NEEDS: needs});
    let secret = json!({"secretRef": {"name": credentials_secret_name(world.key.id)}});
    manifest["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([secret]);
    manifest
}

async fn read_secret(world: &World) -> Option<Value> {
    world
        .get(&format!(
            "/api/v1/namespaces/default/secrets/{}",
            credentials_secret_name(world.key.id)
        ))
        .await
}

/// Returns the generation of the credentials that the pods were started with.
async fn generation(world: &World) -> Value {
    world.get(WEB).await.unwrap()["spec"]["template"]["metadata"]["annotations"]["marea.dev/credentials"].clone()
}

#[tokio::test]
async fn credentials_are_only_in_the_cluster_and_disappear_with_the_task() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            deadline(30),
            &[with_needs(&world, "rabbitmq, redis, storage")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let secret = read_secret(&world).await.unwrap();
    let outcome = world.wait_for_outcome(1).await;
    let reported = format!("{:?}{outcome:?}", world.bus.published.lock());
    for name in ["AMQP_URL", "RABBITMQ_PASSWORD", "REDIS_PASSWORD"] {
        let encoded = secret["data"][name]
            .as_str()
            .unwrap_or_else(|| panic!("{name} is missing"));
        let value = String::from_utf8(STANDARD.decode(encoded).unwrap()).unwrap();
        assert!(
            !reported.contains(encoded) && !reported.contains(&value),
            "{name}"
        );
    }
    world.delete_task(2).await;
    world.wait_for_state(2, State::RolledBack).await;
    let gone = || async {
        read_secret(&world)
            .await
            .map_or(Ok(()), |_| Err("the Secret exists"))
    };
    testkit::until("the deletion of the Secret", crate::world::SOON, gone)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_task_waits_for_a_server_that_does_not_answer() {
    let mut world = World::without_service().await;
    let rabbitmq = FakeRabbitMq::start(&mut world).await;
    rabbitmq.is_away.store(true, Relaxed);
    world.start_replica();
    world
        .submit_revision(1, deadline(60), &[with_needs(&world, "rabbitmq")])
        .await;
    let status = world
        .wait_for_status(|status| status.objects.iter().any(|o| o.reason == "Unavailable"))
        .await;
    assert!(
        status.objects[0]
            .message
            .starts_with("rabbitmq for tasks: 127.0.0.1:"),
        "{status:?}"
    );
    assert!(!format!("{status:?}").contains("admin:admin"));
    assert!(world.get(WEB).await.is_none());
    rabbitmq.is_away.store(false, Relaxed);
    let status = world.wait_for_state(1, State::Done).await;
    assert_eq!(status.objects[0].message, "ready 2/2");
}

#[tokio::test]
async fn a_repair_does_not_need_the_servers() {
    let mut world = World::without_service().await;
    let rabbitmq = FakeRabbitMq::start(&mut world).await;
    world.start_replica();
    let joiner = {
        let mut manifest = config_map("late", "1");
        manifest["metadata"]["annotations"] = json!({annotations::DEPENDS_ON: "Deployment/web"});
        manifest
    };
    world
        .submit_revision(1, deadline(60), &[with_needs(&world, "rabbitmq"), joiner])
        .await;
    let exists = || async { world.get(WEB).await.ok_or("no Deployment") };
    testkit::until("the Deployment", crate::world::SOON, exists)
        .await
        .unwrap();
    rabbitmq.is_away.store(true, Relaxed);
    world.wait_for_state(1, State::Done).await;
    assert_eq!(generation(&world).await, "1");
}

#[tokio::test]
async fn a_deletion_ends_only_after_the_task_is_gone_from_its_servers() {
    let mut world = World::without_service().await;
    let rabbitmq = FakeRabbitMq::start(&mut world).await;
    world.start_replica();
    world
        .submit_revision(
            1,
            deadline(60),
            &[with_needs(&world, "rabbitmq"), config_map("a", "1")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    // A later revision without the server does not delete its data.
    world
        .submit_revision(
            2,
            deadline(60),
            &[deployment("web", ""), config_map("a", "1")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Applied);
    assert!(rabbitmq.deleted.lock().is_empty());
    rabbitmq.is_away.store(true, Relaxed);
    world.delete_task(3).await;
    let status = world.wait_for_state(3, State::RollbackBlocked).await;
    assert!(
        status.revisions[0].problems[0]
            .message
            .starts_with("rabbitmq for tasks: "),
        "{status:?}"
    );
    assert!(world.get(WEB).await.is_none());
    rabbitmq.is_away.store(false, Relaxed);
    world.delete_task(4).await;
    world.wait_for_state(4, State::RolledBack).await;
    let name = format!("marea-{}", world.key.id);
    let deleted = rabbitmq.deleted.lock().clone();
    assert!(
        ["users", "vhosts"]
            .iter()
            .all(|kind| deleted.contains(&format!("/api/{kind}/{name}"))),
        "{deleted:?}"
    );
}

#[tokio::test]
async fn the_limits_of_the_tenant_apply_to_the_queues_of_a_task() {
    let mut world = World::without_service().await;
    let tenant = Tenant {
        max_queues: 7,
        max_queue_bytes: 5_000,
        ..Tenant::local()
    };
    world.context.access = Access::allow_local(world.context.records.clone(), tenant);
    let rabbitmq = FakeRabbitMq::start(&mut world).await;
    world.start_replica();
    world
        .submit_revision(1, deadline(60), &[with_needs(&world, "rabbitmq")])
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let (writes, name) = (
        rabbitmq.writes.lock().clone(),
        format!("marea-{}", world.key.id),
    );
    for (path, expected) in [
        (
            format!("/api/vhost-limits/{name}/max-queues"),
            r#""value":7"#,
        ),
        (
            format!("/api/policies/{name}/limit-queues"),
            r#""max-length-bytes":5000"#,
        ),
        (
            format!("/api/policies/{name}/limit-streams"),
            r#""max-length-bytes":5000"#,
        ),
    ] {
        assert!(
            writes
                .iter()
                .any(|(to, body)| *to == path && body.contains(expected)),
            "{path}: {writes:?}"
        );
    }
}

#[tokio::test]
async fn new_credentials_stay_in_later_revisions_and_after_a_revert() {
    let world = World::start().await;
    let web = with_needs(&world, "redis");
    world
        .submit_revision(1, deadline(30), &[web.clone(), config_map("a", "1")])
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let before = read_secret(&world).await.unwrap()["data"].clone();
    let options = Options {
        rotate_credentials: true,
        ..deadline(30)
    };
    world
        .submit_revision(2, options, &[web.clone(), config_map("a", "1")])
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Applied);
    assert_eq!(generation(&world).await, "2");
    assert_ne!(read_secret(&world).await.unwrap()["data"], before);
    let options = Options {
        on_failure: OnFailure::Revert,
        ..short_deadline()
    };
    world
        .submit_revision(
            3,
            options,
            &[
                web,
                config_map("a", "3"),
                deployment("x", "ImagePullBackOff"),
            ],
        )
        .await;
    assert_eq!(world.wait_for_outcome(3).await.ending, Ending::Reverted);
    assert_eq!(generation(&world).await, "2");
}

#[tokio::test]
async fn a_refused_revision_does_not_change_the_passwords_of_running_pods() {
    let mut world = World::without_service().await;
    let rabbitmq = FakeRabbitMq::start(&mut world).await;
    world.start_replica();
    let web = with_needs(&world, "rabbitmq");
    world
        .submit_revision(1, deadline(60), std::slice::from_ref(&web))
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let writes = rabbitmq.writes.lock().len();
    assert!(writes > 0);

    let request =
        http::Request::post("/api/v1/namespaces/default/configmaps?fieldManager=somebody");
    let request = request.header("content-type", "application/json");
    let theirs = config_map("theirs", "1").to_string().into_bytes();
    let _: Value = world
        .client
        .request(request.body(theirs).unwrap())
        .await
        .unwrap();
    let options = Options {
        rotate_credentials: true,
        ..deadline(60)
    };
    world
        .submit_revision(2, options, &[web, config_map("theirs", "2")])
        .await;
    let outcome = world.wait_for_outcome(2).await;
    assert_eq!(
        (outcome.ending, outcome.problems[0].code.as_str()),
        (Ending::Failed, "already_exists")
    );
    assert_eq!(rabbitmq.writes.lock().len(), writes);
}

#[tokio::test]
async fn a_revision_whose_job_may_have_run_does_not_change_the_passwords_of_running_pods() {
    let mut world = World::without_service().await;
    let rabbitmq = FakeRabbitMq::start(&mut world).await;
    world.start_replica();
    let web = with_needs(&world, "rabbitmq");
    let mut migrate = job("migrate", "1s");
    migrate["spec"]["ttlSecondsAfterFinished"] = json!(3_600);
    world
        .submit_revision(1, deadline(60), &[web.clone(), migrate.clone()])
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let writes = rabbitmq.writes.lock().len();
    world.announce_copy_of_job("migrate", "again").await;
    migrate["metadata"]["name"] = json!("again");
    let options = Options {
        rotate_credentials: true,
        ..deadline(60)
    };
    world.submit_revision(2, options, &[web, migrate]).await;
    let outcome = world.wait_for_outcome(2).await;
    assert_eq!(
        (outcome.ending, outcome.problems[0].code.as_str()),
        (Ending::Failed, apply_engine::JOB_OUTCOME_UNKNOWN)
    );
    assert_eq!(rabbitmq.writes.lock().len(), writes);
}

#[tokio::test]
async fn a_second_tenant_gets_the_only_key_of_the_storage_only_if_tenants_trust_each_other() {
    for (is_shared, errors) in [(false, vec!["storage_not_isolated"]), (true, vec![])] {
        let mut world = World::without_service().await;
        let options = [
            ("aws_endpoint", "http://storage.invalid"),
            ("aws_access_key_id", "id"),
            ("aws_secret_access_key", "key"),
        ];
        let storage = StorageSettings {
            url: "s3://tasks".to_owned(),
            options: options
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
            is_shared,
            ..StorageSettings::default()
        };
        let settings = Settings {
            storage: Some(storage),
            ..Settings::default()
        };
        world.servers = TaskServers::new(settings).unwrap();
        let first = "first".parse().unwrap();
        assert!(
            world
                .context
                .records
                .shared_storage()
                .claim(&first)
                .await
                .unwrap()
        );

        world.start_replica();
        world
            .submit_revision(1, deadline(30), &[with_needs(&world, "storage")])
            .await;
        let mut problems = world.wait_for_outcome(1).await.problems;
        problems.retain(|problem| problem.is_error());
        assert_eq!(codes(&problems), errors);
        assert_eq!(read_secret(&world).await.is_some(), is_shared);
    }
}
