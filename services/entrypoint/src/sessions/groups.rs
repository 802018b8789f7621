//! Maps the provider's groups to tenants and scopes. Pure.

use std::collections::BTreeSet;

use domain::{TenantName, access::Scope};
use serde::{Deserialize, Serialize};

use super::provider::Person;

/// Gives the members of a group scopes in a tenant. Written as `GROUP=TENANT:read+write`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GroupRule {
    group: String,
    tenant: TenantName,
    scopes: BTreeSet<Scope>,
}

impl TryFrom<String> for GroupRule {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parse = || {
            // The name of a group may contain both signs.
            let (group, rights) = text.rsplit_once('=').filter(|(group, _)| !group.trim().is_empty())?;
            let (tenant, scopes) = rights.split_once(':')?;
            let scopes = scopes.split('+').map(|name| serde_json::from_value(name.trim().into()).ok());
            let (tenant, scopes) = (tenant.trim().parse().ok()?, scopes.collect::<Option<_>>()?);
            Some(Self { group: group.trim().to_owned(), tenant, scopes })
        };
        parse().ok_or_else(|| {
            format!(
                "`{text}`: expected GROUP=TENANT:SCOPES, such as `vision=vision:read+write`; the scopes are read, write, \
                 ballots, contests and admin"
            )
        })
    }
}

impl From<GroupRule> for String {
    fn from(rule: GroupRule) -> Self {
        format!("{}={}:{}", rule.group, rule.tenant, Scope::join(&rule.scopes).replace(',', "+"))
    }
}

/// Returns the tenants that these groups allow, in the order of the rules.
pub fn list_tenants<'a>(rules: &'a [GroupRule], groups: &[String]) -> Vec<&'a TenantName> {
    let mut seen = BTreeSet::new();
    let tenants = rules.iter().filter(|rule| groups.contains(&rule.group)).map(|rule| &rule.tenant);
    tenants.filter(|tenant| seen.insert(*tenant)).collect()
}

/// Returns the scopes that these groups have in a tenant.
pub fn collect_scopes(rules: &[GroupRule], groups: &[String], tenant: &TenantName) -> BTreeSet<Scope> {
    let rules = rules.iter().filter(|rule| rule.tenant == *tenant && groups.contains(&rule.group));
    rules.flat_map(|rule| rule.scopes.iter().copied()).collect()
}

/// Returns why a person cannot act for the tenant that they want, or for any.
pub fn explain_refusal(person: &Person, wanted: Option<&TenantName>, allowed: &[TenantName]) -> String {
    let Person { name, groups, .. } = person;
    match wanted {
        Some(wanted) if !allowed.is_empty() => {
            let allowed: Vec<_> = allowed.iter().map(TenantName::as_str).collect();
            format!("{name} may not act for tenant `{wanted}`, only for {}", allowed.join(", "))
        }
        _ if groups.is_empty() => format!("the provider names no group for {name}; ask an administrator for access"),
        _ => format!("no group of {name} ({}) belongs to a tenant; ask an administrator for access", groups.join(", ")),
    }
}
