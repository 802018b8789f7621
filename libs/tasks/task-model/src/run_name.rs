//! Names of runs, which may have more characters than the names of tasks.

use std::{borrow::Cow, fmt, str::FromStr};

use uuid::Uuid;

use crate::TaskName;

/// Maximum length, as for a task.
const MAX_BYTES: usize = 52;
/// Digits that distinguish the tasks of `my_run` and `my.run`.
const HASH_DIGITS: usize = 6;

/// Name of a run: a letter, and then letters, digits, `-`, `_` and `.`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunName(String);

impl RunName {
    /// Returns the name as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the name of the run's task. Kubernetes does not allow `my_run`, so its task is like `my-run-1a2b3c`.
    pub fn to_task_name(&self) -> TaskName {
        self.0.parse().unwrap_or_else(|_| {
            let hash = Uuid::new_v5(&Uuid::NAMESPACE_OID, self.0.as_bytes())
                .simple()
                .to_string();
            let beginning = &self.0[..self.0.len().min(MAX_BYTES - HASH_DIGITS - 1)];
            TaskName::from_text(&format!("{beginning}-{}", &hash[..HASH_DIGITS]))
                .expect("it begins with a letter")
        })
    }

    /// Returns the name of the task if the text is the name of a run. Any other text stays.
    pub fn translate(text: &str) -> Cow<'_, str> {
        text.parse::<Self>()
            .map_or(text.into(), |name| name.to_task_name().to_string().into())
    }
}

impl FromStr for RunName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_valid = text.len() <= MAX_BYTES
            && text.starts_with(|c: char| c.is_ascii_alphabetic())
            && text.ends_with(|c: char| c.is_ascii_alphanumeric())
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        is_valid.then(|| Self(text.to_owned())).ok_or_else(|| {
            format!(
                "expected a name of at most {MAX_BYTES} letters, digits, `-`, `_` and `.`, which begins with a letter \
                 and ends with a letter or digit"
            )
        })
    }
}

impl fmt::Display for RunName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::RunName;

    #[test]
    fn similar_names_get_different_tasks_and_names_of_tasks_stay() {
        let mut tasks = ["my-run", "my_run", "my.run", "My-run"]
            .map(|name| RunName::translate(name).into_owned())
            .to_vec();
        assert_eq!(tasks[0], "my-run");
        assert!(
            tasks.iter().all(|task| task.starts_with("my-run")),
            "{tasks:?}"
        );
        tasks.sort();
        tasks.dedup();
        assert_eq!(tasks.len(), 4);
        assert_eq!(
            RunName::translate(&format!("a_{}", "b".repeat(50))).len(),
            52
        );
        assert_eq!(RunName::translate("12ab34cd"), "12ab34cd");
    }
}
