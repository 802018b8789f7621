//! Words with which pages and dashboards name fields and tallies.

use document::amounts::format_count;

use super::{
    BallotField, Condition, Definition, ExpectedValue, Measure, Method, Part, PartYield, Tally,
    WEIGHT_DECIMALS,
};
use crate::{
    decimal,
    standings::{Ranking, RankingKind},
};

/// Number of places whose points a caption names.
const MAX_NAMED_POINTS: usize = 10;

#[cfg(test)]
mod tests;

impl BallotField {
    /// Returns the title, or the name in words.
    pub fn caption(&self) -> String {
        self.title.clone().unwrap_or_else(|| capitalize(&self.name))
    }

    /// Returns the caption for the middle of a sentence. Keeps the capitals of an abbreviation.
    fn to_inner_caption(&self) -> String {
        let caption = self.caption();
        if caption.chars().skip(1).any(char::is_uppercase) {
            caption
        } else {
            caption.to_lowercase()
        }
    }
}

impl Tally {
    /// Returns the title, or the name in words.
    pub fn caption(&self) -> String {
        self.title.clone().unwrap_or_else(|| capitalize(&self.name))
    }
}

impl Part {
    /// Returns the title, or the name in words.
    pub fn caption(&self) -> String {
        self.title.clone().unwrap_or_else(|| capitalize(&self.name))
    }

    /// Returns a phrase such as `Jury: 2 × its value`.
    fn explain(&self) -> String {
        let weight = decimal::format(self.weight, WEIGHT_DECIMALS);
        let weight = weight.trim_end_matches('0').trim_end_matches('.');
        let factor = if weight == "1" {
            String::new()
        } else {
            format!("{weight} × ")
        };

        let yields = match &self.yields {
            PartYield::Value => format!("{factor}its value"),
            PartYield::Share => format!("its share of {weight}"),
            PartYield::Points(points) => format!("{factor}{}", explain_points(points)),
        };
        format!("{}: {yields}", self.caption())
    }
}

fn explain_points(points: &[i64]) -> String {
    if let [only] = points {
        return format!("{only} for the first place");
    }

    let mut named = Vec::from_iter(points.iter().take(MAX_NAMED_POINTS).map(i64::to_string));
    if points.len() > MAX_NAMED_POINTS {
        named.push("…".to_owned());
    }
    format!("{} points by place", named.join(", "))
}

impl Definition {
    /// Returns the headings of the columns that follow the value in a ranking of this tally.
    pub fn caption_columns(&self, tally: &Tally, ranking: &Ranking) -> Vec<String> {
        match ranking.kind {
            RankingKind::Runoff { .. } => ranking
                .name_columns()
                .iter()
                .map(|name| capitalize(name))
                .collect(),
            RankingKind::Combined(_) => tally.parts().iter().map(Part::caption).collect(),
            _ => self.list_tie_breakers(tally).map(Tally::caption).collect(),
        }
    }

    /// Returns the caption of the field with this name. It also names `voter`.
    pub fn caption_field(&self, name: &str) -> String {
        self.field_position(name)
            .map_or_else(|| capitalize(name), |field| self.fields[field].caption())
    }

    /// Returns the heading of a tally's values, such as `Votes` or `Average`.
    pub fn caption_values(&self, tally: &Tally) -> String {
        match tally.measure {
            // Beside columns without titles, a title is that of the whole table.
            _ if self
                .list_tie_breakers(tally)
                .any(|later| later.title.is_some()) =>
            {
                tally.caption()
            }
            _ if !tally.then.is_empty() => capitalize(&tally.name),
            _ if tally.is_combined() => "Total".to_owned(),
            _ if matches!(tally.method, Method::Points(_)) => "Points".to_owned(),
            Measure::Count => capitalize(self.kind.as_str()),
            Measure::Sum(field) => self.fields[field].caption(),
            Measure::Average(_) => "Average".to_owned(),
            Measure::Best(_) => "Best".to_owned(),
        }
    }

    /// Returns what a reader needs to know beyond a tally's caption, such as `Lowest wins`. May be empty.
    pub fn explain_tally(&self, tally: &Tally) -> String {
        let is_obvious = tally.measure == Measure::Count && tally.conditions.is_empty();
        let is_explained = tally.title.is_some() || is_obvious || !tally.then.is_empty();
        let method = match &tally.method {
            Method::Measured => None,
            Method::Points(points) => Some(explain_points(points)),
            Method::Runoff => Some(
                "Instant runoff: the last choice is out after each round, until one has a majority"
                    .to_owned(),
            ),
            Method::Combined(combination) => {
                Some(Vec::from_iter(combination.parts.iter().map(Part::explain)).join(" · "))
            }
        };

        let notes = [
            (!is_explained).then(|| self.describe_counting(tally)),
            method,
            tally
                .first_wins_ties
                .then(|| "The first to reach a value wins a tie".to_owned()),
            (!tally.order.is_descending()).then(|| "Lowest wins".to_owned()),
            tally
                .drops_extremes
                .then(|| "Without the highest and the lowest score".to_owned()),
            tally
                .min_ballots
                .map(|scores| format!("A place needs {}", format_count(scores, "score"))),
        ];
        notes.into_iter().flatten().collect::<Vec<_>>().join(" · ")
    }

    /// Returns a phrase such as `Total points per team, if the outcome is winner`.
    fn describe_counting(&self, tally: &Tally) -> String {
        let name = |field: usize| self.fields[field].to_inner_caption();
        let mut phrase = match tally.measure {
            Measure::Count => capitalize(self.kind.as_str()),
            Measure::Sum(field) => format!("Total {}", name(field)),
            Measure::Average(field) => format!("Average {}", name(field)),
            Measure::Best(field) => format!("Best {}", name(field)),
        };

        for (position, field) in tally.by.iter().enumerate() {
            phrase += &format!(
                " {} {}",
                if position == 0 { "per" } else { "and" },
                name(*field)
            );
        }

        for (position, Condition { field, value }) in tally.conditions.iter().enumerate() {
            let value = match value {
                ExpectedValue::Text(text) => text.clone(),
                ExpectedValue::Integer(units) => self.fields[*field].format_units(*units),
            };
            phrase += &format!(
                "{} the {} is {value}",
                if position == 0 { ", if" } else { " and" },
                name(*field)
            );
        }
        phrase
    }
}

/// Returns a name of ASCII letters, digits and underscores in words.
fn capitalize(name: &str) -> String {
    let words = name.replace('_', " ");
    let mut letters = words.chars();
    letters
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .chain(letters)
        .collect()
}
