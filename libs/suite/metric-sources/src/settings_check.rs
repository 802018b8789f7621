//! Checks the settings of sources while a rule file is read, so that its problems have line and field.

use scaling::{Query, SourceDefinition, catalog::InvalidSetting, parse_quantity};
use task_model::Problem;

use super::{BUILT_IN, Connections, SourceError, SourceOwner, SourceSettings, kubernetes_metrics};
use crate::{address_guard::ForbiddenAddress, credentials::URL_KEY};

/// Returns the first invalid setting of a source. Creates the source for this, which sends no request. `tenant` is the
/// namespace of the tenant who defines it.
pub(super) fn check_settings(
    definition: &SourceDefinition,
    tenant: Option<&str>,
) -> Result<(), InvalidSetting> {
    // A URL in a Secret, a file or a variable is checked when it is read.
    if definition.credentials.contains_key(URL_KEY) {
        return Ok(());
    }

    let factory = BUILT_IN
        .iter()
        .find(|factory| factory.source_type.name == definition.source_type);
    let Some(factory) = factory else {
        return Ok(());
    };

    let owner = tenant.map_or(SourceOwner::Administrator, |name| SourceOwner::Tenant {
        namespace: name.to_owned(),
    });
    let settings = SourceSettings::new(definition.clone(), owner, &Connections::new(None, ""));
    match (factory.create)(settings) {
        Err(SourceError::Setting { key, reason }) => Err(InvalidSetting { key, reason }),
        Err(SourceError::Forbidden(refusal @ ForbiddenAddress::Local(_))) => Err(InvalidSetting {
            key: URL_KEY.to_owned(),
            reason: refusal.to_string(),
        }),
        // The setting `scaling_tenant_hosts`, which is not known here, may allow a private address.
        _ => Ok(()),
    }
}

/// Returns the problem of a quantity whose suffix is a likely mistake. It would make the rule scale to a limit.
pub(super) fn check_quantity(source_type: &str, query: &Query, text: &str) -> Option<Problem> {
    let is_milli = text.ends_with('m');
    if source_type != kubernetes_metrics::TYPE.name {
        if !is_milli {
            return None;
        }
        let number = parse_quantity(text)?;
        let message = format!(
            "`m` means thousandths here, not minutes or millions; write {number} if you mean that"
        );
        return Some(Problem::warning("wrong_unit", message));
    }

    let message = match (query.setting("measure"), query.setting("resource")) {
        ("" | "utilization", _) => {
            format!(
                "the metric is a percentage of the requests; add `measure: average` to compare it with `{text}`"
            )
        }
        (_, "memory") if is_milli => {
            "`m` means thousandths of a byte; write `Mi` or `M`".to_owned()
        }
        (_, "cpu") if text.ends_with(['i', 'k', 'M', 'G']) => {
            "expected cores, for example 2 or 250m".to_owned()
        }
        _ => return None,
    };

    Some(Problem::error("wrong_unit", message))
}
