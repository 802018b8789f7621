//! Reads the version of a cluster and the resources that it serves.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use task_model::ExtraKind;
use task_model::api::{ApiResource, Capabilities};

use crate::api::{Api, Error};
use crate::{
    Engine, StepError,
    api::{Accept, Call, SendDeadline},
    view,
};

impl Engine {
    /// Returns the kinds that the cluster stores. Temporary errors are retried for `retry_time`.
    ///
    /// # Errors
    /// If the API server does not answer.
    pub async fn list_served_kinds(
        &self,
        retry_time: Duration,
    ) -> Result<Vec<ExtraKind>, StepError> {
        Ok(list_served_kinds(
            &self
                .api
                .for_session(None, SendDeadline::unlimited(), retry_time),
        )
        .await?)
    }

    /// Returns the capabilities of the cluster. Temporary errors are retried for `retry_time`.
    ///
    /// # Errors
    /// If the API server does not answer, or is older than 1.27, which serves all groups in one document.
    pub async fn read_capabilities(&self, retry_time: Duration) -> Result<Capabilities, StepError> {
        let api = self
            .api
            .for_session(None, SendDeadline::unlimited(), retry_time);
        let call = Call::get("/version", &[], Accept::Object);
        let (version, groups) = futures::try_join!(api.send(&call), read_groups(&api))?;

        let mut capabilities = Capabilities {
            version: version.body,
            ..Capabilities::default()
        };
        for (api_version, resources) in groups {
            capabilities.resources.insert(
                api_version,
                resources.iter().flat_map(describe_resource).collect(),
            );
        }
        Ok(capabilities)
    }
}

/// Returns each `apiVersion` with its resources. The preferred version of a group comes first.
async fn read_groups(api: &Api) -> Result<Vec<(String, Vec<Value>)>, Error> {
    let read = async |path| api.send(&Call::get(path, &[], Accept::Discovery)).await;
    let (core, others) = futures::try_join!(read("/api"), read("/apis"))?;

    let mut found = vec![];
    for group in [&core.body, &others.body]
        .into_iter()
        .flat_map(|list| view::list(list, "/items"))
    {
        for version in view::list(group, "/versions") {
            let api_version = match view::text(group, "/metadata/name") {
                "" => view::text(version, "/version").to_owned(),
                group => format!("{group}/{}", view::text(version, "/version")),
            };
            found.push((api_version, view::list(version, "/resources").to_vec()));
        }
    }

    Ok(found)
}

/// Returns the kinds whose objects can be listed, and so are stored.
pub(crate) async fn list_served_kinds(api: &Api) -> Result<Vec<ExtraKind>, Error> {
    let mut kinds = BTreeMap::new();

    for (api_version, resources) in read_groups(api).await? {
        let (group, _) = schema::kinds::split_api_version(&api_version);
        for resource in resources {
            let has_verb = |verb| {
                view::list(&resource, "/verbs")
                    .iter()
                    .any(|own| own == verb)
            };
            let name = format!("{}.{group}", view::text(&resource, "/resource"));
            if has_verb("list")
                && has_verb("watch")
                && let Ok(parsed) = name.trim_end_matches('.').parse()
            {
                let kind = kinds.entry(name).or_insert_with(|| ExtraKind {
                    name: parsed,
                    kind: view::text(&resource, "/responseKind/kind").to_owned(),
                    api_versions: vec![],
                    cluster_scoped: resource["scope"] != "Namespaced",
                });
                kind.api_versions.push(api_version.clone());
            }
        }
    }

    Ok(kinds.into_values().collect())
}

/// Returns a resource, followed by its subresources.
fn describe_resource(resource: &Value) -> Vec<ApiResource> {
    let plural = view::text(resource, "/resource");
    let describe = |name, entry| ApiResource {
        name,
        kind: view::text(entry, "/responseKind/kind").to_owned(),
        namespaced: resource["scope"] == "Namespaced",
    };

    let mut described = vec![describe(plural.to_owned(), resource)];
    for entry in view::list(resource, "/subresources") {
        described.push(describe(
            format!("{plural}/{}", view::text(entry, "/subresource")),
            entry,
        ));
    }
    described.retain(|resource| !resource.kind.is_empty());
    described
}
