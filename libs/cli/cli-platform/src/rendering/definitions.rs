//! Compares the CustomResourceDefinitions in a chart's folders `crds` with the cluster. No task may contain them. Pure.

use std::path::Path;

use cli_base::failure::Failure;
use serde::Deserialize;
use task_model::api::Capabilities;

use super::RenderedFile;

/// Number of missing definitions that an error names.
const MAX_NAMED_DEFINITIONS: usize = 5;

/// The fields that identify a definition. The others can take megabytes.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Definition {
    kind: String,
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Metadata {
    /// `PLURAL.GROUP`.
    name: String,
}

/// Returns true for a file in the folder `crds` of a chart or a subchart, by its path within the chart.
pub(super) fn is_definition_file(name: &str) -> bool {
    let folders: Vec<_> = name.split('/').collect();
    let mut own = &folders[..];
    while let ["charts", _, rest @ ..] = own {
        own = rest;
    }
    own.first() == Some(&"crds")
}

/// Fails if the cluster does not serve one of the definitions. Like Helm, it does not compare their versions.
pub(super) fn require_definitions(
    chart: &Path,
    files: &[RenderedFile],
    cluster: &Capabilities,
) -> Result<(), Failure> {
    let mut missing = vec![];
    for file in files {
        match serde_saphyr::from_multiple::<Definition>(&file.content) {
            Ok(definitions) => {
                let lacking = definitions
                    .into_iter()
                    .filter(|definition| !is_served(definition, cluster));
                missing.extend(lacking.map(|definition| definition.metadata.name));
            }
            Err(_) => missing.push(format!("those in {}", file.name)),
        }
    }
    if missing.is_empty() {
        return Ok(());
    }

    if missing.len() > MAX_NAMED_DEFINITIONS {
        let rest = missing.split_off(MAX_NAMED_DEFINITIONS);
        missing.push(format!("and {} more", rest.len()));
    }
    Err(Failure::failed(format!(
        "nothing was sent, because the cluster lacks CustomResourceDefinitions from the folders `crds` of {chart}: {}. \
         Ask an operator to apply the output of `helm show crds {chart}`, or add --skip-crds if the chart works without them",
        missing.join(", "),
        chart = chart.display()
    )))
}

fn is_served(definition: &Definition, cluster: &Capabilities) -> bool {
    let (plural, group) = definition.metadata.name.split_once('.').unwrap_or_default();
    let mut versions = cluster.resources.iter();

    definition.kind.is_empty()
        || versions.any(|(api_version, resources)| {
            api_version
                .split_once('/')
                .is_some_and(|(own, _)| own == group)
                && resources.iter().any(|resource| resource.name == plural)
        })
}
