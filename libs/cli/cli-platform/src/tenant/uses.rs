//! Describes a tenant's limits and namespaces, as the server finds them.

use cli_base::{report, ui::escape_controls};
use client::Client;
use pieces::format::{format_bytes, format_cost, format_reserved_hours};
use task_model::{Tenant, TenantName, api::TenantUse};

/// Returns limits and use as comments of YAML.
pub(super) fn describe_use(tenant: &Tenant, used: &Result<TenantUse, client::Error>) -> String {
    let lines = match used {
        Ok(used) => list_uses(tenant, used),
        Err(error) => vec![format!("use: not known, because {error}")],
    };
    std::iter::once("\n".to_owned())
        .chain(
            lines
                .iter()
                .map(|line| format!("# {}\n", escape_controls(line))),
        )
        .collect()
}

fn list_uses(tenant: &Tenant, used: &TenantUse) -> Vec<String> {
    let month = &used.month;
    let max_tasks = if tenant.max_tasks == 0 {
        ", no limit".to_owned()
    } else {
        format!(" of {}", tenant.max_tasks)
    };
    let mut lines = vec![
        format!("tasks: {}{max_tasks}", used.tasks),
        format!(
            "storage of computations: at most {}",
            format_bytes(tenant.max_storage_bytes)
        ),
        format!(
            "reserved this month: {}",
            format_reserved_hours(month.total.hours)
        ),
    ];

    if let Some(cost) = month.total.cost {
        let budget = tenant
            .monthly_budget
            .map(|budget| format!(" of {}", format_cost(budget as f64, &month.currency)));
        lines.push(format!(
            "cost this month: {}{}",
            format_cost(cost, &month.currency),
            budget.as_deref().unwrap_or(", no budget")
        ));
    }

    lines.extend(
        used.cluster_problem
            .iter()
            .map(|problem| format!("namespaces: not known, because {problem}")),
    );

    for namespace in &used.namespaces {
        let state = namespace
            .problem
            .as_deref()
            .unwrap_or(if namespace.quotas.is_empty() {
                "no quota"
            } else {
                ""
            });
        lines.push(
            format!("namespace {}: {state}", namespace.name)
                .trim_end()
                .to_owned(),
        );
        lines.extend(
            namespace
                .quotas
                .iter()
                .map(|quota| format!("  {}: {} of {}", quota.resource, quota.used, quota.limit)),
        );
    }
    lines
}

/// Warns about each namespace that the tenant's tasks cannot use.
pub(super) async fn warn_about_namespaces(client: &Client, tenant: &TenantName) {
    // The tenant is saved, whether or not the cluster answers.
    let Ok(used) = client.get_tenant_use(tenant.as_str()).await else {
        return;
    };
    for namespace in &used.namespaces {
        if let Some(problem) = &namespace.problem {
            let text = escape_controls(&format!("the namespace `{}` {problem}", namespace.name));
            report!("warning: {text}; tasks there fail until `k8s/team` has created it");
        }
    }
}
