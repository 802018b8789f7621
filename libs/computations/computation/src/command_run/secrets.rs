//! The values of `--secret`. They travel next to a computation, never in it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use document::amounts::format_bytes;
use serde::{Deserialize, Serialize};
use task_model::Problem;

use super::CommandRun;
use crate::check::find_variable_problem;

/// Beginning of the variables through which the runner gets the values, apart from its own credentials.
pub const SECRET_PREFIX: &str = "MAREA_SECRET_";
/// Variable with the operator's index of Python packages, which may contain a login.
pub const INDEX_VARIABLE: &str = "MAREA_PYTHON_INDEX";
/// Maximum number of secrets.
const MAX_SECRETS: usize = 64;
/// Maximum length of a name, so that it stays a key of a Kubernetes Secret.
const MAX_NAME_BYTES: usize = 200;
/// Maximum size of all values together.
const MAX_VALUE_BYTES: usize = 64 << 10;

/// Values by name.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretValues(pub BTreeMap<String, String>);

impl fmt::Debug for SecretValues {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

impl SecretValues {
    /// Checks the values against a computation. The problem quotes none of them.
    pub fn find_problem(&self, run: &CommandRun) -> Option<Problem> {
        let message = if !self.0.keys().eq(BTreeSet::from_iter(&run.options.secret)) {
            "expected a value in the part `secrets` for each of these names, and no other"
                .to_owned()
        } else if self.0.values().map(String::len).sum::<usize>() > MAX_VALUE_BYTES {
            format!(
                "the values have more than {} in total",
                format_bytes(MAX_VALUE_BYTES)
            )
        } else {
            format!(
                "{} contains a zero byte",
                self.0.iter().find(|(_, value)| value.contains('\0'))?.0
            )
        };
        Some(Problem::error("variable", message).at("secret"))
    }
}

/// Returns true if the name of a variable suggests a key or a password.
pub fn looks_secret(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let words: Vec<&str> = name.split('_').collect();
    match words[..] {
        [.., "FILE" | "PATH" | "DIR"] => false,
        [.., "TOKEN"] | [.., "ACCESS", "KEY", "ID"] => true,
        [.., "KEY"] => !words
            .iter()
            .any(|word| ["SORT", "GROUP", "JOIN", "PRIMARY", "PUBLIC", "CACHE"].contains(word)),
        _ => words.iter().any(|word| {
            ["SECRET", "PASSWORD", "PASSWD", "APIKEY", "CREDENTIALS"]
                .iter()
                .any(|end| word.ends_with(end))
        }),
    }
}

impl CommandRun {
    pub(super) fn find_secret_problems(&self) -> Vec<Problem> {
        let too_many = (self.options.secret.len() > MAX_SECRETS)
            .then(|| format!("expected at most {MAX_SECRETS} secrets"));
        let messages = self
            .options
            .secret
            .iter()
            .filter_map(|name| self.check_secret_name(name))
            .chain(too_many);
        messages
            .map(|message| Problem::error("variable", message).at("secret"))
            .collect()
    }

    fn check_secret_name(&self, name: &str) -> Option<String> {
        match find_variable_problem(name, "") {
            // The text may be a value by mistake.
            Some(_) => Some("expected only the name of a variable, such as API_KEY".to_owned()),
            None if name.len() > MAX_NAME_BYTES => Some(format!(
                "expected names of at most {MAX_NAME_BYTES} letters"
            )),
            None => self
                .options
                .set
                .iter()
                .any(|(set, _)| set == name)
                .then(|| format!("{name} is also in `set`")),
        }
    }
}
