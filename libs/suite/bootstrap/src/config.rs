//! Merges settings from defaults, a YAML file, `MAREA_*` variables and flags. Unknown keys are errors.

use std::{collections::BTreeMap, fmt::Write, path::Path};

use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

use crate::{MissingSettings, Platform};

#[cfg(test)]
mod tests;

/// Settings with defaults and help texts, declared by [`crate::settings!`].
pub trait Settings: Default + Serialize + DeserializeOwned {
    /// Name and help text of each setting, in order.
    const HELP: &'static [(&'static str, &'static str)];

    /// Adds the settings without which the service cannot start, except for those that its context needs.
    fn find_missing(&self, _shared: &Platform, _missing: &mut MissingSettings) {}
}

/// Declares settings. The doc comment of each field is also its help text. After the struct, `missing: FUNCTION` may name
/// a function for [`Settings::find_missing`].
///
/// ```
/// bootstrap::settings! {
///     /// Settings of the example.
///     pub struct Config {
///         /// Time between two sweeps, in seconds.
///         sweep_seconds: u64 = 3600,
///     }
/// }
/// assert_eq!(Config::default().sweep_seconds, 3600);
/// ```
#[macro_export]
macro_rules! settings {
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[doc = $doc:literal])+ $field:ident: $type:ty = $default:expr,)* } $(missing: $find:path)?) => {
        $(#[$meta])*
        #[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct $name { $($(#[doc = $doc])+ pub $field: $type,)* }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $default,)* }
            }
        }

        impl $crate::config::Settings for $name {
            const HELP: &'static [(&'static str, &'static str)] =
                &[$((stringify!($field), concat!($($doc),+))),*];

            $(fn find_missing(&self, shared: &$crate::Platform, missing: &mut $crate::MissingSettings) {
                $find(self, shared, missing);
            })?
        }
    };
}

/// Invalid configuration, which ends the program with exit code 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(pub String);

/// Variables beginning with `MAREA_` that are ignored, unless a service has a setting of that name: `SERVER`, `TOKEN`,
/// `FROM_TOKEN` and `DATA` of the command line, `PROGRAM` of the package for Python, `CACHE` of the tests, and
/// `CONFIG`, the path of the file.
const OTHER_VARIABLES: [&str; 7] = [
    "SERVER",
    "TOKEN",
    "FROM_TOKEN",
    "PROGRAM",
    "CACHE",
    "CONFIG",
    "DATA",
];
/// Marks a variable that a version without its setting ignores.
const OPTIONAL_PREFIX: &str = "OPTIONAL_";

/// Known settings, and the values from the layers: file, variables, flags. Later layers override earlier ones.
#[derive(Default)]
pub struct Layers {
    known: BTreeMap<&'static str, Value>,
    refused: BTreeMap<&'static str, &'static str>,
    values: Map<String, Value>,
}

impl Layers {
    /// Declares the settings of `T`, with their defaults.
    pub fn declare<T: Settings>(&mut self) {
        self.declare_some::<T>(|_| true);
    }

    /// Declares some settings of `T`. The others keep their defaults.
    pub fn declare_some<T: Settings>(&mut self, wanted: impl Fn(&str) -> bool) {
        let defaults = serde_json::to_value(T::default()).expect("settings have string keys only");
        for (key, _) in T::HELP.iter().filter(|(key, _)| wanted(key)) {
            self.known
                .insert(key, defaults.get(*key).cloned().unwrap_or_default());
        }
    }

    /// Declares settings of other services that are refused here, each with the reason.
    pub fn refuse_keys(&mut self, keys: &[(&'static str, &'static str)]) {
        self.refused.extend(keys.iter().copied());
    }

    /// Adds the values of a YAML file.
    pub fn add_file(&mut self, path: &Path) -> Result<(), ConfigError> {
        let file = path.display();
        let bytes =
            std::fs::read(path).map_err(|e| ConfigError(format!("cannot read {file}: {e}")))?;
        let text = document::decode(&bytes)
            .map_err(|e| ConfigError(format!("{file}:{}: {}", e.line, e.message)))?;
        document::check_copies(&text)
            .map_err(|e| ConfigError(format!("{file}:{}: {}", e.line, e.message)))?;
        let values: Option<Map<String, Value>> = serde_saphyr::from_str(&text)
            .map_err(|_| ConfigError(format!("{file}{}", describe_mistake(&text))))?;

        for (key, value) in values.unwrap_or_default() {
            let found = self.find_setting(&key, &format!("{file}: `{key}`"));
            // An invisible character makes a known key unknown, and a number or list a text.
            let expects_text = found
                .as_ref()
                .is_ok_and(|default| default.is_string() || default.is_null());
            let suspect = if found.is_err() {
                Some(key.as_str())
            } else {
                value.as_str()
            };
            if !expects_text
                && suspect.and_then(document::find_stray_character).is_some()
                && let Some(mistake) = describe_stray_character(&text)
            {
                return Err(ConfigError(format!("{file}{mistake}")));
            }

            found?;
            self.values.insert(key, value);
        }
        Ok(())
    }

    /// Adds the environment variables that begin with `MAREA_`, and before them those that begin with `OPTIONAL_MAREA_`.
    /// The latter may name unknown settings, because one manifest may serve several versions.
    pub fn add_variables(
        &mut self,
        variables: impl Iterator<Item = (String, String)>,
    ) -> Result<(), ConfigError> {
        let (optional, required): (Vec<_>, Vec<_>) =
            variables.partition(|(name, _)| name.starts_with(OPTIONAL_PREFIX));
        for (name, value) in optional.iter().chain(&required) {
            let Some(key) = name
                .trim_start_matches(OPTIONAL_PREFIX)
                .strip_prefix("MAREA_")
            else {
                continue;
            };

            let setting = key.to_ascii_lowercase();
            // For example, `console` has a setting `server`. All other services ignore `MAREA_SERVER`, because it is
            // for the command line.
            let other = OTHER_VARIABLES.contains(&key)
                || is_service_link(key)
                || name.starts_with(OPTIONAL_PREFIX);
            if other && !self.known.contains_key(setting.as_str()) {
                continue;
            }

            self.add_text(&setting, value, &format!("the variable {name}"))?;
        }
        Ok(())
    }

    /// Adds a value in text form, from a variable or a flag. The type of the default determines how it is parsed.
    pub fn add_text(&mut self, key: &str, text: &str, source: &str) -> Result<(), ConfigError> {
        let value = match self.find_setting(key, source)? {
            Value::Bool(_) => text
                .parse()
                .map(Value::Bool)
                .map_err(|_| wrong_type(source, "true or false"))?,
            Value::Number(_) => text
                .parse::<u64>()
                .map(Value::from)
                .map_err(|_| wrong_type(source, "a whole number"))?,
            Value::Array(_) => split_list(text).map(Value::from).collect(),
            Value::Object(_) => parse_pairs(text, source)?,
            Value::Null | Value::String(_) => Value::from(text),
        };
        self.values.insert(key.to_owned(), value);
        Ok(())
    }

    /// Returns the merged settings of one struct.
    pub fn read_settings<T: Settings>(&self) -> Result<T, ConfigError> {
        let selected = T::HELP
            .iter()
            .filter_map(|(key, _)| self.values.get_key_value(*key));
        let selected: Map<String, Value> = selected.map(|(k, v)| (k.clone(), v.clone())).collect();
        serde_path_to_error::deserialize(Value::Object(selected)).map_err(|e| {
            ConfigError(format!(
                "the setting `{}` is invalid: {}",
                e.path(),
                e.inner()
            ))
        })
    }

    fn find_setting(&self, key: &str, source: &str) -> Result<&Value, ConfigError> {
        if let Some(instead) = self.refused.get(key) {
            return Err(ConfigError(format!("{source} is not used here: {instead}")));
        }
        self.known.get(key).ok_or_else(|| {
            let mut message = format!("{source} is not a setting");
            if let Some(near) = self
                .known
                .keys()
                .find(|k| k.starts_with(key) || key.starts_with(*k))
            {
                let _ = write!(message, "; did you mean `{near}`?");
            }
            ConfigError(message + " (--help lists all)")
        })
    }
}

/// Returns the place and text of the first mistake in a file that is not a YAML map. The result never contains a value,
/// because that may be a password.
fn describe_mistake(text: &str) -> String {
    let problems = document::parse(text, text.len()).err().unwrap_or_default();
    match problems.first() {
        Some(problem) => format!(":{}:{}: {}", problem.line, problem.column, problem.message),
        None => describe_stray_character(text).unwrap_or_else(|| {
            ": expected a YAML map of settings, for example `log: info`".to_owned()
        }),
    }
}

/// Returns the place and name of an invisible character that is probably a mistake.
fn describe_stray_character(text: &str) -> Option<String> {
    let stray = document::find_stray_character(text)?;
    Some(format!(
        ":{}:{}: this line has {}",
        stray.line, stray.column, stray.description
    ))
}

/// Returns the selected settings as YAML, with secrets hidden.
pub fn render_yaml<T: Settings>(settings: &T, wanted: impl Fn(&str) -> bool) -> String {
    let all = serde_json::to_value(settings).expect("settings have string keys only");
    let selected = T::HELP
        .iter()
        .filter(|(key, _)| wanted(key))
        .map(|(key, _)| BTreeMap::from([(key, all.get(*key))]));
    selected
        .map(|one| serde_saphyr::to_string(&one).expect("settings are maps of scalars"))
        .collect()
}

/// Returns true for the variables `<SERVICE>_SERVICE_HOST`, `<SERVICE>_PORT_…` that Kubernetes sets in each pod.
fn is_service_link(key: &str) -> bool {
    ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT"]
        .iter()
        .any(|link| {
            let rest = key.split_once(link).map(|(_, rest)| rest);
            rest.is_some_and(|r| r.is_empty() || r.starts_with('_'))
        })
}

fn wrong_type(source: &str, what: &str) -> ConfigError {
    ConfigError(format!("{source}: expected {what}"))
}

fn split_list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
}

fn parse_pairs(text: &str, source: &str) -> Result<Value, ConfigError> {
    let pairs: Option<Map<_, _>> = split_list(text)
        .map(|part| {
            part.split_once('=')
                .map(|(k, v)| (k.to_owned(), Value::from(v)))
        })
        .collect();
    pairs
        .map(Value::Object)
        .ok_or_else(|| wrong_type(source, "key=value pairs, separated by commas"))
}
