//! Holds back the changes of an Application without automated sync, until somebody approves their commit.

use std::sync::Arc;

use cli_base::failure::Failure;
use client::{Client, Upload};
use serde_json::Value;
use task_model::{
    Problem, Provenance, State, TaskStatus,
    api::{Change, CommitApproval},
    provenance::shorten_text,
};

use super::{
    check::{HeadCheck, HeadState},
    newest_commit::NewestCommit,
    snapshot::Head,
    subject::Subject,
};

/// Number of objects whose changes are shown, and of fields of each. `marea diff` shows all.
const MAX_SHOWN_OBJECTS: usize = 500;
const MAX_SHOWN_FIELDS: usize = 30;

/// Returns the commit that an approval releases. `None` if the branch does not have it, or if the Application or one of
/// its other sources has changed since.
pub(super) async fn find_approved_head(
    subject: &Subject,
    commit: &NewestCommit,
    approval: &CommitApproval,
) -> Result<Option<Arc<Head>>, Failure> {
    let versions = &commit.versions;
    let Some(approved) = versions.head.find_ancestor(&approval.commit).await? else {
        return Ok(None);
    };

    let is_same = match &commit.definitions {
        // The commit may have changed its own Application.
        Some(definitions)
            if !approval.was_shown
                && versions.list_pins().is_empty()
                && definitions.knows_commit(&approval.commit).await? =>
        {
            definitions
                .list_equal_commits(&approval.commit, &subject.definition)
                .await?
                .contains(&approval.commit)
        }
        _ => approval.definition == subject.hash_for_approval(versions),
    };
    Ok(is_same.then_some(approved))
}

/// Returns the check of files that need an approval, with the changes that they would make.
pub(super) async fn describe_pending(
    client: &Client,
    task: Option<&TaskStatus>,
    upload: &Upload,
    command: &str,
    change: Provenance,
) -> Result<HeadCheck, Failure> {
    let live = task.filter(|task| task.state != State::RolledBack);
    let plan = client
        .plan_changes(live.map(|task| task.id.to_string()).as_deref(), upload)
        .await?;

    let mut changes = plan.changes;
    changes.retain(|change| change.change != "unchanged");
    let count = cli_base::ui::format_count(changes.len(), "object");
    changes.truncate(MAX_SHOWN_OBJECTS);
    changes.iter_mut().for_each(shorten_change);

    let effect = match plan
        .problems
        .iter()
        .find(|problem| Problem::is_error(problem))
    {
        Some(error) => format!("it would fail: {error}"),
        None => format!("it would change {count}"),
    };
    let detail = format!(
        "behind, because its sync is not automated; release it with `marea {command}`; {effect}"
    );
    let is_installed = live.is_some_and(|task| task.state == State::Done);
    Ok(HeadCheck::new(
        HeadState::Behind {
            changes,
            is_installed,
        },
        &detail,
        change,
    ))
}

fn shorten_change(change: &mut Change<String>) {
    if change.change == "create" {
        change.fields.clear();
    }

    change.fields.truncate(MAX_SHOWN_FIELDS);
    for value in change
        .fields
        .iter_mut()
        .flat_map(|field| [&mut field.from, &mut field.to])
        .flatten()
    {
        let text = value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned);
        if shorten_text(&text) != text {
            *value = Value::from(shorten_text(&text));
        }
    }
}
