//! Finds values of a computation with its own programs that probably do something else than their author expects.

use task_model::Problem;

use crate::{Computation, split_arguments};

/// Variables that the servers for tasks provide.
pub const SERVER_VARIABLES: [&str; 27] = [
    "AMQP_URL",
    "AWS_ACCESS_KEY_ID",
    "AWS_DEFAULT_REGION",
    "AWS_ENDPOINT_URL",
    "AWS_REGION",
    "AWS_SECRET_ACCESS_KEY",
    "RABBITMQ_HOST",
    "RABBITMQ_MANAGEMENT_URL",
    "RABBITMQ_PASSWORD",
    "RABBITMQ_PORT",
    "RABBITMQ_TLS_CA",
    "RABBITMQ_TLS_CERT",
    "RABBITMQ_TLS_KEY",
    "RABBITMQ_USERNAME",
    "RABBITMQ_VHOST",
    "REDIS_PASSWORD",
    "REDIS_PREFIX",
    "REDIS_TLS_CA",
    "REDIS_TLS_CERT",
    "REDIS_TLS_KEY",
    "REDIS_URL",
    "REDIS_USERNAME",
    "STORAGE_BUCKET",
    "STORAGE_PREFIX",
    "STORAGE_FROM",
    "STORAGE_UPLOADS",
    "STORAGE_URL",
];

/// Returns a warning for each setting that replaces a variable of the task's servers.
pub fn find_setting_warnings(computation: &Computation) -> Vec<Problem> {
    // S3 libraries read further variables, such as AWS_SESSION_TOKEN, together with the task's key.
    let replaced = computation
        .set
        .keys()
        .filter(|name| SERVER_VARIABLES.contains(&name.as_str()) || name.starts_with("AWS_"));
    replaced
        .map(|name| warn_about_replaced_variable(name))
        .collect()
}

fn warn_about_replaced_variable(name: &str) -> Problem {
    let message = format!(
        "this replaces the variable by which the programs reach the task's own server; choose another name, such \
         as MY_{name}, and remember that everybody who may read the task sees its value"
    );
    Problem::warning("variable", message).at(format!("set.{name}"))
}

/// Returns warnings about shell syntax in the arguments of a part, which no shell reads.
pub fn find_argument_warnings(text: &str) -> Vec<String> {
    let words = split_arguments(text).unwrap_or_default();
    let is_json = text.trim_start().starts_with('[');
    let mut warnings = vec![];

    if !is_json && let Some(operator) = find_unquoted_operator(text) {
        warnings.push(format!(
            "no shell runs, so `{operator}` is passed to the program as text; to use a shell, write sh -c '...'"
        ));
    }

    let has_shell = words
        .windows(2)
        .any(|pair| pair[0].ends_with("sh") && pair[1].starts_with('-') && pair[1].ends_with('c'));
    if !has_shell && let Some(name) = words.iter().find_map(|word| find_variable(word)) {
        warnings.push(format!(
            "no shell runs, so ${name} stays as it is; for its value, write $({name})"
        ));
    }

    let lost_backslash = text.as_bytes().windows(2).find(|pair| {
        let is_kept = words
            .iter()
            .any(|word| word.as_bytes().windows(2).any(|kept| kept == *pair));
        pair[0] == b'\\' && (pair[1].is_ascii_alphanumeric() || pair[1] == b'.') && !is_kept
    });
    if !is_json && let Some(pair) = lost_backslash {
        warnings.push(format!(
            "the backslash of `{}` is removed, as in a shell; put that argument in quotes",
            String::from_utf8_lossy(pair)
        ));
    }

    warnings
}

fn find_unquoted_operator(text: &str) -> Option<&str> {
    let mut quote = None;
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match (quote, character) {
            (None | Some('"'), '\\') => drop(characters.next()),
            (None, '\'' | '"') => quote = Some(character),
            (None, '&' | '|' | ';' | '<' | '>') => {
                return text[at..].split(|c| !"&|;<>".contains(c)).next();
            }
            _ if quote == Some(character) => quote = None,
            _ => {}
        }
    }
    None
}

/// Returns the name in the first `$NAME` or `${NAME}`.
fn find_variable(word: &str) -> Option<&str> {
    word.split('$').skip(1).find_map(|rest| {
        let name = rest
            .trim_start_matches('{')
            .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            .next()?;
        name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            .then_some(name)
    })
}
