//! Downloads the dependencies of a chart, without `helm repo add`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use cli_base::{CommandResult, failure::Failure};

use crate::{
    chart_files,
    chart_repository::{ChartIndex, list_repositories},
    documents::{find_items, find_texts, read_main_file},
    program::{
        create_private_folder, describe_file_error, prepare_without_cluster, run_program,
        write_temporary_file,
    },
    sources::read_documents,
};

/// Files that list dependencies. Charts of Helm 2 have the last two.
pub const FILE_NAMES: [&str; 4] = [
    chart_files::FILE_NAME,
    "Chart.lock",
    "requirements.yaml",
    "requirements.lock",
];

/// Another chart that a chart needs.
pub struct Dependency {
    name: String,
    /// Empty if the chart has it in its folder `charts`.
    repository: String,
}

impl Dependency {
    /// Returns the path of a dependency on this computer, relative to the chart.
    pub fn find_path(&self) -> Option<&str> {
        self.repository.strip_prefix("file://")
    }

    fn is_among(&self, subcharts: &[PathBuf]) -> bool {
        subcharts
            .iter()
            .any(|subchart| self.is_provided_by(subchart))
    }

    /// Returns true for an archive or a folder in `charts` that has this dependency.
    fn is_provided_by(&self, subchart: &Path) -> bool {
        if subchart.is_dir() {
            return read_main_file(&subchart.join(chart_files::FILE_NAME))["name"] == *self.name;
        }

        let stem = subchart.file_stem().unwrap_or_default().to_string_lossy();
        let Some(version) = stem.strip_prefix(&format!("{}-", self.name)) else {
            return stem == self.name;
        };
        let major = version
            .trim_start_matches('v')
            .split('.')
            .next()
            .unwrap_or_default();
        major.parse::<u64>().is_ok()
    }
}

/// Returns the dependencies in all files of a chart that list any, so most of them twice.
///
/// # Errors
/// If one of these files is not valid YAML.
pub fn read_dependencies(folder: &Path) -> Result<Vec<Dependency>, Failure> {
    let mut found = vec![];
    for file in FILE_NAMES
        .iter()
        .map(|name| folder.join(name))
        .filter(|file| file.is_file())
    {
        for document in read_documents(&file)? {
            for entry in find_items(&document, "dependencies") {
                let name = find_texts(entry, "name").concat();
                let repositories = find_texts(entry, "repository").into_iter();
                found.extend(repositories.map(|address| Dependency {
                    name: name.clone(),
                    repository: address.to_owned(),
                }));
            }
        }
    }
    Ok(found)
}

/// Returns the archives and folders in the folder `charts` of a chart.
pub fn list_subcharts(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder.join("charts"))
        .into_iter()
        .flatten()
        .flatten();
    let mut subcharts: Vec<_> = entries
        .map(|entry| entry.path())
        .filter(|path| chart_files::is_chart(path))
        .collect();
    subcharts.sort();
    subcharts
}

/// Returns the dependencies that Helm gets for a chart: all if one is missing, or else none.
fn list_needed(folder: &Path) -> Result<Vec<Dependency>, Failure> {
    let own = list_subcharts(folder);
    let mut dependencies = read_dependencies(folder)?;
    dependencies.retain(|dependency| !dependency.repository.is_empty());

    if dependencies
        .iter()
        .all(|dependency| dependency.is_among(&own))
    {
        dependencies.clear();
    }
    Ok(dependencies)
}

/// Returns the repositories and registries that [`build_dependencies`] would ask, also for a name such as `@stable`.
pub async fn list_download_addresses(folder: &Path) -> Result<Vec<String>, Failure> {
    let dependencies = list_needed(folder)?;
    if dependencies.is_empty() {
        return Ok(vec![]);
    }

    let mut addresses = list_addresses(&dependencies);
    let config = list_repositories(&addresses).await?;
    addresses.retain(|address| address.starts_with("oci://"));
    addresses.extend(
        find_items(&config, "repositories")
            .iter()
            .filter_map(|entry| entry["url"].as_str()),
    );
    Ok(addresses.into_iter().map(str::to_owned).collect())
}

fn list_addresses(dependencies: &[Dependency]) -> Vec<&str> {
    dependencies
        .iter()
        .map(|dependency| dependency.repository.as_str())
        .collect()
}

/// Downloads the dependencies that a chart lacks, in the versions of its lock file. Its own subcharts stay as they are.
pub async fn build_dependencies(folder: &Path) -> CommandResult {
    let own = list_subcharts(folder);
    let dependencies = list_needed(folder)?;
    if dependencies.is_empty() {
        return Ok(());
    }

    // Helm deletes the archives that it has not downloaded.
    let archives = own
        .iter()
        .filter(|subchart| subchart.is_file())
        .map(|path| Ok((path, fs::read(path)?)));
    let archives = archives
        .collect::<std::io::Result<Vec<_>>>()
        .map_err(describe_file_error)?;

    let settings = create_private_folder()?;
    let config = settings.path().join("repositories.yaml");
    let repositories = list_repositories(&list_addresses(&dependencies)).await?;
    write_temporary_file(&config, repositories.to_string().as_bytes())?;
    let mut helm = prepare_without_cluster("helm");
    helm.args(["dependency", "build", "--repository-config"])
        .arg(&config);
    helm.arg("--repository-cache")
        .arg(settings.path())
        .arg("--")
        .arg(folder);
    let purpose = format!("get the dependencies of the chart in {}", folder.display());
    if let Err(failure) = run_program(&mut helm, &purpose).await {
        // For a repository that does not answer, Helm only says that its index is missing.
        let addresses = list_addresses(&dependencies);
        for address in addresses
            .iter()
            .filter(|address| address.starts_with("http"))
        {
            ChartIndex::read(address).await?;
        }
        return Err(failure);
    }

    for added in list_subcharts(folder)
        .iter()
        .filter(|subchart| !own.contains(subchart))
    {
        if dependencies
            .iter()
            .any(|dependency| dependency.is_provided_by(added) && dependency.is_among(&own))
        {
            fs::remove_file(added).map_err(describe_file_error)?;
        }
    }
    archives
        .iter()
        .try_for_each(|(path, content)| write_temporary_file(path, content))
}
