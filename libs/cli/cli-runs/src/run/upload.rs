//! Chooses the files that a cluster needs.

mod piece_files;
mod transfer;

use std::{
    collections::{HashMap, HashSet},
    fs,
    io::{BufWriter, Write as _},
    path::{Component, Path, PathBuf},
};

use cli_base::failure::Failure;
use computation::{FileRole, MAX_CLUSTER_PIECES, MAX_UPLOAD_FILES, PiecePathFinder, UploadFile};
use piece_engine::{
    follow::{NamedFile, NamedFiles, is_executable},
    sources::FoundFiles,
};
use pieces::{
    IoContext as _, ListedPiece, Piece, PieceCommands, PieceKind, PieceList, RawText,
    RunDescription, Source,
    format::{format_bytes, format_count},
    sources::Separator,
};
use tempfile::NamedTempFile;

use self::piece_files::PieceFileSearch;
pub use self::transfer::{read_parts, send_files};
use super::{find_inputs, source::OpenSource, warn};
use crate::options::ComputationOptions;

/// Maximum number of the files that pieces name which the list of the sent files shows.
const MAX_LISTED_FILES: usize = 5;
/// Folder in which the workers of `marea.Pool` find the files of `--attach`.
const POOL_FOLDER: &str = ".marea-pool";
/// Folders of programs that an image has itself.
const SYSTEM_FOLDERS: [&str; 4] = ["/bin", "/opt", "/sbin", "/usr"];

struct LocalFile {
    /// Path on this computer.
    path: PathBuf,
    /// The file in the upload, without its parts.
    sent: UploadFile,
}

/// Files of a computation on this computer.
pub struct LocalFiles {
    files: Vec<LocalFile>,
    /// Descriptions of the added files, such as `200 files of --each (3.1 MiB)`.
    groups: Vec<String>,
    /// The working folder, without links.
    here: PathBuf,
    /// Keeps the files with the lines and the requirements.
    copies: Vec<NamedTempFile>,
}

impl LocalFiles {
    /// Collects the files of the pieces, of `--input`, and those in the working folder that a command names.
    pub fn collect(
        source: &OpenSource<'_>,
        mut list: Option<&mut PieceList>,
        run: &RunDescription,
        (commands, kind): (&PieceCommands, &PieceKind),
        options: &ComputationOptions,
    ) -> Result<Self, Failure> {
        let here = fs::canonicalize(".").during("read the working folder")?;
        let mut files = Self {
            files: vec![],
            groups: vec![],
            here,
            copies: vec![],
        };

        match (source, list.as_deref_mut()) {
            (OpenSource::Each(found), _) => {
                files.add_found("--each", &options.pieces.each, found, FileRole::Each)?
            }
            (OpenSource::Rows(path, copy), _) => {
                files.add_list(path, copy.path(), FileRole::Rows)?
            }
            (OpenSource::Chunks(_, text, _), _) => {
                let bytes = files.add_file(&text.locate(), &text.name, FileRole::Chunks)?;
                files
                    .groups
                    .push(format!("the text of --chunks ({})", format_bytes(bytes)));
            }
            (OpenSource::Lines(path, separator), Some(list)) => {
                let copy = write_lines(list, *separator)?;
                files.add_list(path, copy.path(), FileRole::Lines)?;
                files.copies.push(copy);
            }
            _ => {}
        }

        for (path, found) in find_inputs(options, MAX_UPLOAD_FILES)? {
            files.add_found(
                &format!("--input {}", RawText::from(&*path)),
                &[path],
                &found,
                FileRole::Input,
            )?;
        }
        options
            .pieces
            .attach
            .as_deref()
            .map_or(Ok(()), |folder| files.add_attached(folder))?;

        let search = NamedFiles::new(run.list_followed_variables());
        files.add_named(
            find_piece_files(&search, commands, list.as_deref_mut())?,
            None,
        )?;
        files.add_piece_files(list, run, &PiecePathFinder::new(run, commands, kind))?;
        for tool in run.check_split()?.into_iter().chain(run.check_join()?) {
            files.add_named(search.find_shared(&tool), Some(FileRole::Tool))?;
        }
        search.list_notes().into_iter().for_each(warn);

        files.refuse_shared_paths()?;
        let mut seen = HashSet::new();
        files
            .files
            .retain(|file| seen.insert((file.sent.path.clone(), file.sent.role)));
        Ok(files)
    }

    /// Adds the files that only some pieces name.
    fn add_piece_files(
        &mut self,
        list: Option<&mut PieceList>,
        run: &RunDescription,
        finder: &PiecePathFinder,
    ) -> Result<(), Failure> {
        let shared = self
            .files
            .iter()
            .filter(|file| matches!(file.sent.role, FileRole::Input | FileRole::Source));
        let shared: HashSet<PathBuf> = shared
            .flat_map(|file| file.sent.path.as_path().ancestors())
            .map(Path::to_owned)
            .collect();

        // The folders of the files of `--each` exist there, too.
        let each = self
            .files
            .iter()
            .filter(|file| file.sent.role == FileRole::Each);
        let folders: HashSet<&Path> = each
            .flat_map(|file| file.sent.path.as_path().ancestors().skip(1))
            .collect();
        let is_sent = |path: &Path| shared.contains(&self.relocate(path)) || folders.contains(path);

        let mut search = PieceFileSearch::default();
        let mut index = 0;
        let mut add = |base: Piece| {
            for piece in run.grid.combine(base) {
                search.add_piece(
                    finder,
                    &ListedPiece {
                        index,
                        piece,
                        ..ListedPiece::default()
                    },
                    &self.here,
                    &is_sent,
                );
                index += 1;
            }
        };

        match self.list_pieces()?.as_mut().or(list) {
            Some(list) => list
                .read_pieces(false)?
                .try_for_each(|listed| listed.map(|listed| add(listed.piece)))?,
            None if run.source == Source::Grid => add(Piece::default()),
            // Only the cluster knows these pieces.
            None => {}
        }
        search.list_warnings().for_each(warn);

        let bytes: u64 = search
            .files
            .iter()
            .map(|path| self.add_file(path, path, FileRole::Named))
            .sum::<Result<_, _>>()?;

        let names: Vec<String> = search
            .files
            .iter()
            .take(MAX_LISTED_FILES)
            .map(|path| RawText::from(&**path).to_string())
            .collect();
        let more = if search.files.len() > names.len() {
            ", …"
        } else {
            ""
        };

        let count = format_count(search.files.len() as u64, "file");
        let group = format!(
            "{count} that pieces name ({}{more}; {})",
            names.join(", "),
            format_bytes(bytes)
        );
        self.groups.extend((!names.is_empty()).then_some(group));
        Ok(())
    }

    /// Adds the folder of `marea.Pool`. Each piece names its own files in `items`, and all need the others.
    fn add_attached(&mut self, folder: &Path) -> Result<(), Failure> {
        let mut bytes = 0;
        for entry in walkdir::WalkDir::new(folder).sort_by_file_name() {
            let entry = entry
                .map_err(std::io::Error::from)
                .on_path("read", folder)?;
            if !entry.file_type().is_file() {
                continue;
            }
            let Ok(path) = entry.path().strip_prefix(folder) else {
                continue;
            };

            let role = if path.starts_with("items") {
                FileRole::Named
            } else {
                FileRole::Attached
            };
            bytes += self.add_file(entry.path(), &Path::new(POOL_FOLDER).join(path), role)?;
        }

        self.groups.push(format!(
            "the function and its items ({})",
            format_bytes(bytes)
        ));
        Ok(())
    }

    /// Adds the Python packages.
    pub fn add_requirements(&mut self, text: &str) -> Result<(), Failure> {
        if text.split_whitespace().any(has_login) {
            warn("the requirements contain a login, which is stored in plain text; write ${NAME} there, and add --secret NAME".to_owned());
        }
        let copy = NamedTempFile::new()
            .and_then(|mut file| file.write_all(text.as_bytes()).map(|()| file));
        let copy = copy.during("write the requirements to a temporary file")?;
        self.add_file(
            copy.path(),
            Path::new("requirements.txt"),
            FileRole::Requirements,
        )?;
        self.groups.push("the list of packages".to_owned());
        self.copies.push(copy);
        Ok(())
    }

    /// Fails if two different files would have the same path on the cluster.
    fn refuse_shared_paths(&self) -> Result<(), Failure> {
        let mut origins = HashMap::new();
        for file in self.files.iter().filter(|file| {
            !matches!(
                file.sent.role,
                FileRole::Lines | FileRole::Rows | FileRole::Chunks
            )
        }) {
            let first: &PathBuf = origins.entry(&file.sent.path).or_insert(&file.path);

            if *first != file.path
                && fs::canonicalize(first).ok() != fs::canonicalize(&file.path).ok()
            {
                let first = RawText::from(&**first);
                let second = RawText::from(&*file.path);
                let message = format!(
                    "{first} and {second} would both be {} on the cluster",
                    file.sent.path
                );
                return Err(Failure::usage(message).hint("move or rename one of them"));
            }
        }

        Ok(())
    }

    fn add_file(&mut self, path: &Path, sent_as: &Path, role: FileRole) -> Result<u64, Failure> {
        let bytes = fs::metadata(path).on_path("read", path)?.len();
        let sent = UploadFile {
            path: sent_as.into(),
            role,
            bytes,
            executable: is_executable(path),
            parts: vec![],
        };
        self.files.push(LocalFile {
            path: path.to_owned(),
            sent,
        });
        Ok(bytes)
    }

    fn add_list(&mut self, named: &Path, copy: &Path, role: FileRole) -> Result<(), Failure> {
        let bytes = self.add_file(
            copy,
            Path::new(named.file_name().unwrap_or("list".as_ref())),
            role,
        )?;
        self.groups
            .push(format!("the list of pieces ({})", format_bytes(bytes)));
        Ok(())
    }

    fn add_found(
        &mut self,
        option: &str,
        arguments: &[PathBuf],
        found: &FoundFiles,
        role: FileRole,
    ) -> Result<(), Failure> {
        let folders: Vec<(PathBuf, PathBuf)> = arguments
            .iter()
            .filter(|path| path.is_dir())
            .filter_map(|path| Some((self.relocate(path), fs::canonicalize(path).ok()?)))
            .collect();

        let mut bytes = 0;
        let mut moved = None;
        for path in found.paths() {
            let sent_as = self.relocate(path);
            let folder = folders
                .iter()
                .find(|(folder, _)| sent_as.starts_with(folder))
                .map(|(_, real)| real);

            let target = fs::canonicalize(path).on_path("read", path)?;
            if folder.is_some_and(|folder| {
                !target.starts_with(folder) && !target.starts_with(&self.here)
            }) {
                let link = RawText::from(path);
                let target = RawText::from(&*target);
                return Err(Failure::usage(format!(
                    "{option}: {link} is a link to {target}, outside the working folder"
                ))
                .hint("to send such files, name them or use a pattern, such as 'FOLDER/*'"));
            }

            moved = moved.or_else(|| {
                (sent_as != path).then(|| (RawText::from(path), RawText::from(&*sent_as)))
            });
            bytes += self.add_file(path, &sent_as, role)?;
        }

        if let Some((path, sent_as)) = moved {
            warn(format!(
                "{option}: on the cluster, paths start in the working folder: {path} becomes {sent_as}"
            ));
        }

        self.groups.push(format!(
            "{} of {option} ({})",
            format_count(found.paths().len() as u64, "file"),
            format_bytes(bytes)
        ));
        Ok(())
    }

    /// Adds the files that a command names or loads. Without a role, all pieces need them.
    fn add_named(
        &mut self,
        mut named: Vec<NamedFile>,
        role: Option<FileRole>,
    ) -> Result<(), Failure> {
        let sent = self.files.iter().filter(|file| {
            matches!(file.sent.role, FileRole::Input | FileRole::Source)
                || Some(file.sent.role) == role
        });
        let mut sent: HashSet<PathBuf> = sent
            .map(|file| file.sent.path.as_path().to_owned())
            .collect();

        named.retain(|file| file.path.is_file() || file.path.is_dir());
        // A file has the role of its first mention.
        named.sort_by_key(|file| !file.is_whole_word);

        let mut seen = HashSet::new();
        for NamedFile {
            path,
            is_whole_word,
        } in named
            .into_iter()
            .filter(|file| seen.insert(file.path.clone()))
        {
            let shown = RawText::from(&*path);
            let sent_as = self.relocate(&path);
            let is_sent = sent.contains(&sent_as);
            let is_inside = fs::canonicalize(&path).is_ok_and(|real| real.starts_with(&self.here));

            if path.is_dir() {
                if path.is_relative()
                    && is_inside
                    && !self
                        .files
                        .iter()
                        .any(|file| file.sent.path.as_path().starts_with(&sent_as))
                {
                    warn(format!(
                        "the folder {shown} is not sent; if the command reads it, add --input {shown}"
                    ));
                }
            } else if path.is_relative() && is_inside && !is_sent {
                let role = role.unwrap_or(if is_whole_word {
                    FileRole::Input
                } else {
                    FileRole::Source
                });
                let bytes = self.add_file(&path, &sent_as, role)?;
                self.groups
                    .push(format!("{shown} ({})", format_bytes(bytes)));
                sent.insert(sent_as);
            } else if path.is_absolute() && (is_inside || is_sent) {
                warn(format!(
                    "the command names {shown}, which the cluster does not have; write {}",
                    RawText::from(&*sent_as)
                ));
            } else if !is_sent && !SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder)) {
                warn(format!(
                    "{shown} is outside the working folder, so it is not sent; to send it, add --input {shown}"
                ));
            }
        }

        Ok(())
    }

    /// Returns the path of a file on the cluster: relative, and with `..` only at its beginning.
    fn relocate(&self, path: &Path) -> PathBuf {
        let mut relocated = PathBuf::new();
        for part in path.strip_prefix(&self.here).unwrap_or(path).components() {
            match part {
                Component::ParentDir if relocated.file_name().is_some() => drop(relocated.pop()),
                Component::ParentDir | Component::Normal(_) => relocated.push(part),
                _ => {}
            }
        }
        relocated
    }

    pub fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Returns the role of the files that give the pieces.
    pub fn find_source(&self) -> Option<FileRole> {
        self.files
            .first()
            .map(|file| file.sent.role)
            .filter(|role| role.gives_pieces())
    }

    /// Returns the pieces of `--each` with their paths on the cluster.
    pub fn list_pieces(&self) -> Result<Option<PieceList>, Failure> {
        let mut list = PieceList::new(PieceKind::Files, MAX_CLUSTER_PIECES)?;
        for file in self
            .files
            .iter()
            .filter(|file| file.sent.role == FileRole::Each)
        {
            list.push(&Piece(vec![file.sent.path.clone()]))?;
        }
        Ok(Some(list).filter(|list| list.count() > 0))
    }

    pub fn describe(&self) -> String {
        if self.groups.is_empty() {
            "no files".to_owned()
        } else {
            self.groups.join(", ")
        }
    }
}

/// Returns whether `word` is a URL with a login that is written out.
fn has_login(word: &str) -> bool {
    word.split_once("://").is_some_and(|(_, rest)| {
        let host = rest.split('/').next().unwrap_or_default();
        host.contains('@') && host.contains(':') && !host.contains("${")
    })
}

/// Returns what the commands of the pieces name and load.
fn find_piece_files(
    search: &NamedFiles,
    commands: &PieceCommands,
    list: Option<&mut PieceList>,
) -> Result<Vec<NamedFile>, Failure> {
    let mut files = commands
        .shared()
        .map(|template| search.find_shared(template))
        .unwrap_or_default();

    let Some(list) = list else { return Ok(files) };
    let mut failure = None;
    let pieces = list
        .read_pieces(false)?
        .map_while(|listed| listed.map_err(|error| failure = Some(error)).ok());

    match commands.shared() {
        Some(template) => files.extend(search.find_own_code(template, pieces)),
        // A line that is no valid command fails as a piece.
        None => pieces
            .filter_map(|listed| commands.select(&listed.piece).ok())
            .for_each(|line| files.extend(search.find_line_code(&line))),
    }
    failure.map_or(Ok(files), |error| Err(error.into()))
}

fn write_lines(list: &mut PieceList, separator: Separator) -> Result<NamedTempFile, Failure> {
    let action = "write the list of pieces to a temporary file";
    let copy = NamedTempFile::new().during(action)?;
    let end = if separator == Separator::Null {
        b"\0"
    } else {
        b"\n"
    };

    let mut writer = BufWriter::new(copy.as_file());
    for listed in list.read_pieces(false)? {
        writer
            .write_all(&listed?.piece.value().0)
            .and_then(|()| writer.write_all(end))
            .during(action)?;
    }

    writer
        .into_inner()
        .map_err(std::io::IntoInnerError::into_error)
        .during(action)?;
    Ok(copy)
}
