//! The helper process that has the filter, and starts commands as children of its own parent.

#![expect(unsafe_code, reason = "only clone gives a process another parent")]

use std::{
    ffi::{CString, c_char, c_int, c_void},
    fs::File,
    io,
    os::fd::{AsRawFd as _, OwnedFd},
    ptr,
};

use rustix::process::{PTracer, Pid, set_ptracer};

use super::{
    PROBE_PATH,
    channel::{SpawnRequest, open_socket, read_number, write_answer, write_number, write_result},
    filter,
};

/// Size of the stack of a child until it executes its program.
const STACK_BYTES: usize = 128 << 10;
/// Folders that are searched without the variable `PATH`.
const DEFAULT_PATH: &[u8] = b"/bin:/usr/bin";

/// Starts commands until the caller ends.
pub(super) fn serve() -> io::Result<()> {
    let socket = open_socket()?;
    let null = File::open("/dev/null")?;
    // Yama lets only ancestors attach. Without Yama, this fails and is not needed.
    let _ =
        Pid::from_raw(read_number(&socket)?).map(|tracer| set_ptracer(PTracer::ProcessID(tracer)));
    write_number(&socket, 0)?;
    read_number(&socket)?;
    let installed = filter::install();
    let _ = std::fs::metadata(PROBE_PATH);
    write_result(&socket, installed.map(i32::from))?;
    let mut buffer = vec![];
    let mut stack = vec![0u128; STACK_BYTES / size_of::<u128>()];
    while let Ok((request, files)) = SpawnRequest::receive(&socket, &mut buffer) {
        let (pid, error) = spawn(&request, &files, &null, &mut stack).unwrap_or((0, libc::EINVAL));
        drop(files);
        write_answer(&socket, pid, error)?;
    }
    Ok(())
}

/// What a child needs until it executes its program. It shares the memory of the spawner, and must not allocate.
struct Launch {
    /// The paths at which the program may be.
    candidates: Vec<CString>,
    arguments: Vec<*const c_char>,
    variables: Vec<*const c_char>,
    /// Standard input, output and error.
    streams: [c_int; 3],
    /// Set by the child if it cannot execute the program.
    error: c_int,
}

/// Returns the id of the child or 0, and the error that kept it from starting or 0. `None` for an invalid request.
fn spawn(
    request: &SpawnRequest<'_>,
    files: &[OwnedFd],
    null: &File,
    stack: &mut [u128],
) -> Option<(i32, i32)> {
    let arguments = to_texts(request.arguments.iter().map(|argument| argument.to_vec()))?;
    let variables = to_texts(
        request
            .variables
            .iter()
            .map(|(name, value)| [name, &b"="[..], value].concat()),
    )?;

    let to_pointers = |texts: &[CString]| {
        texts
            .iter()
            .map(|text| text.as_ptr())
            .chain([ptr::null()])
            .collect()
    };
    let input = files.get(2).map_or(null.as_raw_fd(), OwnedFd::as_raw_fd);
    let mut launch = Launch {
        candidates: to_texts(list_candidates(request).into_iter())?,
        arguments: to_pointers(&arguments),
        variables: to_pointers(&variables),
        streams: [input, files.first()?.as_raw_fd(), files.get(1)?.as_raw_fd()],
        error: 0,
    };

    let flags = libc::CLONE_VM | libc::CLONE_VFORK | libc::CLONE_PARENT | libc::SIGCHLD;
    // SAFETY: this process has one thread, which CLONE_VFORK suspends until the child has executed or ended. So the
    // child alone uses `launch`, the texts that it points to, and the aligned stack.
    let pid = unsafe {
        libc::clone(
            execute,
            stack.as_mut_ptr_range().end.cast(),
            flags,
            (&raw mut launch).cast(),
        )
    };
    Some(if pid < 0 {
        (0, read_errno())
    } else {
        (pid, launch.error)
    })
}

fn to_texts(texts: impl Iterator<Item = Vec<u8>>) -> Option<Vec<CString>> {
    texts.map(|text| CString::new(text).ok()).collect()
}

fn list_candidates(request: &SpawnRequest<'_>) -> Vec<Vec<u8>> {
    if request.program.contains(&b'/') || request.program.is_empty() {
        return vec![request.program.to_vec()];
    }
    let path = request
        .variables
        .iter()
        .find(|(name, _)| name == b"PATH")
        .map_or(DEFAULT_PATH, |(_, value)| value);
    path.split(|byte| *byte == b':')
        .map(|folder| {
            [
                if folder.is_empty() { b"." } else { folder },
                b"/",
                request.program,
            ]
            .concat()
        })
        .collect()
}

fn read_errno() -> c_int {
    io::Error::last_os_error()
        .raw_os_error()
        .unwrap_or(libc::EIO)
}

/// Runs in the child: prepares it as `std::process::Command` would, and executes the program.
extern "C" fn execute(launch: *mut c_void) -> c_int {
    // SAFETY: `spawn` passes its `Launch`, and is suspended.
    let launch = unsafe { &mut *launch.cast::<Launch>() };
    // SAFETY: these calls take only numbers. The child has its own table of files and its own signal handlers.
    unsafe {
        libc::setpgid(0, 0);
        libc::signal(libc::SIGPIPE, libc::SIG_DFL);
        for (number, file) in (0..).zip(launch.streams) {
            // The filter would stop at `dup2`.
            libc::close(number);
            libc::fcntl(file, libc::F_DUPFD, number);
        }
    }

    let mut error = libc::ENOENT;
    for candidate in &launch.candidates {
        // SAFETY: both lists end with a null pointer, and all texts with a zero byte.
        unsafe {
            libc::execve(
                candidate.as_ptr(),
                launch.arguments.as_ptr(),
                launch.variables.as_ptr(),
            )
        };
        match read_errno() {
            libc::ENOENT | libc::ENOTDIR => {}
            libc::EACCES => error = libc::EACCES,
            other => {
                error = other;
                break;
            }
        }
    }

    launch.error = error;
    127
}
