//! Task names, which are unique among a tenant's tasks that are not deleted.
//!
//! Claims of a name are numbered, and the task in the last one has the name.

use bootstrap::HttpError;
use jiff::Timestamp;
use task_history::History;
use task_model::{Problem, TaskId, TaskKey, TaskName, TenantName};
use task_records::{CLAIM_TAKEOVER_AGE, NameClaim, Records};

/// Returns true if the name looks generated. Generated names are not claimed, because their twelve random digits come
/// from the task's id.
fn is_generated(name: &TaskName) -> bool {
    let digits = name.as_str().strip_prefix("task-");
    digits
        .is_some_and(|d| d.len() == 12 && d.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')))
}

/// Use of a claimed name.
enum NameUse {
    /// The task exists.
    Task,
    /// The task was deleted, so another task may have its name.
    DeletedTask,
    /// The task is not stored yet: the request that claimed the name is running, or was interrupted.
    Claim,
    /// Like [`NameUse::Claim`], but the claim is so old that the request has ended. Contains the number of the claim.
    AbandonedClaim(u32),
}

/// Returns the requested name after claiming it, or a generated one.
pub async fn claim_task_name(
    records: &Records,
    tenant: &TenantName,
    requested: Option<TaskName>,
    id: TaskId,
) -> Result<TaskName, HttpError> {
    let Some(name) = requested else {
        return Ok(TaskName::generated(id));
    };
    check_not_reserved(&name)?;

    let NameClaim::Taken(holder) = records.names().claim_name(tenant, &name, id).await? else {
        return Ok(name);
    };

    let key = TaskKey {
        tenant: tenant.clone(),
        id: holder,
    };
    let claimed = match find_name_use(records, &key, &name).await? {
        NameUse::Task => return Err(name_taken(&name, holder)),
        NameUse::DeletedTask => {
            records
                .names()
                .take_over_name(tenant, &name, holder, id)
                .await?
                == NameClaim::Claimed
        }
        NameUse::Claim => false,
        NameUse::AbandonedClaim(number) => {
            records
                .names()
                .take_over_claim(tenant, &name, number, id)
                .await?
        }
    };
    if claimed {
        Ok(name)
    } else {
        Err(name_being_claimed(&name))
    }
}

/// Checks that a new task may have the name, without claiming it.
pub async fn check_task_name(
    records: &Records,
    tenant: &TenantName,
    name: &TaskName,
) -> Result<(), HttpError> {
    check_not_reserved(name)?;
    let Some(holder) = records.names().find_name_holder(tenant, name).await? else {
        return Ok(());
    };

    match find_name_use(
        records,
        &TaskKey {
            tenant: tenant.clone(),
            id: holder,
        },
        name,
    )
    .await?
    {
        NameUse::Task => Err(name_taken(name, holder)),
        NameUse::Claim => Err(name_being_claimed(name)),
        NameUse::DeletedTask | NameUse::AbandonedClaim(_) => Ok(()),
    }
}

/// Determines whether the holder of a name still uses it.
///
/// Another task may take over an abandoned claim by creating the claim with the next number. This is safe even if
/// the client repeats the abandoned request at the same time: `NameClaims::claim_name` renews such an old claim by
/// creating the claim with the next number, too. Only one of the two can create it, and the repeated request stores
/// its command only if it succeeds.
async fn find_name_use(
    records: &Records,
    key: &TaskKey,
    name: &TaskName,
) -> Result<NameUse, HttpError> {
    // The claim is read before the records: the request that made an old claim has stored its command by now, or
    // never will.
    let claimed = records.names().find_last_claim(&key.tenant, name).await?;
    let history = History::read(records, key).await?;

    if history.last_revision().is_some() {
        return Ok(if history.is_deleted().await? {
            NameUse::DeletedTask
        } else {
            NameUse::Task
        });
    }

    let abandoned =
        claimed.filter(|(_, at)| Timestamp::now().duration_since(*at) > CLAIM_TAKEOVER_AGE);
    Ok(abandoned.map_or(NameUse::Claim, |(number, _)| {
        NameUse::AbandonedClaim(number)
    }))
}

fn check_not_reserved(name: &TaskName) -> Result<(), HttpError> {
    if !is_generated(name) {
        return Ok(());
    }
    let message = "names of the form task-<12 hexadecimal digits> are reserved for generated names; choose another";
    Err(HttpError::invalid_parameter("name", message))
}

fn name_taken(name: &TaskName, holder: TaskId) -> HttpError {
    let detail = format!(
        "task {holder} already has the name `{name}`; submit a new revision with PUT /yaml/{holder}, or delete the task first"
    );
    refuse_name("name_taken", detail).with_task(holder)
}

fn name_being_claimed(name: &TaskName) -> HttpError {
    let detail =
        format!("the name `{name}` is being claimed by another request; try again in a minute");
    refuse_name("name_being_claimed", detail)
}

fn refuse_name(code: &str, detail: String) -> HttpError {
    let problem = Problem::error(code, detail.clone()).at("name");
    HttpError::conflict("name-taken", detail).with_problems(vec![problem])
}
