//! Finds a file below `{out}` that the commands of two pieces name, before either runs.

use std::collections::HashMap;

use pieces::{ListedPiece, PieceCommands, RawText, RunDescription, Template};

/// Number of names after which the search ends. The end of the run reports all conflicts anyway.
const MAX_NAMES: usize = 100_000;

pub(super) struct Collisions {
    template: Template,
    batch_size: u32,
    /// Index and label of the first piece with each name.
    owners: HashMap<RawText, (u32, String)>,
    pub warning: Option<String>,
}

impl Collisions {
    /// Returns `None` if the command cannot name such files.
    pub fn new(run: &RunDescription, commands: &PieceCommands) -> Option<Self> {
        let template = commands
            .shared()
            .filter(|template| template.uses_out())?
            .clone();
        Some(Self {
            template,
            batch_size: run.batch_size(),
            owners: HashMap::new(),
            warning: None,
        })
    }

    pub fn add(&mut self, listed: &ListedPiece) {
        if self.warning.is_some() || self.owners.len() > MAX_NAMES {
            return;
        }
        for path in self.template.list_out_files(listed) {
            let (index, label) = self
                .owners
                .entry(path.clone())
                .or_insert_with(|| (listed.index, listed.piece.label()));
            if listed.index - *index >= self.batch_size {
                self.warning = Some(format!(
                    "warning: the pieces `{label}` and `{}` both name {path}; if both write it, the run fails at its \
                     end, so give each piece its own names, for example with {{index}}",
                    listed.piece.label()
                ));
                return;
            }
        }
    }
}
