//! Applies a revision: reads all objects, decides, creates the parents, then writes the objects in order.

mod extra_objects;
mod inherit;
mod send;
mod take_over;
mod write_object;
mod write_order;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) use extra_objects::ExtraObjectCheck;
use futures::future::join_all;
pub(crate) use send::{Outgoing, send_object};
pub(crate) use take_over::reduce_other_managers;
use task_model::{Problem, Rendered};
pub(crate) use write_object::ObjectWriter;
pub(crate) use write_order::TierWriter;
use write_order::Writes;

use crate::definitions::mark_new_definitions;
use crate::{
    StepError, WriteRules,
    autoscalers::find_autoscalers,
    desired::{DesiredObject, ObjectPair, desired_objects},
    dropped_settings::read_emptied_settings,
    endpoints::mark_empty_services,
    fair_share,
    foreign_objects::OwnerCheck,
    generated_values,
    job_ttl::{JobEndFinder, JobIntents, PendingJobs, record_unused_intents},
    jobs,
    moved_passwords::find_moved_passwords,
    observation::{Observation, Pods, observe},
    outdated::mark_outdated,
    parent::Parents,
    pod_reader::PodReader,
    records::{AppliedVersion, ApplyRecords, TaskNamespace, job_record_key},
    references::find_needed_keys,
    schedules::mark_failed_schedules,
    settings::{SettingNumbers, number_changes},
    step_error::object_error,
    succession::Succession,
    task_api::TaskApi,
    trial::add_foreign_keys,
    watch::AppliedKinds,
};

/// Result of applying a revision.
#[derive(Debug, Clone)]
pub struct ApplyResult {
    /// Health of the objects as far as the responses show. Objects that only have to be accepted by the API server are
    /// healthy already.
    pub observation: Observation,
    /// Warnings of the API server, and fields that were left to other managers.
    pub warnings: Vec<Problem>,
    /// True if an object was written that had waited for others, so that its deadline begins.
    pub wrote_waiting_objects: bool,
}

/// Message about a `kind: Job` that has to be replaced, but may never end.
pub(crate) const JOB_RUNNING: &str = "has a run that may never end, because it is suspended or has `marea.dev/wait: \
    started`: give the new Job another name, or annotate it with `marea.dev/replace: \"true\"`";

/// Applies revisions.
pub(crate) struct Applier {
    pub cluster: TaskApi,
    pub parents: Parents,
    pub intents: JobIntents,
    pub job_ends: JobEndFinder,
    pub pods: PodReader,
    pub extra_objects: ExtraObjectCheck,
    pub tiers: TierWriter,
    pub owners: OwnerCheck,
    pub succession: Arc<Succession>,
    pub rules: WriteRules,
    pub makes_namespaces: bool,
    pub queue: Option<Arc<str>>,
    pub applied_kinds: Arc<AppliedKinds>,
}

impl Applier {
    /// See [`Session::apply`](crate::Session::apply).
    pub(crate) async fn apply(&self, rendered: &Rendered) -> Result<ApplyResult, StepError> {
        let mut pairs = self.read_allowed_objects(rendered).await?;
        find_autoscalers(&self.cluster, &mut pairs, &[]).await?;
        add_foreign_keys(&self.cluster, &mut pairs).await?;
        let ignored = &self.succession.ignored;
        ignored.complete_copies(&self.cluster, &mut pairs).await?;
        pairs.extend(
            read_emptied_settings(
                &self.cluster,
                rendered,
                self.succession.emptied_settings.clone(),
            )
            .await?,
        );
        number_changes(&mut pairs, &self.cluster.task.manager());
        let mut warnings = generated_values::describe_changes(&pairs);
        let pending_jobs = self.intents.find_pending_jobs(&pairs).await?;

        // The parents need their namespaces.
        let mut writes = Writes::default();
        let namespaces = pairs
            .extract_if(.., |(desired, _)| desired.kind.is("Namespace"))
            .collect();
        self.tiers
            .write_tiers(
                namespaces,
                &BTreeMap::from([(String::new(), TaskNamespace::default())]),
                &mut writes,
            )
            .await?;
        let mut task_namespaces = self
            .prepare_namespaces(&pairs, rendered, pending_jobs)
            .await?;
        forget_missing_objects(&mut task_namespaces, &pairs);
        mark_outdated(
            &mut pairs,
            &SettingNumbers::new(),
            &task_namespaces,
            &self.cluster.task.manager(),
        );
        let result = self
            .tiers
            .write_objects(pairs, &task_namespaces, &mut writes)
            .await;
        // After a failed write, too, because others may have succeeded.
        self.record_writes(&writes, &mut task_namespaces).await?;
        for (desired, _) in &writes.completed {
            self.applied_kinds.add_object(desired);
        }
        let held = result?;
        let Writes {
            mut completed,
            wrote_waiting_objects,
            ..
        } = writes;
        warnings.extend(
            completed
                .iter_mut()
                .flat_map(|(_, written)| std::mem::take(&mut written.warnings)),
        );
        let written = completed
            .into_iter()
            .map(|(desired, written)| (desired, written.live));
        let mut pairs: Vec<ObjectPair> = written.chain(held).collect();
        let emptied = self.succession.take_emptied(&mut pairs);
        let pods = if pairs.iter().any(|pair| self.pods.needs_pods_to_end(pair)) {
            Box::pin(self.pods.read_pods(&pairs, &task_namespaces)).await?
        } else {
            Pods::default()
        };
        let mut observation = observe(
            &mut pairs,
            &emptied,
            &task_namespaces,
            &pods,
            &self.cluster.task,
        );
        mark_empty_services(&self.cluster, &pairs, &mut observation).await?;
        mark_failed_schedules(&self.cluster, &pairs, &mut observation).await?;
        Ok(ApplyResult {
            observation,
            warnings,
            wrote_waiting_objects,
        })
    }

    /// See [`Session::check_before_apply`](crate::Session::check_before_apply).
    pub(crate) async fn check_before_apply(&self, rendered: &Rendered) -> Result<(), StepError> {
        let pairs = self.read_allowed_objects(rendered).await?;
        self.intents.find_pending_jobs(&pairs).await.map(drop)
    }

    /// Reads the live objects. Fails if the task may not write one of them.
    async fn read_allowed_objects(
        &self,
        rendered: &Rendered,
    ) -> Result<Vec<ObjectPair>, StepError> {
        let mut pairs = self
            .cluster
            .read_live_objects(desired_objects(rendered))
            .await?;
        self.succession
            .complete_objects(&mut pairs, &self.rules, &self.cluster.task);

        let mut problems = fair_share::find_queue_problems(self.queue.as_deref(), &pairs);
        problems.extend(find_hidden_values(&pairs));
        if !problems.is_empty() {
            return Err(StepError::Failed(problems));
        }

        self.owners
            .check_owners(&mut pairs, rendered.cluster_wide)
            .await?;
        mark_new_definitions(&mut pairs);

        let mut losses = generated_values::find_replaced_values(&pairs);
        losses.extend(Box::pin(find_moved_passwords(&self.cluster, &pairs)).await?);
        losses.extend(Box::pin(find_needed_keys(&self.cluster, &pairs)).await?);
        if !losses.is_empty() {
            return Err(StepError::Failed(losses));
        }

        let predecessors = jobs::Predecessors {
            cluster: &self.cluster,
            parents: &self.parents,
            pods: &self.pods,
            has_files: self.rules.has_files,
        };
        Box::pin(predecessors.require_ends(&pairs)).await?;
        self.extra_objects
            .check_extra_objects(&pairs, rendered)
            .await?;
        Ok(pairs)
    }

    /// Creates or updates the parent in each namespace, and reads its records. If that fails in a namespace, records in
    /// the others that no Job was created. Otherwise a later apply could not rule out that their Jobs ran.
    async fn prepare_namespaces(
        &self,
        pairs: &[ObjectPair],
        rendered: &Rendered,
        pending_jobs: BTreeMap<String, PendingJobs>,
    ) -> Result<BTreeMap<String, TaskNamespace>, StepError> {
        let mut first_objects = BTreeMap::<&str, &DesiredObject>::new();
        for (desired, _) in pairs {
            first_objects
                .entry(&desired.object.namespace)
                .or_insert(desired);
        }
        first_objects.remove("");

        // A tenant's own account may only write inside namespaces.
        let maker = if rendered.cluster_wide {
            self.cluster.api.clone()
        } else {
            self.cluster.api.as_process()
        };
        let maker = (self.makes_namespaces || rendered.make_namespaces).then_some(&maker);
        let preparing = first_objects.into_iter().map(async |(namespace, first)| {
            let PendingJobs {
                intents,
                unrecorded,
            } = pending_jobs.get(namespace).cloned().unwrap_or_default();
            let parent = self
                .parents
                .prepare_parent(namespace, maker, &intents)
                .await
                .map_err(|e| object_error(first, e))?;
            let mut records = ApplyRecords::read(&parent);
            unrecorded
                .into_iter()
                .for_each(|(key, job)| records.put_job(key, job));
            Ok::<_, StepError>((
                namespace.to_owned(),
                TaskNamespace {
                    parent,
                    records,
                    intents,
                },
            ))
        });
        // Objects without a namespace have no parent.
        let mut task_namespaces = BTreeMap::from([(String::new(), TaskNamespace::default())]);
        let mut errors = vec![];
        for prepared in join_all(preparing).await {
            match prepared {
                Ok((namespace, task_namespace)) => {
                    drop(task_namespaces.insert(namespace, task_namespace))
                }
                Err(error) => errors.push(error),
            }
        }
        if !errors.is_empty() {
            self.record_writes(&Writes::default(), &mut task_namespaces)
                .await?;
        }
        combine_errors(errors).map(|()| task_namespaces)
    }

    /// Records the version of each written object, so that a later check can detect writes of a stale process, and each
    /// Job, so that it does not run again.
    async fn record_writes(
        &self,
        writes: &Writes,
        task_namespaces: &mut BTreeMap<String, TaskNamespace>,
    ) -> Result<(), StepError> {
        let Writes {
            completed,
            unconfirmed,
            ..
        } = writes;
        let manager = self.cluster.task.manager();

        for (desired, written) in completed {
            let Some(task_namespace) = task_namespaces.get_mut(&desired.object.namespace) else {
                continue;
            };
            if let Some(job) = &written.deleted_job {
                task_namespace.records.put_job(
                    job_record_key(&desired.object.name, &desired.spec_hash()),
                    job.clone(),
                );
            }

            if !desired.kind.is_namespaced {
                continue;
            }
            let Some(live) = &written.live else {
                continue;
            };
            task_namespace
                .records
                .applied_versions
                .insert(desired.key(), AppliedVersion::from_live(live, &manager));
            if desired.is_job() {
                task_namespace
                    .records
                    .record_job(&desired.object.name, live);
            }
        }

        for (namespace, task_namespace) in task_namespaces
            .iter_mut()
            .filter(|(namespace, _)| !namespace.is_empty())
        {
            let gone = completed
                .iter()
                .filter(|(desired, written)| desired.is_job() && written.live.is_none());
            let gone = gone
                .map(|(desired, _)| desired)
                .filter(|desired| desired.object.namespace == *namespace);
            self.job_ends
                .record_deleted_jobs(gone, &mut task_namespace.records)
                .await?;

            let unconfirmed = |name: &str| {
                unconfirmed
                    .iter()
                    .any(|o| o.namespace == *namespace && o.name == name)
            };
            record_unused_intents(task_namespace, unconfirmed);
            self.parents
                .save_records(&task_namespace.parent, &task_namespace.records)
                .await?;
        }

        Ok(())
    }
}

/// Returns a problem for each object whose secret values could not be decrypted.
pub(crate) fn find_hidden_values(pairs: &[ObjectPair]) -> impl Iterator<Item = Problem> {
    let text = "its values cannot be decrypted: apply the files again, or ask an administrator to restore `secrets_key`";
    let hidden = pairs.iter().filter(|(desired, _)| desired.lacks_secrets());
    hidden.map(move |(desired, _)| {
        desired.locate_problem(Problem::error("secrets_unavailable", text))
    })
}

/// Drops records of objects that the revision does not have. Otherwise names that change with each revision would fill
/// the parent.
fn forget_missing_objects(
    task_namespaces: &mut BTreeMap<String, TaskNamespace>,
    pairs: &[ObjectPair],
) {
    for (namespace, task_namespace) in task_namespaces {
        let here = pairs
            .iter()
            .filter(|(desired, _)| desired.object.namespace == *namespace);
        let wanted: BTreeSet<_> = here.map(|(desired, _)| desired.key()).collect();
        task_namespace
            .records
            .applied_versions
            .retain(|key, _| wanted.contains(key));
    }
}

/// Combines errors. Final errors take precedence, because a person has to fix the cause.
fn combine_errors(errors: Vec<StepError>) -> Result<(), StepError> {
    let mut failed = vec![];
    let mut later = vec![];
    for error in errors {
        match error {
            StepError::Failed(problems) => failed.extend(problems),
            StepError::Later(problems) => later.extend(problems),
            StepError::LeaseEnds => return Err(StepError::LeaseEnds),
        }
    }
    match (failed.is_empty(), later.is_empty()) {
        (false, _) => Err(StepError::Failed(failed)),
        (true, false) => Err(StepError::Later(later)),
        (true, true) => Ok(()),
    }
}
