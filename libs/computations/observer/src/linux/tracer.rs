//! The helper process that follows all processes of the spawner, until the last one has ended.
//!
//! Tracing has visible effects: `ps` shows a paused piece in the state `t`, and on ARM64 an ignored signal can
//! interrupt `epoll_wait`.

mod closings;
mod cores;
#[cfg(target_arch = "x86_64")]
mod error_filter;
mod events;
mod files;
mod imports;
mod paths;
mod pipes;
mod ptrace;
mod servers;

use std::{
    collections::{HashMap, HashSet},
    io,
    os::unix::net::UnixStream,
};

use self::{
    cores::CoreSharing,
    events::EventWriter,
    files::FileWatch,
    imports::ImportWatch,
    paths::NamedPath,
    pipes::{PipeState, Printing},
    ptrace::{Report, Tracee},
};
use super::{
    calls::{Call, find_call},
    channel::{open_socket, read_number, write_number, write_result},
};
use crate::event::{Access, Event};

/// A process of the current command.
#[derive(Default)]
struct Process {
    /// File name of its program.
    program: Vec<u8>,
    /// Number of programs that it and its ancestors have executed.
    programs: u32,
    parent: Option<Tracee>,
    pipes: PipeState,
    imports: ImportWatch,
    /// The folder that it has opened last, and true if it has listed it since.
    opened_folder: Option<(NamedPath, bool)>,
}

/// All that the tracer knows.
struct TracerState {
    socket: UnixStream,
    spawner: Tracee,
    /// The process of each thread, by the id of its first thread.
    threads: HashMap<Tracee, Tracee>,
    /// The processes of the current command. Those of earlier ones just continue.
    processes: HashMap<Tracee, Process>,
    /// New threads that wait until their parent has reported them.
    unannounced: HashSet<Tracee>,
    events: EventWriter,
    files: FileWatch,
    cores: CoreSharing,
    #[cfg(target_arch = "x86_64")]
    installer: error_filter::FilterInstaller,
    /// True if the processes of the current command are being killed.
    is_aborted: bool,
}

/// Attaches to the spawner, and works until no tracee is left.
pub(super) fn serve() -> io::Result<()> {
    ptrace::detach_from_caller();
    std::env::set_current_dir("/")?;

    let socket = open_socket()?;
    let spawner = Tracee(read_number(&socket)?);
    write_result(&socket, spawner.attach().map(|()| 0))?;

    let mut state = TracerState {
        socket,
        spawner,
        threads: HashMap::from([(spawner, spawner)]),
        processes: HashMap::from([(spawner, Process::default())]),
        unannounced: HashSet::new(),
        events: EventWriter::open()?,
        files: FileWatch::default(),
        cores: CoreSharing::default(),
        #[cfg(target_arch = "x86_64")]
        installer: error_filter::FilterInstaller::default(),
        is_aborted: false,
    };

    while let Some((tracee, report)) = ptrace::await_report() {
        state.handle_report(tracee, report);
    }
    Ok(())
}

impl TracerState {
    fn handle_report(&mut self, tracee: Tracee, report: Report) {
        let mut signal = 0;
        match report {
            Report::Ended(status) => return self.remove_thread(tracee, status),
            Report::Paused => return tracee.keep_paused(),
            Report::Ready if !self.threads.contains_key(&tracee) => {
                self.unannounced.insert(tracee);
                return;
            }
            Report::Ready => {}
            Report::Call => {
                if self.note_call(tracee) && self.begin_printing(tracee) {
                    return;
                }
            }
            Report::Returned => self.end_printing(tracee),
            Report::Started { is_thread } => self.add_thread(tracee, is_thread),
            Report::Signal(number) => {
                signal = number;
                tracee.hide_interruption();
                let process = self
                    .threads
                    .get(&tracee)
                    .and_then(|leader| self.processes.get_mut(leader));
                process
                    .into_iter()
                    .for_each(|process| process.pipes.note_signal(number));
            }
        }

        tracee.resume(signal);
    }

    fn add_thread(&mut self, parent: Tracee, is_thread: bool) {
        let Some(child) = parent.read_started() else {
            return;
        };

        self.cores.note_child(parent, child);
        let leader = self.threads.get(&parent).copied().unwrap_or(parent);
        self.threads
            .insert(child, if is_thread { leader } else { child });

        if parent == self.spawner {
            self.begin_command(child);
        } else if !is_thread && let Some(own) = self.processes.get(&leader) {
            let process = Process {
                program: own.program.clone(),
                programs: own.programs,
                parent: Some(leader),
                pipes: own.pipes.inherit(parent),
                imports: own.imports.clone(),
                opened_folder: None,
            };
            self.processes.insert(child, process);
            self.is_aborted.then(|| child.kill());
        }

        if self.unannounced.remove(&child) {
            child.resume(0);
        }
    }

    fn begin_command(&mut self, first: Tracee) {
        // The caller has sent it before its first command.
        self.files
            .keeps_privileges
            .get_or_insert_with(|| read_number(&self.socket).is_ok_and(|number| number == 1));
        self.processes.clear();
        self.processes.insert(first, Process::default());
        self.files.begin_command();
        self.is_aborted = false;
    }

    fn remove_thread(&mut self, tracee: Tracee, status: i32) {
        self.threads.remove(&tracee);
        self.unannounced.remove(&tracee);
        self.cores.remove_thread(tracee);
        #[cfg(target_arch = "x86_64")]
        self.installer.remove_thread(tracee);

        if let Some(process) = self.processes.remove(&tracee) {
            let parent = process
                .parent
                .and_then(|parent| self.processes.get_mut(&parent));
            process.pipes.end(
                &process.program,
                status,
                parent.map(|parent| &mut parent.pipes),
                &mut self.events,
            );
        }

        self.release_orphans();
        if tracee == self.spawner {
            // If it was killed, the caller still reads the events of the current command.
            self.processes.retain(|_, _| libc::WIFSIGNALED(status));
            // The caller waits for the end of this process, unless it gets an answer.
            let _ = (!self.threads.is_empty()).then(|| write_number(&self.socket, 0));
        }
    }

    /// Continues the new threads whose parent was killed before it could report them.
    fn release_orphans(&mut self) {
        let orphans: Vec<Tracee> = self
            .unannounced
            .extract_if(|child| {
                let mut parents = read_parents(*child, self.spawner).into_iter().flatten();
                !parents.any(|id| self.threads.contains_key(&id))
            })
            .collect();
        for child in orphans {
            self.threads.insert(child, child);
            child.resume(0);
        }
    }

    fn set_printing(&mut self, tracee: Tracee, printing: Printing) {
        let process = self
            .threads
            .get(&tracee)
            .and_then(|leader| self.processes.get_mut(leader));
        process
            .into_iter()
            .for_each(|process| process.pipes.printing = printing);
    }

    /// Lets a thread install the filter for writes to standard error. Returns true if it has been resumed for that.
    #[cfg(target_arch = "x86_64")]
    fn begin_printing(&mut self, tracee: Tracee) -> bool {
        self.set_printing(tracee, Printing::Hidden);
        self.installer.begin(tracee).is_some()
    }

    #[cfg(target_arch = "x86_64")]
    fn end_printing(&mut self, tracee: Tracee) {
        if self.installer.end(tracee) {
            self.set_printing(tracee, Printing::Seen);
        }
    }

    /// On ARM64, every process has that filter.
    #[cfg(not(target_arch = "x86_64"))]
    fn begin_printing(&mut self, tracee: Tracee) -> bool {
        self.set_printing(tracee, Printing::Seen);
        false
    }

    #[cfg(not(target_arch = "x86_64"))]
    fn end_printing(&mut self, _: Tracee) {}

    /// Notes the call at which a thread has stopped. Returns true if its writes to standard error must be seen from now on.
    fn note_call(&mut self, tracee: Tracee) -> bool {
        let Some(leader) = self.threads.get(&tracee).copied() else {
            return false;
        };
        let Some(process) = self.processes.get_mut(&leader) else {
            return false;
        };
        let Some((number, arguments)) = tracee.read_call() else {
            return false;
        };

        let call = find_call(number);
        match call {
            // A thread that executes a program gets the id of its process.
            Some(Call::Cores | Call::Use(Access::Run, _)) => self.cores.note_request(tracee),
            _ => self.cores.note_call(tracee),
        }

        let obstacle = match call {
            Some(Call::Cores) | None => None,
            Some(Call::Sandbox) => return process.pipes.printing == Printing::Unseen,
            Some(Call::Duplicate) => {
                process
                    .pipes
                    .note_duplicate(tracee, arguments, &mut self.events);
                return process.pipes.printing == Printing::Unseen && process.pipes.is_in_pipe();
            }
            Some(Call::Print { is_vector }) => {
                process.pipes.note_message(tracee, arguments, is_vector);
                None
            }
            Some(Call::Signal { has_pidfd }) => {
                let receivers = pipes::find_receivers(tracee, arguments[0] as i32, has_pidfd);
                // `timeout` ends with its group, but a program that kills only itself has crashed.
                let is_group = !matches!(receivers, pipes::Receivers::Process(_));
                let others = self
                    .processes
                    .iter_mut()
                    .filter(|(id, _)| (is_group || **id != leader) && receivers.contains(**id));
                others.for_each(|(_, other)| other.pipes.expect_signal(arguments[1] as i32));
                return false;
            }
            Some(Call::Trace) => Some("traces processes itself"),
            Some(call) => {
                let leaders = self
                    .threads
                    .iter()
                    .filter(|(id, leader)| id == leader && **id != self.spawner);
                self.files
                    .report_closed(leaders.map(|(id, _)| *id), &mut self.events);
                self.files
                    .note_call(call, arguments, (tracee, leader), process, &mut self.events)
            }
        };

        if let Some(fault) = obstacle {
            let program = String::from_utf8_lossy(&process.program);
            self.events.write(&Event::Obstacle(&format!(
                "it runs `{program}`, which {fault}"
            )));
            self.is_aborted = true;
            self.processes.keys().for_each(|process| process.kill());
        }
        false
    }
}

/// Reads the processes that may have started `child`.
fn read_parents(child: Tracee, spawner: Tracee) -> [Option<Tracee>; 3] {
    let status = std::fs::read_to_string(format!("/proc/{}/status", child.0)).unwrap_or_default();
    let read = |name| {
        status
            .lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
            .map(Tracee)
    };
    // The first process of a command is a child of the caller.
    let spawner = read("NSpgid:").filter(|group| *group == spawner);
    [read("Tgid:"), read("PPid:"), spawner]
}
