//! Renders the newest commit of a branch, and sends it if it is new.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use cli_base::{
    failure::{Exit, Failure},
    ui::Ui,
};
use client::{Accepted, Client, RevisionOptions, Upload};
use sha2::{Digest as _, Sha256};
use task_model::{Provenance, Revision, State, TaskId, TaskStatus, provenance::shorten_commit, text::join_lines};
use walkdir::WalkDir;

use super::{
    decision::{Decision, Fingerprint, find_fate, find_running, is_sent_from, judge_commit},
    repository::{Checkout, Repository},
};
use crate::{
    check,
    options::{ChartOptions, FollowOptions},
    rendering::{ManifestInput, build_dependencies, list_local_dependencies, varies},
    sources::Sources,
};

/// Relation between the newest commit and the task.
pub(super) enum HeadState {
    /// Its objects run as this revision, or are on their way.
    Current(Accepted),
    /// It was sent earlier, but does not run.
    Held,
    /// It cannot be sent.
    Refused,
    /// The repository does not answer.
    Unreadable,
    /// Somebody else is changing the task.
    Contended,
}

/// Result of one check of the repository.
pub(super) struct HeadCheck {
    /// Empty if the repository does not answer. Has an author only if the commit was downloaded.
    pub commit: Provenance,
    pub state: HeadState,
    /// The state in words, on one line.
    pub detail: String,
}

impl HeadCheck {
    pub(super) fn describe(&self) -> String {
        match self.commit.commit.as_str() {
            "" => self.detail.clone(),
            commit => format!("commit {}: {}", shorten_commit(commit), self.detail),
        }
    }

    pub(super) fn find_revision(&self) -> Option<&Accepted> {
        if let HeadState::Current(revision) = &self.state { Some(revision) } else { None }
    }
}

/// Follows the newest commit of a branch.
pub(super) struct HeadFollower<'a> {
    client: &'a Client,
    options: &'a FollowOptions,
    repository: Repository<'a>,
    /// Last commit that had the same objects as a revision, so that it is not rendered in every round.
    unchanged: Option<(String, TaskId, Revision)>,
    /// Last held commit that was compared with the running revision, and whether their objects are the same.
    compared: Option<((String, TaskId, Revision), bool)>,
    /// Newest commit at the last check that found the task. A purged task has no history that would hold it back.
    seen_with_task: Option<String>,
}

impl<'a> HeadFollower<'a> {
    pub(super) fn new(client: &'a Client, options: &'a FollowOptions, repository: Repository<'a>) -> Self {
        Self { client, options, repository, unchanged: None, compared: None, seen_with_task: None }
    }

    /// Fails only if the server does not answer.
    pub(super) async fn follow_head(&mut self, task: Option<&TaskStatus>, ui: &Ui) -> Result<HeadCheck, Failure> {
        let mut check = Box::pin(self.send_head(task, ui)).await?;
        let commit = &check.commit.commit;
        if let (HeadState::Held, Some(task)) = (&check.state, task)
            && let Some(running) = find_running(task)
            && matches!(Box::pin(self.runs_as(task, running, commit)).await, Ok(true))
            && let Some(known) = describe_known(task, running, commit)
        {
            (check.state, check.detail) = known;
        }
        Ok(check)
    }

    /// Returns true if a revision has the objects of a commit, for example because a person has applied them.
    async fn runs_as(&mut self, task: &TaskStatus, revision: Revision, commit: &str) -> Result<bool, Failure> {
        let key = (commit.to_owned(), task.id, revision);
        if let Some((_, is_same)) = self.compared.as_ref().filter(|(known, _)| *known == key) {
            return Ok(*is_same);
        }
        let checkout = self.repository.check_out().await?;
        if checkout.provenance.commit != commit {
            return Ok(false);
        }
        let (sources, _) = self.render_checkout(&checkout, &self.options.revision_options.clone().into()).await?;
        let upload = Upload { files: sources.files, ..Upload::default() };
        let is_same = self.client.compare_files(&task.id.to_string(), revision, &upload).await?;
        self.compared = Some((key, is_same));
        Ok(is_same)
    }

    async fn send_head(&mut self, task: Option<&TaskStatus>, ui: &Ui) -> Result<HeadCheck, Failure> {
        let unreadable = |failure: Failure| HeadCheck {
            commit: Provenance::default(),
            state: HeadState::Unreadable,
            detail: join_lines(failure.message()),
        };
        let judge =
            |commit: &str| task.map_or(Decision::Apply(vec![]), |task| judge_commit(task, commit, &self.options.path));
        let commit = match self.repository.find_head().await {
            Ok(commit) => Provenance { commit, ..Provenance::default() },
            Err(failure) => return Ok(unreadable(failure)),
        };
        if task.is_some() {
            self.seen_with_task = Some(commit.commit.clone());
        } else if self.seen_with_task.as_ref() == Some(&commit.commit) {
            let detail = "the task is gone; waiting for a commit, or for a restart of this command".to_owned();
            return Ok(HeadCheck { commit, state: HeadState::Held, detail });
        }
        if let Some((state, detail)) = self.recall_commit(task, &commit.commit, &judge(&commit.commit)) {
            return Ok(HeadCheck { commit, state, detail });
        }
        let checkout = match self.repository.check_out().await {
            Ok(checkout) => checkout,
            Err(failure) => return Ok(unreadable(failure)),
        };
        // The branch may have moved meanwhile.
        let commit = checkout.provenance.clone();
        let decision = judge(&commit.commit);
        let result = match (self.recall_commit(task, &commit.commit, &decision), decision) {
            (None, Decision::Apply(earlier)) => Box::pin(self.send_commit(task, &earlier, &checkout, ui)).await,
            (known, _) => Ok(known.unwrap_or_else(describe_contention)),
        };
        let (state, detail) = match result {
            Err(failure) if matches!(failure.exit(), Some(Exit::Unreachable | Exit::TimedOut)) => return Err(failure),
            Err(failure) => (HeadState::Refused, join_lines(&checkout.shorten_paths(failure.message()))),
            Ok(result) => result,
        };
        Ok(HeadCheck { commit, state, detail })
    }

    /// Returns the state of a commit if that is known without rendering it.
    fn recall_commit(
        &self,
        task: Option<&TaskStatus>,
        commit: &str,
        decision: &Decision,
    ) -> Option<(HeadState, String)> {
        let task = task?;
        let is_unchanged = |revision: &&Revision| self.unchanged == Some((commit.to_owned(), task.id, **revision));
        match decision {
            Decision::Wait => Some(describe_contention()),
            Decision::Known(revision) => describe_known(task, *revision, commit),
            Decision::Apply(earlier) => describe_known(task, *earlier.iter().find(is_unchanged)?, commit),
        }
    }

    /// Sends a commit, unless one of the `earlier` revisions has its objects.
    async fn send_commit(
        &mut self,
        task: Option<&TaskStatus>,
        earlier: &[Revision],
        checkout: &Checkout,
        ui: &Ui,
    ) -> Result<(HeadState, String), Failure> {
        let FollowOptions { name, path, delete_after, revision_options, .. } = self.options;
        let commit = &checkout.provenance.commit;
        let mut options = RevisionOptions { delete_after: delete_after.clone(), ..revision_options.clone().into() };
        let (mut sources, inputs) = self.render_checkout(checkout, &options).await?;
        let pairs: Vec<_> = options.revision_query().iter().map(|(key, value)| format!("{key}={value}")).collect();
        let fingerprint = Fingerprint { inputs: &inputs, options: &pairs.join("&") };
        options.provenance = Provenance {
            followed_path: path.clone(),
            fingerprint: fingerprint.encode(),
            ..checkout.provenance.clone()
        };
        let files = std::mem::take(&mut sources.files);
        let mut upload = Upload { files, name: Some(name.clone()), options, if_match: None };
        for (task, revision) in task.iter().flat_map(|task| earlier.iter().map(move |revision| (task, *revision))) {
            // The options and values of a person's revision are unknown.
            let is_tried = is_sent_from(task, revision, commit)
                && task.find_revision(revision).is_some_and(|own| find_fate(task, own).is_err());
            let known = if is_tried {
                varies(&sources.warnings).then_some(true)
            } else {
                fingerprint.compare_with(task, revision)
            };
            let is_same = match known {
                Some(is_same) => is_same,
                None => self.client.compare_files(&task.id.to_string(), revision, &upload).await?,
            };
            if let Some(known) = describe_known(task, revision, commit).filter(|_| is_same) {
                self.unchanged = Some((commit.clone(), task.id, revision));
                return Ok(known);
            }
        }
        let sent = match task.filter(|task| task.state != State::RolledBack) {
            Some(task) => {
                upload.if_match = Some(task.desired_revision);
                self.client.replace_task(&task.id.to_string(), &upload).await
            }
            None => self.client.submit_task(&upload).await,
        };
        let accepted = match sent {
            Err(error) if matches!(error.status(), Some(409 | 412)) && !error.has_code("other-target") => {
                return Ok(describe_contention());
            }
            sent => sent?,
        };
        sources.warnings.iter_mut().for_each(|warning| warning.file = checkout.shorten_paths(&warning.file));
        check::print_warnings(&sources, ui);
        let detail = format!("sent as revision {}", accepted.revision);
        Ok((HeadState::Current(accepted), detail))
    }

    /// Returns the manifests, and for a chart the hash of its inputs.
    async fn render_checkout(
        &self,
        checkout: &Checkout,
        options: &RevisionOptions,
    ) -> Result<(Sources, String), Failure> {
        let FollowOptions { name, path, recursive, chart, .. } = self.options;
        let path = checkout.locate(Path::new(path))?;
        let values =
            chart.values.iter().map(|file| if file.is_absolute() { Ok(file.clone()) } else { checkout.locate(file) });
        let chart = ChartOptions { values: values.collect::<Result<_, _>>()?, ..chart.clone() };
        let input = ManifestInput::new(std::slice::from_ref(&path), *recursive, &chart)?;
        // What Helm writes for the dependencies contains the current time.
        let paths = [input.list_paths(), list_local_dependencies(&path)].concat();
        let hasher = input.has_chart().then(|| self.hash_inputs(&paths, &chart).ok()).flatten();
        build_dependencies(&path).await?;
        let sources = input.read_for_task(self.client, Some(name.as_str()), options).await?;
        if let Some(unreadable) = sources.problems.first() {
            return Err(Failure::failed(sources.locate(unreadable.clone())));
        }
        let inputs = hasher.map(|mut hasher| {
            // The names of the archives have the versions that Helm has chosen.
            let archives = WalkDir::new(path.join("charts")).max_depth(1).sort_by_file_name().into_iter().flatten();
            archives.for_each(|archive| hasher.update(archive.file_name().as_encoded_bytes()));
            hex::encode(&hasher.finalize()[..16])
        });
        Ok((sources, inputs.unwrap_or_default()))
    }

    /// The hash includes the token, so that it confirms no guess of a secret value.
    fn hash_inputs(&self, paths: &[PathBuf], chart: &ChartOptions) -> std::io::Result<Sha256> {
        let mut hasher = Sha256::new();
        let mut add = |bytes: &[u8]| {
            hasher.update(bytes.len().to_le_bytes());
            hasher.update(bytes);
        };
        add(self.client.token().unwrap_or_default().as_bytes());
        add(chart.namespace.as_deref().unwrap_or_default().as_bytes());
        chart.set.iter().for_each(|pair| add(pair.as_bytes()));
        for path in paths {
            for entry in WalkDir::new(path).follow_links(true).sort_by_file_name() {
                let entry = entry?;
                if entry.file_type().is_file() {
                    add(entry.path().strip_prefix(path).unwrap_or(path).as_os_str().as_encoded_bytes());
                    add(&fs::read(entry.path())?);
                }
            }
        }
        Ok(hasher)
    }
}

/// Describes a commit whose objects a revision has.
fn describe_known(task: &TaskStatus, number: Revision, commit: &str) -> Option<(HeadState, String)> {
    let revision = task.find_revision(number)?;
    let relation = if task.find_provenance(revision).commit == commit { "sent as" } else { "same objects as" };
    Some(match find_fate(task, revision) {
        Ok(running) => {
            let state = running.state;
            let accepted = Accepted {
                id: task.id,
                name: task.name.clone(),
                revision: running.revision,
                state,
                links: BTreeMap::new(),
            };
            (HeadState::Current(accepted), format!("{relation} revision {number}; the task is {}", state.as_str()))
        }
        Err(fate) => (
            HeadState::Held,
            format!("{relation} revision {number}, {fate}; waiting for a commit that changes the objects"),
        ),
    })
}

fn describe_contention() -> (HeadState, String) {
    (HeadState::Contended, "waiting for another command of the task".to_owned())
}
