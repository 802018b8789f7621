//! Stores contests: a definition per revision, the current revision, the gate, and the withdrawal after the contest's
//! file was removed.

mod added_choices;
mod unread;

use std::collections::HashSet;

use blobs::Error;
use bytes::Bytes;
use contests::{
    ContestRevision, Definition, Gate, NumberedGate, definition::BallotField, seal::LastActs,
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::ContestRecords;

pub(crate) const CONTESTS: &str = "_contests/";
const CURRENT: &str = "current";
const WITHDRAWN: &str = "withdrawn";
/// Exists until the first ballot. Contests of earlier versions lack it, because they may have ballots.
const UNVOTED: &str = "unvoted";
/// Exists if the contest was created by 0.7.0 or later: see [`Definition::with_plain_quotes`].
const PLAIN_QUOTES: &str = "plain-quotes";
/// Exists once 0.7.0 or later has added a tally or changed the limit per voter. From then on, even closed rounds of
/// earlier versions are completed from their logs.
const RECOUNT: &str = "recount";
const REVEALED: &str = "revealed";
const GATE_CHANGES: &str = "gates/";
/// Maximum number of attempts to change a gate. Concurrent changes are rare, because people send the commands.
const MAX_ATTEMPTS: usize = 32;

/// Changes of a contest. Times are by the store's clock.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ContestChanges {
    /// Time at which the current revision replaced another one. `None` for the first revision.
    pub redefined: Option<Timestamp>,
    /// Time of the gate's last command.
    pub commanded: Option<Timestamp>,
    /// Every stored revision.
    pub revisions: Vec<ContestRevision>,
    /// True if closed rounds may change, so that their rankings include the ballots of versions before 0.7.0.
    pub allows_recount: bool,
    /// True if unread records were reported in any round.
    pub has_unread: bool,
}

impl ContestChanges {
    /// Returns the times of the last acts that may have opened the contest.
    pub fn last_acts(&self) -> LastActs {
        LastActs {
            commanded: self.commanded,
            redefined: self.redefined,
        }
    }
}

/// Progress of a reveal.
#[derive(Serialize, Deserialize)]
struct RevealRecord {
    /// Number of the gate. After any further command, the reveal begins again.
    gate: u32,
    /// End of the contest's schedule. If it moves, the contest may open again without a command.
    scheduled_end: Option<Timestamp>,
    /// Best place that is shown.
    place: u64,
}

/// Reason why [`ContestRecords::change_gate`] failed.
#[derive(Debug, thiserror::Error)]
pub enum GateChangeError<E> {
    /// The function `command` returned this error, so nothing was written.
    #[error("{0}")]
    Refused(E),
    /// The store failed, so the change may or may not be stored.
    #[error(transparent)]
    Store(#[from] Error),
}

impl ContestRecords {
    /// Stores a definition as the current revision of its contest, after [`ContestRecords::check_definition`].
    pub async fn put_definition(&self, definition: &Definition) -> Result<(), Error> {
        let name = definition.name.as_str();
        let revision = definition.revision();
        let (current, is_new) = match self.read_current_revision(name).await {
            // The definition repairs it.
            Err(Error::Corrupt { .. }) => (None, false),
            read => read.map(|current| (current, current.is_none()))?,
        };
        let earlier = self.read_replaced(definition, current).await?;
        self.refuse_changed_rules(definition, earlier.as_ref())
            .await?;
        self.store_revision(definition).await?;

        if is_new {
            let [unvoted, plain_quotes] = [self.key(name, UNVOTED)?, self.key(name, PLAIN_QUOTES)?];
            futures::try_join!(
                self.blobs.create_json(&unvoted, &true),
                self.blobs.create_json(&plain_quotes, &true)
            )?;
        }
        if earlier.is_some_and(|earlier| definition.counts_differently_from(&earlier)) {
            self.blobs
                .create_json(&self.key(name, RECOUNT)?, &true)
                .await?;
        }

        if current == Some(revision) {
            return Ok(());
        }
        self.writes
            .announce(
                name,
                self.blobs.put_json(&self.key(name, CURRENT)?, &revision),
            )
            .await
    }

    /// Fails with [`Error::Refused`] if a tally had another meaning in an earlier revision, because the counters keep
    /// the old counts, and if a rule for voters changes after the first ballot.
    pub async fn check_definition(&self, definition: &Definition) -> Result<(), Error> {
        let earlier = self
            .read_replaced(
                definition,
                self.read_current_revision(&definition.name).await?,
            )
            .await?;
        self.refuse_changed_rules(definition, earlier.as_ref())
            .await?;
        self.refuse_redefined_tallies(definition).await
    }

    /// Stores a definition without making it the current revision. Fails if it redefines a tally.
    pub async fn store_revision(&self, definition: &Definition) -> Result<(), Error> {
        let name = definition.name.as_str();
        let revision = definition.revision();
        let key = self.key(name, &revision.to_string())?;
        let body = Bytes::copy_from_slice(definition.canonical_json().as_bytes());
        match self.blobs.get(&key).await? {
            None => {
                self.refuse_redefined_tallies(definition).await?;
                // Concurrent writers store the same content, because the revision is its hash.
                self.blobs.create(&key, body).await.map(drop)
            }
            Some(stored) if stored == body => Ok(()),
            // Fails if the stored revision is damaged.
            Some(_) => self.read_definition(name, revision).await.map(drop),
        }
    }

    /// Records that a contest has accepted a ballot.
    pub async fn note_first_ballot(&self, name: &str) -> Result<(), Error> {
        self.blobs.delete(&self.key(name, UNVOTED)?).await
    }

    /// Returns the current revision, if a definition differs from it.
    async fn read_replaced(
        &self,
        definition: &Definition,
        current: Option<ContestRevision>,
    ) -> Result<Option<Definition>, Error> {
        let Some(current) = current.filter(|current| *current != definition.revision()) else {
            return Ok(None);
        };
        match self.read_definition(&definition.name, current).await {
            // Applying the contest again repairs a damaged definition.
            Err(Error::Corrupt { .. }) => Ok(None),
            read => read,
        }
    }

    async fn refuse_changed_rules(
        &self,
        definition: &Definition,
        earlier: Option<&Definition>,
    ) -> Result<(), Error> {
        match earlier.and_then(|earlier| definition.find_changed_rule(earlier)) {
            Some(key)
                if self
                    .blobs
                    .get(&self.key(&definition.name, UNVOTED)?)
                    .await?
                    .is_none() =>
            {
                Err(Error::Refused(format!(
                    "`{key}` cannot change like this after the first ballot; keep it as it was, or create another contest"
                )))
            }
            _ => Ok(()),
        }
    }

    /// Fails if an earlier revision has a tally with the same name and another meaning.
    async fn refuse_redefined_tallies(&self, definition: &Definition) -> Result<(), Error> {
        // An organizer who removes texts makes a revision with each one. The current revision has passed this check.
        if let Ok(Some(current)) = self.read_current_revision(&definition.name).await
            && let Ok(Some(current)) = self.read_definition(&definition.name, current).await
            && definition
                .tallies
                .iter()
                .all(|tally| current.find_tally(&tally.name).is_some())
            && definition.find_redefined_tally(&current).is_none()
        {
            return Ok(());
        }

        let prefix = self.key(&definition.name, "")?;
        for entry in self.blobs.list(&prefix, None, usize::MAX).await? {
            let Some(revision) = entry
                .key
                .strip_prefix(&prefix)
                .and_then(|part| part.parse().ok())
            else {
                continue;
            };
            let Some(earlier) = self.read_definition(&definition.name, revision).await? else {
                continue;
            };

            if let Some(tally) = definition.find_redefined_tally(&earlier) {
                return Err(Error::Refused(format!(
                    "rename the tally `{tally}`: revision {revision} of the contest has a different tally with that \
                     name, and the counts of both would be added up"
                )));
            }
        }
        Ok(())
    }

    /// Returns the definition of a contest at a revision.
    pub async fn read_definition(
        &self,
        name: &str,
        revision: ContestRevision,
    ) -> Result<Option<Definition>, Error> {
        let key = self.key(name, &revision.to_string())?;
        let Some(body) = self.blobs.get(&key).await? else {
            return Ok(None);
        };
        let text = String::from_utf8_lossy(&body);
        let definition = Definition::parse_canonical_json(&text).map_err(|_| Error::Corrupt {
            key,
            reason: "not a valid definition for this version of Marea".to_owned(),
        })?;
        Ok(Some(definition))
    }

    /// Returns the definition at a revision as rankings read it: see [`Definition::with_plain_quotes`].
    pub async fn read_for_counting(
        &self,
        name: &str,
        revision: ContestRevision,
    ) -> Result<Option<Definition>, Error> {
        let Some(definition) = self.read_definition(name, revision).await? else {
            return Ok(None);
        };
        let merges_spellings = definition.fields.iter().any(BallotField::merges_spellings);
        if merges_spellings
            && self
                .blobs
                .get(&self.key(name, PLAIN_QUOTES)?)
                .await?
                .is_some()
        {
            return Ok(Some(definition.with_plain_quotes()));
        }
        Ok(Some(definition))
    }

    /// Returns the current revision of a contest.
    pub async fn read_current_revision(
        &self,
        name: &str,
    ) -> Result<Option<ContestRevision>, Error> {
        self.blobs.read_json(&self.key(name, CURRENT)?).await
    }

    /// Returns every stored revision of a contest.
    pub async fn list_revisions(&self, name: &str) -> Result<Vec<ContestRevision>, Error> {
        let prefix = self.key(name, "")?;
        let entries = self.blobs.list(&prefix, None, usize::MAX).await?;
        Ok(entries
            .iter()
            .filter_map(|entry| entry.key.strip_prefix(&prefix)?.parse().ok())
            .collect())
    }

    /// Returns the changes of a contest.
    pub async fn find_contest_changes(&self, name: &str) -> Result<ContestChanges, Error> {
        let prefix = self.key(name, "")?;
        let entries = self.blobs.list(&prefix, None, usize::MAX).await?;
        let parts = || {
            entries
                .iter()
                .filter_map(|entry| Some((entry.key.strip_prefix(&prefix)?, entry.modified)))
        };

        let revisions: Vec<ContestRevision> =
            parts().filter_map(|(part, _)| part.parse().ok()).collect();
        let current = parts()
            .find(|(part, _)| *part == CURRENT)
            .map(|(_, modified)| modified);
        let commanded = parts()
            .filter(|(part, _)| part.starts_with(GATE_CHANGES))
            .map(|(_, modified)| modified)
            .max();
        let allows_recount = parts().any(|(part, _)| part == RECOUNT);
        let has_unread = parts().any(|(part, _)| part.starts_with(unread::UNREAD));
        let redefined = if revisions.len() > 1 { current } else { None };

        Ok(ContestChanges {
            redefined,
            commanded,
            revisions,
            allows_recount,
            has_unread,
        })
    }

    /// Returns the stored names of all contests with a current revision, in all editions.
    pub async fn list_contests(&self) -> Result<Vec<String>, Error> {
        Ok(self
            .list_withdrawals()
            .await?
            .into_iter()
            .map(|(name, _)| name)
            .collect())
    }

    /// Returns the same names, each with true if the contest is withdrawn.
    pub async fn list_withdrawals(&self) -> Result<Vec<(String, bool)>, Error> {
        let entries = self.blobs.list(CONTESTS, None, usize::MAX).await?;
        let list_names = |part: &'static str| {
            entries.iter().filter_map(move |entry| {
                entry
                    .key
                    .strip_prefix(CONTESTS)?
                    .strip_suffix(part)?
                    .strip_suffix('/')
            })
        };
        let withdrawn: HashSet<&str> = list_names(WITHDRAWN).collect();
        Ok(list_names(CURRENT)
            .map(|name| (name.to_owned(), withdrawn.contains(name)))
            .collect())
    }

    /// Returns the gate of a contest. Empty before the first command.
    pub async fn read_gate(&self, name: &str) -> Result<Gate, Error> {
        Ok(self.read_last_gate(name).await?.gate)
    }

    /// Returns the gate with the progress of the reveal.
    pub async fn read_revealed_gate(&self, definition: &Definition) -> Result<NumberedGate, Error> {
        let name = &definition.name;
        let key = self.key(name, REVEALED)?;
        let (mut last, record) = futures::try_join!(
            self.read_last_gate(name),
            self.blobs.read_json::<RevealRecord>(&key)
        )?;
        last.gate.revealed_from = record
            .filter(|record| {
                record.gate == last.number && record.scheduled_end == definition.open.to
            })
            .map(|record| record.place);
        Ok(last)
    }

    /// Records the best revealed place. It applies until the gate with this number changes.
    pub async fn put_reveal(
        &self,
        definition: &Definition,
        gate: u32,
        place: u64,
    ) -> Result<(), Error> {
        let record = RevealRecord {
            gate,
            scheduled_end: definition.open.to,
            place,
        };
        self.writes
            .announce(
                &definition.name,
                self.blobs
                    .put_json(&self.key(&definition.name, REVEALED)?, &record),
            )
            .await
    }

    /// Returns the gate if there are changes after number `known`. Without changes, needs only a single read.
    pub async fn read_gate_after(
        &self,
        name: &str,
        known: u32,
    ) -> Result<Option<NumberedGate>, Error> {
        let mut number = known;
        let mut last = None;
        while let Some(next) = self.read_next_gate(name, number).await? {
            number = next.number;
            last = Some(next);
        }
        Ok(last)
    }

    /// Returns the gate with the number after `known`, if it was stored already. Needs a single read.
    pub async fn read_next_gate(
        &self,
        name: &str,
        known: u32,
    ) -> Result<Option<NumberedGate>, Error> {
        let number = known + 1;
        let gate = self.blobs.read_json(&self.gate_key(name, number)?).await?;
        Ok(gate.map(|gate| NumberedGate { number, gate }))
    }

    /// Changes the gate of a contest and returns the new one. After a concurrent change, calls `command` again on the
    /// new gate, so that no change is lost.
    pub async fn change_gate<E>(
        &self,
        name: &str,
        command: impl Fn(&mut Gate) -> Result<(), E>,
    ) -> Result<NumberedGate, GateChangeError<E>> {
        for _ in 0..MAX_ATTEMPTS {
            let NumberedGate {
                number: last,
                mut gate,
            } = self.read_last_gate(name).await?;
            command(&mut gate).map_err(GateChangeError::Refused)?;

            let number = last + 1;
            if self
                .writes
                .announce(
                    name,
                    self.blobs.create_json(&self.gate_key(name, number)?, &gate),
                )
                .await?
            {
                return Ok(NumberedGate { number, gate });
            }
        }

        let reason = format!("the gate of `{name}` is being changed by others; try again");
        Err(Error::Unavailable(reason).into())
    }

    /// Records when a contest stopped taking ballots because its file was removed. The first record wins.
    pub async fn withdraw_contest(&self, name: &str, since: Timestamp) -> Result<(), Error> {
        self.writes
            .announce(
                name,
                self.blobs.create_json(&self.key(name, WITHDRAWN)?, &since),
            )
            .await
            .map(drop)
    }

    /// Records that the file of a contest exists again.
    pub async fn restore_contest(&self, name: &str) -> Result<(), Error> {
        self.writes
            .announce(name, self.blobs.delete(&self.key(name, WITHDRAWN)?))
            .await
    }

    /// Returns when a contest stopped taking ballots because its file was removed. `None` if the file exists.
    pub async fn read_withdrawal(&self, name: &str) -> Result<Option<Timestamp>, Error> {
        self.blobs.read_json(&self.key(name, WITHDRAWN)?).await
    }

    /// Returns the gate of a contest with its number.
    pub async fn read_last_gate(&self, name: &str) -> Result<NumberedGate, Error> {
        let changes = self.key(name, GATE_CHANGES)?;
        let entries = self.blobs.list(&changes, None, usize::MAX).await?;
        let last = entries
            .last()
            .and_then(|entry| entry.key.strip_prefix(&changes)?.parse().ok());
        let Some(number) = last else {
            return Ok(self.create_first_gate());
        };
        let gate = self.blobs.read_json(&self.gate_key(name, number)?).await?;
        Ok(NumberedGate {
            number,
            gate: gate.unwrap_or_else(|| self.create_first_gate().gate),
        })
    }

    /// Returns the gate of a contest before its first command.
    pub fn create_first_gate(&self) -> NumberedGate {
        NumberedGate {
            number: 0,
            gate: Gate {
                edition: self.edition,
                ..Gate::default()
            },
        }
    }

    fn key(&self, name: &str, part: &str) -> Result<String, Error> {
        Ok(format!("{CONTESTS}{}/{part}", self.qualify(name)?))
    }

    /// Returns the key of the gate with this number. Each change creates a record with the whole gate, and the last
    /// record is valid.
    fn gate_key(&self, name: &str, number: u32) -> Result<String, Error> {
        self.key(name, &format!("{GATE_CHANGES}{number:06}"))
    }
}

/// Returns a part of a key that stands for any texts.
fn digest_key(texts: &[&str]) -> String {
    hex::encode(&Sha256::digest(texts.join("\0"))[..16])
}
