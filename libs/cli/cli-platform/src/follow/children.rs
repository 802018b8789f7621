//! Finds out which Applications have further Applications among their objects.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use bstr::ByteSlice;
use cli_base::failure::Failure;
use client::Client;
use futures::{FutureExt, StreamExt, future::LocalBoxFuture, stream};
use serde_json::Value;
use task_model::TaskName;
use walkdir::WalkDir;

use super::{
    checkout::Checkout,
    inputs::Inputs,
    remotes::{Remotes, copy_failure},
    render::{ARGO_VERSION, render_upload},
    snapshot::Head,
    sources::SourceFiles,
    subject::Subject,
};
use crate::{
    argo::{GitFiles, GitRevision},
    sources::read_documents,
};

/// Maximum number of Applications that are searched at the same time.
const CONCURRENT_SEARCHES: usize = 8;

/// The objects of an Application of Applications.
pub(super) struct Children {
    /// The versions from which they were rendered.
    key: (String, String),
    pub head: Arc<Head>,
    pub pathspecs: Vec<String>,
    pub argo_objects: Vec<Value>,
    /// Its other objects.
    pub others: Vec<Value>,
    /// Why they may be outdated.
    pub failure: Option<Failure>,
}

/// Remembers the result for each Application. One without children is not searched again, unless the check of its task
/// finds some.
#[derive(Default)]
pub(super) struct ChildFinder {
    leaves: BTreeSet<TaskName>,
    /// Those whose check has found children.
    suspects: BTreeSet<TaskName>,
    parents: BTreeMap<TaskName, Children>,
}

impl ChildFinder {
    pub(super) fn get(&self, name: &TaskName) -> Option<&Children> {
        self.parents.get(name)
    }

    pub(super) fn search_again(&mut self, name: &TaskName) {
        self.leaves.remove(name);
        self.suspects.insert(name.clone());
    }

    /// Brings the children of these Applications up to date.
    pub(super) async fn update(
        &mut self,
        client: &Client,
        remotes: &Remotes,
        subjects: Vec<&Subject>,
    ) {
        let unknown = subjects
            .into_iter()
            .filter(|subject| !self.leaves.contains(&subject.name));
        let searches = unknown.map(async |subject| {
            (
                subject.name.clone(),
                Box::pin(self.search(client, remotes, subject)).await,
            )
        });
        let results: Vec<_> = stream::iter(searches)
            .buffer_unordered(CONCURRENT_SEARCHES)
            .collect()
            .await;

        for (name, result) in results {
            self.suspects.remove(&name);
            match (result, self.parents.get_mut(&name)) {
                (Ok(Search::Unchanged), Some(known)) => known.failure = None,
                (Ok(Search::Found(children)), _) => drop(self.parents.insert(name, *children)),
                (Err(failure), Some(known)) => known.failure = Some(copy_failure(&failure)),
                // The check of its task reports an error.
                (Ok(_) | Err(_), _) => {
                    self.parents.remove(&name);
                    self.leaves.insert(name);
                }
            }
        }
    }

    async fn search(
        &self,
        client: &Client,
        remotes: &Remotes,
        subject: &Subject,
    ) -> Result<Search, Failure> {
        let versions = remotes.find_versions(subject).await?;
        let key = (
            versions.head.commit().to_owned(),
            format!("{}/{}", subject.path, subject.hash_definition(&versions)),
        );
        let known = self.parents.get(&subject.name);
        if known.is_some_and(|known| known.key == key) {
            return Ok(Search::Unchanged);
        }

        let mut files = SourceFiles::new(&versions).await?;
        let inputs = files.provide(subject, &versions).await?;
        if known.is_none()
            && !self.suspects.contains(&subject.name)
            && !inputs.iter().any(may_have_children)
        {
            return Ok(Search::None);
        }

        let rendered = Box::pin(render_upload(client, subject, &inputs, None)).await;
        let rendering =
            rendered.map_err(|failure| failure.map_text(|text| files.shorten_paths(text)))?;
        if rendering.argo_objects.is_empty() {
            return Ok(Search::None);
        }

        Ok(Search::Found(Box::new(Children {
            key,
            head: versions.head,
            pathspecs: files.main.list_pathspecs(),
            others: rendering
                .upload
                .files
                .iter()
                .flat_map(|file| manifests::parse_objects(file).objects)
                .collect(),
            argo_objects: rendering.argo_objects,
            failure: None,
        })))
    }
}

enum Search {
    None,
    Unchanged,
    Found(Box<Children>),
}

/// Saves rendering most Applications twice.
fn may_have_children(inputs: &Inputs) -> bool {
    let mut files = WalkDir::new(&inputs.root).into_iter().flatten();
    files.any(|file| {
        std::fs::read(file.path()).is_ok_and(|content| {
            content.contains_str(ARGO_VERSION) && content.contains_str("kind: App")
        })
    })
}

impl GitFiles for Remotes {
    fn list_files<'a>(
        &'a self,
        revision: &'a GitRevision,
    ) -> LocalBoxFuture<'a, Result<Vec<PathBuf>, Failure>> {
        async move {
            let snapshot = self.find_head(revision).await?.read_snapshot().await?;
            Ok(snapshot
                .list_entries("".as_ref())
                .map(|(path, _)| path.clone())
                .collect())
        }
        .boxed_local()
    }

    fn read_files<'a>(
        &'a self,
        revision: &'a GitRevision,
        paths: &'a [PathBuf],
    ) -> LocalBoxFuture<'a, Result<Vec<Value>, Failure>> {
        async move {
            let snapshot = self.find_head(revision).await?.read_snapshot().await?;
            let mut checkout = Checkout::new(snapshot, self.trust.clone())?;
            checkout.provide(paths).await?;

            let contents = paths.iter().map(|path| {
                Ok(read_documents(&checkout.locate(path))?
                    .into_iter()
                    .next()
                    .unwrap_or_default())
            });
            contents
                .collect::<Result<_, Failure>>()
                .map_err(|failure| failure.map_text(|text| checkout.shorten_paths(text)))
        }
        .boxed_local()
    }
}
