//! Parses who may vote, and how often: `audience`, `voters` and `access`.

use document::{Node, Reader, YamlMap};

use super::{
    super::{Audience, BallotField, MAX_JUDGES, Visibility, VoterProof, VoterRules},
    tallies::find_position,
};

/// Highest `access.per_address`.
const MAX_PER_ADDRESS: u32 = 100_000_000;

fn read_flag(reader: &mut Reader, map: &YamlMap<'_>, key: &str) -> bool {
    map.get(key)
        .and_then(|at| reader.bool(at))
        .unwrap_or_default()
}

pub(super) fn read_audience(reader: &mut Reader, root: &YamlMap<'_>) -> Option<Audience> {
    let map = reader.map(root.get("audience")?, &["voters", "standings", "reveal"])?;
    let voters = map
        .get("voters")
        .and_then(|at| reader.word(at, &["device", "code", "anyone"]));
    let standings = map
        .get("standings")
        .and_then(|at| reader.word(at, &["live", "after_close", "never"]));
    Some(Audience {
        voters: match voters {
            Some(word) => [VoterProof::Device, VoterProof::Code, VoterProof::Anyone][word],
            None => VoterProof::choose_default(has_jury(root)),
        },
        standings: [Visibility::Live, Visibility::AfterClose, Visibility::Never]
            [standings.unwrap_or(0)],
        reveal: read_flag(reader, &map, "reveal"),
    })
}

/// Returns true if `voters.jury` is set. [`read_voter_rules`] reports its problems.
fn has_jury(root: &YamlMap<'_>) -> bool {
    let Some(Node::Map(rules)) = root.get("voters").map(|at| at.node) else {
        return false;
    };
    rules
        .iter()
        .any(|(key, rule)| key.value == "jury" && matches!(rule.value, Node::Bool(true)))
}

pub(super) fn read_voter_rules(
    reader: &mut Reader,
    root: &YamlMap<'_>,
    fields: &[BallotField],
    audience: Option<Audience>,
) -> VoterRules {
    let needs_proof = audience.is_some_and(Audience::needs_proof);
    let keys = [
        "required",
        "max_ballots",
        "every",
        "ignore_case",
        "per",
        "corrections",
        "jury",
        "judges",
    ];

    let Some(map) = root.get("voters").and_then(|at| reader.map(at, &keys)) else {
        return VoterRules {
            required: needs_proof,
            max_ballots: needs_proof.then_some(1),
            ..VoterRules::default()
        };
    };

    let corrections = read_flag(reader, &map, "corrections");
    let default_limit = (needs_proof && !corrections).then_some(1);
    let max_ballots = map
        .get("max_ballots")
        .and_then(|at| reader.count(at, 1..=1_000))
        .or(default_limit);

    let needs_voter = max_ballots.is_some() || corrections;
    let required = map.get("required").and_then(|at| reader.bool(at));
    if required == Some(false)
        && needs_voter
        && let Some(at) = map.get("required")
    {
        let rule = if corrections {
            "corrections"
        } else {
            "max_ballots"
        };
        let message = format!(
            "a contest with `{rule}` must know its voters; remove `required` or set it to true"
        );
        reader.report_problem(at, "contradiction", message);
    }

    if map.get("max_ballots").is_none()
        && default_limit.is_none()
        && let Some(at) = map.get("every")
    {
        reader.report_problem(at, "contradiction", "`every` requires `max_ballots`");
    }

    let rules = VoterRules {
        required: required.unwrap_or(needs_voter),
        max_ballots,
        every: map.get("every").and_then(|at| reader.duration(at)),
        ignores_case: read_flag(reader, &map, "ignore_case"),
        per: read_limited_field(reader, &map, fields, needs_proof || corrections),
        corrections,
        is_jury: read_flag(reader, &map, "jury"),
        judges: map
            .get("judges")
            .and_then(|at| reader.count(at, 1..=MAX_JUDGES)),
    };
    check_corrections(reader, root, &map, rules);
    rules
}

/// Reports keys that contradict `corrections`, or need it.
fn check_corrections(
    reader: &mut Reader,
    root: &YamlMap<'_>,
    map: &YamlMap<'_>,
    rules: VoterRules,
) {
    let is_jury_complete = rules.corrections && map.get("per").is_some();
    let conflicts = [
        (
            map.get("max_ballots"),
            rules.corrections,
            "with `corrections`, only the last ballot counts; remove this key",
        ),
        (
            root.get("retention"),
            rules.corrections,
            "`corrections` keeps every ballot; remove this key",
        ),
        (
            root.get("routes"),
            rules.corrections,
            "`corrections` needs all ballots in one order; remove this key",
        ),
        (
            root.get("hidden"),
            rules.is_jury,
            "a jury shows who has scored, so it hides nothing; remove this key",
        ),
        (
            map.get("jury"),
            rules.is_jury && !is_jury_complete,
            "a jury requires `per` and `corrections: true`",
        ),
        (
            map.get("judges"),
            !rules.is_jury,
            "`judges` requires `jury: true`",
        ),
    ];

    for (at, is_wrong, message) in conflicts {
        if is_wrong && let Some(at) = at {
            reader.report_problem(at, "contradiction", message);
        }
    }
}

fn read_limited_field(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    fields: &[BallotField],
    is_allowed: bool,
) -> Option<usize> {
    let at = map.get("per")?;
    let name = reader.text(at)?;
    let position = find_position(reader, at, name, fields)?;
    let field = &fields[position];

    if !is_allowed {
        let message =
            "`per` requires `audience.voters` to be `device` or `code`, or `corrections: true`";
        reader.report_problem(at, "contradiction", message);
    } else if field.field_type.values().is_empty()
        || field.optional
        || field.draw
        || field.max_choices.is_some()
    {
        reader.report_problem(
            at,
            "contradiction",
            "expected a field in which each voter picks one of its `values`",
        );
    }
    Some(position)
}

/// Returns `access.tokens` and `access.per_address`.
pub(super) fn read_access(reader: &mut Reader, root: &YamlMap<'_>) -> (bool, Option<u32>) {
    let Some(map) = root
        .get("access")
        .and_then(|at| reader.map(at, &["tokens", "per_address", "readers"]))
    else {
        return (false, None);
    };

    let tokens = map
        .get("tokens")
        .and_then(|at| reader.bool(at))
        .unwrap_or_default();
    if tokens
        && root.get("audience").is_some()
        && let Some(at) = map.get("tokens")
    {
        reader.report_problem(
            at,
            "contradiction",
            "an audience has no tokens; remove `tokens` or `audience`",
        );
    }

    (
        tokens,
        map.get("per_address")
            .and_then(|at| reader.count(at, 0..=MAX_PER_ADDRESS)),
    )
}
