//! Decides which ballots count in a contest with `voters.corrections`: each voter's last one, per value of `voters.per`,
//! unless the organizer has struck it, or its judge has no seat.

use std::collections::{BTreeSet, HashMap};

use jiff::Timestamp;
use uuid::Uuid;

pub use crate::ledger::versions::BallotVersion;
use crate::{
    Definition, FieldValue,
    catch_up::LATE_VALUES,
    ledger::{
        KEY_SEPARATOR, OTHERS_KEY, RULINGS, VERSIONS, count_tally, list_counters,
        versions::SEAT_LIMIT,
    },
    standings::Counters,
    strike::{Ruling, StrikeTarget},
};

#[cfg(test)]
mod tests;

/// Verdict on a ballot that is in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogVerdict {
    /// The ballot counts.
    Counted,
    /// Its voter had reached the limit of ballots, or is a judge without a seat.
    OverLimit,
    /// A later ballot of its voter counts instead.
    Replaced,
    /// The organizer has struck the ballot, or its voter.
    Struck,
    /// Its outcome was unknown, and it arrived after the standings were final.
    Late,
    /// The entry is no ballot, but the organizer's.
    Ruling(Ruling),
}

impl LogVerdict {
    /// All verdicts.
    pub const ALL: [Self; 7] = [
        Self::Counted,
        Self::OverLimit,
        Self::Replaced,
        Self::Struck,
        Self::Late,
        Self::Ruling(Ruling::Strike),
        Self::Ruling(Ruling::Restore),
    ];

    /// Returns the verdict with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|verdict| verdict.as_str() == name)
    }

    /// Returns the name, as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Counted => "counted",
            Self::OverLimit => "over_limit",
            Self::Replaced => "replaced",
            Self::Struck => "struck",
            Self::Late => "late",
            Self::Ruling(Ruling::Strike) => "strike",
            Self::Ruling(Ruling::Restore) => "restore",
        }
    }
}

/// The ballots in a round's counters.
#[derive(Debug, Clone, Default)]
pub struct Corrections<'c> {
    /// Ballots that count, oldest first.
    pub current: Vec<BallotVersion<'c>>,
    /// Ballots that would count if the organizer had not struck them, oldest first.
    pub struck: Vec<BallotVersion<'c>>,
    /// Ballots that would count if their judge had a seat, oldest first.
    pub unseated: Vec<BallotVersion<'c>>,
    /// Voters of whom no ballot counts.
    pub struck_voters: BTreeSet<&'c str>,
    /// Judges who have a seat, if no seat is free.
    full_jury: Option<BTreeSet<&'c str>>,
    /// Verdicts by tenant and id.
    verdicts: HashMap<(&'c str, &'c str), LogVerdict>,
    /// Number of ballots that an older format has left without a counter, because their round was full.
    pub excess: u64,
}

impl<'c> Corrections<'c> {
    /// Reads the counters of a contest with corrections.
    pub fn read(definition: &Definition, counters: &'c Counters) -> Self {
        let (versions, excess) = read_versions(definition, counters);
        let mut verdicts = HashMap::new();
        let mut last_ids = HashMap::new();
        let mut struck_voters = BTreeSet::new();
        let mut tenants = BTreeSet::new();
        for version in &versions {
            let place = (version.voter, version.find_text(definition.voters.per));
            let Some((ruling, target)) = Ruling::read_entry(version.id.0, version.voter) else {
                tenants.insert(version.id.0);
                verdicts.insert(version.id, LogVerdict::Counted);
                verdicts.extend(
                    last_ids
                        .insert(place, version.id)
                        .map(|earlier| (earlier, LogVerdict::Replaced)),
                );
                continue;
            };
            verdicts.insert(version.id, LogVerdict::Ruling(ruling));
            let verdict = if ruling == Ruling::Strike {
                LogVerdict::Struck
            } else {
                LogVerdict::Counted
            };
            match (target, place.1) {
                (StrikeTarget::Voter(voter), None) if ruling == Ruling::Strike => {
                    _ = struck_voters.insert(voter)
                }
                (StrikeTarget::Voter(voter), None) => _ = struck_voters.remove(voter),
                (StrikeTarget::Voter(_), Some(_)) => {
                    verdicts.extend(last_ids.get(&place).map(|id| (*id, verdict)))
                }
                (StrikeTarget::Ballot(id), _) => {
                    for tenant in &tenants {
                        if let Some(own @ (LogVerdict::Counted | LogVerdict::Struck)) =
                            verdicts.get_mut(&(*tenant, id))
                        {
                            *own = verdict;
                        }
                    }
                }
            }
        }
        let of_struck_voters = last_ids
            .into_iter()
            .filter(|((voter, _), _)| struck_voters.contains(voter));
        verdicts.extend(of_struck_voters.map(|(_, id)| (id, LogVerdict::Struck)));

        let has_seat_limit = list_counters(counters, SEAT_LIMIT).next().is_some();
        let full_jury = match definition.voters.judges {
            Some(seats) if has_seat_limit => assign_seats(seats, &versions, &struck_voters),
            _ => None,
        };

        let mut corrections = Self {
            struck_voters,
            full_jury,
            verdicts,
            excess,
            ..Self::default()
        };
        for version in versions {
            corrections.add_version(version);
        }
        corrections
    }

    /// Adds a ballot to the list that its verdict and its judge's seat call for.
    fn add_version(&mut self, version: BallotVersion<'c>) {
        match self.verdicts[&version.id] {
            LogVerdict::Counted if self.lacks_seat(version.voter) => {
                self.verdicts.insert(version.id, LogVerdict::OverLimit);
                self.unseated.push(version);
            }
            LogVerdict::Counted => self.current.push(version),
            LogVerdict::Struck => self.struck.push(version),
            LogVerdict::OverLimit
            | LogVerdict::Replaced
            | LogVerdict::Late
            | LogVerdict::Ruling(_) => {}
        }
    }

    /// Returns true if all seats of the jury belong to others, whether this judge has sent a score or not.
    pub fn lacks_seat(&self, voter: &str) -> bool {
        self.full_jury
            .as_ref()
            .is_some_and(|seated| !seated.contains(voter))
    }

    /// Returns the number of entries with such a verdict.
    pub(crate) fn count_verdicts(&self, is_wanted: impl Fn(LogVerdict) -> bool) -> u64 {
        self.verdicts
            .values()
            .filter(|verdict| is_wanted(**verdict))
            .count() as u64
    }

    /// Returns the verdict on a ballot; `None` if the counters do not contain it yet.
    pub fn find_verdict(&self, tenant: &str, id: &str) -> Option<LogVerdict> {
        // In an older format, the last ballots of a full round have no counter.
        self.verdicts
            .get(&(tenant, id))
            .copied()
            .or((self.excess > 0).then_some(LogVerdict::OverLimit))
    }

    /// Returns the counters that the tallies would have if only the current ballots had been cast.
    pub(crate) fn recount(&self, definition: &Definition) -> Counters {
        let mut counters = Counters::default();
        for tally in &definition.tallies {
            let used = tally.list_used_fields();
            let allowed = self
                .current
                .iter()
                .filter(|version| !version.withheld.iter().any(|one| used.contains(one)));

            // They are in order, like the ballots of one batch.
            let ballots = allowed.map(|version| version.values.as_slice()).enumerate();
            for increment in count_tally(tally, &definition.fields, ballots) {
                counters.add_timed(&increment, Timestamp::UNIX_EPOCH, Uuid::nil());
            }
        }
        counters
    }
}

/// Gives the seats to the judges who scored first and are not struck. Returns them if no seat is left.
fn assign_seats<'c>(
    seats: u32,
    versions: &[BallotVersion<'c>],
    struck_voters: &BTreeSet<&str>,
) -> Option<BTreeSet<&'c str>> {
    let mut seated = BTreeSet::new();
    for version in versions {
        if Ruling::of_tenant(version.id.0).is_none() && !struck_voters.contains(version.voter) {
            seated.insert(version.voter);
        }
        if seated.len() == seats as usize {
            return Some(seated);
        }
    }
    None
}

/// Returns the ballots and rulings in the order in which they were accepted, and the number of those without a counter.
fn read_versions<'c>(
    definition: &Definition,
    counters: &'c Counters,
) -> (Vec<BallotVersion<'c>>, u64) {
    // Keys begin with the time, so these are the oldest copy of each ballot, and the number of its counted copies.
    let mut by_id: HashMap<(&str, &str), (BallotVersion<'c>, i64)> = HashMap::new();
    let mut excess = 0;
    for (key, amount) in [VERSIONS, RULINGS]
        .into_iter()
        .flat_map(|name| list_counters(counters, name))
    {
        if key == OTHERS_KEY {
            excess += amount.unsigned_abs();
        } else if let Some(version) = BallotVersion::parse(definition, key) {
            by_id.entry(version.id).or_insert((version, 0)).1 += amount;
        }
    }

    for (key, _) in list_counters(counters, LATE_VALUES) {
        if let [tenant, id, field, text] = key.split(KEY_SEPARATOR).collect::<Vec<_>>()[..]
            && let Some((version, _)) = by_id.get_mut(&(tenant, id))
            && let Some(position) = definition.field_position(field)
        {
            version.values[position] =
                FieldValue::Text(definition.fields[position].rename_choices(text).into());
        }
    }

    let logged = by_id.into_values().filter(|(_, counted)| *counted > 0);
    let mut versions: Vec<BallotVersion<'c>> = logged.map(|(version, _)| version).collect();
    versions.sort_unstable_by_key(|version| version.order);
    (versions, excess)
}
