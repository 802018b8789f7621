//! Reads the version of a cluster and the resources that it serves.

use std::time::Duration;

use serde_json::Value;
use task_model::api::{ApiResource, Capabilities};

use crate::{
    Engine, StepError,
    api::{Accept, Call, SendDeadline},
    view,
};

impl Engine {
    /// Returns the capabilities of the cluster. Temporary errors are retried for `retry_time`.
    ///
    /// # Errors
    /// If the API server does not answer, or is older than 1.27, which serves all groups in one document.
    pub async fn read_capabilities(&self, retry_time: Duration) -> Result<Capabilities, StepError> {
        let api = self
            .api
            .for_session(None, SendDeadline::unlimited(), retry_time);
        let read = async |path, accept| {
            api.send(&Call::get(path, &[], accept))
                .await
                .map(|response| response.body)
        };
        let (version, core, others) = futures::try_join!(
            read("/version", Accept::Object),
            read("/api", Accept::Discovery),
            read("/apis", Accept::Discovery)
        )?;

        let mut capabilities = Capabilities {
            version,
            ..Capabilities::default()
        };
        for group in [&core, &others]
            .into_iter()
            .flat_map(|list| view::list(list, "/items"))
        {
            for version in view::list(group, "/versions") {
                let api_version = match view::text(group, "/metadata/name") {
                    "" => view::text(version, "/version").to_owned(),
                    group => format!("{group}/{}", view::text(version, "/version")),
                };
                let resources = view::list(version, "/resources")
                    .iter()
                    .flat_map(describe_resource);
                capabilities
                    .resources
                    .insert(api_version, resources.collect());
            }
        }
        Ok(capabilities)
    }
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
