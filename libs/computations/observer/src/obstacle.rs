//! Recognizes programs that would not work while they are observed.

use std::{
    fs::{self, File, Metadata},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::Path,
};

/// Programs that use ptrace themselves. A process can have only one tracer.
const DEBUGGERS: [&str; 8] = [
    "gdb",
    "gdbserver",
    "lldb",
    "ltrace",
    "proot",
    "rr",
    "strace",
    "udocker",
];
/// Programs that have a daemon or another machine do their work.
const DAEMON_CLIENTS: [&str; 8] = [
    "docker",
    "docker-compose",
    "nerdctl",
    "podman",
    "qsub",
    "sbatch",
    "srun",
    "ssh",
];
/// Names in the dynamic symbols of a program with LeakSanitizer, which stops its threads with ptrace.
const SANITIZER_MARKS: [&[u8]; 3] = [b"\0__asan_init\0", b"\0__lsan_init\0", b"\0liblsan.so"];
/// Largest table of a program that is read.
const MAX_TABLE_BYTES: u64 = 4 << 20;

/// Returns why a program must run unobserved, as in ``it runs `sudo`, which is setuid``. With `keeps_privileges`, the
/// tracer lets programs change their user.
pub fn find_obstacle(program: &Path, keeps_privileges: bool) -> Option<String> {
    let about = fs::metadata(program).ok()?;
    let name = program.file_name()?.to_string_lossy();
    let fault = match &*name {
        name if DEBUGGERS.contains(&name) => "traces processes itself",
        _ if !keeps_privileges && gains_privileges(program, &about) => GAINS_PRIVILEGES,
        _ if has_sanitizer(program) == Some(true) => "has a sanitizer",
        _ => return None,
    };
    Some(format!("it runs `{name}`, which {fault}"))
}

/// Returns why some of a program's work would not be seen.
pub fn find_blind_spot(program: &Path) -> Option<String> {
    let name = program.file_name()?.to_string_lossy();
    is_daemon_client(program).then(|| format!("it runs `{name}`, {WORKS_ELSEWHERE}"))
}

pub(crate) fn is_daemon_client(program: &Path) -> bool {
    program
        .file_name()
        .is_some_and(|name| DAEMON_CLIENTS.iter().any(|client| name == *client))
}

pub(crate) const WORKS_ELSEWHERE: &str = "whose work is done elsewhere";
pub(crate) const GAINS_PRIVILEGES: &str = "needs other privileges (setuid)";

/// Returns true if executing a file changes the user, the group or the capabilities. The filter would prevent that.
pub(crate) fn gains_privileges(program: &Path, about: &Metadata) -> bool {
    let user = rustix::process::geteuid().as_raw();
    let changes_user = about.mode() & 0o4000 != 0 && about.uid() != user;
    let changes_group =
        about.mode() & 0o2010 == 0o2010 && about.gid() != rustix::process::getegid().as_raw();
    about.is_file() && (changes_user || changes_group || (user != 0 && has_capabilities(program)))
}

fn has_capabilities(program: &Path) -> bool {
    rustix::fs::getxattr(program, "security.capability", &mut [0; 32]).is_ok()
}

/// Searches the names of the dynamic symbols of a 64-bit program (elf(5)).
fn has_sanitizer(program: &Path) -> Option<bool> {
    const SECTION_BYTES: usize = 64;
    const DYNAMIC_SYMBOLS: u64 = 11;

    let file = File::open(program).ok()?;
    let read = |offset: u64, length: u64| {
        let mut bytes = vec![0; length.min(MAX_TABLE_BYTES) as usize];
        file.read_exact_at(&mut bytes, offset).ok().map(|()| bytes)
    };
    let parse = |bytes: &[u8]| {
        bytes
            .iter()
            .rev()
            .fold(0, |number, byte| number << 8 | u64::from(*byte))
    };

    let header = read(0, 64).filter(|header| header.starts_with(b"\x7fELF\x02\x01"))?;
    let sections = read(
        parse(&header[40..48]),
        parse(&header[60..62]) * SECTION_BYTES as u64,
    )?;
    let (sections, _) = sections.as_chunks::<SECTION_BYTES>();

    let symbols = sections
        .iter()
        .find(|section| parse(&section[4..8]) == DYNAMIC_SYMBOLS)?;
    let names = sections.get(parse(&symbols[40..44]) as usize)?;
    let names = read(parse(&names[24..32]), parse(&names[32..40]))?;

    Some(
        SANITIZER_MARKS
            .iter()
            .any(|mark| memchr::memmem::find(&names, mark).is_some()),
    )
}
