//! Makes a process stop at its writes to standard error only once it is within a pipe, where its last message may be
//! needed. The tracer lets the process install a second filter in place of a call, and then repeat that call.

use std::collections::HashMap;

use super::ptrace::Tracee;
use crate::linux::filter::{INSTALL_FLAGS, encode_error_filter};

/// Bytes below the stack pointer that a function may use without moving it.
const RED_ZONE_BYTES: u64 = 128;
/// Size of a `sock_fprog`, and of each of its instructions.
const HEAD_BYTES: u64 = 16;
const INSTRUCTION_BYTES: u64 = 8;
/// Length of the instruction `syscall`.
const SYSCALL_BYTES: u64 = 2;

/// A call that waits until its thread has installed the filter.
struct PostponedCall {
    registers: libc::user_regs_struct,
    /// The place of the filter on the stack, and the bytes that were there.
    address: u64,
    memory: Vec<u8>,
}

/// The threads that are installing the filter.
#[derive(Default)]
pub(super) struct FilterInstaller(HashMap<Tracee, PostponedCall>);

impl FilterInstaller {
    /// Replaces the call at which a thread has stopped, and resumes it until that has returned. Returns `None` if the
    /// thread is unchanged.
    pub fn begin(&mut self, thread: Tracee) -> Option<()> {
        let registers = thread.read_registers()?;
        let instructions = encode_error_filter();
        let length = instructions.len() as u64;
        let address = registers
            .rsp
            .checked_sub(RED_ZONE_BYTES + HEAD_BYTES + length)?
            & !(HEAD_BYTES - 1);
        let head = [length / INSTRUCTION_BYTES, address + HEAD_BYTES].map(u64::to_ne_bytes);
        let program = [head.as_flattened(), &instructions].concat();

        let mut memory = vec![0; program.len()];
        thread.read_memory(address, &mut memory).ok()?;
        thread.write_memory(address, &program).ok()?;
        thread.write_registers(libc::user_regs_struct {
            orig_rax: libc::SYS_seccomp as u64,
            rdi: libc::SECCOMP_SET_MODE_FILTER.into(),
            rsi: INSTALL_FLAGS | libc::SECCOMP_FILTER_FLAG_TSYNC,
            rdx: address,
            ..registers
        })?;

        self.0.insert(
            thread,
            PostponedCall {
                registers,
                address,
                memory,
            },
        );
        thread.resume_until_return();
        Some(())
    }

    /// Prepares a thread to repeat its own call. Returns true if its process has the filter now.
    pub fn end(&mut self, thread: Tracee) -> bool {
        let Some(PostponedCall {
            registers,
            address,
            memory,
        }) = self.0.remove(&thread)
        else {
            return false;
        };

        let is_installed = thread
            .read_registers()
            .is_some_and(|returned| returned.rax == 0);

        // These fail only if the thread has been killed.
        let _ = thread.write_memory(address, &memory);
        let rip = registers.rip - SYSCALL_BYTES;
        thread.write_registers(libc::user_regs_struct {
            rip,
            rax: registers.orig_rax,
            ..registers
        });
        is_installed
    }

    /// Forgets a thread that has ended.
    pub fn remove_thread(&mut self, thread: Tracee) {
        self.0.remove(&thread);
    }
}
