//! Reads manifests, and renders those of charts and overlays with the user's own `helm` and `kubectl`.

mod chart;
mod overlay;

use std::path::{Path, PathBuf};

use cli_base::failure::Failure;
use cli_runs::find::find_task_by_name;
use client::{Client, RevisionOptions, Upload};
use serde_json::Value;
use task_model::{SourceFile, State, Tenant, limits::MAX_FILES};

use self::chart::Release;
pub use self::chart::{build_dependencies, list_local_dependencies, list_outside_values, varies};
use crate::{
    options::ChartOptions,
    sources::{DefaultName, Sources},
};

/// Name of the file with the objects of all source files beyond the limit.
const SURPLUS_FILE: &str = "further-files.yaml";

/// Objects that a program has rendered from one source file.
struct RenderedFile {
    /// Path within the chart or the repository.
    name: String,
    /// Path on this computer.
    path: PathBuf,
    content: String,
}

/// Files, folders, charts and overlays that a user has named.
pub struct ManifestInput<'a> {
    arguments: Vec<PathBuf>,
    recursive: bool,
    chart_options: &'a ChartOptions,
}

impl<'a> ManifestInput<'a> {
    /// Takes `Chart.yaml` and `kustomization.yaml` for their folders.
    pub fn new(arguments: &[PathBuf], recursive: bool, chart_options: &'a ChartOptions) -> Result<Self, Failure> {
        let widen = |path: &PathBuf| {
            let is_main_file = overlay::FILE_NAMES.iter().chain([&chart::FILE_NAME]).any(|name| path.ends_with(name));
            match path.parent().filter(|_| is_main_file && path.is_file()) {
                Some(folder) if folder.as_os_str().is_empty() => PathBuf::from("."),
                folder => folder.unwrap_or(path).to_owned(),
            }
        };
        let input = Self { arguments: arguments.iter().map(widen).collect(), recursive, chart_options };
        let ChartOptions { values, set, namespace } = chart_options;
        let has_options = !values.is_empty() || !set.is_empty() || namespace.is_some();
        match input.arguments.iter().filter(|path| chart::is_chart(path)).count() {
            // A missing path gets an error of its own.
            0 if has_options && input.arguments.iter().all(|path| path.exists() || path == Path::new("-")) => {
                Err(Failure::usage(
                    "--values, --set and --namespace need a chart: a folder with Chart.yaml, or a .tgz file",
                ))
            }
            2.. => Err(Failure::usage("expected one chart; apply each as a task of its own")),
            _ => Ok(input),
        }
    }

    /// Returns the name of the only folder or file. An archive has none, because its name changes with each version.
    pub fn find_default_name(&self) -> Option<DefaultName> {
        DefaultName::from_arguments(&self.arguments).filter(|_| self.find_chart().is_none_or(|chart| chart.is_dir()))
    }

    /// Returns the files and folders on which the manifests depend.
    pub fn list_paths(&self) -> Vec<PathBuf> {
        let mut paths = self.arguments.clone();
        self.arguments.iter().for_each(|path| overlay::add_bases(path, &mut paths));
        paths.extend(self.chart_options.values.iter().cloned());
        paths
    }

    /// Reads the manifests without a server. A chart is rendered as an installation.
    pub async fn read_for_check(&self) -> Result<Sources, Failure> {
        let name = self.find_chart().and_then(|chart| DefaultName::from_arguments(&[chart.to_owned()]));
        let name = name.as_ref().map_or("release", |default| default.name.as_str());
        self.read(&Release { name, namespace: Tenant::local().default_namespace(), is_upgrade: false }).await
    }

    /// Reads the manifests for the next revision of a task. Asks the server only if there is a chart.
    pub async fn read_for_task(
        &self,
        client: &Client,
        name: Option<&str>,
        options: &RevisionOptions,
    ) -> Result<Sources, Failure> {
        if !self.has_chart() {
            return self.read_for_check().await;
        }
        let name = name.ok_or_else(|| Failure::usage("a chart needs the name of its release: --name NAME"))?;
        let (task, session) = tokio::join!(find_task_by_name(client, name), client.get_session());
        let task = task?.filter(|task| task.state != State::RolledBack);
        let namespace = session?.namespace;
        let is_upgrade = task.as_ref().is_some_and(|task| task.live_revision.is_some());
        let release = Release { name, namespace: &namespace, is_upgrade };
        let sources = self.read(&release).await?;
        let takes_over = options.take_over || task.iter().flat_map(|task| &task.revisions).any(|known| known.take_over);
        if is_upgrade || !takes_over {
            return Ok(sources);
        }
        // Only the cluster shows whether the task takes over a workload, which makes the revision an upgrade.
        let upload = Upload { files: sources.files.clone(), options: options.clone(), ..Upload::default() };
        let plan = client.plan_changes(task.map(|task| task.id.to_string()).as_deref(), &upload).await?;
        match plan.summary.is_some_and(|summary| summary.upgrade) {
            true => self.read(&Release { is_upgrade: true, ..release }).await,
            false => Ok(sources),
        }
    }

    /// Returns true if one of the arguments is a chart.
    pub fn has_chart(&self) -> bool {
        self.find_chart().is_some()
    }

    fn find_chart(&self) -> Option<&Path> {
        self.arguments.iter().map(PathBuf::as_path).find(|path| chart::is_chart(path))
    }

    async fn read(&self, release: &Release<'_>) -> Result<Sources, Failure> {
        let mut sources = Sources::default();
        for argument in &self.arguments {
            let mut files = if chart::is_chart(argument) {
                chart::render_chart(argument, release, self.chart_options, &mut sources.warnings).await?
            } else if let Some(main_file) = overlay::find_main_file(argument) {
                overlay::render_overlay(argument, &main_file).await?
            } else {
                sources.read_path(argument, self.recursive)?;
                continue;
            };
            if files.iter().all(|file| is_blank(&file.content)) {
                return Err(Failure::failed(format!("{} renders no object, so nothing was sent", argument.display()))
                    .hint("to remove all objects of a task, use `{marea} delete`"));
            }
            let room = MAX_FILES.saturating_sub(sources.files.len()).max(1);
            if files.len() > room {
                let content = files.drain(room - 1..).map(|file| file.content).collect();
                files.push(RenderedFile { name: SURPLUS_FILE.to_owned(), path: argument.clone(), content });
            }
            for RenderedFile { name, path, content } in files {
                sources.add_rendered(&name, &path, &content);
            }
        }
        Ok(sources)
    }
}

/// Adds a document to the file that it comes from.
fn add_document(files: &mut Vec<RenderedFile>, name: &str, path: PathBuf, document: &str) {
    let content = format!("---\n{document}{}", if document.ends_with('\n') { "" } else { "\n" });
    match files.iter_mut().find(|file| file.path == path) {
        Some(file) => file.content.push_str(&content),
        None => files.push(RenderedFile { name: name.to_owned(), path, content }),
    }
}

/// Returns true for YAML with nothing but comments and separators.
fn is_blank(text: &str) -> bool {
    text.lines().map(str::trim).all(|line| line.is_empty() || line == "---" || line.starts_with('#'))
}

/// Returns the valid documents of a text.
fn parse_documents(text: &str) -> Vec<Value> {
    manifests::parse_objects(&SourceFile { name: "rendered.yaml".to_owned(), content: text.to_owned() }).objects
}

/// Returns the first document of a file, such as `Chart.yaml`; null if it cannot be read.
fn read_main_file(path: &Path) -> Value {
    let bytes = std::fs::read(path).unwrap_or_default();
    let text = task_model::encoding::decode_text(&bytes).unwrap_or_default();
    parse_documents(&text).into_iter().next().unwrap_or_default()
}
