//! The person who has signed in, and what the pages offer to them. The API decides what they may really do.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use task_model::{TenantName, access::Scope};

/// Maximum length of the name in the page's header. The note of a token can be much longer.
const MAX_NAME_CHARS: usize = 80;

/// Owner of a token. A cookie keeps it, so that no page has to ask.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// Name and tenant; empty if they are unknown.
    pub name: String,
    /// Permissions of the token. If they are unknown, the pages offer everything.
    pub scopes: Option<BTreeSet<Scope>>,
}

/// Kind of change that a page offers. Its links and forms have the name in the attribute `data-needs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    Tasks,
    Contests,
    Scaling,
    Ballots,
}

impl Permission {
    const ALL: [Self; 4] = [Self::Tasks, Self::Contests, Self::Scaling, Self::Ballots];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Tasks => "tasks",
            Self::Contests => "contests",
            Self::Scaling => "scaling",
            Self::Ballots => "ballots",
        }
    }

    /// Returns the scopes of which one is enough, the usual one first.
    pub fn list_scopes(self) -> &'static [Scope] {
        match self {
            Self::Tasks => &[Scope::Write],
            Self::Contests => &[Scope::Contests, Scope::Admin],
            Self::Scaling => &[Scope::Write, Scope::Admin],
            Self::Ballots => &[Scope::Ballots],
        }
    }
}

impl Account {
    /// Creates the account of a person or a token.
    pub fn new(name: &str, tenant: &TenantName, scopes: BTreeSet<Scope>) -> Self {
        let name: String = name.chars().take(MAX_NAME_CHARS).collect();
        Self {
            name: format!("{name} · {tenant}"),
            scopes: Some(scopes),
        }
    }

    pub(crate) fn may(&self, permission: Permission) -> bool {
        self.scopes.as_ref().is_none_or(|own| {
            permission
                .list_scopes()
                .iter()
                .any(|scope| own.contains(scope))
        })
    }

    /// Returns the value of the attribute `data-denied`, by which the style sheet removes links and forms.
    pub(crate) fn list_denied(&self) -> String {
        let denied = Permission::ALL
            .into_iter()
            .filter(|permission| !self.may(*permission));
        denied.map(Permission::as_str).collect::<Vec<_>>().join(" ")
    }
}
