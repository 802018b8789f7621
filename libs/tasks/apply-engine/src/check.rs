//! Checks a revision: lists the task's objects by label and assesses their health.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::try_join_all;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{ObjectStatus, Rendered};

use crate::{
    StepError, WriteRules,
    api::Accept,
    desired::{DesiredObject, ObjectPair, desired_objects, kinds_by_namespace},
    edits::mark_edits,
    endpoints::mark_empty_services,
    fields,
    generated_values::mark_expiring_certificates,
    job_ttl::{JobEndFinder, JobEnds},
    observation::{Observation, Pods, observe},
    parent,
    pod_reader::PodReader,
    records::{ApplyRecords, TaskNamespace},
    schedules::mark_failed_schedules,
    succession::Succession,
    task_api::TaskApi,
    view,
};

/// Objects that a check listed.
struct TaskObjects {
    live: Vec<Value>,
    /// Highest resourceVersion.
    version: u64,
    jobs_version: u64,
}

/// Checks the health of revisions.
pub(crate) struct Checker {
    pub cluster: TaskApi,
    pub pods: PodReader,
    pub job_end_finder: JobEndFinder,
    pub succession: Arc<Succession>,
    pub rules: WriteRules,
    pub finds_edits: bool,
}

impl Checker {
    /// See [`Session::check`](crate::Session::check).
    pub(crate) async fn check(&self, rendered: &Rendered) -> Result<Observation, StepError> {
        self.check_objects(rendered, JobEnds::Save).await
    }

    /// Like [`Session::check`](crate::Session::check), but writes nothing, so that it may run next to a step of the task.
    pub(crate) async fn check_without_lease(
        &self,
        rendered: &Rendered,
    ) -> Result<Observation, StepError> {
        self.check_objects(rendered, JobEnds::Discard).await
    }

    async fn check_objects(
        &self,
        rendered: &Rendered,
        job_ends: JobEnds,
    ) -> Result<Observation, StepError> {
        let mut all = desired_objects(rendered);
        all.extend_from_slice(&self.succession.emptied_settings);
        let TaskObjects {
            mut live,
            version,
            jobs_version,
        } = self.list_all(&all).await?;
        let mut task_namespaces = self.take_parents(&mut live);
        self.job_end_finder
            .find_job_ends(&all, &live, &mut task_namespaces, job_ends)
            .await?;

        let mut pairs = pair_with_live(all, live);
        let mut emptied = self.succession.take_emptied(&mut pairs);
        // An apply leaves those alone that a prune will keep.
        let manager = self.cluster.task.manager();
        emptied.retain(|(_, live)| {
            live.iter()
                .any(|live| fields::applied_by(live, &manager)["f:data"].is_null())
        });
        self.succession
            .complete_objects(&mut pairs, &self.rules, &self.cluster.task);

        let pods = self.pods.read_pods(&pairs, &task_namespaces).await?;
        let mut observation = observe(
            &mut pairs,
            &emptied,
            &task_namespaces,
            &pods,
            &self.cluster.task,
        );
        observation.resource_version = observation.resource_version.max(version);
        observation.jobs_version = jobs_version;

        mark_empty_services(&self.cluster, &pairs, &mut observation).await?;
        mark_failed_schedules(&self.cluster, &pairs, &mut observation).await?;
        if self.finds_edits {
            mark_expiring_certificates(&pairs, &mut observation, self.cluster.now());
            mark_edits(&pairs, &mut observation.objects, &manager);
        }

        Ok(observation)
    }

    /// Returns the health of objects without looking at their pods; `None` if the task is deleted. Writes nothing, so
    /// that it may run next to a step of the task.
    pub(crate) async fn read_health(
        &self,
        all: Vec<DesiredObject>,
    ) -> Result<Option<Vec<ObjectStatus>>, StepError> {
        let TaskObjects { mut live, .. } = self.list_all(&all).await?;
        let task_namespaces = self.take_parents(&mut live);
        if task_namespaces.is_empty() {
            return Ok(None);
        }

        let mut pairs = pair_with_live(all, live);
        self.succession
            .complete_objects(&mut pairs, &self.rules, &self.cluster.task);
        Ok(Some(
            observe(
                &mut pairs,
                &[],
                &task_namespaces,
                &Pods::default(),
                &self.cluster.task,
            )
            .objects,
        ))
    }

    /// Lists every object with the task's label, in the revision's kinds and namespaces. Always includes ConfigMaps,
    /// because the parent is a ConfigMap.
    async fn list_all(&self, all: &[DesiredObject]) -> Result<TaskObjects, StepError> {
        let mut lists = vec![];
        for (namespace, mut kinds) in kinds_by_namespace(all) {
            if !namespace.is_empty() {
                kinds.insert(parent::kind());
            }
            lists.extend(kinds.into_iter().map(|kind| {
                let list = self.cluster.list(kind, namespace.clone(), Accept::Object);
                async move { list.await.map(|listed| (kind.id, listed)) }
            }));
        }

        let listed = try_join_all(lists).await?;
        let version = listed
            .iter()
            .map(|(_, l)| l.version)
            .max()
            .unwrap_or_default();
        // The oldest of all namespaces, so that no later event is missed.
        let jobs_version = listed
            .iter()
            .filter(|(kind, _)| *kind == Kind::Job)
            .map(|(_, l)| l.version)
            .min();
        let live = listed.into_iter().flat_map(|(_, l)| l.items).collect();

        Ok(TaskObjects {
            live,
            version,
            jobs_version: jobs_version.unwrap_or_default(),
        })
    }

    /// Takes the parents out of the listed objects.
    fn take_parents(&self, live: &mut Vec<Value>) -> BTreeMap<String, TaskNamespace> {
        let manager = self.cluster.task.manager();
        let parents = live.extract_if(.., |o| {
            view::kind(o) == Kind::ConfigMap && parent::is_parent(o, &manager)
        });
        parents
            .map(|parent| {
                let records = ApplyRecords::read(&parent);
                (
                    view::text(&parent, "/metadata/namespace").to_owned(),
                    TaskNamespace {
                        parent,
                        records,
                        intents: Default::default(),
                    },
                )
            })
            .collect()
    }
}

/// Puts each desired object next to the live object.
fn pair_with_live(all: Vec<DesiredObject>, live: Vec<Value>) -> Vec<ObjectPair> {
    let mut found: BTreeMap<_, _> = live
        .into_iter()
        .map(|o| (view::object_ref(&o), o))
        .collect();
    all.into_iter()
        .map(|desired| {
            let live = found.remove(&desired.object);
            (desired, live)
        })
        .collect()
}
