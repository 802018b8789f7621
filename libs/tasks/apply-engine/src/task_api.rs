//! The requests that every part of the engine sends for a task.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::try_join_all;
use jiff::Timestamp;
use schema::kinds::{AllowedKind, Kind};
use serde_json::Value;

use crate::{
    api::{Accept, Api, Call, Error, WriteMode, collection_path, object_path},
    desired::{DesiredObject, ObjectPair},
    step_error::{StepError, object_error},
    task::Task,
    view,
};

/// Source of the current time.
pub(crate) type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// The cluster as one task sees it, with one identity and one deadline. Cheap to clone.
#[derive(Clone)]
pub(crate) struct TaskApi {
    pub api: Api,
    pub task: Arc<Task>,
    pub clock: Clock,
}

/// Items of a list, with the `apiVersion` and `kind` that lists leave out.
pub(crate) struct ObjectList {
    pub version: u64,
    pub items: Vec<Value>,
}

impl TaskApi {
    pub(crate) fn now(&self) -> Timestamp {
        (self.clock)()
    }

    pub(crate) async fn get_object(
        &self,
        path: &str,
        accept: Accept,
    ) -> Result<Option<Value>, Error> {
        match self.api.send(&Call::get(path, &[], accept)).await {
            Ok(response) => Ok(Some(response.body)),
            Err(e) if e.is_not_found() => Ok(None),
            Err(e) => Err(e),
        }
    }

    pub(crate) async fn read_live_object(
        &self,
        desired: &DesiredObject,
    ) -> Result<Option<Value>, Error> {
        let accept = if desired.needs_full_object() {
            Accept::Object
        } else {
            Accept::Metadata
        };
        self.get_object(&desired.path(), accept).await
    }

    /// Reads the live objects concurrently: only metadata, except where the decision needs the full object.
    pub(crate) async fn read_live_objects(
        &self,
        all: Vec<DesiredObject>,
    ) -> Result<Vec<ObjectPair>, StepError> {
        let reads = all.into_iter().map(async |desired| {
            let live = self
                .read_live_object(&desired)
                .await
                .map_err(|e| object_error(&desired, e))?;
            Ok::<_, StepError>((desired, live))
        });
        try_join_all(reads).await
    }

    /// Lists the task's objects of a kind in a namespace. Empty if the cluster no longer serves an extra kind.
    pub(crate) async fn list(
        &self,
        kind: &AllowedKind,
        namespace: String,
        accept: Accept,
    ) -> Result<ObjectList, StepError> {
        self.request_list(kind, &namespace, &self.task.selector(), accept)
            .await
    }

    /// Lists the objects that match a label selector, whichever task they belong to.
    pub(crate) async fn list_selected(
        &self,
        kind: &AllowedKind,
        namespace: &str,
        selector: &str,
    ) -> Result<ObjectList, StepError> {
        self.request_list(kind, namespace, selector, Accept::Object)
            .await
    }

    async fn request_list(
        &self,
        kind: &AllowedKind,
        namespace: &str,
        selector: &str,
        accept: Accept,
    ) -> Result<ObjectList, StepError> {
        let path = collection_path(kind, namespace);
        let response = self
            .api
            .send(&Call::get(&path, &[("labelSelector", selector)], accept))
            .await;
        let mut body = match response {
            Err(error) if kind.is_extra && error.is_not_found() => {
                return Ok(ObjectList {
                    version: 0,
                    items: vec![],
                });
            }
            other => other?.body,
        };

        let mut items = body["items"]
            .as_array_mut()
            .map(std::mem::take)
            .unwrap_or_default();
        for item in &mut items {
            item["apiVersion"] = kind.api_version().into();
            item["kind"] = kind.kind.into();
        }

        Ok(ObjectList {
            version: view::resource_version(&body),
            items,
        })
    }

    /// Changes a listed object, unless it is gone. The manager is the task's with this suffix.
    pub(crate) async fn patch_live(
        &self,
        live: &Value,
        suffix: &str,
        patch: &Value,
    ) -> Result<(), StepError> {
        let object = view::object_ref(live);
        let path = object_path(
            view::kind(live).definition(),
            &object.namespace,
            &object.name,
        );
        let manager = format!("{}-{suffix}", self.task.manager());

        match self
            .api
            .send(
                &Call::merge_patch(&path, &manager, WriteMode::Persist, patch).returning_metadata(),
            )
            .await
        {
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => Ok(()),
        }
    }

    pub(crate) async fn delete_live(
        &self,
        kind: &'static AllowedKind,
        object: &Value,
    ) -> Result<(), StepError> {
        let text = |pointer| view::text(object, pointer);
        let path = object_path(kind, text("/metadata/namespace"), text("/metadata/name"));
        let call = Call::delete(&path, text("/metadata/uid"), propagation_policy(kind));
        match self.api.send(&call).await {
            Err(e) if e.is_not_found() || e.refusal().is_some_and(crate::api::Refusal::is_race) => {
                Ok(())
            }
            other => other
                .map(drop)
                .map_err(|error| object_error(&DesiredObject::from_live(kind, object), error)),
        }
    }

    /// Lists the task's pods in these namespaces.
    pub(crate) async fn list_pods(
        &self,
        namespaces: BTreeSet<String>,
    ) -> Result<Vec<Value>, StepError> {
        Ok(self.list_pods_with_version(namespaces).await?.items)
    }

    pub(crate) async fn list_pods_with_version(
        &self,
        namespaces: BTreeSet<String>,
    ) -> Result<ObjectList, StepError> {
        let pod = Kind::Pod.definition();
        let lists = namespaces
            .into_iter()
            .map(|namespace| self.list(pod, namespace, Accept::Object));
        let lists = try_join_all(lists).await?;
        let version = lists
            .iter()
            .map(|list| list.version)
            .max()
            .unwrap_or_default();
        Ok(ObjectList {
            version,
            items: lists.into_iter().flat_map(|list| list.items).collect(),
        })
    }

    /// Lists the events that match a field selector. Empty without the right to read events, which only add reasons.
    pub(crate) async fn list_events(
        &self,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<Value>, Error> {
        let path = format!("/api/v1/namespaces/{namespace}/events");
        match self
            .api
            .send(&Call::get(
                &path,
                &[("fieldSelector", selector)],
                Accept::Object,
            ))
            .await
        {
            Ok(mut response) => Ok(response.body["items"]
                .as_array_mut()
                .map(std::mem::take)
                .unwrap_or_default()),
            Err(error) if error.refusal().is_some() => Ok(vec![]),
            Err(error) => Err(error),
        }
    }
}

/// Returns the propagation policy. A workload stays visible until its pods are gone.
pub(crate) fn propagation_policy(kind: &AllowedKind) -> &'static str {
    if kind.may_have_pods() {
        "Foreground"
    } else {
        "Background"
    }
}
