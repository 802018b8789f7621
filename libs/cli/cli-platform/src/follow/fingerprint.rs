//! What a revision of `follow` was made from, besides the files of its commit. Pure.

use task_model::{State, status::RevisionStatus};

/// Option that changes only whether a revision succeeds.
const UNDO_EDITS: &str = "undo_edits=true";

/// Stored with each revision, as `VALUES/DEFINITION/HEAD/FILES?OPTIONS`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Fingerprint {
    /// Hash of the options that change the objects; `None` in a revision of a person or of an earlier version.
    pub values: Option<String>,
    /// Hash of the Application; empty without one.
    pub definition: String,
    /// Newest commit of the branch when the revision was sent.
    pub head: String,
    /// Hash of the files, which recognizes them in a shallow or rewritten history; empty until they are checked out.
    pub files: String,
    /// Options of the revision, as the pairs of a query.
    pub options: Vec<String>,
}

impl Fingerprint {
    pub(super) fn read(revision: &RevisionStatus) -> Self {
        let (inputs, options) = revision
            .provenance
            .fingerprint
            .split_once('?')
            .unwrap_or_default();
        let options = options.split_terminator('&').map(str::to_owned).collect();

        match inputs.split('/').collect::<Vec<_>>()[..] {
            [values, definition, head, files] => Self {
                values: Some(values.to_owned()),
                definition: definition.to_owned(),
                head: head.to_owned(),
                files: files.to_owned(),
                options,
            },
            _ => Self {
                head: revision.provenance.commit.clone(),
                options,
                ..Self::default()
            },
        }
    }

    pub(super) fn encode(&self) -> String {
        let Self {
            values,
            definition,
            head,
            files,
            options,
        } = self;
        format!(
            "{}/{definition}/{head}/{files}?{}",
            values.as_deref().unwrap_or_default(),
            options.join("&")
        )
    }

    /// Returns true if a revision was sent with other options.
    pub(super) fn has_other_options(&self, revision: &RevisionStatus) -> bool {
        let counts = |option: &&String| *option != UNDO_EDITS || revision.state == State::Failed;
        !self
            .options
            .iter()
            .filter(counts)
            .eq(Self::read(revision).options.iter().filter(counts))
    }
}
