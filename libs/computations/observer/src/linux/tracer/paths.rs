//! Makes the paths of a process absolute, at the time of its call: the folders and links on the way may be gone later.

use std::{
    cell::RefCell,
    collections::HashSet,
    ffi::{CString, OsStr},
    fs::{self, File},
    io,
    os::unix::ffi::{OsStrExt as _, OsStringExt as _},
    path::Path,
};

use rustix::path::DecInt;

use super::ptrace::Tracee;

/// Linux follows this many links in a path.
const MAX_LINKS: usize = 40;

/// A path as a process has named it, with its links.
#[derive(Clone)]
pub(super) struct NamedPath {
    /// Without `.` and double slashes. It contains `..` only after a folder that does not exist.
    pub absolute: Vec<u8>,
    /// True if it began with `..`.
    pub is_relative: bool,
    /// The folders with links that it has left by `..`. Those links are no part of `absolute`.
    pub detours: Vec<Vec<u8>>,
}

fn to_path(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}

/// Returns the path of an open file. Programs that walk through folders need one for each call.
fn read_open_path(tracee: Tracee, file: i32) -> io::Result<Vec<u8>> {
    thread_local! {
        /// The folder with the open files of the latest tracee.
        static LATEST: RefCell<Option<(Tracee, File)>> = const { RefCell::new(None) };
    }

    let read = |folder: &File| {
        rustix::fs::readlinkat(folder, DecInt::new(file), vec![]).map(CString::into_bytes)
    };

    LATEST.with_borrow_mut(|latest| {
        // The folder of a thread that has ended is empty, even if another has its id.
        match latest
            .as_ref()
            .filter(|(own, _)| *own == tracee)
            .and_then(|(_, folder)| read(folder).ok())
        {
            Some(path) => Ok(path),
            None => Ok(read(
                &latest
                    .insert((tracee, File::open(format!("/proc/{}/fd", tracee.0))?))
                    .1,
            )?),
        }
    })
}

/// Appends a relative path to a folder. With `is_real`, the folder has no links.
fn append_path(
    mut folder: Vec<u8>,
    mut is_real: bool,
    text: &[u8],
    detours: &mut Vec<Vec<u8>>,
) -> Vec<u8> {
    folder.pop_if(|last| *last == b'/');
    for name in text
        .split(|byte| *byte == b'/')
        .filter(|name| !matches!(*name, b"" | b"."))
    {
        if name == b".."
            && !is_real
            && let Ok(real) = fs::canonicalize(to_path(&folder))
        {
            let named = std::mem::replace(&mut folder, real.into_os_string().into_vec());
            detours.extend(Some(named).filter(|named| *named != folder));
            is_real = true;
        }

        is_real &= name == b"..";
        if is_real {
            folder.truncate(memchr::memrchr(b'/', &folder).unwrap_or_default());
        } else {
            folder.push(b'/');
            folder.extend_from_slice(name);
        }
    }

    folder.extend(folder.is_empty().then_some(b'/'));
    folder
}

impl NamedPath {
    /// Returns the path of an open file, or for `AT_FDCWD` that of the working folder.
    pub fn of_open(tracee: Tracee, file: i32) -> io::Result<Self> {
        let absolute = match file {
            libc::AT_FDCWD => fs::read_link(format!("/proc/{}/cwd", tracee.0))?
                .into_os_string()
                .into_vec(),
            _ => read_open_path(tracee, file)?,
        };
        // Such as `pipe:[7]`.
        let is_file = absolute.starts_with(b"/");
        is_file
            .then(|| Self::new(absolute))
            .ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    pub fn new(absolute: Vec<u8>) -> Self {
        Self {
            absolute,
            is_relative: false,
            detours: vec![],
        }
    }

    /// Completes a path that may begin in an open folder.
    pub fn complete(tracee: Tracee, folder: i32, text: &[u8]) -> io::Result<Self> {
        if let Some(rest) = text.strip_prefix(b"/proc/self/cwd/") {
            return Self::complete(
                tracee,
                libc::AT_FDCWD,
                rest.strip_prefix(b"/").unwrap_or(rest),
            );
        }

        let start = if text.starts_with(b"/") {
            Vec::with_capacity(text.len())
        } else {
            Self::of_open(tracee, folder)?.absolute
        };
        let is_relative =
            folder == libc::AT_FDCWD && text.strip_prefix(b"./").unwrap_or(text).starts_with(b"..");
        let mut detours = vec![];
        Ok(Self {
            absolute: append_path(start, true, text, &mut detours),
            is_relative,
            detours,
        })
    }

    pub fn as_path(&self) -> &Path {
        to_path(&self.absolute)
    }

    /// Returns the attributes of the file, unless it is virtual.
    pub fn read_metadata(&self) -> Option<fs::Metadata> {
        (!self.is_virtual())
            .then(|| fs::metadata(self.as_path()).ok())
            .flatten()
    }

    /// Returns true if its meaning depends on the process, or it is no file in the usual sense.
    pub fn is_virtual(&self) -> bool {
        let is_below = |folder: &str| {
            self.absolute
                .strip_prefix(folder.as_bytes())
                .is_some_and(|rest| matches!(rest, [] | [b'/', ..]))
        };
        ["/proc", "/sys", "/dev"].into_iter().any(is_below) && !is_below("/dev/shm")
    }
}

/// The symbolic links that a command has made. A file that is used through one counts under its real path.
#[derive(Default)]
pub(super) struct OwnLinks(HashSet<Vec<u8>>);

impl OwnLinks {
    pub fn add(&mut self, link: &NamedPath) {
        self.0.insert(link.absolute.clone());
    }

    /// Notes that a link, or a folder with links, gets another name.
    pub fn rename(&mut self, from: &NamedPath, to: &NamedPath, is_folder: bool) {
        let relocate = |link: &Vec<u8>| {
            let rest = link
                .strip_prefix(&*from.absolute)
                .filter(|rest| matches!(rest, [] | [b'/', ..]))?;
            Some([&to.absolute, rest].concat())
        };
        let moved: Vec<Vec<u8>> = if is_folder {
            self.0.iter().filter_map(relocate).collect()
        } else {
            self.0
                .get(&from.absolute)
                .and_then(relocate)
                .into_iter()
                .collect()
        };
        self.0.extend(moved);
    }

    /// Replaces the links in a path. Its last name stays, unless the call `follows` a link there.
    pub fn resolve(&self, mut path: NamedPath, follows: bool) -> NamedPath {
        for _ in 0..if self.0.is_empty() { 0 } else { MAX_LINKS } {
            let text = &path.absolute;
            let ends = memchr::memchr_iter(b'/', text).chain(follows.then_some(text.len()));
            let link = ends
                .filter(|end| self.0.contains(&text[..*end]))
                .find_map(|end| {
                    let target = fs::read_link(to_path(&text[..end])).ok()?;
                    Some((end, target.into_os_string().into_vec()))
                });
            let Some((end, target)) = link else {
                break;
            };

            let folder = if target.starts_with(b"/") {
                0
            } else {
                memchr::memrchr(b'/', &text[..end]).unwrap_or_default()
            };
            let rest = [&target, &text[end..]].concat();
            path.absolute = append_path(
                text[..folder].to_vec(),
                folder == 0,
                &rest,
                &mut path.detours,
            );
        }
        path
    }
}
