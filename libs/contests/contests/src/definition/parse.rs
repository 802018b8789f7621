//! Parses and checks a definition from its YAML tree.

use std::borrow::Cow;

use document::Problem;
use document::{Reader, Root, YamlMap, YamlValue, time_zone::find_time_zone};
use jiff::tz::TimeZone;
use sha2::{Digest as _, Sha256};

use super::{
    ContestKind, ContestRevision, Definition, MAX_FILE_BYTES, MAX_TITLE_LENGTH, OpenPeriod,
    RESERVED_NAME, canonical, is_contest_name,
};

mod conflicts;
mod fields;
mod methods;
mod privacy;
mod routes;
mod sizes;
mod tallies;
mod voters;

use fields::read_fields;
use privacy::{check_hidden_rankings, read_hidden_names, read_readers};
use routes::{Routes, read_routes};
use tallies::{find_tally, read_tallies};
use voters::{read_access, read_audience, read_voter_rules};

const TOP_LEVEL_KEYS: [&str; 14] = [
    "name",
    "title",
    "kind",
    "fields",
    "tallies",
    "board",
    "routes",
    "voters",
    "open",
    "hidden",
    "retention",
    "access",
    "audience",
    "time_zone",
];

/// Where a definition comes from. Stored ones must open, so some rules apply only to files.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    File,
    Store,
}

impl Definition {
    /// Parses a contest's file of at most 64 KiB.
    ///
    /// # Errors
    /// All problems, each with line, column and field. A syntax error is a single problem.
    pub fn parse(text: &str) -> Result<Self, Vec<Problem>> {
        Self::parse_with_warnings(text).map(|(definition, _warnings)| definition)
    }

    /// Parses like [`Definition::parse`], and also returns the warnings about a valid definition.
    ///
    /// # Errors
    /// As for [`Definition::parse`].
    pub fn parse_with_warnings(text: &str) -> Result<(Self, Vec<Problem>), Vec<Problem>> {
        let root = document::parse(text, MAX_FILE_BYTES)?;
        sizes::check_sizes(&root)?;
        check_document(&root, Origin::File)
    }

    /// Parses the JSON of [`Definition::canonical_json`]. Its size has no limit, because it can be much larger than the
    /// file: it repeats what the file shares through YAML aliases.
    ///
    /// # Errors
    /// As for [`Definition::parse`].
    pub fn parse_canonical_json(json: &str) -> Result<Self, Vec<Problem>> {
        let yaml = escape_unprintable(json);
        check_document(&document::parse(&yaml, yaml.len())?, Origin::Store)
            .map(|(definition, _warnings)| definition)
    }
}

/// Escapes the characters that JSON texts may contain and YAML may not, such as U+007F.
fn escape_unprintable(json: &str) -> Cow<'_, str> {
    let is_unprintable =
        |c: char| matches!(c, '\u{7f}'..='\u{84}' | '\u{86}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}');
    if !json.contains(is_unprintable) {
        return Cow::Borrowed(json);
    }
    let escaped = json.chars().map(|c| {
        if is_unprintable(c) {
            format!("\\u{:04x}", u32::from(c))
        } else {
            c.to_string()
        }
    });
    Cow::Owned(escaped.collect())
}

/// Returns the definition and its warnings, or all problems.
fn check_document(root: &Root, origin: Origin) -> Result<(Definition, Vec<Problem>), Vec<Problem>> {
    let mut reader = Reader::default();
    let parsed = read_definition(&mut reader, &YamlValue::root(root), origin);
    match parsed {
        Some(definition) if !reader.problems.iter().any(Problem::is_error) => {
            Ok((add_revision(definition), reader.into_problems()))
        }
        _ => Err(reader.into_problems()),
    }
}

fn add_revision(mut definition: Definition) -> Definition {
    definition.canonical = canonical::to_json(&definition);
    let hash: [u8; 32] = Sha256::digest(definition.canonical.as_bytes()).into();
    let first = hash.first_chunk().copied().expect("a hash has 32 bytes");
    definition.revision = ContestRevision(u64::from_be_bytes(first));
    definition
}

/// Reads every part even if an earlier one is invalid, so that all problems are reported at once.
fn read_definition(
    reader: &mut Reader,
    root: &YamlValue<'_>,
    origin: Origin,
) -> Option<Definition> {
    let map = reader.map(root, &TOP_LEVEL_KEYS)?;
    let name = read_name(reader, &map, origin);
    let title = read_title(reader, &map);
    let kind = read_kind(reader, &map);
    let open = read_open_period(reader, &map);
    let retention = map.get("retention").and_then(|at| reader.duration(at));
    let time_zone = map
        .get("time_zone")
        .and_then(|at| read_time_zone(reader, at));
    let audience = read_audience(reader, &map);
    let (tokens, per_address) = read_access(reader, &map);
    // Ends here if a field is invalid. Checking tallies against it would only repeat its problems.
    let fields = read_fields(reader, &map)?;
    let tallies = read_tallies(reader, &map, &fields, name.unwrap_or_default());
    let board = read_board(reader, &map, &tallies);
    let Routes { by, queues, lanes } = read_routes(
        reader,
        &map,
        &fields,
        name.unwrap_or_default(),
        kind.unwrap_or(ContestKind::Votes),
    );
    let hides = audience.is_some_and(|audience| audience.standings != super::Visibility::Live);
    if hides
        && !by.is_empty()
        && let Some(at) = map.get("routes")
    {
        let message = "`by` would show hidden standings in the metrics of the queues; remove it, or use `standings: live`";
        reader.report_problem(at, "contradiction", message);
    }

    let definition = Definition {
        voters: read_voter_rules(reader, &map, &fields, audience),
        open,
        time_zone,
        hidden: read_hidden_names(reader, &map, &fields),
        retention,
        tokens,
        readers: read_readers(reader, &map),
        audience,
        per_address,
        title: title?,
        name: name?.to_owned(),
        kind: kind?,
        fields,
        tallies,
        board,
        route_by: by,
        queues,
        lanes,
        revision: ContestRevision(0),
        canonical: String::new(),
    };
    // After an error, tallies may refer to fields or tallies that are missing.
    if !reader.problems.iter().any(Problem::is_error) {
        conflicts::check_tallies(reader, &map, &definition);
        if origin == Origin::File {
            check_hidden_rankings(reader, &map, &definition);
        }
    }
    Some(definition)
}

fn read_time_zone(reader: &mut Reader, at: &YamlValue<'_>) -> Option<TimeZone> {
    let found = find_time_zone(reader.text(at)?);
    found
        .map_err(|reason| reader.report_problem(at, "unknown_time_zone", reason))
        .ok()
}

fn read_name<'n>(reader: &mut Reader, map: &YamlMap<'n>, origin: Origin) -> Option<&'n str> {
    let Some(at) = map.get("name") else {
        return reader.report_missing(
            map,
            "name",
            "the contest's name, equal to the file name without .yaml",
        );
    };

    let name = reader.text(at)?;
    if !is_contest_name(name) {
        let message = "expected 1 to 40 lower case letters, digits and inner hyphens";
        reader.report_problem(at, "not_a_name", message);
        return None;
    }

    if origin == Origin::File && name == RESERVED_NAME {
        reader.report_problem(
            at,
            "reserved",
            format!("`{name}` is reserved for Marea itself; choose another name"),
        );
    }
    Some(name)
}

fn read_title(reader: &mut Reader, map: &YamlMap<'_>) -> Option<String> {
    match map.get("title") {
        Some(at) => parse_title(reader, at),
        None => reader.report_missing(map, "title", "a title for people"),
    }
}

/// Parses the title of the contest, a field or a tally.
fn parse_title(reader: &mut Reader, at: &YamlValue<'_>) -> Option<String> {
    let title = reader.text(at)?.trim();
    let length = title.chars().count();
    if length == 0 || length > MAX_TITLE_LENGTH || title.chars().any(char::is_control) {
        reader.report_problem(
            at,
            "not_a_title",
            format!("expected 1 to {MAX_TITLE_LENGTH} characters on one line"),
        );
        return None;
    }
    Some(title.to_owned())
}

fn read_kind(reader: &mut Reader, map: &YamlMap<'_>) -> Option<ContestKind> {
    let Some(at) = map.get("kind") else {
        return reader.report_missing(map, "kind", "votes or scores");
    };
    match reader.text(at)? {
        "votes" => Some(ContestKind::Votes),
        "scores" => Some(ContestKind::Scores),
        _ => {
            reader.report_problem(at, "not_a_kind", "expected votes or scores");
            None
        }
    }
}

fn read_board(reader: &mut Reader, map: &YamlMap<'_>, tallies: &[super::Tally]) -> usize {
    let Some(at) = map.get("board") else { return 0 };
    reader
        .text(at)
        .and_then(|name| find_tally(reader, at, name, tallies))
        .unwrap_or_default()
}

fn read_open_period(reader: &mut Reader, map: &YamlMap<'_>) -> OpenPeriod {
    let Some(at) = map.get("open") else {
        return OpenPeriod::default();
    };
    let Some(map) = reader.map(at, &["from", "to"]) else {
        return OpenPeriod::default();
    };
    let from = map.get("from").and_then(|at| reader.time(at));
    let to = map.get("to").and_then(|at| reader.time(at));
    if let (Some(from), Some(to), Some(at)) = (from, to, map.get("to"))
        && to <= from
    {
        reader.report_problem(at, "contradiction", "expected a time after `from`");
    }
    OpenPeriod { from, to }
}
