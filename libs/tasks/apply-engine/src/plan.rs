//! Plans what an apply would do, by server-side dry run. Writes nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use serde_json::Value;
use task_model::{
    ObjectRef, Options, Problem, Rendered,
    api::{Change, ChangeKind, DryRunResult, FieldChange},
};

use crate::{
    Refusal, StepError,
    api::{Accept, Conflicts, Error, WriteMode},
    apply::{
        ExtraObjectCheck, JOB_RUNNING, ObjectWriter, Outgoing, find_hidden_values,
        reduce_other_managers, send_object,
    },
    autoscalers::find_autoscalers,
    desired::{DesiredObject, ObjectPair, desired_objects},
    diff::diff,
    dropped_settings::read_emptied_settings,
    fields,
    foreign_objects::OwnerCheck,
    generated_values, jobs,
    manual_fields::{ManualFields, describe_additions},
    moved_passwords::find_moved_passwords,
    ownership::{Owner, find_owner},
    parent::Parents,
    problems,
    prune::{KeepRules, PRUNE_HELD, dropped_objects, find_prune_problem},
    records::JobRecord,
    references::{find_missing_references, find_needed_keys, find_needed_objects},
    replicas, secrets, settings,
    step_error::object_error,
    succession::Succession,
    task_api::TaskApi,
};

/// Maximum number of comparisons per object, for objects whose status changes all the time.
const MAX_COMPARISONS: usize = 4;

/// Code of the warning that changed settings replace the pods of a workload.
pub(crate) const PODS_RESTART: &str = "pods_restart";

/// Change of an object, if there is one, and problems.
type PlannedObject = (Option<Change>, Vec<Problem>);

fn plan_change(
    desired: &DesiredObject,
    change: ChangeKind,
    fields: Vec<FieldChange>,
) -> PlannedObject {
    (
        Some(Change {
            object: desired.object.clone(),
            change,
            fields,
        }),
        vec![],
    )
}

/// Plans a `kind: Job`. `None` if the object is no Job, or the Job is applied like any other object.
fn plan_job(
    desired: &DesiredObject,
    live: Option<&Value>,
    jobs: &BTreeMap<ObjectRef, JobRecord>,
    manager: &str,
) -> Option<PlannedObject> {
    if !desired.is_job() {
        return None;
    }

    Some(
        match jobs::decide(desired, live, jobs.get(&desired.object)) {
            jobs::JobAction::Apply => return None,
            jobs::JobAction::Keep => plan_change(desired, ChangeKind::Unchanged, vec![]),
            jobs::JobAction::Delete { .. } => plan_change(desired, ChangeKind::Delete, vec![]),
            jobs::JobAction::Replace { .. } => {
                // Without the defaults and the marks, which the new Job gets, too.
                let applied = live
                    .map(|live| fields::extract_manifest(&fields::applied_by(live, manager), live));
                let mut changes = diff(&desired.object, applied.as_ref(), Some(&desired.manifest));
                changes
                    .retain(|change| change.to.is_some() || !change.field.contains("marea.dev/"));
                plan_change(desired, ChangeKind::Replace, changes)
            }
            jobs::JobAction::Refuse => (
                None,
                vec![desired.locate_problem(Problem::error("job_running", JOB_RUNNING))],
            ),
        },
    )
}

/// Gives settings and workloads the numbers that they have after the whole revision is applied.
fn number_all_changes(pairs: &mut [ObjectPair], manager: &str) -> settings::SettingNumbers {
    settings::number_changes(pairs, manager);
    let numbers = settings::collect_numbers(
        pairs
            .iter()
            .map(|(setting, _)| (setting, setting.changes.clone())),
    );
    settings::number_workloads(pairs, &numbers);
    numbers
}

/// Returns true if the API server misses a Role or a ServiceAccount that the revision creates.
fn lacks_new_object(refusal: &Refusal, pairs: &[ObjectPair]) -> bool {
    let mut created = pairs
        .iter()
        .filter(|(desired, live)| live.is_none() && desired.kind.id.gives_permissions());
    created.any(|(desired, _)| {
        refusal
            .message
            .ends_with(&format!("\"{}\" not found", desired.object.name))
    })
}

/// Previews what applying a revision would change.
pub(crate) struct Planner {
    pub cluster: TaskApi,
    pub parents: Parents,
    pub writer: ObjectWriter,
    pub owners: OwnerCheck,
    pub extra_objects: ExtraObjectCheck,
    pub live: Option<Arc<Rendered>>,
    pub makes_namespaces: bool,
    pub queue: Option<Arc<str>>,
}

impl Planner {
    /// See [`Session::plan`](crate::Session::plan).
    pub(crate) async fn plan(
        &self,
        rendered: &Rendered,
        earlier: &[Rendered],
        options: &Options,
    ) -> Result<DryRunResult, StepError> {
        let mut plan = DryRunResult::default();
        plan.problems
            .extend(find_prune_problem(&self.cluster, rendered, earlier, options).await?);

        let mut pairs = self.read_full_objects(desired_objects(rendered)).await?;
        let succession = Succession::new(rendered, earlier, self.live.as_deref(), options);
        succession.complete_objects(&mut pairs, &self.writer.rules, &self.cluster.task);

        let dropped = dropped_objects(rendered, earlier);
        // These objects are pruned after the apply.
        let pruned: Vec<_> = dropped
            .iter()
            .filter(|desired| options.prunes() && !desired.is_kept())
            .map(|desired| desired.object.clone())
            .collect();
        find_autoscalers(&self.cluster, &mut pairs, &pruned).await?;

        let count = pairs.len();
        pairs.extend(
            read_emptied_settings(&self.cluster, rendered, succession.emptied_settings).await?,
        );
        let numbers = number_all_changes(&mut pairs, &self.cluster.task.manager());
        pairs.truncate(count);

        plan.problems.extend(find_hidden_values(&pairs));
        crate::definitions::mark_new_definitions(&mut pairs);
        match self
            .owners
            .check_owners(&mut pairs, rendered.cluster_wide)
            .await
        {
            Err(StepError::Failed(problems) | StepError::Later(problems)) => {
                plan.problems.extend(problems)
            }
            other => other?,
        }

        plan.problems
            .extend(generated_values::find_replaced_values(&pairs));
        plan.problems
            .extend(find_moved_passwords(&self.cluster, &pairs).await?);
        plan.problems
            .extend(find_needed_keys(&self.cluster, &pairs).await?);
        plan.problems
            .extend(generated_values::describe_changes(&pairs));
        plan.problems.extend(
            self.extra_objects
                .find_unsafe_namespaces(&pairs, rendered.pod_security)
                .await?,
        );
        plan.problems.extend(crate::fair_share::find_queue_problems(
            self.queue.as_deref(),
            &pairs,
        ));

        let jobs = self.read_job_records(&pairs).await?;
        let make_namespaces = self.makes_namespaces || rendered.make_namespaces;
        let is_premature = |refusal: &Refusal| {
            (make_namespaces && refusal.lacks_namespace()) || lacks_new_object(refusal, &pairs)
        };
        for step in join_all(
            pairs
                .iter()
                .map(|pair| self.plan_object(pair, &jobs, &is_premature)),
        )
        .await
        {
            let (change, problems) = step?;
            plan.changes.extend(change);
            plan.problems.extend(problems);
        }

        plan.problems
            .extend(pairs.iter().filter_map(|(desired, live)| {
                jobs::describe_old_result(
                    desired,
                    live.as_ref(),
                    jobs.get(&desired.object),
                    &numbers,
                    &self.cluster.task,
                )
            }));

        let deleted = self
            .plan_prune(rendered, earlier, options, &mut plan)
            .await?;
        plan.problems
            .extend(find_missing_references(&self.cluster, rendered, &deleted).await?);
        Ok(plan)
    }

    /// See [`Session::takes_over_workload`](crate::Session::takes_over_workload).
    pub(crate) async fn takes_over_workload(&self, rendered: &Rendered) -> Result<bool, StepError> {
        let mut workloads = desired_objects(rendered);
        workloads.retain(|desired| desired.kind.may_have_pods() && !desired.kind.id.can_complete());
        let mut pairs = self.cluster.read_live_objects(workloads).await?;
        match self
            .owners
            .check_owners(&mut pairs, rendered.cluster_wide)
            .await
        {
            Err(StepError::Failed(_)) => Ok(false),
            checked => checked.map(|()| {
                pairs
                    .iter()
                    .any(|(desired, _)| desired.takeable_uid.is_some())
            }),
        }
    }

    async fn read_full_objects(
        &self,
        all: Vec<DesiredObject>,
    ) -> Result<Vec<ObjectPair>, StepError> {
        let reads = all.into_iter().map(async |desired| {
            let live = self
                .cluster
                .get_object(&desired.path(), Accept::Object)
                .await?;
            Ok::<_, Error>((desired, live))
        });
        Ok(join_all(reads)
            .await
            .into_iter()
            .collect::<Result<_, _>>()?)
    }

    /// Returns the records of Jobs that were created with the same specs.
    async fn read_job_records(
        &self,
        pairs: &[ObjectPair],
    ) -> Result<BTreeMap<ObjectRef, JobRecord>, StepError> {
        let mut found = BTreeMap::new();
        for (desired, _) in pairs.iter().filter(|(desired, _)| desired.is_job()) {
            let job = self.parents.read_job_record(desired).await?;
            found.extend(job.map(|job| (desired.object.clone(), job)));
        }
        Ok(found)
    }

    /// `is_premature` recognizes a refusal that the earlier writes of a real apply would prevent.
    async fn plan_object(
        &self,
        (desired, live): &ObjectPair,
        jobs: &BTreeMap<ObjectRef, JobRecord>,
        is_premature: &(impl Fn(&Refusal) -> bool + Sync),
    ) -> Result<PlannedObject, StepError> {
        let is_own = matches!(
            find_owner(live.as_ref(), &self.cluster.task),
            Owner::Absent | Owner::ThisTask { .. }
        );
        if desired.lacks_secrets() || !(is_own || desired.takeable_uid.is_some()) {
            // Already reported. The task may not see the values of such an object.
            return Ok((None, vec![]));
        }
        if let Some(planned) = plan_job(desired, live.as_ref(), jobs, &self.cluster.task.manager())
        {
            return Ok(planned);
        }

        let conflicts = if is_own && !self.writer.rules.takes_fields() {
            Conflicts::Refuse
        } else {
            Conflicts::Force
        };
        let mut compared = self
            .compare_by_dry_run(desired, live.clone(), conflicts)
            .await;

        let mut found = vec![];
        if let Err(error) = &compared
            && error.refusal().is_some_and(Refusal::is_conflict)
        {
            found = problems::from_error(desired, live.as_ref(), error);
            compared = self
                .compare_by_dry_run(desired, live.clone(), Conflicts::Force)
                .await;
        }

        match compared {
            Ok((mut fields, additions)) => {
                found.extend(additions);
                let has_new_settings = fields
                    .extract_if(.., |change| settings::is_number_field(&change.field))
                    .count()
                    > 0;
                let restarts = has_new_settings && live.is_some() && desired.kind.id.has_rollouts();
                let text = "will restart with new pods, because a ConfigMap or Secret that they read changes";
                found.extend(
                    restarts.then(|| desired.locate_problem(Problem::warning(PODS_RESTART, text))),
                );

                let kind = match (live.is_some(), fields.is_empty() && !has_new_settings) {
                    (false, _) => ChangeKind::Create,
                    (true, false) => ChangeKind::Update,
                    (true, true) => ChangeKind::Unchanged,
                };
                Ok((
                    Some(Change {
                        object: desired.object.clone(),
                        change: kind,
                        fields,
                    }),
                    found,
                ))
            }
            // The cluster would check the object against the definition that the revision replaces.
            Err(Error::Refused(_)) if desired.has_new_definition && live.is_some() => {
                let manager = self.cluster.task.manager();
                let applied = live.as_ref().map(|live| {
                    fields::extract_manifest(&fields::applied_by(live, &manager), live)
                });
                let mut fields = diff(&desired.object, applied.as_ref(), Some(&desired.manifest));
                fields
                    .retain(|change| change.to.is_some() || !change.field.starts_with("metadata."));
                Ok(plan_change(desired, ChangeKind::Update, fields))
            }
            Err(Error::Refused(refusal))
                if live.is_none() && (desired.has_new_definition || is_premature(&refusal)) =>
            {
                let fields = diff(&desired.object, None, Some(&desired.manifest));
                Ok(plan_change(desired, ChangeKind::Create, fields))
            }
            Err(Error::Refused(refusal)) => Ok((
                None,
                problems::from_error(desired, live.as_ref(), &Error::Refused(refusal)),
            )),
            Err(other) => Err(object_error(desired, other)),
        }
    }

    /// Returns the fields that an apply would change, and a warning about those that people have added. Repeats the
    /// comparison if a controller wrote in between, because the apply does not cause those changes.
    async fn compare_by_dry_run(
        &self,
        desired: &DesiredObject,
        live: Option<Value>,
        conflicts: Conflicts,
    ) -> Result<(Vec<FieldChange>, Option<Problem>), Error> {
        let mut live = live;
        let mut attempts_left = MAX_COMPARISONS;
        loop {
            let planned = self.dry_run(desired, live.as_ref(), conflicts).await?;
            let fields = diff(&desired.object, live.as_ref(), Some(&planned));
            let additions = describe_additions(desired, &planned, &self.cluster.task.manager());
            attempts_left -= 1;
            if live.is_none() || fields.is_empty() || attempts_left == 0 {
                return Ok((fields, additions));
            }

            let now = self
                .cluster
                .get_object(&desired.path(), Accept::Object)
                .await?;
            let version = |object: &Option<Value>| {
                object
                    .as_ref()
                    .map(|o| o["metadata"]["resourceVersion"].clone())
            };
            if now.is_none() || version(&now) == version(&live) {
                return Ok((fields, additions));
            }
            live = now;
        }
    }

    async fn dry_run(
        &self,
        desired: &DesiredObject,
        live: Option<&Value>,
        conflicts: Conflicts,
    ) -> Result<Value, Error> {
        let owner = live
            .and_then(|l| l["metadata"]["ownerReferences"].get(0))
            .cloned();
        let replicas = replicas::decide(desired, live, &self.cluster.task.manager());
        let out = Outgoing {
            conflicts,
            ..self
                .writer
                .prepare_outgoing(desired, live, &replicas, owner.as_ref())
        };

        let manager = self.cluster.task.manager();
        let manual = ManualFields::find(
            live.unwrap_or(&Value::Null),
            &out.manifest,
            desired.earlier.as_ref(),
            &manager,
        );
        let mut planned = send_object(&self.cluster, desired, out, WriteMode::DryRun)
            .await?
            .body;

        manual.remove_dropped(&mut planned);
        if let Some(entries) = reduce_other_managers(&planned, &manager, self.owners.take_over) {
            planned["metadata"]["managedFields"] = entries.into();
        }
        if desired.is_secret() {
            for key in secrets::unowned_keys(&planned) {
                planned["data"]
                    .as_object_mut()
                    .and_then(|data| data.remove(&key));
            }
        }

        Ok(planned)
    }

    /// Adds the objects that the revision drops to the plan, and returns those that are deleted.
    async fn plan_prune(
        &self,
        rendered: &Rendered,
        earlier: &[Rendered],
        options: &Options,
        plan: &mut DryRunResult,
    ) -> Result<Vec<ObjectRef>, StepError> {
        let mut ours = self
            .cluster
            .read_live_objects(dropped_objects(rendered, earlier))
            .await?;
        ours.retain(|(_, live)| {
            matches!(
                find_owner(live.as_ref(), &self.cluster.task),
                Owner::ThisTask { .. }
            )
        });

        let rules = KeepRules::read(&self.cluster, rendered, earlier, options, &ours).await?;
        let mut deleted: Vec<_> = ours
            .iter()
            .filter(|(desired, live)| {
                options.prunes()
                    && live
                        .iter()
                        .all(|live| rules.find_reason(desired, live).is_none())
            })
            .map(|(desired, _)| desired.object.clone())
            .collect();

        for (object, text) in find_needed_objects(&self.cluster, rendered, &deleted).await? {
            deleted.retain(|other| *other != object);
            plan.problems
                .push(Problem::warning(PRUNE_HELD, text).on(&object));
        }

        plan.changes
            .extend(ours.into_iter().map(|(DesiredObject { object, .. }, _)| {
                let change = if deleted.contains(&object) {
                    ChangeKind::Delete
                } else {
                    ChangeKind::Keep
                };
                Change {
                    object,
                    change,
                    fields: vec![],
                }
            }));
        Ok(deleted)
    }
}
