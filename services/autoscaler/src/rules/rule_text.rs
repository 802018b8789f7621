//! One text with rules, and its last valid content.

use std::{borrow::Cow, collections::BTreeMap};

use scaling::{Catalog, RuleFile, SourceDefinition, TenantScope};
use task_model::Problem;

#[cfg(test)]
mod tests;

/// Problems of a file that are logged. The HTTP interface returns all of them.
const MAX_LOGGED_PROBLEMS: usize = 10;

/// Content of a text, and the scope under which it was parsed.
#[derive(PartialEq)]
struct SeenContent {
    /// The bytes, or the reason why they could not be read.
    bytes: Result<Vec<u8>, Problem>,
    scope: Option<TenantScope>,
}

/// Text with rules: the administrator's file, or an entry of a ConfigMap.
pub(super) struct RuleText {
    /// Name in problems.
    pub name: String,
    /// Last content that was read, valid or not.
    seen: Option<SeenContent>,
    /// Last valid text. At first, the one that an earlier leader stored.
    valid: Option<String>,
    /// Rules in force.
    rules: Option<RuleFile>,
    /// Problems of the current content.
    pub problems: Vec<Problem>,
}

impl RuleText {
    /// Creates a text that was not read yet. `stored` has the valid texts of an earlier leader.
    pub fn new(name: String, stored: &BTreeMap<String, String>) -> Self {
        let valid = stored.get(&name).cloned();
        Self {
            name,
            seen: None,
            valid,
            rules: None,
            problems: vec![],
        }
    }

    /// Creates a text from valid rules that are not in force.
    pub fn of_rules(rules: RuleFile) -> Self {
        Self {
            rules: Some(rules),
            ..Self::new(String::new(), &BTreeMap::new())
        }
    }

    /// Parses the content unless it is the same as before. Returns true if it has changed.
    pub fn update(
        &mut self,
        bytes: Result<Vec<u8>, Problem>,
        scope: Option<&TenantScope>,
        catalog: &Catalog,
    ) -> bool {
        let content = SeenContent {
            bytes,
            scope: scope.cloned(),
        };
        if self.seen.as_ref() == Some(&content) {
            return false;
        }

        let text = match &content.bytes {
            Ok(bytes) => document::decode(bytes).map(Cow::into_owned),
            Err(problem) => Err(problem.clone()),
        };
        self.seen = Some(content);

        let parsed = match &text {
            Ok(text) => RuleFile::parse_in_scope(text, catalog, scope),
            Err(problem) => Err(vec![problem.clone()]),
        };
        match parsed {
            Ok(file) => self.apply(text.ok(), file),
            Err(problems) => {
                let found = self.keep_sound_rules(text.as_deref().ok(), catalog, scope);
                self.report(found.unwrap_or(problems));
            }
        }

        true
    }

    /// Parses the last content again if the scope has changed. If none was read yet, parses the text that an earlier
    /// leader stored. Returns true if it has parsed anything.
    pub fn update_scope(&mut self, scope: &TenantScope, catalog: &Catalog) -> bool {
        let bytes = match &self.seen {
            Some(seen) if seen.scope.as_ref() == Some(scope) => return false,
            Some(seen) => seen.bytes.clone(),
            None => Ok(self.valid.clone().unwrap_or_default().into_bytes()),
        };
        self.update(bytes, Some(scope), catalog)
    }

    fn apply(&mut self, text: Option<String>, file: RuleFile) {
        self.problems = self.name_problems(file.warnings.clone());
        for problem in self.problems.iter().take(MAX_LOGGED_PROBLEMS) {
            tracing::warn!(%problem, "the scaling rules are in force, but have a problem");
        }
        (self.valid, self.rules) = (text, Some(file));
    }

    /// Keeps the rules of the last valid text. They are parsed again: the scope may have become narrower, and after a
    /// restart only the text is known. If no text was valid yet, the sound rules of the current one apply. Returns all
    /// problems of the current text if it was parsed again.
    fn keep_sound_rules(
        &mut self,
        current: Option<&str>,
        catalog: &Catalog,
        scope: Option<&TenantScope>,
    ) -> Option<Vec<Problem>> {
        let text = self.valid.as_deref().or(current)?;
        let is_current = current == Some(text);
        let parsed = RuleFile::parse_sound_parts(text, catalog, scope);
        let problems = parsed
            .as_ref()
            .map_or_else(Vec::clone, |file| file.warnings.clone());
        self.rules = parsed.ok();
        is_current.then_some(problems)
    }

    fn report(&mut self, problems: Vec<Problem>) {
        self.problems = self.name_problems(problems);
        let in_force = self.rules.as_ref().map_or(0, |file| file.rules.len());
        for problem in self.problems.iter().take(MAX_LOGGED_PROBLEMS) {
            tracing::warn!(%problem, in_force, "the scaling rules have a problem; only valid ones are in force");
        }
    }

    /// Adds the name of this text to problems.
    fn name_problems(&self, problems: Vec<Problem>) -> Vec<Problem> {
        problems
            .into_iter()
            .map(|problem| Problem {
                file: self.name.clone(),
                ..problem
            })
            .collect()
    }

    /// Returns the rules in force.
    pub fn rules(&self) -> Option<&RuleFile> {
        self.rules.as_ref()
    }

    /// Returns the sources in force.
    pub fn sources(&self) -> &[SourceDefinition] {
        self.rules().map_or(&[], |file| &file.sources)
    }

    /// Returns the last valid text.
    pub fn valid_text(&self) -> Option<&str> {
        self.valid.as_deref()
    }
}
