//! Calls `helm` so that it sees the task's cluster, and never the one of the user's kubeconfig.

use cli_base::failure::Failure;
use task_model::Revision;
use tokio::sync::OnceCell;

use super::cluster::ClusterView;
use crate::program::{prepare_without_cluster, run_program};

/// Major and minor version of the user's Helm.
static VERSION: OnceCell<(u32, u32)> = OnceCell::const_new();

/// Values of `.Release`, and the cluster.
#[derive(Clone, Copy)]
pub(super) struct Release<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
    pub is_upgrade: bool,
    pub revision: Revision,
    pub definitions: &'a super::definitions::DefinitionRule,
    /// `None` without a server.
    pub cluster: Option<&'a ClusterView>,
}

/// Returns the options with which `helm template` asks the cluster of its kubeconfig.
///
/// # Errors
/// If Helm is missing, or too old for that.
pub(super) async fn list_cluster_options() -> Result<Vec<&'static str>, Failure> {
    let version = *VERSION.get_or_try_init(read_version).await?;
    if version < (3, 17) {
        return Err(Failure::usage(
            "`lookup` and `.Capabilities` need Helm 3.17 or later; update helm",
        ));
    }

    // Without the last one, an installation stops at objects that exist. Their owners are the server's business.
    let mut options = vec![
        "--dry-run=server",
        "--disable-openapi-validation",
        "--take-ownership",
    ];
    if version < (4, 0) {
        // Otherwise `.Capabilities` has every API that Helm knows, even those that the cluster no longer serves.
        options.push("--validate");
    }
    Ok(options)
}

async fn read_version() -> Result<(u32, u32), Failure> {
    let text = run_program(
        prepare_without_cluster("helm").args(["version", "--short"]),
        "render a chart",
    )
    .await?;

    let mut numbers = text
        .split(|c: char| !c.is_ascii_digit())
        .filter_map(|number| number.parse().ok());
    numbers
        .next()
        .zip(numbers.next())
        .ok_or_else(|| Failure::usage("`helm version --short` prints no version"))
}
