//! Finds tallies that cannot work with other tallies, or with the rules of their contest.

use document::{Reader, YamlMap, YamlValue};

use super::super::{Definition, Method, Tally};
use crate::period::PeriodLength;

/// Checks a definition whose parts are valid by themselves.
pub(super) fn check_tallies(reader: &mut Reader, root: &YamlMap<'_>, definition: &Definition) {
    for tally in &definition.tallies {
        for (key, message) in list_conflicts(definition, tally) {
            if let Some(at) = find_value(root, &["tallies", &tally.name, key]) {
                reader.report_problem(&at, "contradiction", message);
            }
        }

        for fault in definition
            .find_parts(tally, |_| None)
            .into_iter()
            .filter_map(Result::err)
        {
            if !fault.lacks_contest
                && let Some(at) =
                    find_value(root, &["tallies", &tally.name, "combine", &fault.part.name])
            {
                reader.report_problem(&at, "unusable_part", fault.reason);
            }
        }
    }
}

fn find_value<'n>(root: &YamlMap<'n>, path: &[&str]) -> Option<YamlValue<'n>> {
    let mut value = root.get(path[0])?.clone();
    for key in &path[1..] {
        value = Reader::default().open_map(&value)?.get(key)?.clone();
    }
    Some(value)
}

/// Returns keys of a tally, each with the reason why it cannot work.
fn list_conflicts(definition: &Definition, tally: &Tally) -> Vec<(&'static str, String)> {
    let mut conflicts = Vec::new();
    for other in definition.list_tie_breakers(tally) {
        if other.is_combined() || other.method == Method::Runoff {
            conflicts.push((
                "then",
                format!(
                    "`{}` is a runoff or combined, so it cannot break ties",
                    other.name
                ),
            ));
        } else if other.period != tally.period {
            conflicts.push((
                "then",
                format!(
                    "`{}` must have the same `period` as `{}`",
                    other.name, tally.name
                ),
            ));
        }
    }

    if tally.period.is_some() && definition.voters.corrections {
        let message = "not with `voters.corrections`, because a correction would take a ballot out of a period that has ended";
        conflicts.push(("period", message.to_owned()));
    }
    let is_weekly = definition
        .voters
        .every
        .is_some_and(|every| every.as_secs() % (7 * 86_400) == 0);
    if tally.period == Some(PeriodLength::Week) && is_weekly && definition.time_zone.is_none() {
        let message = "weeks begin on Monday, but those of `voters.every` only with a `time_zone`; add one, such as `time_zone: UTC`";
        conflicts.push(("period", message.to_owned()));
    }

    if tally.first_wins_ties && !definition.route_by.is_empty() {
        let message = "not with `routes`, because the first of two ballots is known only if all take one route";
        conflicts.push(("ties", message.to_owned()));
    }
    conflicts
}
