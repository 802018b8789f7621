//! Decides who may read a contest, and how much of it. To everybody else, the contest does not exist.

use axum::http::StatusCode;
use bootstrap::{Caller, HttpError};
use contest_records::Catalog;
use contests::Round;
use task_model::access::Scope;

use super::{explain_missing, find_contest, select_round};
use crate::definitions::{CurrentContest, DefinitionCache};

/// Relation of a caller to a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Role {
    /// Its tenant, or an administrator.
    Owner,
    /// A tenant in `access.readers`; for a contest from a file, any tenant.
    Reader,
}

/// Returns the role of a caller. The catalog must have the contest's owner.
pub(super) fn find_role(
    caller: &Caller,
    contest: &CurrentContest,
    catalog: &Catalog,
) -> Option<Role> {
    let definition = &contest.definition;
    let tenant = &caller.tenant.name;
    if caller.scopes.contains(&Scope::Admin) {
        return Some(Role::Owner);
    }
    // A contest that has just been deleted has no owner any more, but is no file's.
    if catalog.is_deleted(&contest.log_name()) {
        return None;
    }

    let Some(organized) = catalog.by_name.get(&definition.name) else {
        return Some(Role::Reader);
    };
    if organized.is_orphaned {
        None
    } else if organized.tenant == *tenant {
        Some(Role::Owner)
    } else {
        let is_reader = definition.readers.iter().any(|one| one == tenant.as_str());
        is_reader.then_some(Role::Reader)
    }
}

/// Returns a contest in its current round and the caller's role, or status 404. Checks no scope.
pub(super) async fn find_readable(
    definitions: &DefinitionCache,
    caller: &Caller,
    name: &str,
) -> Result<(CurrentContest, Role), HttpError> {
    let contest = find_contest(definitions, name).await?;
    let catalog = definitions.read_owners(&[name]).await?;
    let role = find_role(caller, &contest, &catalog).ok_or_else(|| explain_missing(name))?;
    Ok((contest, role))
}

impl Role {
    /// Selects a round. Also returns true if its standings and ballots must be kept from this role. That includes
    /// earlier rounds while the current one is hidden, because a round may have been cleared without a close.
    pub(super) fn select_round(
        self,
        current: CurrentContest,
        round: Option<Round>,
    ) -> Result<(CurrentContest, bool), HttpError> {
        let is_current_hidden = hides_standings(&current);
        let selected = select_round(current, round)?;
        let is_concealed =
            self == Self::Reader && (is_current_hidden || hides_standings(&selected));
        Ok((selected, is_concealed))
    }

    /// Selects a round whose ballots this role may read, or returns status 403.
    pub(super) fn select_ballots(
        self,
        current: CurrentContest,
        round: Option<Round>,
    ) -> Result<CurrentContest, HttpError> {
        let (selected, is_concealed) = self.select_round(current, round)?;
        if is_concealed {
            let detail = format!(
                "the standings of `{}` are hidden, so only its own tenant and administrators can read its ballots",
                selected.definition.name
            );
            return Err(HttpError::new(
                StatusCode::FORBIDDEN,
                "standings-hidden",
                detail,
            ));
        }
        Ok(selected)
    }
}

fn hides_standings(contest: &CurrentContest) -> bool {
    let CurrentContest { definition, gate } = contest;
    definition.hides_standings(contest.find_state(), gate.revealed_from)
}
