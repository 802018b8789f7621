//! Contests that organizers create through the API. A name has one owner until its contest is deleted: the folder, or
//! one tenant.

mod replacement;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bootstrap::{
    Caller, HttpError,
    state_log::{LoggedContest, LoggedRequest},
};
use contest_records::{Catalog, CatalogChange, ContestRecords, OrganizedContest, Rest};
use contests::{
    ContestRevision, Definition, definition::is_contest_name, edition::parse_stored_name,
    gate::ContestState, round::parse_log_name,
};
use futures::{StreamExt as _, stream};
use http::StatusCode;
use task_model::{Problem, TenantName};

use super::{ActiveContests, CONCURRENT_CALLS, ContestAbsence, problem::RefreshProblems};

/// Maximum number of a tenant's contests that neither rest nor are withdrawn. Every process keeps them in memory.
const MAX_TENANT_CONTESTS: usize = 200;
/// Maximum number of a tenant's contests including the withdrawn ones, which keep their names and their data.
const MAX_TENANT_NAMES: usize = 5_000;
/// Maximum number of attempts to store a change. Concurrent changes are rare, because people make them.
const MAX_ATTEMPTS: usize = 32;

/// Who changes a contest, and how.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ContestChange<'a> {
    pub(crate) caller: &'a Caller,
    /// Trace of the request.
    pub(crate) traceparent: &'a str,
    /// True to check everything and store nothing.
    pub(crate) is_dry_run: bool,
    /// True to refuse a contest that exists.
    pub(crate) must_be_new: bool,
    /// Revision that the change is based on, if it must not overwrite a later one. Without one, the definition is a
    /// file that does not know the edits of its contest, so these stay.
    pub(crate) expected_revision: Option<&'a str>,
}

/// Entry of the catalog before and after a change.
pub(crate) struct StoredChange {
    pub(crate) before: Option<OrganizedContest>,
    pub(crate) after: OrganizedContest,
    /// Notes on the edits that a file has kept.
    pub(crate) notes: Vec<Problem>,
}

/// A definition that should be in force, and the tenant that owns it unless a file does.
pub(super) type OwnedDefinition = (Definition, Option<TenantName>);

/// Returns the error for a contest with these problems.
pub(crate) fn refuse_contest(problems: Vec<Problem>) -> HttpError {
    HttpError::unprocessable(
        "invalid-contest",
        "the contest is invalid; `errors` lists the problems",
    )
    .with_problems(problems)
}

impl ActiveContests {
    /// Reads the changes of the catalog. Returns false if some may be missing.
    pub(super) async fn follow_catalog(
        &self,
        max_age: Duration,
        problems: &mut RefreshProblems,
    ) -> bool {
        match self.catalog.read_recent(max_age).await {
            Err(blobs::Error::Unavailable(reason)) => drop(problems.outage.get_or_insert(reason)),
            Err(error) => problems.add("contests of organizers".to_owned(), error.into()),
            Ok(_) => return true,
        }
        false
    }

    /// Returns true if the catalog has a contest in force, and no attempt to load it has failed. With slow storage,
    /// loading can take longer than its organizer's request waits.
    pub(super) fn is_about_to_load(&self, name: &str) -> bool {
        let catalog = self.catalog.last();
        let is_in_force = catalog
            .by_name
            .get(name)
            .is_some_and(|contest| contest.revision.is_some() && !contest.is_orphaned);
        is_in_force && !self.problems.lock().contains_key(name)
    }

    /// Waits for the refresh that loads a contest, if there will be one.
    pub(super) async fn wait_for_new_contest(&self, name: &str) {
        let mut refreshes = self.loaded.subscribe();
        while self.is_loaded() && self.look_up(name).err() == Some(ContestAbsence::Loading) {
            refreshes
                .changed()
                .await
                .expect("the sender is a field of self");
        }
    }

    /// Adds the contests of organizers to those of files, and removes files whose names belong to an organizer. Leaves
    /// out the contests that need not be loaded, and returns them.
    pub(super) async fn select_contests(
        &self,
        definitions: &mut Vec<OwnedDefinition>,
        catalog: &Catalog,
        problems: &mut RefreshProblems,
    ) -> BTreeMap<String, Rest> {
        let mut resting = BTreeMap::new();
        let mut is_needed = |name: &String, revision| {
            let rest = self.find_unused_rest(name, revision, catalog);
            if let Some(rest) = rest {
                resting.insert(name.clone(), rest);
            }
            rest.is_none()
        };

        definitions.retain(|(definition, _)| {
            let name = &definition.name;
            let is_taken = catalog.by_name.contains_key(name);
            if is_taken {
                let problem = format!(
                    "ignored because an organizer has created `{name}`; choose another name"
                );
                problems.texts.insert(format!("{name}.yaml"), problem);
            }
            !is_taken && is_needed(name, definition.revision())
        });
        self.hold_back_harmful_files(definitions, catalog, problems)
            .await;

        let owned = catalog
            .by_name
            .values()
            .filter(|contest| !contest.is_orphaned);
        let in_force = owned.filter_map(|contest| Some((contest.revision?, contest)));
        let wanted = in_force.filter(|(revision, contest)| is_needed(&contest.name, *revision));
        let wanted: Vec<_> = wanted
            .map(|(revision, contest)| (revision, contest.clone()))
            .collect();

        let reads = stream::iter(wanted).map(async |(revision, contest)| {
            let active = self.find_in_edition(&contest.name, catalog);
            let read = match active.filter(|active| active.definition.revision() == revision) {
                Some(active) => Ok(Some(active.definition.clone())),
                None => {
                    let records = self.records.in_edition(catalog.find_edition(&contest.name));
                    records.read_definition(&contest.name, revision).await
                }
            };
            (contest, read)
        });

        for (OrganizedContest { name, tenant, .. }, read) in
            reads.buffered(CONCURRENT_CALLS).collect::<Vec<_>>().await
        {
            let definition = read.unwrap_or_else(|error| {
                problems.add(name.clone(), error.into());
                if let Some(rest) = catalog.find_rest(&name) {
                    resting.insert(name.clone(), *rest);
                }
                self.find_in_edition(&name, catalog)
                    .map(|last| last.definition.clone())
            });
            if let Some(definition) = definition {
                if let Some(last) = self.find_contest(&name)
                    && last.definition.open == definition.open
                {
                    *last.same_schedule_in.lock() = definition.revision();
                }
                definitions.push((definition, Some(tenant)));
            }
        }

        resting
    }

    /// Stores a contest and puts it in force, or withdraws it if there is no definition.
    pub(crate) async fn organize(
        &self,
        name: &str,
        definition: Option<&Definition>,
        change: ContestChange<'_>,
    ) -> Result<StoredChange, HttpError> {
        let stored = self.store_change(name, definition, change).await?;
        if !change.is_dry_run {
            self.refresh_contests().await;
            self.log_change(&stored, change);
        }
        Ok(stored)
    }

    fn log_change(
        &self,
        StoredChange { before, after, .. }: &StoredChange,
        change: ContestChange<'_>,
    ) {
        if before.as_ref() == Some(after) {
            return;
        }

        let name = &after.name;
        // The refresh has not loaded the contest if the store has failed since the change.
        let loaded = self
            .find_contest(name)
            .map_or("unknown", |contest| contest.current_state().as_str());
        let (state, cause) = match (before, after.revision) {
            (_, None) => (ContestState::Withdrawn.as_str(), "withdrawn by request"),
            (None, _) => (loaded, "created"),
            _ => (loaded, "definition stored"),
        };

        let revision = after
            .revision
            .or_else(|| before.as_ref()?.revision)
            .map(|revision| revision.to_string());
        let id = self.catalog.last().find_edition(name).qualify(name);
        let request = LoggedRequest {
            actor: &change.caller.actor,
            traceparent: change.traceparent,
        };
        let logged = LoggedContest {
            id,
            name,
            owner: Some(&after.tenant),
            revision,
        };
        logged.log_state("ingest", state, cause, Some(request));
    }

    async fn store_change(
        &self,
        name: &str,
        definition: Option<&Definition>,
        change: ContestChange<'_>,
    ) -> Result<StoredChange, HttpError> {
        let _turn = self.organizing.lock().await;
        for _ in 0..MAX_ATTEMPTS {
            let known = self.catalog.read().await?;
            let records = self.records.in_edition(known.find_edition(name));
            let tenant = self
                .check_owner(&known, name, definition.is_some(), change)
                .await?;

            let current = known.by_name.get(name).and_then(|contest| contest.revision);
            // A repeated request finds its own revision.
            if current != definition.map(Definition::revision)
                && change
                    .expected_revision
                    .is_some_and(|expected| current.is_some_and(|own| own.to_string() != expected))
            {
                let detail = format!("`{name}` was changed in the meantime; read it again");
                return Err(HttpError::new(
                    StatusCode::PRECONDITION_FAILED,
                    "contest-edited",
                    detail,
                ));
            }

            let (revision, notes) = match definition {
                Some(sent) => {
                    self.check_parts(sent, &tenant, &known).await?;
                    let (revision, notes) =
                        Box::pin(self.store_definition(&records, sent, &known, change)).await?;
                    (Some(revision), notes)
                }
                None => (None, vec![]),
            };
            let changed = OrganizedContest {
                name: name.to_owned(),
                tenant,
                revision,
                is_orphaned: false,
            };
            let is_done = change.is_dry_run || known.by_name.get(name) == Some(&changed);
            if is_done
                || self
                    .catalog
                    .try_change(&known, CatalogChange::Organized(changed.clone()))
                    .await?
            {
                return Ok(StoredChange {
                    before: known.by_name.get(name).cloned(),
                    after: changed,
                    notes,
                });
            }
        }

        Err(HttpError::unavailable(
            "others are changing contests; try again",
        ))
    }

    /// Returns the tenant that owns the name after the change.
    async fn check_owner(
        &self,
        known: &Catalog,
        name: &str,
        is_put: bool,
        ContestChange {
            caller,
            must_be_new,
            ..
        }: ContestChange<'_>,
    ) -> Result<TenantName, HttpError> {
        let taken = |owner: &str| {
            HttpError::conflict(
                "name-taken",
                format!("the name `{name}` belongs to {owner}"),
            )
        };
        let records = self.records.in_edition(known.find_edition(name));

        let tenant = match known.by_name.get(name) {
            Some(contest) if !caller.may_manage(Some(&contest.tenant)) => {
                return Err(taken("another tenant"));
            }
            Some(contest) if contest.is_orphaned => {
                return Err(taken("a deleted tenant; delete the contest first"));
            }
            Some(_) if must_be_new => return Err(taken("an existing contest")),
            Some(contest) => contest.tenant.clone(),
            None if is_contest_name(name)
                && records.read_current_revision(name).await?.is_some() =>
            {
                return Err(taken(
                    "a contest file, so only that file can change the contest",
                ));
            }
            None if is_put => caller.tenant.name.clone(),
            None => {
                return Err(HttpError::not_found(
                    "there is no such contest; GET /contests lists all",
                ));
            }
        };

        let others = known.list_owned(&tenant).filter(|other| other.name != name);
        if is_put && others.clone().count() >= MAX_TENANT_NAMES {
            let detail = format!(
                "a tenant has at most {MAX_TENANT_NAMES} contests, including closed and withdrawn ones; delete one first"
            );
            return Err(HttpError::new(
                StatusCode::FORBIDDEN,
                "quota-exceeded",
                detail,
            ));
        }

        let active = others
            .filter(|other| other.revision.is_some() && known.find_rest(&other.name).is_none())
            .count();
        if is_put && active >= MAX_TENANT_CONTESTS {
            let detail = format!(
                "a tenant has at most {MAX_TENANT_CONTESTS} contests that have not ended; withdraw one, or close one and \
                 wait two minutes"
            );
            return Err(HttpError::new(
                StatusCode::FORBIDDEN,
                "quota-exceeded",
                detail,
            ));
        }

        Ok(tenant)
    }

    /// Fails if a definition combines a tally that the tenant's other contests lack, or that cannot count.
    async fn check_parts(
        &self,
        definition: &Definition,
        tenant: &TenantName,
        known: &Catalog,
    ) -> Result<(), HttpError> {
        let mut others = Vec::new();
        for name in definition.list_part_contests() {
            let records = self.records.in_edition(known.find_edition(name));
            if let Some(other) = known
                .by_name
                .get(name)
                .filter(|other| other.tenant == *tenant && !other.is_orphaned)
                && let Some(revision) = other
                    .revision
                    .or(records.read_current_revision(name).await?)
            {
                others.extend(records.read_definition(name, revision).await?);
            }
        }

        let problems = definition
            .check_other_parts(|name| others.iter().find(|other| other.name == name), true);
        if problems.is_empty() {
            Ok(())
        } else {
            Err(refuse_contest(problems))
        }
    }

    /// Stores a definition with the edits that it must keep, without putting it in force. Returns its revision, and
    /// notes on these edits.
    async fn store_definition(
        &self,
        records: &ContestRecords,
        sent: &Definition,
        known: &Catalog,
        change: ContestChange<'_>,
    ) -> Result<(ContestRevision, Vec<Problem>), HttpError> {
        let name = &sent.name;
        let Some(earlier) = self.read_replaced(sent, known).await? else {
            self.check_and_store(records, sent, change.is_dry_run)
                .await?;
            return Ok((sent.revision(), vec![]));
        };

        let (definition, notes, added, adopted) = if change.expected_revision.is_some() {
            (
                sent.clone(),
                vec![],
                sent.list_new_choices(&earlier),
                vec![],
            )
        } else {
            let is_added = records.read_added(name).await?;
            let (kept, notes) = sent
                .keep_edits(&earlier, &is_added)
                .map_err(refuse_contest)?;
            let mut adopted = sent.list_choice_names();
            adopted.retain(|choice| is_added(*choice));
            (kept, notes, vec![], adopted)
        };

        let harm = self.find_harm(records, &definition, &earlier).await?;
        if !harm.is_empty() {
            return Err(refuse_contest(harm));
        }
        self.check_and_store(records, &definition, change.is_dry_run)
            .await?;

        if !change.is_dry_run {
            records.mark_added(name, &added).await?;
            // From now on, the file decides about the choices that it lists.
            records.unmark_added(name, &adopted).await?;
        }
        Ok((definition.revision(), notes))
    }

    /// Checks what a file cannot show by itself, and stores the revision without putting it in force.
    async fn check_and_store(
        &self,
        records: &ContestRecords,
        definition: &Definition,
        is_dry_run: bool,
    ) -> Result<(), HttpError> {
        self.check_settings(definition)
            .map_err(refuse_as_impossible)?;

        let checked = async {
            self.note_first_ballots().await?;
            records.check_definition(definition).await?;
            if is_dry_run {
                Ok(())
            } else {
                records.store_revision(definition).await
            }
        };
        checked.await.map_err(|error| match error {
            blobs::Error::Refused(message) => refuse_as_impossible(message),
            error => error.into(),
        })
    }

    /// Records for each contest that this process has accepted its first ballot.
    pub(super) async fn note_first_ballots(&self) -> Result<(), blobs::Error> {
        let voted: BTreeSet<String> = {
            let numbers = self.batch_numbers.lock();
            let noted = self.with_noted_ballots.lock();
            let new = numbers
                .iter()
                .filter(|(name, numbers)| numbers.has_batches() && !noted.contains(*name));
            new.map(|(name, _)| name.clone()).collect()
        };

        for name in voted {
            if let Some((contest, edition)) =
                parse_log_name(&name).and_then(|(stored, _)| parse_stored_name(stored))
            {
                self.records
                    .in_edition(edition)
                    .note_first_ballot(contest)
                    .await?;
            }
            self.with_noted_ballots.lock().insert(name);
        }
        Ok(())
    }
}

fn refuse_as_impossible(message: String) -> HttpError {
    refuse_contest(vec![Problem::error("not_possible", message)])
}
