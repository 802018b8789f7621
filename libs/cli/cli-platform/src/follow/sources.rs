//! Puts the files of all sources of a task into temporary folders.

use std::{
    collections::BTreeMap,
    path::{Component, Path, PathBuf},
    sync::Arc,
};

use cli_base::failure::Failure;

use super::{
    checkout::Checkout,
    inputs::{InputKind, Inputs, provide_inputs, provide_values},
    snapshot::Head,
    source_versions::{SourceVersion, Versions},
    subject::Subject,
};
use crate::{
    argo::{self, Origin, Source},
    chart_repository::PulledChart,
    rendering::FileAccess,
};

/// Path that no commit has. Git takes an empty list of paths for all of them.
const NO_FILE: &str = ".git/none";

/// The files of a task's sources.
pub(super) struct SourceFiles {
    /// Files of the task's head.
    pub main: Checkout,
    /// Those of further sources, by their index. No two share files, because the options of one change them.
    others: BTreeMap<usize, Checkout>,
    charts: Vec<Arc<PulledChart>>,
}

impl SourceFiles {
    /// # Errors
    /// If a repository does not answer.
    pub(super) async fn new(versions: &Versions) -> Result<Self, Failure> {
        let check_out =
            async |head: &Head| Checkout::new(head.read_snapshot().await?, versions.trust.clone());
        let mut files = Self {
            main: check_out(&versions.head).await?,
            others: BTreeMap::new(),
            charts: vec![],
        };

        for (index, version) in versions.sources.iter().enumerate() {
            match version {
                SourceVersion::Main if index == 0 => {}
                SourceVersion::Main => {
                    files.others.insert(index, check_out(&versions.head).await?);
                }
                SourceVersion::Git(head) => {
                    files.others.insert(index, check_out(head).await?);
                }
                SourceVersion::Chart(chart) => files.charts.push(chart.clone()),
            }
        }

        Ok(files)
    }

    /// Returns the arguments for each source that has objects. After an error, [`Self::main`] watches the paths that were
    /// found until then.
    pub(super) async fn provide(
        &mut self,
        subject: &Subject,
        versions: &Versions,
    ) -> Result<Vec<Inputs>, Failure> {
        let provided = self.provide_sources(subject, versions).await;
        for (index, other) in &self.others {
            if matches!(versions.sources[*index], SourceVersion::Main) {
                self.main.watch_like(other);
            }
        }

        if self.main.list_pathspecs().is_empty() {
            self.main.watch(Path::new(NO_FILE));
        }
        provided
    }

    async fn provide_sources(
        &mut self,
        subject: &Subject,
        versions: &Versions,
    ) -> Result<Vec<Inputs>, Failure> {
        let mut all = vec![];

        for (index, (source, version)) in subject.sources.iter().zip(&versions.sources).enumerate()
        {
            let mut inputs = match (&source.origin, version) {
                (_, SourceVersion::Chart(chart)) => {
                    self.provide_chart(chart, subject, source).await?
                }
                (
                    Origin::Git {
                        path: Some(path), ..
                    },
                    _,
                ) => {
                    Box::pin(provide_inputs(
                        self.find_checkout(index),
                        subject,
                        path,
                        &source.settings,
                    ))
                    .await?
                }
                _ => continue,
            };
            inputs.references = self.provide_references(subject, source).await?;
            all.push(inputs);
        }

        Ok(all)
    }

    async fn provide_chart(
        &mut self,
        chart: &PulledChart,
        subject: &Subject,
        source: &Source,
    ) -> Result<Inputs, Failure> {
        let settings = argo::parse_source(&source.settings);
        if let Some(file) = settings
            .list_files()
            .find(|file| file.components().any(|part| part == Component::ParentDir))
        {
            return Err(Failure::failed(format!(
                "`{}` leads out of the chart; name a file of another source as $REF/PATH",
                file.display()
            )));
        }

        let mut options = provide_values(&mut self.main, subject).await?;
        options.skip_crds |= settings.skips_crds;
        Ok(Inputs {
            path: chart.path.clone(),
            root: chart.path.clone(),
            kind: InputKind::AsForApply,
            settings: source.settings.clone(),
            references: BTreeMap::new(),
            chart: options,
            access: FileAccess::OwnFolder,
            charts: vec![],
        })
    }

    /// Provides the files that a source names as `$REF/PATH`, and returns the top folder of each `REF`.
    async fn provide_references(
        &mut self,
        subject: &Subject,
        source: &Source,
    ) -> Result<BTreeMap<String, PathBuf>, Failure> {
        let mut references = BTreeMap::new();

        for (name, path) in argo::parse_source(&source.settings)
            .list_files()
            .filter_map(argo::split_reference)
        {
            let meant = subject.sources.iter().position(|other| {
                other.reference.as_deref() == Some(name)
                    && matches!(other.origin, Origin::Git { .. })
            });
            let Some(index) = meant else {
                return Err(Failure::failed(format!(
                    "`${name}/{path}` needs a source in Git with `ref: {name}`"
                )));
            };

            let checkout = self.find_checkout(index);
            checkout.include(&[path.into()]).await?;
            references.insert(name.to_owned(), checkout.locate(Path::new("")));
        }

        Ok(references)
    }

    fn find_checkout(&mut self, source: usize) -> &mut Checkout {
        self.others.get_mut(&source).unwrap_or(&mut self.main)
    }

    /// Removes the temporary folders from the paths in a text.
    pub(super) fn shorten_paths(&self, text: &str) -> String {
        let mut text = self.main.shorten_paths(text);
        for checkout in self.others.values() {
            text = checkout.shorten_paths(&text);
        }
        for chart in &self.charts {
            text = text.replace(&format!("{}/", chart.folder.path().display()), "");
        }
        text
    }
}
