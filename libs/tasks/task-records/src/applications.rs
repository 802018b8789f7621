//! The Applications that each follower has reported, and the approvals that it has not used yet. They exist before their
//! tasks do.

use std::{collections::BTreeMap, sync::Arc};

use blobs::{Blobs, Error};
use jiff::{SignedDuration, Timestamp};
use sha2::{Digest, Sha256};
use task_model::{
    TaskName, TenantName,
    api::{ApplicationStatus, ApplicationsReport, CommitApproval},
};

use crate::{keys::APPLICATIONS, listing::skip_invalid};

/// Time after its last report at which a follower is forgotten.
const REPORT_LIFETIME: SignedDuration = SignedDuration::from_hours(30 * 24);

fn approval_key(tenant: &TenantName, name: &str) -> String {
    format!("{APPLICATIONS}{tenant}/approvals/{name}")
}

/// Reports and approvals of Applications.
pub struct ApplicationRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl ApplicationRecords {
    /// Replaces the report of the follower of this repository and folder.
    pub async fn put_applications(
        &self,
        tenant: &TenantName,
        report: &ApplicationsReport,
    ) -> Result<(), Error> {
        let follower = hex::encode(Sha256::digest(format!(
            "{}\n{}",
            report.repository, report.apps
        )));
        self.blobs
            .put_json(
                &format!("{APPLICATIONS}{tenant}/followers/{follower}"),
                report,
            )
            .await
    }

    /// Returns the Applications by name. Of several reports about a name, the newest counts. Deletes expired reports.
    pub async fn list_applications(
        &self,
        tenant: &TenantName,
    ) -> Result<Vec<ApplicationStatus>, Error> {
        let mut listed = self
            .blobs
            .list(&format!("{APPLICATIONS}{tenant}/"), None, usize::MAX)
            .await?;
        listed.sort_by_key(|blob| blob.modified);
        let (approvals, reports): (Vec<_>, Vec<_>) = listed
            .into_iter()
            .partition(|blob| blob.key.starts_with(&approval_key(tenant, "")));

        let mut found = BTreeMap::new();
        for blob in reports {
            if Timestamp::now().duration_since(blob.modified) > REPORT_LIFETIME {
                self.blobs.delete(&blob.key).await?;
                continue;
            }
            let read: Option<ApplicationsReport> =
                skip_invalid(self.blobs.read_json(&blob.key).await)?.flatten();
            for report in read.unwrap_or_default().applications {
                found.insert(
                    report.name.clone(),
                    ApplicationStatus {
                        report,
                        checked: blob.modified,
                        approval: None,
                    },
                );
            }
        }

        for blob in approvals {
            if let Some(status) = blob
                .key
                .rsplit('/')
                .next()
                .and_then(|name| found.get_mut(name))
            {
                status.approval = skip_invalid(self.blobs.read_json(&blob.key).await)?.flatten();
            }
        }

        Ok(found.into_values().collect())
    }

    /// Replaces the approval of an Application.
    pub async fn put_commit_approval(
        &self,
        tenant: &TenantName,
        name: &TaskName,
        approval: &CommitApproval,
    ) -> Result<(), Error> {
        self.blobs
            .put_json(&approval_key(tenant, name.as_str()), approval)
            .await
    }

    /// Returns the approval of an Application.
    pub async fn read_commit_approval(
        &self,
        tenant: &TenantName,
        name: &TaskName,
    ) -> Result<Option<CommitApproval>, Error> {
        let stored = self
            .blobs
            .read_json(&approval_key(tenant, name.as_str()))
            .await;
        Ok(skip_invalid(stored)?.flatten())
    }

    /// Deletes the approval of an Application, unless it is for another commit by now.
    pub async fn delete_commit_approval(
        &self,
        tenant: &TenantName,
        name: &TaskName,
        commit: &str,
    ) -> Result<(), Error> {
        let stored = self.read_commit_approval(tenant, name).await?;
        if stored.is_some_and(|approval| approval.commit == commit) {
            self.blobs
                .delete(&approval_key(tenant, name.as_str()))
                .await?;
        }

        Ok(())
    }
}
