//! Finds what a tenant leaves, and keeps it from later tenants: `GET /tenants/{name}/remains`.

use std::{collections::BTreeSet, sync::Arc};

use axum::{Json, extract::State};
use bootstrap::{
    ApplierClient, Caller, Context, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contest_records::{Catalog, CatalogChange, CatalogLog, GateChangeError, OrganizedContest};
use contests::gate::GateStep;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use task_history::History;
use task_model::{
    Problem, TaskKey, Tenant, TenantName,
    access::Scope,
    api::{KeptObjects, LeftObject, LeftState, TenantRemains},
};

use super::owned_namespaces::read_namespaces;
use crate::{
    EntrypointService, purge::find_kept_objects, reserved_tenants::is_reserved_tenant,
    visible::tenant_not_found,
};

/// Number of tasks that are read at the same time.
const CONCURRENT_READS: usize = 32;
/// Maximum number of objects that a refusal names.
const MAX_NAMED_OBJECTS: usize = 5;

/// List what a tenant leaves
///
/// Lists what stays when the tenant is deleted, until it is purged. Also works for a deleted tenant.
#[utoipa::path(
    get, path = "/tenants/{name}/remains", tag = "administration", operation_id = "tenant_remains",
    params(("name" = String, Path, description = "Name of the tenant.")),
    responses((status = 200, description = "The data that remains.", body = TenantRemains), Invalid, Denied, Absent),
)]
pub async fn list_remains(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<TenantName>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<TenantRemains>, HttpError> {
    caller.require_scope(Scope::Admin)?;

    let records = &service.context.records;
    let deleted = read_namespaces(records, &name).await?.is_none();
    let mut kept = Vec::new();
    if deleted {
        service.admin.retirement.retire_missing_tenants().await?;
        records
            .deleted_tenants()
            .read(&name)
            .await?
            .ok_or_else(|| tenant_not_found(&name))?;
    } else {
        kept = service.admin.retirement.search_kept_objects(&name).await?;
    }

    kept.extend(records.deleted_tenants().list_kept_objects(&name).await?);
    let objects = service
        .admin
        .retirement
        .describe_left_objects(&name, kept)
        .await?;
    Ok(Json(TenantRemains {
        deleted,
        objects,
        ..service.admin.retirement.count_remains(&name).await?
    }))
}

/// Records what deleted tenants have left, and hands it to their heirs.
pub struct TenantRetirement {
    pub(super) context: Context,
    pub(super) applier: ApplierClient,
    pub(super) catalog: Arc<CatalogLog>,
}

impl TenantRetirement {
    /// Returns what a tenant has in the records, which is everything but its objects.
    pub(super) async fn count_remains(
        &self,
        name: &TenantName,
    ) -> Result<TenantRemains, blobs::Error> {
        let records = &self.context.records;
        let (catalog, tasks, usage_days, versions, receivers) = tokio::try_join!(
            self.catalog.read(),
            records.list_tasks(name, None, usize::MAX),
            records.usage().count_usage_days(name),
            records.version_histories().list(name),
            records.receivers().list_receivers(name)
        )?;

        Ok(TenantRemains {
            contests: catalog
                .list_owned(name)
                .map(|contest| contest.name.clone())
                .collect(),
            tasks: tasks.len() as u64,
            usage_days: usage_days as u64,
            version_records: versions.len() as u64,
            receivers: receivers.len() as u64,
            ..TenantRemains::default()
        })
    }

    /// Reads from all tasks of a tenant which objects they have left.
    async fn search_kept_objects(
        &self,
        tenant: &TenantName,
    ) -> Result<Vec<KeptObjects>, blobs::Error> {
        let records = &self.context.records;
        let reads = stream::iter(records.list_tasks(tenant, None, usize::MAX).await?).map(
            |id| async move {
                find_kept_objects(
                    &History::read(
                        records,
                        &TaskKey {
                            tenant: tenant.clone(),
                            id,
                        },
                    )
                    .await?,
                )
                .await
            },
        );

        reads
            .buffer_unordered(CONCURRENT_READS)
            .try_filter_map(futures::future::ok)
            .try_collect()
            .await
    }

    /// Asks the clusters which of the objects exist, and lists them as unknown without an answer.
    async fn describe_left_objects(
        &self,
        tenant: &TenantName,
        kept: Vec<KeptObjects>,
    ) -> Result<Vec<LeftObject>, HttpError> {
        let mut left = BTreeSet::new();
        let mut has_answered = true;
        for kept in self.drop_inherited(tenant, kept).await? {
            if has_answered {
                match self.find_left_objects(&kept, false).await {
                    Ok(found) => {
                        left.extend(found);
                        continue;
                    }
                    Err(error) => {
                        tracing::debug!(%tenant, error = error.detail(), "left objects not read from the cluster");
                        has_answered = false;
                    }
                }
            }

            for object in kept.objects {
                left.insert(LeftObject {
                    object,
                    target: kept.target.clone(),
                    state: LeftState::Unknown,
                });
            }
        }

        Ok(left.into_iter().collect())
    }

    /// Leaves out the objects in namespaces that an administrator has given to another tenant. An object that any task
    /// has handed over stays only in that task's record.
    pub(super) async fn drop_inherited(
        &self,
        tenant: &TenantName,
        mut kept: Vec<KeptObjects>,
    ) -> Result<Vec<KeptObjects>, blobs::Error> {
        let mut others = self.context.records.access().list_tenants().await?;
        others.retain(|other| other.name != *tenant);

        let handed_over = kept.iter().filter(|one| one.is_handed_over);
        let handed_over: BTreeSet<_> = handed_over
            .flat_map(|one| {
                one.objects
                    .iter()
                    .map(|object| (one.target.clone(), object.clone()))
            })
            .collect();
        for one in &mut kept {
            one.objects.retain(|object| {
                one.is_handed_over || !handed_over.contains(&(one.target.clone(), object.clone()))
            });
            one.objects.retain(|object| {
                !others
                    .iter()
                    .any(|other| other.namespaces.contains(&object.namespace))
            });
        }

        kept.retain(|one| !one.objects.is_empty());
        Ok(kept)
    }

    pub(super) async fn find_left_objects(
        &self,
        kept: &KeptObjects,
        deletes: bool,
    ) -> Result<Vec<LeftObject>, HttpError> {
        let path = if deletes {
            "/internal/left-objects/deletion"
        } else {
            "/internal/left-objects"
        };
        bootstrap::read_answer(self.applier.post(path, kept).await?).await
    }

    /// Closes the contests of a deleted tenant, and records its remaining data. May be repeated.
    pub(super) async fn retire_tenant(&self, name: &TenantName) -> Result<(), HttpError> {
        let records = &self.context.records;
        let catalog = self.catalog.read().await?;
        for contest in catalog
            .list_owned(name)
            .filter(|contest| !contest.is_orphaned)
        {
            self.close_contest(contest, &catalog).await?;
        }
        self.set_orphaned(name, true).await?;

        if records.deleted_tenants().read(name).await?.is_none() {
            for kept in self.search_kept_objects(name).await? {
                records.deleted_tenants().put_kept_objects(&kept).await?;
            }
            records.deleted_tenants().create(name).await?;
        }

        // An administrator may have created it again meanwhile.
        if read_namespaces(records, name).await?.is_some() {
            self.adopt_remains(name).await?;
        }
        Ok(())
    }

    /// Retires the tenants whose deletion was interrupted, or was made by an earlier version.
    pub async fn retire_missing_tenants(&self) -> Result<(), HttpError> {
        let records = &self.context.records;
        let mut names = BTreeSet::from_iter(records.list_tenants_with_task_records().await?);
        for retired in records.deleted_tenants().list().await? {
            names.remove(&retired.name);
        }

        let catalog = self.catalog.read().await?;
        names.extend(
            catalog
                .by_name
                .values()
                .filter(|contest| !contest.is_orphaned)
                .map(|one| one.tenant.clone()),
        );

        for name in names.iter().filter(|name| !is_reserved_tenant(name)) {
            if read_namespaces(records, name).await?.is_none() {
                self.retire_tenant(name).await?;
            }
        }

        Ok(())
    }

    /// Gives a tenant what a deleted one of its name has left. Its contests stay closed.
    pub(super) async fn adopt_remains(&self, name: &TenantName) -> Result<(), blobs::Error> {
        self.set_orphaned(name, false).await?;
        self.context.records.deleted_tenants().forget(name).await
    }

    async fn set_orphaned(
        &self,
        tenant: &TenantName,
        is_orphaned: bool,
    ) -> Result<(), blobs::Error> {
        let find_change = |catalog: &Catalog| {
            let contest = catalog
                .list_owned(tenant)
                .find(|contest| contest.is_orphaned != is_orphaned)?;
            Some(CatalogChange::Organized(OrganizedContest {
                is_orphaned,
                ..contest.clone()
            }))
        };
        while find_change(&*self.catalog.read().await?).is_some() {
            self.catalog.change(find_change).await?;
        }
        Ok(())
    }

    async fn close_contest(
        &self,
        contest: &OrganizedContest,
        catalog: &Catalog,
    ) -> Result<(), blobs::Error> {
        let records = self
            .context
            .contest_records()
            .in_edition(catalog.find_edition(&contest.name));
        let Some(revision) = records.read_current_revision(&contest.name).await? else {
            return Ok(());
        };
        let period = records
            .read_definition(&contest.name, revision)
            .await?
            .map(|one| one.open)
            .unwrap_or_default();

        let closed = records
            .change_gate(&contest.name, |gate| {
                let now = Timestamp::now();
                if gate.is_closed_by_command(&period, now) {
                    return Err(());
                }
                // A command at the start of the schedule overrides that start.
                let times = [now]
                    .into_iter()
                    .chain(period.from.filter(|from| *from > now));
                gate.steps = times.map(|at| GateStep { open: false, at }).collect();
                Ok(())
            })
            .await;

        match closed {
            Err(GateChangeError::Store(error)) => Err(error),
            Ok(_) | Err(GateChangeError::Refused(())) => Ok(()),
        }
    }

    /// Fails if a namespace that is new to a tenant has objects of a deleted one.
    pub(super) async fn check_left_objects(
        &self,
        tenant: &Tenant,
        before: &[String],
    ) -> Result<(), HttpError> {
        let records = &self.context.records;
        for deleted in records.deleted_tenants().list().await? {
            let mut kept = records
                .deleted_tenants()
                .list_kept_objects(&deleted.name)
                .await?;
            for one in &mut kept {
                one.objects.retain(|object| {
                    tenant.namespaces.contains(&object.namespace)
                        && !before.contains(&object.namespace)
                });
            }
            let left = self.describe_left_objects(&deleted.name, kept).await?;
            let Some(first) = left.first() else { continue };

            let named: Vec<String> = left
                .iter()
                .take(MAX_NAMED_OBJECTS)
                .map(|one| one.object.to_string())
                .collect();
            let detail = format!(
                "the deleted tenant `{name}` has left {} in the namespace `{}`; remove that with `marea tenant delete \
                 {name} --purge`, or let this tenant have it: `?inherit_tasks=true`, or `--inherit-tasks` on the \
                 command line",
                named.join(", "),
                first.object.namespace,
                name = deleted.name,
            );
            let problem = Problem::error("namespace_taken", detail.clone()).at("namespaces");
            return Err(HttpError::conflict("namespace-taken", detail).with_problems(vec![problem]));
        }

        Ok(())
    }

    /// Returns true if the tenant had contests when this process last read the catalog.
    pub(super) fn has_contests(&self, name: &TenantName) -> bool {
        self.catalog.last().list_owned(name).next().is_some()
    }
}
