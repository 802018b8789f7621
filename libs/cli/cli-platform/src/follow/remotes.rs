//! The Git repositories and charts that a round of checks reads. Each is asked at most once per round, when a task first
//! needs it, so one that does not answer holds up only its own tasks.

use std::{collections::BTreeMap, sync::Arc};

use cli_base::failure::Failure;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::{
    branches::Branches,
    repository::Repository,
    snapshot::Head,
    source_versions::{SourceVersion, Versions},
    subject::Subject,
    trust::Trust,
};
use crate::{
    argo::{GitRevision, Origin},
    chart_repository::{ChartIndex, ChartReference, PulledChart},
    options::FollowOptions,
    repository_address::Address,
};

/// Limits the tasks whose sources are downloaded at the same time, because each runs programs.
static DOWNLOADS: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(8);

/// Results that several tasks share.
struct Memo<K, V>(Mutex<BTreeMap<K, Arc<MemoCell<V>>>>);

type MemoCell<V> = OnceCell<Result<Arc<V>, Failure>>;

/// The repositories as one round sees them.
pub(super) struct Remotes {
    followed: Arc<Branches>,
    /// Branch or tag of the command.
    branch: Option<String>,
    pub trust: Trust,
    earlier: Mutex<Downloads>,
    downloads: Mutex<Downloads>,
    branches: Memo<String, Branches>,
    indexes: Memo<String, ChartIndex>,
    charts: Memo<ChartReference, PulledChart>,
}

/// What the next round can use again.
#[derive(Clone, Default)]
pub(super) struct Downloads {
    clones: BTreeMap<String, Arc<Repository>>,
    /// Only those with an exact version.
    charts: BTreeMap<ChartReference, Arc<PulledChart>>,
}

impl Remotes {
    /// `earlier` are the downloads of the last round.
    pub(super) fn new(
        followed: Arc<Branches>,
        options: &FollowOptions,
        earlier: Downloads,
    ) -> Arc<Self> {
        Arc::new(Self {
            followed,
            branch: options.find_branch().map(str::to_owned),
            trust: Trust::from_options(options),
            earlier: Mutex::new(earlier),
            downloads: Mutex::default(),
            branches: Memo::new(),
            indexes: Memo::new(),
            charts: Memo::new(),
        })
    }

    /// Returns the downloads for the next round. With `drops_unused`, only those that this round has needed.
    pub(super) fn list_downloads(&self, drops_unused: bool) -> Downloads {
        let mut all = if drops_unused {
            Downloads::default()
        } else {
            self.earlier.lock().clone()
        };
        let own = self.downloads.lock().clone();
        all.clones.extend(own.clones);
        all.charts.extend(own.charts);
        all
    }

    /// Returns the newest commit of the command's own branch.
    pub(super) fn find_followed_head(&self) -> Result<Arc<Head>, Failure> {
        self.followed.find_head(self.branch.as_deref())
    }

    pub(super) async fn find_head(&self, revision: &GitRevision) -> Result<Arc<Head>, Failure> {
        let Some(address) = &revision.repository else {
            return self.followed.find_head(revision.name.as_deref());
        };

        self.branches
            .get(address, async || {
                let known = self.earlier.lock().clones.get(address).cloned();
                let repository =
                    known.map_or_else(|| Repository::new(Address(address.clone())), Ok)?;
                self.downloads
                    .lock()
                    .clones
                    .insert(address.clone(), repository.clone());
                Branches::read(&repository).await
            })
            .await?
            .find_head(revision.name.as_deref())
    }

    pub(super) async fn find_main_head(&self, subject: &Subject) -> Result<Arc<Head>, Failure> {
        match subject.find_main_revision() {
            Some(revision) => self.find_head(revision).await,
            None => self.find_followed_head(),
        }
    }

    /// # Errors
    /// If a repository does not answer, or lacks the version.
    pub(super) async fn find_versions(&self, subject: &Subject) -> Result<Versions, Failure> {
        let _turn = if subject.has_outside_source() {
            DOWNLOADS.acquire().await.ok()
        } else {
            None
        };
        let mut versions = Versions {
            head: self.find_main_head(subject).await?,
            sources: vec![],
            trust: self.trust.clone(),
        };

        for source in &subject.sources {
            versions.sources.push(match &source.origin {
                Origin::Git { revision, .. } if Some(revision) == subject.find_main_revision() => {
                    SourceVersion::Main
                }
                Origin::Git { revision, .. } => SourceVersion::Git(self.find_head(revision).await?),
                Origin::Chart(reference) => {
                    SourceVersion::Chart(Box::pin(self.pull_chart(reference)).await?)
                }
            });
        }

        Ok(versions)
    }

    async fn pull_chart(&self, reference: &ChartReference) -> Result<Arc<PulledChart>, Failure> {
        let chart = self
            .charts
            .get(reference, async || self.fetch_chart(reference).await)
            .await?;
        if reference.is_exact() {
            self.downloads
                .lock()
                .charts
                .insert(reference.clone(), chart.clone());
        }
        Ok(chart)
    }

    /// Returns the chart of the last round, or downloads it.
    async fn fetch_chart(&self, reference: &ChartReference) -> Result<Arc<PulledChart>, Failure> {
        if let Some(known) = self.earlier.lock().charts.get(reference) {
            return Ok(known.clone());
        }
        if reference.is_in_registry() {
            return Ok(Arc::new(reference.pull_from(None).await?));
        }
        let address = &reference.repository;
        let index = self
            .indexes
            .get(address, async || {
                Ok(Arc::new(ChartIndex::read(address).await?))
            })
            .await?;
        Ok(Arc::new(reference.pull_from(Some(&index)).await?))
    }
}

impl<K: Ord + Clone, V> Memo<K, V> {
    fn new() -> Self {
        Self(Mutex::default())
    }

    async fn get(
        &self,
        key: &K,
        read: impl AsyncFnOnce() -> Result<Arc<V>, Failure>,
    ) -> Result<Arc<V>, Failure> {
        let cell = self.0.lock().entry(key.clone()).or_default().clone();
        let result = cell.get_or_init(|| read()).await;
        result.as_ref().map(Arc::clone).map_err(copy_failure)
    }
}

/// Returns a failure with the same texts.
pub(super) fn copy_failure(failure: &Failure) -> Failure {
    Failure::failed(failure.message()).with_summary(failure.summary())
}
