//! Decides which addresses may be called. Pure.

use reqwest::Url;
use serde::{Deserialize, Serialize};

/// Entry of the setting `notify_hosts`: a host or `*.domain`, with or without a port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct HostPattern {
    /// Spelled as in a parsed address, without `*.`.
    host: String,
    has_wildcard: bool,
    /// `None` for any port.
    port: Option<u16>,
}

impl TryFrom<String> for HostPattern {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let invalid = || {
            format!(
                "`{text}` is not a host; expected hooks.example, *.example or hooks.example:8443"
            )
        };
        let authority = text.strip_prefix("*.").unwrap_or(&text);
        if authority.contains(['/', '\\', '@', '?', '#', '*']) {
            return Err(invalid());
        }

        // Each scheme hides its own default port.
        let parse = |scheme| Url::parse(&format!("{scheme}://{authority}")).map_err(|_| invalid());
        let url = parse("http")?;

        let has_wildcard = authority.len() < text.len();
        let host = if has_wildcard {
            url.domain()
        } else {
            url.host_str()
        };
        Ok(Self {
            host: host.ok_or_else(invalid)?.to_owned(),
            has_wildcard,
            port: url.port().or(parse("https")?.port()),
        })
    }
}

impl From<HostPattern> for String {
    fn from(pattern: HostPattern) -> Self {
        let port = pattern
            .port
            .map(|port| format!(":{port}"))
            .unwrap_or_default();
        format!(
            "{}{}{port}",
            if pattern.has_wildcard { "*." } else { "" },
            pattern.host
        )
    }
}

impl HostPattern {
    pub(super) fn allows(&self, url: &Url) -> bool {
        let has_host = if self.has_wildcard {
            url.domain()
                .and_then(|name| name.strip_suffix(&self.host))
                .is_some_and(|rest| rest.ends_with('.'))
        } else {
            url.host_str() == Some(&self.host)
        };
        has_host
            && self
                .port
                .is_none_or(|port| url.port_or_known_default() == Some(port))
    }
}
