//! How a run was started, for people who ask later.

use document::text::shorten_to_bytes;
use serde::{Deserialize, Serialize};

/// The command line and the state of the project at a start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "openapi", schema(as = RunOrigin))]
#[serde(default)]
pub struct Origin {
    /// The whole command line, as for a shell, without `--server`; at most 8 KiB.
    pub command_line: String,
    /// The Git commit of the working folder, with a remark if tracked files differed from it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
}

impl Origin {
    /// Maximum length of each text. The runner gets them in an environment variable.
    pub const MAX_BYTES: usize = 8 << 10;

    /// Cuts the texts to their maximum length.
    #[must_use]
    pub fn shorten(self) -> Self {
        let cut = |text: String| shorten_to_bytes(&text, Self::MAX_BYTES);
        Self {
            command_line: cut(self.command_line),
            commit: self.commit.map(cut),
        }
    }
}
