//! Creates the parent: one ConfigMap `marea-<id>` per task and namespace, created first and deleted last. The parent
//! owns every object except kept ones, so that the garbage collector deletes objects that are written after the task
//! was deleted.

use schema::kinds::{AllowedKind, Kind};
use serde_json::{Value, json};
use task_model::annotations;

use crate::{
    StepError,
    api::{Accept, ApiResponse, Call, Conflicts, Error, WriteMode, object_path},
    desired::DesiredObject,
    records::{ApplyRecords, DATA_KEY, INTENTS_KEY, Intents, JobRecord},
    task::{NAME_ANNOTATION, PARENT_LABEL, Task},
    task_api::TaskApi,
    view,
};

/// Returns the kind of parents.
pub(crate) fn kind() -> &'static AllowedKind {
    Kind::ConfigMap.definition()
}

/// Returns true if a ConfigMap of the task is its parent, which has the same name as the task's field manager.
pub(crate) fn is_parent(object: &Value, manager: &str) -> bool {
    view::text(object, "/metadata/name") == manager
}

/// Creates and updates the parents of a task.
pub(crate) struct Parents {
    pub cluster: TaskApi,
    pub is_first_revision: bool,
}

impl Parents {
    /// Creates or updates the parent, with the Jobs that are about to be created (`intents`) in its data. Returns the
    /// parent with its records. `maker` creates the namespace if it is missing.
    pub(crate) async fn prepare_parent(
        &self,
        namespace: &str,
        maker: Option<&crate::api::Api>,
        intents: &Intents,
    ) -> Result<Value, Error> {
        let first = self.apply_parent(namespace, intents).await;
        if let (Err(error), Some(maker)) = (&first, maker)
            && error
                .refusal()
                .is_some_and(crate::api::Refusal::lacks_namespace)
        {
            make_namespace(maker, namespace, &self.cluster.task).await?;
            return Ok(self.apply_parent(namespace, intents).await?.body);
        }

        Ok(first?.body)
    }

    async fn apply_parent(&self, namespace: &str, intents: &Intents) -> Result<ApiResponse, Error> {
        let name = self.cluster.task.manager();
        let mut manifest = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {
                "name": name, "namespace": namespace,
                "labels": {
                    annotations::TASK: self.cluster.task.key.id, annotations::TENANT: self.cluster.task.key.tenant,
                    PARENT_LABEL: "true",
                },
                "annotations": {NAME_ANNOTATION: self.cluster.task.name},
            },
        });
        if !intents.is_empty() {
            manifest["data"][INTENTS_KEY] = serde_json::to_string(intents)
                .expect("string keys only")
                .into();
        }

        let path = object_path(kind(), namespace, &name);
        self.cluster
            .api
            .send(&Call::apply(
                &path,
                &name,
                Conflicts::Force,
                WriteMode::Persist,
                &manifest,
            ))
            .await
    }

    /// Saves the records if they changed. A first revision needs records only for Jobs, because no earlier revision can
    /// overwrite its objects. Does nothing if the parent is gone, because then the task is being deleted.
    pub(crate) async fn save_records(
        &self,
        parent: &Value,
        records: &ApplyRecords,
    ) -> Result<(), Error> {
        let saved = ApplyRecords::read(parent);
        let is_needless =
            self.is_first_revision && !records.has_jobs() && saved == ApplyRecords::default();
        if is_needless || saved == *records {
            return Ok(());
        }

        let namespace = view::text(parent, "/metadata/namespace");
        let name = self.cluster.task.manager();
        let manifest = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": namespace, "uid": parent["metadata"]["uid"]},
            "data": {DATA_KEY: records.to_json()},
        });

        let path = object_path(kind(), namespace, &name);
        let manager = self.cluster.task.records_manager();
        let call = Call::apply(
            &path,
            &manager,
            Conflicts::Force,
            WriteMode::Persist,
            &manifest,
        );
        match self.cluster.api.send(&call.returning_metadata()).await {
            Err(Error::Refused(refusal)) if refusal.is_race() => Ok(()),
            other => other.map(drop),
        }
    }

    /// Returns the record of a Job from the parent.
    pub(crate) async fn read_job_record(
        &self,
        desired: &DesiredObject,
    ) -> Result<Option<JobRecord>, StepError> {
        let path = object_path(
            kind(),
            &desired.object.namespace,
            &self.cluster.task.manager(),
        );
        let parent = self.cluster.get_object(&path, Accept::Object).await?;
        Ok(parent.and_then(|p| {
            ApplyRecords::read(&p)
                .job(&desired.object.name, &desired.spec_hash())
                .cloned()
        }))
    }
}

/// Field manager of the namespaces that Marea creates because they are missing.
const NAMESPACE_MAKER: &str = "marea";

async fn make_namespace(
    maker: &crate::api::Api,
    namespace: &str,
    task: &Task,
) -> Result<(), Error> {
    let metadata = json!({"name": namespace, "labels": {annotations::TENANT: task.key.tenant}});
    let manifest = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
    match maker
        .send(&Call::create(
            "/api/v1/namespaces",
            NAMESPACE_MAKER,
            &manifest,
        ))
        .await
    {
        Err(Error::Refused(r)) if r.reason == "AlreadyExists" => Ok(()),
        other => other.map(drop),
    }
}

/// Returns true for a live Namespace that Marea has created only because the task's tenant lacked it, and that no task has.
pub(crate) fn is_made_namespace(live: &Value, task: &Task) -> bool {
    view::label(live, annotations::TASK).is_empty()
        && ["", task.key.tenant.as_str()].contains(&view::label(live, annotations::TENANT))
        && view::list(live, "/metadata/managedFields")
            .iter()
            .any(|entry| entry["manager"] == NAMESPACE_MAKER)
}

/// Builds the owner reference to a parent.
pub(crate) fn owner_reference(parent: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "name": parent["metadata"]["name"], "uid": parent["metadata"]["uid"],
    })
}
