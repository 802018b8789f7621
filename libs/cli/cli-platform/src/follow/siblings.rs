//! The other tasks that follow the same repository, which may take an object over or give one up.
//!
//! They are read only when a commit removes an object from a task or meets one of another task, and once per round.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use cli_base::failure::Failure;
use client::Client;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use task_model::{
    ObjectRef, State, TaskName, TaskStatus,
    api::{FollowReport, FollowStatus},
};
use tokio::sync::OnceCell;

use super::{
    decision::{find_fate, find_last_followed},
    fingerprint::Fingerprint,
    object_names::{ObjectName, list_objects},
    remotes::Remotes,
    render::render_upload,
    snapshot::Head,
    sources::SourceFiles,
    subject::Subject,
};
use crate::repository_address::Address;

/// Maximum number of tasks that are read or rendered at the same time.
const CONCURRENT_READS: usize = 4;
/// Time to wait for a follower that announces no checks. A parallel job of the same pipeline may run it.
const PIPELINE_PATIENCE: Duration = Duration::from_secs(30);

/// The tasks of a repository in one round.
pub(super) struct Siblings {
    client: Client,
    /// The parts of a report that all tasks of this command share.
    source: FollowReport,
    /// Tasks of this command.
    subjects: Arc<BTreeMap<TaskName, Subject>>,
    remotes: Arc<Remotes>,
    all: OnceCell<Vec<Sibling>>,
}

struct Sibling {
    subject: Subject,
    /// False for the task of another follower, whose options are unknown.
    is_own: bool,
    head: Arc<Head>,
    remotes: Arc<Remotes>,
    /// The task and its last report, unless it does not exist yet.
    followed: Option<(TaskStatus, FollowStatus)>,
    /// `None` if it already has the objects of its newest commit.
    pending: OnceCell<Option<PendingObjects>>,
}

/// Objects of a commit that does not run yet.
struct PendingObjects {
    objects: Vec<ObjectName>,
    /// False if there may be others, because the files or the values are not readable.
    is_complete: bool,
    pathspecs: Vec<String>,
}

impl Siblings {
    pub(super) fn new(
        client: &Client,
        source: &FollowReport,
        subjects: &Arc<BTreeMap<TaskName, Subject>>,
        remotes: &Arc<Remotes>,
    ) -> Arc<Self> {
        Arc::new(Self {
            client: client.clone(),
            source: source.clone(),
            subjects: subjects.clone(),
            remotes: remotes.clone(),
            all: OnceCell::new(),
        })
    }

    /// Returns a task that wants, or may want, one of the objects that `giver` has dropped between the commits `since`
    /// and `head`.
    pub(super) async fn find_taker(
        &self,
        giver: &TaskName,
        dropped: &[&ObjectRef],
        since: &str,
        head: &str,
    ) -> Result<Option<TaskName>, Failure> {
        if dropped.is_empty() {
            return Ok(None);
        }

        let others = self.list_others(giver).await?;
        let mut answers = stream::iter(others)
            .map(async |other| {
                let wants = other.wants(&self.client, dropped, since, head).await?;
                Ok::<_, Failure>(wants.then(|| other.subject.name.clone()))
            })
            .buffered(CONCURRENT_READS);
        while let Some(answer) = answers.try_next().await? {
            if answer.is_some() {
                return Ok(answer);
            }
        }
        Ok(None)
    }

    /// Returns how long to wait for the owner of `Kind/name` to give it up; `None` if no commit is on its way there.
    pub(super) async fn expect_release(
        &self,
        taker: &TaskName,
        object: &str,
    ) -> Result<Option<Duration>, Failure> {
        let others = self.list_others(taker).await?;
        Ok(others
            .filter_map(|other| other.expect_release(object))
            .max())
    }

    async fn list_others(&self, own: &TaskName) -> Result<impl Iterator<Item = &Sibling>, Failure> {
        let all = self
            .all
            .get_or_try_init(|| Box::pin(self.read_all()))
            .await?;
        Ok(all.iter().filter(move |other| other.subject.name != *own))
    }

    async fn read_all(&self) -> Result<Vec<Sibling>, Failure> {
        let identify = |report: &FollowReport| Address(report.repository.clone()).identify();
        let mut follows = self.client.list_follows().await?;
        follows.retain(|other| identify(&other.status.report) == identify(&self.source));

        let mut reads = stream::iter(follows)
            .map(async |other| {
                (
                    self.client.get_whole_status(&other.task.to_string()).await,
                    other.status,
                )
            })
            .buffer_unordered(CONCURRENT_READS);
        let mut followed = BTreeMap::new();
        while let Some((task, status)) = reads.next().await {
            match task {
                Ok(task) if task.state.is_deletion() => {}
                Ok(task) => drop(followed.insert(task.name.clone(), (task, status))),
                Err(error) if error.status() == Some(404) => {}
                Err(error) => return Err(error.into()),
            }
        }

        let mut subjects = (*self.subjects).clone();
        for (name, (_, FollowStatus { report, .. })) in &followed {
            // An Application with an error may come back.
            let has_lost_application =
                !report.apps.is_empty() && report.apps == self.source.apps && !report.refused;
            if !has_lost_application && report.source.is_empty() && !subjects.contains_key(name) {
                subjects.insert(name.clone(), Subject::from_report(name, report));
            }
        }

        // A branch that does not exist has no objects.

        let mut siblings = vec![];
        for subject in subjects.into_values() {
            if let Ok(head) = self.remotes.find_main_head(&subject).await {
                siblings.push(Sibling {
                    is_own: self.subjects.contains_key(&subject.name),
                    head,
                    remotes: self.remotes.clone(),
                    followed: followed.remove(&subject.name),
                    pending: OnceCell::new(),
                    subject,
                });
            }
        }
        Ok(siblings)
    }
}

impl Sibling {
    fn expect_release(&self, object: &str) -> Option<Duration> {
        let (task, status) = self.followed.as_ref()?;
        let mut objects = task.objects.iter();
        objects.find(|own| own.object.to_string() == object)?;

        if !task.state.is_final() {
            return Some(Duration::MAX);
        }
        if status.report.commit == self.head.commit() || status.is_overdue(Timestamp::now()) {
            return None;
        }
        if status.report.every_seconds == 0 {
            Some(PIPELINE_PATIENCE)
        } else {
            Some(Duration::MAX)
        }
    }

    async fn wants(
        &self,
        client: &Client,
        dropped: &[&ObjectRef],
        since: &str,
        head: &str,
    ) -> Result<bool, Failure> {
        let reading = self
            .pending
            .get_or_try_init(|| Box::pin(self.read_pending(client)));
        let Some(pending) = reading.await? else {
            return Ok(false);
        };
        let mut objects = pending.objects.iter();
        if objects.any(|wanted| dropped.iter().any(|object| wanted.matches(object))) {
            return Ok(true);
        }
        if pending.is_complete || self.head.commit() != head {
            return Ok(false);
        }

        // A task that has been broken for long must not keep all others from pruning.
        Ok(!self.has_files_of(since, &pending.pathspecs).await?)
    }

    async fn read_pending(&self, client: &Client) -> Result<Option<PendingObjects>, Failure> {
        // A task whose chart cannot be downloaded takes nothing.
        let Ok(versions) = self.remotes.find_versions(&self.subject).await else {
            return Ok(None);
        };
        let healthy =
            self.find_healthy_revision(&self.subject.take_fingerprint(&versions, client.token()));
        let is_reported = self.followed.as_ref().is_some_and(|(_, status)| {
            status.report.commit == self.head.commit() && status.report.problem.is_empty()
        });
        if healthy.is_some() && is_reported {
            return Ok(None);
        }

        let mut files = SourceFiles::new(&versions).await?;
        let inputs = Box::pin(files.provide(&self.subject, &versions)).await;
        let pathspecs = files.main.list_pathspecs();
        if let Some(healthy) = healthy
            && self.has_files_of(&healthy.head, &pathspecs).await?
        {
            return Ok(None);
        }

        let mut pending = PendingObjects {
            objects: vec![],
            is_complete: false,
            pathspecs,
        };
        // Its own follower reports the errors.
        if let Ok(inputs) = inputs
            && let Ok(super::render::Rendering { upload, .. }) =
                Box::pin(render_upload(client, &self.subject, &inputs, None)).await
        {
            let mut files = upload.files.iter();
            pending.is_complete = (self.is_own || inputs.iter().all(|one| one.charts.is_empty()))
                && files.all(|file| manifests::parse_objects(file).is_complete);
            pending.objects = list_objects(&upload);
        }

        // The namespace of another follower shows only in its objects.
        let known = self.followed.iter().flat_map(|(task, _)| &task.objects);
        for object in pending
            .objects
            .iter_mut()
            .filter(|object| object.namespace.is_none())
        {
            let same = known.clone().find(|own| object.matches(&own.object));
            object.namespace = same.map(|own| own.object.namespace.clone());
        }
        Ok(Some(pending))
    }

    /// Returns the fingerprint of the last followed revision if it runs, and was made from today's Application.
    fn find_healthy_revision(&self, own: &Fingerprint) -> Option<Fingerprint> {
        let (task, _) = self.followed.as_ref()?;
        let revision = find_last_followed(task)?;
        let sent = Fingerprint::read(revision);

        let is_healthy =
            find_fate(task, revision).is_ok_and(|running| running.state == State::Done);
        let has_definition = !self.is_own
            || (sent.definition == own.definition
                && revision.provenance.followed_path == self.subject.path);
        (is_healthy && has_definition).then_some(sent)
    }

    async fn has_files_of(&self, commit: &str, pathspecs: &[String]) -> Result<bool, Failure> {
        let equal = self.head.list_equal_commits(commit, pathspecs).await?;
        Ok(equal.contains(commit))
    }
}
