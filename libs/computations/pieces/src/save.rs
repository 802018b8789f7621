//! Writes the files of a result into a folder: never outside it, never through a link, and never over somebody else's
//! file.

mod letter_case;

use std::{
    collections::HashSet,
    ffi::OsStr,
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Read, Seek as _, Write as _},
    os::fd::OwnedFd,
    path::{Component, Path, PathBuf},
};

use rustix::{
    fs::{
        AtFlags, FileType, Mode, OFlags, RenameFlags, Stat, fchmod, fstat, mkdirat, openat,
        renameat, renameat_with, statat, unlinkat,
    },
    io::Errno,
};
use sha2::{Digest as _, Sha256};
use walkdir::WalkDir;

use self::letter_case::Spellings;
use crate::{Extent, IoContext as _, PieceId, RawText, Result};

/// Maximum number of refused files that a report names.
const MAX_REPORTED_REFUSALS: usize = 10;
/// Maximum number of further entries of a folder that are searched for outdated files.
const MAX_FOREIGN_ENTRIES: usize = 100_000;
/// Bytes of an entry in the inventory: two hashes.
const ENTRY_BYTES: usize = 16;
/// Upper half of the second hash of an entry that names the owner of a file instead of its source.
const OWNER_MARK: u64 = 0x6f77_6e72;

/// Permissions of a file of a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permissions {
    /// Those that the piece gave it.
    Exact(u32),
    /// Those of any new file, or of a new program.
    Usual {
        /// True for a program.
        is_executable: bool,
    },
}

/// Outcome of saving.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SaveReport {
    /// Number of files that are in the folder now.
    pub saved: u64,
    /// Number of files that were not written.
    pub refused: u64,
    /// Reasons for the first of them.
    pub refusals: Vec<String>,
    /// The files in the folder that were saved earlier, are unchanged, and are not part of this result; sorted.
    pub outdated: Vec<RawText>,
}

impl SaveReport {
    /// Counts a file that was not written.
    pub fn refuse(&mut self, reason: String) {
        self.refused += 1;
        self.refusals
            .extend((self.refusals.len() < MAX_REPORTED_REFUSALS).then_some(reason));
    }
}

/// Takes the files of a result: a folder, or a bucket.
pub trait FileSink {
    /// Writes one file, which appears complete or not at all. If it was written from the same `source` before, its
    /// content is not even opened.
    fn save<R: Read>(
        &mut self,
        path: &RawText,
        permissions: Permissions,
        source: Option<Extent>,
        open: impl FnOnce() -> io::Result<R>,
    ) -> Result<()>;

    /// Creates a folder if necessary, and sets its permissions. Call it after saving the files in it.
    fn save_folder(&mut self, path: &RawText, mode: u32) -> Result<()>;
}

/// Writes files into a folder.
pub struct Saver {
    path: PathBuf,
    root: OwnedFd,
    overwrites: bool,
    /// Lists the files that were written into this folder.
    inventory: Option<File>,
    /// Entries of the inventory, sorted: a hash of each file as it was written, and one of where its content is stored.
    written: Vec<(u64, u64)>,
    /// Its entries with the working folders that have saved each file, sorted. Runs of one name share an inventory.
    owners: Vec<(u64, u64)>,
    /// The second hash of those of this run.
    owner: u64,
    /// Hashes of the files of the inventory that are part of this result.
    kept: Vec<u64>,
    /// The folders that the result names by themselves, such as empty ones.
    folders: HashSet<PathBuf>,
    spellings: Spellings,
    report: SaveReport,
}

/// A file in the folder.
struct Target<'t> {
    path: &'t RawText,
    folder: &'t OwnedFd,
    name: &'t OsStr,
}

impl Saver {
    /// Opens a folder, and creates it if necessary. With `overwrites`, any file may be replaced.
    pub fn open(folder: &Path, overwrites: bool) -> Result<Self> {
        let root = fs::create_dir_all(folder)
            .and_then(|()| File::open(folder))
            .on_path("create", folder)?
            .into();
        Ok(Self {
            path: folder.to_owned(),
            root,
            overwrites,
            inventory: None,
            written: vec![],
            owners: vec![],
            owner: 0,
            kept: vec![],
            folders: HashSet::new(),
            spellings: Spellings::default(),
            report: SaveReport::default(),
        })
    }

    /// Remembers the written files in an inventory. Those that it lists may be replaced, unless they have changed since.
    /// `owner` identifies the run among those that use this inventory.
    pub fn with_inventory(mut self, path: &Path, owner: &RawText) -> Result<Self> {
        let mut inventory = File::options()
            .read(true)
            .append(true)
            .create(true)
            .open(path)
            .on_path("write", path)?;

        let mut bytes = vec![];
        inventory.read_to_end(&mut bytes).on_path("read", path)?;
        let (entries, rest) = bytes.as_chunks::<ENTRY_BYTES>();
        inventory
            .set_len((bytes.len() - rest.len()) as u64)
            .on_path("write", path)?;

        let half = |entry: &[u8; ENTRY_BYTES], at: usize| {
            u64::from_le_bytes(std::array::from_fn(|byte| entry[at + byte]))
        };
        let mut entries: Vec<(u64, u64)> = entries
            .iter()
            .map(|entry| (half(entry, 0), half(entry, 8)))
            .collect();
        entries.sort_unstable();

        (self.owners, self.written) = entries
            .into_iter()
            .partition(|(_, second)| second >> 32 == OWNER_MARK);
        self.owner = OWNER_MARK << 32 | hash_numbers(&owner.0, &[]) >> 32;
        Ok(Self {
            inventory: Some(inventory),
            ..self
        })
    }

    /// Returns the report on saved and refused files.
    pub fn finish(mut self) -> SaveReport {
        SaveReport {
            outdated: self.list_outdated(),
            ..self.report
        }
    }

    /// Returns the same after removing the outdated files, and the folders that only they were in.
    pub fn finish_and_prune(mut self) -> Result<SaveReport> {
        let outdated = self.list_outdated();
        for path in &outdated {
            let removed = self.open_parent(path).and_then(|parent| match parent {
                Ok((folder, name)) => Ok(unlinkat(folder, name, AtFlags::empty())?),
                Err(reason) => Err(io::Error::other(reason)),
            });
            removed.on_path("remove", &self.path.join(path.as_path()))?;
            let mut folders = path
                .as_path()
                .ancestors()
                .skip(1)
                .take_while(|folder| !self.folders.contains(*folder));
            folders.all(|folder| unlinkat(&self.root, folder, AtFlags::REMOVEDIR).is_ok());
        }
        Ok(SaveReport {
            outdated,
            ..self.report
        })
    }

    fn list_outdated(&mut self) -> Vec<RawText> {
        self.kept.sort_unstable();
        let searched = if self.kept.len() < self.written.len() {
            self.written.len() + MAX_FOREIGN_ENTRIES
        } else {
            0
        };

        let entries = WalkDir::new(&self.path)
            .min_depth(1)
            .into_iter()
            .take(searched)
            .flatten();
        let mut outdated: Vec<RawText> = entries
            .filter_map(|entry| {
                let path = RawText::from(entry.path().strip_prefix(&self.path).ok()?);
                let file = hash_file(
                    &path,
                    &statat(&self.root, path.as_path(), AtFlags::SYMLINK_NOFOLLOW).ok()?,
                );
                (self.has_written(file)
                    && self.owns(file)
                    && self.kept.binary_search(&file).is_err())
                .then_some(path)
            })
            .collect();

        outdated.sort_unstable();
        outdated
    }

    /// Returns false if only runs of other working folders have saved a file. Earlier versions name no owner.
    fn owns(&self, file: u64) -> bool {
        self.owners.binary_search(&(file, self.owner)).is_ok()
            || self
                .owners
                .binary_search_by_key(&file, |(file, _)| *file)
                .is_err()
    }

    fn has_written(&self, file: u64) -> bool {
        self.written
            .binary_search_by_key(&file, |(file, _)| *file)
            .is_ok()
    }
}

impl FileSink for Saver {
    fn save<R: Read>(
        &mut self,
        path: &RawText,
        permissions: Permissions,
        source: Option<Extent>,
        open: impl FnOnce() -> io::Result<R>,
    ) -> Result<()> {
        let source = source.map_or(0, |extent| {
            hash_numbers(&[], &[extent.bundle, extent.offset, extent.bytes])
        });

        let saved = self.open_parent(path).and_then(|parent| {
            let (folder, name) = match parent {
                Ok(parent) => parent,
                Err(reason) => return Ok(Err(reason.to_owned())),
            };
            let Some(other_name) = self.spellings.avoid_twin(path, &folder)? else {
                let written = self.write_file(&Target { path, folder: &folder, name }, permissions, source, open)?;
                return Ok(written.map_err(str::to_owned));
            };

            let other_path = RawText::from(&*path.as_path().with_file_name(&other_name));
            let target = Target { path: &other_path, folder: &folder, name: &other_name };
            let outcome =
                self.write_file(&target, permissions, source, open)?.map_or("not written", |()| "written instead");
            Ok(Err(format!(
                "differs from another file only in case, which this disk ignores; {other_path} is {outcome}"
            )))
        });

        let is_saved = self.note_refusal(path, saved)?;
        if is_saved {
            self.report.saved += 1;
        }
        Ok(())
    }

    fn save_folder(&mut self, path: &RawText, mode: u32) -> Result<()> {
        self.folders.insert(path.as_path().to_owned());
        let inside = RawText::from(&*path.as_path().join("file"));
        let saved = self.open_parent(&inside).and_then(|parent| match parent {
            // A later result must still be able to replace the files.
            Ok((folder, _)) => set_mode(&folder, mode | 0o700).map(Ok),
            Err(reason) => Ok(Err(reason.to_owned())),
        });
        self.note_refusal(path, saved).map(drop)
    }
}

impl Saver {
    /// Returns true if there is no refusal.
    fn note_refusal(
        &mut self,
        path: &RawText,
        saved: io::Result<Result<(), String>>,
    ) -> Result<bool> {
        let Err(reason) = saved.on_path("write", &self.path.join(path.as_path()))? else {
            return Ok(true);
        };
        self.report.refuse(format!(
            "{}/{path} {reason}",
            RawText::from(self.path.components().as_path())
        ));
        Ok(false)
    }

    /// Opens the folder of a file one step at a time, so that no link is followed. The inner error is a refusal.
    fn open_parent<'p>(
        &self,
        path: &'p RawText,
    ) -> io::Result<Result<(OwnedFd, &'p OsStr), &'static str>> {
        let path = path.as_path();
        let is_inside = path
            .components()
            .all(|part| matches!(part, Component::Normal(_)));
        let (parent, name) = match (path.parent(), path.file_name()) {
            (Some(parent), Some(name)) if is_inside => (parent, name),
            _ => return Ok(Err("would be outside the folder")),
        };

        let mut folder = self.root.try_clone()?;
        for part in parent {
            mkdirat(&folder, part, Mode::from_raw_mode(0o777)).or_else(|error| {
                if error == Errno::EXIST {
                    Ok(())
                } else {
                    Err(error)
                }
            })?;

            let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
            folder = match openat(&folder, part, flags, Mode::empty()) {
                Err(Errno::LOOP | Errno::NOTDIR) => return Ok(Err("is below a link or a file")),
                opened => opened?,
            };
        }
        Ok(Ok((folder, name)))
    }

    fn write_file<R: Read>(
        &mut self,
        target: &Target<'_>,
        permissions: Permissions,
        source: u64,
        open: impl FnOnce() -> io::Result<R>,
    ) -> io::Result<Result<(), &'static str>> {
        let existing = match statat(target.folder, target.name, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => None,
            about => Some(about?),
        };

        let known = existing.as_ref().map(|about| hash_file(target.path, about));
        if known.is_some_and(|known| {
            source != 0 && self.written.binary_search(&(known, source)).is_ok()
        }) {
            self.kept.extend(known);
            return Ok(Ok(()));
        }

        let is_own = known.is_some_and(|known| self.has_written(known));
        let may_replace = is_own || self.overwrites;
        match existing.map(|about| FileType::from_raw_mode(about.st_mode)) {
            Some(FileType::Directory) => return Ok(Err("is a folder")),
            Some(FileType::RegularFile) | None => {}
            Some(_) if may_replace => {}
            Some(_) => return Ok(Err("is a link or a device")),
        }

        let mut part = PartFile::create(target.folder, permissions)?;
        io::copy(&mut open()?, &mut part.file)?;

        if existing.is_some() && !may_replace {
            let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
            let other = openat(target.folder, target.name, flags, Mode::empty()).map(File::from);
            let is_equal = other.map_or(Ok(false), |other| has_same_content(&part.file, &other))?;
            return Ok(if is_equal {
                Ok(())
            } else {
                Err("exists with other content, which this run did not write")
            });
        }

        if let Some(mut inventory) = self.inventory.as_ref() {
            let file = hash_file(target.path, &fstat(&part.file)?);
            inventory.write_all(
                &[file, self.owner, file, source]
                    .map(u64::to_le_bytes)
                    .concat(),
            )?;
        }

        part.publish(target.name, may_replace).map(Ok)
    }
}

/// A file that is being written. Removed when dropped, unless it was published.
struct PartFile<'f> {
    folder: &'f OwnedFd,
    name: Option<String>,
    file: File,
}

impl<'f> PartFile<'f> {
    fn create(folder: &'f OwnedFd, permissions: Permissions) -> io::Result<Self> {
        let name = format!(
            ".marea-{}-{}.part",
            std::process::id(),
            jiff::Timestamp::now().as_nanosecond()
        );
        let mode = match permissions {
            Permissions::Exact(_) => Mode::from_raw_mode(0o600),
            Permissions::Usual { is_executable } => {
                Mode::from_raw_mode(if is_executable { 0o777 } else { 0o666 })
            }
        };

        let file = openat(
            folder,
            &name,
            OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC,
            mode,
        )?;
        let part = Self {
            folder,
            name: Some(name),
            file: file.into(),
        };

        if let Permissions::Exact(mode) = permissions {
            set_mode(&part.file, mode)?;
        }
        Ok(part)
    }

    fn publish(mut self, target: &OsStr, may_replace: bool) -> io::Result<()> {
        let folder = self.folder;
        let name = self.name.clone().unwrap_or_default();
        let flags = if may_replace {
            RenameFlags::empty()
        } else {
            RenameFlags::NOREPLACE
        };
        match renameat_with(folder, &name, folder, target, flags) {
            // Some network file systems have no such flags.
            Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => {
                renameat(folder, &name, folder, target)?
            }
            renamed => renamed?,
        }
        self.name = None;
        Ok(())
    }
}

impl Drop for PartFile<'_> {
    fn drop(&mut self) {
        if let Some(name) = &self.name {
            // The error that led here is the one to report.
            let _ = unlinkat(self.folder, name, AtFlags::empty());
        }
    }
}

fn set_mode(file: impl std::os::fd::AsFd, mode: u32) -> io::Result<()> {
    match fchmod(
        file,
        Mode::from_raw_mode((mode & crate::bundle::PERMISSION_BITS) as _),
    ) {
        // Some disks have no permissions, and a folder may be somebody else's.
        Ok(()) | Err(Errno::PERM | Errno::NOTSUP | Errno::NOSYS) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn has_same_content(mut one: &File, other: &File) -> io::Result<bool> {
    one.rewind()?;
    let mut one = BufReader::new(one);
    let mut other = BufReader::new(other);
    loop {
        let a = one.fill_buf()?;
        let b = other.fill_buf()?;
        let length = a.len().min(b.len());
        if length == 0 || a[..length] != b[..length] {
            return Ok(a.is_empty() && b.is_empty());
        }
        one.consume(length);
        other.consume(length);
    }
}

/// Returns a hash that changes if somebody replaces or edits the file. Renaming keeps it.
fn hash_file(path: &RawText, about: &Stat) -> u64 {
    let numbers = [
        i128::from(about.st_ino),
        about.st_size.into(),
        about.st_mtime.into(),
        about.st_mtime_nsec.into(),
    ];
    hash_numbers(&path.0, &numbers.map(|number| number as u64))
}

fn hash_numbers(prefix: &[u8], numbers: &[u64]) -> u64 {
    let hash = numbers
        .iter()
        .fold(Sha256::new_with_prefix(prefix), |hash, number| {
            hash.chain_update(number.to_le_bytes())
        });
    PieceId::from_hash(hash).to_number()
}
