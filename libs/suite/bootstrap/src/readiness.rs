//! Checks behind `/readyz`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use futures::future::{BoxFuture, join_all};
use parking_lot::RwLock;
use tokio::time::{Instant, timeout};

/// Time limit for a check. Readiness probes must wait longer: those in `k8s/base` wait 3 s, because Kubernetes' default
/// of 1 s is too short.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// Age at which the metrics of the checks are outdated. Longer than the interval of readiness probes.
const MAX_METRICS_AGE: Duration = Duration::from_secs(12);

type Check = Arc<dyn Fn() -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

type WriteCheck = Arc<dyn Fn() -> BoxFuture<'static, Option<String>> + Send + Sync>;

/// Parts that do not answer or refuse writes, each with the reason.
pub type Outages = BTreeMap<&'static str, String>;

/// Problems of a part that works nevertheless, each with the reason.
pub type Details = BTreeMap<String, String>;

type DetailsSource = Arc<dyn Fn() -> Details + Send + Sync>;

/// Result of all checks.
#[derive(Debug, Clone, Default)]
pub struct ReadinessReport {
    /// Required parts that do not answer.
    pub missing: Outages,
    /// Other parts that do not answer.
    pub tolerated: Outages,
    /// Parts that answer, but refuse writes.
    pub refusing: Outages,
}

impl ReadinessReport {
    /// Returns the names of all parts that do not answer.
    pub fn list_silent_parts(&self) -> impl Iterator<Item = &'static str> {
        self.missing.keys().chain(self.tolerated.keys()).copied()
    }
}

/// Readiness of the parts that a process depends on. Cheap to clone.
#[derive(Clone, Default)]
pub struct Readiness {
    checks: Arc<RwLock<Vec<(&'static str, Check)>>>,
    write_checks: Arc<RwLock<Vec<(&'static str, WriteCheck)>>>,
    /// Parts that may be unavailable while the process is ready.
    tolerated: Arc<RwLock<BTreeSet<&'static str>>>,
    details: Arc<RwLock<Vec<(&'static str, DetailsSource)>>>,
    last_checked: Arc<RwLock<Option<Instant>>>,
}

impl Readiness {
    /// Adds a part that must be available before the process accepts work.
    pub fn add_check<F>(&self, name: &'static str, check: impl Fn() -> F + Send + Sync + 'static)
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        self.checks
            .write()
            .push((name, Arc::new(move || Box::pin(check()))));
    }

    /// Adds a check that returns the reason if a part refuses writes, for example because it is full. The process stays
    /// ready then, because it can still answer questions.
    pub fn add_write_check<F>(
        &self,
        name: &'static str,
        check: impl Fn() -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Option<String>> + Send + 'static,
    {
        self.write_checks
            .write()
            .push((name, Arc::new(move || Box::pin(check()))));
    }

    /// Keeps the process ready while this part is unavailable. `/readyz` still reports it. For parts without which the
    /// process can continue to work.
    pub fn tolerate(&self, name: &'static str) {
        self.tolerated.write().insert(name);
    }

    /// Adds problems within a part to `/readyz`, under `details`. These entries alone do not make the process unready.
    pub fn add_details(
        &self,
        name: &'static str,
        details: impl Fn() -> Details + Send + Sync + 'static,
    ) {
        self.details.write().push((name, Arc::new(details)));
    }

    /// Returns the details of every part that has any.
    pub fn details(&self) -> BTreeMap<&'static str, Details> {
        let all = self
            .details
            .read()
            .iter()
            .map(|(name, read_details)| (*name, read_details()))
            .collect::<Vec<_>>();
        all.into_iter()
            .filter(|(_, details)| !details.is_empty())
            .collect()
    }

    /// Checks the required parts, and returns the unavailable ones. The process is ready if the result is empty.
    pub async fn required_outages(&self) -> Outages {
        self.run_checks(|name| !self.is_tolerated(name)).await
    }

    /// Checks every part for the metrics, unless a probe has done so recently.
    pub(crate) async fn refresh_metrics(&self) {
        if self
            .last_checked
            .read()
            .is_none_or(|at| at.elapsed() >= MAX_METRICS_AGE)
        {
            self.check_all().await;
        }
    }

    /// Checks every part.
    pub async fn check_all(&self) -> ReadinessReport {
        *self.last_checked.write() = Some(Instant::now());
        let checks = self.write_checks.read().clone();
        let refusals = checks
            .iter()
            .map(async |(name, check)| (*name, timeout(CHECK_TIMEOUT, check()).await));
        let (outages, refusals) = tokio::join!(
            self.run_checks(|_| true),
            join_all(refusals.collect::<Vec<_>>())
        );

        let mut refusing = Outages::new();
        for (name, refusal) in refusals {
            let reason = if outages.contains_key(name) {
                None
            } else {
                refusal.ok().flatten()
            };
            metrics::gauge!("marea_dependency_refuses_writes", "dependency" => name)
                .set(u8::from(reason.is_some()));
            if let Some(reason) = reason {
                refusing.insert(name, reason);
            }
        }

        let (tolerated, missing) = outages
            .into_iter()
            .partition(|(name, _)| self.is_tolerated(name));
        ReadinessReport {
            missing,
            tolerated,
            refusing,
        }
    }

    fn is_tolerated(&self, name: &str) -> bool {
        self.tolerated.read().contains(name)
    }

    async fn run_checks(&self, is_wanted: impl Fn(&str) -> bool) -> Outages {
        let checks = self
            .checks
            .read()
            .iter()
            .filter(|(name, _)| is_wanted(name))
            .cloned()
            .collect::<Vec<_>>();
        let names: Vec<_> = checks.iter().map(|(name, _)| *name).collect();

        let results = checks.into_iter().map(|(name, check)| async move {
            let answer = timeout(CHECK_TIMEOUT, check()).await;
            let failed = answer
                .unwrap_or_else(|_| Err(format!("no answer within {CHECK_TIMEOUT:?}")))
                .err();
            failed.map(|reason| (name, reason))
        });
        let outages: Outages = join_all(results).await.into_iter().flatten().collect();

        for name in names {
            metrics::gauge!("marea_dependency_up", "dependency" => name)
                .set(u8::from(!outages.contains_key(name)));
        }
        outages
    }
}

impl fmt::Debug for Readiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.checks.read().iter().map(|(name, _)| name))
            .finish()
    }
}
