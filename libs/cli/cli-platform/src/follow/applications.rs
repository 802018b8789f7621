//! Finds all Applications that the folder of `--apps` leads to, through other Applications and ApplicationSets.

use std::{collections::BTreeMap, sync::Arc};

use cli_base::failure::Failure;
use client::Client;
use serde_json::Value;
use task_model::TaskName;

use super::{
    children::ChildFinder,
    folder::Folder,
    remotes::{Remotes, copy_failure},
    snapshot::Head,
    subject::Subject,
    waves::WavePath,
};
use crate::{
    argo::{ReadingRules, Skip, TemplateCache, expand_set, name_task, read_application},
    options::FollowOptions,
};

/// Maximum number of applications of one command. Each costs three requests per check.
const MAX_APPLICATIONS: usize = 1_000;
/// Maximum number of Applications and sets on the way to an Application.
const MAX_DEPTH: usize = 10;

/// The Applications of one round.
#[derive(Default)]
pub(super) struct Applications {
    /// Those that are tasks.
    pub subjects: Arc<BTreeMap<TaskName, Subject>>,
    pub places: BTreeMap<TaskName, Place>,
    /// Those that only lead to others, with the number of their Applications and sets.
    pub parents: BTreeMap<TaskName, (Subject, usize)>,
    /// Applications, sets and files that are not followed, by name or path.
    pub skipped: BTreeMap<String, Skip>,
}

/// Where an Application comes from.
#[derive(Clone)]
pub(super) struct Place {
    /// Commit with its definition.
    pub head: Arc<Head>,
    pathspecs: Vec<String>,
    pub waves: WavePath,
    /// True below an Application without automated sync, whose changes nobody has approved.
    is_manual: bool,
    /// Why its definition may be outdated.
    pub failure: Option<Arc<Failure>>,
}

/// What is remembered between rounds.
#[derive(Default)]
pub(super) struct ApplicationReader {
    pub folder: Folder,
    pub children: ChildFinder,
    templates: TemplateCache,
    /// The Applications of each set, which stay while it cannot be expanded.
    generated: BTreeMap<String, Vec<Value>>,
}

impl ApplicationReader {
    /// # Errors
    /// If the repository or the folder cannot be read.
    pub(super) async fn read(
        &mut self,
        client: &Client,
        remotes: &Remotes,
        options: &FollowOptions,
        rules: &ReadingRules<'_>,
    ) -> Result<Applications, Failure> {
        let head = remotes.find_followed_head()?;
        self.update_folder(&head, options).await?;
        self.templates.begin_round();

        let mut tree = Tree::default();
        for (file, reason) in &self.folder.broken {
            tree.found.skip(file, Skip::Unsupported(reason.clone()));
        }
        let mut open = vec![];
        for document in &self.folder.documents {
            let pathspecs = document.file.as_ref().map_or_else(
                || self.folder.pathspecs.clone(),
                |file| vec![format!(":(top,literal){file}")],
            );
            let place = Place {
                head: head.clone(),
                pathspecs,
                waves: WavePath::default(),
                is_manual: false,
                failure: None,
            };
            open.push(Entry::new(
                document.content.clone(),
                document.file.as_deref(),
                "",
                &place,
            ));
        }

        for _ in 0..MAX_DEPTH {
            open =
                Box::pin(self.read_level(open, &mut tree, (client, remotes), options, rules)).await;
            if tree.seen.len() > MAX_APPLICATIONS {
                return Err(Failure::failed(format!(
                    "the folder leads to more than {MAX_APPLICATIONS} Applications; split it"
                )));
            }
        }
        self.generated
            .retain(|label, _| tree.seen.contains_key(label));
        for entry in open {
            tree.found.skip(
                &entry.label,
                Skip::Unsupported(format!("it is nested more than {MAX_DEPTH} levels deep")),
            );
        }

        Ok(tree.finish())
    }

    async fn update_folder(&mut self, head: &Head, options: &FollowOptions) -> Result<(), Failure> {
        let known = &mut self.folder;
        if !known.head.is_empty()
            && head
                .list_equal_commits(&known.head, &known.pathspecs)
                .await?
                .contains(&known.head)
        {
            head.commit().clone_into(&mut known.head);
            return Ok(());
        }

        *known = Box::pin(Folder::read(
            head,
            options.apps.as_deref().unwrap_or_default(),
            options,
        ))
        .await?;
        Ok(())
    }

    /// Adds the Applications among these entries, and returns the entries that they and the sets lead to.
    async fn read_level(
        &mut self,
        entries: Vec<Entry>,
        tree: &mut Tree,
        (client, remotes): (&Client, &Remotes),
        options: &FollowOptions,
        rules: &ReadingRules<'_>,
    ) -> Vec<Entry> {
        let mut next = vec![];
        let mut subjects = vec![];

        for entry in entries {
            if !tree.admit(&entry) {
                continue;
            }
            let Entry {
                content,
                label,
                mut place,
            } = entry;
            if content["kind"] == "ApplicationSet" {
                match Box::pin(expand_set(&content, rules, remotes, &mut self.templates)).await {
                    Ok(generated) => drop(self.generated.insert(label.clone(), generated)),
                    Err(failure) => {
                        tree.found
                            .skip(&label, Skip::Unsupported(failure.summary().to_owned()));
                        place.failure = Some(Arc::new(failure));
                    }
                }

                // Argo CD does not order the Applications of a set.
                next.extend(
                    self.generated
                        .get(&label)
                        .into_iter()
                        .flatten()
                        .map(|content| Entry {
                            place: place.clone(),
                            ..Entry::new(content.clone(), None, "", &place)
                        }),
                );
                continue;
            }
            match read_application(&content, rules) {
                Ok(mut application) => {
                    application.is_manual |= place.is_manual;
                    subjects.push((
                        Subject::from_application(application, place.pathspecs.clone(), options),
                        place,
                    ));
                }
                Err(skip) => tree.found.skip(&label, skip),
            }
        }

        self.children
            .update(
                client,
                remotes,
                subjects.iter().map(|(subject, _)| subject).collect(),
            )
            .await;
        for (mut subject, place) in subjects {
            if let Some(children) = self.children.get(&subject.name) {
                subject.has_children = true;
                let below = Place {
                    head: children.head.clone(),
                    pathspecs: children.pathspecs.clone(),
                    waves: place.waves.clone(),
                    is_manual: subject.is_manual,
                    failure: children
                        .failure
                        .as_ref()
                        .map(|failure| Arc::new(copy_failure(failure)))
                        .or(place.failure.clone()),
                };
                next.extend(children.argo_objects.iter().map(|content| {
                    Entry::new(content.clone(), None, subject.name.as_str(), &below)
                }));

                let are_others_idle = children.others.iter().all(|object| {
                    is_setting_of_argo(object)
                        || (object["kind"] == "Namespace" && !rules.is_cluster_wide)
                });
                if children.failure.is_none() && are_others_idle {
                    let count = children
                        .argo_objects
                        .iter()
                        .filter(|object| object["kind"] != "AppProject")
                        .count();
                    tree.found
                        .parents
                        .insert(subject.name.clone(), (subject, count));
                    continue;
                }
            }
            tree.found.add_subject(subject, place);
        }

        next
    }
}

/// An object that may be an Application or a set.
struct Entry {
    content: Value,
    /// Name of an Application's task, or `KIND/NAME`.
    label: String,
    place: Place,
}

impl Entry {
    /// `parent` is the name of the Application that has the object, and `above` the place of all its objects.
    fn new(content: Value, file: Option<&str>, parent: &str, above: &Place) -> Self {
        let name = content["metadata"]["name"]
            .as_str()
            .or(file)
            .unwrap_or_default();
        let label = match content["kind"].as_str().unwrap_or_default() {
            "Application" if is_from_argo(&content) => {
                name_task(name).map_or(name.to_owned(), |task| task.to_string())
            }
            kind => format!("{kind}/{name}"),
        };

        let wave = content["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"].as_str();
        let waves = above.waves.descend(
            parent,
            wave.and_then(|wave| wave.trim().parse().ok()).unwrap_or(0),
        );
        Self {
            content,
            label,
            place: Place {
                waves,
                ..above.clone()
            },
        }
    }
}

/// The Applications while they are collected.
#[derive(Default)]
struct Tree {
    found: Applications,
    /// Specs of the Applications and sets by label.
    seen: BTreeMap<String, Value>,
    /// Projects that allow syncs only at some times.
    limited_projects: Vec<Value>,
}

impl Tree {
    /// Returns true for a new Application or set. An Application may have itself, or one above it, among its objects.
    fn admit(
        &mut self,
        Entry {
            content,
            label,
            place,
        }: &Entry,
    ) -> bool {
        if content["kind"] == "AppProject" && !content["spec"]["syncWindows"][0].is_null() {
            self.limited_projects
                .push(content["metadata"]["name"].clone());
        }
        if let Some(skip) = judge_other_kind(content) {
            self.found.skipped.insert(label.clone(), skip);
            return false;
        }

        let Some(known) = self.seen.get(label) else {
            self.seen.insert(label.clone(), content["spec"].clone());
            return true;
        };
        if *known != content["spec"] && !place.waves.passes_through(label) {
            self.found
                .skip(label, Skip::Unsupported(SAME_NAME.to_owned()));
        }
        false
    }

    fn finish(mut self) -> Applications {
        for (label, spec) in &self.seen {
            if self.limited_projects.contains(&spec["project"])
                && !self.found.skipped.contains_key(label)
            {
                self.found.skip(
                    label,
                    Skip::Unsupported(
                        "Marea cannot honor the syncWindows of its project".to_owned(),
                    ),
                );
            }
        }
        self.found
    }
}

const SAME_NAME: &str = "several Applications have this name";

impl Applications {
    /// Of several Applications with one name, none is followed.
    fn add_subject(&mut self, subject: Subject, place: Place) {
        if !self.skipped.contains_key(subject.name.as_str()) {
            self.places.insert(subject.name.clone(), place);
            Arc::make_mut(&mut self.subjects).insert(subject.name.clone(), subject);
        }
    }

    fn skip(&mut self, label: &str, reason: Skip) {
        if let Ok(name) = label.parse::<TaskName>() {
            Arc::make_mut(&mut self.subjects).remove(&name);
            self.places.remove(&name);
            self.parents.remove(&name);
        }
        self.skipped.entry(label.to_owned()).or_insert(reason);
    }

    /// Returns the number of applications and files that are meant to be followed, but are not.
    pub(super) fn count_unsupported(&self) -> usize {
        self.skipped
            .values()
            .filter(|skip| matches!(skip, Skip::Unsupported(_)))
            .count()
    }
}

fn is_from_argo(object: &Value) -> bool {
    object["apiVersion"]
        .as_str()
        .is_some_and(|version| version.starts_with("argoproj.io/"))
}

fn is_setting_of_argo(object: &Value) -> bool {
    let labels = &object["metadata"]["labels"];
    labels["app.kubernetes.io/part-of"] == "argocd"
        || labels["argocd.argoproj.io/secret-type"].is_string()
}

/// Returns why an object is not followed; `None` for an Application or a set.
fn judge_other_kind(object: &Value) -> Option<Skip> {
    Some(match object["kind"].as_str().unwrap_or_default() {
        "Application" | "ApplicationSet" if is_from_argo(object) => return None,
        "AppProject" | "Namespace" => {
            Skip::Idle("the tenant's namespaces and permissions replace it".to_owned())
        }
        _ if is_setting_of_argo(object) => Skip::Idle("it is a setting of Argo CD".to_owned()),
        _ => Skip::Unsupported("it is no Application; move it into the folder of one".to_owned()),
    })
}
