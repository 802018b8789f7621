//! Reads and checks rule files.

use std::{collections::BTreeMap, mem};

use document::{Reader, Root, YamlMap, YamlValue, parse_documents};
use task_model::Problem;

use crate::{Catalog, Rule, SourceDefinition, catalog::SourceType};

mod busy;
mod conflicts;
mod limits;
mod metrics;
mod names;
mod rules;
mod settings;
mod sources;
#[cfg(test)]
mod tests;
mod windows;

/// Largest rule file, in bytes. A rule takes about 500 bytes.
pub const MAX_FILE_BYTES: usize = 2 * 1024 * 1024;

/// Sources and rules of a file, both checked.
#[derive(Debug, Clone, Default)]
pub struct RuleFile {
    /// Sources in the order of the file.
    pub sources: Vec<SourceDefinition>,
    /// Rules in the order of the file.
    pub rules: Vec<Rule>,
    /// Problems that do not prevent the use of the file.
    pub warnings: Vec<Problem>,
}

/// Limits for the rules of a tenant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TenantScope {
    /// The only namespace whose workloads and Secrets the rules may name. It is the default of both.
    pub namespace: String,
    /// Maximum number of replicas of a workload.
    pub max_replicas: u32,
    /// Sources that an administrator shares with the tenant: source type by name.
    pub shared_sources: BTreeMap<String, String>,
}

impl TenantScope {
    /// Returns the limits for the rules of a tenant. `sources` are the administrator's.
    pub fn new<'s>(
        namespace: &str,
        max_replicas: u32,
        sources: impl IntoIterator<Item = &'s SourceDefinition>,
    ) -> Self {
        let shared_sources = sources
            .into_iter()
            .filter(|source| source.shared_with.iter().any(|name| name == namespace))
            .map(|source| (source.name.clone(), source.source_type.to_owned()))
            .collect();
        Self {
            namespace: namespace.to_owned(),
            max_replicas,
            shared_sources,
        }
    }
}

impl RuleFile {
    /// Parses an administrator's rule file. It may consist of several YAML documents.
    ///
    /// # Errors
    /// All problems, each with the rule's name, line, column and path.
    pub fn parse(text: &str, catalog: &Catalog) -> Result<Self, Vec<Problem>> {
        FileReader::new(catalog, None).read(text)
    }

    /// Parses the rules of a tenant, which may use only what `scope` allows. Without a scope, parses an administrator's.
    ///
    /// # Errors
    /// All problems, each with the rule's name, line, column and path.
    pub fn parse_in_scope(
        text: &str,
        catalog: &Catalog,
        scope: Option<&TenantScope>,
    ) -> Result<Self, Vec<Problem>> {
        FileReader::new(catalog, scope).read(text)
    }

    /// Parses a file with errors, and leaves out the rules and sources that have any. `warnings` contains the errors,
    /// too. `scope` is that of a tenant.
    ///
    /// # Errors
    /// If the text is not a rule file.
    pub fn parse_sound_parts(
        text: &str,
        catalog: &Catalog,
        scope: Option<&TenantScope>,
    ) -> Result<Self, Vec<Problem>> {
        FileReader {
            keeps_sound_parts: true,
            ..FileReader::new(catalog, scope)
        }
        .read(text)
    }
}

/// Reader of a rule file, with everything that its parts refer to.
struct FileReader<'c> {
    reader: Reader,
    catalog: &'c Catalog,
    /// Limits of the tenant; `None` for an administrator.
    scope: Option<&'c TenantScope>,
    /// Types of the sources that rules may name. `None` marks a source with problems of its own.
    sources: BTreeMap<String, Option<SourceType>>,
    /// True if a part with errors is left out. Otherwise, an error refuses the file.
    keeps_sound_parts: bool,
    /// Number of bytes of the tenant's texts that were checked so far.
    checked_bytes: usize,
}

impl<'c> FileReader<'c> {
    fn new(catalog: &'c Catalog, scope: Option<&'c TenantScope>) -> Self {
        let shared = scope.iter().flat_map(|scope| &scope.shared_sources);
        let sources = shared
            .map(|(name, source_type)| {
                let known = catalog
                    .sources
                    .iter()
                    .find(|known| known.name == *source_type);
                (name.clone(), known.copied())
            })
            .collect();
        Self {
            reader: Reader::default(),
            catalog,
            scope,
            sources,
            keeps_sound_parts: false,
            checked_bytes: 0,
        }
    }

    fn read(mut self, text: &str) -> Result<RuleFile, Vec<Problem>> {
        let roots = parse_documents(text, MAX_FILE_BYTES)?;
        if roots.is_empty() {
            // An editor may truncate a file before it writes the new content.
            return Err(vec![
                Problem::error("missing", "expected `rules:`; the file is empty").at("rules"),
            ]);
        }

        let maps: Vec<_> = roots
            .iter()
            .filter_map(|root| self.read_root(root))
            .collect();
        let sources = maps.iter().flat_map(|map| self.read_sources(map)).collect();
        let (rules, values): (Vec<_>, Vec<_>) =
            maps.iter().flat_map(|map| self.read_rules(map)).unzip();
        self.check_conflicts(&rules, &values);

        let problems = self.reader.into_problems();
        if !self.keeps_sound_parts && problems.iter().any(Problem::is_error) {
            return Err(problems);
        }
        Ok(RuleFile {
            sources,
            rules,
            warnings: problems,
        })
    }

    fn read_root<'n>(&mut self, root: &'n Root) -> Option<YamlMap<'n>> {
        let map = self
            .reader
            .map(&YamlValue::root(root), &["sources", "rules"])?;
        if map.get("rules").is_none() && map.get("sources").is_none() {
            return self.reader.report_missing(&map, "rules", "a list of rules");
        }
        Some(map)
    }

    /// Reads a part whose problems belong to an object such as `rule/gateway`.
    fn within<T>(&mut self, object: String, read: impl FnOnce(&mut Self) -> T) -> T {
        let outer = mem::replace(&mut self.reader.object, object);
        let result = read(self);
        self.reader.object = outer;
        result
    }
}
