//! Reads a person from the claims of a checked ID token and of the user info. Pure.

use serde_json::Value;
use task_records::Membership;

/// Maximum length of a person's name in characters.
const MAX_NAME_CHARS: usize = 200;
/// The part of them for a user name.
const MAX_USER_NAME_CHARS: usize = 64;
/// Anybody can keep a private account at Google under a company's address. Only the company's accounts have `hd`.
const GOOGLE: &str = "https://accounts.google.com";

/// What the provider says about a person.
pub struct Person {
    /// The provider's id, which never changes.
    pub subject: String,
    /// Verified email address, or else user name and id.
    pub name: String,
    pub membership: Membership,
    /// True if the provider has left out the groups because of their number, as Entra ID does.
    pub has_too_many_groups: bool,
}

/// The provider's statements about one person. Each is null if the provider has not sent it.
pub struct Claims<'a> {
    pub issuer: &'a str,
    /// Name of the claim with the groups. It may be nested: `realm_access.roles`.
    pub groups_claim: &'a str,
    pub id_token: Value,
    pub user_info: Value,
}

impl Claims<'_> {
    pub fn has_groups(&self) -> bool {
        self.find_groups(&self.id_token).is_some()
    }

    pub fn has_address(&self) -> bool {
        find_address(&self.id_token).is_some()
    }

    /// Returns true if only the user info can confirm a person's `last` groups or address.
    pub fn needs_user_info(&self, last: &Membership) -> bool {
        let lacks_address = !self.id_token.is_null() && self.id_token["email"].is_null();
        last.has_user_info_groups && !self.has_groups() || last.address.is_some() && lacks_address
    }

    /// Returns the person of a new login.
    pub fn read_person(&self, subject: String) -> Person {
        let sources = [&self.id_token, &self.user_info];
        // People may choose their user names, so one alone could pass for somebody else.
        let user = sources
            .iter()
            .find_map(|claims| claims["preferred_username"].as_str())
            .unwrap_or("user");
        let user: String = user.chars().take(MAX_USER_NAME_CHARS).collect();
        let name = sources
            .into_iter()
            .find_map(find_address)
            .map_or_else(|| format!("{user} ({subject})"), str::to_owned);

        Person {
            subject,
            name: name
                .chars()
                .filter(|c| !c.is_control())
                .take(MAX_NAME_CHARS)
                .collect(),
            membership: self.update_membership(&Membership::default()),
            has_too_many_groups: !self.id_token["_claim_names"][self.groups_claim].is_null(),
        }
    }

    /// Returns a person's groups and address. Without an ID token, `last` supplies what the user info does not cover.
    pub fn update_membership(&self, last: &Membership) -> Membership {
        let mut member = if self.id_token.is_null() {
            last.clone()
        } else {
            Membership::default()
        };
        if let Some(groups) = self.find_groups(&self.id_token) {
            member.groups = groups;
        } else if let Some(groups) = self.find_groups(&self.user_info) {
            member.groups = groups;
            member.has_user_info_groups = true;
        } else if member.has_user_info_groups {
            // Providers leave out an empty claim.
            member.groups.clear();
        }

        // An address and its verification must come from the same source.
        let source = if self.has_address() {
            &self.id_token
        } else {
            &self.user_info
        };
        if source["email"].is_string() {
            member.address = find_address(source).map(str::to_ascii_lowercase);
            let may_name_domain = self.issuer != GOOGLE || source["hd"].is_string();
            let address = if may_name_domain {
                member.address.as_deref()
            } else {
                None
            };
            member.domain = address
                .and_then(|address| address.rsplit_once('@'))
                .map(|(_, domain)| domain.to_owned());
        }

        member
    }

    /// Returns the groups, if there is such a claim. It is a text or a list.
    fn find_groups(&self, claims: &Value) -> Option<Vec<String>> {
        let groups = match claims.get(self.groups_claim) {
            Some(groups) => groups,
            None => self
                .groups_claim
                .split('.')
                .fold(claims, |value, key| &value[key]),
        };
        if groups.is_null() {
            return None;
        }

        let groups = groups
            .as_array()
            .map_or(std::slice::from_ref(groups), Vec::as_slice);
        Some(
            groups
                .iter()
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect(),
        )
    }
}

/// Returns the email address, if it is verified.
fn find_address(claims: &Value) -> Option<&str> {
    let is_verified = claims["email_verified"] == true || claims["email_verified"] == "true";
    if is_verified {
        claims["email"].as_str()
    } else {
        None
    }
}

#[cfg(test)]
mod tests;
