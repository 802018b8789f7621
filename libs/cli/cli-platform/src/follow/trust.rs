//! Decides which other repositories the files of a commit may make Git, Helm and kustomize read.

use std::path::Path;

use cli_base::{CommandResult, failure::Failure};

use crate::{
    argo::is_allowed,
    options::FollowOptions,
    rendering::{dependencies, schemas},
    repository_address::Address,
};

/// The other repositories that the follower reads, with its logins.
#[derive(Clone)]
pub(super) struct Trust {
    /// Patterns of `--allow-repo`.
    patterns: Vec<String>,
    /// True without `--apps`: the command names the task's files, and trusts the repositories that these name.
    covers_all: bool,
}

impl Trust {
    pub(super) fn from_options(options: &FollowOptions) -> Self {
        Self {
            patterns: options.allow_repo.clone(),
            covers_all: options.apps.is_none(),
        }
    }

    pub(super) fn covers_all(&self) -> bool {
        self.covers_all
    }

    pub(super) fn has_pattern_for(&self, address: &str) -> bool {
        is_allowed(&self.patterns, address)
    }

    /// Fails for an address that the follower may not read. `user` is the part of the commit that names it.
    pub(super) fn require(&self, address: &str, user: impl std::fmt::Display) -> CommandResult {
        if self.covers_all || self.has_pattern_for(address) {
            return Ok(());
        }

        Err(Failure::failed(format!(
            "{user} needs another repository; {}",
            Address(address.to_owned()).suggest_pattern()
        )))
    }

    /// Does the same for the missing dependencies of a chart, and for the addresses in its values schemas.
    pub(super) async fn require_for_chart(&self, chart: &Path) -> CommandResult {
        if self.covers_all {
            return Ok(());
        }

        let place = chart.display();
        for address in dependencies::list_download_addresses(chart).await? {
            self.require(&address, format_args!("the chart in {place}"))?;
        }

        let addresses = schemas::list_addresses(chart).map_err(|error| {
            Failure::failed(format!(
                "cannot read the values schemas of the chart in {place}: {error}"
            ))
        })?;
        for address in addresses {
            self.require(
                &address,
                format_args!("a values schema of the chart in {place}"),
            )?;
        }
        Ok(())
    }
}
