//! Makes an export fit a [copy](Definition::copy) of its contest, and reads its rows as ballots again.
//!
//! A row keeps its values as they were cast. Under `current`, it also has those that a rename has changed.

use std::{collections::HashSet, hash::BuildHasher as _};

use document::amounts::format_phrase;
use jiff::Timestamp;
use serde_json::{Map, Value};

use crate::{
    Definition, Standings,
    corrections::LogVerdict,
    definition::{BallotField, CHOICE_SEPARATOR},
    spelling::straighten_quotes,
};

/// Key of a row's values that count under another name today.
pub const CURRENT: &str = "current";
/// Key of the list of a row's fields whose choice or text is removed.
pub const REMOVED: &str = "removed";

/// A row of `GET /contests/{contest}/ballots`, or a ballot.
type Object = Map<String, Value>;

/// Meaning of an exported row for a contest that it is cast in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExportedRow {
    /// A ballot that counts.
    Ballot(Object),
    /// A row that does not count, with its verdict or `removed`.
    Skipped(&'static str),
}

impl ExportedRow {
    /// Returns true if an object is a row of an export, and not a ballot.
    pub fn is_row(object: &Object) -> bool {
        object.get("fields").is_some_and(Value::is_object) && read_verdict(object).is_some()
    }

    /// Reads an object that [is a row](Self::is_row).
    pub fn read(mut row: Object) -> Self {
        match read_verdict(&row) {
            Some(LogVerdict::Counted) if row.contains_key(REMOVED) => {
                return Self::Skipped(REMOVED);
            }
            Some(LogVerdict::Counted) | None => {}
            Some(other) => return Self::Skipped(other.as_str()),
        }

        let mut ballot = Object::new();
        for key in ["fields", CURRENT] {
            if let Some(Value::Object(values)) = row.remove(key) {
                ballot.extend(values);
            }
        }
        ballot.extend(
            ["id", "voter"]
                .into_iter()
                .filter_map(|key| row.remove_entry(key)),
        );
        Self::Ballot(ballot)
    }
}

fn read_verdict(row: &Object) -> Option<LogVerdict> {
    LogVerdict::parse(row.get("verdict")?.as_str()?)
}

/// Completes the rows of an export, and finds out whether a copy would get other standings from them.
#[derive(Debug)]
pub struct ExportCheck<'d> {
    definition: &'d Definition,
    /// Counted ballots that a copy skips, although a tally counts them.
    removed: u64,
    /// Counted ballots that a copy refuses.
    invalid: u64,
    /// Digests of the ids of counted ballots, and the number of those whose id another one has.
    ids: HashSet<u64>,
    shared_ids: u64,
    /// True if a copy may merge texts that this contest keeps apart.
    has_typographic_quotes: bool,
    /// Times of the first and the last counted ballot.
    times: Option<(Timestamp, Timestamp)>,
}

impl<'d> ExportCheck<'d> {
    /// Begins an export of this contest.
    pub fn new(definition: &'d Definition) -> Self {
        Self {
            definition,
            removed: 0,
            invalid: 0,
            ids: HashSet::new(),
            shared_ids: 0,
            has_typographic_quotes: false,
            times: None,
        }
    }

    /// Adds [`CURRENT`] and [`REMOVED`] to a row that needs them.
    pub fn complete_row(&mut self, row: &mut Object) {
        let mut current = Object::new();
        let mut removed = row
            .get(REMOVED)
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default();
        for field in self
            .definition
            .fields
            .iter()
            .filter(|field| field.has_edits())
        {
            let Some(text) = row
                .get("fields")
                .and_then(|fields| fields.get(&field.name)?.as_str())
            else {
                continue;
            };
            match field.find_counted_text(text) {
                None => removed.push(field.name.as_str().into()),
                Some(counted) if counted != text => {
                    current.insert(field.name.clone(), counted.into());
                }
                Some(_) => {}
            }
        }

        if !current.is_empty() {
            row.insert(CURRENT.to_owned(), current.into());
        }
        if !removed.is_empty() {
            row.insert(REMOVED.to_owned(), removed.clone().into());
        }
        self.check_row(row, &removed);
    }

    fn check_row(&mut self, row: &Object, removed: &[Value]) {
        let definition = self.definition;
        match ExportedRow::read(row.clone()) {
            ExportedRow::Ballot(ballot) => {
                if let Some(time) = row
                    .get("time")
                    .and_then(|time| time.as_str()?.parse::<Timestamp>().ok())
                {
                    let (first, last) = self.times.unwrap_or((time, time));
                    self.times = Some((first.min(time), last.max(time)));
                }
                if let Some(id) = ballot.get("id").and_then(Value::as_str)
                    && !self.ids.insert(self.ids.hasher().hash_one(id))
                {
                    self.shared_ids += 1;
                }
                if !definition.has_plain_quotes() {
                    let fields = definition
                        .fields
                        .iter()
                        .filter(|field| field.merges_spellings());
                    let mut texts = fields.filter_map(|field| ballot.get(&field.name)?.as_str());
                    self.has_typographic_quotes |=
                        texts.any(|text| straighten_quotes(text) != text);
                }

                let json = Value::Object(ballot).to_string();
                if definition
                    .parse_ballot(json.as_bytes(), Some("voter"))
                    .is_err()
                {
                    self.invalid += 1;
                }
            }
            ExportedRow::Skipped(REMOVED) => {
                let counts_elsewhere = definition.tallies.iter().any(|tally| {
                    !tally.by.iter().any(|field| {
                        removed.contains(&definition.fields[*field].name.as_str().into())
                    })
                });
                if counts_elsewhere {
                    self.removed += 1;
                }
            }
            ExportedRow::Skipped(_) => {}
        }
    }

    /// Returns the reasons why a copy would not get these standings, after all rows.
    pub fn list_obstacles(&self, standings: Option<&Standings>) -> Vec<String> {
        let definition = self.definition;
        let mut obstacles = Vec::new();

        let hidden = definition
            .fields
            .iter()
            .enumerate()
            .filter(|(_, field)| definition.is_hidden(&field.name));
        let needed = hidden.filter(|(position, field)| {
            !(field.optional || field.draw) || definition.counts_field(*position)
        });
        let needed: Vec<String> = needed
            .map(|(_, field)| format!("`{}`", field.name))
            .collect();
        if !needed.is_empty() {
            let remedy = if definition.is_secret() {
                ""
            } else {
                "; add --with-hidden"
            };
            obstacles.push(format!(
                "it lacks hidden fields that ballots need: {}{remedy}",
                needed.join(", ")
            ));
        } else if self.invalid > 0 {
            let ballots = format_phrase(self.invalid, "ballot does", "ballots do");
            obstacles.push(format!("{ballots} not fit the current fields"));
        }

        if self.removed > 0 {
            let ballots = format_phrase(
                self.removed,
                "ballot has a removed choice and is",
                "ballots have a removed choice and are",
            );
            obstacles.push(format!("{ballots} skipped, but other rankings count them"));
        }
        if self.shared_ids > 0 {
            let ballots = format_phrase(self.shared_ids, "ballot has", "ballots have");
            obstacles.push(format!(
                "{ballots} the id of another tenant's ballot, and would be taken for a repeat"
            ));
        }
        if self.has_typographic_quotes {
            obstacles.push(
                "a new contest takes typographic quotes and dashes for plain ones".to_owned(),
            );
        }
        if definition.voters.every.is_some() && !definition.is_hidden("voter") {
            obstacles.push("all ballots would fall into one period of `voters.every`".to_owned());
        }
        obstacles.extend(self.list_lost_times());
        if definition.retention.is_some() {
            obstacles.push("it lacks the ballots that `retention` has deleted".to_owned());
        }
        for (name, ranking) in standings.iter().flat_map(|standings| &standings.tallies) {
            obstacles.extend(
                ranking
                    .list_warnings()
                    .into_iter()
                    .map(|warning| format!("in `{name}`, {warning}")),
            );
        }
        obstacles
    }
}

impl ExportCheck<'_> {
    /// Returns the tallies for which the times of the ballots matter, each with the reason. A copy accepts all ballots anew.
    fn list_lost_times(&self) -> Vec<String> {
        let definition = self.definition;
        let mut obstacles = Vec::new();

        for tally in &definition.tallies {
            let name = &tally.name;
            if definition.is_secret() && (tally.period.is_some() || tally.first_wins_ties) {
                obstacles.push(format!(
                    "`{name}` needs the times of the ballots, which are secret"
                ));
            } else if let Some((length, (first, last))) = tally.period.zip(self.times)
                && !definition.find_period(length, first).contains(last)
            {
                obstacles.push(format!(
                    "a copy counts the ballots of every {0} of `{name}` for the {0} of the cast; export one {0} with --period DATE",
                    length.as_str()
                ));
            }
        }
        obstacles
    }
}

impl BallotField {
    /// Returns true if choices or texts are renamed or removed.
    pub fn has_edits(&self) -> bool {
        !self.renamed.is_empty() || !self.removed.is_empty()
    }

    /// Returns a logged text as it counts today; `None` if all of its choices are removed.
    fn find_counted_text(&self, text: &str) -> Option<String> {
        let mut names = Vec::new();
        for choice in self.split_choices(text) {
            if !self.is_removed(choice) {
                names.push(self.find_current_name(choice).unwrap_or(choice));
            } else if self.is_ranked {
                // The later choices keep their places.
                names.push("");
            }
        }

        names
            .iter()
            .any(|name| !name.is_empty())
            .then(|| names.join(&CHOICE_SEPARATOR.to_string()))
    }
}
