//! JSON form of a fact, with the fields of every type on one level.
//!
//! Deserializing through serde's `flatten` and `tag` would buffer every value until the type is known.

use std::fmt;

use jiff::Timestamp;
use serde::{
    Deserialize, Deserializer,
    de::{Error, SeqAccess, Visitor, value::SeqAccessDeserializer},
};

use super::{CommandContext, CommandKind, Fact, FactBody, FactStamps, RevertDetails};
use crate::{
    Health, ObjectRef, ObjectStatus, Problem, Provenance, Revision, TaskId, TaskName, TenantName,
    trial::TrialStep,
};

/// Union of the fields of all types. The type decides which are present.
#[derive(Deserialize)]
pub(super) struct FlatFact {
    tenant: TenantName,
    task: TaskId,
    name: TaskName,
    revision: Revision,
    time: Timestamp,
    published: Option<Timestamp>,
    stored: Option<Timestamp>,
    #[serde(rename = "type")]
    kind: FactType,
    command: Option<CommandKind>,
    files: Option<u32>,
    actor: Option<String>,
    to: Option<Revision>,
    rotate_credentials: Option<bool>,
    restart: Option<bool>,
    rerun: Option<bool>,
    take_over: Option<bool>,
    provenance: Option<Provenance>,
    delete_at: Option<Timestamp>,
    observed: Option<u64>,
    health: Option<Health>,
    objects: Option<CountOrObjects>,
    warnings: Option<Vec<Problem>>,
    problems: Option<Vec<Problem>>,
    added: Option<Vec<String>>,
    kept: Option<Vec<ObjectRef>>,
    since: Option<Timestamp>,
    #[serde(default, deserialize_with = "TrialStep::read_known")]
    trial_step: Option<TrialStep>,
    after_failure: Option<bool>,
}

#[derive(Clone, Copy, Deserialize)]
enum FactType {
    #[serde(rename = "task.submitted")]
    Submitted,
    #[serde(rename = "task.validated")]
    Validated,
    #[serde(rename = "task.rejected")]
    Rejected,
    #[serde(rename = "task.apply_started")]
    ApplyStarted,
    #[serde(rename = "task.progress")]
    Progress,
    #[serde(rename = "task.applied")]
    Applied,
    #[serde(rename = "task.failed")]
    Failed,
    #[serde(rename = "task.reverted")]
    Reverted,
    #[serde(rename = "task.rollback_requested")]
    RollbackRequested,
    #[serde(rename = "task.rollback_blocked")]
    RollbackBlocked,
    #[serde(rename = "task.rolled_back")]
    RolledBack,
}

/// The `objects` field: a count or a list, depending on the type.
enum CountOrObjects {
    Count(u32),
    Objects(Vec<ObjectStatus>),
}

impl<'de> Deserialize<'de> for CountOrObjects {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ObjectsVisitor)
    }
}

struct ObjectsVisitor;

impl<'de> Visitor<'de> for ObjectsVisitor {
    type Value = CountOrObjects;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number of objects, or a list of them")
    }

    fn visit_u64<E: Error>(self, count: u64) -> Result<CountOrObjects, E> {
        u32::try_from(count)
            .map(CountOrObjects::Count)
            .map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<CountOrObjects, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(CountOrObjects::Objects)
    }
}

/// Error for a fact that lacks a field of its type.
#[derive(Debug, thiserror::Error)]
#[error("missing field `{0}`")]
pub(super) struct MissingField(&'static str);

fn require_field<T>(field: &'static str, value: Option<T>) -> Result<T, MissingField> {
    value.ok_or(MissingField(field))
}

impl FlatFact {
    fn take_count(&mut self) -> Result<u32, MissingField> {
        match self.objects.take() {
            Some(CountOrObjects::Count(count)) => Ok(count),
            _ => Err(MissingField("objects")),
        }
    }

    fn take_objects(&mut self) -> Result<Vec<ObjectStatus>, MissingField> {
        match self.objects.take() {
            Some(CountOrObjects::Objects(objects)) => Ok(objects),
            _ => Err(MissingField("objects")),
        }
    }

    fn take_problems(&mut self) -> Result<Vec<Problem>, MissingField> {
        require_field("problems", self.problems.take())
    }

    fn read_submitted(&mut self) -> Result<FactBody, MissingField> {
        let command = require_field("command", self.command)?;
        let files = require_field("files", self.files)?;

        // Only reverts for new credentials have this field.
        let rotate_credentials = self.rotate_credentials.unwrap_or_default();
        let restart = self.restart.unwrap_or_default();
        let rerun = self.rerun.unwrap_or_default();
        let to = self.to.map(|revision| RevertDetails {
            revision,
            rotate_credentials,
            restart,
            rerun,
        });

        let take_over = self.take_over.unwrap_or_default();
        let context = CommandContext {
            provenance: self.provenance.take().unwrap_or_default(),
            delete_at: self.delete_at,
        };
        Ok(FactBody::Submitted {
            command,
            files,
            to,
            actor: self.actor.take(),
            take_over,
            context: Box::new(context),
        })
    }

    fn read_validated(&mut self) -> Result<FactBody, MissingField> {
        let warnings = require_field("warnings", self.warnings.take())?;
        Ok(FactBody::Validated {
            objects: self.take_count()?,
            warnings,
            added: require_field("added", self.added.take())?,
        })
    }

    fn read_progress(&mut self) -> Result<FactBody, MissingField> {
        let observed = require_field("observed", self.observed)?;
        let health = require_field("health", self.health)?;
        let objects = self.take_objects()?;

        // Facts of 0.5.0 have the step only as the reason of the copy.
        let copies = objects
            .iter()
            .filter(|status| status.object.kind == "Deployment");
        let trial_step = self.trial_step.or_else(|| {
            copies
                .filter_map(|copy| TrialStep::parse(&copy.reason))
                .min()
        });

        let after_failure = self.after_failure.unwrap_or_default();
        Ok(FactBody::Progress {
            observed_version: observed,
            health,
            objects,
            trial_step,
            after_failure,
        })
    }

    fn read_applied(&mut self) -> Result<FactBody, MissingField> {
        Ok(FactBody::Applied {
            observed_version: require_field("observed", self.observed)?,
            objects: self.take_objects()?,
            // Facts of early versions have neither field.
            kept: self.kept.take().unwrap_or_default(),
            warnings: self.warnings.take().unwrap_or_default(),
        })
    }

    fn read_reverted(&mut self) -> Result<FactBody, MissingField> {
        let observed_version = self.observed.unwrap_or_default();
        Ok(FactBody::Reverted {
            to: require_field("to", self.to)?,
            observed_version,
            kept: self.kept.take().unwrap_or_default(),
        })
    }

    fn read_body(&mut self) -> Result<FactBody, MissingField> {
        match self.kind {
            FactType::Submitted => self.read_submitted(),
            FactType::Validated => self.read_validated(),
            FactType::Rejected => Ok(FactBody::Rejected {
                problems: self.take_problems()?,
            }),
            FactType::ApplyStarted => Ok(FactBody::ApplyStarted {
                objects: self.take_count()?,
            }),
            FactType::Progress => self.read_progress(),
            FactType::Applied => self.read_applied(),
            FactType::Failed => Ok(FactBody::Failed {
                problems: self.take_problems()?,
                objects: self.take_objects()?,
            }),
            FactType::Reverted => self.read_reverted(),
            FactType::RollbackRequested => Ok(FactBody::RollbackRequested {
                actor: self.actor.take(),
            }),
            FactType::RollbackBlocked => {
                let problems = self.take_problems()?;
                let objects = self.take_objects()?;
                Ok(FactBody::RollbackBlocked {
                    problems,
                    objects,
                    since: self.since,
                })
            }
            FactType::RolledBack => Ok(FactBody::RolledBack {
                kept: require_field("kept", self.kept.take())?,
                warnings: self.warnings.take().unwrap_or_default(),
            }),
        }
    }
}

impl TryFrom<FlatFact> for Fact {
    type Error = MissingField;

    fn try_from(mut flat: FlatFact) -> Result<Self, MissingField> {
        let body = flat.read_body()?;
        let FlatFact {
            tenant,
            task,
            name,
            revision,
            time,
            published,
            stored,
            ..
        } = flat;
        Ok(Self {
            tenant,
            task,
            name,
            revision,
            time,
            stamps: FactStamps { published, stored },
            body,
        })
    }
}
