//! Decides about the CustomResourceDefinitions in a chart's folders `crds`. Pure.

use std::{collections::BTreeSet, path::Path};

use cli_base::failure::Failure;
use schema::other_kinds::{DEFINITION, is_definition};
use serde_json::Value;
use task_model::{
    Problem,
    api::{ApiResource, Capabilities},
};

use super::RenderedFile;
use crate::documents::{parse_documents, parse_text, write_documents};

/// Number of definitions that a message names.
const MAX_NAMED_DEFINITIONS: usize = 5;

/// Treatment of the folders `crds`.
#[derive(Debug)]
pub(super) enum DefinitionRule {
    /// The tenant may not apply them, so the cluster has to have them.
    Require,
    /// The task gets them all.
    Apply,
    /// The task gets those that it has already, and those that the cluster lacks. Like Helm, it leaves the others alone.
    ApplyOwn(BTreeSet<String>),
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

/// Returns the resources that the definitions among these objects add, each with its `apiVersion`.
pub fn list_resources(objects: &[Value]) -> Vec<(String, ApiResource)> {
    let mut resources = vec![];

    for spec in objects
        .iter()
        .filter(|object| is_definition(object))
        .map(|definition| &definition["spec"])
    {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let resource = ApiResource {
            name: text(&spec["names"]["plural"]),
            kind: text(&spec["names"]["kind"]),
            namespaced: spec["scope"] != "Cluster",
        };
        for version in spec["versions"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|version| version["served"] == true)
        {
            resources.push((
                format!("{}/{}", text(&spec["group"]), text(&version["name"])),
                resource.clone(),
            ));
        }
    }

    resources
}

/// Makes up a resource for each kind that Helm has refused in this message, because the cluster lacks it.
pub(super) fn list_missing_resources(message: &str) -> Vec<(String, ApiResource)> {
    message
        .split("no matches for kind \"")
        .skip(1)
        .filter_map(|rest| {
            let (kind, rest) = rest.split_once("\" in version \"")?;
            let resource = ApiResource {
                name: format!("{}s", kind.to_lowercase()),
                kind: kind.to_owned(),
                namespaced: true,
            };
            Some((rest.split_once('"')?.0.to_owned(), resource))
        })
        .collect()
}

/// Returns the files of the folders `crds` that the task gets, and adds a warning about the others.
///
/// # Errors
/// If the tenant may not apply a definition that the cluster lacks. Like Helm, it does not compare their versions.
pub(super) fn select_definitions(
    chart: &Path,
    mut files: Vec<RenderedFile>,
    rule: &DefinitionRule,
    cluster: Option<&Capabilities>,
    warnings: &mut Vec<Problem>,
) -> Result<Vec<RenderedFile>, Failure> {
    let Some(first) = files.first().map(|file| file.path.display().to_string()) else {
        return Ok(files);
    };
    let mut warn = |text| {
        warnings.push(Problem {
            file: first.clone(),
            ..Problem::warning("crds_left_out", text)
        })
    };

    match (rule, cluster) {
        (DefinitionRule::Require, None) => {
            warn("only a tenant with `--cluster-wide` may apply CustomResourceDefinitions, so `apply` refuses the chart for \
                  others until an operator has installed them".to_owned());
            Ok(vec![])
        }
        (DefinitionRule::Require, Some(cluster)) => {
            require_definitions(chart, &files, cluster).map(|()| vec![])
        }
        (DefinitionRule::ApplyOwn(own), Some(cluster)) => {
            let foreign = remove_definitions(&mut files, |name| {
                !own.contains(name) && is_served(name, cluster)
            });
            if !foreign.is_empty() {
                warn(format!(
                    "the cluster has these definitions already, so they stay as they are: {}; to update them with \
                              this task, add --take-over",
                    join_names(foreign)
                ));
            }
            Ok(files)
        }
        (DefinitionRule::Apply | DefinitionRule::ApplyOwn(_), _) => Ok(files),
    }
}

/// Removes the definitions with matching names, and returns these.
fn remove_definitions(
    files: &mut Vec<RenderedFile>,
    matches: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut names = vec![];

    for file in files.iter_mut() {
        let (removed, others): (Vec<_>, Vec<_>) = parse_documents(&file.content)
            .into_iter()
            .partition(|object| object["kind"] == DEFINITION && matches(read_name(object)));
        if !removed.is_empty() {
            names.extend(removed.iter().map(|object| read_name(object).to_owned()));
            file.content = write_documents(&others);
        }
    }

    files.retain(|file| !file.content.is_empty());
    names
}

fn require_definitions(
    chart: &Path,
    files: &[RenderedFile],
    cluster: &Capabilities,
) -> Result<(), Failure> {
    let mut missing = vec![];
    for file in files {
        let parsed = parse_text(&file.content);
        let names = parsed.objects.iter().map(read_name);
        missing.extend(
            names
                .filter(|name| !is_served(name, cluster))
                .map(str::to_owned),
        );
        if !parsed.is_complete {
            missing.push(format!("those in {}", file.name));
        }
    }

    if missing.is_empty() {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "nothing was sent, because the cluster lacks CustomResourceDefinitions from the folders `crds` of {chart}: {}. \
         Ask an operator to apply the output of `helm show crds {chart}`, or to give the tenant `--cluster-wide`, or add \
         --skip-crds if the chart works without them",
        join_names(missing),
        chart = chart.display()
    )))
}

fn read_name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

fn join_names(mut names: Vec<String>) -> String {
    if names.len() > MAX_NAMED_DEFINITIONS {
        let rest = names.split_off(MAX_NAMED_DEFINITIONS);
        names.push(format!("and {} more", rest.len()));
    }
    names.join(", ")
}

/// `name` is `PLURAL.GROUP`.
fn is_served(name: &str, cluster: &Capabilities) -> bool {
    let (plural, group) = name.split_once('.').unwrap_or_default();
    cluster.resources.iter().any(|(api_version, resources)| {
        api_version
            .split_once('/')
            .is_some_and(|(own, _)| own == group)
            && resources.iter().any(|resource| resource.name == plural)
    })
}
