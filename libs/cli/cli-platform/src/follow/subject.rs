//! The sources of one followed task, and the options of its revisions.

use std::fs;

use cli_base::failure::Failure;
use client::RevisionOptions;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use task_model::{TaskName, api::FollowReport, provenance::shorten_text};

use super::{fingerprint::Fingerprint, source_versions::Versions};
use crate::{
    argo::{Application, GitRevision, ObjectRules, Origin, Pruning, Source},
    options::{ChartOptions, FollowOptions},
    repository_address::Address,
};

/// A task with its sources. The options of the command define it, or an Application does.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Subject {
    pub name: TaskName,
    pub sources: Vec<Source>,
    /// Path of the first source that has objects, or the name of its chart.
    pub path: String,
    pub recursive: bool,
    pub repair: bool,
    /// True if an Application may continue a task from another source.
    pub adopts: bool,
    pub chart: ChartOptions,
    pub options: RevisionOptions,
    /// Name of the Application; `None` without one.
    pub application: Option<String>,
    /// Pathspecs of the files that define the Application.
    pub definition: Vec<String>,
    pub managed_namespace: Option<Value>,
    pub rules: ObjectRules,
    /// True if the command confirms the prune that the Application lets wait for a confirmation.
    pub confirms_prune: bool,
    /// True if each change needs an approval.
    pub is_manual: bool,
    /// True if the Applications among its objects are followed.
    pub has_children: bool,
}

impl Subject {
    fn new(name: &TaskName, sources: Vec<Source>) -> Self {
        let path = sources.iter().find_map(|source| match &source.origin {
            Origin::Git { path, .. } => path.clone(),
            Origin::Chart(chart) => Some(shorten_text(&chart.name)),
        });

        Self {
            name: name.clone(),
            sources,
            path: path.unwrap_or_else(|| ".".to_owned()),
            recursive: false,
            repair: false,
            adopts: false,
            chart: ChartOptions::default(),
            options: RevisionOptions::default(),
            application: None,
            definition: vec![],
            managed_namespace: None,
            rules: ObjectRules::default(),
            confirms_prune: false,
            is_manual: false,
            has_children: false,
        }
    }

    fn with_options(self, command: &FollowOptions) -> Self {
        let options = RevisionOptions {
            delete_after: command.delete_after.clone(),
            namespace: command.chart.namespace.clone(),
            undo_edits: command.repair,
            ..command.revision_options.clone().into()
        };

        Self {
            repair: command.repair,
            adopts: command.adopt.contains(&self.name),
            chart: command.chart.clone(),
            options,
            ..self
        }
    }

    pub(super) fn from_options(name: &TaskName, command: &FollowOptions) -> Result<Self, Failure> {
        let origin = match command.chart.find_reference()? {
            Some(chart) => Origin::Chart(chart),
            None => build_origin(command.find_branch(), &command.path),
        };

        let mut subject = Self::new(name, vec![Source::new(origin)]).with_options(command);
        subject.recursive = command.recursive;
        if command.repository.is_none() {
            for file in &mut subject.chart.values {
                *file = std::path::absolute(&file)?;
            }
        }
        Ok(subject)
    }

    /// Returns the task of another follower, as far as its report shows.
    pub(super) fn from_report(name: &TaskName, report: &FollowReport) -> Self {
        let branch = (!report.branch.is_empty()).then_some(report.branch.as_str());
        Self {
            recursive: true,
            ..Self::new(name, vec![Source::new(build_origin(branch, &report.path))])
        }
    }

    pub(super) fn from_application(
        application: Application,
        definition: Vec<String>,
        command: &FollowOptions,
    ) -> Self {
        let Application {
            name,
            task,
            sources,
            namespace,
            managed_namespace,
            target,
            is_manual,
            repair,
            pruning,
            keeps_objects,
            rules,
        } = application;

        let mut subject = Self::new(&task, sources).with_options(command);
        subject.repair |= repair;
        subject.options.undo_edits = subject.repair;
        subject.options.target = target.or(subject.options.target);
        subject.options.namespace.clone_from(&namespace);
        subject.options.no_prune = (pruning != Pruning::Always).then_some(true);
        subject.options.keep_objects = keeps_objects;
        subject.chart.namespace = namespace;

        Self {
            application: Some(name),
            definition,
            managed_namespace,
            rules,
            confirms_prune: pruning == Pruning::Confirmed && subject.options.confirm_prune,
            is_manual,
            ..subject
        }
    }

    pub(super) fn has_application(&self) -> bool {
        self.application.is_some()
    }

    /// Returns the first source in Git, whose history decides which commit has changed the task.
    pub(super) fn find_main_revision(&self) -> Option<&GitRevision> {
        self.sources.iter().find_map(|source| match &source.origin {
            Origin::Git { revision, .. } => Some(revision),
            Origin::Chart(_) => None,
        })
    }

    /// Returns true if one of its sources is not in the followed repository.
    pub(super) fn has_outside_source(&self) -> bool {
        self.sources.iter().any(|source| !matches!(&source.origin, Origin::Git { revision, .. } if revision.repository.is_none()))
    }

    /// Returns true if a source besides the main one can get another version without a commit.
    pub(super) fn has_moving_source(&self) -> bool {
        self.sources.iter().any(|source| match &source.origin {
            Origin::Chart(chart) => !chart.is_exact(),
            Origin::Git { revision, .. } => {
                Some(revision) != self.find_main_revision()
                    && !revision
                        .name
                        .as_deref()
                        .is_some_and(task_model::provenance::is_commit_id)
            }
        })
    }

    /// Describes its sources; empty if that is one path of the followed repository, whose address is `followed`.
    pub(super) fn describe_sources(&self, followed: &str) -> String {
        if self.sources.len() == 1 && !self.has_outside_source() {
            return String::new();
        }

        let described = self.sources.iter().map(|source| match &source.origin {
            Origin::Chart(chart) => chart.to_string(),
            Origin::Git { revision, path } => {
                let repository = revision
                    .repository
                    .clone()
                    .map_or(followed.to_owned(), |other| Address(other).describe());
                let name = revision
                    .name
                    .as_ref()
                    .map(|name| format!(" at {name}"))
                    .unwrap_or_default();
                format!(
                    "{} in {repository}{name}",
                    path.as_deref().unwrap_or("values")
                )
            }
        });
        shorten_text(&described.collect::<Vec<_>>().join("; "))
    }

    /// Returns the options without those that only new files can have.
    pub(super) fn derive_revert_options(&self) -> RevisionOptions {
        RevisionOptions {
            namespace: None,
            delete_after: None,
            keep_objects: false,
            ..self.options.clone()
        }
    }

    /// Returns the fingerprint of a revision from these versions. `token` is that of the follower.
    pub(super) fn take_fingerprint(&self, versions: &Versions, token: Option<&str>) -> Fingerprint {
        let ChartOptions {
            values,
            set,
            namespace,
            ..
        } = &self.chart;
        let names: Vec<_> = values.iter().map(|file| file.to_string_lossy()).collect();
        let mut parts = vec![
            json!([names, namespace, self.recursive])
                .to_string()
                .into_bytes(),
        ];

        // Reading a pipe would empty it.
        let outside = values
            .iter()
            .filter(|file| file.is_absolute() && file.is_file());
        parts.extend(outside.map(|file| fs::read(file).unwrap_or_default()));
        parts.extend(set.iter().map(|pair| pair.as_bytes().to_vec()));
        if parts.len() > 1 {
            // So the hash confirms no guess of a secret value.
            parts.push(token.unwrap_or_default().as_bytes().to_vec());
        }

        let options = RevisionOptions {
            namespace: None,
            ..self.options.clone()
        };
        Fingerprint {
            values: Some(hash_parts(&parts)),
            definition: self.hash_definition(versions),
            head: versions.head.commit().to_owned(),
            files: String::new(),
            options: options
                .revision_query()
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect(),
        }
    }

    /// Returns the hash of everything besides the head on which the effect of an approval depends.
    pub(super) fn hash_for_approval(&self, versions: &Versions) -> String {
        let parts = json!([
            self.hash_definition(versions),
            self.sources,
            self.options.target
        ]);
        hash_parts(&[parts.to_string().into_bytes()])
    }

    /// Returns the hash of the Application and of the sources besides the head; empty without either.
    pub(super) fn hash_definition(&self, versions: &Versions) -> String {
        let is_plain = self.sources.len() == 1 && !self.has_outside_source();
        if is_plain && !self.has_application() {
            return String::new();
        }

        let mut parts = vec![json!([self.sources[0].settings, self.chart.namespace])];
        if self.rules.changes_objects() {
            parts.push(json!(self.rules));
        }
        if !is_plain {
            parts.push(json!([self.sources, versions.list_pins()]));
        }
        parts.extend(self.managed_namespace.clone());
        hash_parts(
            &parts
                .iter()
                .map(|part| part.to_string().into_bytes())
                .collect::<Vec<_>>(),
        )
    }
}

fn build_origin(branch: Option<&str>, path: &str) -> Origin {
    Origin::Git {
        revision: GitRevision {
            repository: None,
            name: branch.map(str::to_owned),
        },
        path: Some(path.to_owned()),
    }
}

/// Returns the hash of a list of files. With the token, it confirms no guess of their content.
pub(super) fn hash_files(list: Vec<u8>, token: Option<&str>) -> String {
    hash_parts(&[list, token.unwrap_or_default().into()])
}

fn hash_parts(parts: &[Vec<u8>]) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part.len().to_le_bytes());
        hasher.update(part);
    }
    hex::encode(&hasher.finalize()[..16])
}
