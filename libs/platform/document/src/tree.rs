//! Parses YAML into a tree with the location of each value.

use std::{
    collections::{HashMap, hash_map::Entry},
    fmt,
};

use crate::Problem;
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_saphyr::{DuplicateKeyPolicy, Location, Spanned, UserMessageFormatter};

use crate::{StrayCharacter, check_copies, find_invisible_cause};

/// A YAML document with the locations of its values.
pub type Root = Spanned<Node>;

/// A YAML value.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "the variants are the types of YAML")]
pub enum Node {
    Null,
    Bool(bool),
    Integer(i64),
    /// A number with a fraction, or a whole one that [`Node::Integer`] cannot hold.
    Number(f64),
    Text(String),
    List(Vec<Spanned<Node>>),
    Map(Vec<(Spanned<String>, Spanned<Node>)>),
}

impl Node {
    /// Names the type for error messages.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "nothing",
            Self::Bool(_) => "true or false",
            Self::Integer(_) => "a whole number",
            Self::Number(_) => "a number",
            Self::Text(_) => "a text",
            Self::List(_) => "a list",
            Self::Map(_) => "a map",
        }
    }
}

/// Parses a file with one document and at most `max_bytes`.
///
/// # Errors
/// One problem if the file is too large or has a syntax error; otherwise one for each duplicate key.
pub fn parse(text: &str, max_bytes: usize) -> Result<Root, Vec<Problem>> {
    check_size(text, max_bytes)?;
    let root: Root = parse_with(text, |text| {
        serde_saphyr::from_str_with_options(text, parser_options())
            .map_err(|error| Box::new(to_problem(&error)))
    })?;
    check_keys(std::slice::from_ref(&root))?;
    Ok(root)
}

/// Parses a file with any number of documents and at most `max_bytes`. Empty documents are left out.
///
/// # Errors
/// One problem if the file is too large or has a syntax error; otherwise one for each duplicate key.
pub fn parse_documents(text: &str, max_bytes: usize) -> Result<Vec<Root>, Vec<Problem>> {
    check_size(text, max_bytes)?;
    let roots: Vec<Root> = parse_with(text, |text| {
        serde_saphyr::from_multiple_with_options(text, parser_options())
            .map_err(|error| Box::new(to_problem(&error)))
    })?;
    check_keys(&roots)?;
    Ok(roots)
}

/// Runs a parser. If an invisible character causes its error, reports that character instead.
fn parse_with<T>(
    text: &str,
    parser: impl Fn(&str) -> Result<T, Box<Problem>>,
) -> Result<T, Vec<Problem>> {
    check_copies(text).map_err(|problem| vec![*problem])?;

    parser(text).map_err(|error| {
        let cause = find_invisible_cause(text, &error, |corrected| {
            let parsed = check_copies(corrected).and_then(|()| parser(corrected));
            parsed.err().map(|error| *error)
        });
        match cause {
            Some(StrayCharacter {
                line,
                column,
                description,
            }) => {
                vec![Problem {
                    line,
                    column,
                    ..Problem::error("yaml", format!("this line has {description}"))
                }]
            }
            None => vec![add_advice(text, *error)],
        }
    })
}

/// Adds the correction to an error in a line with a Markdown fence or with tabs.
fn add_advice(text: &str, mut error: Problem) -> Problem {
    let line = (1..)
        .zip(text.lines())
        .find(|(number, _)| *number == error.line)
        .map_or("", |(_, line)| line);
    if line.trim_start().starts_with("```") {
        error
            .message
            .push_str("; remove the lines with ```, which are Markdown");
    } else if line.trim_start_matches(' ').starts_with('\t') {
        error.message.push_str("; indent with spaces");
    }
    error
}

fn check_size(text: &str, max_bytes: usize) -> Result<(), Vec<Problem>> {
    if text.len() > max_bytes {
        return Err(vec![Problem::error(
            "too_large",
            format!("expected at most {max_bytes} bytes"),
        )]);
    }
    Ok(())
}

fn parser_options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        // Without this, `n` and `no` would be booleans, as in YAML 1.1.
        strict_booleans: true,
        // The parser would stop at the first duplicate key. `check_keys` reports every duplicate, and where the key
        // occurs first.
        duplicate_keys: DuplicateKeyPolicy::PassThrough,
    }
}

fn to_problem(error: &serde_saphyr::Error) -> Problem {
    let (line, column) = error
        .location()
        .map_or((0, 0), |l| (narrow(l.line()), narrow(l.column())));
    let message = match error.without_snippet() {
        serde_saphyr::Error::MultipleDocuments { .. } => {
            "expected one YAML document; put each into a file of its own".to_owned()
        }
        other => {
            let text = other.render_with_formatter(&UserMessageFormatter);
            let first_line = text.lines().next().unwrap_or_default();
            // The problem has fields for its place, so the message does not repeat it.
            first_line
                .trim_end_matches(&format!(" at line {line}, column {column}"))
                .to_owned()
        }
    };

    Problem {
        line,
        column,
        ..Problem::error("yaml", message)
    }
}

/// Refuses keys that occur twice in a map.
fn check_keys(roots: &[Root]) -> Result<(), Vec<Problem>> {
    let mut problems = Vec::new();
    roots
        .iter()
        .for_each(|root| find_duplicate_keys(root, &mut problems));
    problems.sort_by_key(|problem| (problem.line, problem.column));
    // Each alias repeats the map that it refers to, and therefore also the problems in this map.
    problems.dedup();
    if problems.is_empty() {
        Ok(())
    } else {
        Err(problems)
    }
}

fn find_duplicate_keys(value: &Root, problems: &mut Vec<Problem>) {
    match &value.value {
        Node::List(items) => items
            .iter()
            .for_each(|item| find_duplicate_keys(item, problems)),
        Node::Map(entries) => {
            let mut first_places = HashMap::new();
            for (key, value) in entries {
                match first_places.entry(key.value.as_str()) {
                    Entry::Vacant(place) => {
                        place.insert(key.defined);
                    }
                    Entry::Occupied(first) => problems.push(duplicate_key(key, *first.get())),
                }
                find_duplicate_keys(value, problems);
            }
        }
        Node::Null | Node::Bool(_) | Node::Integer(_) | Node::Number(_) | Node::Text(_) => {}
    }
}

fn duplicate_key(key: &Spanned<String>, first: Location) -> Problem {
    let message = format!(
        "duplicate key `{}`, first at {}:{}; keep one",
        key.value,
        first.line(),
        first.column()
    );
    let line = narrow(key.defined.line());
    let column = narrow(key.defined.column());
    Problem {
        line,
        column,
        ..Problem::error("yaml", message)
    }
}

/// Converts a line or column, which the size limit keeps small.
pub(crate) fn narrow(position: impl TryInto<u32>) -> u32 {
    position.try_into().unwrap_or_default()
}

struct NodeVisitor;

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "no setting accepts numbers that large; the limits of each setting are checked later"
)]
impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_none<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Node, E> {
        Ok(Node::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Node, E> {
        Ok(Node::Integer(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Node, E> {
        Ok(i64::try_from(value).map_or(Node::Number(value as f64), Node::Integer))
    }

    fn visit_i128<E>(self, value: i128) -> Result<Node, E> {
        Ok(Node::Number(value as f64))
    }

    fn visit_u128<E>(self, value: u128) -> Result<Node, E> {
        Ok(Node::Number(value as f64))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Node, E> {
        Ok(Node::Number(value))
    }

    fn visit_str<E>(self, text: &str) -> Result<Node, E> {
        Ok(Node::Text(text.to_owned()))
    }

    fn visit_string<E>(self, text: String) -> Result<Node, E> {
        Ok(Node::Text(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Node, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = seq.next_element()? {
            items.push(item);
        }
        Ok(Node::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Node, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = map.next_entry()? {
            items.push(item);
        }
        Ok(Node::Map(items))
    }
}
