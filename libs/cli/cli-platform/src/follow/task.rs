//! Follows a repository for one task: checks the newest commit, repairs the task, and reports to the server.

use std::sync::Arc;

use cli_base::{CommandResult, connect::RETRY_TIME, failure::Failure, ui::escape_controls};
use client::Client;
use jiff::Timestamp;
use task_model::{
    Provenance, TaskStatus,
    api::{FollowReport, FollowStatus},
    provenance::shorten_text,
};

use super::{
    approval::find_approved_head,
    check::{EarlierWave, HeadCheck, HeadState},
    decision::{find_last_followed, find_resumable},
    fingerprint::Fingerprint,
    hand_over::prune_leftovers,
    head::HeadFollower,
    newest_commit::NewestCommit,
    remotes::Remotes,
    repair::{repair_task, resume_revision},
    siblings::Siblings,
    snapshot::Head,
    subject::Subject,
};
use crate::repository_address::Address;

/// What a check begins with.
pub(super) struct Round {
    /// The task as it was before the repository was read.
    pub task: Option<TaskStatus>,
    /// The repositories, or why the followed one or the task's Application cannot be read.
    pub view: Result<RoundView, Failure>,
}

/// What a round knows about the repositories.
pub(super) struct RoundView {
    pub remotes: Arc<Remotes>,
    pub siblings: Arc<Siblings>,
    /// Commit with the file of the Application.
    pub definitions: Option<Arc<Head>>,
    pub approval: Option<task_model::api::CommitApproval>,
}

/// Follower of one task.
pub(super) struct TaskFollower {
    client: Client,
    /// The parts of each report that never change.
    source: FollowReport,
    head: HeadFollower,
}

impl TaskFollower {
    /// `command` has the parts of the report that all tasks of the command share.
    pub(super) fn new(client: &Client, subject: Subject, command: &FollowReport) -> Self {
        let branch = subject
            .find_main_revision()
            .and_then(|revision| revision.name.as_deref());
        let branch = shorten_text(branch.unwrap_or_default());
        let source = FollowReport {
            branch,
            path: subject.path.clone(),
            source: subject.describe_sources(&command.repository),
            ..command.clone()
        };
        Self {
            client: client.clone(),
            source,
            head: HeadFollower::new(client.clone().retry_for(RETRY_TIME), subject),
        }
    }

    pub(super) fn subject(&self) -> &Subject {
        &self.head.subject
    }

    /// Finds the versions that the task should have: the newest ones, or those that somebody has approved.
    async fn find_commit(
        &self,
        view: RoundView,
        earlier_wave: Option<EarlierWave>,
    ) -> Result<(NewestCommit, bool), Failure> {
        let RoundView {
            remotes,
            siblings,
            definitions,
            approval,
        } = view;
        let versions = remotes.find_versions(self.subject()).await?;
        let has_repository = !self.source.repository.is_empty();
        let mut commit = NewestCommit {
            versions,
            is_approved: false,
            earlier_wave,
            has_repository,
            definitions,
            siblings,
        };

        if !self.subject().is_manual {
            return Ok((commit, false));
        }
        let Some(approval) = approval else {
            return Ok((commit, false));
        };
        let Some(approved) = find_approved_head(self.subject(), &commit, &approval).await? else {
            return Ok((commit, false));
        };

        let is_earlier = approved.commit() != commit.versions.head.commit();
        commit.versions.head = approved;
        commit.is_approved = true;
        Ok((commit, is_earlier))
    }

    pub(super) async fn check(
        &mut self,
        round: Round,
        earlier_wave: Option<EarlierWave>,
    ) -> Result<HeadCheck, Failure> {
        let Round { task, view } = round;
        let approval = view.as_ref().ok().and_then(|view| view.approval.clone());
        let found = match view {
            Ok(view) => Box::pin(self.find_commit(view, earlier_wave)).await,
            Err(failure) => Err(failure),
        };
        let is_for_earlier_commit = found.as_ref().is_ok_and(|(_, is_earlier)| *is_earlier);
        let commit = found.map(|(commit, _)| commit);

        let mut check = Box::pin(self.check_commit(task, &commit)).await?;
        check.is_for_earlier_commit = is_for_earlier_commit;

        // An approval counts once. One that has released nothing must not release a later change.
        let has_result = matches!(
            check.state,
            HeadState::Current(_)
                | HeadState::Held(_)
                | HeadState::Behind { .. }
                | HeadState::Refused
        );
        if let Some(approval) = approval
            && has_result
        {
            self.client
                .remove_approval(self.subject().name.as_str(), &approval.commit)
                .await?;
            if matches!(check.state, HeadState::Behind { .. }) {
                let approved = task_model::provenance::shorten_commit(&approval.commit);
                let note = format!(
                    "the approval of {approved} is void, because the branch lacks that commit or the Application has changed"
                );
                check.detail = format!("{note}; {}", check.detail);
                check.summary.clone_from(&check.detail);
            }
        }
        Ok(check)
    }

    async fn check_commit(
        &mut self,
        task: Option<TaskStatus>,
        commit: &Result<NewestCommit, Failure>,
    ) -> Result<HeadCheck, Failure> {
        let live = task.as_ref().filter(|task| !task.state.is_deletion());
        let head = commit.as_ref().ok().map(|commit| &*commit.versions.head);
        let siblings = commit.as_ref().ok().map(|commit| &*commit.siblings);
        let is_recorded_source = match live {
            Some(task) => self.check_source(task, head).await?,
            None => false,
        };

        let mut check = match commit {
            Ok(commit) => Box::pin(self.head.follow_head(task.as_ref(), commit)).await?,
            Err(failure) => {
                HeadCheck::of_failure(HeadState::Unreadable, failure, Provenance::default())
            }
        };
        let repeated = match live {
            Some(task) => Box::pin(self.repeat_revision(task, siblings, &mut check)).await,
            None => Ok(()),
        };

        if let Ok(commit) = commit
            && !commit.has_repository
        {
            // The digest of the chart identifies what was checked.
            check.head = commit.versions.list_pins().concat();
        }
        let mut report = self.create_report(&check);
        if let Err(failure) = &repeated
            && report.problem.is_empty()
        {
            report.problem = shorten_text(failure.summary());
        }
        // A mistyped source must not replace the one on the task's page.
        let is_reported = is_recorded_source
            || matches!(
                check.state,
                HeadState::Current(_)
                    | HeadState::Held(_)
                    | HeadState::Blocked(_)
                    | HeadState::AwaitsWave(_)
                    | HeadState::Behind { .. }
            );
        if is_reported
            && let Some(id) = check
                .find_revision()
                .map(|own| own.id)
                .or(live.map(|task| task.id))
            && let Err(error) = self.client.report_follow(&id.to_string(), &report).await
            && !error.has_code("rolled-back")
        {
            return Err(error.into());
        }
        repeated.map(|()| check)
    }

    /// Returns true if the task is known to follow this source.
    ///
    /// # Errors
    /// If another follower is at work, or if an Application would replace a task from another source.
    pub(super) async fn check_source(
        &self,
        task: &TaskStatus,
        head: Option<&Head>,
    ) -> Result<bool, Failure> {
        let own = &self.source;
        let recorded = self.client.find_follow(&task.id.to_string()).await?;
        if let Some(FollowStatus { report, .. }) = &recorded {
            // An Application may change its own path and branch.
            let is_same = if own.apps.is_empty() {
                report.describe_source() == own.describe_source()
            } else {
                report.repository == own.repository
            };
            if is_same && report.apps == own.apps {
                return Ok(true);
            }
        }

        let is_guarded = !own.apps.is_empty() && !self.subject().adopts;
        if is_guarded && !self.has_same_origin(task, recorded.as_ref(), head).await? {
            let name = &task.name;
            return Err(Failure::failed(format!(
                "the task {name} comes from another source, so the Application does not replace it; rename one of them, \
                 or run this command once with `--adopt {name}`"
            )));
        }
        recorded.map_or(Ok(()), |other| require_stopped(task, &other))?;
        Ok(false)
    }

    /// Returns true if the task has followed the same path of the same repository.
    async fn has_same_origin(
        &self,
        task: &TaskStatus,
        recorded: Option<&FollowStatus>,
        head: Option<&Head>,
    ) -> Result<bool, Failure> {
        let identify = |report: &FollowReport| {
            (
                Address(report.repository.clone()).identify(),
                report.path.clone(),
            )
        };
        if recorded.is_some_and(|recorded| identify(&recorded.report) == identify(&self.source)) {
            return Ok(true);
        }

        // The repository may have moved, or a follower may have ended before its first report.
        let has_path = recorded.is_some_and(|recorded| recorded.report.path == self.source.path);
        match (find_last_followed(task), head) {
            (Some(sent), Some(head))
                if has_path || sent.provenance.followed_path == self.source.path =>
            {
                head.knows_commit(&Fingerprint::read(sent).head).await
            }
            _ => Ok(false),
        }
    }

    /// Continues a revision that has become healthy after its deadline, or repairs edits, or prunes after a hand-over.
    async fn repeat_revision(
        &self,
        task: &TaskStatus,
        siblings: Option<&Siblings>,
        check: &mut HeadCheck,
    ) -> CommandResult {
        let Subject {
            repair, options, ..
        } = self.subject();
        if let HeadState::Held(Some(held)) = check.state
            && let Some(late) = find_resumable(task, held)
        {
            let head = std::mem::take(&mut check.head);
            let options = self.subject().derive_revert_options();
            *check = match resume_revision(&self.client, task, late, options).await? {
                Some(sent) => {
                    let detail = format!(
                        "revision {late} is healthy by now; sent once more as revision {}",
                        sent.revision
                    );
                    HeadCheck::new(HeadState::Current(sent), &detail, check.change.clone())
                }
                None => HeadCheck::of_contention(),
            };
            check.head = head;
            return Ok(());
        }

        let has_changed = check
            .find_revision()
            .is_some_and(|own| own.revision > task.desired_revision);
        if has_changed {
            return Ok(());
        }
        if *repair {
            let sent = repair_task(&self.client, task, options)
                .await
                .map_err(|failure| {
                    failure.map_text(|text| format!("edits cannot be repaired: {text}"))
                })?;
            if let Some(sent) = sent {
                check.add_revision(sent, "undoes edits by hand");
                return Ok(());
            }
        }
        if let (HeadState::Current(_), Some(siblings)) = (&check.state, siblings) {
            Box::pin(prune_leftovers(
                &self.client,
                task,
                self.subject(),
                siblings,
                check,
            ))
            .await?;
        }
        Ok(())
    }

    fn create_report(&self, check: &HeadCheck) -> FollowReport {
        let problem = match check.state {
            HeadState::Current(_) | HeadState::Contended => "",
            HeadState::Held(_)
            | HeadState::Blocked(_)
            | HeadState::AwaitsWave(_)
            | HeadState::Behind { .. }
            | HeadState::Refused
            | HeadState::Unreadable => &check.summary,
        };
        let Provenance {
            commit: changed_by,
            author,
            ..
        } = check.change.clone();

        FollowReport {
            commit: if matches!(check.state, HeadState::Unreadable) {
                String::new()
            } else {
                check.head.clone()
            },
            changed_by,
            author,
            problem: shorten_text(problem),
            refused: matches!(check.state, HeadState::Refused),
            ..self.source.clone()
        }
    }
}

/// Fails while another client follows another source for the task, because both would undo each other's work.
fn require_stopped(task: &TaskStatus, other: &FollowStatus) -> CommandResult {
    if other.report.every_seconds == 0 || other.is_overdue(Timestamp::now()) {
        return Ok(());
    }

    let branch = if other.report.branch.is_empty() && other.report.source.is_empty() {
        ", default branch"
    } else {
        ""
    };
    Err(Failure::failed(format!(
        "another `marea follow` applies {}{branch} to task {}; stop it, and wait for two of its checks and a minute",
        escape_controls(&other.report.describe_source()),
        task.name,
    )))
}
