//! Tallies that do more than count or measure ballots: points for places, runoffs, and combinations of other tallies.

use super::{Definition, FieldType, Measure, Tally};
use crate::contest_state::ContestState;

#[cfg(test)]
mod tests;

/// Decimals of the weight of a part.
pub const WEIGHT_DECIMALS: u8 = 4;

/// How a tally gets its values.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Method {
    /// From its [`Measure`].
    #[default]
    Measured,
    /// A ballot gives these points to the choices of a ranked field, in its order.
    Points(Vec<i64>),
    /// From an instant runoff among the choices of a ranked field.
    Runoff,
    /// From other tallies.
    Combined(Combination),
}

/// The key `combine` of a tally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Combination {
    /// Parts in the order of the file: at least one.
    pub parts: Vec<Part>,
    /// Indexes of the parts whose places break ties, in order.
    pub then: Vec<usize>,
}

/// A tally that counts toward a combined one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// Name of its column.
    pub name: String,
    /// Title for people; `None` if the file gives none.
    pub title: Option<String>,
    /// Name of its contest; `None` for that of the combined tally.
    pub contest: Option<String>,
    /// Name of the tally.
    pub tally: String,
    /// Factor, with [`WEIGHT_DECIMALS`].
    pub weight: i64,
    /// What a row gets, before the weight.
    pub yields: PartYield,
}

/// What a row gets from a part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartYield {
    /// Its value.
    Value,
    /// Its value, divided by those of all rows.
    Share,
    /// These points for its place.
    Points(Vec<i64>),
}

/// Reason why a part cannot count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartFault<'d> {
    /// The part.
    pub part: &'d Part,
    /// True if its contest was not found.
    pub lacks_contest: bool,
    /// Sentence in lower case, without a full stop.
    pub reason: String,
}

impl Tally {
    /// Returns the parts of a combined tally; none for any other.
    pub fn parts(&self) -> &[Part] {
        match &self.method {
            Method::Combined(combination) => &combination.parts,
            Method::Measured | Method::Points(_) | Method::Runoff => &[],
        }
    }

    /// Returns true if it has no counters, but parts.
    pub fn is_combined(&self) -> bool {
        matches!(self.method, Method::Combined(_))
    }
}

impl Definition {
    /// Returns the other contests whose tallies this one combines, each once.
    pub fn list_part_contests(&self) -> Vec<&str> {
        let parts = self.tallies.iter().flat_map(Tally::parts);
        let mut names = Vec::from_iter(parts.filter_map(|part| part.contest.as_deref()));
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns true if the rows of a tally may depend on the period that a reader selects, or on another contest.
    pub fn may_have_periods(&self, tally: &Tally) -> bool {
        tally.period.is_some()
            || tally.parts().iter().any(|part| {
                part.contest.is_some()
                    || self
                        .find_tally(&part.tally)
                        .is_some_and(|own| own.period.is_some())
            })
    }

    /// Returns true if the values of the board are recorded over time. Those of periods and of combinations are not.
    pub fn has_history(&self) -> bool {
        let board = &self.tallies[self.board];
        board.period.is_none() && !board.is_combined()
    }

    /// Returns true if the order in which ballots are accepted can decide a place.
    pub fn ranks_by_order(&self) -> bool {
        self.tallies.iter().any(|tally| tally.first_wins_ties)
    }

    /// Finds the contest of each part of a tally, and the position of its tally there. `find_contest` returns only contests
    /// of the same tenant. Returns one result per part.
    pub fn find_parts<'d>(
        &'d self,
        tally: &'d Tally,
        find_contest: impl Fn(&str) -> Option<&'d Self>,
    ) -> Vec<Result<(&'d Self, usize), PartFault<'d>>> {
        let mut found = Vec::new();
        let mut adds_times = None;

        for part in tally.parts() {
            let Some(contest) = part.contest.as_deref().map_or(Some(self), &find_contest) else {
                let name = part.contest.as_deref().unwrap_or_default();
                let reason = format!(
                    "the owner of this contest has no contest `{name}`; create that one first"
                );
                found.push(Err(PartFault {
                    part,
                    lacks_contest: true,
                    reason,
                }));
                continue;
            };

            let checked = self.check_part(tally, part, contest).and_then(|position| {
                let is_time = part.yields == PartYield::Value && contest.tallies[position].measures_time(&contest.fields);
                if *adds_times.get_or_insert(is_time) != is_time {
                    return Err("times cannot be added to other numbers; give the times `points` for their places".to_owned());
                }
                Ok((contest, position))
            });
            found.push(checked.map_err(|reason| PartFault {
                part,
                lacks_contest: false,
                reason,
            }));
        }
        found
    }

    /// Returns the problems of all parts in other contests. A contest that is not found is one only if `knows_all`.
    pub fn check_other_parts<'d>(
        &'d self,
        find_contest: impl Fn(&str) -> Option<&'d Self>,
        knows_all: bool,
    ) -> Vec<document::Problem> {
        let mut problems = Vec::new();
        for tally in &self.tallies {
            for fault in self
                .find_parts(tally, &find_contest)
                .into_iter()
                .filter_map(Result::err)
            {
                if knows_all || !fault.lacks_contest {
                    let field = format!("tallies.{}.combine.{}", tally.name, fault.part.name);
                    problems
                        .push(document::Problem::error("unusable_part", fault.reason).at(field));
                }
            }
        }
        problems
    }

    fn is_never_shown(&self) -> bool {
        self.hides_standings(ContestState::Closed, Some(1))
    }

    /// Returns true if this contest combines a tally of `contest`, which may be itself, that has a `period`.
    pub fn combines_periods_of(&self, contest: &Self) -> bool {
        let mut parts = self.tallies.iter().flat_map(Tally::parts);
        parts.any(|part| {
            *part.contest.as_ref().unwrap_or(&self.name) == contest.name
                && contest
                    .find_tally(&part.tally)
                    .is_some_and(|tally| tally.period.is_some())
        })
    }

    /// Returns true if all parts can count, given the other contests.
    pub fn has_all_parts<'d>(&'d self, others: impl Iterator<Item = &'d Self> + Clone) -> bool {
        self.check_other_parts(|name| others.clone().find(|other| other.name == name), true)
            .is_empty()
    }

    /// Returns the position of a part's tally in its contest.
    fn check_part(&self, combined: &Tally, part: &Part, contest: &Self) -> Result<usize, String> {
        let name = &part.tally;
        let Some(position) = contest.tallies.iter().position(|tally| tally.name == *name) else {
            let known = contest.tallies.iter().filter(|tally| !tally.is_combined());
            let suggestion =
                document::format_suggestion(name, known.map(|tally| tally.name.as_str()));
            return Err(format!(
                "`{name}` is not a tally of `{}`{suggestion}",
                contest.name
            ));
        };
        let tally = &contest.tallies[position];
        if tally.is_combined() {
            return Err(format!(
                "`{name}` is combined itself; list its parts instead"
            ));
        }

        if part.contest.is_some()
            && let Some(field) = contest.find_ranked_secret(tally)
        {
            return Err(format!("`{name}` would show the hidden field `{field}`"));
        }
        if let Some(reader) = self
            .readers
            .iter()
            .find(|reader| !contest.readers.contains(reader))
        {
            return Err(format!(
                "the tenant `{reader}` would see `{0}`, which it may not read; add it to the `access.readers` of `{0}`",
                contest.name
            ));
        }

        if self.audience.is_some() && contest.is_never_shown() && !self.is_never_shown() {
            return Err(format!(
                "`{}` never shows its standings, so this contest could not show its own; give it `standings: after_close`",
                contest.name
            ));
        }
        let awaits_this = contest.list_part_contests().contains(&self.name.as_str());
        if awaits_this && self.has_reveal() && contest.has_reveal() {
            return Err(format!(
                "`{}` also combines this contest, so each would wait for the other's reveal; remove `reveal` from one of them",
                contest.name
            ));
        }
        if tally.period.is_some() && contest.name_time_zone() != self.name_time_zone() {
            return Err(format!(
                "the periods of `{name}` need `time_zone: {}` in this contest, too",
                contest.name_time_zone()
            ));
        }

        let [own, others] = [(self, combined), (contest, tally)].map(|(contest, tally)| {
            let fields = contest.list_key_fields(tally).into_iter();
            Vec::from_iter(fields.map(|field| matches!(field.field_type, FieldType::Text { .. })))
        });
        if own != others {
            return Err(format!(
                "the rows of `{name}` have other keys; its `by` needs as many fields as this one, of the same types"
            ));
        }

        contest
            .check_yield(tally, &part.yields, combined)
            .map(|()| position)
    }

    /// Fails if what the rows of one of this contest's tallies yield would not rank them as the combined tally means it.
    fn check_yield(
        &self,
        tally: &Tally,
        yields: &PartYield,
        combined: &Tally,
    ) -> Result<(), String> {
        let name = &tally.name;
        let may_be_negative = tally.measure.field().is_some_and(|field| {
            matches!(
                self.fields[field].field_type,
                FieldType::Integer { min: ..0, .. }
            )
        });
        let ranks_by_stages =
            matches!(tally.measure, Measure::Sum(_)) && tally.min_ballots.is_some();

        let cause = match yields {
            PartYield::Share | PartYield::Points(_) if !combined.order.is_descending() => {
                return Err(
                    "shares and points need `order: descending`, because more of them is better"
                        .to_owned(),
                );
            }
            PartYield::Points(_) => return Ok(()),
            _ if tally.method == Method::Runoff => "has its values from different rounds",
            _ if tally.order != combined.order && tally.order.is_descending() => {
                "is won by the highest value, unlike this tally"
            }
            _ if tally.order != combined.order => {
                "is won by the lowest value, so it adds up only with such tallies, and with `order: ascending`"
            }
            _ if ranks_by_stages && !tally.order.is_descending() => {
                "ranks rows with more values first, which a sum would lose"
            }
            PartYield::Share if may_be_negative => "may have negative values, which have no shares",
            PartYield::Share | PartYield::Value => return Ok(()),
        };
        Err(format!(
            "`{name}` {cause}; give it `points` for its places instead"
        ))
    }
}
