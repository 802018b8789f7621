//! Begins the checks of a command's tasks: reads the tasks, then the repository, and the Applications in it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use cli_base::{CommandResult, failure::Failure};
use client::Client;
use futures::{StreamExt as _, stream};
use task_model::{Provenance, TaskName, TaskStatus, api::FollowReport, provenance::shorten_text};

use super::{
    address::Address,
    applications::Applications,
    branches::Branches,
    check::{HeadCheck, HeadState},
    head::NewestCommit,
    output::Printer,
    repository::Repository,
    siblings::Siblings,
    snapshot::Head,
    subject::Subject,
    task::{Round, TaskFollower},
};
use crate::{argo::Skip, options::FollowOptions};

/// Maximum number of tasks that are read at the same time.
const CONCURRENT_READS: usize = 8;
/// Topic of the lines about the folder with the Applications. No task has this name.
const FOLDER_TOPIC: &str = "--apps";

/// A follower with what its check begins with.
pub(super) type DueCheck = (TaskFollower, Result<Round, Failure>);

/// The tasks of a command.
pub(super) struct Rounds<'a> {
    client: &'a Client,
    options: &'a FollowOptions,
    repository: Arc<Repository>,
    /// The parts of a report that all tasks share.
    source: FollowReport,
    /// Texts by which an Application can name the repository.
    addresses: Vec<String>,
    /// Without --apps, has the only task.
    pub applications: Applications,
    /// Error of the last attempt to read them.
    pub failure: Option<Failure>,
    /// False until the server knows about the tasks that are no longer followed.
    has_reported_skips: bool,
    idle: BTreeMap<TaskName, TaskFollower>,
    /// Tasks whose check is in progress.
    busy: BTreeSet<TaskName>,
}

impl<'a> Rounds<'a> {
    pub(super) async fn new(
        client: &'a Client,
        options: &'a FollowOptions,
    ) -> Result<Self, Failure> {
        let repository = Repository::new(Address(options.repository.clone()))?;
        let mut applications = Applications::default();
        let mut addresses = vec![repository.address.identify()];
        match &options.name {
            Some(name) => {
                let subject = Subject::from_options(name, options);
                applications.subjects = Arc::new([(name.clone(), subject)].into());
            }
            None => addresses.extend(
                repository
                    .find_origin()
                    .await
                    .map(|origin| origin.identify()),
            ),
        }

        let apps = match (&options.apps, options.find_branch()) {
            (Some(folder), Some(branch)) => format!("{folder}, branch {branch}"),
            (folder, _) => folder.clone().unwrap_or_default(),
        };
        let source = FollowReport {
            repository: shorten_text(&repository.address.describe()),
            apps: shorten_text(&apps),
            every_seconds: if options.once {
                0
            } else {
                options.every.as_secs().try_into().unwrap_or(u32::MAX)
            },
            ..FollowReport::default()
        };
        let (idle, busy) = Default::default();
        Ok(Self {
            client,
            options,
            repository,
            source,
            addresses,
            applications,
            failure: None,
            has_reported_skips: true,
            idle,
            busy,
        })
    }

    /// Returns the checks of all tasks that are neither busy nor `done`.
    pub(super) async fn begin_checks(
        &mut self,
        done: &BTreeSet<TaskName>,
        printer: &mut Printer,
    ) -> Vec<DueCheck> {
        let mut tasks = BTreeMap::new();
        let (branches, definitions) = loop {
            let names = self
                .list_due(done)
                .into_iter()
                .filter(|name| !tasks.contains_key(name));
            let reads = names.map(async |name| {
                let task = read_task(self.client, &name).await;
                (name, task)
            });
            let read: Vec<_> = stream::iter(reads)
                .buffer_unordered(CONCURRENT_READS)
                .collect()
                .await;
            tasks.extend(read);

            let branches = Branches::read(&self.repository).await;
            let definitions =
                Box::pin(self.update_applications(branches.as_deref(), printer)).await;
            // The task of a new Application has to be read before the repository, too.
            if self
                .list_due(done)
                .iter()
                .all(|name| tasks.contains_key(name))
            {
                break (branches, definitions);
            }
        };

        let repository = branches.map(|branches| {
            let subjects = &self.applications.subjects;
            (
                Siblings::new(self.client, &self.source, subjects, &branches),
                branches,
            )
        });
        let repository = repository
            .as_ref()
            .map(|(siblings, branches)| (&**branches, siblings));
        let mut checks = vec![];
        for name in self.list_due(done) {
            let subject = &self.applications.subjects[&name];
            let commit = self.find_commit(subject, repository, definitions.as_ref());
            let task = tasks.remove(&name).expect("each task was read");
            let round = task.map(|task| Round { task, commit });

            let known = self
                .idle
                .remove(&name)
                .filter(|follower| follower.subject() == subject);
            checks.push((
                known.unwrap_or_else(|| {
                    TaskFollower::new(self.client, subject.clone(), &self.source)
                }),
                round,
            ));
            self.busy.insert(name);
        }
        checks
    }

    /// Takes a follower back after its check.
    pub(super) fn end_check(&mut self, follower: TaskFollower) {
        let name = follower.subject().name.clone();
        self.busy.remove(&name);

        if self.applications.subjects.contains_key(&name) {
            self.idle.insert(name, follower);
        } else {
            // Its report may have replaced the one that says so.
            self.has_reported_skips = false;
        }
    }

    fn list_due(&self, done: &BTreeSet<TaskName>) -> Vec<TaskName> {
        let names = self.applications.subjects.keys();
        names
            .filter(|name| !self.busy.contains(name) && !done.contains(name))
            .cloned()
            .collect()
    }

    /// Returns the head of a task, or the check of a repository that does not answer.
    fn find_commit(
        &self,
        subject: &Subject,
        repository: Result<(&Branches, &Arc<Siblings>), &Failure>,
        definitions: Option<&Arc<Head>>,
    ) -> Result<NewestCommit, Box<HeadCheck>> {
        let unreadable = |failure: &Failure| {
            Box::new(HeadCheck::of_failure(
                HeadState::Unreadable,
                failure,
                Provenance::default(),
            ))
        };
        let (branches, siblings) = repository.map_err(unreadable)?;
        // The Applications of an earlier commit may be outdated.
        if let Some(failure) = &self.failure {
            return Err(unreadable(failure));
        }

        let head = branches.find_head(subject.branch.as_deref());
        Ok(NewestCommit {
            head: head.map_err(|failure| unreadable(&failure))?,
            definitions: definitions.cloned(),
            siblings: siblings.clone(),
        })
    }

    /// Reads the Applications again if they have changed, and returns their commit. Does nothing without --apps.
    async fn update_applications(
        &mut self,
        branches: Result<&Branches, &Failure>,
        printer: &mut Printer,
    ) -> Option<Arc<Head>> {
        let folder = self.options.apps.as_deref()?;
        let read = match branches {
            Ok(branches) => self.read_applications(branches, folder, printer).await,
            Err(failure) => Err(Failure::failed(failure.message()).with_summary(failure.summary())),
        };
        let head = match read {
            Ok(head) => head,
            Err(failure) => {
                if !self.options.once {
                    printer.report(FOLDER_TOPIC, &format!("error: {}", failure.message()));
                }
                self.failure = Some(failure);
                return None;
            }
        };

        self.failure = None;
        if !self.has_reported_skips {
            match Box::pin(self.report_skips(&head, folder, printer)).await {
                Ok(()) => self.has_reported_skips = true,
                Err(failure) => {
                    printer.report(FOLDER_TOPIC, &format!("error: {}", failure.message()))
                }
            }
        }
        Some(head)
    }

    async fn read_applications(
        &mut self,
        branches: &Branches,
        folder: &str,
        printer: &mut Printer,
    ) -> Result<Arc<Head>, Failure> {
        let head = branches.find_head(self.options.find_branch())?;
        let known = &mut self.applications;
        if self.failure.is_none()
            && !known.head.is_empty()
            && head
                .list_equal_commits(&known.head, &known.pathspecs)
                .await?
                .contains(&known.head)
        {
            head.commit().clone_into(&mut known.head);
            return Ok(head);
        }

        let found = Box::pin(Applications::read(
            &head,
            folder,
            &self.addresses,
            self.options,
        ))
        .await?;
        printer.forget(FOLDER_TOPIC);
        self.idle
            .retain(|name, _| found.subjects.contains_key(name));
        for (name, skip) in &found.skipped {
            let (Skip::Idle(reason) | Skip::Unsupported(reason)) = skip;
            let label = if matches!(skip, Skip::Idle(_)) {
                "note"
            } else {
                "error"
            };
            printer.report(name, &format!("{label}: {name}: skipped: {reason}"));
        }
        if found.subjects.is_empty() && !self.options.once {
            printer.report(
                FOLDER_TOPIC,
                &format!("error: {folder} has no Application that can be followed"),
            );
        }

        *known = found;
        self.has_reported_skips = false;
        Ok(head)
    }

    /// Reports for each task that has lost its Application why, and that no further check follows.
    async fn report_skips(
        &self,
        head: &Head,
        folder: &str,
        printer: &mut Printer,
    ) -> CommandResult {
        let Applications {
            subjects,
            skipped,
            pathspecs,
            ..
        } = &self.applications;
        for followed in self.client.list_follows().await? {
            let earlier = followed.status.report;
            if (&earlier.repository, &earlier.apps) != (&self.source.repository, &self.source.apps)
            {
                continue;
            }
            let id = followed.task.to_string();
            let name = match self.client.get_status(&id).await {
                Err(error) if error.status() == Some(404) => continue,
                task => task?.name,
            };
            if subjects.contains_key(&name) {
                continue;
            }

            let (problem, refused) = match skipped.get(name.as_str()) {
                Some(Skip::Idle(reason)) => {
                    (format!("the Application is skipped: {reason}"), false)
                }
                Some(Skip::Unsupported(reason)) => {
                    (format!("the Application is skipped: {reason}"), true)
                }
                // Nobody knows which Applications a file with an error has.
                None => (
                    format!(
                        "{folder} no longer has a valid Application of this name; the task stays as it is"
                    ),
                    skipped
                        .keys()
                        .any(|file| crate::sources::has_known_name(file.as_ref())),
                ),
            };
            let problem = shorten_text(&problem);
            if earlier.problem == problem {
                continue;
            }
            printer.report(
                &format!("{name}/ended"),
                &format!("note: {name}: no longer followed; its task stays as it is"),
            );

            let Provenance {
                commit: changed_by,
                author,
                ..
            } = head.find_last_change(pathspecs).await?.provenance;
            let commit = head.commit().to_owned();
            let report = FollowReport {
                commit,
                changed_by,
                author,
                problem,
                refused,
                every_seconds: 0,
                ..earlier
            };
            match self.client.report_follow(&id, &report).await {
                Err(error) if !error.has_code("rolled-back") => return Err(error.into()),
                _ => {}
            }
        }
        Ok(())
    }
}

pub(super) async fn run_check(
    (mut follower, round): DueCheck,
) -> (TaskFollower, Result<HeadCheck, Failure>) {
    let result = match round {
        Ok(round) => Box::pin(follower.check(round)).await,
        Err(failure) => Err(failure),
    };
    (follower, result)
}

/// Returns a task with all its revisions, because the follower decides from the whole history.
async fn read_task(client: &Client, name: &TaskName) -> Result<Option<TaskStatus>, Failure> {
    match client.get_whole_status(name.as_str()).await {
        // The server also accepts the end of an id, which may look like a name.
        Ok(task) => Ok((task.name == *name).then_some(task)),
        Err(error) if error.status() == Some(404) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
