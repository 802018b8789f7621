//! Source of a server that does not exist. On its simulated cluster, `marea up` gives tasks the addresses of such
//! servers.

use async_trait::async_trait;
use scaling::{Measurement, MissingReason, Query};
use url::Url;

use super::{PodValues, Source, SourceError};

/// Domain in which no server can exist, according to RFC 2606.
const RESERVED_DOMAIN: &str = ".invalid";

/// Returns true if no server can have this URL.
pub(super) fn is_placeholder(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| {
        url.host_str()
            .is_some_and(|host| host.ends_with(RESERVED_DOMAIN))
    })
}

/// Source without values. It looks up no name.
pub(super) struct PlaceholderSource;

#[async_trait]
impl Source for PlaceholderSource {
    async fn measure(&self, _query: &Query) -> Result<Measurement, SourceError> {
        Ok(Measurement::Missing(MissingReason::Simulated))
    }

    async fn measure_pods(
        &self,
        _query: &Query,
        _pod_label: &str,
    ) -> Result<PodValues, SourceError> {
        Ok(PodValues::new())
    }

    async fn has_work_in_progress(&self, _query: &Query) -> Result<bool, SourceError> {
        Ok(false)
    }
}
