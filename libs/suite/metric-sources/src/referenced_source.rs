//! Source whose URL is in a Secret, a file or a variable, and may change at any time.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bootstrap::Secret;
use parking_lot::Mutex;
use scaling::{Measurement, Query, catalog::check_url};

use super::{
    PodValues, Source, SourceError, SourceFactory, SourceSettings,
    placeholder::{PlaceholderSource, is_placeholder},
};
use crate::credentials::URL_KEY;

#[cfg(test)]
mod tests;

/// Source that reads its URL before every query, and forwards the query to a source with this URL.
pub(super) struct ReferencedSource {
    factory: SourceFactory,
    settings: SourceSettings,
    current: Mutex<Option<CurrentSource>>,
}

/// URL that was read last, with its source or the reason why there is none.
struct CurrentSource {
    url: Secret,
    source: Result<Arc<dyn Source>, SourceError>,
}

impl ReferencedSource {
    pub(super) fn new(factory: SourceFactory, settings: SourceSettings) -> Self {
        Self {
            factory,
            settings,
            current: Mutex::default(),
        }
    }

    async fn find_source(&self) -> Result<Arc<dyn Source>, SourceError> {
        let url = self.settings.credential(URL_KEY).await?;
        self.open_source(url.ok_or_else(|| SourceError::setting(URL_KEY, "is required"))?)
    }

    /// Returns the source with a URL. Creates it if the URL has changed.
    fn open_source(&self, url: Secret) -> Result<Arc<dyn Source>, SourceError> {
        let mut current = self.current.lock();
        if let Some(known) = current.as_ref().filter(|known| known.url == url) {
            return known.source.clone();
        }
        let source = self.create_source(url.expose());
        *current = Some(CurrentSource {
            url,
            source: source.clone(),
        });
        source
    }

    /// Creates a source after the checks that a URL in a rule file goes through.
    fn create_source(&self, url: &str) -> Result<Arc<dyn Source>, SourceError> {
        check_url(url, self.factory.source_type.url_schemes())
            .map_err(|problem| SourceError::setting(URL_KEY, problem.message))?;
        if is_placeholder(url) {
            return Ok(Arc::new(PlaceholderSource));
        }
        (self.factory.create)(self.settings.with_text(URL_KEY, url))
    }
}

#[async_trait]
impl Source for ReferencedSource {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        self.find_source().await?.measure(query).await
    }

    async fn measure_pods(&self, query: &Query, pod_label: &str) -> Result<PodValues, SourceError> {
        self.find_source()
            .await?
            .measure_pods(query, pod_label)
            .await
    }

    async fn has_work_in_progress(&self, query: &Query) -> Result<bool, SourceError> {
        self.find_source().await?.has_work_in_progress(query).await
    }

    async fn find_work_delay(&self, query: &Query) -> Result<Duration, SourceError> {
        self.find_source().await?.find_work_delay(query).await
    }

    /// Waits with the current URL. Rules wait again after each round, so they follow a change.
    async fn wait_for_change(&self, query: &Query) {
        match self.find_source().await {
            Ok(source) => source.wait_for_change(query).await,
            Err(_) => std::future::pending().await,
        }
    }
}
