//! The contests whose definitions are in force, whether they are open or not. They come from the files of a folder,
//! which are read again when they change, and from organizers.
//!
//! A definition is stored before ballots are accepted under it, so that tally can read it. While a file is invalid, its
//! last valid version stays in force; after a restart, the stored one. A contest that has come to rest is loaded only
//! when a request names it.

mod accepted_counts;
mod beats;
mod contest;
mod folder;
mod full_rounds;
mod gates;
mod organized;
mod outage_log;
mod problem;
mod resting;
#[cfg(test)]
mod tests;
mod withdrawals;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    convert::Infallible,
    path::PathBuf,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use arc_swap::ArcSwap;
use bootstrap::{Periodic, Secret, state_log::LoggedContest};
use contest_records::{Catalog, CatalogLog, ContestRecords, Rest};
use contests::{ContestRevision, Definition, NumberedGate, gate::ContestState};
use futures::{FutureExt as _, StreamExt, stream};
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use crate::group_commit::{BatchNumbers, GroupCommit};
pub use contest::ActiveContest;
use folder::{ContestFolder, FolderContents};
use gates::GateReads;
use organized::OwnedDefinition;
pub(crate) use organized::{ContestChange, refuse_contest};
use outage_log::OutageLog;
use problem::{ContestProblem, RefreshProblems};
use resting::RestingContests;
pub use withdrawals::WITHDRAWAL_REASON;
use withdrawals::{PresentContests, Withdrawals};

/// Interval between checks of the folder and of the gates.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// Age up to which a regular refresh uses the catalog that was read for the gates.
const MAX_CATALOG_AGE: Duration = Duration::from_millis(1_250);
/// Maximum number of concurrent calls to the store. Enough to read and store thousands of contests in about a second.
const CONCURRENT_CALLS: usize = 64;
/// `draw_key` in `k8s/overlays/single`.
const PUBLIC_DRAW_KEY: &str = "single-cluster";

/// Contests by name.
type ContestsByName = HashMap<String, Arc<ActiveContest>>;

/// Why a contest is not in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContestAbsence {
    /// This process has not read all contests yet.
    Loading,
    /// It is stored, but its file is not in the folder.
    Withdrawn,
    /// It is closed, and [`ActiveContests::wake_contest`] has not loaded it.
    Resting,
    /// There is no such contest.
    Missing,
}

/// The contests whose definitions are in force, whether they are open or not. [`ActiveContests::follow_changes`] keeps
/// them up to date.
pub struct ActiveContests {
    pub(crate) records: ContestRecords,
    commit: Arc<GroupCommit>,
    contests: ArcSwap<ContestsByName>,
    /// Earlier rounds, and contests whose files were removed, by log name. Their last batches still need beats.
    removed: Mutex<ContestsByName>,
    /// Batch numbers by log name, which continue across revisions.
    batch_numbers: Mutex<HashMap<String, Arc<BatchNumbers>>>,
    /// True while counts of accepted ballots cannot be stored, so that this is logged once.
    are_counts_failing: AtomicBool,
    /// Errors by file.
    problems: Mutex<BTreeMap<String, String>>,
    folder: tokio::sync::Mutex<ContestFolder>,
    /// Revisions of the contests from files at the last refresh, so that each change is logged once.
    file_revisions: Mutex<BTreeMap<String, Option<ContestRevision>>>,
    withdrawals: Withdrawals,
    gates: GateReads,
    outages: OutageLog,
    /// True once a full refresh found the store available. Sent again after each refresh.
    loaded: watch::Sender<bool>,
    catalog: Arc<CatalogLog>,
    /// Starts the next regular refresh at once.
    refresh_due: Notify,
    /// Locked while an organizer's change is stored.
    organizing: tokio::sync::Mutex<()>,
    resting: RestingContests,
    /// Contests whose first ballot this process has recorded.
    with_noted_ballots: Mutex<BTreeSet<String>>,
    draw_key: Secret,
}

impl ActiveContests {
    /// Starts without contests; [`ActiveContests::refresh_contests`] reads them. Contests that draw values or sign
    /// voters are accepted only with a draw key.
    pub fn new(
        records: ContestRecords,
        commit: Arc<GroupCommit>,
        folder: Option<PathBuf>,
        samples: bool,
        draw_key: Secret,
    ) -> Self {
        let folder = tokio::sync::Mutex::new(ContestFolder::new(folder, samples));
        let (contests, removed, batch_numbers, problems, withdrawals) = Default::default();
        let (gates, outages, loaded, resting, with_noted_ballots) = Default::default();

        Self {
            catalog: records.catalog(),
            refresh_due: Notify::new(),
            organizing: tokio::sync::Mutex::default(),
            records,
            commit,
            contests,
            removed,
            batch_numbers,
            are_counts_failing: AtomicBool::new(false),
            problems,
            folder,
            file_revisions: Mutex::default(),
            withdrawals,
            gates,
            outages,
            loaded,
            resting,
            with_noted_ballots,
            draw_key,
        }
    }

    /// Returns a contest by name, or why it is not in force.
    pub fn look_up(&self, name: &str) -> Result<Arc<ActiveContest>, ContestAbsence> {
        // Read first: a refresh puts the contests in force before it sets this, and may end right after the search.
        let is_loaded = self.is_loaded();
        if let Some(contest) = self.find_contest(name) {
            return Ok(contest);
        }

        if !is_loaded {
            Err(ContestAbsence::Loading)
        } else if self.resting.contains(name) {
            Err(ContestAbsence::Resting)
        } else if self.is_about_to_load(name) {
            Err(ContestAbsence::Loading)
        } else if self
            .withdrawals
            .is_withdrawn(&self.catalog.last().find_edition(name).qualify(name))
        {
            Err(ContestAbsence::Withdrawn)
        } else {
            Err(ContestAbsence::Missing)
        }
    }

    fn find_contest(&self, name: &str) -> Option<Arc<ActiveContest>> {
        self.contests.load().get(name).cloned()
    }

    /// Returns a contest in force, unless it has been deleted.
    fn find_in_edition(&self, name: &str, catalog: &Catalog) -> Option<Arc<ActiveContest>> {
        self.find_contest(name)
            .filter(|contest| contest.edition == catalog.find_edition(name))
    }

    /// Returns the contests in force that have an audience, by name.
    pub fn list_public_contests(&self) -> Vec<Arc<ActiveContest>> {
        let mut public: Vec<_> = self
            .contests
            .load()
            .values()
            .filter(|c| c.definition.audience.is_some())
            .cloned()
            .collect();
        public.sort_by(|one, other| one.definition.name.cmp(&other.definition.name));
        public
    }

    /// Returns the errors of files and of storing their definitions.
    pub fn list_problems(&self) -> BTreeMap<String, String> {
        self.problems.lock().clone()
    }

    /// Returns the errors if everything was read and no contest is in force, else nothing.
    pub fn list_blocking_problems(&self) -> BTreeMap<String, String> {
        if self.is_loaded() && self.contests.load().is_empty() {
            self.list_problems()
        } else {
            BTreeMap::new()
        }
    }

    /// Fails until everything was read. After that, fails only while this process refuses all ballots:
    ///
    /// - The process was paused, and has not read all gates again.
    /// - It could neither read the gates nor warn tally of that.
    /// - No contest is in force, and a file has an error.
    ///
    /// An outage of the store alone does not matter, because the last contests, gates and tokens stay in force.
    pub fn check_ready(&self) -> Result<(), String> {
        let problems = self.problems.lock();
        let problem = problems
            .iter()
            .next()
            .map(|(file, problem)| format!("{file}: {problem}"));

        if !self.is_loaded() || !self.gates.has_completed_attempt() {
            return Err(problem.unwrap_or_else(|| "the contests are still loading".to_owned()));
        }
        if self.are_gate_reads_overdue() {
            return Err(
                "refusing ballots until all gates are read again, because the process was paused"
                    .to_owned(),
            );
        }
        if self.has_missed_warnings() {
            return Err(
                "refusing ballots until object storage answers, because the broker did not answer either"
                    .to_owned(),
            );
        }

        match problem {
            Some(problem) if self.contests.load().is_empty() => Err(problem),
            _ => Ok(()),
        }
    }

    /// Returns true once a full refresh has found the store available.
    fn is_loaded(&self) -> bool {
        *self.loaded.borrow()
    }

    /// Waits for the first full refresh with the store available.
    pub async fn wait_until_loaded(&self) {
        let mut loaded = self.loaded.subscribe();
        loaded
            .wait_for(|loaded| *loaded)
            .await
            .expect("the sender is a field of self");
    }

    /// Refreshes contests and gates, sends beats, and stores and reads counts until `shutdown`.
    pub async fn follow_changes(&self, shutdown: &CancellationToken) {
        tokio::join!(
            self.refresh_regularly(shutdown),
            self.follow_gates(shutdown),
            self.report_stale_gates_regularly(shutdown),
            self.beat_regularly(shutdown),
            shutdown.run_until_cancelled(self.store_counts_regularly()),
            shutdown.run_until_cancelled(self.read_counts_regularly())
        );
    }

    async fn refresh_regularly(&self, shutdown: &CancellationToken) {
        let refreshes = Periodic::every("contests", REFRESH_INTERVAL).woken_by(&self.refresh_due);
        // A refresh reports its problems itself, and must not slow down for them.
        refreshes
            .run(shutdown, || {
                self.refresh_with_catalog(MAX_CATALOG_AGE)
                    .map(Ok::<_, Infallible>)
            })
            .await;
    }

    /// Reads changed files, stores their definitions and puts them in force. Marks contests without a file as
    /// withdrawn.
    pub async fn refresh_contests(&self) {
        self.refresh_with_catalog(Duration::ZERO).await;
    }

    async fn refresh_with_catalog(&self, max_age: Duration) {
        let mut folder = self.folder.lock().await;
        let FolderContents {
            mut definitions,
            problems,
            unreadable,
            never_valid,
        } = folder.read_definitions();
        let mut problems = RefreshProblems {
            texts: problems,
            outage: None,
        };

        let is_catalog_current = self.follow_catalog(max_age, &mut problems).await;
        let catalog = &self.catalog.last();
        self.drop_deleted(catalog);

        definitions.extend(
            self.read_stored_definitions(&mut folder, never_valid, catalog, &mut problems)
                .await,
        );
        let mut definitions: Vec<OwnedDefinition> = definitions
            .into_iter()
            .map(|definition| (definition, None))
            .collect();
        if !is_catalog_current && !self.is_loaded() && problems.outage.is_some() {
            // Otherwise a file could replace a contest that this process has not read yet.
            definitions.clear();
        }

        let resting = self
            .select_contests(&mut definitions, catalog, &mut problems)
            .await;
        let unreadable = unreadable || !is_catalog_current;

        if let Err(error) = self.note_first_ballots().await {
            problems.outage.get_or_insert(error.to_string());
        }

        let next = self
            .activate_contests(definitions, catalog, &mut problems)
            .await;
        self.replace_contests(next, resting, catalog);
        if let Err(error) = self.wake_changed_contests().await {
            problems.outage.get_or_insert(error.to_string());
        }

        let in_force: BTreeSet<String> = self.contests.load().keys().cloned().collect();
        let present = PresentContests {
            in_force: &in_force,
            resting: &self.resting.list_names(),
            catalog,
        };
        // A contest does not count as removed if the folder cannot be read, or if its definition cannot be read or
        // applied.
        let updated = self
            .withdrawals
            .update_marks(&self.records, present, |name| {
                unreadable || problems.texts.contains_key(name)
            })
            .await;
        if let Err(error) = updated {
            problems.outage.get_or_insert(error.to_string());
        }

        self.report_problems(problems.texts);
        self.outages
            .record_result("contests", problems.outage.as_deref());
        self.loaded
            .send_modify(|is_loaded| *is_loaded |= problems.outage.is_none());
    }

    /// Returns the definitions that apply to contests whose files were invalid from the start.
    async fn read_stored_definitions(
        &self,
        folder: &mut ContestFolder,
        never_valid: Vec<String>,
        catalog: &Catalog,
        problems: &mut RefreshProblems,
    ) -> Vec<Definition> {
        let stored = stream::iter(never_valid)
            .map(async |name| (self.read_stored_definition(&name, catalog).await, name));

        let mut definitions: Vec<Definition> = Vec::new();
        for (stored, name) in stored.buffered(CONCURRENT_CALLS).collect::<Vec<_>>().await {
            match stored {
                Ok(stored) => {
                    if let Some(definition) = folder.use_stored(&name, stored) {
                        definitions.push(definition);
                    }
                }
                Err(error) => problems.add(name, error.into()),
            }
        }
        definitions
    }

    /// Returns the contests with these definitions. A contest with a problem keeps its definition.
    async fn activate_contests(
        &self,
        definitions: Vec<OwnedDefinition>,
        catalog: &Catalog,
        problems: &mut RefreshProblems,
    ) -> ContestsByName {
        let found = stream::iter(definitions).map(async |(definition, owner)| {
            (
                self.activate_contest(&definition, owner, catalog).await,
                definition,
            )
        });
        let mut found = std::pin::pin!(found.buffer_unordered(CONCURRENT_CALLS));

        let mut next = ContestsByName::new();
        while let Some((current, Definition { name, .. })) = found.next().await {
            match current {
                Ok(contest) => drop(next.insert(name, contest)),
                Err(problem) => {
                    problems.add(name.clone(), problem);
                    let last = match self.find_in_edition(&name, catalog) {
                        Some(last) => Some(self.follow_round(last)),
                        None => Box::pin(self.activate_resting(&name, catalog)).await,
                    };
                    if let Some(last) = last {
                        next.insert(name, last);
                    }
                }
            }
        }

        next
    }

    /// Returns a resting contest with its stored definition, because its changed file was refused.
    async fn activate_resting(&self, name: &str, catalog: &Catalog) -> Option<Arc<ActiveContest>> {
        if catalog.find_rest(name).is_none() || catalog.by_name.contains_key(name) {
            return None;
        }

        let stored = self.read_stored_definition(name, catalog).await;
        let stored = stored
            .inspect_err(
                |error| tracing::debug!(%error, contest = name, "stored definition not read"),
            )
            .ok()??;

        let activated = self.activate_contest(&stored, None, catalog).await;
        activated
            .inspect_err(
                |error| tracing::debug!(%error, contest = name, "stored definition not applied"),
            )
            .ok()
    }

    /// Reads the definition that was stored last.
    async fn read_stored_definition(
        &self,
        name: &str,
        catalog: &Catalog,
    ) -> Result<Option<Definition>, blobs::Error> {
        let records = self.records.in_edition(catalog.find_edition(name));
        let Some(revision) = records.read_current_revision(name).await? else {
            return Ok(None);
        };
        records.read_definition(name, revision).await
    }

    /// Returns the contest in force if it has this definition and the round of its gate. Otherwise stores the
    /// definition and creates the contest.
    async fn activate_contest(
        &self,
        definition: &Definition,
        owner: Option<task_model::TenantName>,
        catalog: &Catalog,
    ) -> Result<Arc<ActiveContest>, ContestProblem> {
        let in_force = self.find_in_edition(&definition.name, catalog);
        if let Some(contest) = &in_force
            && contest.definition.revision() == definition.revision()
            && contest.round == contest.known_gate().gate.round
        {
            return Ok(contest.clone());
        }

        self.check_settings(definition)
            .map_err(ContestProblem::File)?;
        let records = self
            .records
            .in_edition(catalog.find_edition(&definition.name));
        records.put_definition(definition).await?;

        let known = in_force.map_or_else(
            || records.create_first_gate(),
            |contest| contest.known_gate(),
        );
        let read_at = Timestamp::now();
        let gate = records
            .read_gate_after(&definition.name, known.number)
            .await?
            .unwrap_or(known);
        Ok(self.create_contest((definition.clone(), owner), gate, read_at))
    }

    /// Returns the contest in the round of its gate. Needs no store, so that no problem keeps ballots in a cleared round.
    fn follow_round(&self, contest: Arc<ActiveContest>) -> Arc<ActiveContest> {
        let gate = contest.known_gate();
        if gate.gate.round == contest.round {
            return contest;
        }
        self.create_contest(
            (contest.definition.clone(), contest.owner.clone()),
            gate,
            contest.lease.read_at(),
        )
    }

    fn create_contest(
        &self,
        owned: OwnedDefinition,
        gate: NumberedGate,
        read_at: Timestamp,
    ) -> Arc<ActiveContest> {
        let (definition, _) = &owned;
        let log_name = gate.gate.name_log(&definition.name);
        let batch_numbers = self
            .batch_numbers
            .lock()
            .entry(log_name)
            .or_default()
            .clone();

        tracing::info!(contest = definition.name, revision = %definition.revision(), "contest loaded");
        Arc::new(ActiveContest::new(
            owned,
            gate,
            read_at,
            &batch_numbers,
            self,
        ))
    }

    /// Fails if the contest needs a setting that this process lacks.
    fn check_settings(&self, definition: &Definition) -> Result<(), String> {
        match definition.lanes.iter().find(|lane| messaging::topology::find_group(&lane.group).is_none()) {
            Some(lane) => Err(format!("the queue group `{}` does not exist", lane.group)),
            None if definition.needs_proof() && self.draw_key.expose() == PUBLIC_DRAW_KEY => {
                Err("anybody could sign devices and codes with the public `draw_key` of the overlay; set a random one"
                    .to_owned())
            }
            None if !self.draw_key.is_empty() => Ok(()),
            None if definition.has_drawn_fields() => Err("the contest draws values; set `draw_key`".to_owned()),
            None if definition.needs_proof() => Err("devices and codes need a signature; set `draw_key`".to_owned()),
            None => Ok(()),
        }
    }

    fn replace_contests(
        &self,
        next: ContestsByName,
        resting: BTreeMap<String, Rest>,
        catalog: &Catalog,
    ) {
        self.log_file_changes(&next, &resting, catalog);

        // A look-up must find a contest that changes sides on at least one of them.
        self.resting.add(&resting);
        let last = self.contests.swap(Arc::new(next));
        self.resting.replace(resting);

        let now = self.contests.load();
        for (name, contest) in last.iter() {
            if !now.get(name).is_some_and(|next| Arc::ptr_eq(next, contest)) {
                contest.end_lanes();
            }
        }

        let mut removed = self.removed.lock();
        removed.extend(
            last.values()
                .map(|contest| (contest.log_name(), contest.clone())),
        );
        removed.retain(|log_name, old| {
            let name = &old.definition.name;
            let has_ended = catalog.is_deleted(log_name)
                || catalog.find_rest(name).is_some() && self.is_idle(log_name);
            !has_ended
                && now
                    .get(name)
                    .is_none_or(|next| next.log_name() != *log_name)
        });
    }

    /// Logs the contests whose files are new, changed or gone. A request logs its own change.
    fn log_file_changes(
        &self,
        next: &ContestsByName,
        resting: &BTreeMap<String, Rest>,
        catalog: &Catalog,
    ) {
        let rests = resting
            .iter()
            .filter(|(name, _)| !catalog.by_name.contains_key(*name));
        let mut revisions: BTreeMap<_, _> = rests
            .map(|(name, rest)| (name.clone(), rest.revision))
            .collect();
        let mut known = self.file_revisions.lock();

        for (name, contest) in next.iter().filter(|(_, contest)| contest.owner.is_none()) {
            let revision = Some(contest.definition.revision());
            revisions.insert(name.clone(), revision);
            if known.get(name) != Some(&revision) {
                contest.log_state(contest.current_state(), "file loaded", None);
            }
        }

        for (name, revision) in known.iter() {
            if !revisions.contains_key(name) {
                let id = catalog.find_edition(name).qualify(name);
                let logged = LoggedContest {
                    id,
                    name,
                    owner: None,
                    revision: revision.map(|known| known.to_string()),
                };
                logged.log_state(
                    "ingest",
                    ContestState::Withdrawn.as_str(),
                    "file removed",
                    None,
                );
            }
        }

        *known = revisions;
    }

    fn report_problems(&self, problems: BTreeMap<String, String>) {
        let mut last = self.problems.lock();
        for (file, problem) in &problems {
            if last.get(file) != Some(problem) {
                tracing::error!(file, trouble = problem, "contest file not applied");
            }
        }

        #[expect(clippy::cast_precision_loss, reason = "a folder has few files")]
        metrics::gauge!("ingest_contest_errors").set(problems.len() as f64);
        *last = problems;
    }
}
