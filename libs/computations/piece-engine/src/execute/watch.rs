//! Decides which commands run observed, and applies each trace to its attempt: obstacles, pipes and `--collect`.
//!
//! A command that observing would break stays unobserved until it or its scripts change.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, HashMap},
    path::{Path, PathBuf},
    sync::Arc,
};

use observer::{Trace, Tracer, find_blind_spot, find_obstacle};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use pieces::{Ending, Masker, Piece, PieceId, RunOptions};
use serde::{Deserialize, Serialize};

use super::{
    Executor, Finished,
    collect::{Collector, MatchingFiles},
    pipe_failures::apply_pipe_failures,
};
use crate::clock::read_clock;

const WITHOUT_OBSERVING: &str = "it follows only the files that the command names";

/// Why commands of a run must not be observed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Obstacles {
    /// The reason for the command that all pieces share.
    command: Option<String>,
    /// Those for `--split` and `--join`, and for pieces that have programs of their own, by the number of their ids.
    pieces: BTreeMap<u64, String>,
}

impl Obstacles {
    /// Forgets all reasons but that of one command.
    pub fn keep_only(&mut self, owner: PieceId) {
        self.command = None;
        self.pieces.retain(|number, _| *number == owner.to_number());
    }
}

#[derive(Default)]
struct PolicyState {
    /// Why nothing can be observed here.
    refusal: Option<String>,
    obstacles: Obstacles,
    /// What the programs that were examined would break at.
    programs: HashMap<PathBuf, Option<String>>,
    /// One remark per reason.
    notes: BTreeMap<String, String>,
}

/// What the workers of a start know about observing its commands.
pub struct WatchPolicy {
    is_wanted: bool,
    pipefail: bool,
    collector: Collector,
    state: Mutex<PolicyState>,
    /// With `--collect`, an unobserved command runs alone, because only the time shows which files are its own.
    turns: RwLock<()>,
}

/// The command that a worker is about to start.
#[derive(Clone, Copy, Default)]
pub struct WatchSubject<'s> {
    /// The piece, if no other one has its command.
    pub owner: Option<PieceId>,
    /// Programs that the command probably runs.
    pub programs: &'s [PathBuf],
}

/// What the processes of a piece have done in all its attempts.
pub struct PieceTrace {
    /// What a new process of `--call` or `--persistent` did before it was ready.
    pub opening: Option<Trace>,
    /// The rest.
    pub own: Trace,
    /// The files that its call has opened, if other pieces have shared the process.
    pub(crate) call: CallFiles,
}

/// The files that one call has opened, as its process reports them.
#[derive(Default)]
pub struct CallFiles {
    /// The pieces of the call.
    pub pieces: Vec<Piece>,
    /// Per file: how often it was opened, a space, its absolute path, and a zero byte.
    pub listing: Vec<u8>,
}

/// Observes the commands of one worker.
pub struct CommandWatch {
    policy: Arc<WatchPolicy>,
    is_wanted: bool,
    may_collect: bool,
    tracer: Option<Tracer>,
    /// True if the latest command was started by the tracer.
    is_observed: bool,
    /// True if that command has connected to a server. A resident process may keep the connection for later pieces.
    has_connected: Cell<bool>,
    opening: RefCell<Option<Trace>>,
    trace: RefCell<Trace>,
    call: RefCell<CallFiles>,
}

/// An attempt in progress.
pub(crate) struct WatchedAttempt<'w> {
    watch: &'w CommandWatch,
    /// The matches of `--collect` before an unobserved attempt.
    before: MatchingFiles,
    _turn: (
        Option<RwLockReadGuard<'w, ()>>,
        Option<RwLockWriteGuard<'w, ()>>,
    ),
}

impl WatchPolicy {
    /// Takes over the options of a run. With `is_in_pod`, collected files are removed from the working folder.
    pub fn new(options: &RunOptions, is_in_pod: bool) -> Arc<Self> {
        Arc::new(Self {
            is_wanted: !options.no_observe,
            pipefail: options.pipefail,
            collector: Collector::new(options, is_in_pod),
            state: Mutex::default(),
            turns: RwLock::default(),
        })
    }

    /// Returns true if `--collect` takes a file with this path from the working folder.
    pub fn collects(&self, path: &Path) -> bool {
        self.collector.matches(path)
    }

    /// Returns why nothing can be observed here, once a worker has tried.
    pub fn find_refusal(&self) -> Option<String> {
        self.state.lock().refusal.clone()
    }

    /// Returns true if commands run observed, as far as is known.
    pub(crate) fn observes(&self) -> bool {
        let state = self.state.lock();
        self.is_wanted && state.refusal.is_none() && state.obstacles.command.is_none()
    }

    pub(crate) fn set_obstacles(&self, obstacles: Obstacles) {
        self.state.lock().obstacles = obstacles;
    }

    pub(crate) fn read_obstacles(&self) -> Obstacles {
        self.state.lock().obstacles.clone()
    }

    /// Returns remarks about the commands that have run unobserved.
    pub(crate) fn list_notes(&self) -> Vec<String> {
        /// With `--commands`, each line may have a reason of its own.
        const MAX_NOTES: usize = 3;
        self.state
            .lock()
            .notes
            .values()
            .take(MAX_NOTES)
            .cloned()
            .collect()
    }

    fn add_note(&self, state: &mut PolicyState, reason: &str, event: &str) {
        let pipes = if self.pipefail {
            ", and --pipefail has no effect"
        } else {
            ""
        };
        let turns = if self.collector.is_empty() {
            ""
        } else {
            "; because of --collect, such pieces run one at a time"
        };
        state.notes.entry(reason.to_owned()).or_insert_with(|| {
            format!("{event}, because {reason}; {WITHOUT_OBSERVING}{pipes}{turns}")
        });
    }
}

impl CommandWatch {
    /// Creates the watch of a worker. Its helper processes start with its first command.
    pub fn new(policy: &Arc<WatchPolicy>) -> Self {
        Self {
            policy: Arc::clone(policy),
            is_wanted: policy.is_wanted,
            may_collect: true,
            tracer: None,
            is_observed: false,
            has_connected: Cell::default(),
            opening: RefCell::default(),
            trace: RefCell::default(),
            call: RefCell::default(),
        }
    }

    /// Creates one for a command whose files are no part of the result.
    pub fn without_collecting(policy: &Arc<WatchPolicy>) -> Self {
        Self {
            may_collect: false,
            ..Self::new(policy)
        }
    }

    /// Lets the commands that start from now on run unobserved.
    pub fn end_observing(&mut self) {
        self.is_wanted = false;
    }

    pub(crate) fn tracer(&self) -> Option<&Tracer> {
        if self.is_observed {
            self.tracer.as_ref()
        } else {
            None
        }
    }

    pub(crate) fn collects(&self) -> bool {
        self.may_collect && !self.policy.collector.is_empty()
    }

    /// Decides whether the next command runs observed.
    pub(crate) fn choose(&mut self, executor: &Executor, subject: WatchSubject<'_>) {
        self.is_observed = false;
        self.has_connected.set(false);
        if !self.is_wanted || !self.start_tracer(executor) {
            return;
        }

        let keeps_privileges = self.tracer.as_ref().is_some_and(Tracer::keeps_privileges);
        let state = &mut *self.policy.state.lock();
        let known = match subject.owner {
            Some(owner) => state.obstacles.pieces.get(&owner.to_number()),
            None => state.obstacles.command.as_ref(),
        };
        let mut obstacle = known.cloned().or_else(|| {
            subject
                .programs
                .iter()
                .find_map(|program| match state.programs.get(program) {
                    Some(found) => found.clone(),
                    None => state
                        .programs
                        .entry(program.clone())
                        .or_insert(find_obstacle(program, keeps_privileges))
                        .clone(),
                })
        });

        // `--collect` would miss the files that are not seen.
        if obstacle.is_none() && self.collects() {
            obstacle = subject
                .programs
                .iter()
                .find_map(|program| find_blind_spot(program));
        }

        match obstacle {
            Some(reason) => {
                self.policy
                    .add_note(state, &reason, "Marea runs the command unobserved")
            }
            None => self.is_observed = true,
        }
    }

    fn start_tracer(&mut self, executor: &Executor) -> bool {
        if self.tracer.is_none() && self.policy.find_refusal().is_none() {
            match Tracer::start(&|command| executor.relatives.spawn_helper(command)) {
                Ok(tracer) => self.tracer = Some(tracer),
                Err(reason) => {
                    let state = &mut *self.policy.state.lock();
                    self.policy.add_note(
                        state,
                        &reason,
                        "Marea cannot observe which files the pieces use",
                    );
                    state.refusal = Some(reason);
                }
            }
        }
        self.tracer.is_some()
    }

    pub(crate) fn begin_attempt(&self) -> WatchedAttempt<'_> {
        let WatchPolicy {
            turns, collector, ..
        } = &*self.policy;
        let is_alone = self.collects() && !self.is_observed;
        let turn = (
            (self.collects() && !is_alone).then(|| turns.read()),
            is_alone.then(|| turns.write()),
        );
        WatchedAttempt {
            watch: self,
            before: if is_alone {
                collector.list_matches()
            } else {
                HashMap::new()
            },
            _turn: turn,
        }
    }

    /// Notes that a resident process is ready for its first piece.
    pub(crate) fn end_opening(&self) {
        let Some(tracer) = self.tracer() else { return };
        let mut opening = tracer.take_trace();
        let mut trace = self.trace.borrow_mut();
        trace.obstacle = opening.obstacle.take();
        trace.has_connected |= opening.has_connected;
        trace.blind_spot = trace.blind_spot.take().or(opening.blind_spot.take());
        self.opening
            .borrow_mut()
            .get_or_insert_default()
            .extend(opening);
    }

    /// Returns true if the last attempt does not count, and must run again unobserved.
    pub(crate) fn must_repeat(&mut self, subject: WatchSubject<'_>, has_failed: bool) -> bool {
        if !self.is_observed {
            return false;
        }
        let collects = self.collects();
        let Some(tracer) = &mut self.tracer else {
            return false;
        };

        let trace = self.trace.get_mut();
        // `--collect` would miss the files that were not seen.
        let blind_spot = if collects {
            trace.blind_spot.clone()
        } else {
            None
        };

        let state = &mut *self.policy.state.lock();
        let event = "the attempts that had begun ran again unobserved, which costs no retry but repeats their side effects";
        if let Some(reason) = trace.obstacle.take().or(blind_spot) {
            self.policy.add_note(state, &reason, event);
            match subject.owner {
                Some(owner) => _ = state.obstacles.pieces.insert(owner.to_number(), reason),
                None => state.obstacles.command = Some(reason),
            }
        } else if has_failed && tracer.has_ended() {
            self.policy
                .add_note(state, "the observer of its worker was killed", event);
            self.is_wanted = false;
        } else {
            return false;
        }

        self.is_observed = false;
        self.discard_trace();
        true
    }

    /// Forgets the attempts so far. The entries of folders stay, because the tracer reports them only once.
    pub(crate) fn discard_trace(&self) {
        let mut trace = self.trace.borrow_mut();
        let mut folders = self
            .opening
            .take()
            .map(|opening| opening.folders)
            .unwrap_or_default();
        folders.append(&mut trace.folders);
        *trace = Trace {
            folders,
            ..Trace::default()
        };
    }

    /// Adds what the processes have done of an attempt that was stopped.
    pub(crate) fn end_stopped(&self) {
        self.tracer()
            .into_iter()
            .for_each(|tracer| self.trace.borrow_mut().extend(tracer.take_trace()));
    }

    pub(crate) fn set_call_files(&self, files: CallFiles) {
        self.call.replace(files);
    }

    /// Returns what the attempts since the last call have done, if they were observed.
    pub fn take_trace(&self) -> Option<PieceTrace> {
        self.is_observed.then(|| PieceTrace {
            opening: self.opening.take(),
            own: self.trace.take(),
            call: self.call.take(),
        })
    }
}

impl WatchedAttempt<'_> {
    /// Fails the attempt if its pipes require that, and otherwise copies the files of `--collect` into `out`.
    pub fn end(self, finished: &mut Finished, out: &Path, masker: &Masker) {
        let CommandWatch {
            policy,
            trace,
            has_connected,
            ..
        } = self.watch;

        let mut trace = trace.borrow_mut();
        self.watch
            .tracer()
            .into_iter()
            .for_each(|tracer| trace.extend(tracer.take_trace()));
        has_connected.set(has_connected.get() || trace.has_connected);
        finished.record.connected = has_connected.get().then(|| read_clock() / 1_000);

        hide_secrets(&mut trace, masker);
        self.watch
            .opening
            .borrow_mut()
            .iter_mut()
            .for_each(|opening| hide_secrets(opening, masker));

        if let Some(obstacle) = &trace.obstacle {
            finished.record.ending = Ending::Other(obstacle.clone());
        }
        let failures = std::mem::take(&mut trace.pipe_failures);
        if finished.record.is_success() {
            apply_pipe_failures(&failures, finished, policy.pipefail, masker);
        }

        if finished.record.is_success() && self.watch.collects() {
            let written = if self.watch.is_observed {
                policy.collector.select_written(&trace)
            } else {
                policy.collector.select_changed(&self.before)
            };
            if let Err(reason) = policy.collector.copy_files(&written, out) {
                finished.record.ending = Ending::Other(reason);
            }
        }
    }
}

/// Drops the paths with a secret that name no file. Programs often test whether a key is the name of a file.
fn hide_secrets(trace: &mut Trace, masker: &Masker) {
    trace.files.retain(|used| {
        used.found.is_some()
            || used.writer.is_some()
            || !masker.finds_secret(used.path.as_os_str().as_encoded_bytes())
    });
    for reason in [&mut trace.blind_spot, &mut trace.obstacle] {
        *reason = reason.take().map(|reason| masker.mask_text(reason));
    }
}
