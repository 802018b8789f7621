//! Finds the files, bases and charts that a kustomization names.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::documents::{find_items, find_texts, read_main_file};

/// Names of the file that makes a folder an overlay.
pub const FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Fields with paths, in a kustomization, in its parts, or in the configuration of a built-in plugin.
const PATH_FIELDS: [&str; 16] = [
    "resources",
    "bases",
    "components",
    "crds",
    "configurations",
    "patchesStrategicMerge",
    "patches",
    "path",
    "paths",
    "envs",
    "env",
    "targetFilePath",
    "values",
    "valuesFile",
    "additionalValuesFiles",
    "configHome",
];
/// Fields whose items have such fields.
const PART_FIELDS: [&str; 9] = [
    "patches",
    "patchesJson6902",
    "replacements",
    "openapi",
    "configMapGenerator",
    "secretGenerator",
    "helmGlobals",
    "helmCharts",
    "helmChartInflationGenerator",
];
/// Fields with the configurations of plugins, or with their paths.
const PLUGIN_FIELDS: [&str; 3] = ["generators", "transformers", "validators"];
/// Beginnings of the addresses that kustomize downloads, besides the short forms for GitHub and SSH.
const SCHEMES: [&str; 4] = ["https://", "http://", "ssh://", "file://"];

/// Entries of a kustomization, relative to its folder. Each may also be an address, or inline YAML.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct References {
    /// Files and bases.
    pub paths: Vec<String>,
    /// Configurations of plugins, which can have further references.
    pub plugins: Vec<String>,
    /// Folders in which kustomize looks for charts before it downloads them.
    pub charts: Vec<String>,
    /// Addresses from which it downloads them.
    pub chart_repositories: Vec<String>,
}

impl References {
    /// Adds those of a kustomization, or of the configuration of a plugin.
    pub fn add_document(&mut self, document: &Value) {
        let mut parts = vec![document];
        parts.extend(PART_FIELDS.iter().flat_map(|key| find_items(document, key)));
        for part in &parts {
            self.paths.extend(
                PATH_FIELDS
                    .iter()
                    .flat_map(|key| find_texts(part, key))
                    .map(str::to_owned),
            );
            // A key may come before the path.
            let files = find_texts(part, "files").into_iter();
            self.paths.extend(files.map(|file| {
                file.split_once('=')
                    .map_or(file, |(_, path)| path)
                    .to_owned()
            }));
        }
        self.plugins.extend(
            PLUGIN_FIELDS
                .iter()
                .flat_map(|key| find_texts(document, key))
                .map(str::to_owned),
        );

        let mut homes: Vec<_> = parts
            .iter()
            .flat_map(|part| find_texts(part, "chartHome"))
            .collect();
        homes.retain(|home| !home.is_empty());
        if homes.is_empty() {
            homes.push("charts");
        }
        let mut charts = [
            find_items(document, "helmCharts"),
            find_items(document, "helmChartInflationGenerator"),
        ]
        .concat();
        if find_texts(document, "kind").contains(&"HelmChartInflationGenerator") {
            charts.push(document);
        }
        for chart in charts {
            let repositories =
                [find_texts(chart, "repo"), find_texts(chart, "chartRepoUrl")].concat();
            self.chart_repositories.extend(
                repositories
                    .into_iter()
                    .filter(|address| !address.is_empty())
                    .map(str::to_owned),
            );

            for name in [find_texts(chart, "name"), find_texts(chart, "chartName")].concat() {
                let versions = [
                    find_texts(chart, "version"),
                    find_texts(chart, "chartVersion"),
                ]
                .concat();
                let mut folders = vec![name.to_owned()];
                folders.extend(
                    versions
                        .iter()
                        .map(|version| format!("{name}-{version}/{name}")),
                );
                self.charts.extend(
                    homes.iter().flat_map(|home| {
                        folders.iter().map(move |folder| format!("{home}/{folder}"))
                    }),
                );
            }
        }
    }
}

/// Returns the address from which kustomize may download an entry, as Git would write it; `None` for a path.
pub fn find_address(entry: &str) -> Option<String> {
    let entry = strip_start(entry, "git::").unwrap_or(entry);
    let entry = entry.split('?').next()?.replace(".git/", "/");
    if SCHEMES
        .iter()
        .any(|scheme| strip_start(&entry, scheme).is_some())
    {
        return Some(entry);
    }

    let (user, place) = match entry.split_once('@') {
        Some((user, place)) if user.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') => {
            (user, place)
        }
        _ => ("", entry.as_str()),
    };
    let (host, path) = place.split_once([':', '/'])?;
    let is_github = host.eq_ignore_ascii_case("github.com");

    if user.is_empty() {
        is_github.then(|| format!("https://{host}/{path}"))
    } else {
        (is_github || place[host.len()..].starts_with(':')).then(|| format!("{user}@{host}:{path}"))
    }
}

/// Returns the `resources` of an overlay; `None` if it has any other instruction.
pub fn list_plain_resources(folder: &Path) -> Option<Vec<String>> {
    let content = read_main_file(&find_main_file(folder)?);
    let mut fields = content.as_object()?.keys();
    let resources = find_texts(&content, "resources").into_iter();

    fields
        .all(|field| ["apiVersion", "kind", "metadata", "resources"].contains(&field.as_str()))
        .then(|| resources.map(str::to_owned).collect())
}

/// Like `strip_prefix`, but ignores the case.
fn strip_start<'a>(text: &'a str, start: &str) -> Option<&'a str> {
    let (own, rest) = text.split_at_checked(start.len())?;
    own.eq_ignore_ascii_case(start).then_some(rest)
}

pub(super) fn find_main_file(folder: &Path) -> Option<PathBuf> {
    FILE_NAMES
        .iter()
        .map(|name| folder.join(name))
        .find(|path| path.is_file())
}

/// Adds the files and folders on this computer that an overlay builds on.
pub(super) fn add_local_inputs(folder: &Path, found: &mut Vec<PathBuf>) {
    let Some(main_file) = find_main_file(folder) else {
        return;
    };
    let mut references = References::default();
    references.add_document(&read_main_file(&main_file));

    let entries = [references.paths, references.plugins, references.charts].concat();
    for path in entries
        .iter()
        .filter_map(|entry| folder.join(entry).canonicalize().ok())
    {
        if !found.contains(&path) {
            found.push(path.clone());
            add_local_inputs(&path, found);
        }
    }
}
