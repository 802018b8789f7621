//! A stack with a tenant and its tokens, whose replicas are recorded.

use std::{net::Ipv4Addr, time::Duration};

use anyhow::{Context, Result, bail};
use client::{Client, TokenRequest};
use serde_json::{Value, json};
use stack::{Stack, StackOptions, overlay};
use task_model::{Tenant, access::Scope};
use testkit::free_port;
use tokio::process::Command;

use super::{observe::Observer, rules, scaler::Scaler};
use crate::build::Build;

/// Kubernetes' default.
const AUTOSCALER_PERIOD: Duration = Duration::from_secs(15);
/// Tenant of the overlay.
const TENANT: &str = "demo";
/// Quota for ConfigMaps. The load creates two per task, more than the tenant's quota permits.
const CONFIG_MAPS: &str = "50000";

/// Running installation.
pub struct Cluster {
    /// Client with a token that may create tasks and cast ballots.
    pub client: Client,
    /// Token of `client`.
    pub token: String,
    /// Client with the administrator's token.
    pub admin: Client,
    /// Records the number of replicas.
    pub observer: Observer,
    /// Services and servers.
    pub stack: Stack,
}

/// Clients and token for the load.
struct Logins {
    admin: Client,
    tenant: Client,
    tenant_token: String,
}

impl Cluster {
    /// Starts everything.
    pub async fn start(scaler: Scaler) -> Result<Self> {
        // A valid token; the servers end with this run.
        let admin_token = format!("mrt_{}_{}", "0123456789ab", "0123456789abcdef".repeat(4));
        let options = StackOptions {
            listen: (Ipv4Addr::LOCALHOST, free_port()).into(),
            programs: Build::current()?.programs,
            autoscaler_period: AUTOSCALER_PERIOD,
            metrics_interval: None,
            scales_without_backlog: false,
            patches: list_patches(scaler),
            objects: vec![overlay::create_secret("marea-admin", "token", &admin_token)],
        };
        let stack = Box::pin(Stack::start(options)).await?;

        let observer = Observer::start(stack.kubernetes.client().await, stack.pods.clone());
        if scaler == Scaler::Rules {
            rules::replace_rules(
                &stack.pods,
                &rules::mirror_autoscalers(&stack.prometheus.url)?,
            )?;
        }

        let logins = create_tenant(&stack.front.url, &admin_token).await?;
        Ok(Self {
            client: logins.tenant,
            token: logins.tenant_token,
            admin: logins.admin,
            observer,
            stack,
        })
    }

    /// Returns the number of messages in a service's queues, according to the broker.
    pub async fn depth(&self, service: &str) -> Result<f64> {
        let queues = self
            .stack
            .stores
            .rabbit
            .depths(0, "%2f")
            .await
            .map_err(anyhow::Error::msg)?;
        let own = queues.iter().filter(|queue| {
            let name: &str = &queue.queue;
            match service {
                "tally" => name.starts_with("marea.ballots."),
                _ => name.trim_end_matches(".overflow").strip_prefix("marea.") == Some(service),
            }
        });
        let messages: u64 = own.map(|queue| queue.ready + queue.unacknowledged).sum();
        Ok(messages as f64)
    }

    /// Returns the address of the broker.
    pub fn amqp(&self) -> String {
        self.stack.stores.rabbit.url(0)
    }

    /// Pauses the broker.
    pub fn pause_broker(&self) {
        self.stack.stores.rabbit.pause(0);
    }

    /// Resumes the broker.
    pub fn resume_broker(&self) {
        self.stack.stores.rabbit.resume(0);
    }

    /// Runs kubectl in the namespace of the platform.
    pub async fn kubectl(&self, arguments: &[&str]) -> Result<()> {
        let mut command = Command::from(self.stack.kubernetes.kubectl().context("no kubectl")?);
        let output = command
            .args(["--namespace", "marea"])
            .args(arguments)
            .output()
            .await?;
        if !output.status.success() {
            bail!(
                "kubectl {}: {}",
                arguments.join(" "),
                String::from_utf8_lossy(&output.stderr)
            );
        }
        eprintln!("scaling: kubectl {}", arguments.join(" "));
        Ok(())
    }
}

fn list_patches(scaler: Scaler) -> Vec<Value> {
    let quota =
        json!([{"op": "replace", "path": "/spec/hard/count~1configmaps", "value": CONFIG_MAPS}]);
    let mut patches = vec![overlay::patch("ResourceQuota", ".*", &quota)];
    if scaler != Scaler::HorizontalPodAutoscalers {
        patches.push(overlay::leave_out("HorizontalPodAutoscaler", ""));
    }
    patches
}

/// Creates the tenant of `docs/operation/deploy.md`, and a token for it.
async fn create_tenant(front: &str, admin_token: &str) -> Result<Logins> {
    let admin =
        Client::new(front, Some(admin_token.to_owned()))?.retry_for(Duration::from_secs(30));
    let tenant: Tenant = serde_json::from_value(
        json!({"name": TENANT, "namespaces": [TENANT], "service_account": "marea-runner"}),
    )?;
    admin
        .put_tenant(&tenant, false)
        .await
        .context("no tenant")?;

    let scopes = [Scope::Read, Scope::Write, Scope::Ballots].into();
    let request = TokenRequest {
        tenant: tenant.name,
        scopes,
        expires: None,
        note: "load".to_owned(),
    };
    let token = admin
        .create_token(&request)
        .await
        .context("no token")?
        .token;
    Ok(Logins {
        tenant: admin.with_token(Some(token.clone())),
        admin,
        tenant_token: token,
    })
}
