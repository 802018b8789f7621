//! Maps people's groups and addresses to tenants and scopes. Pure.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};
use task_model::{TenantName, access::Scope};
use task_records::Membership;

use super::person::Person;

/// The only tenant in which a rule gives the scope `admin`, which reaches all tenants.
const PLATFORM: &str = "platform";
/// What `admin` stands for in any other tenant.
const TENANT_SCOPES: [Scope; 4] = [Scope::Read, Scope::Write, Scope::Ballots, Scope::Contests];

/// The people whom a rule names. A group never matches an address, whatever its name is.
#[derive(Debug, Clone)]
enum People {
    Group(String),
    Address(String),
    Domain(String),
}

impl People {
    fn parse(text: &str) -> Option<Self> {
        match text
            .split_once(':')
            .map(|(kind, name)| (kind, name.trim().to_ascii_lowercase()))
        {
            Some(("email", address)) => {
                let is_valid = address
                    .split_once('@')
                    .is_some_and(|(user, host)| !user.is_empty() && is_domain(host));
                is_valid.then_some(Self::Address(address))
            }
            Some(("domain", domain)) => is_domain(&domain).then_some(Self::Domain(domain)),
            _ => (!text.is_empty()).then(|| Self::Group(text.to_owned())),
        }
    }

    fn contains(&self, member: &Membership) -> bool {
        match self {
            Self::Group(group) => member.groups.contains(group),
            Self::Address(address) => member.address.as_ref() == Some(address),
            Self::Domain(domain) => member.domain.as_ref() == Some(domain),
        }
    }
}

fn is_domain(name: &str) -> bool {
    name.contains('.') && !name.contains(['@', '*', ' '])
}

/// Gives people scopes in a tenant. Written as `GROUP=TENANT:read+write`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GroupRule {
    people: People,
    tenant: TenantName,
    scopes: BTreeSet<Scope>,
}

impl TryFrom<String> for GroupRule {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        parse_rule(&text).ok_or_else(|| {
            format!(
                "`{text}`: expected GROUP=TENANT:SCOPES, such as `vision=vision:read+write`; the scopes are read, write, \
                 ballots, contests, secrets and admin, and `email:name@example.org` or `domain:example.org` may replace the group"
            )
        })
    }
}

fn parse_rule(text: &str) -> Option<GroupRule> {
    // The name of a group may contain both signs.
    let (people, rights) = text.rsplit_once('=')?;
    let (tenant, scopes) = rights.split_once(':')?;

    let scopes = scopes
        .split('+')
        .map(|name| serde_json::from_value(name.trim().into()).ok());
    let tenant = tenant.trim().parse().ok()?;
    let scopes = scopes.collect::<Option<_>>()?;
    Some(GroupRule {
        people: People::parse(people.trim())?,
        tenant,
        scopes,
    })
}

impl fmt::Display for GroupRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, name) = match &self.people {
            People::Group(name) => ("", name),
            People::Address(name) => ("email:", name),
            People::Domain(name) => ("domain:", name),
        };
        write!(
            f,
            "{kind}{name}={}:{}",
            self.tenant,
            Scope::join(&self.scopes).replace(',', "+")
        )
    }
}

impl From<GroupRule> for String {
    fn from(rule: GroupRule) -> Self {
        rule.to_string()
    }
}

impl GroupRule {
    /// Returns the group that the rule names, unless it names an address or a domain.
    pub(super) fn group(&self) -> Option<&str> {
        match &self.people {
            People::Group(name) => Some(name),
            People::Address(_) | People::Domain(_) => None,
        }
    }

    /// Returns true if the rule names the scope `admin`, but gives only the rights within its tenant.
    pub(super) fn has_tenant_admin(&self) -> bool {
        self.scopes.contains(&Scope::Admin) && self.tenant.as_str() != PLATFORM
    }

    /// Returns true if the rule makes a whole domain administrators of Marea.
    pub(super) fn has_domain_of_admins(&self) -> bool {
        matches!(self.people, People::Domain(_)) && self.list_scopes().contains(&Scope::Admin)
    }

    fn list_scopes(&self) -> BTreeSet<Scope> {
        if self.has_tenant_admin() {
            TENANT_SCOPES.into()
        } else {
            self.scopes.clone()
        }
    }
}

/// Returns the tenants that a person may act for, in the order of the rules.
pub fn list_tenants<'a>(rules: &'a [GroupRule], member: &Membership) -> Vec<&'a TenantName> {
    let mut seen = BTreeSet::new();
    let tenants = rules
        .iter()
        .filter(|rule| rule.people.contains(member))
        .map(|rule| &rule.tenant);
    tenants.filter(|tenant| seen.insert(*tenant)).collect()
}

/// Returns the scopes that a person has in a tenant.
pub fn collect_scopes(
    rules: &[GroupRule],
    member: &Membership,
    tenant: &TenantName,
) -> BTreeSet<Scope> {
    let rules = rules
        .iter()
        .filter(|rule| rule.tenant == *tenant && rule.people.contains(member));
    rules.flat_map(GroupRule::list_scopes).collect()
}

/// Returns why a person cannot act for the tenant that they want, or for any.
pub fn explain_refusal(
    rules: &[GroupRule],
    person: &Person,
    wanted: Option<&TenantName>,
    allowed: &[TenantName],
) -> String {
    let Person {
        name,
        membership: Membership {
            groups, address, ..
        },
        ..
    } = person;
    if let Some(wanted) = wanted
        && !allowed.is_empty()
    {
        let allowed: Vec<_> = allowed.iter().map(TenantName::as_str).collect();
        return format!(
            "{name} may not act for tenant `{wanted}`, only for {}",
            allowed.join(", ")
        );
    }

    let names_addresses = rules.iter().any(|rule| rule.group().is_none());
    let mut reasons = vec![];
    if person.has_too_many_groups {
        reasons.push(format!(
            "{name} has too many groups for the provider to name them"
        ));
    } else if !groups.is_empty() {
        reasons.push(format!(
            "no group of {name} ({}) belongs to a tenant",
            groups.join(", ")
        ));
    } else if !names_addresses || rules.iter().any(|rule| rule.group().is_some()) {
        reasons.push(format!("the provider names no group for {name}"));
    }

    match address {
        Some(address) if names_addresses => {
            reasons.push(format!("no rule admits the account of {address}"))
        }
        None if names_addresses => reasons.push(format!(
            "the provider has not verified an address of {name}"
        )),
        _ => {}
    }

    format!(
        "{}; ask an administrator for access",
        reasons.join(", and ")
    )
}
