//! One simulated cluster: its state, clock and journal, and the loop that runs its controllers.

use std::{sync::Arc, time::Duration};

use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{Notify, watch};

use crate::{
    Error, Journal, ObjectChange, Options,
    api::{self, Call, CallContext, Reply},
    archive::index::index_change,
    clock::RunningClock,
    controllers::{Controllers, find_orphans},
    failure::Failure,
    journal,
    resource::resource_of_kind,
    restore::{restore_archived, restore_objects},
    store::{HistoryLimits, Key, Store, Write},
};

/// Objects that the controllers reconcile before they release the lock.
const OBJECTS_PER_TURN: usize = 64;
/// Delay before a failed write to the journal is repeated, unless a call repeats it earlier.
const SAVE_RETRY_DELAY: SignedDuration = SignedDuration::from_secs(1);

pub(crate) struct Cluster {
    state: Mutex<ClusterState>,
    clock: RunningClock,
    seed: u64,
    journal: Option<Arc<dyn Journal>>,
    /// Serializes writes to the journal.
    saving: tokio::sync::Mutex<()>,
    /// Latest durable version. Clients see nothing newer, because they may act on it and a crash would undo it.
    durable: watch::Sender<u64>,
    wake: Notify,
}

struct ClusterState {
    store: Store,
    controllers: Controllers,
    /// Changes that are not in the journal yet, oldest first.
    unsaved: Vec<ObjectChange>,
    /// True if there is a journal.
    has_journal: bool,
}

impl Cluster {
    pub(crate) fn new(options: Options) -> Self {
        let restored = options.restored.unwrap_or_default();
        let history = HistoryLimits {
            changes: options.history,
            bytes: options.history_bytes,
        };

        let mut store = Store::new(history, restored.version, options.archive.clone());
        let mut controllers = Controllers::default();
        restore_objects(&mut store, &mut controllers, &restored.objects);
        if let Some(archive) = &options.archive {
            restore_archived(&mut store, &mut controllers, &**archive);
        }
        let is_new = store
            .list(resource_of_kind("Namespace"), "")
            .next()
            .is_none();

        let cluster = Self {
            durable: watch::Sender::new(store.version()),
            state: Mutex::new(ClusterState {
                store,
                controllers,
                unsaved: Vec::new(),
                has_journal: options.journal.is_some(),
            }),
            clock: RunningClock::new(options.clock),
            seed: options.seed,
            journal: options.journal,
            saving: tokio::sync::Mutex::default(),
            wake: Notify::new(),
        };

        if is_new {
            cluster.create_namespaces();
        }
        cluster
    }

    fn create_namespaces(&self) {
        let mut state = self.state.lock();
        for call in crate::controllers::initial_namespaces() {
            state
                .execute_call(&call, self.call_context())
                .expect("the first namespaces fit an empty store");
        }
        if self.journal.is_none() {
            self.durable.send_replace(state.store.version());
        }
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    fn call_context(&self) -> CallContext {
        CallContext {
            now: self.now(),
            seed: self.seed,
        }
    }

    /// Reads the store. Do not show clients anything newer than [`Cluster::durable_version`].
    pub(crate) fn read_store<T>(&self, read: impl FnOnce(&Store) -> T) -> T {
        let mut state = self.state.lock();
        let seen = read(&state.store);
        state.store.drop_copies();
        seen
    }

    /// Reads the store, and returns once the state that was read is durable.
    pub(crate) async fn read_durable<T>(
        &self,
        read: impl FnOnce(&Store) -> T,
    ) -> Result<T, Failure> {
        let (seen, version) = self.read_store(|store| (read(store), store.version()));
        self.await_durable(version).await.map(|()| seen)
    }

    /// Returns an object once its last change is durable. Changes of other objects are not waited for.
    pub(crate) async fn get_object(&self, key: &Key) -> Result<Option<Arc<Value>>, Failure> {
        let durable = self.durable_version();
        let (object, version) = self.read_store(|store| {
            (
                store.get(key).cloned(),
                store.find_last_change(key, durable),
            )
        });
        self.await_durable(version).await.map(|()| object)
    }

    /// Returns the latest durable version.
    pub(crate) fn durable_version(&self) -> u64 {
        *self.durable.borrow()
    }

    /// Subscribes to the latest durable version.
    pub(crate) fn watch_versions(&self) -> watch::Receiver<u64> {
        self.durable.subscribe()
    }

    /// Executes a call. Its write, and every change that the reply shows, is durable when this returns.
    pub(crate) async fn execute_call(&self, call: &Call) -> Result<Reply, Failure> {
        let (reply, version) = {
            let mut state = self.state.lock();
            (
                state.execute_call(call, self.call_context()),
                state.store.version(),
            )
        };
        if reply.as_ref().is_ok_and(|reply| reply.write.is_some()) {
            self.wake.notify_one();
        }
        self.await_durable(version).await?;
        reply
    }

    async fn await_durable(&self, version: u64) -> Result<(), Failure> {
        self.save_until(version)
            .await
            .map_err(|e| Failure::internal(e.to_string()))
    }

    /// Waits until `version` is durable. The first caller writes the changes of all that wait.
    async fn save_until(&self, version: u64) -> Result<(), Error> {
        if self.durable_version() >= version {
            return Ok(());
        }
        let Some(journal) = &self.journal else {
            self.publish_durable(version);
            return Ok(());
        };

        let _lock = self.saving.lock().await;
        if self.durable_version() >= version {
            return Ok(());
        }

        let (changes, saved_version) = {
            let state = self.state.lock();
            (state.unsaved.clone(), state.store.version())
        };
        journal.append(&changes).await?;

        let mut state = self.state.lock();
        // Dropped only now: if the caller is cancelled during the write, the next one writes them again.
        state.unsaved.drain(..changes.len());
        state.store.note_archived(saved_version);
        drop(state);
        self.publish_durable(saved_version);
        Ok(())
    }

    fn publish_durable(&self, version: u64) {
        self.durable.send_if_modified(|durable| {
            let is_newer = *durable < version;
            *durable = version.max(*durable);
            is_newer
        });
    }

    /// Runs the controllers until they have nothing to do now. Returns when they are due next.
    async fn run_controllers(&self) -> Option<Timestamp> {
        loop {
            let (busy, due) = {
                let mut state = self.state.lock();
                (
                    state.reconcile_some(self.call_context()),
                    state.controllers.next_timer(),
                )
            };
            if !busy {
                let saved = self.try_save().await;
                let retry = (!saved).then(|| self.now() + SAVE_RETRY_DELAY);
                return due.into_iter().chain(retry).min();
            }
            tokio::task::yield_now().await;
        }
    }

    /// Saves the controllers' changes. Losing them does no harm, because no client has seen them and the controllers
    /// would repeat them.
    async fn try_save(&self) -> bool {
        let version = self.state.lock().store.version();
        let saved = self.save_until(version).await;
        if let Err(error) = &saved {
            tracing::warn!(error = %error, "simulated cluster: saving the controllers' changes failed; retrying");
        }
        saved.is_ok()
    }

    /// Runs the controllers forever.
    pub(crate) async fn run_forever(&self) {
        loop {
            match self.run_controllers().await {
                None => self.wake.notified().await,
                Some(due) => {
                    let wait =
                        Duration::try_from(due.duration_since(self.now())).unwrap_or_default();
                    let _woken = tokio::time::timeout(wait, self.wake.notified()).await;
                }
            }
        }
    }

    /// Moves a manual clock forward.
    pub(crate) async fn advance(&self, by: Duration) {
        let by = SignedDuration::try_from(by).unwrap_or(SignedDuration::MAX);
        let end = self
            .now()
            .checked_add(by)
            .expect("the new time is within the calendar");
        while let Some(due) = self.run_controllers().await.filter(|due| *due <= end) {
            self.clock.set(due.max(self.now()));
        }
        self.clock.set(end);
        self.run_controllers().await;
    }

    pub(crate) fn snapshot(&self) -> Vec<u8> {
        self.read_store(|store| journal::write_snapshot(store, self.seed))
    }
}

impl ClusterState {
    fn execute_call(&mut self, call: &Call, context: CallContext) -> Result<Reply, Failure> {
        let reply = api::execute(&self.store, call, context);
        if let Ok(Reply {
            write: Some(write), ..
        }) = &reply
        {
            self.commit(write.clone());
        }
        self.store.drop_copies();
        reply
    }

    fn commit(&mut self, write: Write) {
        let key = write.key.clone();
        let object = write.object.clone();
        // Before the commit, because a failed read of the archive must not leave a change that is not journaled.
        let orphans = find_orphans(&self.store, &write);
        self.store.commit(write);
        let Some(change) = self.store.last_change() else {
            return;
        };
        self.controllers.enqueue_affected(change, &orphans);
        if self.has_journal {
            let index = index_change(change, &orphans);
            self.unsaved.push(ObjectChange {
                key: key.to_text(),
                version: self.store.version(),
                object,
                index,
            });
        }
    }

    /// Reconciles up to [`OBJECTS_PER_TURN`] objects. Returns true if more may be waiting.
    fn reconcile_some(&mut self, context: CallContext) -> bool {
        for _ in 0..OBJECTS_PER_TURN {
            let Some(key) = self.controllers.take_due(context.now) else {
                return false;
            };
            let plan = self.controllers.reconcile(&self.store, &key, context);
            self.store.drop_copies();

            let mut refusal = None;
            for call in &plan.calls {
                if let Err(failure) = self.execute_call(call, context) {
                    tracing::debug!(
                        reason = failure.message,
                        "simulated cluster: call of a controller refused"
                    );
                    refusal = Some(failure.message);
                }
            }

            self.controllers
                .schedule_next(&key, plan.next_run, refusal, context.now);
        }
        true
    }
}
