//! Keeps the tracer and a thread on one core while that thread makes many calls in a row.
//!
//! Each stop wakes first the tracer and then the thread. On another core, that can take ten times as long as the stop
//! itself, most of all in a virtual machine. The thread gets its cores back before it asks for them or hands them on.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc},
    time::{Duration, Instant},
};

use rustix::{
    process::Pid,
    thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity},
};

use super::ptrace::Tracee;

/// Longest time between two calls that belong to one burst.
const MAX_GAP: Duration = Duration::from_micros(500);
/// Number of such calls from which on a core is shared. Short programs make fewer.
const BURST_CALLS: u32 = 48;
/// A longer gap takes this many off their number. On a busy machine, a burst has such gaps.
const GAP_CALLS: u32 = 8;
/// Time after which the system chooses the cores again, and so can balance its load.
const SHARING_TIME: Duration = Duration::from_millis(20);

/// The cores of a thread that was bound to one of them.
#[derive(Clone, Copy)]
struct Binding {
    own: CpuSet,
    shared: CpuSet,
}

impl Binding {
    /// Gives a thread its cores back, unless somebody else has chosen others meanwhile.
    fn undo(&self, thread: Tracee) {
        let id = Pid::from_raw(thread.0);
        if sched_getaffinity(id).is_ok_and(|cores| cores == self.shared) {
            // This fails only if the thread has ended.
            let _ = sched_setaffinity(id, &self.own);
        }
    }
}

/// The threads that are bound now: none, or the tracer and a tracee.
#[derive(Clone, Default)]
struct BoundThreads(Arc<Mutex<Vec<(Tracee, Binding)>>>);

impl BoundThreads {
    fn lock(&self) -> MutexGuard<'_, Vec<(Tracee, Binding)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn release(&self) {
        self.lock()
            .drain(..)
            .for_each(|(thread, binding)| binding.undo(thread));
    }
}

/// Decides when a core is shared.
#[derive(Default)]
pub(super) struct CoreSharing {
    /// The thread of the latest call, the time of that, and the length of its burst.
    burst: Option<(Tracee, Instant, u32)>,
    bound: BoundThreads,
    /// The threads that were bound since their latest call. A child that one of them has started is still bound.
    bindings: HashMap<Tracee, Binding>,
    /// Starts the time after which the threads are released.
    timer: Option<mpsc::Sender<()>>,
}

impl CoreSharing {
    /// Notes that a thread has stopped at a call.
    pub fn note_call(&mut self, thread: Tracee) {
        let now = Instant::now();
        let calls = match self.burst.filter(|(latest, ..)| *latest == thread) {
            Some((_, time, calls)) if now - time < MAX_GAP => (calls + 1).min(2 * BURST_CALLS),
            Some((_, _, calls)) => calls.saturating_sub(GAP_CALLS),
            None => 0,
        };
        self.burst = Some((thread, now, calls));
        if self.bound.lock().is_empty() {
            self.bindings.remove(&thread);
            if calls >= BURST_CALLS && self.bind(thread).is_none() {
                self.burst = None;
            }
        }
    }

    /// Returns `None` if the thread has only one core, or may not use that of the tracer.
    fn bind(&mut self, thread: Tracee) -> Option<()> {
        let core = Some(sched_getcpu()).filter(|core| *core < CpuSet::MAX_CPU)?;
        let own = sched_getaffinity(Pid::from_raw(thread.0))
            .ok()
            .filter(|own| own.count() > 1 && own.is_set(core))?;

        let mut shared = CpuSet::new();
        shared.set(core);
        let tracer = (
            Tracee(std::process::id() as i32),
            Binding {
                own: sched_getaffinity(None).ok()?,
                shared,
            },
        );
        let binding = Binding { own, shared };

        // First, so that the timer's own thread is not bound.
        self.timer = self
            .timer
            .take()
            .or_else(|| start_timer(self.bound.clone()));

        let mut bound = self.bound.lock();
        self.timer.as_ref()?.send(()).ok()?;
        self.bindings.insert(thread, binding);
        bound.extend([(thread, binding), tracer]);
        bound
            .iter()
            .try_for_each(|(thread, _)| sched_setaffinity(Pid::from_raw(thread.0), &shared))
            .ok()
    }

    /// Notes that a thread is about to read or set its cores, or to get another id.
    pub fn note_request(&mut self, thread: Tracee) {
        self.release();
        self.bindings.remove(&thread);
    }

    /// Gives all threads their cores back.
    fn release(&mut self) {
        self.bound.release();
        self.burst = None;
    }

    /// Gives a new thread or process the cores of its parent.
    pub fn note_child(&mut self, parent: Tracee, child: Tracee) {
        self.bindings
            .get(&parent)
            .into_iter()
            .for_each(|binding| binding.undo(child));
        self.release();
    }

    /// Forgets a thread that has ended.
    pub fn remove_thread(&mut self, thread: Tracee) {
        if self.bindings.remove(&thread).is_some() {
            self.bound.lock().retain(|(other, _)| *other != thread);
            self.release();
        }
    }
}

/// Starts the thread that ends each sharing. A signal would interrupt the tracer's own calls.
#[expect(clippy::disallowed_methods, reason = "this crate blocks")]
fn start_timer(bound: BoundThreads) -> Option<mpsc::Sender<()>> {
    let (sender, requests) = mpsc::channel();
    std::thread::Builder::new()
        .spawn(move || {
            while requests.recv().is_ok() {
                std::thread::sleep(SHARING_TIME);
                // Under the lock, so that no later sharing loses its request.
                let mut threads = bound.lock();
                requests.try_iter().for_each(drop);
                threads
                    .drain(..)
                    .for_each(|(thread, binding)| binding.undo(thread));
            }
        })
        .ok()
        .map(|_| sender)
}
