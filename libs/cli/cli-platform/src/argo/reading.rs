//! The rules for reading Applications, their sources and their generators, and the reasons to skip one. Pure.

use serde_json::Value;

/// Reason why an application is not followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Skip {
    /// Argo CD would not deploy anything for it by itself.
    Idle(String),
    /// It should run, but Marea cannot give its objects.
    Unsupported(String),
}

/// What the command and its tenant allow.
#[derive(Debug, Default)]
pub struct ReadingRules<'a> {
    /// Identities of the followed repository.
    pub own_addresses: &'a [String],
    /// Patterns of `--allow-repo`.
    pub allowed: &'a [String],
    /// Values of `--destination`.
    pub destinations: &'a [(String, String)],
    pub is_cluster_wide: bool,
}

/// Returns a text unless it is missing or empty. A tag such as `1.10` without quotes would be another number.
pub(super) fn read_text(parent: &Value, pointer: &str) -> Result<Option<String>, Skip> {
    match parent.pointer(pointer) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => Ok((!text.is_empty()).then(|| text.clone())),
        Some(_) => {
            let key = pointer.rsplit('/').next().unwrap_or_default();
            Err(Skip::Unsupported(format!(
                "`{key}` is not text; put it in quotes"
            )))
        }
    }
}
