//! Finds the selectors of a query, such as `jobs{app="shop"}`. It does not parse the query, because the parser knows
//! only a part of what servers accept.

/// Maximum number of selectors that are returned. The server reads a long range of each.
const MAX_SELECTORS: usize = 8;
/// Keywords that may be followed by a list of labels.
const LABEL_KEYWORDS: [&str; 6] = [
    "by",
    "without",
    "on",
    "ignoring",
    "group_left",
    "group_right",
];
/// Other words that are no names of metrics, including those of VictoriaMetrics.
const KEYWORDS: [&str; 16] = [
    "and",
    "or",
    "unless",
    "atan2",
    "bool",
    "offset",
    "inf",
    "nan",
    "default",
    "if",
    "ifnot",
    "limit",
    "prefix",
    "keep_metric_names",
    "anchored",
    "smoothed",
];

/// Returns the first selectors, each once and without range or offset. A query with templates (`WITH`) has none,
/// because its selectors are not valid by themselves.
pub(super) fn find_selectors(query: &str) -> Vec<String> {
    let tokens = split_tokens(query);
    let mut tokens = tokens.iter().copied().peekable();
    let mut selectors = Vec::new();
    while selectors.len() < MAX_SELECTORS
        && let Some(token) = tokens.next()
    {
        let next = tokens.peek().copied().unwrap_or_default();
        let is_call = next == "(" || is_one_of(next, &["by", "without"]);

        let mut selector = String::new();
        if next == "(" && is_one_of(token, &["with"]) {
            return vec![];
        } else if next == "(" && is_one_of(token, &LABEL_KEYWORDS) {
            read_through(&mut tokens, ")");
        } else if token == "[" {
            read_through(&mut tokens, "]");
        } else if token == "{" {
            selector = format!("{{{}", read_through(&mut tokens, "}"));
        } else if is_metric_name(token) && !is_call {
            let labels = if next == "{" {
                read_through(&mut tokens, "}")
            } else {
                String::new()
            };
            selector = format!("{token}{labels}");
        }

        if !selector.is_empty() && !selectors.contains(&selector) {
            selectors.push(selector);
        }
    }

    selectors
}

fn is_one_of(token: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(token))
}

fn is_metric_name(token: &str) -> bool {
    token.starts_with(|first: char| first.is_alphabetic() || "_:\\".contains(first))
        && !is_one_of(token, &KEYWORDS)
        && !is_one_of(token, &LABEL_KEYWORDS)
}

/// Takes the tokens up to and including `last`, and returns their text.
fn read_through<'q>(tokens: &mut impl Iterator<Item = &'q str>, last: &str) -> String {
    let mut text = String::new();
    for token in tokens {
        // VictoriaMetrics allows `or` between labels.
        if token.eq_ignore_ascii_case("or") {
            text.push_str(" or ");
        } else {
            text.push_str(token);
        }
        if token == last {
            break;
        }
    }
    text
}

/// Splits a query into words, quoted texts and single signs, without spaces and comments.
fn split_tokens(query: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = query.trim_start();
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '#' => rest.find(['\n', '\r']).unwrap_or(rest.len()),
            // Backquotes allow no escapes.
            '`' => rest[1..].find('`').map_or(rest.len(), |end| end + 2),
            '"' | '\'' => {
                find_unescaped(&rest[1..], |next| next == first).map_or(rest.len(), |end| end + 2)
            }
            _ => {
                let end = find_unescaped(rest, |next| {
                    !next.is_alphanumeric() && !"_:.".contains(next)
                });
                end.unwrap_or(rest.len()).max(first.len_utf8())
            }
        };

        let (token, later) = rest.split_at(length);
        if first != '#' {
            tokens.push(token);
        }
        rest = later.trim_start();
    }

    tokens
}

/// Returns the position of the first matching character that no backslash escapes.
fn find_unescaped(text: &str, matches: impl Fn(char) -> bool) -> Option<usize> {
    let mut characters = text.char_indices();
    while let Some((position, character)) = characters.next() {
        if character == '\\' {
            characters.next();
        } else if matches(character) {
            return Some(position);
        }
    }
    None
}
