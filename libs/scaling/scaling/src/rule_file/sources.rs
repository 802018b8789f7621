//! Reads the sources of a rule file.

use document::{YamlMap, YamlValue, find_nearest};
use task_model::Problem;

use super::{
    FileReader,
    names::{is_dns_label, read_label},
};
use crate::{
    SourceDefinition,
    catalog::{INVALID_SETTING, InvalidSetting, SourceType},
};

/// Source that a query names.
#[derive(Clone)]
pub(super) struct NamedSource {
    pub(super) name: String,
    pub(super) source_type: SourceType,
}

impl NamedSource {
    /// Iterates over the names of the keys that a query to the source may have.
    pub(super) fn query_keys(&self) -> impl Iterator<Item = &'static str> {
        self.source_type.query_keys.iter().map(|key| key.name)
    }
}

impl FileReader<'_> {
    /// Reads the sources of a document and makes them known to the rules.
    pub(super) fn read_sources(&mut self, document: &YamlMap<'_>) -> Vec<SourceDefinition> {
        let map = document
            .get("sources")
            .and_then(|value| self.reader.open_map(value));

        let mut definitions = Vec::new();
        for (name, value) in map.iter().flat_map(YamlMap::iter) {
            let known = self.reader.problems.len();
            let read = self.within(format!("source/{name}"), |this| {
                this.read_source(name, value)
            });

            let is_left_out = self.keeps_sound_parts
                && self
                    .reader
                    .problems
                    .iter()
                    .skip(known)
                    .any(Problem::is_error);

            let source_type = match read {
                Some((definition, source_type)) if !is_left_out => {
                    definitions.push(definition);
                    Some(source_type)
                }
                _ => None,
            };
            self.sources.insert((*name).to_owned(), source_type);
        }

        definitions
    }

    fn read_source(
        &mut self,
        name: &str,
        value: &YamlValue<'_>,
    ) -> Option<(SourceDefinition, SourceType)> {
        if !is_dns_label(name) || name.len() > 63 {
            let message = "expected a name of 1 to 63 lower case letters, digits and inner hyphens";
            self.reader.report_problem(value, "not_a_name", message);
        }
        if self.sources.contains_key(name) {
            self.reader.report_problem(
                value,
                "duplicate",
                format!("there is already a source `{name}`"),
            );
            return None;
        }

        let map = self.reader.open_map(value)?;
        let source_type = self.read_source_type(&map)?;
        // Tenants cannot share sources.
        let common: &[_] = if self.scope.is_some() {
            &["type"]
        } else {
            &["type", "share_with"]
        };
        let known: Vec<_> = common
            .iter()
            .copied()
            .chain(source_type.setting_keys.iter().map(|key| key.name))
            .collect();
        self.reader.check_keys(&map, &known);

        let shared_with = map
            .get("share_with")
            .map(|value| self.read_namespaces(value))
            .unwrap_or_default();
        let settings = self.read_settings(&map, source_type.setting_keys)?;
        let definition = SourceDefinition {
            name: name.to_owned(),
            source_type: source_type.name,
            settings: settings.texts,
            credentials: settings.credentials,
            shared_with,
        };

        self.check_source(&map, &definition);
        Some((definition, source_type))
    }

    /// Reports a setting that the source cannot use.
    fn check_source(&mut self, map: &YamlMap<'_>, definition: &SourceDefinition) {
        let tenant = self.scope.map(|scope| scope.namespace.as_str());
        if let Err(InvalidSetting { key, reason }) = (self.catalog.check_source)(definition, tenant)
        {
            self.reader.report_problem(
                map.get(&key).unwrap_or(&map.value),
                INVALID_SETTING,
                reason,
            );
        }
    }

    fn read_namespaces(&mut self, value: &YamlValue<'_>) -> Vec<String> {
        let items = self.reader.list(value).unwrap_or_default();
        items
            .iter()
            .filter_map(|item| read_label(&mut self.reader, item).map(str::to_owned))
            .collect()
    }

    fn read_source_type(&mut self, map: &YamlMap<'_>) -> Option<SourceType> {
        let names: Vec<_> = self
            .catalog
            .sources
            .iter()
            .map(|known| known.name)
            .collect();
        let Some(value) = map.get("type") else {
            return self.reader.report_missing(
                map,
                "type",
                &format!("one of {}", names.join(", ")),
            );
        };
        let position = self.reader.word(value, &names)?;
        self.catalog.sources.get(position).copied()
    }

    /// Reads the name of a source that was defined or shared. A source with problems of its own has been reported
    /// already. It is reported again here only with `keeps_sound_parts`, to explain why the rule is left out.
    pub(super) fn find_source(&mut self, value: &YamlValue<'_>) -> Option<NamedSource> {
        let name = self.reader.text(value)?;
        if let Some(found) = self.sources.get(name) {
            if found.is_none() && self.keeps_sound_parts {
                let message =
                    format!("the source `{name}` has a problem, so this rule is not applied");
                self.reader
                    .report_problem(value, "unusable_source", message);
            }
            return found.map(|source_type| NamedSource {
                name: name.to_owned(),
                source_type,
            });
        }

        let known = self.sources.keys().map(String::as_str);
        let suggestion = match find_nearest(name, known.clone()) {
            Some(near) => format!("did you mean `{near}`?"),
            None if !self.sources.is_empty() => {
                format!("expected one of {}", known.collect::<Vec<_>>().join(", "))
            }
            None if self.scope.is_some() => {
                "define it below `sources:`, or let an administrator share it".to_owned()
            }
            None => "define it below `sources:`".to_owned(),
        };

        self.reader.report_problem(
            value,
            "unknown_source",
            format!("there is no source `{name}`; {suggestion}"),
        );
        None
    }
}
