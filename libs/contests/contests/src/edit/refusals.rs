//! Finds the changes of a contest that would falsify the result of its ballots, or reveal them.

use document::Problem;

use crate::{
    Gate,
    definition::{BallotField, Definition},
    gate::ContestState,
};

#[cfg(test)]
mod tests;

impl Definition {
    /// Returns the reasons why this contest cannot replace an earlier revision while the round has ballots.
    pub fn list_harm_to_round(&self, earlier: &Self) -> Vec<Problem> {
        let mut problems = Vec::new();
        for field in self.fields.iter().filter(|field| field.has_values()) {
            if let Some(before) = earlier.find_namesake(field) {
                problems.extend(field.find_lost_names(before));
            }
        }

        if self.has_stricter_limit(earlier) {
            let message = format!(
                "earlier ballots would count beyond this limit; keep the limit as it was and strike ballots with \
                 `marea contest strike`, or first close the contest and start a new round with `marea contest clear {}`",
                self.name
            );
            // A time zone moves the periods of the limit.
            let key = if self.voters == earlier.voters {
                "time_zone"
            } else {
                "voters.max_ballots"
            };
            problems.push(Problem::error("limit_too_late", message).at(key));
        }
        problems
    }

    /// Returns the reasons why it cannot replace an earlier revision while any round has ballots.
    pub fn list_harm_to_voters(&self, earlier: &Self) -> Vec<Problem> {
        let mut problems = Vec::new();
        for name in &earlier.hidden {
            // Such a ranking is withheld while its field is hidden. Standings have shown the keys of rows, and a secret
            // vote has no other way to its result.
            let is_ranked = earlier.field_position(name).is_some_and(|field| {
                let is_key = earlier
                    .tallies
                    .iter()
                    .any(|tally| tally.by.contains(&field));
                is_key || (earlier.is_secret() && earlier.counts_field(field))
            });
            if is_ranked {
                continue;
            }

            if self.shows_field(name) || (name == "voter" && !self.is_hidden(name)) {
                let message = format!(
                    "the log would show the `{name}` of earlier ballots, which was hidden when they were cast; keep it \
                     in `hidden`, or create another contest"
                );
                problems.push(Problem::error("no_longer_hidden", message).at("hidden"));
            }
        }
        problems
    }

    /// Returns true if it shows a field that an earlier revision lacks. An even earlier one may have hidden that field.
    pub fn shows_new_field(&self, earlier: &Self) -> bool {
        let mut names = self.fields.iter().map(|field| &field.name);
        names.any(|name| self.shows_field(name) && earlier.field_position(name).is_none())
    }

    /// Like [`Definition::list_harm_to_voters`], for the fields of an old revision that `earlier` has dropped.
    pub fn list_harm_to_dropped(&self, earlier: &Self, old: &Self) -> Vec<Problem> {
        let mut old = old.clone();
        old.hidden
            .retain(|name| name != "voter" && earlier.field_position(name).is_none());
        self.list_harm_to_voters(&old)
    }

    /// Returns true if a voter can count twice in a round that has forgotten the voter's name.
    pub fn must_know_voters(&self) -> bool {
        self.voters.corrections || self.voters.max_ballots.is_some()
    }

    /// Returns true if its schedule opens a round that is closed under an earlier revision.
    pub fn reopens_round(&self, earlier: &Self, gate: &Gate, now: jiff::Timestamp) -> bool {
        gate.state_at(&earlier.open, now) == ContestState::Closed
            && gate.state_at(&self.open, now) != ContestState::Closed
    }
}

impl BallotField {
    /// Refuses a field with `values` in which ballots for a name of `earlier` would become a row of their own.
    fn find_lost_names(&self, earlier: &Self) -> Option<Problem> {
        let refuse = |message| {
            Problem::error("choice_dropped", message).at(format!("fields.{}.values", self.name))
        };
        if earlier.is_typed() {
            let would_return = earlier.removed.iter().any(|text| !self.mentions(text));
            let message = "with `values`, the removed answers would return; leave `values` out, or first start a new \
                           round with `marea contest clear`";
            return would_return.then(|| refuse(message.to_owned()));
        }

        let earlier_names = earlier.renamed.iter().map(|(old, _)| old);
        let names = earlier.field_type.values().iter().chain(&earlier.removed);
        let mut lost: Vec<&String> = Vec::new();
        for name in names.chain(earlier_names) {
            if !self.mentions(name) && !lost.contains(&name) {
                lost.push(name);
            }
        }
        if lost.is_empty() {
            return None;
        }

        let listed: Vec<String> = lost.iter().map(|name| format!("`{name}`")).collect();
        let removed: Vec<String> = self
            .removed
            .iter()
            .chain(lost.iter().copied())
            .map(|name| quote(name))
            .collect();
        Some(refuse(format!(
            "{} may have votes, and cannot just leave the list. To count them for another value, give the field \
             `renamed: {{{}}}`. To leave them out, give it `removed: [{}]`",
            listed.join(", "),
            self.suggest_renames(earlier, &lost).join(", "),
            removed.join(", "),
        )))
    }

    /// Returns the entries of a `renamed` that covers the lost names. Pairs them with the new values in their order.
    fn suggest_renames(&self, earlier: &Self, lost: &[&String]) -> Vec<String> {
        let values = self.field_type.values().iter();
        let mut new_values = values.filter(|value| !earlier.mentions(value));

        let mut pairs: Vec<(&str, &str)> = Vec::new();
        for (old, new) in &self.renamed {
            pairs.push((old, new));
        }
        for name in lost {
            let later_name = earlier.find_choice(name).unwrap_or(name);
            let suggested = pairs.iter().find(|(old, _)| *old == later_name);
            let current = self
                .find_choice(later_name)
                .or(suggested.map(|(_, new)| *new))
                .or_else(|| new_values.next().map(String::as_str));
            pairs.push((name, current.unwrap_or("NEW")));
        }

        pairs
            .iter()
            .map(|(old, new)| format!("{}: {}", quote(old), quote(new)))
            .collect()
    }
}

/// Returns a text as YAML, in quotes unless it is a plain word.
fn quote(text: &str) -> String {
    let is_keyword = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"]
        .iter()
        .any(|keyword| text.eq_ignore_ascii_case(keyword));
    if text.chars().all(char::is_alphabetic) && !is_keyword {
        text.to_owned()
    } else {
        serde_json::Value::from(text).to_string()
    }
}
