//! Chooses the files that a cluster needs, and sends the parts that the server lacks.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs::{self, File},
    io::{BufWriter, Write as _},
    os::unix::fs::FileExt as _,
    path::{Component, Path, PathBuf},
};

use cli_base::failure::Failure;
use client::Client;
use computation::{FileRole, FileUpload, MAX_CLUSTER_PIECES, MAX_UPLOAD_FILES, PART_BYTES, UploadFile, digest_bytes};
use domain::limits::MAX_BODY_BYTES;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use pieces::{
    CommandLine, IoContext as _, Piece, PieceKind, PieceList, RawText, Template,
    format::{format_bytes, format_count},
    scripts::{find_named_files, is_executable},
    sources::FoundFiles,
};
use tempfile::NamedTempFile;

use super::{find_inputs, source::Source, warn};
use crate::{options::ComputationOptions, runs::StatusLine};

/// Number of parts that are sent at the same time.
const CONCURRENT_PARTS: usize = 6;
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
    /// What was added, for people: `200 files of --each (3.1 MiB)`.
    groups: Vec<String>,
    /// The working folder, without links.
    here: PathBuf,
    /// Keeps the file with the lines.
    _lines: Option<NamedTempFile>,
}

impl LocalFiles {
    /// Collects the files of the pieces, of `--input`, and those in the working folder that a command names.
    pub fn collect(
        source: &Source<'_>,
        list: Option<&mut PieceList>,
        template: &Template,
        options: &ComputationOptions,
    ) -> Result<Self, Failure> {
        let here = fs::canonicalize(".").during("read the working folder")?;
        let mut files = Self { files: vec![], groups: vec![], here, _lines: None };
        match (source, list) {
            (Source::Each(found), _) => files.add_found("--each", &options.pieces.each, found, FileRole::Each)?,
            (Source::Rows(path, copy), _) => files.add_list(path, copy.path(), FileRole::Rows)?,
            (Source::Lines(path), Some(list)) => {
                let copy = write_lines(list)?;
                files.add_list(path, copy.path(), FileRole::Lines)?;
                files._lines = Some(copy);
            }
            _ => {}
        }
        for (path, found) in find_inputs(options, MAX_UPLOAD_FILES)? {
            files.add_found(&format!("--input {}", RawText::from(&*path)), &[path], &found, FileRole::Input)?;
        }
        files.add_named(template, FileRole::Input)?;
        let shell = |text: &String| CommandLine::Shell(text.as_str().into());
        let split = options.split.iter().map(|text| Template::for_split(&shell(text)));
        for tool in split.chain(options.join.iter().map(|text| Template::for_join(&shell(text)))) {
            files.add_named(&tool?, FileRole::Tool)?;
        }
        files.refuse_shared_paths()?;
        let mut seen = HashSet::new();
        files.files.retain(|file| seen.insert((file.sent.path.clone(), file.sent.role)));
        Ok(files)
    }

    /// Fails if two different files would have the same path on the cluster.
    fn refuse_shared_paths(&self) -> Result<(), Failure> {
        let mut origins = HashMap::new();
        for file in self.files.iter().filter(|file| !matches!(file.sent.role, FileRole::Lines | FileRole::Rows)) {
            let first: &PathBuf = origins.entry(&file.sent.path).or_insert(&file.path);
            if *first != file.path && fs::canonicalize(first).ok() != fs::canonicalize(&file.path).ok() {
                let (first, second) = (RawText::from(&**first), RawText::from(&*file.path));
                let message = format!("{first} and {second} would both be {} on the cluster", file.sent.path);
                return Err(Failure::usage(message).hint("move or rename one of them"));
            }
        }
        Ok(())
    }

    fn add_file(&mut self, path: &Path, sent_as: &Path, role: FileRole) -> Result<u64, Failure> {
        let bytes = fs::metadata(path).on_path("read", path)?.len();
        let sent = UploadFile { path: sent_as.into(), role, bytes, executable: is_executable(path), parts: vec![] };
        self.files.push(LocalFile { path: path.to_owned(), sent });
        Ok(bytes)
    }

    fn add_list(&mut self, named: &Path, copy: &Path, role: FileRole) -> Result<(), Failure> {
        let bytes = self.add_file(copy, Path::new(named.file_name().unwrap_or("list".as_ref())), role)?;
        self.groups.push(format!("the list of pieces ({})", format_bytes(bytes)));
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
        let (mut bytes, mut moved) = (0, None);
        for path in found.paths() {
            let sent_as = self.relocate(path);
            let folder = folders.iter().find(|(folder, _)| sent_as.starts_with(folder)).map(|(_, real)| real);
            let target = fs::canonicalize(path).on_path("read", path)?;
            if folder.is_some_and(|folder| !target.starts_with(folder) && !target.starts_with(&self.here)) {
                let (link, target) = (RawText::from(path), RawText::from(&*target));
                return Err(Failure::usage(format!(
                    "{option}: {link} is a link to {target}, outside the working folder"
                ))
                .hint("to send such files, name them or use a pattern, such as 'FOLDER/*'"));
            }
            moved = moved.or_else(|| (sent_as != path).then(|| (RawText::from(path), RawText::from(&*sent_as))));
            bytes += self.add_file(path, &sent_as, role)?;
        }
        if let Some((path, sent_as)) = moved {
            warn(format!("{option}: on the cluster, paths start in the working folder: {path} becomes {sent_as}"));
        }
        self.groups.push(format!(
            "{} of {option} ({})",
            format_count(found.paths().len() as u64, "file"),
            format_bytes(bytes)
        ));
        Ok(())
    }

    fn add_named(&mut self, template: &Template, role: FileRole) -> Result<(), Failure> {
        for path in find_named_files(template).into_iter().map(|file| file.path) {
            let (shown, sent_as) = (RawText::from(&*path), self.relocate(&path));
            let is_needed_by_all = |file: &&LocalFile| file.sent.role == FileRole::Input || file.sent.role == role;
            let is_sent = self.files.iter().filter(is_needed_by_all).any(|file| file.sent.path.as_path() == sent_as);
            let is_inside = fs::canonicalize(&path).is_ok_and(|real| real.starts_with(&self.here));
            if path.is_relative() && is_inside && !is_sent {
                let bytes = self.add_file(&path, &sent_as, role)?;
                self.groups.push(format!("{shown} ({})", format_bytes(bytes)));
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
        self.files.first().map(|file| file.sent.role).filter(|role| !matches!(role, FileRole::Input | FileRole::Tool))
    }

    /// Returns the pieces of `--each` with their paths on the cluster.
    pub fn list_pieces(&self) -> Result<Option<PieceList>, Failure> {
        let mut list = PieceList::new(PieceKind::Files, MAX_CLUSTER_PIECES)?;
        for file in self.files.iter().filter(|file| file.sent.role == FileRole::Each) {
            list.push(&Piece(vec![file.sent.path.clone()]))?;
        }
        Ok(Some(list).filter(|list| list.count() > 0))
    }

    pub fn describe(&self) -> String {
        if self.groups.is_empty() { "no files".to_owned() } else { self.groups.join(", ") }
    }
}

fn write_lines(list: &mut PieceList) -> Result<NamedTempFile, Failure> {
    let action = "write the list of pieces to a temporary file";
    let copy = NamedTempFile::new().during(action)?;
    let mut writer = BufWriter::new(copy.as_file());
    for listed in list.read_pieces(false)? {
        writer.write_all(&listed?.piece.value().0).and_then(|()| writer.write_all(b"\n")).during(action)?;
    }
    writer.into_inner().map_err(std::io::IntoInnerError::into_error).during(action)?;
    Ok(copy)
}

impl LocalFile {
    fn read_part(&self, number: usize) -> Result<Vec<u8>, Failure> {
        let offset = number as u64 * PART_BYTES;
        let mut content = vec![0; PART_BYTES.min(self.sent.bytes - offset) as usize];
        File::open(&self.path).and_then(|file| file.read_exact_at(&mut content, offset)).on_path("read", &self.path)?;
        Ok(content)
    }
}

/// Sends the files, and returns the id of their upload.
pub async fn send_files(client: &Client, files: &LocalFiles) -> Result<String, Failure> {
    let (mut line, mut upload, mut places) = (StatusLine::new(), FileUpload::default(), BTreeMap::new());
    let (total, mut done) = (files.files.iter().map(|file| file.sent.bytes).sum(), 0);
    for file in &files.files {
        let mut sent = file.sent.clone();
        for number in 0..sent.bytes.div_ceil(PART_BYTES) as usize {
            let content = file.read_part(number)?;
            done += content.len() as u64;
            line.show_bar(done, total, || format!("reading {} of {}", format_bytes(done), format_bytes(total)));
            sent.parts.push(digest_bytes(&content));
            places.insert(sent.parts[number].clone(), (file, number, content.len() as u64));
        }
        upload.files.push(sent);
    }
    let is_too_long = || serde_json::to_vec(&upload).is_ok_and(|list| list.len() > MAX_BODY_BYTES);
    let too_long =
        || is_too_long().then(|| "the list of their names exceeds 8 MiB; pack them into archives".to_owned());
    if let Some(fault) = upload.find_fault().or_else(too_long) {
        return Err(Failure::usage(format!("the files cannot be sent: {fault}")));
    }
    let state = client.announce_upload(&upload).await?;
    let missing: Vec<_> = state.missing.iter().filter_map(|name| places.get_key_value(name)).collect();
    let (needed, mut done) = (missing.iter().map(|(_, (.., bytes))| bytes).sum(), 0);
    let send = async |(name, (file, number, bytes)): (&String, &(&LocalFile, usize, u64))| {
        client.send_part(&state.id, name, file.read_part(*number)?.into()).await?;
        Ok::<_, Failure>(*bytes)
    };
    let mut sent = std::pin::pin!(stream::iter(missing).map(send).buffer_unordered(CONCURRENT_PARTS));
    while let Some(bytes) = sent.try_next().await? {
        done += bytes;
        line.show_bar(done, needed, || format!("sent {} of {}", format_bytes(done), format_bytes(needed)));
    }
    if total > needed {
        line.print(&format!(
            "sent {}; the server had the other {}",
            format_bytes(needed),
            format_bytes(total - needed)
        ));
    }
    Ok(state.id.clone())
}
