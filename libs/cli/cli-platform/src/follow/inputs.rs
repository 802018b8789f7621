//! Finds the files of a commit from which the objects of a task are rendered, and puts them into a checkout.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use cli_base::{CommandResult, failure::Failure};
use serde_json::Value;

use super::{checkout::Checkout, subject::Subject};
use crate::{
    argo::{self, remove_parents},
    chart_files,
    documents::parse_documents,
    options::ChartOptions,
    program::describe_file_error,
    rendering::{
        FileAccess, dependencies, find_rendered_folder,
        kustomization::{self, References},
        schemas,
        usage::ChartUsage,
    },
    sources::{EXTENSIONS, has_known_name, read_documents},
};

/// Parts of a chart that Helm reads, besides the lists of dependencies. Other files count only through `.Files`.
const CHART_PARTS: [&str; 6] = [
    "values.yaml",
    schemas::FILE_NAME,
    ".helmignore",
    "templates",
    "charts",
    "crds",
];

/// How a path is rendered. Argo CD's rules differ from those of `marea apply`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum InputKind {
    AsForApply,
    /// With kustomize, even if the folder is also a chart.
    Overlay,
    /// Not at all. Files are skipped as in Argo CD.
    PlainFiles {
        recursive: bool,
        filter: argo::FileFilter,
    },
}

/// Arguments for the rendering of a checkout, with paths on the disk.
pub(super) struct Inputs {
    pub path: PathBuf,
    /// Folder at which absolute paths of the source begin.
    pub root: PathBuf,
    pub kind: InputKind,
    /// The fields of the Application's source that change the rendering; null without one.
    pub settings: Value,
    /// Top folders of the Application's sources, by their `ref`.
    pub references: std::collections::BTreeMap<String, PathBuf>,
    pub chart: ChartOptions,
    pub access: FileAccess,
    /// Charts that may lack dependencies, each after those that it contains.
    pub charts: Vec<PathBuf>,
}

struct InputFinder<'a> {
    checkout: &'a mut Checkout,
    kind: InputKind,
    /// Charts and overlays whose files are in the checkout.
    visited: BTreeSet<PathBuf>,
    charts: Vec<PathBuf>,
    access: FileAccess,
}

/// Fills a checkout. After an error, it watches the paths that were found until then.
pub(super) async fn provide_inputs(
    checkout: &mut Checkout,
    subject: &Subject,
    path: &str,
    source: &Value,
) -> Result<Inputs, Failure> {
    let mut path = require_path(checkout, Path::new(path)).await?;
    if let Some(folder) = find_rendered_folder(&path)
        && !checkout.is_folder(&path)
    {
        path = folder.to_owned();
    }

    let mut options = provide_values(checkout, subject).await?;
    let mut finder = InputFinder::new(checkout);
    if finder.checkout.is_folder(&path) {
        finder
            .add_folder(&path, subject, source, &mut options)
            .await?;
    } else {
        finder.checkout.include(std::slice::from_ref(&path)).await?;
        let place = finder.checkout.locate(&path);
        if chart_files::is_chart(&place) {
            finder.checkout.trust.require_for_chart(&place).await?;
        }
    }

    Ok(Inputs {
        settings: source.clone(),
        ..finder.finish(&path, options)
    })
}

/// Fills a checkout with the files of `--values`, and returns the options with their places.
pub(super) async fn provide_values(
    checkout: &mut Checkout,
    subject: &Subject,
) -> Result<ChartOptions, Failure> {
    let mut options = subject.chart.clone();
    for file in options.values.iter_mut().filter(|file| file.is_relative()) {
        let resolved = require_path(checkout, file).await?;
        checkout.include(std::slice::from_ref(&resolved)).await?;
        *file = checkout.locate(&resolved);
    }
    Ok(options)
}

/// Fills a checkout with the files of an overlay, or else of a chart.
pub(super) async fn provide_rendered_folder(
    checkout: &mut Checkout,
    folder: &Path,
    is_overlay: bool,
) -> Result<Inputs, Failure> {
    let mut finder = InputFinder::new(checkout);
    if is_overlay {
        finder.kind = InputKind::Overlay;
        finder.add_overlay(folder).await?;
    } else {
        finder.add_chart(folder).await?;
    }
    Ok(finder.finish(folder, ChartOptions::default()))
}

/// Returns the resolved path of a file or a folder that has to exist.
pub(super) async fn require_path(checkout: &mut Checkout, path: &Path) -> Result<PathBuf, Failure> {
    let resolved = checkout.resolve(path).await?;
    if !checkout.exists(&resolved) {
        checkout.watch(&resolved);
        return Err(Failure::failed(format!(
            "the repository has no path `{}`",
            path.display()
        )));
    }
    Ok(resolved)
}

/// Watches the manifests in a folder that is neither a chart nor an overlay, and returns the entries that may have some.
pub(super) fn watch_plain_files(
    checkout: &mut Checkout,
    folder: &Path,
    recursive: bool,
) -> Vec<PathBuf> {
    let mut paths: Vec<_> = checkout
        .list_entries(folder)
        .into_iter()
        .map(|(path, _)| path)
        .collect();
    if recursive {
        // No pattern matches a new submodule, or a new link to a folder.
        checkout.watch_matching(folder, "**/*.md", "exclude,glob");
        checkout.watch(folder);
        return paths;
    }

    for extension in EXTENSIONS {
        checkout.watch_matching(folder, &format!("*.{extension}"), "glob");
    }
    paths.retain(|path| path.parent() == Some(folder) && has_known_name(path));
    paths
}

impl<'a> InputFinder<'a> {
    fn new(checkout: &'a mut Checkout) -> Self {
        Self {
            checkout,
            kind: InputKind::AsForApply,
            visited: BTreeSet::new(),
            charts: vec![],
            access: FileAccess::Any,
        }
    }

    fn finish(self, path: &Path, chart: ChartOptions) -> Inputs {
        Inputs {
            path: self.checkout.locate(path),
            root: self.checkout.locate(Path::new("")),
            kind: self.kind,
            settings: Value::Null,
            references: Default::default(),
            chart,
            access: self.access,
            charts: self.charts,
        }
    }

    async fn add_folder(
        &mut self,
        folder: &Path,
        subject: &Subject,
        source: &Value,
        options: &mut ChartOptions,
    ) -> CommandResult {
        let main_files = kustomization::FILE_NAMES
            .iter()
            .chain([&chart_files::FILE_NAME])
            .map(|name| folder.join(name));
        let name = subject
            .application
            .as_deref()
            .unwrap_or(subject.name.as_str());
        let overrides = argo::list_override_files(folder, name);
        self.checkout
            .include(&main_files.chain(overrides).collect::<Vec<_>>())
            .await?;
        let settings = argo::read_settings(&self.checkout.locate(folder), name, source)?;

        let has_overlay = kustomization::FILE_NAMES
            .iter()
            .any(|name| self.has_file(folder, name));
        let has_chart = self.has_file(folder, chart_files::FILE_NAME);
        if subject.has_application() {
            if settings.has_helm && !has_chart {
                return Err(Failure::failed(format!(
                    "the Application has `helm`, but {} has no Chart.yaml",
                    folder.display()
                )));
            }
            if !settings.kustomize.is_null() {
                self.edit_kustomization(folder, &settings.kustomize).await?;
            } else if settings.has_directory() || !(has_overlay || has_chart) {
                self.kind = InputKind::PlainFiles {
                    filter: settings.filter.clone(),
                    recursive: settings.recursive,
                };
                self.refuse_jsonnet(folder, &settings)?;
                return self.add_plain_folder(folder, settings.recursive).await;
            }
            if has_overlay && !settings.has_helm {
                self.kind = InputKind::Overlay;
                return self.add_overlay(folder).await;
            }
        }

        if has_chart {
            options.skip_crds |= settings.skips_crds;
            let files = settings
                .list_files()
                .filter(|file| argo::split_reference(file).is_none());
            let files: Vec<_> = files
                .map(|file| {
                    file.strip_prefix("/")
                        .map_or(folder.join(file), Path::to_owned)
                })
                .collect();
            self.include_entries(&files).await?;

            let mut on_disk = options.values.clone();
            on_disk.extend(
                files
                    .iter()
                    .map(|file| self.checkout.locate(file))
                    .filter(|file| file.exists()),
            );
            let has_references = files.len() < settings.list_files().count();
            let texts = [&options.set[..], &settings.parameters, &[settings.values]].concat();
            if has_references || ChartUsage::scan(&on_disk, &texts).may_read_files() {
                self.checkout.include(&[folder.to_owned()]).await?;
            }
            return self.add_chart(folder).await;
        }

        if has_overlay {
            return self.add_overlay(folder).await;
        }
        self.add_plain_folder(folder, subject.recursive || settings.recursive)
            .await
    }

    /// Writes the Application's options into the kustomization of the checkout, before its paths are checked.
    async fn edit_kustomization(&mut self, folder: &Path, options: &Value) -> CommandResult {
        let Some(name) = kustomization::FILE_NAMES
            .into_iter()
            .find(|name| self.has_file(folder, name))
        else {
            return Err(Failure::failed(format!(
                "the Application has `kustomize`, but {} has no kustomization.yaml",
                folder.display()
            )));
        };
        for component in options["components"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
        {
            if let Some(path) = self.resolve_entry(folder, component).await?
                && !self.checkout.exists(&path)
            {
                self.checkout.watch(&path);
            }
        }

        let file = self.checkout.locate(&folder.join(name));
        let mut content = read_documents(&file)?
            .into_iter()
            .next()
            .unwrap_or_default();
        argo::edit_kustomization(&mut content, options, |component: &str| {
            self.checkout
                .exists(&remove_parents(&folder.join(component)))
        })
        .map_err(Failure::failed)?;

        // The file may be a link to one that other overlays use.
        std::fs::remove_file(&file).map_err(describe_file_error)?;
        std::fs::write(&file, manifests::to_yaml(&content)).map_err(describe_file_error)
    }

    async fn add_plain_folder(&mut self, folder: &Path, recursive: bool) -> CommandResult {
        let files = watch_plain_files(self.checkout, folder, recursive);
        self.checkout.provide(&files).await?;

        // An empty folder has an error of its own.
        std::fs::create_dir_all(self.checkout.locate(folder)).map_err(describe_file_error)
    }

    /// Argo CD also renders these files of a folder.
    fn refuse_jsonnet(&mut self, folder: &Path, settings: &argo::SourceSettings) -> CommandResult {
        let is_wanted = settings.filter.compile();
        self.checkout.watch_matching(folder, "*.jsonnet", "glob");

        for (path, _) in self.checkout.list_entries(folder) {
            if path
                .extension()
                .is_some_and(|extension| extension == "jsonnet")
                && (settings.recursive || path.parent() == Some(folder))
                && is_wanted(path.strip_prefix(folder).unwrap_or(&path))
            {
                return Err(Failure::failed(format!(
                    "Marea does not render Jsonnet, so the objects of {} would be missing",
                    path.display()
                )));
            }
        }
        Ok(())
    }

    /// Returns true if a file that was included exists.
    fn has_file(&self, folder: &Path, name: &str) -> bool {
        self.checkout.locate(&folder.join(name)).is_file()
    }

    /// Includes paths that a program will open. Go removes `..` before it follows links, and the system after that.
    async fn include_entries(&mut self, paths: &[PathBuf]) -> CommandResult {
        let both: Vec<_> = paths
            .iter()
            .flat_map(|path| [path.clone(), remove_parents(path)])
            .collect();
        self.checkout.include(&both).await
    }

    async fn add_chart(&mut self, folder: &Path) -> CommandResult {
        if !self.visited.insert(folder.to_owned()) {
            return Ok(());
        }
        let parts: Vec<_> = dependencies::FILE_NAMES
            .iter()
            .chain(&CHART_PARTS)
            .map(|name| folder.join(name))
            .collect();
        self.checkout.include(&parts).await?;

        let place = self.checkout.locate(folder);
        let listed = dependencies::read_dependencies(&place)?;
        // The templates of a dependency can read the files of this chart.
        if !listed.is_empty()
            || ChartUsage::scan(std::slice::from_ref(&place), &[]).may_read_files()
        {
            self.checkout.include(&[folder.to_owned()]).await?;
        }

        let mut inner: Vec<_> = listed
            .iter()
            .filter_map(|dependency| Some(folder.join(dependency.find_path()?)))
            .collect();
        inner.extend(
            dependencies::list_subcharts(&place)
                .iter()
                .filter_map(|path| Some(folder.join("charts").join(path.file_name()?))),
        );
        for path in inner {
            self.checkout.resolve(&path).await?;
            let resolved = self.checkout.resolve(&remove_parents(&path)).await?;
            self.checkout
                .include(std::slice::from_ref(&resolved))
                .await?;
            if self.checkout.is_folder(&resolved) {
                Box::pin(self.add_chart(&resolved)).await?;
            }
        }

        self.checkout.trust.require_for_chart(&place).await?;
        self.charts.push(place);
        Ok(())
    }

    async fn add_overlay(&mut self, folder: &Path) -> CommandResult {
        if !self.visited.insert(folder.to_owned()) {
            return Ok(());
        }
        let main_files = kustomization::FILE_NAMES.map(|name| folder.join(name));
        self.checkout.include(&main_files).await?;

        let mut references = References::default();
        for file in main_files
            .iter()
            .map(|file| self.checkout.locate(file))
            .filter(|file| file.is_file())
        {
            read_documents(&file)?
                .iter()
                .for_each(|document| references.add_document(document));
        }
        for plugin in std::mem::take(&mut references.plugins) {
            self.add_plugin(folder, &plugin, &mut references).await?;
        }

        for address in &references.chart_repositories {
            self.require_trust(folder, address)?;
        }

        let mut files = vec![];
        for entry in &references.paths {
            match self.resolve_entry(folder, entry).await? {
                Some(base) if self.checkout.is_folder(&base) => {
                    Box::pin(self.add_overlay(&base)).await?
                }
                other => files.extend(other),
            }
        }
        self.checkout.include(&files).await?;

        for entry in &references.charts {
            let Some(chart) = self.resolve_entry(folder, entry).await? else {
                continue;
            };
            self.checkout.include(std::slice::from_ref(&chart)).await?;
            if self.checkout.is_folder(&chart) {
                self.add_chart(&chart).await?;
            }
        }
        Ok(())
    }

    /// Adds the references of a plugin's configuration, which are relative to the overlay.
    async fn add_plugin(
        &mut self,
        folder: &Path,
        entry: &str,
        references: &mut References,
    ) -> CommandResult {
        let inline = parse_documents(entry);
        inline
            .iter()
            .for_each(|document| references.add_document(document));
        references.paths.push(entry.to_owned());

        match self.resolve_entry(folder, entry).await? {
            Some(file) if self.checkout.exists(&file) && !self.checkout.is_folder(&file) => {
                self.checkout.include(std::slice::from_ref(&file)).await?;
                read_documents(&self.checkout.locate(&file))?
                    .iter()
                    .for_each(|document| references.add_document(document));
            }
            _ if inline.iter().any(serde_json::Value::is_object) => {}
            Some(inner) if self.checkout.is_folder(&inner) && !self.checkout.trust.covers_all() => {
                for file in self.list_plugin_files(&inner).await? {
                    Box::pin(self.add_plugin(folder, &format!("{entry}/{file}"), references))
                        .await?;
                }
            }
            // Another overlay builds the configuration, so nobody knows its paths before. kustomize has to limit them.
            _ => {
                self.access = FileAccess::OwnFolder;
                self.checkout.include(&[folder.to_owned()]).await?;
            }
        }
        Ok(())
    }

    /// Returns the files of an overlay with configurations of plugins. Fails unless it only lists them, because the
    /// addresses in a configuration that it changes or downloads cannot be checked.
    async fn list_plugin_files(&mut self, folder: &Path) -> Result<Vec<String>, Failure> {
        self.checkout.include(&[folder.to_owned()]).await?;
        let place = self.checkout.locate(folder);

        match kustomization::list_plain_resources(&place) {
            Some(files)
                if files
                    .iter()
                    .all(|name| self.checkout.is_file(&remove_parents(&folder.join(name)))) =>
            {
                Ok(files)
            }
            _ => Err(Failure::failed(format!(
                "the overlay in {} builds generators or transformers, whose addresses Marea cannot check; let it have \
                 nothing but `resources` with files",
                place.display()
            ))),
        }
    }

    fn require_trust(&self, overlay: &Path, address: &str) -> CommandResult {
        let place = self.checkout.locate(overlay);
        self.checkout
            .trust
            .require(address, format_args!("the overlay in {}", place.display()))
    }

    /// Returns the path that an entry of a kustomization means; `None` for an address or inline YAML.
    async fn resolve_entry(
        &mut self,
        folder: &Path,
        entry: &str,
    ) -> Result<Option<PathBuf>, Failure> {
        if let Some(address) = kustomization::find_address(entry) {
            if address.to_lowercase().starts_with("file://")
                && !self.checkout.trust.has_pattern_for(&address)
            {
                return Err(Failure::failed(format!(
                    "the overlay in {} names a file:// address, which leads out of the repository",
                    self.checkout.locate(folder).display()
                )));
            }
            self.require_trust(folder, &address)?;
        }

        let is_inline = entry.contains('\n');
        if entry.is_empty()
            || ((is_inline || entry.contains("://"))
                && !entry.contains("..")
                && !entry.starts_with('/'))
        {
            return Ok(None);
        }

        let path = folder.join(entry);
        let resolved = async {
            self.checkout.resolve(&path).await?;
            self.checkout.resolve(&remove_parents(&path)).await
        };
        match resolved.await {
            // Such an entry may have a password.
            Err(failure) if is_inline || entry.contains('@') => {
                Err(failure.with_summary(format_args!(
                    "the overlay in {} names a path outside the repository",
                    folder.display()
                )))
            }
            resolved => resolved.map(Some),
        }
    }
}
