//! The types of the settings for logins, and warnings about them.

use std::collections::BTreeMap;

use bootstrap::Context;
use openidconnect::{IssuerUrl, url::Host};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Config;

/// Parameters that Marea sets itself. The safety of a login depends on them.
const OWN_PARAMETERS: [&str; 9] = [
    "client_id",
    "client_secret",
    "code_challenge",
    "code_challenge_method",
    "nonce",
    "redirect_uri",
    "response_type",
    "scope",
    "state",
];

/// Address at a provider; may be empty.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ProviderUrl(pub(super) Option<IssuerUrl>);

impl TryFrom<String> for ProviderUrl {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.is_empty() {
            return Ok(Self(None));
        }

        match IssuerUrl::new(text) {
            Ok(issuer) if is_safe_address(&issuer) => Ok(Self(Some(issuer))),
            _ => Err("expected an address with https://, or with http:// on this computer"),
        }
    }
}

fn is_safe_address(issuer: &IssuerUrl) -> bool {
    match (issuer.url().scheme(), issuer.url().host()) {
        ("https", _) | ("http", Some(Host::Domain("localhost"))) => true,
        ("http", Some(Host::Ipv4(address))) => address.is_loopback(),
        _ => false,
    }
}

impl From<ProviderUrl> for String {
    fn from(address: ProviderUrl) -> Self {
        address
            .0
            .map(|url| url.as_str().to_owned())
            .unwrap_or_default()
    }
}

/// Further parameters of the request that begins a login.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "BTreeMap<String, Value>")]
pub struct LoginParameters(pub(super) BTreeMap<String, String>);

impl TryFrom<BTreeMap<String, Value>> for LoginParameters {
    type Error = String;

    fn try_from(given: BTreeMap<String, Value>) -> Result<Self, String> {
        let mut parameters = BTreeMap::new();
        for (name, value) in given {
            if OWN_PARAMETERS.contains(&name.as_str()) {
                return Err(format!("Marea sets `{name}` itself; leave it out"));
            }

            let text = match value {
                Value::String(text) => text,
                other => other.to_string(),
            };
            parameters.insert(name, text);
        }
        Ok(Self(parameters))
    }
}

/// Warns about settings with which logins have no effect, or another one than expected.
pub fn warn_about_settings(context: &Context, config: &Config) {
    for warning in list_warnings(config, context.access.allows_missing_tokens()) {
        tracing::warn!("{warning}");
    }
}

fn list_warnings(config: &Config, allows_missing_tokens: bool) -> Vec<String> {
    let issuer = config.oidc_issuer.0.as_ref();
    let useless = match (issuer.is_some(), config.oidc_groups.is_empty()) {
        (true, true) => Some("nobody can log in, because the setting `oidc_groups` is empty"),
        (false, false) => Some("nobody can log in, because the setting `oidc_issuer` is empty"),
        (true, false) if allows_missing_tokens => {
            Some("nobody has to log in, because requests need no token; set `admin_token`")
        }
        _ => None,
    };
    let mut warnings: Vec<_> = useless.into_iter().map(str::to_owned).collect();
    if config.oidc_device_client_id.is_empty() && !config.oidc_device_client_secret.is_empty() {
        warnings.push(
            "`oidc_device_client_secret` has no effect without `oidc_device_client_id`".to_owned(),
        );
    }

    let has_keycloak_groups =
        issuer.is_some_and(|url| url.contains("/realms/")) && config.oidc_groups_claim == "groups";
    for rule in &config.oidc_groups {
        if rule.has_tenant_admin() {
            warnings.push(format!(
                "the rule `{rule}` gives all rights within its tenant, and none in others; for administrators of \
                 Marea, name `platform:admin`"
            ));
        }
        if rule.has_domain_of_admins() {
            warnings.push(format!(
                "the rule `{rule}` makes everybody in that domain an administrator of all tenants"
            ));
        }
        // Google's groups have addresses as names, and some providers pass them on.
        if rule
            .group()
            .is_some_and(|group| group.contains('@') && !group.starts_with('/'))
        {
            warnings.push(format!(
                "the rule `{rule}` names a group; for a person's address, write `email:{rule}`"
            ));
        } else if has_keycloak_groups && rule.group().is_some_and(|group| !group.starts_with('/')) {
            warnings.push(format!(
                "the rule `{rule}` also admits subgroups of that name in Keycloak; turn on \"Full group path\" there, \
                 and name the path, as in `/{rule}`"
            ));
        }
    }

    warnings
}

#[cfg(test)]
mod tests;
