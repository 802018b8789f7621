//! Removes a person from the log, the ledger, the counters, the dead letters and the audit log of a closed contest.
//!
//! A record has the old and the new name until all of that is done, so any process can continue after a crash.

mod dead_letters;

use std::{sync::Arc, time::Duration};

use audience::{Identity, name_voter};
use bootstrap::{CoreContext, Periodic};
use contest_records::PendingVoter;
use contests::{
    Definition,
    api::ForgottenVoter,
    edition::parse_stored_name,
    forgetting::Forgetting,
    gate::{ContestState, GateStep},
    spelling::{fold_case, normalized, stored_spellings},
};
use document::amounts::format_phrase;
use futures::TryStreamExt as _;
use jiff::Timestamp;
use task_model::api::AuditEntry;
use tokio_util::sync::CancellationToken;

use self::dead_letters::rewrite_dead_letters;
use crate::{
    Stores,
    definitions::{CurrentContest, DefinitionCache},
    lease::WorkLease,
    repair::Repairer,
};

/// Interval of searches for voters that another process has not finished.
const SEARCH_INTERVAL: Duration = Duration::from_mins(1);

/// Forgets voters, one at a time among all replicas.
pub(crate) struct VoterForgetter {
    pub(crate) context: CoreContext,
    pub(crate) stores: Stores,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) repairer: Arc<Repairer>,
    pub(crate) lease: WorkLease,
}

impl VoterForgetter {
    /// Continues the work of processes that have crashed, until `shutdown`.
    pub(crate) async fn continue_regularly(&self, shutdown: &CancellationToken) {
        let searches = Periodic::every("forgetting", SEARCH_INTERVAL);
        searches.run(shutdown, || self.search_pending()).await;
    }

    async fn search_pending(&self) -> anyhow::Result<()> {
        let records = &self.definitions.records;
        if records.list_pending_voters().await?.is_empty() {
            return Ok(());
        }
        self.lease.hold(Box::pin(self.finish_pending())).await
    }

    /// Lists the voters again, because the last holder of the lease may have finished them.
    async fn finish_pending(&self) -> anyhow::Result<()> {
        let mut result = Ok(());
        for pending in self.definitions.records.list_pending_voters().await? {
            if let Err(error) = self.finish_voter(&pending).await {
                tracing::warn!(%error, contest = pending.contest, "voter not forgotten; trying again");
                result = Err(error);
            }
        }
        result
    }

    /// Forgets a voter who is stored as pending. Returns `None` if a search or another request has done it first.
    pub(crate) async fn forget_voter(
        &self,
        wanted: &PendingVoter,
    ) -> anyhow::Result<Option<ForgottenVoter>> {
        let finish_if_pending = async {
            for pending in self.definitions.records.list_pending_voters().await? {
                if pending.contest == wanted.contest && pending.voter == wanted.voter {
                    return Ok(Some(self.finish_voter(&pending).await?));
                }
            }
            Ok(None)
        };
        self.lease.hold(Box::pin(finish_if_pending)).await
    }

    async fn finish_voter(&self, pending: &PendingVoter) -> anyhow::Result<ForgottenVoter> {
        let mut forgotten = ForgottenVoter::default();
        if let Some((name, edition)) = parse_stored_name(&pending.contest) {
            self.definitions.forget_current(name);
            let contest = self.definitions.read_current(name).await?;
            if let Some(contest) = contest.filter(|contest| contest.gate.edition == edition) {
                forgotten = self.remove_voter(&contest, pending).await?;
            }
        }

        let records = &self.definitions.records;
        records.remove_pending_voter(pending).await?;
        Ok(forgotten)
    }

    async fn remove_voter(
        &self,
        contest: &CurrentContest,
        pending: &PendingVoter,
    ) -> anyhow::Result<ForgottenVoter> {
        let (name, log, bus) = (
            &contest.definition.name,
            &self.stores.ballots,
            &*self.context.bus,
        );
        let records = self.definitions.records.in_edition(contest.gate.edition);
        let revisions = self.definitions.read_revisions(contest).await?;
        let revisions: Vec<&Definition> = revisions.iter().map(Arc::as_ref).collect();
        let names = list_names(&contest.definition, &pending.voter);
        let voter = Forgetting::new(&revisions, names, &pending.pseudonym);
        self.close_if_withdrawn(contest).await?;

        let mut forgotten = ForgottenVoter::default();
        for round in contest.gate.round.list_up_to() {
            let log_name = round.name_log(&pending.contest);
            let logged = log.forget_voter(&log_name, &voter).await?;
            if logged > 0 {
                records.mark_forgetful(name, round).await?;
            }
            forgotten.logged += logged;
            if revisions.iter().any(|revision| revision.voters.corrections) {
                self.rewrite_ledger(&log_name, &voter, &pending.pseudonym)
                    .await?;
            }
        }
        forgotten.dead = rewrite_dead_letters(bus, pending, &voter).await?;

        // The name of a voter may also be in the note of somebody else, but an address names one person.
        let named = Forgetting::of_hidden_text(&revisions, &pending.voter);
        if !named.searched_fields.is_empty()
            && (forgotten.logged + forgotten.dead == 0 || pending.voter.contains('@'))
        {
            for log_name in contest.list_log_names() {
                forgotten.by_hidden_text += log.forget_voter(&log_name, &named).await?;
            }
            forgotten.logged += forgotten.by_hidden_text;
            forgotten.dead += rewrite_dead_letters(bus, pending, &named).await?;
        }

        if forgotten.logged > 0 {
            records.erase_cast_digests(name).await?;
        }
        self.update_audit_log(name, pending, forgotten.logged)
            .await?;
        forgotten.erased_fields = voter.erased_fields.into_iter().collect();
        forgotten.counted_fields = voter.counted_fields.into_iter().collect();
        Ok(forgotten)
    }

    /// Closes a contest that would otherwise take the voter's ballots again as soon as its file returns.
    async fn close_if_withdrawn(&self, contest: &CurrentContest) -> anyhow::Result<()> {
        let CurrentContest { definition, gate } = contest;
        let now = Timestamp::now();
        if !definition.must_know_voters() || contest.find_state() != ContestState::Withdrawn {
            return Ok(());
        }

        // A command at the start of the schedule overrides that start.
        let start = definition.open.from.filter(|from| *from > now);
        let records = self.definitions.records.in_edition(gate.edition);
        records
            .change_gate(&definition.name, |gate| {
                let mut times = std::iter::once(now).chain(start);
                times.try_for_each(|at| gate.add_command(GateStep { open: false, at }, now))
            })
            .await?;
        Ok(())
    }

    /// With corrections, ledger and counters contain each ballot with its voter.
    async fn rewrite_ledger(
        &self,
        log_name: &str,
        voter: &Forgetting,
        pseudonym: &str,
    ) -> anyhow::Result<()> {
        let mut has_voter = false;
        let mut entries = self.stores.ballots.stream_entries(log_name, None);
        while let Some(mut entry) = entries.try_next().await? {
            if voter.rewrite_entry(&mut entry) {
                self.stores.ballots.replace_increments(&entry).await?;
            }
            // Also if an earlier attempt has rewritten the entry.
            let mut keys = entry.increments.iter().map(|increment| &increment.key);
            has_voter |= keys.any(|key| key.contains(pseudonym));
        }

        if has_voter {
            // The first rebuild may continue a generation that has the old entries.
            self.repairer.rebuild(log_name).await?;
            self.repairer.rebuild(log_name).await?;
        }
        Ok(())
    }

    /// Replaces the name in the lines about strikes, and adds a line without it.
    async fn update_audit_log(
        &self,
        contest: &str,
        pending: &PendingVoter,
        logged: u64,
    ) -> Result<(), blobs::Error> {
        let records = &self.context.records;
        records
            .audit_log()
            .edit_entries(&|entry| rename_struck_voter(entry, contest, pending))
            .await?;

        let entry = AuditEntry {
            time: Timestamp::now(),
            actor: pending.actor.clone(),
            tenant: pending.tenant.clone(),
            action: "contest.voter_forgotten".to_owned(),
            subject: contest.to_owned(),
            detail: format_phrase(logged, "entry of the log", "entries of the log"),
        };
        records.audit_log().add_entry(&entry).await
    }
}

/// Returns the names under which `ingest` may have logged the ballots of a voter.
fn list_names(definition: &Definition, voter: &str) -> Vec<String> {
    let rules = definition.voters;
    let given = if rules.ignores_case {
        fold_case(voter)
    } else {
        normalized(voter).into_owned()
    };
    let mut names = vec![voter.to_owned()];
    names.extend(stored_spellings(voter));
    names.extend(stored_spellings(&given));

    if definition.needs_proof() {
        // Anybody who guesses the name can compute these.
        let identity = Identity::of_name(&given);
        if let Some(per) = rules.per {
            let field = &definition.fields[per];
            let choices = field.field_type.values().iter();
            let choices = choices.map(|choice| field.original_name(choice));
            names.extend(choices.map(|choice| name_voter(identity, Some(choice))));
        }
        names.push(name_voter(identity, None));
    }
    names
}

/// Returns true if the entry was about a strike of the voter, and now has the new name.
fn rename_struck_voter(entry: &mut AuditEntry, contest: &str, pending: &PendingVoter) -> bool {
    let is_strike = entry.subject == contest
        && ["contest.struck", "contest.restored"].contains(&entry.action.as_str());
    let (true, Some((subject, id))) = (is_strike, entry.detail.rsplit_once(", entry ")) else {
        return false;
    };

    let named = subject.split_once(" of ").map_or("", |(_, named)| named);
    let named = fold_case(named.trim());
    let rest = named.strip_prefix(&fold_case(&pending.voter));
    if !rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(" for ")) {
        return false;
    }

    entry.detail = format!("ballots of {}, entry {id}", pending.pseudonym);
    true
}
