//! Decides which parts of ballots the log and the rankings show.

use std::iter;

use super::{Definition, Tally};

#[cfg(test)]
mod tests;

impl Definition {
    /// Returns true if the log hides this field or `voter`.
    pub fn is_hidden(&self, name: &str) -> bool {
        self.hidden.iter().any(|hidden| hidden == name) || (name == "voter" && self.is_secret())
    }

    /// Returns true if the contest has this field and the log shows it.
    pub fn shows_field(&self, name: &str) -> bool {
        self.field_position(name).is_some() && !self.is_hidden(name)
    }

    /// Returns true if the log omits the values of struck ballots. Whoever knows whom the organizer has struck could
    /// otherwise read that voter's ballots. In a secret vote, no strike names a voter.
    pub fn hides_struck_values(&self) -> bool {
        self.is_hidden("voter") && !self.is_secret()
    }

    /// Returns a hidden field that the ranking of a tally would reveal: as a key, a value, a condition or a column.
    pub fn find_ranked_secret(&self, tally: &Tally) -> Option<&str> {
        iter::once(tally)
            .chain(self.list_tie_breakers(tally))
            .flat_map(Tally::list_used_fields)
            .map(|field| self.fields[field].name.as_str())
            .find(|name| self.is_hidden(name))
    }

    /// Returns the contest as its owner exports it, with nothing hidden. `None` for a secret vote.
    pub fn show_hidden(&self) -> Option<Self> {
        (!self.is_secret()).then(|| Self {
            hidden: vec![],
            ..self.clone()
        })
    }
}
