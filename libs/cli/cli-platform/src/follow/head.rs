//! Renders the files of a task in the newest commit of a branch, and sends them if they are new.

use std::{collections::BTreeSet, time::Duration};

use cli_base::failure::{Exit, Failure};
use client::{Accepted, Client, Upload};
use task_model::{Provenance, Revision, State, TaskId, TaskName, TaskStatus};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::Instant,
};

use super::{
    approval::describe_pending,
    check::{HeadCheck, HeadState},
    conflicts::{find_obstacle, may_retry},
    decision::{Candidate, Decision, find_last_followed, find_running, judge_commit},
    fingerprint::Fingerprint,
    hand_over::{find_taker, may_wait_for_objects},
    inputs::Inputs,
    newest_commit::NewestCommit,
    object_names::list_objects,
    render::{Rendering, render_upload},
    snapshot::Head,
    sources::SourceFiles,
    subject::{Subject, hash_files},
};
use crate::sources::Sources;

/// Pause before refused files are rendered for the third time. Each further refusal doubles it.
const FIRST_PAUSE: Duration = Duration::from_secs(15);
/// Longest such pause. The cause may be outside the repository, such as a server for charts or a missing permission.
const MAX_PAUSE: Duration = Duration::from_mins(10);

/// Limits the tasks that are rendered at the same time, because each runs programs.
static RENDERINGS: Semaphore = Semaphore::const_new(8);

/// The files of a task, as far as they are known without rendering them.
struct KnownFiles {
    /// Last head that had them.
    head: String,
    pathspecs: Vec<String>,
    /// See [`Fingerprint::definition`].
    definition: String,
    /// See [`Fingerprint::files`].
    hash: String,
    /// Commit that has changed them, or the Application.
    change: Provenance,
    /// Commits that have them.
    commits: BTreeSet<String>,
    /// False if one of them could not be read, so that others may be unknown.
    is_complete: bool,
    /// Revision that has the same objects, with the hash of the values at that time.
    same_as: Option<(TaskId, Revision, Option<String>)>,
    /// Running revision with which they were last compared, and whether it has their objects.
    compared: Option<(TaskId, Revision, bool)>,
    refusal: Option<Refusal>,
    /// Failed revision, with the last dry run that has shown its cause again.
    obstacle: Option<(Revision, Refusal)>,
}

struct Refusal {
    check: HeadCheck,
    pause: Duration,
    retry_at: Instant,
}

/// Files of a task in a temporary folder.
struct PreparedFiles {
    files: SourceFiles,
    inputs: Result<Vec<Inputs>, Failure>,
}

/// Follows the newest commit of a branch for one task.
pub(super) struct HeadFollower {
    client: Client,
    pub subject: Subject,
    known: Option<KnownFiles>,
    /// Newest commit at the last check that found the task. A purged task has no history that would hold it back.
    seen_with_task: Option<String>,
    /// Fingerprint of the last check that has got a result; see [`Candidate::has_had_turn`].
    settled: Option<Fingerprint>,
}

impl HeadFollower {
    pub(super) fn new(client: Client, subject: Subject) -> Self {
        Self {
            client,
            subject,
            known: None,
            seen_with_task: None,
            settled: None,
        }
    }

    /// Fails only if the server does not answer.
    pub(super) async fn follow_head(
        &mut self,
        task: Option<&TaskStatus>,
        commit: &NewestCommit,
    ) -> Result<HeadCheck, Failure> {
        let head = commit.versions.head.commit();
        let fingerprint = self
            .subject
            .take_fingerprint(&commit.versions, self.client.token());
        self.known
            .take_if(|known| known.definition != fingerprint.definition);
        if commit.is_approved
            && let Some(known) = &mut self.known
        {
            known
                .refusal
                .take_if(|refusal| matches!(refusal.check.state, HeadState::Behind { .. }));
        }
        if task.is_some() {
            self.seen_with_task = Some(head.to_owned());
        }

        let mut check = Box::pin(self.send_head(task, commit, &fingerprint)).await?;
        if let (HeadState::Held(held), Some(task)) = (check.state.clone(), task) {
            if let Some(running) = find_running(task)
                && matches!(
                    Box::pin(self.runs_as(task, running, commit, &fingerprint)).await,
                    Ok(true)
                )
            {
                check = HeadCheck::of_revision(task, running, false, check.change);
            } else if let Some(failed) = held
                && may_retry(task, failed)
            {
                check =
                    match Box::pin(self.retry_revision(task, failed, commit, &fingerprint)).await {
                        Ok(retried) => retried,
                        Err(failure) => HeadCheck::of_failure(check.state, &failure, check.change),
                    };
            }
        }

        check.definition = self.subject.hash_for_approval(&commit.versions);
        if matches!(check.state, HeadState::Current(_) | HeadState::Held(_)) {
            self.settled = Some(fingerprint);
        }
        head.clone_into(&mut check.head);
        Ok(check)
    }

    async fn send_head(
        &mut self,
        task: Option<&TaskStatus>,
        commit: &NewestCommit,
        fingerprint: &Fingerprint,
    ) -> Result<HeadCheck, Failure> {
        if let Err(failure) = self.advance_files(&commit.versions.head).await {
            return Ok(HeadCheck::of_failure(
                HeadState::Unreadable,
                &failure,
                Provenance::default(),
            ));
        }
        if let Some(check) = self.recall_check(task, fingerprint) {
            return Ok(check);
        }

        let _turn = wait_for_turn().await;
        let PreparedFiles { files, inputs } =
            match Box::pin(self.prepare_files(task, commit, fingerprint)).await {
                Ok(files) => files,
                Err(failure) => {
                    return Ok(HeadCheck::of_failure(
                        HeadState::Unreadable,
                        &failure,
                        Provenance::default(),
                    ));
                }
            };
        if let Some(check) = self.recall_check(task, fingerprint) {
            return Ok(check);
        }

        if let (Some(earlier), Some(known), Ok(_)) = (&commit.earlier_wave, &self.known, &inputs) {
            return Ok(HeadCheck::of_earlier_wave(earlier, known.change.clone()));
        }

        let sent = match inputs {
            Ok(inputs) => {
                Box::pin(self.send_files(task, &files, &inputs, fingerprint, commit)).await
            }
            Err(failure) => Err(failure),
        };
        let known = self.known.as_mut().expect("the files are prepared");
        let earlier_refusal = known.refusal.take();
        match sent {
            Err(failure) if matches!(failure.exit(), Some(Exit::Unreachable | Exit::TimedOut)) => {
                Err(failure)
            }
            Err(failure) => {
                let failure = failure.map_text(|text| files.shorten_paths(text));
                let check =
                    HeadCheck::of_failure(HeadState::Refused, &failure, known.change.clone());
                known.refusal = Some(Refusal::after(earlier_refusal, check.clone()));
                Ok(check)
            }
            Ok(check) if matches!(check.state, HeadState::Behind { .. }) => {
                known.refusal = Some(Refusal::after(earlier_refusal, check.clone()));
                Ok(check)
            }
            sent => sent,
        }
    }

    /// Keeps the known files only if a new head has not changed them.
    async fn advance_files(&mut self, head: &Head) -> Result<(), Failure> {
        let Some(known) = &mut self.known else {
            return Ok(());
        };

        // Another copy of the command may have seen the commits in between.
        let equal = head
            .list_equal_commits(&known.head, &known.pathspecs)
            .await?;
        if equal.contains(&known.head) {
            known.commits.extend(equal);
            head.commit().clone_into(&mut known.head);
        } else {
            self.known = None;
        }
        Ok(())
    }

    /// Returns the result of the check if that is known without rendering the files.
    fn recall_check(
        &self,
        task: Option<&TaskStatus>,
        fingerprint: &Fingerprint,
    ) -> Option<HeadCheck> {
        let known = self.known.as_ref();
        let refusal = known
            .and_then(|known| known.refusal.as_ref())
            .filter(|refusal| Instant::now() < refusal.retry_at);
        let refused = refusal.map(|refusal| refusal.check.clone());
        if known.is_some_and(|known| !known.is_complete) {
            return refused;
        }

        let only_head = BTreeSet::from([fingerprint.head.clone()]);
        let commits = known.map_or(&only_head, |known| &known.commits);
        let change = known.map(|known| known.change.clone());
        let Some(task) = task else {
            if self
                .seen_with_task
                .as_ref()
                .is_some_and(|seen| commits.contains(seen))
            {
                let detail = "the task is gone; a commit that changes its files, or a restart of this command, creates it again";
                return Some(HeadCheck::new(
                    HeadState::Held(None),
                    detail,
                    change.unwrap_or_default(),
                ));
            }
            return refused;
        };

        match judge_commit(
            task,
            &Candidate {
                path: &self.subject.path,
                commits,
                fingerprint,
                has_had_turn: self.settled.as_ref() == Some(fingerprint),
            },
        ) {
            Decision::Wait => Some(HeadCheck::of_contention()),
            Decision::Known(number) => {
                let change = task.find_revision(number)?.provenance.clone();
                Some(HeadCheck::of_revision(task, number, true, change))
            }
            Decision::Apply(earlier) => {
                let same_as = known?.same_as.as_ref();
                let same = earlier.into_iter().find(|number| {
                    same_as == Some(&(task.id, *number, fingerprint.values.clone()))
                });
                match same {
                    Some(number) => Some(HeadCheck::of_revision(task, number, false, change?)),
                    None => refused,
                }
            }
        }
    }

    /// Checks the files out, and finds the commits that have them.
    async fn prepare_files(
        &mut self,
        task: Option<&TaskStatus>,
        commit: &NewestCommit,
        fingerprint: &Fingerprint,
    ) -> Result<PreparedFiles, Failure> {
        let head = &commit.versions.head;
        let snapshot = head.read_snapshot().await?;
        let mut files = SourceFiles::new(&commit.versions).await?;
        let inputs = Box::pin(files.provide(&self.subject, &commit.versions)).await;
        let pathspecs = files.main.list_pathspecs();
        if let Some(known) = &mut self.known
            && known.pathspecs == pathspecs
        {
            known.is_complete = inputs.is_ok();
            return Ok(PreparedFiles { files, inputs });
        }

        let mut change = head.find_last_change(&pathspecs).await?;
        let commits = head
            .list_equal_commits(&change.provenance.commit, &pathspecs)
            .await?;
        let hash = hash_files(
            snapshot.describe_files(&pathspecs).await?,
            self.client.token(),
        );
        let sent = task
            .and_then(find_last_followed)
            .map(Fingerprint::read)
            .unwrap_or_default();
        if let Some(definitions) = &commit.definitions
            && sent.definition != fingerprint.definition
        {
            let edit = definitions
                .find_last_change(&self.subject.definition)
                .await?;
            if edit.time > change.time
                || commits.contains(&sent.head)
                || self.subject.find_main_revision().is_none()
            {
                change = edit;
            }
        }

        self.known = Some(KnownFiles {
            head: head.commit().to_owned(),
            pathspecs,
            hash,
            definition: fingerprint.definition.clone(),
            change: Provenance {
                chart: commit.versions.describe_charts(),
                ..if commit.has_repository {
                    change.provenance
                } else {
                    Provenance::default()
                }
            },
            commits,
            is_complete: inputs.is_ok(),
            same_as: None,
            compared: None,
            refusal: None,
            obstacle: None,
        });
        Ok(PreparedFiles { files, inputs })
    }

    /// Sends the files, unless an earlier revision has their objects.
    async fn send_files(
        &mut self,
        task: Option<&TaskStatus>,
        files: &SourceFiles,
        inputs: &[Inputs],
        fingerprint: &Fingerprint,
        commit: &NewestCommit,
    ) -> Result<HeadCheck, Failure> {
        let rendering = Box::pin(render_upload(&self.client, &self.subject, inputs, None)).await?;
        if !self.subject.has_children
            && (rendering.has_applications() || rendering.upload.files.is_empty())
        {
            return Ok(HeadCheck {
                has_new_children: true,
                ..HeadCheck::of_contention()
            });
        }

        let Rendering {
            mut upload,
            sources,
            ..
        } = rendering;
        let known = self.known.as_ref().expect("the files are prepared");
        let change = known.change.clone();
        let candidate = Candidate {
            path: &self.subject.path,
            commits: &known.commits,
            fingerprint: &Fingerprint {
                files: known.hash.clone(),
                ..fingerprint.clone()
            },
            has_had_turn: self.settled.as_ref() == Some(fingerprint),
        };
        if let Some(task) = task
            && let Decision::Apply(earlier) = judge_commit(task, &candidate)
        {
            for number in earlier {
                let is_same = match candidate.compare_with(task, number, sources.varies) {
                    Some(is_same) => is_same,
                    None => {
                        self.compare_files(task, number, inputs, (&upload, &sources))
                            .await?
                    }
                };
                if is_same {
                    let known = self.known.as_mut().expect("the files are prepared");
                    known.same_as = Some((task.id, number, fingerprint.values.clone()));
                    return Ok(HeadCheck::of_revision(task, number, false, change));
                }
            }
        }

        if self.subject.is_manual && !commit.is_approved {
            let definition = self.subject.hash_for_approval(&commit.versions);
            let command = task_model::api::format_approval(
                self.subject.name.as_str(),
                &fingerprint.head,
                self.subject.has_moving_source().then_some(&definition),
            );
            return Box::pin(describe_pending(
                &self.client,
                task,
                &upload,
                &command,
                change,
            ))
            .await;
        }

        let taker = Box::pin(self.complete_upload(&mut upload, task, commit, fingerprint)).await?;
        // A giver never waits, because two tasks that swap objects would wait for each other.
        if let Some(task) = task
            && taker.is_none()
            && may_wait_for_objects(task, &upload)
            && let Some(obstacle) =
                find_obstacle(&self.client, task, &upload, &commit.siblings).await?
            && obstacle.patience.is_some()
        {
            return Ok(HeadCheck::of_obstacle(&obstacle, None, change));
        }

        let mut check = self.send_revision(task, upload, taker).await?;
        check.warnings = sources.warnings;
        check
            .warnings
            .iter_mut()
            .for_each(|warning| warning.file = files.shorten_paths(&warning.file));
        Ok(check)
    }

    /// Returns true if a revision has the objects of the head, for example because a person has applied them.
    async fn runs_as(
        &mut self,
        task: &TaskStatus,
        revision: Revision,
        commit: &NewestCommit,
        fingerprint: &Fingerprint,
    ) -> Result<bool, Failure> {
        if let Some((id, compared, is_same)) = self.known.as_ref().and_then(|known| known.compared)
            && (id, compared) == (task.id, revision)
        {
            return Ok(is_same);
        }

        let _turn = wait_for_turn().await;
        let PreparedFiles {
            files: _files,
            inputs,
        } = Box::pin(self.prepare_files(Some(task), commit, fingerprint)).await?;
        let inputs = inputs?;
        let Rendering {
            upload, sources, ..
        } = Box::pin(render_upload(&self.client, &self.subject, &inputs, None)).await?;
        let is_same = self
            .compare_files(task, revision, &inputs, (&upload, &sources))
            .await?;

        self.known
            .as_mut()
            .expect("the files are prepared")
            .compared = Some((task.id, revision, is_same));
        Ok(is_same)
    }

    /// Sends the files of a failed revision again if a dry run succeeds. Otherwise names the obstacle.
    async fn retry_revision(
        &mut self,
        task: &TaskStatus,
        failed: Revision,
        commit: &NewestCommit,
        fingerprint: &Fingerprint,
    ) -> Result<HeadCheck, Failure> {
        if let Some(known) = &self.known
            && let Some((
                number,
                Refusal {
                    check, retry_at, ..
                },
            )) = &known.obstacle
            && *number == failed
            && Instant::now() < *retry_at
        {
            return Ok(check.clone());
        }

        let _turn = wait_for_turn().await;
        let PreparedFiles {
            files: _files,
            inputs,
        } = Box::pin(self.prepare_files(Some(task), commit, fingerprint)).await?;
        let Rendering { mut upload, .. } =
            Box::pin(render_upload(&self.client, &self.subject, &inputs?, None)).await?;
        let taker =
            Box::pin(self.complete_upload(&mut upload, Some(task), commit, fingerprint)).await?;
        let Some(obstacle) = find_obstacle(&self.client, task, &upload, &commit.siblings).await?
        else {
            return self.send_revision(Some(task), upload, taker).await;
        };

        let known = self.known.as_mut().expect("the files are prepared");
        let check =
            HeadCheck::of_obstacle(&obstacle, task.find_revision(failed), known.change.clone());
        let earlier = known.obstacle.take().map(|(_, refusal)| refusal);
        if obstacle.patience.is_none() {
            known.obstacle = Some((failed, Refusal::after(earlier, check.clone())));
        }
        Ok(check)
    }

    /// Adds the provenance. Turns pruning off if another task may want an object, and returns that task.
    async fn complete_upload(
        &self,
        upload: &mut Upload,
        task: Option<&TaskStatus>,
        commit: &NewestCommit,
        fingerprint: &Fingerprint,
    ) -> Result<Option<TaskName>, Failure> {
        let taker = match task {
            Some(task) if !task.state.is_deletion() && upload.options.no_prune.is_none() => {
                find_taker(
                    task,
                    &list_objects(upload),
                    commit.versions.head.commit(),
                    &commit.siblings,
                )
                .await?
            }
            _ => None,
        };

        let known = self.known.as_ref().expect("the files are prepared");
        let mut fingerprint = Fingerprint {
            files: known.hash.clone(),
            ..fingerprint.clone()
        };
        if taker.is_some() {
            upload.options.no_prune = Some(true);
            fingerprint.mark_hand_over();
        }
        upload.options.provenance = Provenance {
            followed_path: self.subject.path.clone(),
            fingerprint: fingerprint.encode(),
            ..known.change.clone()
        };
        Ok(taker)
    }

    async fn send_revision(
        &self,
        task: Option<&TaskStatus>,
        upload: Upload,
        taker: Option<TaskName>,
    ) -> Result<HeadCheck, Failure> {
        let accepted = match send_upload(&self.client, task, upload).await {
            Err(error)
                if matches!(error.status(), Some(409 | 412)) && !error.has_code("other-target") =>
            {
                return Ok(HeadCheck::of_contention());
            }
            sent => sent?,
        };

        let known = self.known.as_ref().expect("the files are prepared");
        let detail = format!("sent as revision {}", accepted.revision);
        let mut check = HeadCheck::new(HeadState::Current(accepted), &detail, known.change.clone());
        check.may_prune_later = self.subject.confirms_prune;
        if let Some(taker) = taker {
            check.postpone_prune(&taker);
        }
        Ok(check)
    }

    /// Returns true if a revision has the objects of `rendered`, apart from its own number.
    async fn compare_files(
        &self,
        task: &TaskStatus,
        number: Revision,
        inputs: &[Inputs],
        (upload, sources): (&Upload, &Sources),
    ) -> Result<bool, Failure> {
        let id = task.id.to_string();
        if !sources.counts_revisions {
            return Ok(self.client.compare_files(&id, number, upload).await?);
        }

        let files = task
            .find_revision(number)
            .map(|revision| task.find_files_revision(revision).revision);
        let numbered = Box::pin(render_upload(&self.client, &self.subject, inputs, files))
            .await?
            .upload;
        Ok(self.client.compare_files(&id, number, &numbered).await?)
    }
}

impl Refusal {
    fn after(earlier: Option<Self>, check: HeadCheck) -> Self {
        let pause = earlier.map_or(Duration::ZERO, |earlier| {
            (earlier.pause * 2).clamp(FIRST_PAUSE, MAX_PAUSE)
        });
        Self {
            check,
            pause,
            retry_at: Instant::now() + pause,
        }
    }
}

pub(super) async fn wait_for_turn() -> SemaphorePermit<'static> {
    let turn = RENDERINGS.acquire().await;
    turn.expect("the semaphore is never closed")
}

async fn send_upload(
    client: &Client,
    task: Option<&TaskStatus>,
    mut upload: Upload,
) -> Result<Accepted, client::Error> {
    let Some(task) = task.filter(|task| task.state != State::RolledBack) else {
        return client.submit_task(&upload).await;
    };

    let id = task.id.to_string();
    upload.if_match = Some(task.desired_revision);
    client.replace_task(&id, &upload).await
}
