//! Writes one object.

use std::sync::Arc;

use manifests::annotations::{QUEUE_LABEL, ignored::has_ignored_fields};
use schema::kinds::Kind;
use serde_json::{Value, json};
use task_model::{ObjectRef, Problem};

use super::{
    JOB_RUNNING, Outgoing,
    inherit::inherit_fields,
    send::{remove_unowned_keys, send_object},
    take_over::dismiss_other_managers,
};
use crate::{
    StepError,
    api::{Accept, ApiResponse, Call, Conflicts, Error, WriteMode},
    autoscalers::find_autoscalers,
    credential_secrets::CredentialSecrets,
    desired::{DesiredObject, ObjectPair},
    fair_share,
    foreign_objects::describe_lost_race,
    ignored_fields::{list_takeable_fields, refresh_live_fields},
    jobs,
    manual_fields::ManualFields,
    ownership::{Owner, find_owner, other_writer},
    parent::owner_reference,
    queue::find_coordinator_queue,
    records::{JobRecord, TaskNamespace},
    replicas::{self, Replicas},
    secrets, settings,
    step_error::{object_error, object_error_with_live},
    task_api::TaskApi,
    view,
    write_rules::WriteRules,
};

/// Result of a write.
pub(super) struct WriteResult {
    /// The object after the write. `None` for a `kind: Job` that ran and was deleted.
    pub live: Option<Value>,
    /// Record of a `kind: Job` that was deleted before its end was known.
    pub deleted_job: Option<JobRecord>,
    pub warnings: Vec<Problem>,
}

/// Failed write of an object.
pub(super) struct WriteError {
    pub error: StepError,
    /// True if a request may have had an effect.
    pub unconfirmed: bool,
}

impl From<StepError> for WriteError {
    fn from(error: StepError) -> Self {
        Self {
            error,
            unconfirmed: false,
        }
    }
}

impl WriteResult {
    fn unchanged(live: Option<Value>) -> Self {
        Self {
            live,
            deleted_job: None,
            warnings: vec![],
        }
    }
}

/// Writes single objects.
pub(crate) struct ObjectWriter {
    pub cluster: TaskApi,
    pub secrets: CredentialSecrets,
    pub queue: Option<Arc<str>>,
    pub rules: WriteRules,
}

impl ObjectWriter {
    /// Writes an object. If another write interferes, reads the object and decides again.
    pub(super) async fn write_object(
        &self,
        desired: &DesiredObject,
        live: Option<Value>,
        task_namespace: &TaskNamespace,
    ) -> Result<WriteResult, WriteError> {
        let mut live = live;
        let mut updated = None;
        for attempt in 0.. {
            let desired = updated.as_ref().unwrap_or(desired);
            let job_before = if desired.is_job() {
                live.as_ref().map(JobRecord::from_live)
            } else {
                None
            };
            // Kept to name the changed field if the write is refused.
            let stateful_set = if desired.kind.id == Kind::StatefulSet {
                live.clone()
            } else {
                None
            };
            let before = if has_ignored_fields(&desired.manifest) && !desired.is_job() {
                live.clone()
            } else {
                None
            };

            let (uid, refusal) = match self.attempt_write(desired, live, task_namespace).await? {
                WriteAttempt::Skipped(live) => return Ok(WriteResult::unchanged(live)),
                WriteAttempt::Sent {
                    response: Ok(response),
                    uid,
                    warnings,
                } => {
                    return Ok(self
                        .accept_response(desired, response, uid, warnings)
                        .await?);
                }
                WriteAttempt::Sent {
                    response: Err(Error::Refused(refusal)),
                    uid,
                    ..
                } if should_reread(desired, &refusal, attempt) => (uid, refusal),
                WriteAttempt::Sent {
                    response: Err(error),
                    ..
                } => {
                    let unconfirmed = matches!(error, Error::NoResponse(_));
                    return Err(WriteError {
                        error: object_error_with_live(desired, stateful_set.as_ref(), error),
                        unconfirmed,
                    });
                }
            };

            let object = &desired.object;
            tracing::debug!(%object, uid, "another write interfered; reading the object again");
            self.cluster
                .api
                .pause_after_race(attempt, &refusal)
                .await
                .map_err(|e| object_error(desired, e))?;
            let (mut desired_now, live_now) = self
                .reread_object(desired)
                .await
                .map_err(|e| object_error(desired, e))?;

            if desired.is_job() && live_now.is_none() && uid.is_some() {
                // A Job with this spec existed, so it ran. `job_ttl` finds out how it ended.
                return Ok(WriteResult {
                    deleted_job: job_before,
                    ..WriteResult::unchanged(None)
                });
            }

            if let (Some(before), Some(now)) = (&before, &live_now) {
                desired_now.manifest = refresh_live_fields(&desired_now.manifest, before, now);
            }
            (updated, live) = (Some(desired_now), live_now);
        }
        unreachable!("the loop ends by return only")
    }

    /// Reads an object again after somebody else wrote it. Looks up autoscalers again, because the other writer may be
    /// one.
    async fn reread_object(&self, desired: &DesiredObject) -> Result<ObjectPair, Error> {
        let mut pair = [(
            desired.clone(),
            self.cluster.read_live_object(desired).await?,
        )];
        if desired.is_scalable() {
            find_autoscalers(&self.cluster, &mut pair, &[]).await?;
        }
        let [(mut desired, live)] = pair;
        desired.keep_values(live.as_ref(), &self.cluster.task);
        Ok((desired, live))
    }

    async fn attempt_write(
        &self,
        desired: &DesiredObject,
        mut live: Option<Value>,
        task_namespace: &TaskNamespace,
    ) -> Result<WriteAttempt, StepError> {
        let mut uid = self.find_own_uid(desired, live.as_ref())?;
        if desired.is_job() {
            let record = task_namespace
                .records
                .job(&desired.object.name, &desired.spec_hash());
            match jobs::decide(desired, live.as_ref(), record) {
                jobs::JobAction::Apply => {}
                jobs::JobAction::Keep => return Ok(WriteAttempt::Skipped(live)),
                jobs::JobAction::Replace { uid: old } => {
                    self.remove_job(desired, &old).await?;
                    (uid, live) = (None, None);
                }
                jobs::JobAction::Delete { uid: old } => {
                    self.remove_job(desired, &old).await?;
                    return Ok(WriteAttempt::Skipped(None));
                }
                jobs::JobAction::Refuse => {
                    return Err(StepError::Failed(vec![
                        desired.locate_problem(Problem::error("job_running", JOB_RUNNING)),
                    ]));
                }
            }
        }
        if let Some(found) = live.take() {
            match inherit_fields(&self.cluster, desired, found).await {
                Ok(inherited) => live = Some(inherited),
                Err(error) => {
                    return Ok(WriteAttempt::Sent {
                        response: Err(error),
                        uid,
                        warnings: vec![],
                    });
                }
            }
        }

        let replicas = replicas::decide(desired, live.as_ref(), &self.cluster.task.manager());
        let warnings = replicas
            .warning(desired, live.as_ref())
            .into_iter()
            .collect();
        let mut out = self.prepare_outgoing(
            desired,
            live.as_ref(),
            &replicas,
            Some(&owner_reference(&task_namespace.parent)),
        );
        if let Some(queue) = &self.queue
            && live.is_none()
            && fair_share::is_coordinator(desired)
            && let Some(name) =
                find_coordinator_queue(&self.cluster.api, queue, &desired.object.namespace).await?
        {
            out.manifest["metadata"]["labels"][QUEUE_LABEL] = name.into();
        }
        if let Some(live) = &live
            && has_ignored_fields(&desired.manifest)
        {
            // The manifest has live values, which must not replace newer ones.
            out.manifest["metadata"]["resourceVersion"] =
                live["metadata"]["resourceVersion"].clone();
        }
        let response = match self
            .claim_dropped_fields(desired, live.as_ref(), &out.manifest)
            .await
        {
            Ok(()) => send_object(&self.cluster, desired, out, WriteMode::Persist).await,
            Err(error) => Err(error),
        };
        Ok(WriteAttempt::Sent {
            response,
            uid,
            warnings,
        })
    }

    /// Takes the fields that have left the files from people's tools, so that the apply removes them.
    async fn claim_dropped_fields(
        &self,
        desired: &DesiredObject,
        live: Option<&Value>,
        manifest: &Value,
    ) -> Result<(), Error> {
        let Some(live) = live else { return Ok(()) };
        let manager = self.cluster.task.manager();
        let manual = ManualFields::find(live, manifest, desired.earlier.as_ref(), &manager);
        let Some(entries) = manual.claim_dropped(live, &manager) else {
            return Ok(());
        };
        let patch = json!({"metadata": {"resourceVersion": live["metadata"]["resourceVersion"], "managedFields": entries}});
        let call = Call::merge_patch(&desired.path(), &manager, WriteMode::Persist, &patch)
            .returning_metadata();
        self.cluster.api.send(&call).await.map(drop)
    }

    /// Returns the uid of the live object; `None` if there is none. Fails if the object belongs to somebody else or is
    /// being deleted.
    fn find_own_uid(
        &self,
        desired: &DesiredObject,
        live: Option<&Value>,
    ) -> Result<Option<String>, StepError> {
        match find_owner(live, &self.cluster.task) {
            Owner::Absent => Ok(None),
            Owner::ThisTask { uid } => Ok(Some(uid)),
            Owner::Terminating => {
                Err(StepError::Later(vec![desired.locate_problem(
                    Problem::error("terminating", "is still being deleted"),
                )]))
            }
            _ if live.map(|live| view::text(live, "/metadata/uid"))
                == desired.takeable_uid.as_deref() =>
            {
                Ok(desired.takeable_uid.clone())
            }
            other => Err(describe_lost_race(desired, &other)),
        }
    }

    /// Prepares an object that belongs to this task or does not exist yet.
    pub(crate) fn prepare_outgoing(
        &self,
        desired: &DesiredObject,
        live: Option<&Value>,
        replicas: &Replicas,
        parent: Option<&Value>,
    ) -> Outgoing {
        let uid = live.map(|live| view::text(live, "/metadata/uid"));
        let mut manifest = desired.build_manifest(parent, uid);
        replicas.write_to(&mut manifest);
        settings::write_numbers(desired, &mut manifest);
        jobs::write_stamp(desired, live, &mut manifest);
        self.rules
            .adapt_manifest(desired, live.unwrap_or(&Value::Null), &mut manifest);
        self.secrets.mark_template(desired, &mut manifest);
        if let Some(queue) = &self.queue {
            fair_share::add_labels(queue, desired, live, &mut manifest);
        }

        let mut takeovers: Vec<_> = replicas.takeover_field().into_iter().collect();
        if let Some(live) = live {
            let manager = self.cluster.task.manager();
            takeovers.extend(ManualFields::find(live, &manifest, None, &manager).list_shared());
            takeovers.extend(list_takeable_fields(&manifest, live));
            takeovers.extend(secrets::string_data_fields(live, &manager));
        }

        let conflicts =
            if (self.rules.takes_fields() || desired.takeable_uid.is_some()) && uid.is_some() {
                Conflicts::Force
            } else {
                Conflicts::Refuse
            };
        Outgoing {
            manifest,
            creates: uid.is_none(),
            takeovers,
            conflicts,
        }
    }

    /// Accepts the response to a write. If the object was to be created but already existed, releases the fields again
    /// and fails, because the object has another owner.
    async fn accept_response(
        &self,
        desired: &DesiredObject,
        response: ApiResponse,
        uid: Option<String>,
        mut warnings: Vec<Problem>,
    ) -> Result<WriteResult, StepError> {
        let manager = self.cluster.task.manager();
        if uid.is_none() && !response.created && other_writer(&response.body, &manager).is_some() {
            let ObjectRef {
                namespace,
                api_version,
                kind,
                name,
            } = &desired.object;
            let uid = &response.body["metadata"]["uid"];
            let mut nothing = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "uid": uid}});
            if desired.kind.is_namespaced {
                nothing["metadata"]["namespace"] = namespace.as_str().into();
            }

            let out = Outgoing {
                manifest: nothing,
                creates: false,
                takeovers: vec![],
                conflicts: Conflicts::Refuse,
            };
            send_object(&self.cluster, desired, out, WriteMode::Persist)
                .await
                .map_err(|e| object_error(desired, e))?;
            return Err(describe_lost_race(desired, &Owner::Foreign));
        }

        if response.repeated {
            tracing::debug!(object = %desired.object, "applied after an attempt without a response");
        }
        if !desired.has_secret_values() {
            warnings.extend(response.warnings.iter().map(|text| {
                desired.locate_problem(Problem::warning(
                    "cluster_warning",
                    crate::problems::shorten(text),
                ))
            }));
        }

        let dismissal =
            dismiss_other_managers(&self.cluster, desired, response.body, self.rules.take_over);
        let mut live = dismissal.await.map_err(|e| object_error(desired, e))?;
        if desired.is_secret() {
            let remaining_keys;
            (live, remaining_keys) = remove_unowned_keys(&self.cluster, desired, live)
                .await
                .map_err(|e| object_error(desired, e))?;
            if let Some(keys) = remaining_keys {
                let text = format!(
                    "the cluster refused to remove {keys}, which only an earlier revision had: give the Secret another \
                     name, or delete it first"
                );
                let problem = Problem::error("immutable_field", text).at("data");
                return Err(StepError::Failed(vec![desired.locate_problem(problem)]));
            }
        }

        Ok(WriteResult {
            live: Some(live),
            deleted_job: None,
            warnings,
        })
    }

    /// Deletes a Job and waits until it is gone.
    async fn remove_job(&self, desired: &DesiredObject, uid: &str) -> Result<(), StepError> {
        let to_step_error = |e| object_error(desired, e);
        match self
            .cluster
            .api
            .send(&Call::delete(&desired.path(), uid, "Background"))
            .await
        {
            Err(e) if !e.is_not_found() => return Err(to_step_error(e)),
            _ => {}
        }

        for attempt in 0.. {
            let live = self
                .cluster
                .get_object(&desired.path(), Accept::Metadata)
                .await
                .map_err(to_step_error)?;
            if live.is_none_or(|l| view::text(&l, "/metadata/uid") != uid) {
                break;
            }
            self.cluster
                .api
                .pause_for(attempt, "the finished Job is still being deleted")
                .await
                .map_err(to_step_error)?;
        }

        Ok(())
    }
}

/// Result of an attempt.
enum WriteAttempt {
    /// No write was needed.
    Skipped(Option<Value>),
    Sent {
        response: Result<ApiResponse, Error>,
        uid: Option<String>,
        warnings: Vec<Problem>,
    },
}

/// Number of attempts within which the API servers learn of a changed definition, in about three seconds.
const DEFINITION_ATTEMPTS: u32 = 7;

/// Returns true if reading again may help: after a race, if an autoscaler changed `replicas` after the read, or if the
/// API server may not know the object's new definition yet.
fn should_reread(desired: &DesiredObject, refusal: &crate::Refusal, attempt: u32) -> bool {
    if desired.has_new_definition && (refusal.code == 404 || attempt < DEFINITION_ATTEMPTS) {
        return true;
    }
    let was_scaled = desired.is_scalable()
        && refusal.is_conflict()
        && refusal
            .conflicts()
            .all(|(_, field)| field == ".spec.replicas");
    refusal.is_race() || was_scaled
}
