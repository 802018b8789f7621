//! Tests of yaml-manager with embedded stores and an embedded bus.

mod permission_changes;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use blobs::{Blobs, embedded::EmbeddedBlobs};
use bootstrap::{Access, CoreContext};
use embedded::Database;
use jiff::Timestamp;
use messaging::{
    Delivery, Handler, HandlerError, Message, Route, embedded::EmbeddedBus, topology::STATUS_WORKER,
};
use task_model::{
    Action, Command, Fact, FactBody, Options, Outcome, Revision, SourceFile, TaskId, TaskKey,
    TaskName, Tenant, fact::CommandKind, record::Ending,
};
use task_records::{Records, WrappingKeys};
use testkit_base::await_within;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use yaml_manager::Config;

const CONFIG_MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {k: v}\n";

struct Harness {
    context: CoreContext,
    facts: mpsc::UnboundedReceiver<Message>,
    stop: CancellationToken,
}

impl Drop for Harness {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

struct FactListener(mpsc::UnboundedSender<Message>);

#[async_trait]
impl Handler for FactListener {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        self.0
            .send(delivery.message)
            .map_err(|_| HandlerError::retry("the test ended"))
    }
}

impl Harness {
    async fn new() -> Self {
        Self::with_tenant(Tenant::local()).await.0
    }

    /// Also returns the database, so that another harness can use it.
    async fn with_tenant(tenant: Tenant) -> (Self, Database) {
        let database = Database::open_temporary().expect("a database in memory");
        (Self::with_database(&database, tenant).await, database)
    }

    async fn with_database(database: &Database, tenant: Tenant) -> Self {
        let blobs = Arc::new(EmbeddedBlobs::open(database.clone()).await.expect("tables"));
        Self::with_blobs(blobs, database.clone(), tenant).await
    }

    /// Starts the service with these blobs, and with a bus in this database.
    async fn with_blobs(blobs: Arc<dyn Blobs>, database: Database, tenant: Tenant) -> Self {
        let keys = WrappingKeys::parse(&"k".repeat(32)).expect("long enough");
        let records = Records::new(blobs).with_wrapping_keys(keys);
        let bus = Arc::new(EmbeddedBus::open(database).await.expect("tables"));
        let access = Access::allow_local(records.clone(), tenant);
        let context = CoreContext::new("yaml-manager", bus, records, access);
        let (stop, (sender, facts)) = (CancellationToken::new(), mpsc::unbounded_channel());
        let (bus, listening) = (context.bus.clone(), stop.clone());
        tokio::spawn(async move {
            bus.consume(&STATUS_WORKER, Arc::new(FactListener(sender)), listening)
                .await
        });
        tokio::spawn(yaml_manager::run(
            context.clone(),
            Config { listen: None },
            stop.clone(),
        ));
        Self {
            context,
            facts,
            stop,
        }
    }

    async fn store_command(&self, key: &TaskKey, revision: Revision, action: Action) {
        let (tenant, task, name) = (key.tenant.clone(), key.id, TaskName::generated(key.id));
        let (options, created, actor) = (Options::default(), Timestamp::now(), "local".to_owned());
        let command = Command {
            tenant,
            task,
            name,
            revision,
            action,
            options,
            created,
            actor,
            traceparent: None,
            idempotency: None,
            no_rotation_since: None,
        };
        assert!(
            self.context
                .records
                .create_command(&command)
                .await
                .expect("stored")
        );
    }

    async fn publish(&self, key: &TaskKey, revision: Revision) {
        let body = FactBody::Submitted {
            command: CommandKind::Apply,
            files: 1,
            to: None,
            actor: None,
            take_over: false,
            context: Box::default(),
        };
        let (tenant, task, name) = (key.tenant.clone(), key.id, TaskName::generated(key.id));
        let fact = Fact {
            tenant,
            task,
            name,
            revision,
            time: Timestamp::now(),
            stamps: Default::default(),
            body,
        };
        let message = task_history::to_message(&fact).with_traceparent(Some(PARENT));
        self.context
            .bus
            .publish(&Route::Fact("task.submitted"), message)
            .await
            .expect("confirmed");
    }

    /// Returns the next fact from yaml-manager.
    async fn next_fact(&mut self) -> (Fact, Message) {
        loop {
            let next =
                await_within("the next fact", Duration::from_secs(10), self.facts.recv()).await;
            let message = next.expect("a message");
            let fact: Fact = message.decode_data().expect("a fact");
            if !matches!(fact.body, FactBody::Submitted { .. }) {
                return (fact, message);
            }
        }
    }

    /// Submits a command and returns its resulting fact. After a restart, facts of earlier revisions may be published
    /// again; they are skipped.
    async fn submit(&mut self, key: &TaskKey, revision: Revision, action: Action) -> Fact {
        self.store_command(key, revision, action).await;
        self.publish(key, revision).await;
        loop {
            let (fact, _) = self.next_fact().await;
            if fact.revision == revision {
                return fact;
            }
        }
    }
}

const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

fn new_key() -> TaskKey {
    TaskKey {
        tenant: "local".parse().expect("label"),
        id: TaskId::new(),
    }
}

fn apply_action(content: &str) -> Action {
    Action::Apply {
        sources: vec![SourceFile {
            name: "a.yaml".into(),
            content: content.into(),
        }],
    }
}

#[tokio::test]
async fn a_valid_revision_is_rendered_once_and_published_with_its_trace() {
    let mut harness = Harness::new().await;
    let key = new_key();
    let fact = harness.submit(&key, 1, apply_action(CONFIG_MAP)).await;
    assert!(
        matches!(fact.body, FactBody::Validated { objects: 1, .. }),
        "{fact:?}"
    );
    let rendered = harness
        .context
        .records
        .read_rendered(&key, 1)
        .await
        .expect("read")
        .expect("rendered");
    assert_eq!(
        rendered.objects[0].manifest["metadata"]["labels"]["marea.dev/task"],
        key.id.to_string()
    );
    assert!(
        !harness
            .context
            .records
            .read_report(&key, 1)
            .await
            .expect("read")
            .expect("reported")
            .rejected
    );
    // A repeated delivery publishes the same message and keeps the records.
    harness.publish(&key, 1).await;
    let (_, again) = harness.next_fact().await;
    assert_eq!(again.id, fact.message_id());
    assert_eq!(again.headers["traceparent"], PARENT);
    assert_eq!(
        harness
            .context
            .records
            .read_rendered(&key, 1)
            .await
            .expect("read"),
        Some(rendered)
    );
}

#[tokio::test]
async fn an_invalid_revision_is_rejected_and_the_live_one_stays() {
    let mut harness = Harness::new().await;
    let key = new_key();
    harness.submit(&key, 1, apply_action(CONFIG_MAP)).await;
    let live = Outcome {
        ending: Ending::Applied,
        time: Timestamp::now(),
        problems: vec![],
        objects: vec![],
        observed_version: 0,
        kept: vec![],
        live: Some(1),
        finished_jobs: [].into(),
        unpruned: None,
    };
    harness
        .context
        .records
        .put_outcome(&key, 1, &live)
        .await
        .expect("written");
    let fact = harness
        .submit(
            &key,
            2,
            apply_action("apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: a}\n"),
        )
        .await;
    let FactBody::Rejected { problems } = &fact.body else {
        panic!("{fact:?}")
    };
    assert!(
        !problems.is_empty() && problems[0].file == "a.yaml",
        "{problems:?}"
    );
    let outcome = harness
        .context
        .records
        .read_outcome(&key, 2)
        .await
        .expect("read")
        .expect("ended");
    assert_eq!((outcome.ending, outcome.live), (Ending::Rejected, Some(1)));
    assert_eq!(
        harness
            .context
            .records
            .read_rendered(&key, 2)
            .await
            .expect("read"),
        None
    );
}

#[tokio::test]
async fn a_revert_applies_the_records_of_the_earlier_revision() {
    let mut harness = Harness::new().await;
    let key = new_key();
    harness.submit(&key, 1, apply_action(CONFIG_MAP)).await;
    let fact = harness.submit(&key, 2, Action::Revert { to: 1 }).await;
    assert!(matches!(fact.body, FactBody::Validated { .. }));
    let records = &harness.context.records;
    assert_eq!(
        records.read_rendered(&key, 2).await.expect("read"),
        records.read_rendered(&key, 1).await.expect("read")
    );
    let fact = harness.submit(&key, 3, Action::Revert { to: 9 }).await;
    assert!(
        matches!(&fact.body, FactBody::Rejected { problems } if problems[0].code == "no_such_revision")
    );
}

#[tokio::test]
async fn a_revert_that_the_tenant_is_no_longer_allowed_to_make_is_rejected_with_file_and_field() {
    let (mut harness, database) = Harness::with_tenant(Tenant::local()).await;
    let key = new_key();
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: s, namespace: other}\n\
                   spec: {type: NodePort, ports: [{port: 80}]}\n";
    harness.submit(&key, 1, apply_action(service)).await;
    let before = harness
        .context
        .records
        .read_rendered(&key, 1)
        .await
        .expect("read");
    drop(harness);
    // The administrator withdraws a namespace and a permission.
    let restricted = Tenant {
        every_namespace: false,
        allow: [].into(),
        ..Tenant::local()
    };
    let mut harness = Harness::with_database(&database, restricted).await;
    let fact = harness.submit(&key, 2, Action::Revert { to: 1 }).await;
    let FactBody::Rejected { problems } = &fact.body else {
        panic!("{fact:?}")
    };
    let reported: Vec<_> = problems
        .iter()
        .map(|p| (p.file.as_str(), p.line, p.field.as_str(), p.code.as_str()))
        .collect();
    let expected = [
        ("", 0, "revision", "revert_not_allowed"),
        ("a.yaml", 1, "metadata.namespace", "foreign_namespace"),
        ("a.yaml", 1, "spec.type", "denied"),
    ];
    assert_eq!(reported, expected);
    assert_eq!(
        harness
            .context
            .records
            .read_rendered(&key, 2)
            .await
            .expect("read"),
        None
    );
    assert_eq!(
        harness
            .context
            .records
            .read_rendered(&key, 1)
            .await
            .expect("read"),
        before
    );
    let outcome = harness
        .context
        .records
        .read_outcome(&key, 2)
        .await
        .expect("read")
        .expect("ended");
    assert_eq!(outcome.ending, Ending::Rejected);
}

#[tokio::test]
async fn a_revision_that_needs_a_server_without_an_address_is_rejected_with_the_setting() {
    let mut harness = Harness::new().await;
    let job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a, annotations: {marea.dev/needs: 'redis, storage'}}\n\
               spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: 'example/a:1'}]}}}\n";
    let fact = harness.submit(&new_key(), 1, apply_action(job)).await;
    let FactBody::Rejected { problems } = &fact.body else {
        panic!("{fact:?}")
    };
    let reported: Vec<_> = problems
        .iter()
        .filter(|problem| problem.is_error())
        .collect();
    assert!(
        reported
            .iter()
            .all(|p| p.code == "service_not_configured" && p.object == "Job/a" && p.line == 1)
    );
    let settings = ["MAREA_TASK_REDIS", "MAREA_TASK_STORAGE"];
    assert!(
        reported
            .iter()
            .zip(settings)
            .all(|(problem, setting)| problem.message.contains(setting)),
        "{reported:?}"
    );
    assert_eq!(reported.len(), 2);
}

#[tokio::test]
async fn after_a_rejection_later_commands_that_were_never_published_are_published() {
    let mut harness = Harness::new().await;
    let key = new_key();
    let bad = "apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: a}\n";
    harness.store_command(&key, 1, apply_action(bad)).await;
    // The client received `outcome-unknown` and did not try again.
    harness
        .store_command(&key, 2, apply_action(CONFIG_MAP))
        .await;
    harness.publish(&key, 1).await;
    assert!(matches!(
        harness.next_fact().await.0,
        Fact {
            revision: 1,
            body: FactBody::Rejected { .. },
            ..
        }
    ));
    assert!(matches!(
        harness.next_fact().await.0,
        Fact {
            revision: 2,
            body: FactBody::Validated { .. },
            ..
        }
    ));
}

#[tokio::test]
async fn a_superseded_revision_is_skipped() {
    let mut harness = Harness::new().await;
    let key = new_key();
    harness
        .store_command(&key, 1, apply_action(CONFIG_MAP))
        .await;
    harness.submit(&key, 2, apply_action(CONFIG_MAP)).await;
    harness.publish(&key, 1).await;
    harness.submit(&key, 3, apply_action(CONFIG_MAP)).await;
    assert_eq!(
        harness
            .context
            .records
            .read_report(&key, 1)
            .await
            .expect("read"),
        None
    );
}

#[tokio::test]
async fn a_revision_continues_if_the_next_one_is_rejected() {
    let mut harness = Harness::new().await;
    let key = new_key();
    harness
        .store_command(&key, 1, apply_action(CONFIG_MAP))
        .await;
    let fact = harness
        .submit(
            &key,
            2,
            apply_action("apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: a}\n"),
        )
        .await;
    assert!(matches!(fact.body, FactBody::Rejected { .. }));
    harness.publish(&key, 1).await;
    let (fact, _) = harness.next_fact().await;
    assert!(matches!(
        (fact.revision, fact.body),
        (1, FactBody::Validated { .. })
    ));
}

#[tokio::test]
async fn a_stored_but_unpublished_revision_does_not_block_earlier_ones() {
    let mut harness = Harness::new().await;
    let key = new_key();
    harness
        .store_command(&key, 1, apply_action(CONFIG_MAP))
        .await;
    harness
        .store_command(&key, 2, apply_action(CONFIG_MAP))
        .await;
    harness.publish(&key, 1).await;
    assert_eq!(harness.next_fact().await.0.revision, 1);
}

#[tokio::test]
async fn an_unpublished_delete_command_is_published_when_an_earlier_revision_is_handled() {
    let mut harness = Harness::new().await;
    let key = new_key();
    harness
        .store_command(&key, 1, apply_action(CONFIG_MAP))
        .await;
    harness.store_command(&key, 2, Action::Delete).await;
    harness.publish(&key, 1).await;
    let (fact, message) = harness.next_fact().await;
    assert!(matches!(
        (fact.revision, &fact.body),
        (2, FactBody::RollbackRequested { .. })
    ));
    assert_eq!(message.id, fact.message_id());
    assert_eq!(
        harness
            .context
            .records
            .read_report(&key, 1)
            .await
            .expect("read"),
        None
    );
}

#[tokio::test]
async fn a_message_without_a_stored_command_becomes_a_dead_letter() {
    let harness = Harness::new().await;
    let key = new_key();
    harness.publish(&key, 1).await;
    let given_up = async {
        while harness
            .context
            .bus
            .list_dead_letters(10)
            .await
            .expect("listed")
            .is_empty()
        {
            tokio::task::yield_now().await;
        }
    };
    await_within("the dead letter", Duration::from_secs(10), given_up).await;
}
