//! Finds out whether a deleted `kind: Job` completed, because its TTL may delete the Job before a check sees the end. A
//! watch replays recent deletions with the last state of each Job, and events stay for about an hour. Ends that this
//! process has seen are in [`finished_jobs`](super::finished_jobs).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use schema::kinds::Kind;
use serde_json::Value;

use super::finished_jobs::FinishedJobs;
use crate::{
    api::{Accept, Call, Error, WatchEvents, collection_path},
    desired::DesiredObject,
    health::{Assessment, Phase},
    parent::Parents,
    records::{ApplyRecords, JobRecord, MissingEnd, TaskNamespace, job_record_key},
    task_api::TaskApi,
    view,
};

/// Time that a watch gets to replay history. Past deletions arrive immediately.
const REPLAY_TIMEOUT: Duration = Duration::from_secs(5);

/// Reason shown for a Job whose end is unknown.
pub(crate) const END_UNKNOWN: &str = "EndUnknown";

const END_UNKNOWN_MESSAGE: &str = "was deleted before Marea saw its end, so it may not have completed. To run it \
    again, use `marea rerun`; if it has completed, remove it from the files. To avoid this, set a higher \
    `ttlSecondsAfterFinished`, for example 600";

/// Reason shown for a Job that was deleted before it ended.
pub(crate) const DELETED: &str = "Deleted";

const DELETED_MESSAGE: &str =
    "was deleted while it was running; to run it again, use `marea rerun`, or change its spec";

/// Treatment of the ends of Jobs that a check finds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JobEnds {
    /// Save them in the parent. Needs the task's lease, because the write replaces all records, and those of Jobs that
    /// another process has just created would be lost.
    Save,
    /// Use them only for this check.
    Discard,
}

/// Finds out how deleted Jobs ended.
pub(crate) struct JobEndFinder {
    pub cluster: TaskApi,
    pub parents: Parents,
    pub finished_jobs: FinishedJobs,
    pub jobs_version: u64,
}

impl JobEndFinder {
    /// Finds the ends of Jobs: of existing Jobs before their TTL deletes them, and of the revision's deleted Jobs.
    ///
    /// # Errors
    /// If the API server does not answer. The next check tries again.
    pub(crate) async fn find_job_ends(
        &self,
        all: &[DesiredObject],
        live: &[Value],
        task_namespaces: &mut BTreeMap<String, TaskNamespace>,
        job_ends: JobEnds,
    ) -> Result<(), Error> {
        let jobs: BTreeMap<_, _> = live
            .iter()
            .filter(|o| view::is_job(o))
            .map(|o| (view::object_ref(o), o))
            .collect();

        for (namespace, task_namespace) in task_namespaces {
            let here = jobs
                .iter()
                .filter(|(object, _)| object.namespace == *namespace);
            let ended = task_namespace
                .records
                .record_job_ends(here.map(|(_, live)| *live));

            let wanted = all
                .iter()
                .filter(|desired| desired.is_job() && desired.object.namespace == *namespace);
            let gone = wanted.filter(|desired| !jobs.contains_key(&desired.object));
            let has_changed = self
                .record_deleted_jobs(gone, &mut task_namespace.records)
                .await?
                || ended;

            if has_changed && job_ends == JobEnds::Save {
                self.parents
                    .save_records(&task_namespace.parent, &task_namespace.records)
                    .await?;
            }
        }

        Ok(())
    }

    /// Records the end of every deleted Job in `gone` whose end is not known yet. Returns true if a record changed.
    ///
    /// # Errors
    /// If the API server does not answer. The next check tries again.
    pub(crate) async fn record_deleted_jobs<'a>(
        &self,
        gone: impl Iterator<Item = &'a DesiredObject>,
        records: &mut ApplyRecords,
    ) -> Result<bool, Error> {
        let open = gone.filter_map(|desired| {
            let hash = desired.spec_hash();
            let job = records
                .job(&desired.object.name, &hash)
                .filter(|job| job.lacks_end())?
                .clone();
            Some((desired, job_record_key(&desired.object.name, &hash), job))
        });

        let (seen, open): (Vec<_>, Vec<_>) = open.partition(|(_, _, job): &(_, _, JobRecord)| {
            self.finished_jobs.get(&job.uid).is_some()
        });
        let found = !seen.is_empty();
        for (_, key, job) in seen {
            records.put_job(
                key,
                JobRecord {
                    complete: self.finished_jobs.get(&job.uid),
                    ..job
                },
            );
        }

        let Some((first, ..)) = open.first() else {
            return Ok(found);
        };
        let oldest = open
            .iter()
            .map(|(_, _, job)| job.version)
            .min()
            .unwrap_or_default();
        let uids: BTreeSet<_> = open.iter().map(|(_, _, job)| job.uid.clone()).collect();
        let namespace = &first.object.namespace;

        // The last check is only the second choice for the start of the search. During a revert, it was a check of the
        // failed revision, and Jobs that only the live revision has may have been deleted before it.
        let mut deleted = self
            .replay_deletions(namespace, uids.clone(), oldest)
            .await?;
        if deleted.is_none() && self.jobs_version > oldest {
            deleted = self
                .replay_deletions(namespace, uids, self.jobs_version)
                .await?;
        }
        let deleted = deleted.unwrap_or_default();

        for (desired, key, job) in open {
            let ended = match deleted.get(&job.uid) {
                Some(last) => JobRecord {
                    missing_end: view::job_result(last)
                        .is_none()
                        .then_some(MissingEnd::Deleted),
                    ..JobRecord::from_live(last)
                },
                None => self.find_end_in_events(desired, job).await?,
            };
            records.put_job(key, ended);
        }

        Ok(true)
    }

    /// Returns the last states of deleted Jobs with these uids, as far as the history since `version` contains the
    /// deletions. `None` if the history does not reach back to this version, or reading it is forbidden.
    async fn replay_deletions(
        &self,
        namespace: &str,
        uids: BTreeSet<String>,
        version: u64,
    ) -> Result<Option<BTreeMap<String, Value>>, Error> {
        let Some(events) = self.watch_jobs(namespace, version).await? else {
            return Ok(None);
        };
        let mut found = BTreeMap::new();
        let replay = collect_deletions(events, uids, &mut found);
        // A deletion that was not replayed by now is not in the history.
        let is_covered = tokio::time::timeout(REPLAY_TIMEOUT, replay)
            .await
            .unwrap_or(Ok(true))?;
        Ok(is_covered.then_some(found))
    }

    /// Watches the task's Jobs since a version. `None` if that is forbidden, or the version is unknown or too old.
    async fn watch_jobs(
        &self,
        namespace: &str,
        version: u64,
    ) -> Result<Option<WatchEvents>, Error> {
        if version == 0 {
            return Ok(None);
        }

        let job = Kind::Job.definition();
        let selector = self.cluster.task.selector();
        let version = version.to_string();
        let seconds = REPLAY_TIMEOUT.as_secs().to_string();
        let query = [
            ("labelSelector", selector.as_str()),
            ("watch", "true"),
            ("resourceVersion", &version),
            ("timeoutSeconds", &seconds),
        ];

        match self
            .cluster
            .api
            .open_stream(&Call::get(
                &collection_path(job, namespace),
                &query,
                Accept::Object,
            ))
            .await
        {
            Ok(body) => Ok(Some(WatchEvents::from_body(body))),
            Err(error) if error.refusal().is_some() => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn find_end_in_events(
        &self,
        desired: &DesiredObject,
        job: JobRecord,
    ) -> Result<JobRecord, Error> {
        let events = self.list_job_events(desired).await?;
        let own = events
            .iter()
            .filter(|event| view::text(event, "/involvedObject/uid") == job.uid);
        let complete = own
            .into_iter()
            .find_map(|event| parse_event_reason(view::text(event, "/reason")));
        Ok(JobRecord {
            complete,
            missing_end: complete.is_none().then_some(MissingEnd::Unseen),
            ..job
        })
    }

    /// Returns the events about any Job of that name. Empty if reading events is forbidden.
    pub(crate) async fn list_job_events(
        &self,
        desired: &DesiredObject,
    ) -> Result<Vec<Value>, Error> {
        let path = format!("/api/v1/namespaces/{}/events", desired.object.namespace);
        let about = format!(
            "involvedObject.kind=Job,involvedObject.name={}",
            desired.object.name
        );

        match self
            .cluster
            .api
            .send(&Call::get(
                &path,
                &[("fieldSelector", &about)],
                Accept::Object,
            ))
            .await
        {
            Ok(mut response) => Ok(response.body["items"]
                .as_array_mut()
                .map(std::mem::take)
                .unwrap_or_default()),
            Err(error) if error.refusal().is_some() => Ok(vec![]),
            Err(error) => Err(error),
        }
    }
}

/// Assesses a Job that was created and no longer exists.
pub(crate) fn assess_deleted_job(job: &JobRecord) -> Assessment {
    match (job.complete, job.missing_end) {
        (Some(true), _) => Assessment::new(Phase::Current, "Complete", "complete"),
        (Some(false), _) => Assessment::new(Phase::Failed, "Failed", "failed"),
        (None, Some(MissingEnd::Deleted)) => {
            Assessment::new(Phase::Failed, DELETED, DELETED_MESSAGE)
        }
        (None, _) => Assessment::new(Phase::Failed, END_UNKNOWN, END_UNKNOWN_MESSAGE),
    }
}

/// Returns the result of a Job from the reason of an event: true if the Job completed. `None` for other events.
pub(super) fn parse_event_reason(reason: &str) -> Option<bool> {
    match reason {
        "Completed" => Some(true),
        "BackoffLimitExceeded"
        | "DeadlineExceeded"
        | "FailedIndexes"
        | "MaxFailedIndexesExceeded"
        | "PodFailurePolicy" => Some(false),
        _ => None,
    }
}

/// Adds the last states of deleted Jobs with these uids to `found`, until it has all of them or the history ends.
/// Returns false if the history does not reach back to the start of the watch.
async fn collect_deletions(
    mut events: WatchEvents,
    mut uids: BTreeSet<String>,
    found: &mut BTreeMap<String, Value>,
) -> Result<bool, Error> {
    while !uids.is_empty()
        && let Some(event) = events.next().await?
    {
        match view::text(&event, "/type") {
            "DELETED" => {
                let uid = view::text(&event, "/object/metadata/uid").to_owned();
                if uids.remove(&uid) {
                    found.insert(uid, event["object"].clone());
                }
            }
            "ERROR" if view::int(&event, "/object/code") == 410 => return Ok(false),
            "ERROR" => {
                return Err(Error::Later(
                    view::text(&event, "/object/message").to_owned(),
                ));
            }
            _ => {}
        }
    }

    Ok(true)
}
