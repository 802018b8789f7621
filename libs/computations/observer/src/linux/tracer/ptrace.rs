//! Safe forms of ptrace(2) and of the calls that the tracer needs besides.

#![expect(
    unsafe_code,
    reason = "`nix` lacks PTRACE_LISTEN, and the rest is as small as its wrappers"
)]

use std::{
    ffi::{c_int, c_long, c_void},
    io,
};

/// Longest path, with its zero byte.
const MAX_PATH_BYTES: usize = 4_096;
/// Most paths are shorter. It divides the size of a page, so no aligned block reaches into an unmapped one.
const BLOCK_BYTES: u64 = 256;

/// A thread that the tracer has attached to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Tracee(pub i32);

/// Why a tracee was reported.
pub(super) enum Report {
    /// It has ended, with the status of wait(2).
    Ended(c_int),
    /// The filter has stopped it.
    Call,
    /// The call has returned for which [`Tracee::resume_until_return`] has resumed it.
    Returned,
    /// It has started a process or a thread.
    Started { is_thread: bool },
    /// It is about to get this signal.
    Signal(c_int),
    /// A signal has paused it.
    Paused,
    /// It is new, or has been continued.
    Ready,
}

/// Waits for the next report. Returns `None` if no tracee is left.
pub(super) fn await_report() -> Option<(Tracee, Report)> {
    let mut status = 0;
    let tracee = loop {
        // SAFETY: the pointer refers to a local variable.
        match unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL) } {
            ..0 if io::Error::last_os_error().kind() == io::ErrorKind::Interrupted => {}
            ..0 => return None,
            id => break Tracee(id),
        }
    };

    let report = match status >> 16 {
        _ if !libc::WIFSTOPPED(status) => Report::Ended(status),
        0 if libc::WSTOPSIG(status) == libc::SIGTRAP | 0x80 => Report::Returned,
        0 => Report::Signal(libc::WSTOPSIG(status)),
        libc::PTRACE_EVENT_SECCOMP => Report::Call,
        libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_VFORK => Report::Started { is_thread: false },
        libc::PTRACE_EVENT_CLONE => Report::Started { is_thread: true },
        _ if libc::WSTOPSIG(status) == libc::SIGTRAP => Report::Ready,
        _ => Report::Paused,
    };
    Some((tracee, report))
}

/// Lets no signal from a terminal or from `kill` end the tracer, and closes all inherited files but the standard ones.
pub(super) fn detach_from_caller() {
    for signal in [
        libc::SIGHUP,
        libc::SIGINT,
        libc::SIGQUIT,
        libc::SIGTERM,
        libc::SIGUSR1,
        libc::SIGUSR2,
        libc::SIGXFSZ,
    ] {
        // SAFETY: no handler is installed.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }

    let entries = std::fs::read_dir("/proc/self/fd")
        .into_iter()
        .flatten()
        .flatten();
    let numbers: Vec<c_int> = entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect();
    for number in numbers.into_iter().filter(|number| *number > 2) {
        // SAFETY: the tracer calls this first, so no value of this program owns a file.
        unsafe { libc::close(number) };
    }
}

impl Tracee {
    /// # Safety
    /// `data` must be what the request expects.
    unsafe fn request(self, request: c_long, address: usize, data: *mut c_void) -> io::Result<()> {
        // SAFETY: see above.
        let result = unsafe {
            libc::syscall(
                libc::SYS_ptrace,
                request,
                c_long::from(self.0),
                address,
                data,
            )
        };
        if result < 0 {
            Err(io::Error::last_os_error())
        } else {
            Ok(())
        }
    }

    /// Makes a request whose data is a number.
    fn command(self, request: c_long, number: c_int) -> io::Result<()> {
        // SAFETY: the callers' requests do not use the data as an address.
        unsafe {
            self.request(
                request,
                0,
                std::ptr::without_provenance_mut(number as usize),
            )
        }
    }

    /// Attaches to a process and to all that it will start. They are killed if the tracer is, because their calls would
    /// fail.
    pub fn attach(self) -> io::Result<()> {
        let descendants =
            libc::PTRACE_O_TRACEFORK | libc::PTRACE_O_TRACEVFORK | libc::PTRACE_O_TRACECLONE;
        self.command(
            libc::PTRACE_SEIZE.into(),
            descendants
                | libc::PTRACE_O_TRACESECCOMP
                | libc::PTRACE_O_TRACESYSGOOD
                | libc::PTRACE_O_EXITKILL,
        )
    }

    /// Lets it continue, with a signal or 0. That fails only if it has been killed, which is reported next.
    pub fn resume(self, signal: c_int) {
        let _ = self.command(libc::PTRACE_CONT.into(), signal);
    }

    /// Lets it continue until its call returns.
    #[cfg(target_arch = "x86_64")]
    pub fn resume_until_return(self) {
        let _ = self.command(libc::PTRACE_SYSCALL.into(), 0);
    }

    /// Leaves it paused until SIGCONT.
    pub fn keep_paused(self) {
        let _ = self.command(libc::PTRACE_LISTEN.into(), 0);
    }

    /// Kills its process, unless the id belongs to no tracee any more.
    pub fn kill(self) {
        if self.command(libc::PTRACE_INTERRUPT.into(), 0).is_ok() {
            // SAFETY: the call takes only numbers.
            unsafe { libc::kill(self.0, libc::SIGKILL) };
        }
    }

    /// Returns the thread that it has just started.
    pub fn read_started(self) -> Option<Self> {
        let mut id: libc::c_ulong = 0;
        // SAFETY: the request writes one such number.
        unsafe { self.request(libc::PTRACE_GETEVENTMSG.into(), 0, (&raw mut id).cast()) }.ok()?;
        Some(Self(id as i32))
    }

    /// Makes a request for the general registers.
    fn transfer_registers(
        self,
        request: c_long,
        registers: &mut libc::user_regs_struct,
    ) -> Option<()> {
        let mut vector = libc::iovec {
            iov_len: size_of_val(registers),
            iov_base: std::ptr::from_mut(registers).cast(),
        };

        // SAFETY: the request reads or writes at most the bytes of the vector.
        unsafe {
            self.request(
                request,
                libc::NT_PRSTATUS as usize,
                (&raw mut vector).cast(),
            )
        }
        .ok()?;

        // A 32-bit program has fewer.
        (vector.iov_len == size_of_val(registers)).then_some(())
    }

    pub fn read_registers(self) -> Option<libc::user_regs_struct> {
        // SAFETY: the registers are integers.
        let mut registers = unsafe { std::mem::zeroed() };
        self.transfer_registers(libc::PTRACE_GETREGSET.into(), &mut registers)
            .map(|()| registers)
    }

    #[cfg(target_arch = "x86_64")]
    pub fn write_registers(self, mut registers: libc::user_regs_struct) -> Option<()> {
        self.transfer_registers(libc::PTRACE_SETREGSET.into(), &mut registers)
    }

    /// Writes whole words into its memory.
    #[cfg(target_arch = "x86_64")]
    pub fn write_memory(self, address: u64, bytes: &[u8]) -> io::Result<()> {
        for (at, word) in (address as usize..)
            .step_by(size_of::<usize>())
            .zip(bytes.as_chunks().0)
        {
            let word = std::ptr::without_provenance_mut(usize::from_ne_bytes(*word));
            // SAFETY: the request takes the word itself, and changes only the tracee.
            unsafe { self.request(libc::PTRACE_POKEDATA.into(), at, word) }?;
        }
        Ok(())
    }

    /// Returns the number and the first arguments of the call at which it has stopped.
    pub fn read_call(self) -> Option<(c_long, [u64; 4])> {
        let registers = self.read_registers()?;
        #[cfg(target_arch = "x86_64")]
        return Some((
            registers.orig_rax as c_long,
            [registers.rdi, registers.rsi, registers.rdx, registers.r10],
        ));
        #[cfg(target_arch = "aarch64")]
        return Some((
            registers.regs[8] as c_long,
            std::array::from_fn(|at| registers.regs[at]),
        ));
    }

    /// Repeats an interrupted call such as `epoll_wait`, unless a handler runs for the signal. The kernel drops an
    /// ignored signal, but wakes a traced process for it.
    #[cfg(target_arch = "x86_64")]
    pub fn hide_interruption(self) {
        /// `-ERESTARTNOHAND`, which the kernel turns into `-EINTR` if it calls a handler.
        const RESTART_WITHOUT_HANDLER: i64 = -514;
        let Some(mut registers) = self.read_registers() else {
            return;
        };
        let call = registers.orig_rax as c_long;
        if call >= 0 && call != libc::SYS_close && registers.rax as i64 == -i64::from(libc::EINTR) {
            registers.rax = RESTART_WITHOUT_HANDLER as u64;
            self.write_registers(registers);
        }
    }

    /// Does nothing: on ARM64, the result has replaced the first argument by now.
    #[cfg(not(target_arch = "x86_64"))]
    pub fn hide_interruption(self) {}

    /// Fills a buffer from its memory.
    pub fn read_memory(self, address: u64, buffer: &mut [u8]) -> io::Result<()> {
        let local = libc::iovec {
            iov_base: buffer.as_mut_ptr().cast(),
            iov_len: buffer.len(),
        };
        let remote = libc::iovec {
            iov_base: std::ptr::without_provenance_mut(address as usize),
            iov_len: buffer.len(),
        };

        // SAFETY: in this process, the call writes only to the buffer.
        match unsafe {
            libc::process_vm_readv(self.0, &raw const local, 1, &raw const remote, 1, 0)
        } {
            ..0 => {
                let error = io::Error::last_os_error();
                self.peek_memory(address, buffer).map_err(|_| error)
            }
            read if read as usize == buffer.len() => Ok(()),
            _ => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    /// Does the same word by word. The profile of containerd 1.6 allows ptrace, but not `process_vm_readv`.
    fn peek_memory(self, address: u64, buffer: &mut [u8]) -> io::Result<()> {
        let mut word = [0u8; size_of::<usize>()];
        for (position, byte) in buffer.iter_mut().enumerate() {
            let at = (address as usize).wrapping_add(position);
            if position == 0 || at.is_multiple_of(word.len()) {
                // SAFETY: as a system call, the request writes one word to `data`.
                unsafe {
                    self.request(
                        libc::PTRACE_PEEKDATA.into(),
                        at - at % word.len(),
                        word.as_mut_ptr().cast(),
                    )
                }?;
            }
            *byte = word[at % word.len()];
        }
        Ok(())
    }

    /// Reads a number of 64 bits from its memory.
    pub fn read_number(self, address: u64) -> io::Result<u64> {
        let mut bytes = [0; 8];
        self.read_memory(address, &mut bytes)
            .map(|()| u64::from_ne_bytes(bytes))
    }

    /// Reads a path from its memory.
    pub fn read_text(self, address: u64) -> io::Result<Vec<u8>> {
        let mut text = vec![];
        while text.len() < MAX_PATH_BYTES {
            let begin = text.len();
            let next = address.wrapping_add(begin as u64);
            text.resize(begin + (BLOCK_BYTES - next % BLOCK_BYTES) as usize, 0);
            self.read_memory(next, &mut text[begin..])?;
            if let Some(end) = memchr::memchr(0, &text[begin..]) {
                text.truncate(begin + end);
                return Ok(text);
            }
        }
        Err(io::ErrorKind::InvalidFilename.into())
    }
}
