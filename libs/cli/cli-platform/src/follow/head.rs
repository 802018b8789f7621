//! Renders the files of a task in the newest commit of a branch, and sends them if they are new.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use cli_base::failure::{Exit, Failure};
use client::{Accepted, Client, Upload};
use task_model::{Provenance, Revision, State, TaskId, TaskStatus};
use tokio::{sync::Semaphore, time::Instant};

use super::{
    check::{HeadCheck, HeadState},
    checkout::Checkout,
    decision::{Candidate, Decision, find_last_followed, find_running, judge_commit},
    fingerprint::Fingerprint,
    inputs::{Inputs, provide_inputs},
    snapshot::Head,
    subject::{Subject, hash_files},
};
use crate::{
    rendering::{CheckoutContext, ManifestInput, dependencies::build_dependencies},
    sources::Sources,
};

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
}

struct Refusal {
    check: HeadCheck,
    pause: Duration,
    retry_at: Instant,
}

/// Files of a task in a temporary folder.
struct PreparedFiles {
    checkout: Checkout,
    inputs: Result<Inputs, Failure>,
}

/// Follows the newest commit of a branch for one task.
pub(super) struct HeadFollower {
    client: Client,
    pub subject: Subject,
    known: Option<KnownFiles>,
    /// Newest commit at the last check that found the task. A purged task has no history that would hold it back.
    seen_with_task: Option<String>,
}

impl HeadFollower {
    pub(super) fn new(client: Client, subject: Subject) -> Self {
        Self {
            client,
            subject,
            known: None,
            seen_with_task: None,
        }
    }

    /// `definitions` has the file of the Application. Fails only if the server does not answer.
    pub(super) async fn follow_head(
        &mut self,
        task: Option<&TaskStatus>,
        head: &Arc<Head>,
        definitions: Option<&Head>,
    ) -> Result<HeadCheck, Failure> {
        let fingerprint = self
            .subject
            .take_fingerprint(head.commit(), self.client.token());
        if task.is_some() {
            self.seen_with_task = Some(head.commit().to_owned());
        }

        let mut check = Box::pin(self.send_head(task, head, definitions, &fingerprint)).await?;
        if let (HeadState::Held(_), Some(task)) = (&check.state, task)
            && let Some(running) = find_running(task)
            && matches!(
                Box::pin(self.runs_as(task, running, head, definitions)).await,
                Ok(true)
            )
        {
            check = HeadCheck::of_revision(task, running, false, check.change);
        }
        check.head = head.commit().to_owned();
        Ok(check)
    }

    async fn send_head(
        &mut self,
        task: Option<&TaskStatus>,
        head: &Head,
        definitions: Option<&Head>,
        fingerprint: &Fingerprint,
    ) -> Result<HeadCheck, Failure> {
        if let Err(failure) = self.advance_files(head).await {
            return Ok(HeadCheck::of_failure(
                HeadState::Unreadable,
                &failure,
                Provenance::default(),
            ));
        }
        if let Some(check) = self.recall_check(task, fingerprint) {
            return Ok(check);
        }

        let _turn = RENDERINGS
            .acquire()
            .await
            .expect("the semaphore is never closed");
        let files = match Box::pin(self.prepare_files(task, head, definitions, fingerprint)).await {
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

        let sent = match files.inputs {
            Ok(inputs) => {
                Box::pin(self.send_files(task, &files.checkout, &inputs, fingerprint)).await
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
                let failure = failure.map_text(|text| files.checkout.shorten_paths(text));
                let check =
                    HeadCheck::of_failure(HeadState::Refused, &failure, known.change.clone());
                let pause = earlier_refusal.map_or(Duration::ZERO, |earlier| {
                    (earlier.pause * 2).clamp(FIRST_PAUSE, MAX_PAUSE)
                });
                known.refusal = Some(Refusal {
                    check: check.clone(),
                    pause,
                    retry_at: Instant::now() + pause,
                });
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
            },
        ) {
            Decision::Wait => Some(HeadCheck::of_contention()),
            Decision::Known(number) => {
                let change = task.find_revision(number)?.provenance.clone();
                Some(HeadCheck::of_revision(task, number, true, change))
            }
            Decision::Apply(earlier) => {
                let same_as = known?.same_as.as_ref();
                let is_same = |number: &Revision| {
                    same_as == Some(&(task.id, *number, fingerprint.values.clone()))
                };
                match earlier.into_iter().find(is_same) {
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
        head: &Head,
        definitions: Option<&Head>,
        fingerprint: &Fingerprint,
    ) -> Result<PreparedFiles, Failure> {
        let snapshot = head.read_snapshot().await?;
        let mut checkout = Checkout::new(snapshot.clone())?;
        let inputs = Box::pin(provide_inputs(&mut checkout, &self.subject)).await;
        let pathspecs = checkout.list_pathspecs();
        if let Some(known) = &mut self.known
            && known.pathspecs == pathspecs
        {
            known.is_complete = inputs.is_ok();
            return Ok(PreparedFiles { checkout, inputs });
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
        if let (Some(definitions), Some(file)) = (definitions, &self.subject.definition)
            && sent.definition != fingerprint.definition
        {
            let edit = definitions
                .find_last_change(&[format!(":(top,literal){file}")])
                .await?;
            if edit.time > change.time || commits.contains(&sent.head) {
                change = edit;
            }
        }

        self.known = Some(KnownFiles {
            head: head.commit().to_owned(),
            pathspecs,
            hash,
            change: change.provenance,
            commits,
            is_complete: inputs.is_ok(),
            same_as: None,
            compared: None,
            refusal: None,
        });
        Ok(PreparedFiles { checkout, inputs })
    }

    /// Sends the files, unless an earlier revision has their objects.
    async fn send_files(
        &mut self,
        task: Option<&TaskStatus>,
        checkout: &Checkout,
        inputs: &Inputs,
        fingerprint: &Fingerprint,
    ) -> Result<HeadCheck, Failure> {
        let (mut upload, sources) = Box::pin(self.render_files(checkout, inputs)).await?;
        let known = self.known.as_mut().expect("the files are prepared");
        let change = known.change.clone();
        let fingerprint = &Fingerprint {
            files: known.hash.clone(),
            ..fingerprint.clone()
        };
        upload.options.provenance = Provenance {
            followed_path: self.subject.path.clone(),
            fingerprint: fingerprint.encode(),
            ..change.clone()
        };

        let candidate = Candidate {
            path: &self.subject.path,
            commits: &known.commits,
            fingerprint,
        };
        if let Some(task) = task
            && let Decision::Apply(earlier) = judge_commit(task, &candidate)
        {
            for number in earlier {
                let is_same = match candidate.compare_with(task, number, sources.varies) {
                    Some(is_same) => is_same,
                    None => {
                        self.client
                            .compare_files(&task.id.to_string(), number, &upload)
                            .await?
                    }
                };
                if is_same {
                    known.same_as = Some((task.id, number, fingerprint.values.clone()));
                    return Ok(HeadCheck::of_revision(task, number, false, change));
                }
            }
        }

        let accepted = match send_upload(&self.client, task, upload).await {
            Err(error)
                if matches!(error.status(), Some(409 | 412)) && !error.has_code("other-target") =>
            {
                return Ok(HeadCheck::of_contention());
            }
            sent => sent?,
        };
        let detail = format!("sent as revision {}", accepted.revision);
        let mut check = HeadCheck::new(HeadState::Current(accepted), &detail, change);
        check.warnings = sources.warnings;
        check
            .warnings
            .iter_mut()
            .for_each(|warning| warning.file = checkout.shorten_paths(&warning.file));
        Ok(check)
    }

    /// Returns true if a revision has the objects of the head, for example because a person has applied them.
    async fn runs_as(
        &mut self,
        task: &TaskStatus,
        revision: Revision,
        head: &Head,
        definitions: Option<&Head>,
    ) -> Result<bool, Failure> {
        if let Some((id, compared, is_same)) = self.known.as_ref().and_then(|known| known.compared)
            && (id, compared) == (task.id, revision)
        {
            return Ok(is_same);
        }

        let _turn = RENDERINGS
            .acquire()
            .await
            .expect("the semaphore is never closed");
        let fingerprint = self
            .subject
            .take_fingerprint(head.commit(), self.client.token());
        let PreparedFiles { checkout, inputs } =
            Box::pin(self.prepare_files(Some(task), head, definitions, &fingerprint)).await?;
        let (upload, _) = Box::pin(self.render_files(&checkout, &inputs?)).await?;
        let is_same = self
            .client
            .compare_files(&task.id.to_string(), revision, &upload)
            .await?;

        self.known
            .as_mut()
            .expect("the files are prepared")
            .compared = Some((task.id, revision, is_same));
        Ok(is_same)
    }

    async fn render_files(
        &self,
        checkout: &Checkout,
        inputs: &Inputs,
    ) -> Result<(Upload, Sources), Failure> {
        let Subject {
            name,
            recursive,
            options,
            source,
            ..
        } = &self.subject;
        for chart in &inputs.charts {
            build_dependencies(chart).await?;
        }

        let context = CheckoutContext {
            root: Some(checkout.locate("".as_ref())),
            source: source.clone(),
            access: inputs.access,
        };
        let input = ManifestInput::new(
            std::slice::from_ref(&inputs.path),
            *recursive,
            &inputs.chart,
        )?
        .within(context);
        let mut sources =
            Box::pin(input.read_for_task(&self.client, Some(name.as_str()), options)).await?;
        if let Some(unreadable) = sources.problems.first() {
            return Err(Failure::failed(sources.locate(unreadable.clone())));
        }

        let files = std::mem::take(&mut sources.files);
        Ok((
            Upload {
                files,
                name: Some(name.clone()),
                options: options.clone(),
                if_match: None,
            },
            sources,
        ))
    }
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
