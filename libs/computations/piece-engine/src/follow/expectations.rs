//! What the words of a command say about a piece that is about to be observed.

use std::path::PathBuf;

use pieces::{
    ListedPiece, PieceCommands, RawText, SeenPath, Template, Usage,
    template::names::{NameKind, Names, remove_dots},
};

use super::{Follower, is_executable};

impl Follower<'_> {
    /// Returns the programs that all pieces probably run.
    pub fn list_shared_programs(&self) -> Vec<PathBuf> {
        self.code
            .iter()
            .map(|(file, _)| file.path.clone())
            .filter(|path| is_executable(path))
            .collect()
    }

    /// Returns the programs that only this piece probably runs.
    pub fn list_own_programs(&self, listed: &ListedPiece) -> Vec<PathBuf> {
        let is_own = |name: &pieces::template::names::Name| {
            name.kind == NameKind::Program
                && (!name.is_shared() || self.commands.shared().is_none())
        };
        if self.commands.shared().is_some() && !self.names.known.iter().any(is_own) {
            return vec![];
        }

        self.with_names(listed, |_, names, values| {
            let files = names
                .known
                .iter()
                .filter(|name| is_own(name))
                .flat_map(|name| self.finder.find(name, values).to_vec());
            files
                .map(|file| file.path)
                .filter(|path| is_executable(path))
                .collect()
        })
    }

    /// Returns the patterns that the shell of a piece expands; none unless they are all known.
    pub fn list_patterns(&self, listed: &ListedPiece) -> Vec<RawText> {
        self.with_names(listed, |template, names, values| {
            let is_known = template.is_shell()
                && names.unknown.is_empty()
                && names
                    .known
                    .iter()
                    .all(|name| name.kind != NameKind::Sourced);
            if !is_known {
                return vec![];
            }
            names
                .known
                .iter()
                .filter_map(|name| name.fill_pattern(values))
                .collect()
        })
    }

    /// Selects the files of `--each` among the paths of a piece.
    pub fn select_own_files<'p>(
        &self,
        listed: &ListedPiece,
        paths: &'p [SeenPath],
    ) -> impl Iterator<Item = &'p SeenPath> {
        let file = self
            .kind
            .is_file(0)
            .then(|| remove_dots(listed.piece.value().as_path()));
        paths.iter().filter(move |seen| {
            seen.usage == Usage::Input && file.as_deref() == Some(seen.path.as_path())
        })
    }

    fn with_names<T: Default>(
        &self,
        listed: &ListedPiece,
        read: impl FnOnce(&Template, &Names, &[Vec<u8>]) -> T,
    ) -> T {
        let Ok(template) = self.commands.select(&listed.piece) else {
            return T::default();
        };
        let values = template.list_values(listed.index, &listed.piece);
        match self.commands {
            PieceCommands::Same(_) => read(&template, &self.names, &values),
            PieceCommands::Listed => read(&template, &self.finder.list_names(&template), &values),
        }
    }
}
