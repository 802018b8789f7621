//! Begins the checks of a command's tasks: reads the tasks, then the repository, and the Applications in it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use cli_base::{CommandResult, failure::Failure};
use client::Client;
use futures::{StreamExt, stream};
use task_model::{
    Provenance, TaskName, TaskStatus,
    api::{CommitApproval, FollowReport},
    provenance::shorten_text,
};
use tokio::sync::watch;

use super::{
    applications::{ApplicationReader, Applications},
    branches::Branches,
    check::{HeadCheck, HeadState},
    output::Printer,
    overview::Overview,
    remotes::{Downloads, Remotes, copy_failure},
    repository::{Repository, create_empty_repository},
    siblings::Siblings,
    snapshot::Head,
    subject::Subject,
    task::{Round, RoundView, TaskFollower},
    waves::{Progress, ProgressBoard, find_unfinished},
};
use crate::{
    argo::{ReadingRules, Skip},
    options::FollowOptions,
    repository_address::Address,
};

/// Maximum number of tasks that are read at the same time.
const CONCURRENT_READS: usize = 8;
/// Topic of the lines about the folder with the Applications. No task has this name.
const FOLDER_TOPIC: &str = "--apps";

/// A follower with what its check begins with.
pub(super) struct DueCheck {
    client: Client,
    follower: TaskFollower,
    round: Result<Round, Failure>,
    /// The Applications of earlier sync waves.
    earlier: ProgressBoard,
    progress: watch::Sender<Progress>,
}

/// The tasks of a command.
pub(super) struct Rounds<'a> {
    client: &'a Client,
    options: &'a FollowOptions,
    repository: Arc<Repository>,
    /// The parts of a report that all tasks share.
    pub source: FollowReport,
    /// Texts by which an Application can name the repository.
    addresses: Vec<String>,
    /// Whether the tenant may apply every kind; `None` until the server has said it.
    is_cluster_wide: Option<bool>,
    /// The repositories of the last round.
    remotes: Option<Arc<Remotes>>,
    /// True if that round has checked all tasks.
    was_complete: bool,
    reader: ApplicationReader,
    overview: Overview,
    board: ProgressBoard,
    /// Tasks that waited for another task in their last check. That one continues without help.
    waiting: BTreeSet<TaskName>,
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
        let repository = match &options.repository {
            Some(address) => Repository::new(Address(address.clone()))?,
            None => create_empty_repository().await?,
        };
        let mut applications = Applications::default();
        let mut addresses = vec![repository.address.identify()];
        let name = match (&options.name, options.chart.find_reference()?) {
            (None, Some(chart)) => Some(chart.find_own_name().parse().map_err(|_| {
                Failure::usage("the chart's name is none for a task; add --name NAME")
            })?),
            (name, _) => name.clone(),
        };
        match &name {
            Some(name) => {
                let subject = Subject::from_options(name, options)?;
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
            repository: if options.repository.is_some() {
                shorten_text(&repository.address.describe())
            } else {
                String::new()
            },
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
            is_cluster_wide: None,
            remotes: None,
            was_complete: false,
            reader: ApplicationReader::default(),
            overview: Overview::default(),
            board: ProgressBoard::new(),
            waiting: BTreeSet::new(),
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
        let (remotes, approvals) = loop {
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

            // Before the repository, which has each approved commit by then.
            let approvals = self.read_approvals().await;
            let is_first = self.remotes.is_none();
            let remotes = Box::pin(self.read_repositories(printer)).await;
            // The task of a new Application has to be read before the repository, too.
            if self
                .list_due(done)
                .iter()
                .all(|name| tasks.contains_key(name))
            {
                self.was_complete = done.is_empty() && self.busy.is_empty() && !is_first;
                break (remotes, approvals);
            }
        };

        let shared = remotes.map(|remotes| {
            (
                Siblings::new(
                    self.client,
                    &self.source,
                    &self.applications.subjects,
                    &remotes,
                ),
                remotes,
            )
        });
        let due = self.list_due(done);
        self.board
            .retain(|name, _| self.applications.subjects.contains_key(name));
        for name in &due {
            self.board
                .entry(name.clone())
                .or_insert_with(|| watch::Sender::new(Progress::Unknown))
                .send_replace(Progress::Unknown);
        }

        let mut checks = vec![];
        for name in due {
            let subject = &self.applications.subjects[&name];
            let place = self.applications.places.get(&name);
            let view = match (
                &shared,
                place.and_then(|place| place.failure.as_deref()),
                &approvals,
            ) {
                (Err(failure), _, _) | (_, Some(failure), _) => Err(copy_failure(failure)),
                (_, _, Err(failure)) if subject.is_manual => Err(copy_failure(failure)),
                (Ok((siblings, remotes)), ..) => Ok(RoundView {
                    remotes: remotes.clone(),
                    siblings: siblings.clone(),
                    definitions: place.map(|place| place.head.clone()),
                    approval: approvals
                        .as_ref()
                        .ok()
                        .and_then(|approvals| approvals.get(name.as_str()))
                        .cloned(),
                }),
            };

            let task = tasks.remove(&name).expect("each task was read");
            let known = self
                .idle
                .remove(&name)
                .filter(|follower| follower.subject() == subject);
            checks.push(DueCheck {
                client: self.client.clone(),
                follower: known.unwrap_or_else(|| {
                    TaskFollower::new(self.client, subject.clone(), &self.source)
                }),
                round: task.map(|task| Round { task, view }),
                earlier: self.list_earlier(&name),
                progress: self.board[&name].clone(),
            });
            self.busy.insert(name);
        }
        checks
    }

    /// Takes a follower back after its check.
    pub(super) fn end_check(
        &mut self,
        follower: TaskFollower,
        result: &Result<HeadCheck, Failure>,
    ) {
        let name = follower.subject().name.clone();
        self.overview.add_check(follower.subject(), result);
        self.waiting.remove(&name);
        if let Ok(check) = result {
            if check.has_new_children {
                self.search_again(&name);
            }
            if check.has_new_children
                || matches!(check.state, HeadState::AwaitsWave(std::time::Duration::MAX))
            {
                self.waiting.insert(name.clone());
            }
        }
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

    /// Lets the next round look for Applications among the objects of this one.
    pub(super) fn search_again(&mut self, name: &TaskName) {
        self.reader.children.search_again(name);
    }

    /// Returns the tasks that need no early check; `None` if no task does.
    pub(super) fn list_settled(&self) -> Option<BTreeSet<TaskName>> {
        let names = self.applications.subjects.keys();
        names
            .clone()
            .any(|name| self.waiting.contains(name))
            .then(|| {
                names
                    .filter(|name| !self.waiting.contains(name))
                    .cloned()
                    .collect()
            })
    }

    /// Tells the server about all Applications, if something has changed.
    pub(super) async fn report_applications(&mut self, printer: &mut Printer) {
        if self.options.apps.is_some()
            && self.remotes.is_some()
            && self.failure.is_none()
            && let Err(failure) = self
                .overview
                .send(self.client, &self.source, &self.applications)
                .await
        {
            printer.report(FOLDER_TOPIC, &format!("error: {}", failure.message()));
        }
    }

    fn list_earlier(&self, name: &TaskName) -> ProgressBoard {
        let places = &self.applications.places;
        let earlier = self.board.iter().filter(|(other, _)| {
            places
                .get(*other)
                .zip(places.get(name))
                .is_some_and(|(other, own)| other.waves.precedes(&own.waves))
        });
        earlier
            .map(|(other, progress)| (other.clone(), progress.clone()))
            .collect()
    }

    async fn read_approvals(&self) -> Result<BTreeMap<String, CommitApproval>, Failure> {
        if !self
            .applications
            .subjects
            .values()
            .any(|subject| subject.is_manual)
        {
            return Ok(BTreeMap::new());
        }

        let listed = self.client.list_applications().await?;
        Ok(listed
            .into_iter()
            .filter_map(|status| Some((status.report.name, status.approval?)))
            .collect())
    }

    /// Reads the followed repository, and with --apps the Applications that it leads to.
    pub(super) async fn read_repositories(
        &mut self,
        printer: &mut Printer,
    ) -> Result<Arc<Remotes>, Failure> {
        let read = Box::pin(self.read_applications(printer)).await;
        if self.options.apps.is_some() {
            self.failure = read.as_ref().err().map(copy_failure);
            if let Some(failure) = &self.failure
                && !self.options.once
            {
                printer.report(FOLDER_TOPIC, &format!("error: {}", failure.message()));
            }
        }
        read
    }

    async fn read_applications(&mut self, printer: &mut Printer) -> Result<Arc<Remotes>, Failure> {
        let branches = Branches::read(&self.repository).await?;
        let drops_unused = std::mem::take(&mut self.was_complete);
        let earlier = self
            .remotes
            .as_ref()
            .map_or_else(Downloads::default, |earlier| {
                earlier.list_downloads(drops_unused)
            });
        let remotes = self
            .remotes
            .insert(Remotes::new(branches, self.options, earlier))
            .clone();
        let Some(folder) = self.options.apps.as_deref() else {
            return Ok(remotes);
        };

        let is_cluster_wide = match self.is_cluster_wide {
            Some(known) => known,
            None => *self
                .is_cluster_wide
                .insert(self.client.get_session().await?.cluster_wide),
        };
        let rules = ReadingRules {
            own_addresses: &self.addresses,
            allowed: &self.options.allow_repo,
            destinations: &self.options.destination,
            is_cluster_wide,
        };
        let is_first = self.reader.folder.head.is_empty();
        let found = Box::pin(
            self.reader
                .read(self.client, &remotes, self.options, &rules),
        )
        .await?;

        let known = &self.applications;
        if is_first
            || self.failure.is_some()
            || found.skipped != known.skipped
            || !found.subjects.keys().eq(known.subjects.keys())
        {
            self.has_reported_skips = false;
            self.print_skips(&found, folder, printer);
        }
        self.idle
            .retain(|name, _| found.subjects.contains_key(name));
        self.applications = found;

        if !self.has_reported_skips && !self.options.dry_run {
            match Box::pin(self.report_skips(&*remotes.find_followed_head()?, folder, printer))
                .await
            {
                Ok(()) => self.has_reported_skips = true,
                Err(failure) => {
                    printer.report(FOLDER_TOPIC, &format!("error: {}", failure.message()))
                }
            }
        }
        Ok(remotes)
    }

    fn print_skips(&self, found: &Applications, folder: &str, printer: &mut Printer) {
        printer.forget(FOLDER_TOPIC);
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
    }

    /// Reports for each task that has lost its Application why, and that no further check follows.
    async fn report_skips(
        &self,
        head: &Head,
        folder: &str,
        printer: &mut Printer,
    ) -> CommandResult {
        let Applications {
            subjects, skipped, ..
        } = &self.applications;
        let pathspecs = &self.reader.folder.pathspecs;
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
                    skipped.keys().any(|file| {
                        crate::sources::has_known_name(file.as_ref())
                            || file.starts_with("ApplicationSet/")
                    }),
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

pub(super) async fn run_check(due: DueCheck) -> (TaskFollower, Result<HeadCheck, Failure>) {
    let DueCheck {
        client,
        mut follower,
        round,
        earlier,
        progress,
    } = due;
    let result = match round {
        Ok(round) => {
            let earlier_wave = find_unfinished(&client, &earlier).await;
            Box::pin(follower.check(round, earlier_wave)).await
        }
        Err(failure) => Err(failure),
    };

    progress.send_replace(Progress::of_check(&result));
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
