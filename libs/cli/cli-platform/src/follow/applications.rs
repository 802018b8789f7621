//! Reads the Applications in a folder of the repository.

use std::{collections::BTreeMap, path::Path};

use cli_base::failure::Failure;
use serde_json::Value;
use task_model::TaskName;

use super::{
    address::Address,
    checkout::Checkout,
    inputs::{require_path, watch_plain_files},
    snapshot::Head,
    subject::Subject,
};
use crate::{
    argo::{Skip, read_application},
    options::FollowOptions,
    sources::{has_known_name, read_documents},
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
    pub subjects: BTreeMap<TaskName, Subject>,
    /// Applications and files that are not followed, by name or path.
    pub skipped: BTreeMap<String, Skip>,
    /// Lines about fields that have no effect.
    pub notes: Vec<String>,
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
        let folder = require_path(&mut checkout, Path::new(folder)).await?;
        let is_recursive = options.recursive || !checkout.is_folder(&folder);
        let entries = watch_plain_files(&mut checkout, &folder, is_recursive);
        let (files, others): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|path| checkout.is_file(path));
        checkout.provide(&files).await?;

        // A broken link or submodule holds up no other file.
        let mut found = Self {
            head: head.commit().to_owned(),
            ..Self::default()
        };
        for path in others {
            if let Err(failure) = checkout.provide(std::slice::from_ref(&path)).await {
                found.skip(
                    &path.to_string_lossy(),
                    Skip::Unsupported(checkout.shorten_paths(failure.message())),
                );
            }
        }
        found.pathspecs = checkout.list_pathspecs();

        for (file, _) in checkout.list_entries(&folder) {
            let place = checkout.locate(&file);
            if !has_known_name(&file) || !place.is_file() {
                continue;
            }

            let file = file.to_string_lossy();
            match read_documents(&place) {
                Ok(documents) => documents
                    .iter()
                    .for_each(|document| found.add_document(document, &file, addresses, options)),
                Err(failure) => found.skip(
                    &file,
                    Skip::Unsupported(checkout.shorten_paths(failure.message())),
                ),
            }
        }

        if found.subjects.len() > MAX_APPLICATIONS {
            return Err(Failure::failed(format!(
                "the folder has more than {MAX_APPLICATIONS} Applications; split it"
            )));
        }
        Ok(found)
    }

    fn add_document(
        &mut self,
        document: &Value,
        file: &str,
        addresses: &[String],
        options: &FollowOptions,
    ) {
        if !document["apiVersion"]
            .as_str()
            .is_some_and(|version| version.starts_with("argoproj.io/"))
        {
            return;
        }
        let name = document["metadata"]["name"].as_str().unwrap_or(file);
        if document["kind"] == "ApplicationSet" {
            let reason = "it is an ApplicationSet; write its Applications into files".to_owned();
            return self.skip(&format!("ApplicationSet/{name}"), Skip::Unsupported(reason));
        }
        if document["kind"] != "Application" {
            let kind = document["kind"].as_str().unwrap_or_default();
            return self.skip(
                &format!("{kind}/{name}"),
                Skip::Foreign("its kind is not `Application`".to_owned()),
            );
        }

        let is_own = |address: &str| addresses.contains(&Address(address.to_owned()).identify());
        match read_application(document, &is_own) {
            Err(skip) => self.skip(name, skip),
            Ok(application)
                if self.subjects.contains_key(&application.name)
                    || self.skipped.contains_key(name) =>
            {
                self.skip(name, Skip::Unsupported(String::new()));
            }
            Ok(application) => {
                if !application.ignored.is_empty() {
                    self.notes.push(format!(
                        "{name}: without effect: {}",
                        application.ignored.join(", ")
                    ));
                }
                let subject = Subject::from_application(application, file.to_owned(), options);
                self.subjects.insert(subject.name.clone(), subject);
            }
        }
    }

    /// Of several Applications with one name, none is followed.
    fn skip(&mut self, name: &str, mut reason: Skip) {
        let followed = name
            .parse::<TaskName>()
            .ok()
            .and_then(|name| self.subjects.remove(&name));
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
