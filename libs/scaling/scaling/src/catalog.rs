//! Strategies and source types that rule files may use, with their keys.
//!
//! A source type declares its keys next to the code that queries the source, and the service passes all types to
//! [`Catalog::new`]. `marea scaling check` can therefore check rules without a connection to any source.

use std::time::Duration;

use task_model::Problem;
use url::Url;

use crate::{
    Query, SourceDefinition,
    strategy::{self, StrategyType},
};

/// Code of the errors that the check of a [`ValueType::CheckedText`] returns, and of every [`InvalidSetting`]. A rule
/// whose query has such an error can still be applied, because the server may accept the query.
pub const INVALID_SETTING: &str = "invalid_setting";

/// Everything that a rule file may refer to.
#[derive(Debug, Clone)]
pub struct Catalog {
    /// Strategies by name.
    pub strategies: Vec<StrategyType>,
    /// Types of sources by name.
    pub sources: Vec<SourceType>,
    /// Checks what the types of the settings cannot express.
    pub check_source: SourceCheck,
    /// Checks that a quantity fits the values of a query.
    pub check_quantity: QuantityCheck,
}

/// Returns the problem, without a location, of a quantity with a suffix, such as `512Mi`. The first argument is the
/// name of the source type.
pub type QuantityCheck = fn(&str, &Query, &str) -> Option<Problem>;

/// Checks the settings of a source without connecting to it. The second argument is the namespace of the tenant who
/// defines the source; `None` for an administrator.
pub type SourceCheck = fn(&SourceDefinition, Option<&str>) -> Result<(), InvalidSetting>;

/// Setting that a source cannot use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidSetting {
    /// Key in the rule file.
    pub key: String,
    /// Reason.
    pub reason: String,
}

impl Catalog {
    /// Creates a catalog of all built-in strategies and the given source types.
    pub fn new(sources: impl IntoIterator<Item = SourceType>) -> Self {
        let check_source: SourceCheck = |_, _| Ok(());
        let check_quantity: QuantityCheck = |_, _, _| None;
        let strategies = strategy::BUILT_IN.to_vec();
        let sources = sources.into_iter().collect();
        Self {
            strategies,
            sources,
            check_source,
            check_quantity,
        }
    }

    /// Adds a strategy.
    #[must_use]
    pub fn with_strategy(mut self, strategy: StrategyType) -> Self {
        self.strategies.push(strategy);
        self
    }
}

/// Type of a data source with the keys of its settings and queries.
#[derive(Debug, Clone, Copy)]
pub struct SourceType {
    /// Name for `type:` in a rule file.
    pub name: &'static str,
    /// Keys below `sources:`, besides `type`.
    pub setting_keys: &'static [Key],
    /// Keys of a query. They share a map with the strategy's keys and must differ from them.
    pub query_keys: &'static [Key],
    /// True if the answer depends on the workload of the rule; [`Query::workload`](crate::Query) is then set.
    pub per_workload: bool,
    /// True if the metric also exists while the workload has no pods, so that it can start the workload.
    pub exists_without_pods: bool,
    /// True if a query can return one value per pod, which `busy` needs.
    pub has_pod_values: bool,
}

impl SourceType {
    /// Returns the schemes that the setting `url` may have; none if the type has no such setting.
    pub fn url_schemes(&self) -> &'static [&'static str] {
        let schemes = self.setting_keys.iter().find_map(|key| match key.value {
            ValueType::Url(schemes) if key.name == "url" => Some(schemes),
            _ => None,
        });
        schemes.unwrap_or_default()
    }
}

/// Checks that a text is a URL with one of these schemes and without a password.
///
/// # Errors
/// A problem without a location. Its message does not repeat the text, which may contain a password.
pub fn check_url(text: &str, schemes: &[&str]) -> Result<(), Box<Problem>> {
    let url = Url::parse(text)
        .ok()
        .filter(|url| schemes.contains(&url.scheme()) && url.has_host());
    let Some(url) = url else {
        let example = schemes.first().map_or("http", |scheme| scheme);
        return Err(Box::new(Problem::error(
            "not_a_url",
            format!("expected a URL such as {example}://host:1234"),
        )));
    };
    if url.password().is_some() {
        let message = "expected a URL without a password; refer to the password in its own setting";
        return Err(Box::new(Problem::error("password_in_url", message)));
    }
    Ok(())
}

/// Key of a source's settings or of its queries.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    /// Name in the file.
    pub name: &'static str,
    /// Type and allowed values.
    pub value: ValueType,
    /// True if the key must be present.
    pub required: bool,
    /// Other key, with the values that make this one required.
    pub required_for: Option<(&'static str, &'static [&'static str])>,
    /// Values of this key for which a query has no value per pod, although other queries to the source have one.
    pub without_pod_values: &'static [&'static str],
}

impl Key {
    /// Creates a key that must be present.
    pub const fn required(name: &'static str, value: ValueType) -> Self {
        Self {
            name,
            value,
            required: true,
            required_for: None,
            without_pod_values: &[],
        }
    }

    /// Creates a key that must be present if the key `other` has one of these values.
    pub const fn required_for(
        name: &'static str,
        value: ValueType,
        other: &'static str,
        values: &'static [&'static str],
    ) -> Self {
        Self {
            required_for: Some((other, values)),
            ..Self::optional(name, value)
        }
    }

    /// Creates a key that may be absent.
    pub const fn optional(name: &'static str, value: ValueType) -> Self {
        Self {
            required: false,
            ..Self::required(name, value)
        }
    }

    /// Declares the values with which a query has no value per pod.
    #[must_use]
    pub const fn without_pod_values(self, values: &'static [&'static str]) -> Self {
        Self {
            without_pod_values: values,
            ..self
        }
    }
}

/// Type of a [`Key`]'s value.
#[derive(Debug, Clone, Copy)]
pub enum ValueType {
    /// Text that is not empty.
    Text,
    /// Text that a function checks. The function returns a problem without a location: an error with the code
    /// [`INVALID_SETTING`], or a warning, which does not prevent the use of the text.
    CheckedText(fn(&str) -> Result<(), Box<Problem>>),
    /// URL with one of these schemes, without a password; or a reference to it, as for a credential.
    Url(&'static [&'static str]),
    /// Whole number within limits.
    Integer {
        /// Smallest value.
        min: i64,
        /// Greatest value.
        max: i64,
    },
    /// Any finite number, or a quantity such as `250m`.
    Number,
    /// `true` or `false`.
    Bool,
    /// Duration such as `30s`, kept in this form.
    Duration,
    /// Duration up to this maximum. A longer one gets a warning and counts as the maximum.
    DurationUpTo(Duration),
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// Any YAML value, kept as JSON.
    Json,
    /// Map with any values, kept as JSON.
    Map,
    /// Map of HTTP headers without credentials, kept as JSON.
    Headers,
    /// Reference to a credential; only in the settings of a source.
    Credential,
}
