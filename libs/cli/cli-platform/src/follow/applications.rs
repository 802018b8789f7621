//! Reads the Applications in a folder of the repository.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use cli_base::failure::Failure;
use serde_json::Value;
use task_model::TaskName;

use super::{
    address::Address,
    checkout::Checkout,
    inputs::{provide_overlay, require_path, watch_plain_files},
    render::prepare_input,
    snapshot::Head,
    subject::Subject,
};
use crate::{
    argo::{Skip, read_application, read_plain_files},
    options::FollowOptions,
    rendering::{chart, find_rendered_folder, kustomization, parse_documents},
    sources::read_documents,
};

/// Maximum number of applications of one command. Each costs three requests per check.
const MAX_APPLICATIONS: usize = 1_000;

/// The Applications of one commit.
#[derive(Default)]
pub(super) struct Applications {
    /// Last head that had them.
    pub head: String,
    /// Paths whose changes matter.
    pub pathspecs: Vec<String>,
    pub subjects: Arc<BTreeMap<TaskName, Subject>>,
    /// Applications and files that are not followed, by name or path.
    pub skipped: BTreeMap<String, Skip>,
}

/// An object in the folder.
struct Document {
    content: Value,
    /// Path of its file; `None` if an overlay has built it.
    file: Option<String>,
}

impl Applications {
    /// `addresses` identify the followed repository.
    ///
    /// # Errors
    /// If the repository or the folder cannot be read.
    pub(super) async fn read(
        head: &Head,
        folder: &str,
        addresses: &[String],
        options: &FollowOptions,
    ) -> Result<Self, Failure> {
        let mut checkout = Checkout::new(head.read_snapshot().await?)?;
        let mut folder = require_path(&mut checkout, Path::new(folder)).await?;
        if let Some(parent) = find_rendered_folder(&folder) {
            folder = parent.to_owned();
        }

        let mut found = Self {
            head: head.commit().to_owned(),
            ..Self::default()
        };
        let documents = Box::pin(found.read_folder(&mut checkout, &folder, options.recursive))
            .await
            .map_err(|failure| failure.map_text(|text| checkout.shorten_paths(text)))?;
        found.pathspecs = checkout.list_pathspecs();

        let is_own = |address: &str| addresses.contains(&Address(address.to_owned()).identify());
        let limited = list_limited_projects(&documents);
        for Document { content, file } in &documents {
            let definition = match file {
                Some(file) => vec![format!(":(top,literal){file}")],
                None => found.pathspecs.clone(),
            };
            let name = content["metadata"]["name"]
                .as_str()
                .or(file.as_deref())
                .unwrap_or_default();
            let kind = content["kind"].as_str().unwrap_or_default();
            if let Some(skip) = judge_other_kind(content) {
                found.skipped.insert(format!("{kind}/{name}"), skip);
                continue;
            }

            match read_application(content, &is_own) {
                Ok(_) if limited.contains(&&content["spec"]["project"]) => {
                    let reason = "Marea cannot honor the syncWindows of its project".to_owned();
                    found.skip(name, Skip::Unsupported(reason));
                }
                Ok(application) => {
                    found.add_subject(Subject::from_application(application, definition, options))
                }
                Err(skip) => found.skip(name, skip),
            }
        }

        if found.subjects.len() > MAX_APPLICATIONS {
            return Err(Failure::failed(format!(
                "the folder has more than {MAX_APPLICATIONS} Applications; split it"
            )));
        }
        Ok(found)
    }

    async fn read_folder(
        &mut self,
        checkout: &mut Checkout,
        folder: &Path,
        recursive: bool,
    ) -> Result<Vec<Document>, Failure> {
        if !checkout.is_folder(folder) {
            return self.read_files(checkout, folder, true).await;
        }

        let overlay_files = kustomization::FILE_NAMES.map(|name| folder.join(name));
        let chart_file = folder.join(chart::FILE_NAME);
        checkout.include(&overlay_files).await?;
        checkout.watch(&chart_file);
        if overlay_files.iter().any(|file| checkout.exists(file)) {
            let inputs = provide_overlay(checkout, folder).await?;
            let sources = prepare_input(checkout, &inputs, None)
                .await?
                .read_for_check()
                .await?;
            let objects = sources
                .files
                .iter()
                .flat_map(|file| parse_documents(&file.content));
            return Ok(objects
                .map(|content| Document {
                    content,
                    file: None,
                })
                .collect());
        }
        if checkout.exists(&chart_file) {
            return Err(Failure::failed(format!(
                "{} is a chart; commit the Applications that it renders as files",
                folder.display()
            )));
        }
        self.read_files(checkout, folder, recursive).await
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
                let reason = checkout.shorten_paths(failure.message());
                self.skip(&other.to_string_lossy(), Skip::Unsupported(reason));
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
                let reason = "Marea does not render Jsonnet".to_owned();
                self.skip(&file.to_string_lossy(), Skip::Unsupported(reason));
            }
        }

        let place = checkout.locate(path);
        let mut documents = vec![];
        if !place.exists() {
            return Ok(documents);
        }
        for source in read_plain_files(&place, recursive)? {
            let file =
                folder.join(source.map_or_else(|problem| problem.file, |source| source.name));
            let name = file.to_string_lossy();
            match read_documents(&checkout.locate(&file)) {
                Ok(contents) => documents.extend(contents.into_iter().map(|content| Document {
                    content,
                    file: Some(name.to_string()),
                })),
                Err(failure) => self.skip(
                    &name,
                    Skip::Unsupported(checkout.shorten_paths(failure.message())),
                ),
            }
        }
        Ok(documents)
    }

    fn add_subject(&mut self, subject: Subject) {
        let name = subject.name.clone();
        if self.subjects.contains_key(&name) || self.skipped.contains_key(name.as_str()) {
            self.skip(name.as_str(), Skip::Unsupported(String::new()));
        } else {
            Arc::make_mut(&mut self.subjects).insert(name, subject);
        }
    }

    /// Of several Applications with one name, none is followed.
    fn skip(&mut self, name: &str, mut reason: Skip) {
        let followed = name
            .parse::<TaskName>()
            .ok()
            .and_then(|name| Arc::make_mut(&mut self.subjects).remove(&name));
        if followed.is_some() || self.skipped.contains_key(name) {
            reason = Skip::Unsupported("several Applications have this name".to_owned());
        }
        self.skipped.insert(name.to_owned(), reason);
    }

    /// Returns the number of applications and files that are meant to be followed, but are not.
    pub(super) fn count_unsupported(&self) -> usize {
        self.skipped
            .values()
            .filter(|skip| matches!(skip, Skip::Unsupported(_)))
            .count()
    }
}

/// Returns the names of the projects that allow syncs only at some times.
fn list_limited_projects(documents: &[Document]) -> Vec<&Value> {
    let contents = documents.iter().map(|document| &document.content);
    contents
        .filter(|content| {
            content["kind"] == "AppProject" && !content["spec"]["syncWindows"][0].is_null()
        })
        .map(|project| &project["metadata"]["name"])
        .collect()
}

/// Returns why an object of the folder is not followed; `None` for an Application.
fn judge_other_kind(object: &Value) -> Option<Skip> {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    let labels = &object["metadata"]["labels"];
    let is_setting_of_argo = labels["app.kubernetes.io/part-of"] == "argocd"
        || labels["argocd.argoproj.io/secret-type"].is_string();

    let reason = match object["kind"].as_str().unwrap_or_default() {
        "Application" if version.starts_with("argoproj.io/") => return None,
        "ApplicationSet" => "it is an ApplicationSet; write its Applications into files",
        "AppProject" | "Namespace" => {
            return Some(Skip::Idle(
                "the tenant's namespaces and permissions replace it".to_owned(),
            ));
        }
        _ if is_setting_of_argo => {
            return Some(Skip::Idle("it is a setting of Argo CD".to_owned()));
        }
        _ => "it is no Application; move it into the folder of one",
    };
    Some(Skip::Unsupported(reason.to_owned()))
}
