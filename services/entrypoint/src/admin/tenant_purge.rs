//! `POST /tenants/{name}/purge`: removes everything that a deleted tenant has left.
//!
//! The tenant's record says that it is being purged until nothing else is left. Each step may be repeated, so any
//! replica continues after a crash.

use std::{sync::Arc, time::Duration};

use axum::{
    Json,
    extract::State,
    http::{Method, StatusCode},
};
use bootstrap::{
    ApplierClient, Caller, ChangeWatch, Context, HttpError, Periodic, Turn,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
    state_log::LoggedContest,
};
use contest_records::{Catalog, CatalogChange, CatalogEvent, CatalogLog, NameDigest};
use jiff::{SignedDuration, Timestamp};
use messaging::DeadLetter;
use serde_json::Value;
use task_history::History;
use task_model::{
    TaskKey, TenantName,
    access::Scope,
    api::{LeftState, PurgeProgress},
};
use task_records::{DeletedTenant, TENANT_CHANGES};
use task_states::ServiceLease;
use tokio::sync::OnceCell;
use tokio_util::sync::CancellationToken;

use super::{owned_namespaces::read_namespaces, remains::TenantRetirement};
use crate::{
    EntrypointService, purge::purge_tasks, task_writer::TaskWriter, visible::tenant_not_found,
};

/// Time after a tenant's deletion within which no service accepts its tokens any more. They cache them for 9 s.
const TOKEN_CACHE_TIME: SignedDuration = SignedDuration::from_secs(12);
/// Time for which a purge waits for the autoscaler. One that is stopped erases its history when it runs again.
const AUTOSCALER_TIME: SignedDuration = SignedDuration::from_mins(2);
/// Time for which a request works on a purge. Below the time-outs of proxies.
const RESPONSE_TIME: Duration = Duration::from_secs(12);
/// Interval of searches for unfinished purges.
const SEARCH_INTERVAL: Duration = Duration::from_mins(1);
/// Number of tasks that are listed and purged at a time.
const PAGE_SIZE: usize = 200;

/// Purge a tenant
///
/// Removes the contests, kept objects, records, usage and uploads of a deleted tenant. Afterwards, only the audit log
/// names it. The purge continues by itself; to wait for it, repeat the request until it answers 200 or 404.
#[utoipa::path(
    post, path = "/tenants/{name}/purge", tag = "administration", operation_id = "purge_tenant",
    params(("name" = String, Path, description = "Name of the tenant.")),
    responses(
        (status = 200, description = "The tenant is purged.", body = PurgeProgress),
        (status = 202, description = "The purge has begun.", body = PurgeProgress),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The tenant is not deleted."),
    ),
)]
pub async fn purge_tenant(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<TenantName>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<(StatusCode, Json<PurgeProgress>), HttpError> {
    caller.require_scope(Scope::Admin)?;
    let records = &service.context.records;
    if read_namespaces(records, &name).await?.is_some() {
        return Err(HttpError::conflict(
            "not-deleted",
            format!("tenant `{name}` exists; delete it first"),
        ));
    }

    if records.deleted_tenants().read(&name).await?.is_none() {
        service.admin.retirement.retire_missing_tenants().await?;
    }
    let deleted = records
        .deleted_tenants()
        .read(&name)
        .await?
        .ok_or_else(|| tenant_not_found(&name))?;

    if !deleted.is_purging {
        records
            .audit_log()
            .add_entry(&caller.describe_change("tenant.purged", name.as_str(), ""))
            .await?;
        records
            .deleted_tenants()
            .put(&DeletedTenant {
                is_purging: true,
                ..deleted
            })
            .await?;
    }

    let waiting_for = match tokio::time::timeout(
        RESPONSE_TIME,
        Box::pin(service.admin.purger.continue_purge(&name)),
    )
    .await
    {
        Ok(Ok(waiting_for)) => waiting_for,
        Ok(Err(error)) => Some(format!("a server: {}", error.detail())),
        Err(_elapsed) => Some("the removal of its records".to_owned()),
    };
    Ok((
        if waiting_for.is_some() {
            StatusCode::ACCEPTED
        } else {
            StatusCode::OK
        },
        Json(PurgeProgress { waiting_for }),
    ))
}

/// Removes everything that deleted tenants have left.
pub struct TenantPurger {
    pub(super) context: Context,
    pub(super) applier: ApplierClient,
    pub(super) catalog: Arc<CatalogLog>,
    pub(super) retirement: Arc<TenantRetirement>,
    pub(super) writer: Arc<TaskWriter>,
}

impl TenantPurger {
    /// Retires tenants that are deleted without a record, and continues purges, in one replica at a time.
    pub async fn finish_deletions_regularly(&self, shutdown: &CancellationToken) {
        let retired = OnceCell::new();
        let watch = self.context.watch_changes(TENANT_CHANGES);
        let turn = Turn::new(&self.context, ServiceLease::TenantPurge);

        Periodic::every("tenant_purge", SEARCH_INTERVAL)
            .run_in_turn(turn, shutdown, || async {
                let retirement = retired
                    .get_or_try_init(|| Box::pin(self.retirement.retire_missing_tenants()))
                    .await;
                self.continue_purges(&watch).await?;
                retirement.map(drop)
            })
            .await;
    }

    async fn continue_purges(&self, watch: &ChangeWatch) -> Result<(), HttpError> {
        let Some(started) = watch.begin_read().await? else {
            return Ok(());
        };
        let mut purging = self.context.records.deleted_tenants().list().await?;
        purging.retain(|tenant| tenant.is_purging);
        if purging.is_empty() {
            watch.complete_read(started);
        }

        let mut outage = Ok(());
        for tenant in purging {
            if let Err(error) = Box::pin(self.continue_purge(&tenant.name)).await {
                tracing::warn!(tenant = %tenant.name, error = error.detail(), "tenant not purged; trying again");
                if error.status() == StatusCode::SERVICE_UNAVAILABLE {
                    outage = Err(error);
                }
            }
        }
        outage
    }

    /// Returns the record of a tenant that is being purged. Each step checks it, because another replica may have
    /// finished, and a new tenant may have the name.
    async fn read_purging(&self, name: &TenantName) -> Result<Option<DeletedTenant>, blobs::Error> {
        Ok(self
            .context
            .records
            .deleted_tenants()
            .read(name)
            .await?
            .filter(|deleted| deleted.is_purging))
    }

    /// Returns what the purge waits for; `None` when it has finished.
    async fn continue_purge(&self, name: &TenantName) -> Result<Option<String>, HttpError> {
        let Some(deleted) = self.read_purging(name).await? else {
            return Ok(None);
        };
        if Timestamp::now() < deleted.deleted + TOKEN_CACHE_TIME {
            return Ok(Some("all services to refuse its tokens".to_owned()));
        }

        let had_contests = self.delete_contests(deleted).await?;
        if let Some(task) = Box::pin(self.purge_all_tasks(name)).await? {
            return Ok(Some(format!("the deletion of the task {}", task.id)));
        }
        if let Some(object) = self.delete_kept_objects(name).await? {
            return Ok(Some(format!("the cluster to delete {object}")));
        }

        if had_contests && self.catalog.read().await?.has_erasures() {
            return Ok(Some("tally to erase its contests".to_owned()));
        }
        let erasures = self.context.records.scaling().list_erasures().await?;
        if erasures
            .iter()
            .any(|(_, asked)| Timestamp::now() < *asked + AUTOSCALER_TIME)
        {
            return Ok(Some("the autoscaler to erase its history".to_owned()));
        }

        self.context
            .bus
            .delete_dead_letters(&|letter| is_about_tenant(letter, name))
            .await?;
        if self.read_purging(name).await?.is_some() {
            delete_uploads(&self.applier, name).await?;
            task_records::erase_tenant(&self.context.records, name).await?;
            self.context.records.deleted_tenants().forget(name).await?;
        }
        Ok(None)
    }

    /// Returns true if the tenant had any.
    async fn delete_contests(&self, mut deleted: DeletedTenant) -> Result<bool, blobs::Error> {
        let name = deleted.name.clone();
        while let Some(contest) = self.catalog.read().await?.list_owned(&name).next().cloned()
            && self.read_purging(&name).await?.is_some()
        {
            if !std::mem::replace(&mut deleted.had_contests, true) {
                self.context.records.deleted_tenants().put(&deleted).await?;
            }

            let id = self
                .catalog
                .last()
                .find_edition(&contest.name)
                .qualify(&contest.name);
            self.catalog
                .change(|catalog: &Catalog| {
                    let is_unchanged = catalog.by_name.get(&contest.name) == Some(&contest);
                    is_unchanged.then(|| {
                        CatalogChange::Event(CatalogEvent::Deleted(NameDigest::of(&contest.name)))
                    })
                })
                .await?;

            let revision = contest.revision.map(|revision| revision.to_string());
            let logged = LoggedContest {
                id,
                name: &contest.name,
                owner: Some(&name),
                revision,
            };
            logged.log_state("entrypoint", "deleted", "tenant purged", None);
        }
        Ok(deleted.had_contests)
    }

    /// Returns a task that is not deleted yet. A token may have created one just after the tenant's deletion.
    async fn purge_all_tasks(&self, tenant: &TenantName) -> Result<Option<TaskKey>, HttpError> {
        let records = &self.context.records;
        let mut after = None;
        let mut undeleted = None;
        loop {
            let ids = records.list_tasks(tenant, after, PAGE_SIZE).await?;
            if ids.is_empty() || self.read_purging(tenant).await?.is_none() {
                return Ok(undeleted);
            }

            after = ids.last().copied();
            let keys = ids
                .into_iter()
                .map(|id| TaskKey {
                    tenant: tenant.clone(),
                    id,
                })
                .collect();
            for key in purge_tasks(&self.context, keys).await? {
                if let Some(last) = History::read(records, &key).await?.last_command().await? {
                    self.writer.delete_for_server(&last, "purge").await?;
                }
                undeleted = Some(key);
            }
        }
    }

    /// Returns an object that still exists.
    async fn delete_kept_objects(&self, tenant: &TenantName) -> Result<Option<String>, HttpError> {
        let kept = self
            .context
            .records
            .deleted_tenants()
            .list_kept_objects(tenant)
            .await?;
        let mut existing = None;
        for kept in self
            .retirement
            .drop_inherited(tenant, kept)
            .await?
            .iter()
            .filter(|kept| !kept.is_handed_over)
        {
            if self.read_purging(tenant).await?.is_some() {
                let left = self.retirement.find_left_objects(kept, true).await?;
                // It may have contained scaling rules.
                for one in left
                    .iter()
                    .filter(|one| one.state == LeftState::Kept && one.object.kind == "ConfigMap")
                {
                    self.context
                        .records
                        .scaling()
                        .add_erasure(&one.object.namespace)
                        .await?;
                }
                existing = existing.or(left.into_iter().find(|one| one.state == LeftState::Kept));
            }
        }

        Ok(existing
            .map(|left| format!("{} in the namespace {}", left.object, left.object.namespace)))
    }
}

/// Returns true for a fact, a step or an event of the tenant.
fn is_about_tenant(letter: &DeadLetter, tenant: &TenantName) -> bool {
    fn names_tenant(value: &Value, tenant: &str) -> bool {
        let Some(fields) = value.as_object() else {
            return false;
        };
        fields.get("tenant").is_some_and(|name| name == tenant)
            || fields.values().any(|inner| names_tenant(inner, tenant))
    }
    letter
        .decode_data::<Value>()
        .is_some_and(|data| names_tenant(&data, tenant.as_str()))
}

/// Deletes the uploads of a tenant from the storage for tasks.
pub(super) async fn delete_uploads(
    applier: &ApplierClient,
    tenant: &TenantName,
) -> Result<(), HttpError> {
    let path = ["uploads", tenant.as_str()];
    bootstrap::read_answer(
        applier
            .call_storage(Method::DELETE, &path, &[], Default::default())
            .await?,
    )
    .await
}
