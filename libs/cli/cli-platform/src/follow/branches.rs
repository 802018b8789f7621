//! The newest commits of a repository's branches and tags at one moment.

use std::sync::Arc;

use cli_base::failure::Failure;
use parking_lot::Mutex;

use super::{
    repository::{References, Repository},
    snapshot::Head,
};

pub(super) struct Branches {
    repository: Arc<Repository>,
    references: References,
    /// Tasks with the same commit share its download.
    heads: Mutex<Vec<Arc<Head>>>,
}

impl Branches {
    pub(super) async fn read(repository: &Arc<Repository>) -> Result<Arc<Self>, Failure> {
        Ok(Arc::new(Self {
            repository: repository.clone(),
            references: repository.list_references().await?,
            heads: Mutex::default(),
        }))
    }

    /// Returns the head of a branch or a tag; for `None`, of the default branch.
    pub(super) fn find_head(&self, branch: Option<&str>) -> Result<Arc<Head>, Failure> {
        let reference = self.references.find(branch, &self.repository)?;
        let mut heads = self.heads.lock();
        if let Some(shared) = heads.iter().find(|head| head.commit() == reference.commit) {
            return Ok(shared.clone());
        }

        let head = Head::new(&self.repository, reference);
        heads.push(head.clone());
        Ok(head)
    }
}
