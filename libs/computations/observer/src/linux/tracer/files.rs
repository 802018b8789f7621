//! Turns the calls that name files into events. The state of a file is read before the call, which then needs no second
//! stop for its result.

use std::{
    collections::HashSet,
    fs, io,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{FileTypeExt as _, MetadataExt as _},
    },
};

use xxhash_rust::xxh3::xxh3_64;

use super::{
    Process,
    closings::ClosingWatch,
    events::EventWriter,
    imports::{ImportWatch, ListingKind},
    paths::{NamedPath, OwnLinks},
    pipes::identify_pipe,
    ptrace::Tracee,
    servers::{ServerWatch, parse_address},
};
use crate::{
    Access, FileStat, FolderEntry,
    event::Event,
    linux::calls::{Call, PathArgument},
    obstacle::{GAINS_PRIVILEGES, WORKS_ELSEWHERE, gains_privileges, is_daemon_client},
};

/// Maximum number of folders whose entries are reported only once. All are forgotten then.
const MAX_LISTED_FOLDERS: usize = 10_000;
/// Parts of the paths of the sockets that answer for users, names, logs, keys, devices and the screen.
const SYSTEM_SOCKETS: [&str; 16] = [
    "/.ICE-unix/",
    "/.X11-unix/",
    "/avahi-daemon/",
    "/dbus",
    "/dev/log",
    "/gnupg/",
    "/keyring/",
    "/nscd/",
    "/nslcd/",
    "/nvidia",
    "/pulse/",
    "/run/systemd/",
    "/ssh-",
    "/sss/",
    "/wayland-",
    "/winbindd",
];

/// Beginnings of the paths at which the C library looks for its compiled locales.
const LOCALE_FILES: [&[u8]; 2] = [b"/usr/lib/locale/", b"/usr/share/locale/locale.alias"];

/// What the tracer remembers about files.
#[derive(Default)]
pub(super) struct FileWatch {
    /// True if setuid programs work; `None` before the first command.
    pub keeps_privileges: Option<bool>,
    /// Hashes of the folders whose entries were reported.
    listed: HashSet<u64>,
    /// Sockets on which the current command listens.
    own_sockets: HashSet<Vec<u8>>,
    /// True if its paths may refer to other files than those of the tracer.
    is_elsewhere: bool,
    links: OwnLinks,
    closings: ClosingWatch,
    servers: ServerWatch,
}

/// A call at which a thread has stopped.
struct StoppedCall<'c> {
    watch: &'c mut FileWatch,
    tracee: Tracee,
    leader: Tracee,
    arguments: [u64; 4],
    process: &'c mut Process,
    events: &'c mut EventWriter,
    /// What the program does that observing would break.
    obstacle: Option<&'static str>,
}

impl FileWatch {
    pub fn begin_command(&mut self) {
        self.own_sockets.clear();
        self.is_elsewhere = false;
        self.links = OwnLinks::default();
        self.closings = ClosingWatch::default();
        self.servers = ServerWatch::default();
    }

    /// Reports the written files that none of these processes has open any more.
    pub fn report_closed(
        &mut self,
        processes: impl Iterator<Item = Tracee> + Clone,
        events: &mut EventWriter,
    ) {
        if !self.is_elsewhere {
            self.closings.report_closed(processes, events);
        }
    }

    /// Reports a call of a thread of the process `leader`. Returns what its program does that observing would break.
    pub fn note_call(
        &mut self,
        call: Call,
        arguments: [u64; 4],
        (tracee, leader): (Tracee, Tracee),
        process: &mut Process,
        events: &mut EventWriter,
    ) -> Option<&'static str> {
        let mut stopped = StoppedCall {
            watch: self,
            tracee,
            leader,
            arguments,
            process,
            events,
            obstacle: None,
        };

        // After any other error, the call itself fails, too.
        if stopped
            .note(call)
            .is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
        {
            stopped.note_blind_spot("which the system lets nobody inspect");
        }
        stopped.obstacle
    }
}

impl StoppedCall<'_> {
    fn note(&mut self, call: Call) -> io::Result<()> {
        match call {
            Call::Use(Access::Run, path) => self.note_program(&self.read_path(path)?),
            // Looking at a mount of the command could wait for one of its stopped processes.
            _ if self.watch.is_elsewhere => {}
            Call::Use(Access::ReadLink, path) => {
                self.note_link(&self.read_entry(path)?, Access::Probe)
            }
            Call::Use(access @ (Access::Remove | Access::MakeFolder), path) => {
                _ = self.note_access(access, &self.read_entry(path)?)
            }
            Call::Check(path) if self.arguments[path.text + 1] as i32 & libc::X_OK != 0 => {
                self.note_access(Access::ProbeRun, &self.read_path(path)?);
            }
            Call::Check(path) => _ = self.note_access(Access::Probe, &self.read_path(path)?),
            Call::Symlink(path) => {
                let link = self.read_entry(path)?;
                self.watch.links.add(&link);
                self.note_access(Access::Write, &link);
            }
            Call::Use(access, path) => _ = self.note_access(access, &self.read_path(path)?),
            Call::Open(path) => {
                self.note_open(self.read_path(path)?, self.arguments[path.text + 1] as i32)
            }
            Call::OpenHow(path) => {
                self.note_open(
                    self.read_path(path)?,
                    self.tracee.read_number(self.arguments[path.text + 1])? as i32,
                );
            }
            Call::Stat(path, flags)
                if self.arguments[flags] as i32 & libc::AT_SYMLINK_NOFOLLOW == 0 =>
            {
                self.note_access(Access::Stat, &self.read_path(path)?);
            }
            Call::Stat(path, _) | Call::StatLink(path) => {
                self.note_link(&self.read_entry(path)?, Access::Stat)
            }
            Call::Rename(from, to) => {
                self.note_rename(&self.read_entry(from)?, &self.read_entry(to)?)
            }
            Call::Link(from, to) => {
                self.note_access(Access::Write, &self.read_entry(to)?);
                self.note_access(Access::Read, &self.read_path(from)?);
            }
            Call::UseOpen(Access::List) => {
                self.note_listing(self.locate_open(self.arguments[0] as i32)?)
            }
            Call::UseOpen(access) => {
                _ = self.note_access(access, &self.locate_open(self.arguments[0] as i32)?)
            }
            Call::Bind => self.note_bind(&self.read_address()?)?,
            Call::Connect => self.note_connect(&self.read_address()?)?,
            Call::Ring => {
                // libuv uses a ring for files only with `IORING_SETUP_SQPOLL`, which is in the third field of 32 bits.
                let uses_files =
                    self.tracee.read_number(self.arguments[1].wrapping_add(8))? & 2 != 0;
                if uses_files
                    || ![&b"node"[..], b"nodejs", b"julia"].contains(&&*self.read_executable())
                {
                    self.note_blind_spot("which uses io_uring");
                }
            }
            Call::Enter => {
                self.watch.is_elsewhere = true;
                self.note_blind_spot("which mounts files or enters a container");
            }
            Call::Duplicate
            | Call::Print { .. }
            | Call::Signal { .. }
            | Call::Trace
            | Call::Cores
            | Call::Sandbox => {}
        }
        Ok(())
    }

    fn note_blind_spot(&mut self, clause: &str) {
        let program = String::from_utf8_lossy(&self.process.program);
        self.events
            .write(&Event::BlindSpot(&format!("it runs `{program}`, {clause}")));
    }

    fn read_executable(&self) -> Vec<u8> {
        let path = fs::read_link(format!("/proc/{}/exe", self.tracee.0)).unwrap_or_default();
        path.file_name().unwrap_or_default().as_bytes().to_vec()
    }

    fn locate_open(&self, file: i32) -> io::Result<NamedPath> {
        NamedPath::of_open(self.tracee, file)
    }

    /// Returns the path of a call that follows a link at its end.
    fn read_path(&self, argument: PathArgument) -> io::Result<NamedPath> {
        self.read_entry(argument)
            .map(|path| self.watch.links.resolve(path, true))
    }

    /// Returns the path of a call that concerns such a link itself.
    fn read_entry(&self, argument: PathArgument) -> io::Result<NamedPath> {
        let folder = argument
            .folder
            .map_or(libc::AT_FDCWD, |position| self.arguments[position] as i32);
        let path = NamedPath::complete(
            self.tracee,
            folder,
            &self.tracee.read_text(self.arguments[argument.text])?,
        )?;
        Ok(self.watch.links.resolve(path, false))
    }

    /// Reports an access, and returns the attributes of the file.
    fn note_access(&mut self, access: Access, path: &NamedPath) -> Option<fs::Metadata> {
        let about = path.read_metadata();
        self.note_state(access, path, about.as_ref());
        about
    }

    fn note_state(&mut self, access: Access, path: &NamedPath, about: Option<&fs::Metadata>) {
        if let Some(folder) = self.process.imports.note_access(access, &path.absolute) {
            self.events.write(&Event::Withdrawal(&folder));
        }
        for folder in &path.detours {
            let folder = NamedPath {
                is_relative: path.is_relative,
                ..NamedPath::new(folder.clone())
            };
            self.report_access(Access::Probe, &self.watch.links.resolve(folder, true));
        }
        if access.opens_for_writing() {
            self.watch.closings.add(path, self.events);
        }
        self.report_state(access, path, about);
    }

    fn report_access(&mut self, access: Access, path: &NamedPath) {
        self.report_state(access, path, path.read_metadata().as_ref());
    }

    fn report_state(&mut self, access: Access, path: &NamedPath, about: Option<&fs::Metadata>) {
        if !path.is_virtual() {
            self.events.write(&Event::Access {
                access,
                path: &path.absolute,
                is_relative: path.is_relative,
                process: self.leader.0,
                state: about.map(FileStat::from),
            });
        }
    }

    /// Reports a call that does not follow a link.
    fn note_link(&mut self, path: &NamedPath, otherwise: Access) {
        match (!path.is_virtual())
            .then(|| path.as_path().symlink_metadata().ok())
            .flatten()
        {
            Some(about) if about.is_symlink() => _ = self.note_access(Access::ReadLink, path),
            about => self.note_state(otherwise, path, about.as_ref()),
        }
        self.process.imports.forget_stats();
    }

    fn note_rename(&mut self, from: &NamedPath, to: &NamedPath) {
        self.note_access(Access::Read, from);
        let is_folder = self
            .note_access(Access::Remove, from)
            .is_some_and(|about| about.is_dir());
        if is_folder {
            self.events.write(&Event::Move {
                from: &from.absolute,
                to: &to.absolute,
            });
        }
        self.watch.links.rename(from, to, is_folder);
        self.note_access(Access::Replace, to);
    }

    fn note_open(&mut self, path: NamedPath, flags: i32) {
        let has = |bits: i32| flags & bits == bits;
        let mode = flags & libc::O_ACCMODE;
        // Those are most calls of a short program.
        if flags == libc::O_RDONLY | libc::O_CLOEXEC
            && LOCALE_FILES
                .iter()
                .any(|start| path.absolute.starts_with(start))
        {
            return;
        }

        let is_in_vain = mode != libc::O_RDONLY
            && !has(libc::O_CREAT)
            && !path.is_virtual()
            && !path.as_path().exists();
        if has(libc::O_PATH) || has(libc::O_TMPFILE) || is_in_vain {
            self.note_access(Access::Probe, &path);
            return;
        } else if has(libc::O_APPEND) && !has(libc::O_TRUNC) && mode != libc::O_RDONLY {
            self.note_access(
                if mode == libc::O_RDWR {
                    Access::AppendOrRead
                } else {
                    Access::Append
                },
                &path,
            );
            return;
        } else if mode != libc::O_RDONLY || has(libc::O_CREAT) {
            self.note_access(
                if has(libc::O_TRUNC) {
                    Access::Truncate
                } else {
                    Access::Write
                },
                &path,
            );
        }

        if mode == libc::O_WRONLY || has(libc::O_TRUNC) {
            return;
        }

        let about = self.note_access(Access::Read, &path);
        let name = path.as_path().file_name().unwrap_or_default().as_bytes();
        if about.as_ref().is_some_and(fs::Metadata::is_dir) {
            self.process.opened_folder = Some((path, false));
        } else if let Some(pipe) = about.as_ref().filter(|about| about.file_type().is_fifo()) {
            self.events.write(&Event::PipeReader(pipe.ino()));
        } else if about.is_some()
            && (name.starts_with(b"libasan.so.") || name.starts_with(b"liblsan.so."))
        {
            // It would fail only at its end.
            self.obstacle = Some("has a sanitizer");
        } else if let Some(file) = path.absolute.strip_prefix(b"/dev/fd/") {
            // As for `<(…)`.
            let pipe = String::from_utf8_lossy(file)
                .parse()
                .ok()
                .and_then(|file| identify_pipe(self.tracee, file));
            pipe.into_iter()
                .for_each(|pipe| self.events.write(&Event::PipeReader(pipe)));
        }
    }

    fn note_program(&mut self, path: &NamedPath) {
        let about = if self.watch.is_elsewhere {
            None
        } else {
            self.note_access(Access::Run, path)
        };
        let Some(about) = about.filter(fs::Metadata::is_file) else {
            return;
        };
        let name = path.as_path().file_name().unwrap_or_default();
        self.process.program = name.as_bytes().to_vec();
        self.process.programs = self.process.programs.saturating_add(1);
        self.process.imports = ImportWatch::default();
        if self.watch.keeps_privileges == Some(false) && gains_privileges(path.as_path(), &about) {
            self.obstacle = Some(GAINS_PRIVILEGES);
        } else if is_daemon_client(path.as_path()) {
            self.note_blind_spot(WORKS_ELSEWHERE);
        }
    }

    fn note_listing(&mut self, real: NamedPath) {
        let identify = |path: &NamedPath| {
            fs::metadata(path.as_path())
                .ok()
                .map(|about| FileStat::from(&about).inode)
        };

        let opened = self.process.opened_folder.as_mut().filter(|(named, _)| {
            named.absolute == real.absolute || identify(named) == identify(&real)
        });
        let folder = match opened {
            // One listing takes several calls.
            Some((_, true)) => return,
            Some((named, is_listed)) => {
                *is_listed = true;
                named.clone()
            }
            None => real,
        };
        if folder.is_virtual() {
            return;
        }

        self.report_entries(&folder);
        match self.process.imports.note_listing(&folder.absolute) {
            ListingKind::Search => self.report_access(Access::Search, &folder),
            ListingKind::Doubtful => self.events.write(&Event::DoubtfulListing(&folder.absolute)),
            ListingKind::Plain if self.process.programs == 1 => {
                self.report_access(Access::Expand, &folder)
            }
            ListingKind::Plain => self.report_access(Access::List, &folder),
        }
    }

    fn report_entries(&mut self, folder: &NamedPath) {
        if self.watch.listed.len() == MAX_LISTED_FOLDERS {
            self.watch.listed.clear();
            self.events.write(&Event::ForgottenEntries);
        }
        if self.watch.listed.insert(xxh3_64(&folder.absolute)) {
            self.events.write(&Event::Entries {
                folder: &folder.absolute,
                entries: FolderEntry::list(folder.as_path()),
            });
        }
    }

    /// Returns the address of `bind` or `connect`.
    fn read_address(&self) -> io::Result<Vec<u8>> {
        let mut address = vec![0; (self.arguments[2] as usize).min(size_of::<libc::sockaddr_un>())];
        self.tracee.read_memory(self.arguments[1], &mut address)?;
        Ok(address)
    }

    /// Returns the path in an address, if it is that of a socket in a folder.
    fn locate_socket(&self, address: &[u8]) -> io::Result<Option<NamedPath>> {
        let path = address
            .strip_prefix(&(libc::AF_UNIX as u16).to_ne_bytes())
            .unwrap_or_default();
        let path = path
            .split(|byte| *byte == 0)
            .next()
            .filter(|path| !path.is_empty());
        path.map(|path| NamedPath::complete(self.tracee, libc::AT_FDCWD, path))
            .transpose()
    }

    fn note_bind(&mut self, address: &[u8]) -> io::Result<()> {
        if let Some(address) = parse_address(address) {
            self.watch.servers.note_bind(
                self.tracee,
                self.arguments[0] as i32,
                address,
                self.events,
            );
        } else if let Some(socket) = self.locate_socket(address)? {
            self.watch.own_sockets.insert(socket.absolute);
        }
        Ok(())
    }

    fn note_connect(&mut self, address: &[u8]) -> io::Result<()> {
        if let Some(address) = parse_address(address) {
            self.watch.servers.note_connect(
                self.tracee,
                self.arguments[0] as i32,
                address,
                self.events,
            );
        }
        let Some(socket) = self.locate_socket(address)? else {
            return Ok(());
        };

        let name = String::from_utf8_lossy(&socket.absolute);
        let is_system =
            SYSTEM_SOCKETS.iter().any(|part| name.contains(part)) || name.ends_with("/bus");
        if !is_system
            && !self.watch.own_sockets.contains(&socket.absolute)
            && socket.as_path().exists()
        {
            self.events.write(&Event::Connection { local_port: None });
            self.note_blind_spot(&format!("which asks the daemon at {name}"));
        }
        Ok(())
    }
}
