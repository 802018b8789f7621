//! Tasks and facts for tests.

use jiff::Timestamp;
use task_model::{
    Fact, FactBody, Health, Revision, TaskId, TaskKey, TaskName, TenantName, fact::CommandKind,
};

/// Returns a new tenant for each test.
pub fn tenant() -> TenantName {
    format!("t-{}", TaskId::new().suffix())
        .parse()
        .expect("a label")
}

/// A task, and the facts about it.
#[derive(Clone)]
pub struct Task {
    pub key: TaskKey,
    pub name: TaskName,
}

impl Task {
    pub fn of(tenant: &TenantName, name: &str) -> Self {
        Self::with_id(tenant, name, TaskId::new())
    }

    pub fn with_id(tenant: &TenantName, name: &str, id: TaskId) -> Self {
        Self {
            key: TaskKey {
                tenant: tenant.clone(),
                id,
            },
            name: name.parse().expect("a label"),
        }
    }

    pub fn new() -> Self {
        Self::of(&tenant(), "demo")
    }

    pub fn fact(&self, revision: Revision, body: FactBody) -> Fact {
        Fact {
            tenant: self.key.tenant.clone(),
            task: self.key.id,
            name: self.name.clone(),
            revision,
            time: Timestamp::UNIX_EPOCH,
            stamps: Default::default(),
            body,
        }
    }

    pub fn submitted(&self) -> Fact {
        self.fact(
            1,
            FactBody::Submitted {
                command: CommandKind::Apply,
                files: 1,
                to: None,
                actor: None,
                take_over: false,
                context: Box::default(),
            },
        )
    }

    pub fn started(&self) -> Fact {
        self.fact(1, FactBody::ApplyStarted { objects: 3 })
    }

    pub fn applied(&self) -> Fact {
        self.fact(
            1,
            FactBody::Applied {
                observed_version: 9,
                objects: vec![],
                kept: vec![],
                warnings: vec![],
            },
        )
    }

    pub fn progress(&self, observed_version: u64, health: Health) -> Fact {
        self.fact(
            1,
            FactBody::Progress {
                observed_version,
                health,
                objects: vec![],
                trial_step: None,
                after_failure: false,
            },
        )
    }
}
