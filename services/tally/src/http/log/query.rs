//! Parses the parameters of a search in the log.

use bootstrap::HttpError;
use contests::{
    Definition, Round,
    corrections::LogVerdict,
    definition::{COMMON_FIELDS, FieldFilter},
    spelling::fold_case,
};
use jiff::Timestamp;

#[cfg(test)]
mod tests;

const DEFAULT_LIMIT: usize = 50;
pub(super) const MAX_LIMIT: usize = 1_000;
/// Maximum number of filters by fields: two for each field of the largest contest.
const MAX_FILTERS: usize = 32;
/// Optional prefix of a filter by field, needed for fields named like a parameter. CSV exports use it too.
const FIELD_PREFIX: &str = "fields.";
/// Asks for hidden fields. No field can have this name.
pub(super) const HIDDEN_PARAMETER: &str = "with.hidden";

/// Parameters of a request.
pub(super) struct LogRequest {
    pub(super) query: ballots::LogQuery,
    pub(super) round: Option<Round>,
    pub(super) verdict: Option<LogVerdict>,
}

/// Returns true if the parameters ask for hidden fields.
pub(super) fn asks_for_hidden(parameters: &[(String, String)]) -> Result<bool, HttpError> {
    let last = parameters
        .iter()
        .rfind(|(name, _)| name == HIDDEN_PARAMETER);
    let parsed = last.map_or(Ok(false), |(_, value)| value.parse());
    parsed.map_err(|_| HttpError::invalid_parameter(HIDDEN_PARAMETER, "expected true or false"))
}

pub(super) fn parse_query(
    definition: &Definition,
    parameters: Vec<(String, String)>,
) -> Result<LogRequest, HttpError> {
    let mut query = ballots::LogQuery {
        limit: DEFAULT_LIMIT,
        ..ballots::LogQuery::default()
    };
    let mut round = None;
    let mut verdict = None;

    for (name, value) in parameters {
        // `ID` and `Voter` are columns of a file, like the fields.
        let mut common = COMMON_FIELDS.into_iter();
        let common = common.find(|common| name.eq_ignore_ascii_case(common));
        match common.unwrap_or(&name) {
            HIDDEN_PARAMETER => {}
            "since" | "until" | "cursor" if definition.is_secret() && !value.is_empty() => {
                let detail =
                    "this vote is secret, and the times of its ballots could identify voters";
                return Err(HttpError::invalid_parameter(&name, detail));
            }
            "id" => query.id = Some(value),
            "since" => query.since = Some(parse_time(&name, &value)?),
            "until" => query.until = Some(parse_time(&name, &value)?),
            // An empty cursor stands for the first page.
            "cursor" => query.cursor = Some(value).filter(|cursor| !cursor.is_empty()),
            "limit" => match value.parse() {
                Ok(limit @ 1..=MAX_LIMIT) => query.limit = limit,
                _ => return Err(HttpError::invalid_parameter(&name, "expected 1 to 1000")),
            },
            "verdict" => verdict = Some(parse_verdict(&name, &value)?),
            "outcome" if is_verdict(definition, &value) => {
                verdict = Some(parse_verdict(&name, &value)?)
            }
            "of.round" => round = Some(parse_round(&name, &value)?),
            "round" if !definition.shows_field("round") => {
                round = Some(parse_round(&name, &value)?)
            }
            // Hidden voters must not be revealed by filtering.
            "voter" if !definition.is_hidden("voter") => {
                query.voter = Some(if definition.voters.ignores_case {
                    fold_case(&value)
                } else {
                    value
                });
            }
            _ if query.fields.len() == MAX_FILTERS => {
                let detail = format!("expected at most {MAX_FILTERS} filters by fields");
                return Err(HttpError::invalid_parameter(&name, detail));
            }
            _ => query.fields.push(parse_filter(definition, &name, &value)?),
        }
    }

    if definition.is_secret() && query.id.is_some() && !query.fields.is_empty() {
        let detail = "this vote is secret, and a filter would show the choice of this ballot";
        return Err(HttpError::invalid_parameter("id", detail));
    }

    // With corrections, only the counters know the verdicts.
    if !definition.voters.corrections {
        query.counted =
            verdict.map(|verdict| !matches!(verdict, LogVerdict::OverLimit | LogVerdict::Late));
    }
    Ok(LogRequest {
        query,
        round,
        verdict,
    })
}

/// Returns true if `outcome`, the earlier name of the parameter `verdict`, filters by verdict with this value, and not by
/// the contest's field of that name.
fn is_verdict(definition: &Definition, value: &str) -> bool {
    let field = definition.fields.iter().find(|one| one.name == "outcome");
    let is_own_value =
        field.is_some_and(|field| field.field_type.values().iter().any(|own| own == value));
    field.is_none() || (matches!(value, "counted" | "over_limit") && !is_own_value)
}

fn parse_round(name: &str, value: &str) -> Result<Round, HttpError> {
    let parsed = value.parse::<Round>();
    parsed.map_err(|why| HttpError::invalid_parameter(name, why))
}

fn parse_time(name: &str, value: &str) -> Result<Timestamp, HttpError> {
    let expected = "expected a time, for example 2026-11-01T00:00:00Z";
    value
        .parse()
        .map_err(|_| HttpError::invalid_parameter(name, expected))
}

fn parse_verdict(name: &str, value: &str) -> Result<LogVerdict, HttpError> {
    let expected = "expected counted, over_limit, replaced, struck, late, strike or restore";
    LogVerdict::parse(value).ok_or_else(|| HttpError::invalid_parameter(name, expected))
}

/// Reads a filter. The field may be named like its column in a file.
fn parse_filter(
    definition: &Definition,
    parameter: &str,
    value: &str,
) -> Result<FieldFilter, HttpError> {
    let name = parameter.strip_prefix(FIELD_PREFIX).unwrap_or(parameter);
    let position = definition.guess_position(name);
    let field = position.map(|position| &definition.fields[position]);
    let Some(field) = field.filter(|field| definition.shows_field(&field.name)) else {
        let voter = if definition.is_hidden("voter") {
            ""
        } else {
            "voter, "
        };
        let expected = format!(
            "expected id, {voter}since, until, verdict, round, cursor, limit, or a visible field"
        );
        return Err(HttpError::invalid_parameter(parameter, expected));
    };

    FieldFilter::parse(field, value).ok_or_else(|| {
        let expected = if field.is_duration {
            "expected a time such as 24:43"
        } else if field.decimals > 0 {
            "expected a number with the field's decimals"
        } else {
            "expected a whole number"
        };
        HttpError::invalid_parameter(parameter, expected)
    })
}
