//! Reads manifests, and renders those of charts and overlays with the user's own `helm` and `kubectl`.

mod chart;
mod chart_copy;
mod checksums;
mod cluster;
mod definitions;
pub mod dependencies;
mod generated;
mod helm;
pub mod kustomization;
mod lookups;
mod objects;
mod overlay;
pub mod schemas;
mod secret_copies;
mod source;
#[cfg(test)]
mod tests;
pub mod usage;
mod values;

use std::path::{Path, PathBuf};

use cli_base::{connect::RETRY_TIME, failure::Failure};
use cli_runs::find::find_task_by_name;
use client::{Client, RevisionOptions, Upload};
use serde_json::Value;
use task_model::{Problem, Revision, State, Tenant, limits::MAX_FILES};

use self::definitions::DefinitionRule;
use self::{
    cluster::ClusterView,
    helm::Release,
    source::{FinalOutput, Program, Source},
    values::ChartValues,
};
pub use self::{definitions::list_resources, overlay::FileAccess};
use crate::{
    argo, chart_files,
    options::{ChartOptions, RegenerateTarget},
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

/// Objects of a chart or an overlay.
#[derive(Default)]
struct ProgramOutput {
    files: Vec<RenderedFile>,
    /// Files of a chart's folders `crds` that the task gets.
    definitions: Vec<RenderedFile>,
    /// False if a second rendering is certain to be equal.
    may_vary: bool,
    /// True if the chart may call `now`.
    reads_clock: bool,
    /// True if the chart may use `.Release.Revision`.
    counts_revisions: bool,
    /// Number of the calls that [`Pass::Fixed`] has replaced.
    random_calls: usize,
    warnings: Vec<Problem>,
}

/// Purpose of a call of Helm.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// Also checks the chart's CustomResourceDefinitions.
    First,
    Again,
    /// Renders an installation in which random functions return constants. This call of one returns another constant.
    Fixed {
        changed_call: Option<usize>,
    },
}

/// What a followed repository adds to the input.
#[derive(Debug, Clone, Default)]
pub struct CheckoutContext {
    /// Top folder of the checkout; `None` outside `follow`.
    pub root: Option<PathBuf>,
    /// `source` of an Application of Argo CD; null without one.
    pub source: Value,
    /// Name of the Application, which is also that of its release.
    pub application: Option<String>,
    /// Top folders of the Application's sources, by their `ref`.
    pub references: std::collections::BTreeMap<String, PathBuf>,
    /// Files that kustomize may load.
    pub access: FileAccess,
    /// True if a kustomization takes precedence over a `Chart.yaml` in the same folder, as in Argo CD.
    pub is_overlay: bool,
}

/// Files, folders, charts and overlays that a user has named.
#[derive(Clone)]
pub struct ManifestInput<'a> {
    arguments: Vec<PathBuf>,
    recursive: bool,
    chart_options: &'a ChartOptions,
    checkout: CheckoutContext,
    regenerate: &'a [RegenerateTarget],
    /// Value of `.Release.Revision`; by default that of the task's next revision.
    revision: Option<Revision>,
}

/// Returns the folder of `Chart.yaml` or `kustomization.yaml`, which stands for it.
pub fn find_rendered_folder(file: &Path) -> Option<&Path> {
    let is_main_file = kustomization::FILE_NAMES
        .iter()
        .chain([&chart_files::FILE_NAME])
        .any(|name| file.ends_with(name));
    if is_main_file { file.parent() } else { None }
}

impl<'a> ManifestInput<'a> {
    pub fn new(
        arguments: &[PathBuf],
        recursive: bool,
        chart_options: &'a ChartOptions,
    ) -> Result<Self, Failure> {
        let arguments = arguments
            .iter()
            .map(|path| match find_rendered_folder(path) {
                Some(folder) if path.is_file() && folder.as_os_str().is_empty() => {
                    PathBuf::from(".")
                }
                Some(folder) if path.is_file() => folder.to_owned(),
                _ => path.clone(),
            })
            .collect();
        let input = Self {
            arguments,
            recursive,
            chart_options,
            checkout: CheckoutContext::default(),
            regenerate: &[],
            revision: None,
        };

        let has_values = !chart_options.values.is_empty() || !chart_options.set.is_empty();
        match input
            .arguments
            .iter()
            .filter(|path| chart_files::is_chart(path))
            .count()
        {
            // A missing path gets an error of its own.
            0 if has_values
                && input
                    .arguments
                    .iter()
                    .all(|path| path.exists() || path == Path::new("-")) =>
            {
                Err(Failure::usage(
                    "--values and --set need a chart: a folder with Chart.yaml, or a .tgz file",
                ))
            }
            2.. => Err(Failure::usage(
                "expected one chart; apply each as a task of its own",
            )),
            _ => Ok(input),
        }
    }

    /// Reads the arguments as part of a followed repository.
    pub fn within(self, checkout: CheckoutContext) -> Self {
        Self { checkout, ..self }
    }

    /// Lets a chart generate these values again, instead of keeping the live ones.
    pub fn regenerating(self, regenerate: &'a [RegenerateTarget]) -> Self {
        Self { regenerate, ..self }
    }

    /// Renders a chart as an earlier revision, so that `.Release.Revision` alone makes no difference from it.
    pub fn as_revision(&self, revision: Revision) -> Self {
        Self {
            revision: Some(revision),
            ..self.clone()
        }
    }

    /// Returns the name of the only folder or file. An archive has none, because its name changes with each version.
    pub fn find_default_name(&self) -> Option<DefaultName> {
        if self.find_chart().is_some_and(|chart| !chart.is_dir()) {
            return None;
        }
        DefaultName::from_arguments(&self.arguments)
    }

    /// Returns the files and folders on which the manifests depend.
    pub fn list_paths(&self) -> Vec<PathBuf> {
        let mut paths = self.arguments.clone();
        self.arguments
            .iter()
            .for_each(|path| kustomization::add_local_inputs(path, &mut paths));
        paths.extend(self.chart_options.values.iter().cloned());
        paths
    }

    /// Reads the manifests without a server. A chart is rendered as an installation.
    pub async fn read_for_check(&self, is_cluster_wide: bool) -> Result<Sources, Failure> {
        let name = match self.find_chart() {
            Some(chart) => DefaultName::from_arguments(&[chart.to_owned()]),
            None => self.find_default_name(),
        };
        let name = name
            .as_ref()
            .map_or("release", |default| default.name.as_str());
        let tenant = self.chart_options.place_tenant(Tenant::local());

        self.read(&Release {
            name,
            namespace: tenant.default_namespace(),
            definitions: if is_cluster_wide {
                &DefinitionRule::Apply
            } else {
                &DefinitionRule::Require
            },
            is_upgrade: false,
            revision: 1,
            cluster: None,
        })
        .await
    }

    /// Reads the manifests for the next revision of a task. Asks the server only if Helm may run.
    pub async fn read_for_task(
        &self,
        client: &Client,
        name: Option<&str>,
        options: &RevisionOptions,
    ) -> Result<Sources, Failure> {
        if name.is_none() && self.has_chart() {
            return Err(Failure::usage(
                "a chart needs the name of its release: --name NAME",
            ));
        }
        let name = name.unwrap_or("release");
        if !self.may_run_helm() {
            return self
                .read(&Release {
                    name,
                    namespace: "",
                    definitions: &DefinitionRule::Require,
                    is_upgrade: false,
                    revision: 1,
                    cluster: None,
                })
                .await;
        }

        let (task, session) = tokio::join!(find_task_by_name(client, name), client.get_session());
        let (task, session) = (task?, session?);
        let definitions = if !session.cluster_wide {
            DefinitionRule::Require
        } else if options.take_over {
            DefinitionRule::Apply
        } else {
            let own = task.iter().flat_map(|task| {
                task.objects
                    .iter()
                    .map(|status| &status.object)
                    .chain(&task.kept)
            });
            DefinitionRule::ApplyOwn(
                own.filter(|object| object.namespace.is_empty())
                    .map(|object| object.name.clone())
                    .collect(),
            )
        };

        let task = task.filter(|task| task.state != State::RolledBack);
        let namespace = self
            .chart_options
            .namespace
            .clone()
            .unwrap_or(session.namespace);
        let is_upgrade = task
            .as_ref()
            .is_some_and(|task| task.live_revision.is_some());
        let cluster = ClusterView::new(
            client.clone().retry_for(RETRY_TIME),
            name,
            options,
            &namespace,
            self.regenerate,
        );
        let next = task.as_ref().map_or(1, |task| task.desired_revision + 1);
        let release = Release {
            name,
            namespace: &namespace,
            is_upgrade,
            revision: self.revision.unwrap_or(next),
            cluster: Some(&cluster),
            definitions: &definitions,
        };
        let sources = self.read(&release).await?;

        let takes_over = options.take_over
            || task
                .iter()
                .flat_map(|task| &task.revisions)
                .any(|known| known.take_over);
        if is_upgrade || !takes_over || !self.has_chart() {
            return Ok(sources);
        }
        // Only the cluster shows whether the task takes over a workload, which makes the revision an upgrade.
        let upload = Upload {
            files: sources.files.clone(),
            options: options.clone(),
            ..Upload::default()
        };
        let plan = client
            .plan_changes(task.map(|task| task.id.to_string()).as_deref(), &upload)
            .await?;
        if plan.summary.is_some_and(|summary| summary.upgrade) {
            self.read(&Release {
                is_upgrade: true,
                ..release
            })
            .await
        } else {
            Ok(sources)
        }
    }

    /// Returns true if one of the arguments is a chart, or an overlay, which may contain charts.
    pub fn may_run_helm(&self) -> bool {
        self.has_chart()
            || self
                .arguments
                .iter()
                .any(|path| kustomization::find_main_file(path).is_some())
    }

    fn has_chart(&self) -> bool {
        self.find_chart().is_some()
    }

    fn find_chart(&self) -> Option<&Path> {
        self.arguments
            .iter()
            .map(PathBuf::as_path)
            .find(|path| self.is_chart(path))
    }

    fn is_chart(&self, path: &Path) -> bool {
        chart_files::is_chart(path)
            && !(self.checkout.is_overlay && kustomization::find_main_file(path).is_some())
    }

    async fn read(&self, release: &Release<'_>) -> Result<Sources, Failure> {
        let mut sources = Sources::default();
        sources.is_cluster_wide = !matches!(release.definitions, DefinitionRule::Require);
        let mut unused = self.regenerate.to_vec();
        for path in &self.arguments {
            let application = self.checkout.application.as_deref().unwrap_or(release.name);
            let settings = argo::read_settings(path, application, &self.checkout.source)?;
            let main_file = kustomization::find_main_file(path);
            let mut release = *release;
            let program = if self.is_chart(path) {
                sources
                    .warnings
                    .extend(values::describe_overrides(path, application));
                release.name = settings.release_name.as_deref().unwrap_or(application);
                Program::Helm {
                    values: ChartValues::new(path, &settings, self.chart_options, &self.checkout)?,
                    skips_definitions: self.chart_options.skip_crds,
                }
            } else if let Some(main_file) = &main_file {
                Program::Kustomize {
                    main_file,
                    access: self.checkout.access,
                }
            } else {
                sources.read_path(path, self.recursive || settings.recursive)?;
                continue;
            };

            let source = Source {
                path,
                program,
                release,
                regenerate: self.regenerate,
            };
            let output = Box::pin(source.render()).await?;
            unused.retain(|target| !output.regenerated.contains(target));
            if output.counts_revisions {
                sources.counts_revisions = true;
                sources.revision = release.revision;
            }
            add_output(&mut sources, path, output)?;
        }

        match unused.first() {
            Some(target) => Err(Failure::usage(format!(
                "--regenerate {target}: no chart generates a value there; name the object that has the value, and not \
                 one with a copy"
            ))),
            None => Ok(sources),
        }
    }
}

/// Adds the objects of a chart or an overlay.
fn add_output(sources: &mut Sources, argument: &Path, output: FinalOutput) -> Result<(), Failure> {
    let mut files = output.definitions;
    files.extend(output.files);
    if files.iter().all(|file| is_blank(&file.content)) {
        return Err(Failure::failed(format!(
            "{} renders no object, so nothing was sent",
            argument.display()
        ))
        .hint("to remove all objects of a task, use `{marea} delete`"));
    }
    sources.varies |= output.varies;
    sources.warnings.extend(output.warnings);

    let room = MAX_FILES.saturating_sub(sources.files.len()).max(1);
    if files.len() > room {
        let content = files.drain(room - 1..).map(|file| file.content).collect();
        files.push(RenderedFile {
            name: SURPLUS_FILE.to_owned(),
            path: argument.to_owned(),
            content,
        });
    }
    for RenderedFile {
        name,
        path,
        content,
    } in files
    {
        sources.add_rendered(&name, &path, &content);
    }
    Ok(())
}

/// Adds a document to the file that it comes from.
fn add_document(files: &mut Vec<RenderedFile>, name: &str, path: PathBuf, document: &str) {
    let content = format!(
        "---\n{document}{}",
        if document.ends_with('\n') { "" } else { "\n" }
    );
    match files.iter_mut().find(|file| file.path == path) {
        Some(file) => file.content.push_str(&content),
        None => files.push(RenderedFile {
            name: name.to_owned(),
            path,
            content,
        }),
    }
}

/// Returns true for YAML with nothing but comments and separators.
fn is_blank(text: &str) -> bool {
    text.lines()
        .map(str::trim)
        .all(|line| line.is_empty() || line == "---" || line.starts_with('#'))
}
