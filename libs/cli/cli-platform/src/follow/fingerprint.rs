//! What a revision of `follow` was made from, besides the files of its commit. Pure.

use task_model::status::RevisionStatus;

/// Options that still matter after a revision has succeeded. All others decide only whether it does.
const LASTING_OPTIONS: [&str; 4] = ["delete_after=", "keep_objects=", "no_prune=", "target="];
/// Options that delete something if they are added.
const PRUNING_OPTIONS: [&str; 2] = ["prune_volumes=true", "prune_cluster_wide=true"];
/// Stands among the options of a revision that prunes nothing, because another task may take one of its objects.
const HANDS_OVER: &str = "hands_over=true";

/// Stored with each revision, as `VALUES/DEFINITION/HEAD/FILES?OPTIONS`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Fingerprint {
    /// Hash of the options that change the objects; `None` in a revision of a person or of an earlier version.
    pub values: Option<String>,
    /// Hash of the Application, and of the versions of charts and further repositories; empty without any.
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

    pub(super) fn hands_over(&self) -> bool {
        self.has_option(HANDS_OVER)
    }

    pub(super) fn mark_hand_over(&mut self) {
        self.options.push(HANDS_OVER.to_owned());
    }

    /// Returns true if these options may give another result than those that were `sent`.
    pub(super) fn has_other_options(&self, sent: &Self, has_failed: bool) -> bool {
        let counts = |option: &&String| {
            let is_lasting = LASTING_OPTIONS.iter().any(|key| option.starts_with(key));
            is_lasting || (has_failed && *option != HANDS_OVER)
        };

        !self
            .options
            .iter()
            .filter(counts)
            .eq(sent.options.iter().filter(counts))
            || PRUNING_OPTIONS
                .iter()
                .any(|option| self.has_option(option) && !sent.has_option(option))
    }

    fn has_option(&self, wanted: &str) -> bool {
        self.options.iter().any(|option| option == wanted)
    }
}
