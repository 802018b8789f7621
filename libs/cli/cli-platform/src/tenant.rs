//! `tenant`: commands for tenants and their permissions.

mod deletion;
mod grants;
mod uses;

use cli_base::{
    CommandResult, failure::Failure, options::OutputFormat, report, table::Table, ui::Ui,
};
use client::Client;
use serde_json::json;
use task_model::{ExtraKind, Tenant, TenantName, access::Policy};

use self::deletion::Purge;
use crate::options::{TenantCommand, TenantOptions, WITHDRAW_ALL};

/// Runs the command `tenant`.
pub async fn run(client: &Client, command: TenantCommand, ui: &mut Ui) -> CommandResult {
    match command {
        TenantCommand::List => list(&client.tenants().await?, ui),
        TenantCommand::Show { name } => show_tenant(client, &name, ui).await,
        TenantCommand::Set { name, fields } => set_tenant(client, name, *fields, ui).await,
        TenantCommand::Delete { name, purge, yes } => {
            let purge = match (purge, yes) {
                (false, _) => Purge::No,
                (true, false) => Purge::Unconfirmed,
                (true, true) => Purge::Confirmed,
            };
            deletion::delete_tenant(client, &name, purge, ui).await
        }
    }
}

fn list(tenants: &[Tenant], ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(&json!({ "tenants": tenants }))? {
        return Ok(());
    }

    if ui.format == OutputFormat::Name {
        return Ok(tenants
            .iter()
            .try_for_each(|tenant| ui.print_line(&tenant.name))?);
    }
    if tenants.is_empty() {
        return Ok(ui.print_line("no tenants")?);
    }

    let mut table = Table::new(&["NAME", "POLICY", "NAMESPACES", "ALLOWED"]);
    for tenant in tenants {
        let policy = tenant.policy.to_string();
        let namespaces = tenant.namespaces.join(",");
        let allowed = list_permissions(tenant);
        table.row(vec![
            tenant.name.as_str().into(),
            policy.into(),
            namespaces.into(),
            allowed.into(),
        ]);
    }
    Ok(table.print(ui)?)
}

/// Returns the features and extra kinds that a tenant may use, separated by commas.
fn list_permissions(tenant: &Tenant) -> String {
    let features = serde_json::to_value(&tenant.allow).unwrap_or_default();
    let features = features
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|feature| feature.as_str());
    let kinds = tenant.extra_kinds.iter().map(|kind| kind.name.as_str());
    let cluster_wide = tenant.cluster_wide.then_some("cluster-wide");
    cluster_wide
        .into_iter()
        .chain(features)
        .chain(kinds)
        .collect::<Vec<_>>()
        .join(",")
}

async fn show_tenant(client: &Client, name: &TenantName, ui: &mut Ui) -> CommandResult {
    let tenant = client
        .tenant(name.as_str())
        .await
        .map_err(|e| Failure::with_list_hint(e, "tenant list"))?;
    if ui.format == OutputFormat::Name {
        return Ok(ui.print_line(&tenant.name)?);
    }
    // These formats have only the settings, so that `PUT /tenants/{name}` accepts them.
    if ui.print_json_or_yaml(&tenant)? {
        return Ok(());
    }
    ui.print_text(&manifests::to_yaml(
        &serde_json::to_value(&tenant).map_err(std::io::Error::other)?,
    ))?;
    Ok(ui.print_text(&uses::describe_use(
        &tenant,
        &client.get_tenant_use(name.as_str()).await,
    ))?)
}

/// Creates a tenant, or changes the given settings of an existing one.
async fn set_tenant(
    client: &Client,
    name: TenantName,
    fields: TenantOptions,
    ui: &mut Ui,
) -> CommandResult {
    let (mut tenant, is_new) = match client.tenant(name.as_str()).await {
        Ok(tenant) => (tenant, false),
        Err(error) if error.status() == Some(404) => (new_tenant(name), true),
        Err(error) if error.has_code("invalid-record") => {
            report!("warning: {error}; settings that you do not give get their defaults");
            (new_tenant(name), false)
        }
        Err(error) => return Err(error.into()),
    };

    let inherit_tasks = fields.inherit_tasks;
    let stored = tenant.clone();
    apply_options(&mut tenant, fields);
    if tenant.namespaces.is_empty() {
        return Err(Failure::usage(format!(
            "tenant `{}` does not exist yet, and a tenant needs at least one namespace of its own: --namespace NAME",
            tenant.name
        )));
    }

    match client.put_tenant(&tenant, inherit_tasks).await {
        Err(error) if grants::can_remedy(&error) => {
            // The server shows only the namespaces of a stored tenant.
            if stored.namespaces != tenant.namespaces {
                client
                    .put_tenant(
                        &Tenant {
                            extra_kinds: vec![],
                            allow: &tenant.allow
                                - &[task_model::access::Capability::DaemonSet].into(),
                            ..tenant.clone()
                        },
                        inherit_tasks,
                    )
                    .await?;
            }
            grants::grant_kinds(client, &tenant).await?;
        }
        result => drop(result?),
    }

    if !tenant.extra_kinds.is_empty() {
        // The server has completed the definitions.
        tenant = client.tenant(tenant.name.as_str()).await?;
    }

    uses::warn_about_namespaces(client, &tenant.name).await;
    let word = if is_new { "created" } else { "changed" };
    Ok(ui.print_result(
        &tenant,
        &tenant.name,
        format_args!("{word} tenant {}", tenant.name),
    )?)
}

fn new_tenant(name: TenantName) -> Tenant {
    Tenant {
        name,
        namespaces: vec![],
        every_namespace: false,
        policy: Policy::Baseline,
        allow: std::collections::BTreeSet::new(),
        ..Tenant::local()
    }
}

fn apply_options(tenant: &mut Tenant, fields: TenantOptions) {
    if !fields.namespaces.is_empty() {
        tenant.namespaces = fields.namespaces;
    }
    if !fields.allow.is_empty() {
        tenant.allow = fields.allow.into_iter().flatten().collect();
    }
    if !fields.allow_kinds.is_empty() {
        let named = fields
            .allow_kinds
            .into_iter()
            .filter(|name| name.as_str() != WITHDRAW_ALL);
        tenant.extra_kinds = named.map(ExtraKind::from).collect();
    }
    if !fields.domains.is_empty() {
        tenant.domains = fields
            .domains
            .into_iter()
            .filter(|domain| !domain.is_empty())
            .collect();
    }

    tenant.cluster_wide = fields.cluster_wide.unwrap_or(tenant.cluster_wide);
    tenant.policy = fields.policy.map_or(tenant.policy, Policy::from);
    tenant.max_replicas = fields.max_replicas.unwrap_or(tenant.max_replicas);
    tenant.max_tasks = fields.max_tasks.unwrap_or(tenant.max_tasks);
    tenant.max_queues = fields.max_queues.unwrap_or(tenant.max_queues);
    tenant.max_queue_bytes = fields.max_queue_bytes.unwrap_or(tenant.max_queue_bytes);
    tenant.max_storage_bytes = fields.max_storage_bytes.unwrap_or(tenant.max_storage_bytes);
    tenant.monthly_budget = fields
        .monthly_budget
        .map_or(tenant.monthly_budget, |budget| budget.0);
    if let Some(account) = fields.service_account {
        tenant.service_account = Some(account).filter(|name| name != WITHDRAW_ALL);
    }

    let requests = &mut tenant.default_requests;
    requests.cpu = fields.cpu.unwrap_or(std::mem::take(&mut requests.cpu));
    requests.memory = fields
        .memory
        .unwrap_or(std::mem::take(&mut requests.memory));
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Cli {
        #[command(subcommand)]
        command: TenantCommand,
    }

    #[test]
    fn features_kinds_domains_and_the_service_account_can_be_withdrawn() {
        let kind = ExtraKind::from(
            "jobsets.jobset.x-k8s.io"
                .parse::<task_model::ResourceName>()
                .expect("a name"),
        );
        let domains = vec!["shop.example.org".to_owned()];
        let service_account = Some("runner".to_owned());
        let mut tenant = Tenant {
            extra_kinds: vec![kind],
            domains,
            service_account,
            ..Tenant::local()
        };

        let arguments = [
            "--allow=none",
            "--allow-kind=none",
            "--domain=",
            "--service-account=none",
        ];
        let cli = Cli::try_parse_from(["tenant", "set", "shop"].into_iter().chain(arguments))
            .expect("valid");
        let TenantCommand::Set { fields, .. } = cli.command else {
            panic!("another command")
        };

        apply_options(&mut tenant, *fields);
        assert!(
            tenant.allow.is_empty() && tenant.extra_kinds.is_empty() && tenant.domains.is_empty(),
            "{tenant:?}"
        );
        assert_eq!(tenant.service_account, None);
    }
}
