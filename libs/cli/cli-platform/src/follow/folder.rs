//! Reads the objects in the folder of `--apps`.

use std::{collections::BTreeMap, path::Path};

use cli_base::failure::Failure;
use serde_json::Value;

use super::{
    checkout::Checkout,
    inputs::{provide_rendered_folder, require_path, watch_plain_files},
    render::prepare_input,
    snapshot::Head,
    trust::Trust,
};
use crate::{
    argo::{FileFilter, read_plain_files},
    chart_files,
    documents::parse_documents,
    options::FollowOptions,
    rendering::{find_rendered_folder, kustomization},
    sources::read_documents,
};

/// The folder in one commit.
#[derive(Default)]
pub(super) struct Folder {
    /// Last head that had this content.
    pub head: String,
    /// Paths whose changes matter.
    pub pathspecs: Vec<String>,
    pub documents: Vec<Document>,
    /// Reasons why files cannot be read, by their paths.
    pub broken: BTreeMap<String, String>,
}

/// An object in the folder.
pub(super) struct Document {
    pub content: Value,
    /// Path of its file; `None` if an overlay or a chart has built it.
    pub file: Option<String>,
}

impl Folder {
    /// # Errors
    /// If the repository or the folder cannot be read.
    pub(super) async fn read(
        head: &Head,
        folder: &str,
        options: &FollowOptions,
    ) -> Result<Self, Failure> {
        let mut checkout =
            Checkout::new(head.read_snapshot().await?, Trust::from_options(options))?;
        let mut folder = require_path(&mut checkout, Path::new(folder)).await?;
        if let Some(parent) = find_rendered_folder(&folder) {
            folder = parent.to_owned();
        }

        let mut found = Self {
            head: head.commit().to_owned(),
            ..Self::default()
        };
        let documents = Box::pin(found.read_folder(&mut checkout, &folder, options)).await;
        found.documents =
            documents.map_err(|failure| failure.map_text(|text| checkout.shorten_paths(text)))?;
        found.pathspecs = checkout.list_pathspecs();
        Ok(found)
    }

    async fn read_folder(
        &mut self,
        checkout: &mut Checkout,
        folder: &Path,
        options: &FollowOptions,
    ) -> Result<Vec<Document>, Failure> {
        if !checkout.is_folder(folder) {
            return self.read_files(checkout, folder, true).await;
        }

        let overlay_files = kustomization::FILE_NAMES.map(|name| folder.join(name));
        let chart_file = folder.join(chart_files::FILE_NAME);
        checkout.include(&overlay_files).await?;
        checkout.watch(&chart_file);
        let is_overlay = overlay_files.iter().any(|file| checkout.exists(file));
        if !is_overlay && !checkout.exists(&chart_file) {
            return self.read_files(checkout, folder, options.recursive).await;
        }

        let inputs = provide_rendered_folder(checkout, folder, is_overlay).await?;
        let sources = prepare_input(&inputs, None)
            .await?
            .read_for_check(false)
            .await?;
        let objects = sources
            .files
            .iter()
            .flat_map(|file| parse_documents(&file.content));
        Ok(objects
            .map(|content| Document {
                content,
                file: None,
            })
            .collect())
    }

    /// A broken file, link or submodule holds up no other one.
    async fn read_files(
        &mut self,
        checkout: &mut Checkout,
        path: &Path,
        recursive: bool,
    ) -> Result<Vec<Document>, Failure> {
        let entries = watch_plain_files(checkout, path, recursive);
        let (files, others): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|path| checkout.is_file(path));
        checkout.provide(&files).await?;
        for other in others {
            if let Err(failure) = checkout.provide(std::slice::from_ref(&other)).await {
                self.broken.insert(
                    other.to_string_lossy().into_owned(),
                    checkout.shorten_paths(failure.message()),
                );
            }
        }

        let folder = if checkout.is_folder(path) {
            path
        } else {
            path.parent().unwrap_or(path)
        };
        checkout.watch_matching(folder, "*.jsonnet", "glob");
        for (file, _) in checkout.list_entries(path) {
            let is_read = recursive || file.parent() == Some(folder);
            if is_read
                && file
                    .extension()
                    .is_some_and(|extension| extension == "jsonnet")
            {
                self.broken.insert(
                    file.to_string_lossy().into_owned(),
                    "Marea does not render Jsonnet".to_owned(),
                );
            }
        }

        let place = checkout.locate(path);
        let mut documents = vec![];
        if !place.exists() {
            return Ok(documents);
        }

        for source in read_plain_files(&place, recursive, &FileFilter::default())? {
            let file =
                folder.join(source.map_or_else(|problem| problem.file, |source| source.name));
            let name = file.to_string_lossy().into_owned();
            match read_documents(&checkout.locate(&file)) {
                Ok(contents) => documents.extend(contents.into_iter().map(|content| Document {
                    content,
                    file: Some(name.clone()),
                })),
                Err(failure) => drop(
                    self.broken
                        .insert(name, checkout.shorten_paths(failure.message())),
                ),
            }
        }
        Ok(documents)
    }
}
