//! The source of one followed task, and the options of its revisions.

use std::fs;

use client::RevisionOptions;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use task_model::{TaskName, api::FollowReport};

use super::fingerprint::Fingerprint;
use crate::{
    argo::{Application, ObjectRules, Pruning},
    options::{ChartOptions, FollowOptions},
};

/// A task with its source. The options of the command define it, or an Application does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Subject {
    pub name: TaskName,
    /// `None` for the default branch.
    pub branch: Option<String>,
    pub path: String,
    pub recursive: bool,
    pub repair: bool,
    /// True if an Application may continue a task from another source.
    pub adopts: bool,
    pub chart: ChartOptions,
    pub options: RevisionOptions,
    /// `source` of the Application; null without one.
    pub source: Value,
    /// Pathspecs of the files that define the Application; empty without one.
    pub definition: Vec<String>,
    pub rules: ObjectRules,
    /// True if the command confirms the prune that the Application lets wait for a confirmation.
    pub confirms_prune: bool,
}

impl Subject {
    pub(super) fn from_options(name: &TaskName, command: &FollowOptions) -> Self {
        let options = RevisionOptions {
            delete_after: command.delete_after.clone(),
            namespace: command.chart.namespace.clone(),
            undo_edits: command.repair,
            ..command.revision_options.clone().into()
        };
        Self {
            name: name.clone(),
            branch: command.find_branch().map(str::to_owned),
            path: command.path.clone(),
            recursive: command.recursive,
            repair: command.repair,
            adopts: command.adopt.contains(name),
            chart: command.chart.clone(),
            options,
            source: Value::Null,
            definition: vec![],
            rules: ObjectRules::default(),
            confirms_prune: false,
        }
    }

    /// Returns the task of another follower, as far as its report shows.
    pub(super) fn from_report(name: &TaskName, report: &FollowReport) -> Self {
        Self {
            name: name.clone(),
            branch: (!report.branch.is_empty()).then(|| report.branch.clone()),
            path: report.path.clone(),
            recursive: true,
            repair: false,
            adopts: false,
            chart: ChartOptions::default(),
            options: RevisionOptions::default(),
            source: Value::Null,
            definition: vec![],
            rules: ObjectRules::default(),
            confirms_prune: false,
        }
    }

    pub(super) fn from_application(
        application: Application,
        definition: Vec<String>,
        command: &FollowOptions,
    ) -> Self {
        let Application {
            name,
            branch,
            path,
            namespace,
            target,
            repair,
            source,
            pruning,
            keeps_objects,
            rules,
        } = application;
        let mut subject = Self::from_options(&name, command);

        subject.repair |= repair;
        subject.options.undo_edits = subject.repair;
        subject.options.target = target.or(subject.options.target);
        subject.options.namespace.clone_from(&namespace);
        subject.options.no_prune = (pruning != Pruning::Always).then_some(true);
        subject.options.keep_objects = keeps_objects;
        subject.chart.namespace = namespace;
        Self {
            branch,
            path,
            recursive: false,
            source,
            definition,
            rules,
            confirms_prune: pruning == Pruning::Confirmed && subject.options.confirm_prune,
            ..subject
        }
    }

    pub(super) fn has_application(&self) -> bool {
        !self.definition.is_empty()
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

    /// Returns the fingerprint of a revision from this head. `token` is that of the follower.
    pub(super) fn take_fingerprint(&self, head: &str, token: Option<&str>) -> Fingerprint {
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

        let mut definition = vec![json!([self.source, namespace]).to_string().into_bytes()];
        if self.rules.changes_objects() {
            definition.push(json!(self.rules).to_string().into_bytes());
        }
        let options = RevisionOptions {
            namespace: None,
            ..self.options.clone()
        };
        Fingerprint {
            values: Some(hash_parts(&parts)),
            definition: if self.has_application() {
                hash_parts(&definition)
            } else {
                String::new()
            },
            head: head.to_owned(),
            files: String::new(),
            options: options
                .revision_query()
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect(),
        }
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
