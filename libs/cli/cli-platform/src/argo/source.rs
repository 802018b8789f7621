//! One source of an Application. Pure.

use serde::Serialize;
use serde_json::Value;

use super::{
    is_allowed,
    reading::{ReadingRules, Skip, read_text},
};
use crate::{
    chart_repository::ChartReference, options::parse_inner_path, repository_address::Address,
};

/// A place that a task's objects or values come from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Source {
    pub origin: Origin,
    /// The fields that change the rendering; null outside an Application.
    pub settings: Value,
    /// Name by which other sources use its files.
    pub reference: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Origin {
    /// Without a path, it only has files for other sources.
    Git {
        revision: GitRevision,
        path: Option<String>,
    },
    Chart(ChartReference),
}

/// A branch, a tag or a commit of a repository.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct GitRevision {
    /// `None` for the followed repository.
    pub repository: Option<String>,
    /// `None` for the default branch.
    pub name: Option<String>,
}

impl GitRevision {
    /// Reads the fields of a source or a generator.
    pub(super) fn read(
        fields: &Value,
        revision_key: &str,
        rules: &ReadingRules<'_>,
    ) -> Result<Self, Skip> {
        let address = read_address(fields)?;
        let name = read_text(fields, revision_key)?.filter(|name| name != "HEAD");
        if rules
            .own_addresses
            .contains(&Address(address.clone()).identify())
        {
            return Ok(Self {
                repository: None,
                name,
            });
        }

        require_permission(&address, rules)?;
        Ok(Self {
            repository: Some(address),
            name,
        })
    }
}

impl Source {
    /// Returns a source that options define.
    pub fn new(origin: Origin) -> Self {
        Self {
            origin,
            settings: Value::Null,
            reference: None,
        }
    }

    pub(super) fn read(fields: &Value, rules: &ReadingRules<'_>) -> Result<Self, Skip> {
        let reference = read_text(fields, "/ref")?;
        let path = read_text(fields, "/path")?;
        let origin = if let Some(chart) = read_chart(fields, rules)? {
            Origin::Chart(chart)
        } else {
            let path = match path {
                None if reference.is_some() => None,
                path => Some(
                    parse_inner_path(&path.unwrap_or_default()).map_err(|error| {
                        Skip::Unsupported(format!("`spec.source.path`: {error}"))
                    })?,
                ),
            };
            Origin::Git {
                revision: GitRevision::read(fields, "/targetRevision", rules)?,
                path,
            }
        };

        let mut settings = fields.clone();
        if let Some(settings) = settings.as_object_mut() {
            settings.retain(|key, _| ["helm", "directory", "kustomize"].contains(&key.as_str()));
        }
        Ok(Self {
            origin,
            settings,
            reference,
        })
    }
}

fn read_chart(fields: &Value, rules: &ReadingRules<'_>) -> Result<Option<ChartReference>, Skip> {
    let address = read_address(fields)?;
    let address = address.trim_end_matches('/');
    let chart = read_text(fields, "/chart")?;
    let version = read_text(fields, "/targetRevision")?;

    // Argo CD names a registry without a scheme, or the whole artifact with one.
    let reference = match &chart {
        _ if address.starts_with("oci://")
            && chart
                .as_ref()
                .is_none_or(|chart| address.ends_with(&format!("/{chart}"))) =>
        {
            ChartReference::parse(address, None, version.as_deref())
        }
        Some(chart) if address.contains("://") => {
            ChartReference::parse(chart, Some(address), version.as_deref())
        }
        Some(chart) => {
            ChartReference::parse(chart, Some(&format!("oci://{address}")), version.as_deref())
        }
        None => return Ok(None),
    };
    let reference = reference.map_err(Skip::Unsupported)?;

    if !is_allowed(
        rules.allowed,
        &format!("{}/{}", reference.repository, reference.name),
    ) {
        require_permission(&reference.repository, rules)?;
    }
    Ok(Some(reference))
}

fn read_address(fields: &Value) -> Result<String, Skip> {
    read_text(fields, "/repoURL")?
        .ok_or_else(|| Skip::Unsupported("it has no `spec.source.repoURL`".to_owned()))
}

fn require_permission(address: &str, rules: &ReadingRules<'_>) -> Result<(), Skip> {
    if is_allowed(rules.allowed, address) {
        return Ok(());
    }

    let remedy = Address(address.to_owned()).suggest_pattern();
    Err(Skip::Unsupported(format!(
        "its source is another repository; {remedy}"
    )))
}
