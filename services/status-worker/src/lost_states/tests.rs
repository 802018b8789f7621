use std::sync::Arc;

use async_trait::async_trait;
use axum::body::Bytes;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use bootstrap::{Access, Context};
use embedded::Database;
use jiff::{SignedDuration, Timestamp};
use messaging::embedded::EmbeddedBus;
use task_history::{compute_lowest_task_id, read_facts};
use task_model::{
    Action, Command, Options, Outcome, Rendered, Revision, State, TaskId, TaskKey, Tenant,
    record::{Ending, ValidationReport},
};
use task_records::Records;
use task_states::embedded::EmbeddedStateStore;
use testkit_base::HANG_TIMEOUT;

use super::{StateSearch, StatusService, restore_lost_states};
use crate::Config;

async fn new_service() -> StatusService {
    new_service_with_blobs(|blobs| Arc::new(blobs)).await
}

/// Creates a service with the object storage that `wrap` returns.
async fn new_service_with_blobs(
    wrap: impl FnOnce(EmbeddedBlobs) -> Arc<dyn Blobs>,
) -> StatusService {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(wrap(
        EmbeddedBlobs::open(database.clone()).await.expect("tables"),
    ));
    let states = Arc::new(
        EmbeddedStateStore::open(database.clone())
            .await
            .expect("tables"),
    );
    let bus = Arc::new(EmbeddedBus::open(database).await.expect("tables"));
    let access = Access::allow_local(records.clone(), Tenant::local());
    StatusService::new(
        &Context::new("status-worker", bus, records, states, access),
        &Config::default(),
    )
}

/// Stores a command with its outcome.
async fn store_ended_command(
    records: &Records,
    key: &TaskKey,
    n: Revision,
    action: Action,
    ending: Ending,
) {
    let command = Command {
        tenant: key.tenant.clone(),
        task: key.id,
        name: "shop".parse().expect("a name"),
        revision: n,
        action,
        options: Options::default(),
        created: Timestamp::now(),
        actor: "local".into(),
        traceparent: None,
        idempotency: None,
        no_rotation_since: None,
    };
    records.create_command(&command).await.expect("stored");
    if ending == Ending::Applied {
        records
            .put_rendered(key, n, &Rendered::default())
            .await
            .expect("stored");
        records
            .put_report(key, n, &ValidationReport::default())
            .await
            .expect("stored");
    }
    let (problems, objects, kept, finished_jobs) = Default::default();
    let live = match ending {
        Ending::Applied => Some(n),
        Ending::Reverted => Some(n - 1),
        _ => None,
    };
    let time = Timestamp::now();
    let outcome = Outcome {
        ending,
        time,
        problems,
        objects,
        observed_version: 0,
        kept,
        live,
        finished_jobs,
        unpruned: None,
    };
    records.put_outcome(key, n, &outcome).await.expect("stored");
}

#[tokio::test]
async fn a_lost_command_is_restored_after_a_server_was_replaced() {
    let service = new_service().await;
    let (records, states) = (&service.context.records, &service.context.states);
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id: TaskId::new(),
    };
    store_ended_command(
        records,
        &key,
        1,
        Action::Apply { sources: vec![] },
        Ending::Applied,
    )
    .await;
    states
        .add_facts(&read_facts(records, &key).await.expect("answered"))
        .await
        .expect("added");
    // The facts of this command were acknowledged, but lost with the server that had them.
    store_ended_command(records, &key, 2, Action::Delete, Ending::RolledBack).await;
    let state = async || {
        states
            .read_status(&key)
            .await
            .expect("answered")
            .expect("a state")
            .state
    };
    assert_eq!(state().await, State::Done);
    records.put_compared_incarnation("").await.expect("stored");
    restore_lost_states(&service).await.expect("restored");
    assert_eq!(state().await, State::Done, "the server was not replaced");
    // The replacement happened before this process started, so only the records show it.
    records
        .put_compared_incarnation("another server")
        .await
        .expect("stored");
    restore_lost_states(&service).await.expect("restored");
    assert_eq!(state().await, State::RolledBack);
    assert_eq!(
        records.read_compared_incarnation().await.expect("answered"),
        Some(String::new()),
        "the comparison runs once"
    );
}

#[tokio::test]
async fn an_invalid_record_of_the_oldest_task_does_not_cause_a_search_of_all_tasks() {
    let service = new_service().await;
    let (records, states) = (&service.context.records, &service.context.states);
    records.put_compared_incarnation("").await.expect("stored");
    let [invalid, restored, lost] = [5, 4, 3].map(|days| {
        let id = compute_lowest_task_id(SignedDuration::from_hours(24 * days))
            .expect("a time after 1970");
        TaskKey {
            tenant: "local".parse().expect("a label"),
            id,
        }
    });
    let record = format!("local/tasks/{}/000001/command", invalid.id);
    records
        .blobs()
        .put(&record, "{}".into())
        .await
        .expect("stored");
    for key in [&restored, &lost] {
        store_ended_command(
            records,
            key,
            1,
            Action::Apply { sources: vec![] },
            Ending::Applied,
        )
        .await;
    }
    states
        .add_facts(&read_facts(records, &restored).await.expect("answered"))
        .await
        .expect("added");
    restore_lost_states(&service).await.expect("restored");
    assert!(
        states.read_status(&lost).await.expect("answered").is_none(),
        "only the tasks of the last day are checked"
    );
    // If the first valid task has no state, the store has probably lost all of them.
    states.remove_task(&restored).await.expect("removed");
    restore_lost_states(&service).await.expect("restored");
    for key in [&restored, &lost] {
        assert!(states.read_status(key).await.expect("answered").is_some());
    }
}

#[tokio::test]
async fn a_lost_fact_is_restored_after_a_server_was_replaced() {
    let service = new_service().await;
    let (records, states) = (&service.context.records, &service.context.states);
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id: TaskId::new(),
    };
    store_ended_command(
        records,
        &key,
        1,
        Action::Apply { sources: vec![] },
        Ending::Applied,
    )
    .await;
    store_ended_command(
        records,
        &key,
        2,
        Action::Apply { sources: vec![] },
        Ending::Reverted,
    )
    .await;
    let mut facts = read_facts(records, &key).await.expect("answered");
    assert_eq!(facts.pop().expect("one").body.type_name(), "task.reverted");
    states.add_facts(&facts).await.expect("added");
    let count_transitions = async || {
        states
            .read_status(&key)
            .await
            .expect("answered")
            .expect("a state")
            .revisions[0]
            .transitions
            .len()
    };
    let before = count_transitions().await;
    records
        .put_compared_incarnation("another server")
        .await
        .expect("stored");
    restore_lost_states(&service).await.expect("restored");
    assert!(
        count_transitions().await > before,
        "the state includes all facts from the records"
    );
}

/// Object storage that receives a new task before each list of tasks.
struct GrowingBlobs(EmbeddedBlobs);

#[async_trait]
impl Blobs for GrowingBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.0.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.0.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        self.0.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        if prefix == "local/tasks/" {
            store_applied_task(&Records::new(Arc::new(self.0.clone()))).await;
        }
        self.0.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.0.delete(key).await
    }
}

async fn store_applied_task(records: &Records) {
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id: TaskId::new(),
    };
    store_ended_command(
        records,
        &key,
        1,
        Action::Apply { sources: vec![] },
        Ending::Applied,
    )
    .await;
}

#[tokio::test]
async fn the_search_ends_while_new_tasks_arrive() {
    let service = new_service_with_blobs(|blobs| Arc::new(GrowingBlobs(blobs))).await;
    // Without a record, the tenant would not be searched.
    store_applied_task(&service.context.records).await;
    let restored = tokio::time::timeout(HANG_TIMEOUT, restore_lost_states(&service)).await;
    restored.expect("the search ends").expect("restored");
}

#[tokio::test(start_paused = true)]
async fn an_idle_search_lists_records_only_after_a_reported_command_or_a_lost_state() {
    let service = new_service().await;
    let (records, states) = (&service.context.records, &service.context.states);
    let mut search = StateSearch::new(&service);
    let tenant = Tenant::local().name;
    let mut search_twice = async || {
        for _ in 0..2 {
            search.run_if_needed(&service).await.expect("searched");
            tokio::time::advance(blobs::ChangeMark::CHANGE_TIME).await;
        }
        states
            .list_tasks(&tenant, None, None, 9)
            .await
            .expect("answered")
            .tasks
    };
    store_applied_task(records).await;
    assert_eq!(search_twice().await.len(), 1);

    store_applied_task(records).await;
    assert_eq!(search_twice().await.len(), 1, "nothing was listed");
    records.report_commands().await.expect("stored");
    let tasks = search_twice().await;
    assert_eq!(tasks.len(), 2);

    states
        .remove_task(&TaskKey {
            tenant: tenant.clone(),
            id: tasks[0].id,
        })
        .await
        .expect("removed");
    assert_eq!(search_twice().await.len(), 2);
}
