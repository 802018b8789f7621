//! Downloads charts from Helm repositories and OCI registries, with the user's own `helm` and its logins.

use std::{
    fmt, fs, io,
    path::{Component, Path, PathBuf},
};

use cli_base::failure::Failure;
use serde::Serialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::{
    chart_files::{self, decompress},
    documents::{find_items, read_main_file},
    program::{
        create_private_folder, describe_file_error, prepare_without_cluster, run_program,
        run_to_end, write_temporary_file,
    },
    repository_address::Address,
};

/// A chart in a repository.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ChartReference {
    /// `https://…`, `oci://…` without the chart's name, or `@` and a name from `helm repo list`.
    pub repository: String,
    pub name: String,
    /// Version or range; `None` for the newest stable one.
    pub version: Option<String>,
}

/// A chart in a temporary folder.
#[derive(Debug)]
pub struct PulledChart {
    pub folder: TempDir,
    pub path: PathBuf,
    /// SHA-256 of the archive, in hexadecimal.
    pub digest: String,
    /// Name, exact version, digest and repository.
    pub description: String,
}

/// The list of charts that a repository had at one moment.
#[derive(Debug)]
pub struct ChartIndex {
    folder: TempDir,
    /// Name of the repository in the folder's configuration.
    name: String,
}

impl ChartReference {
    /// Reads `--chart` and `--repo`.
    pub fn parse(
        chart: &str,
        repository: Option<&str>,
        version: Option<&str>,
    ) -> Result<Self, String> {
        let (repository, name) = match (repository, chart.rsplit_once('/')) {
            (Some(repository), _) if repository.contains("://") => (repository.trim_end_matches('/').to_owned(), chart),
            (Some(_), _) => return Err("expected a repository that begins with https://, http:// or oci://".to_owned()),
            (None, Some((registry, name))) if registry.starts_with("oci://") => (registry.to_owned(), name),
            (None, Some((alias, name))) if !alias.contains(['/', ':']) && !alias.starts_with('.') => (format!("@{alias}"), name),
            (None, _) => return Err("expected --chart NAME --repo URL, or --chart oci://HOST/PATH; for a chart on this computer, use -f".to_owned()),
        };

        let is_name = name.split('/').all(|part| {
            part.starts_with(|c: char| c.is_ascii_alphanumeric())
                && !part.contains(['%', '?', '#', '\\'])
        });
        if !is_name {
            return Err(format!("`{name}` is not the name of a chart"));
        }
        Ok(Self {
            repository,
            name: name.to_owned(),
            version: version.map(str::to_owned),
        })
    }

    pub fn is_in_registry(&self) -> bool {
        self.repository.starts_with("oci://")
    }

    /// Returns true if it names one version, and no range.
    pub fn is_exact(&self) -> bool {
        self.version
            .as_ref()
            .is_some_and(|version| semver::Version::parse(version.trim_start_matches('v')).is_ok())
    }

    /// Downloads the newest matching version.
    pub async fn pull(&self) -> Result<PulledChart, Failure> {
        if self.is_in_registry() {
            self.pull_from(None).await
        } else {
            self.pull_from(Some(&ChartIndex::read(&self.repository).await?))
                .await
        }
    }

    /// Returns the name without a path, a tag or a digest.
    pub fn find_own_name(&self) -> &str {
        let last = self.name.rsplit('/').next().unwrap_or_default();
        last.split([':', '@']).next().unwrap_or_default()
    }

    /// Like [`Self::pull`], with the `index` of its repository. A registry has none.
    pub async fn pull_from(&self, index: Option<&ChartIndex>) -> Result<PulledChart, Failure> {
        let folder = create_private_folder()?;
        let download = async |options: &[&str]| {
            let mut helm = prepare_without_cluster("helm");
            helm.arg("pull")
                .args(options)
                .arg("--destination")
                .arg(folder.path());
            helm.args(
                self.version
                    .iter()
                    .map(|version| format!("--version={version}")),
            );
            let source = index.map_or(&self.repository, |index| index.configure(&mut helm));
            helm.args(["--", &format!("{source}/{}", self.name)]);
            run_program(&mut helm, &format!("get the {self}"))
                .await
                .map_err(|failure| hide_login(&self.repository, failure))
                // The index is a fresh one, whose name the user does not know.
                .map_err(|failure| {
                    failure.map_text(|text| {
                        text.replace(" in marea-0 index. (try 'helm repo update')", "")
                    })
                })
        };

        // Like Docker, accepts a registry on this computer without TLS.
        let is_local = ["oci://localhost:", "oci://127.0.0.1:"]
            .iter()
            .any(|start| self.repository.starts_with(start));
        match download(&[]).await {
            Err(failure)
                if is_local && failure.message().contains("HTTP response to HTTPS client") =>
            {
                download(&["--plain-http"]).await?
            }
            result => result?,
        };

        self.unpack(folder)
    }

    fn unpack(&self, folder: TempDir) -> Result<PulledChart, Failure> {
        let archive = fs::read_dir(folder.path())
            .map_err(describe_file_error)?
            .flatten()
            .next();
        let bytes = fs::read(archive.map(|entry| entry.path()).unwrap_or_default())
            .map_err(describe_file_error)?;
        let name = self.find_own_name();
        let path = folder.path().join(name);
        unpack_files(&bytes, &path)
            .map_err(|error| Failure::failed(format!("cannot unpack the {self}: {error}")))?;

        let version = match read_main_file(&path.join(chart_files::FILE_NAME))["version"].take() {
            Value::Null => {
                return Err(Failure::failed(format!(
                    "the {self} has no Chart.yaml with a version"
                )));
            }
            Value::String(version) => version,
            number => number.to_string(),
        };
        let digest = hex::encode(Sha256::digest(&bytes));
        let description = format!(
            "{name} {version} sha256:{digest} from {}",
            describe_repository(&self.repository)
        );
        Ok(PulledChart {
            folder,
            path,
            digest,
            description,
        })
    }
}

impl fmt::Display for ChartReference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = self
            .version
            .as_ref()
            .map(|version| format!(" {version}"))
            .unwrap_or_default();
        write!(
            formatter,
            "chart {}{version} from {}",
            self.name,
            describe_repository(&self.repository)
        )
    }
}

impl ChartIndex {
    /// Downloads the index, with the login that `helm repo add` has stored for this address.
    pub async fn read(repository: &str) -> Result<Self, Failure> {
        let config = list_repositories(&[repository]).await?;
        let Some(name) = config["repositories"][0]["name"].as_str() else {
            return Err(Failure::failed(format!(
                "Helm knows no repository `{}`; give its address with --repo",
                describe_repository(repository)
            )));
        };
        let index = Self {
            folder: create_private_folder()?,
            name: name.to_owned(),
        };
        write_temporary_file(
            &index.folder.path().join("repositories.yaml"),
            config.to_string().as_bytes(),
        )?;

        let mut helm = prepare_without_cluster("helm");
        index.configure(helm.args(["repo", "update"]));
        let purpose = format!(
            "read the chart repository {}",
            describe_repository(repository)
        );
        let output = run_to_end(&mut helm, &[], &purpose).await?;

        // Helm prints the cause with its progress, and Helm 3 even succeeds.
        if !index
            .folder
            .path()
            .join(format!("{name}-index.yaml"))
            .exists()
        {
            let summary = format!("helm cannot {purpose}");
            let printed =
                String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
            let cause = printed
                .lines()
                .find(|line| line.starts_with('\t'))
                .unwrap_or(&printed);
            let cause = cli_base::ui::escape_controls(cause.trim());
            return Err(hide_login(
                repository,
                Failure::failed(format!("{summary}: {cause}")).with_summary(summary),
            ));
        }
        Ok(index)
    }

    /// Lets Helm use this index, and returns the name of its repository.
    fn configure(&self, helm: &mut tokio::process::Command) -> &String {
        helm.arg("--repository-config")
            .arg(self.folder.path().join("repositories.yaml"));
        helm.arg("--repository-cache").arg(self.folder.path());
        &self.name
    }
}

/// Returns a configuration with these repositories, and with the user's logins for them.
pub async fn list_repositories(addresses: &[&str]) -> Result<Value, Failure> {
    let mut helm = prepare_without_cluster("helm");
    let file = run_program(helm.args(["env", "HELM_REPOSITORY_CONFIG"]), "get a chart").await?;
    let config = read_main_file(Path::new(file.trim()));
    let known = find_items(&config, "repositories");

    let mut entries = vec![];
    for address in addresses
        .iter()
        .map(|address| address.trim_end_matches('/'))
    {
        let alias = address.strip_prefix('@').or(address.strip_prefix("alias:"));
        let is_meant = |entry: &Value| {
            entry["url"].as_str().map(|url| url.trim_end_matches('/')) == Some(address)
                || (alias.is_some() && entry["name"].as_str() == alias)
        };
        if entries.iter().any(is_meant)
            || address.starts_with("file://")
            || address.starts_with("oci://")
        {
            continue;
        }

        match known.iter().find(|entry| is_meant(entry)) {
            Some(entry) => entries.push((*entry).clone()),
            None if address.contains("://") => {
                entries.push(json!({"name": format!("marea-{}", entries.len()), "url": address}))
            }
            None => {}
        }
    }
    Ok(json!({"apiVersion": "v1", "repositories": entries}))
}

fn describe_repository(repository: &str) -> String {
    repository
        .strip_prefix('@')
        .map_or_else(|| Address(repository.to_owned()).describe(), str::to_owned)
}

fn hide_login(repository: &str, failure: Failure) -> Failure {
    match Address(repository.to_owned()).find_login() {
        "" => failure,
        login => failure.map_text(|text| text.replace(login, "")),
    }
}

/// Writes the plain files of an archive, without its top folder. Leaves out those that only count for a chart's source:
/// they could name files of this computer, or hide files that Helm reads in an archive.
fn unpack_files(archive: &[u8], folder: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(decompress(archive));

    for entry in archive.entries()? {
        let mut entry = entry?;
        let inner: PathBuf = entry.path()?.components().skip(1).collect();
        if !inner
            .components()
            .all(|part| matches!(part, Component::Normal(_)))
        {
            return Err(io::Error::other("a path leads out of it"));
        }

        let is_for_source = inner == Path::new(".helmignore")
            || inner.to_string_lossy().starts_with(".argocd-source");
        if entry.header().entry_type().is_file() && !is_for_source {
            let path = folder.join(inner);
            fs::create_dir_all(path.parent().unwrap_or(folder))?;
            io::copy(&mut entry, &mut fs::File::create(path)?)?;
        }
    }

    Ok(())
}
