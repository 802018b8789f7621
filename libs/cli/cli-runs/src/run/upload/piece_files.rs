//! Chooses the files that lines, cells and filled placeholders name. Those come from data, so they stay within the working
//! folder, and are never hidden ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use computation::{PiecePath, PiecePathFinder};
use piece_engine::follow::list_matches;
use pieces::{ListedPiece, RawText};

/// Folders of programs and data that an image has itself.
const SYSTEM_FOLDERS: [&str; 8] = [
    "/bin", "/dev", "/etc", "/lib", "/opt", "/proc", "/sbin", "/usr",
];

/// Why something that a piece names is not sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Refusal {
    Hidden,
    LinkOutside,
    Outside,
    Absolute,
    Folder,
}

/// The files that the pieces name.
#[derive(Default)]
pub(super) struct PieceFileSearch {
    /// Those that may be sent.
    pub files: BTreeSet<PathBuf>,
    /// The first path that was refused for each reason.
    refused: BTreeMap<Refusal, PathBuf>,
}

impl PieceFileSearch {
    /// Adds the files of a piece. `here` is the working folder, and `is_sent` knows the files and folders that all pieces get.
    pub fn add_piece(
        &mut self,
        finder: &PiecePathFinder,
        listed: &ListedPiece,
        here: &Path,
        is_sent: &dyn Fn(&Path) -> bool,
    ) {
        let paths = finder
            .list_paths(listed)
            .into_iter()
            .flat_map(|path| match path {
                PiecePath::Plain(path) => vec![path],
                PiecePath::Pattern(pattern) => list_matches(&pattern),
            });

        for path in paths {
            if path.file_name().is_none() || self.files.contains(&path) || is_sent(&path) {
                continue;
            }

            match fs::metadata(&path)
                .ok()
                .filter(|about| about.is_file() || about.is_dir())
                .map(|about| judge(&path, about.is_dir(), here))
            {
                None | Some(Err(None)) => {}
                Some(Err(Some(refusal))) => _ = self.refused.entry(refusal).or_insert(path),
                Some(Ok(())) => _ = self.files.insert(path),
            }
        }
    }

    /// Returns a warning for each kind of path that is not sent.
    pub fn list_warnings(&self) -> impl Iterator<Item = String> {
        self.refused.iter().map(|(refusal, path)| {
            let path = RawText::from(&**path);
            let (kind, advice) = match refusal {
                Refusal::Hidden => ("hidden files", format!("add --input {}", path.quote())),
                Refusal::LinkOutside => {
                    ("links that leave the working folder", format!("add --input {}", path.quote()))
                }
                Refusal::Outside => ("files outside the working folder", "use --each, --input or --mount".to_owned()),
                Refusal::Absolute => ("absolute paths", "write them from the working folder".to_owned()),
                Refusal::Folder => ("folders", format!("add --input {}", path.quote())),
            };
            format!("pieces name {kind}, such as {path}, which are not sent; if the command reads them, {advice}")
        })
    }
}

/// Returns why an existing path is not sent; no reason if the image has its own.
fn judge(path: &Path, is_folder: bool, here: &Path) -> Result<(), Option<Refusal>> {
    let real = fs::canonicalize(path).map_err(|_| None)?;
    let is_hidden = |path: &Path| {
        path.iter()
            .any(|name| name.as_encoded_bytes().starts_with(b"."))
    };
    let leaves = path.is_absolute() || path.iter().any(|name| name == "..");

    Err(Some(match real.strip_prefix(here) {
        Ok(_) if path.is_absolute() => Refusal::Absolute,
        _ if SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
            || (leaves && is_folder) =>
        {
            return Err(None);
        }
        _ if leaves => Refusal::Outside,
        Err(_) => Refusal::LinkOutside,
        Ok(target) if is_hidden(path) || is_hidden(target) => Refusal::Hidden,
        Ok(_) if is_folder => Refusal::Folder,
        Ok(_) => return Ok(()),
    }))
}
