//! The caller's side of a tracer: starts the helper processes, asks the spawner for commands, and reads the events.

mod calls;
mod channel;
mod filter;
mod spawner;
mod tracer;

use std::{
    cell::RefCell,
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    fs::{self, File},
    io::{self, Read as _, Seek as _},
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::{ffi::OsStrExt as _, net::UnixStream, process::CommandExt as _},
    },
    process::{Command, ExitCode, Stdio},
    sync::atomic::{AtomicBool, Ordering},
};

use rustix::{
    fs::{FallocateFlags, MemfdFlags, fallocate, memfd_create},
    process::Pid,
};

use self::channel::{SpawnRequest, read_number, write_number};
use crate::{Child, HelperStarter, Trace};

/// Name of the helper processes. It lacks "marea", so that `pkill -f marea` leaves the commands running, as without them.
const HELPER_NAME: &str = "file-observer";
/// The spawner looks for this path, to show that its calls are seen.
const PROBE_PATH: &str = "/.file-observer";
/// Events that have been read are freed in steps of this size.
const FREED_BYTES: u64 = 1 << 20;

/// True if this program calls [`run_helper`], and so can be its own helper.
static HAS_HELPERS: AtomicBool = AtomicBool::new(false);

/// Works as a helper process, if this program was started as one. Call it first in `main`, and end with its result.
pub fn run_helper() -> Option<ExitCode> {
    HAS_HELPERS.store(true, Ordering::Relaxed);
    let mut arguments = std::env::args_os();
    arguments.next().filter(|name| name == HELPER_NAME)?;
    let _ = rustix::thread::set_name(c"file-observer");
    let served = if arguments.next()? == "trace" {
        tracer::serve()
    } else {
        spawner::serve()
    };
    Some(if served.is_ok() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Returns true if the tracer of another process observes this one.
pub fn is_observed() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let tracer = status
        .lines()
        .find_map(|line| line.strip_prefix("TracerPid:"))
        .unwrap_or_default()
        .trim();
    tracer != "0"
        && fs::read_to_string(format!("/proc/{tracer}/comm"))
            .is_ok_and(|name| name.trim() == HELPER_NAME)
}

/// A helper process, and the socket that is its standard input.
struct Helper {
    process: std::process::Child,
    socket: UnixStream,
}

impl Helper {
    fn start(role: &str, output: Stdio, start: HelperStarter<'_>) -> io::Result<Self> {
        let (socket, other_end) = UnixStream::pair()?;
        let mut command = Command::new("/proc/self/exe");
        // Commands can read the environment of a helper, and that of the caller may have secrets.
        command
            .env_clear()
            .envs(std::env::var_os("LD_LIBRARY_PATH").map(|path| ("LD_LIBRARY_PATH", path)));
        command.arg0(HELPER_NAME).arg(role).process_group(0);
        command
            .stdin(OwnedFd::from(other_end))
            .stdout(output)
            .stderr(Stdio::null());
        Ok(Self {
            process: start(&mut command)?,
            socket,
        })
    }

    /// Sends a number, and returns the answer. A negative one is an error of the system.
    fn ask(&self, number: i32) -> io::Result<i32> {
        write_number(&self.socket, number)?;
        read_number(&self.socket).and_then(|answer| match answer {
            ..0 => Err(io::Error::from_raw_os_error(-answer)),
            _ => Ok(answer),
        })
    }
}

/// Reads the file in memory to which the tracer appends events. Both share the file's offset, so the tracer sees how
/// far the reader has come.
struct EventReader {
    file: File,
    /// The beginning of an event that was not complete.
    rest: Vec<u8>,
    unfreed_bytes: u64,
}

/// Starts and observes commands, one at a time.
pub struct Tracer {
    tracer: Helper,
    spawner: Helper,
    events: RefCell<EventReader>,
    environment: Vec<(OsString, OsString)>,
    keeps_privileges: bool,
}

impl Tracer {
    /// Starts the helper processes, and checks that they see a call. Commands get the working folder, the limits and
    /// the inherited files that this process has now. The error says why nothing can be observed.
    pub fn start(start: HelperStarter<'_>) -> Result<Self, String> {
        let status = fs::read_to_string("/proc/self/status")
            .map_err(|_| "/proc is not available".to_owned())?;
        let has_field = |name: &str, value: &str| {
            status
                .lines()
                .any(|line| line.split_whitespace().eq([name, value]))
        };
        if !HAS_HELPERS.load(Ordering::Relaxed) {
            return Err("this program has no observer".to_owned());
        } else if status.contains("TracerPid:") && !has_field("TracerPid:", "0") {
            return Err("another Marea or a debugger traces this process".to_owned());
        }

        let mut tracer = Self::start_helpers(start)
            .map_err(|error| format!("its helper cannot start: {}", error.kind()))?;
        let refused = |what: &'static str| {
            move |error: io::Error| format!("the system refuses {what} ({})", error.kind())
        };
        tracer
            .spawner
            .ask(tracer.tracer.process.id() as i32)
            .map_err(refused("its helper"))?;
        tracer
            .tracer
            .ask(tracer.spawner.process.id() as i32)
            .map_err(refused("ptrace"))?;

        let is_privileged = tracer.spawner.ask(0).map_err(refused("seccomp"))? == 1;
        // A process that cannot gain privileges loses none.
        tracer.keeps_privileges = is_privileged || has_field("NoNewPrivs:", "1");
        write_number(&tracer.tracer.socket, tracer.keeps_privileges.into())
            .map_err(refused("its helper"))?;

        let trace = tracer.take_trace();
        if trace.files.iter().any(|used| used.path == *PROBE_PATH) {
            Ok(tracer)
        } else {
            Err("a sandbox hides the calls of processes".to_owned())
        }
    }

    fn start_helpers(start: HelperStarter<'_>) -> io::Result<Self> {
        let file = File::from(memfd_create("events", MemfdFlags::CLOEXEC)?);
        let mut tracer = Helper::start("trace", file.try_clone()?.into(), start)?;
        let spawner = Helper::start("spawn", Stdio::null(), start).inspect_err(|_| {
            let _ = tracer.process.kill().and_then(|()| tracer.process.wait());
        })?;
        let events = RefCell::new(EventReader {
            file,
            rest: vec![],
            unfreed_bytes: 0,
        });
        Ok(Self {
            tracer,
            spawner,
            events,
            environment: std::env::vars_os().collect(),
            keeps_privileges: false,
        })
    }

    /// Returns true if setuid programs work as they do without the tracer.
    pub fn keeps_privileges(&self) -> bool {
        self.keeps_privileges
    }

    /// Starts the program of a command with its arguments and variables, under the name `arg0`. It is a child of this
    /// process, leads a new process group, and has pipes for its outputs. Its input is a pipe or `/dev/null`. Processes
    /// of earlier commands are not reported any more.
    ///
    /// # Errors
    /// That of the system if the program cannot start, or one without a code if a helper process has ended.
    pub fn spawn(&self, command: &Command, arg0: &OsStr, has_input: bool) -> io::Result<Child> {
        let inherited = self
            .environment
            .iter()
            .map(|(name, value)| (&**name, Some(&**value)));
        let variables: BTreeMap<&OsStr, Option<&OsStr>> =
            inherited.chain(command.get_envs()).collect();
        let request = SpawnRequest {
            program: command.get_program().as_bytes(),
            arguments: [arg0]
                .into_iter()
                .chain(command.get_args())
                .map(OsStr::as_bytes)
                .collect(),
            variables: variables
                .iter()
                .filter_map(|(name, value)| Some((name.as_bytes(), (*value)?.as_bytes())))
                .collect(),
        };

        let (stdout, child_stdout) = io::pipe()?;
        let (stderr, child_stderr) = io::pipe()?;
        let (child_stdin, stdin) = has_input.then(io::pipe).transpose()?.unzip();
        let outputs = [child_stdout.as_fd(), child_stderr.as_fd()];
        let files: Vec<_> = outputs
            .into_iter()
            .chain(child_stdin.as_ref().map(|pipe| pipe.as_fd()))
            .collect();

        let socket = &self.spawner.socket;
        let answer = request
            .send(socket, &files)
            .and_then(|()| channel::read_answer(socket));
        let (pid, error) = answer.map_err(|_| io::Error::other("the observer has ended"))?;
        let child = Pid::from_raw(pid.max(0)).map(|pid| Child {
            pid,
            stdin: stdin.map(|pipe| OwnedFd::from(pipe).into()),
            stdout: Some(OwnedFd::from(stdout).into()),
            stderr: Some(OwnedFd::from(stderr).into()),
        });

        match child {
            Some(child) if error == 0 => Ok(child),
            failed => failed
                .map(Child::wait)
                .transpose()
                .and(Err(io::Error::from_raw_os_error(error))),
        }
    }

    /// Returns the trace since the last call. The tracer notes a call before it lets the process continue, so
    /// this includes everything before the last output of the command.
    pub fn take_trace(&self) -> Trace {
        let reader = &mut *self.events.borrow_mut();
        // `take`, because a file would first ask for its size.
        let read = (&reader.file).take(u64::MAX).read_to_end(&mut reader.rest);
        if matches!(read, Ok(0)) {
            return Trace::default();
        }

        let (mut trace, length) = Trace::decode(&reader.rest);
        reader.rest.drain(..length);
        reader.rest.shrink_to(FREED_BYTES as usize);
        trace.blind_spot = trace.blind_spot.or(read
            .err()
            .map(|error| format!("its calls cannot be read: {error}")));

        reader.unfreed_bytes += length as u64;
        if reader.unfreed_bytes > FREED_BYTES
            && let Ok(position) = reader.file.stream_position()
        {
            reader.unfreed_bytes = 0;
            let _ = fallocate(
                &reader.file,
                FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE,
                0,
                position,
            );
        }
        trace
    }

    /// Returns true if somebody has killed a helper process. With the tracer, all its processes have ended.
    pub fn has_ended(&mut self) -> bool {
        [&mut self.tracer, &mut self.spawner]
            .into_iter()
            .any(|helper| !matches!(helper.process.try_wait(), Ok(None)))
    }
}

impl Drop for Tracer {
    /// Ends the helper processes. The tracer stays if a command has left a daemon.
    fn drop(&mut self) {
        for helper in [&self.spawner, &self.tracer] {
            let _ = helper.socket.shutdown(std::net::Shutdown::Write);
        }
        let _ = self.spawner.process.wait();
        if read_number(&self.tracer.socket).is_err() {
            let _ = self.tracer.process.wait();
        }
    }
}
