//! Connections and state of a service. The service's `run` takes the smallest of [`ProcessContext`],
//! [`RecordsContext`], [`CoreContext`] and [`Context`] that has everything it needs. So the service neither connects to
//! servers that it does not use, nor depends on them.

use std::{
    ops::{Deref, DerefMut},
    sync::Arc,
};

use contest_records::ContestRecords;
use messaging::Bus;
use task_records::Records;
use task_states::StateStore;
use tokio_util::sync::CancellationToken;

use crate::{Access, Platform, Readiness, Secret, http::Guard};

/// Context of a service that connects to no broker and no store.
#[derive(Debug, Clone)]
pub struct ProcessContext {
    /// Name of the service.
    pub service: &'static str,
    /// Checks behind `/readyz`.
    pub readiness: Readiness,
    /// Cancelled when the process begins to stop, which ends long polls and streams.
    pub stopping: CancellationToken,
    /// Settings, of which only those without servers can be set.
    pub platform: Arc<Platform>,
}

impl<B> From<&CoreContext<B>> for ProcessContext {
    fn from(context: &CoreContext<B>) -> Self {
        let CoreContext {
            service,
            readiness,
            stopping,
            platform,
            ..
        } = context;
        Self {
            service,
            readiness: readiness.clone(),
            stopping: stopping.clone(),
            platform: platform.clone(),
        }
    }
}

/// Context with broker and records, for services that handle messages. Cheap to clone.
///
/// `B` is the connection to the broker, or `()` for services without one: [`RecordsContext`].
#[derive(Clone)]
pub struct CoreContext<B = Arc<dyn Bus>> {
    /// Name of the service.
    pub service: &'static str,
    /// Connection to the broker.
    pub bus: B,
    /// Records in blob storage, the source of truth.
    pub records: Records,
    /// Authentication of callers.
    pub access: Access,
    /// Checks `Host` and `Origin` if the service allows requests without tokens.
    pub guard: Guard,
    /// Checks behind `/readyz`.
    pub readiness: Readiness,
    /// Token for the internal routes of other services.
    pub internal_token: Secret,
    /// Cancelled when the process begins to stop, which ends long polls and streams.
    pub stopping: CancellationToken,
    /// Settings of this context, for services that open further connections.
    pub platform: Arc<Platform>,
}

/// Context with records but no broker, for services that handle requests and no messages.
pub type RecordsContext = CoreContext<()>;

impl CoreContext {
    /// Creates a context whose readiness depends on the broker and the records.
    pub fn new(service: &'static str, bus: Arc<dyn Bus>, records: Records, access: Access) -> Self {
        RecordsContext::with_records(service, records, access).with_bus(bus)
    }
}

impl RecordsContext {
    /// Creates a context whose readiness depends on the records.
    pub fn with_records(service: &'static str, records: Records, access: Access) -> Self {
        let readiness = Readiness::default();
        let checked = records.clone();
        readiness.add_check("records", move || {
            let records = checked.clone();
            async move { records.check_ready().await.map_err(|e| e.to_string()) }
        });

        let checked = records.clone();
        readiness.add_write_check("records", move || {
            let records = checked.clone();
            async move { records.find_write_refusal().await }
        });

        let (guard, internal_token, stopping, platform) = Default::default();
        Self {
            service,
            bus: (),
            records,
            access,
            guard,
            readiness,
            internal_token,
            stopping,
            platform,
        }
    }

    /// Adds the broker to a context, and to its readiness.
    pub fn with_bus(self, bus: Arc<dyn Bus>) -> CoreContext {
        let checked = bus.clone();
        self.readiness.add_check("bus", move || {
            let bus = checked.clone();
            async move { bus.check_ready().await.map_err(|e| e.to_string()) }
        });
        let checked = bus.clone();
        self.readiness.add_write_check("bus", move || {
            std::future::ready(checked.find_write_refusal())
        });
        self.replace_bus(bus)
    }
}

impl<B> CoreContext<B> {
    /// Returns the records of contests, which are in the same store as [`Self::records`].
    pub fn contest_records(&self) -> ContestRecords {
        ContestRecords::new(self.records.blobs())
    }

    /// Returns this context without the broker. Both contexts share one [`Readiness`], which still checks the broker.
    pub fn without_bus(&self) -> RecordsContext
    where
        B: Clone,
    {
        self.clone().replace_bus(())
    }

    fn replace_bus<T>(self, bus: T) -> CoreContext<T> {
        let Self {
            service,
            bus: _,
            records,
            access,
            guard,
            readiness,
            internal_token,
            stopping,
            platform,
        } = self;
        CoreContext {
            service,
            bus,
            records,
            access,
            guard,
            readiness,
            internal_token,
            stopping,
            platform,
        }
    }
}

/// Context with broker, records and states of tasks, for services that work on tasks. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    core: CoreContext,
    /// States and leases of tasks.
    pub states: Arc<dyn StateStore>,
}

impl Context {
    /// Creates a context whose readiness depends on the broker, the records and the states.
    pub fn new(
        service: &'static str,
        bus: Arc<dyn Bus>,
        records: Records,
        states: Arc<dyn StateStore>,
        access: Access,
    ) -> Self {
        Self::with_states(CoreContext::new(service, bus, records, access), states)
    }

    /// Adds the states of tasks to a context, and to its readiness.
    pub fn with_states(core: CoreContext, states: Arc<dyn StateStore>) -> Self {
        let checked = states.clone();
        core.readiness.add_check("states", move || {
            let states = checked.clone();
            async move { states.check_ready().await.map_err(|e| e.to_string()) }
        });
        let checked = states.clone();
        core.readiness.add_write_check("states", move || {
            let states = checked.clone();
            async move { states.find_write_refusal().await }
        });
        Self { core, states }
    }
}

impl Deref for Context {
    type Target = CoreContext;

    fn deref(&self) -> &CoreContext {
        &self.core
    }
}

impl DerefMut for Context {
    fn deref_mut(&mut self) -> &mut CoreContext {
        &mut self.core
    }
}
