//! Routes: where the records of a topic go, and what the topic adds to them.

use contests::definition::{COMMON_FIELDS, find_label, is_contest_name};

#[cfg(test)]
mod tests;

/// Longest name that Kafka allows for a topic.
const MAX_TOPIC_LENGTH: usize = 249;

/// A topic with its contest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicRoute {
    /// Name of the topic.
    pub topic: String,
    /// Name of the contest.
    pub contest: String,
    /// Fields that every ballot of this topic has, with their values.
    pub fixed_fields: Vec<(String, String)>,
    /// Keys of records that are left out.
    pub ignored_keys: Vec<String>,
}

impl TopicRoute {
    /// Parses `CONTEST?FIELD=VALUE&FIELD=VALUE`. The fields are escaped as in a URL.
    ///
    /// # Errors
    /// If a name is invalid, or a field has no value or two.
    pub fn parse(topic: &str, target: &str, ignored_keys: &[String]) -> Result<Self, String> {
        let (topic, target) = (topic.trim(), target.trim());
        let has_allowed_characters = topic
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        if !(1..=MAX_TOPIC_LENGTH).contains(&topic.len()) || !has_allowed_characters {
            return Err(format!(
                "`{topic}` is not a topic; expected letters, digits, `.`, `_` and `-`"
            ));
        }

        let (contest, query) = target.split_once('?').unwrap_or((target, ""));
        if !is_contest_name(contest) {
            return Err(format!(
                "`{contest}` is not the name of a contest; expected {topic}=CONTEST?FIELD=VALUE"
            ));
        }

        let mut fixed_fields: Vec<(String, String)> = vec![];
        for (field, value) in form_urlencoded::parse(query.as_bytes()).into_owned() {
            if field.is_empty() || value.is_empty() {
                return Err(format!(
                    "a fixed field of `{topic}` lacks its name or value; expected FIELD=VALUE"
                ));
            }
            if COMMON_FIELDS
                .iter()
                .any(|common| is_same_key(common, &field))
            {
                return Err(format!(
                    "`{field}` cannot be fixed, because it must differ between ballots"
                ));
            }
            if fixed_fields
                .iter()
                .any(|(earlier, _)| is_same_key(earlier, &field))
            {
                return Err(format!("`{topic}` fixes `{field}` twice"));
            }
            fixed_fields.push((field, value));
        }

        let ignored_keys = ignored_keys.to_vec();
        Ok(Self {
            topic: topic.to_owned(),
            contest: contest.to_owned(),
            fixed_fields,
            ignored_keys,
        })
    }

    /// Returns true if the topic decides the value of this field.
    pub fn is_fixed(&self, key: &str) -> bool {
        self.fixed_fields
            .iter()
            .any(|(field, _)| is_same_key(field, key))
    }

    /// Returns true if a record's value for this key is not cast.
    pub fn drops_key(&self, key: &str) -> bool {
        self.is_fixed(key)
            || self
                .ignored_keys
                .iter()
                .any(|ignored| is_same_key(ignored, key))
    }
}

/// Returns true if `ingest` would read `key` as a field of this name, as it does `First name` for `first_name`.
pub(crate) fn is_same_key(name: &str, key: &str) -> bool {
    // Every key of every record comes here, and most differ in their first letter.
    if let (Some(one), Some(other)) = (name.bytes().next(), key.bytes().next())
        && one.is_ascii_alphabetic()
        && other.is_ascii_alphabetic()
        && !one.eq_ignore_ascii_case(&other)
    {
        return false;
    }
    // Other spellings have the same letters and digits, unless one has accents.
    if name.is_ascii() && key.is_ascii() && !list_letters(name).eq(list_letters(key)) {
        return false;
    }
    find_label(std::iter::once((name, None)), key).is_some()
}

fn list_letters(text: &str) -> impl Iterator<Item = u8> {
    text.bytes()
        .filter(u8::is_ascii_alphanumeric)
        .map(|byte| byte.to_ascii_lowercase())
}
