//! Builds and installs the seccomp filter. Filters of `seccompiler` would kill 32-bit programs; this one lets them run.

use std::io;

use libc::{
    BPF_ABS, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_JSET, BPF_LD, BPF_RET, BPF_W, sock_filter, sock_fprog,
};

use super::calls::{CallRule, Condition, list_calls};

/// `AUDIT_ARCH_X86_64` or `AUDIT_ARCH_AARCH64`.
const ARCHITECTURE: u32 = if cfg!(target_arch = "x86_64") {
    0xc000_003e
} else {
    0xc000_00b7
};
/// Offsets in `seccomp_data`.
const NUMBER_OFFSET: u32 = 0;
const ARCHITECTURE_OFFSET: u32 = 4;
const ARGUMENTS_OFFSET: u32 = 16;

/// Without this flag, kernels before 5.16 slow down all computing, against speculative execution.
pub(super) const INSTALL_FLAGS: libc::c_ulong = libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;

const ALLOW: sock_filter = statement(BPF_RET, libc::SECCOMP_RET_ALLOW);
const STOP: sock_filter = statement(BPF_RET, libc::SECCOMP_RET_TRACE);

const fn statement(code: u32, k: u32) -> sock_filter {
    sock_filter {
        code: code as u16,
        jt: 0,
        jf: 0,
        k,
    }
}

fn load(offset: u32) -> sock_filter {
    statement(BPF_LD | BPF_W | BPF_ABS, offset)
}

/// Continues with the next instruction if a comparison holds, and otherwise skips that many.
fn skip_unless(comparison: u32, value: u32, skipped: usize) -> sock_filter {
    sock_filter {
        jf: skipped as u8,
        ..statement(BPF_JMP | comparison, value)
    }
}

fn build_decision(condition: Condition) -> Vec<sock_filter> {
    let (argument, comparison, value, then, otherwise) = match condition {
        Condition::Always => return vec![STOP],
        Condition::HasBits(argument, bits) => (argument, BPF_JSET, bits, STOP, ALLOW),
        Condition::LacksBits(argument, bits) => (argument, BPF_JSET, bits, ALLOW, STOP),
        Condition::Equals(argument, value) => (argument, BPF_JEQ, value, STOP, ALLOW),
        Condition::Below(argument, limit) => (argument, BPF_JGE, limit, ALLOW, STOP),
    };
    vec![
        load(ARGUMENTS_OFFSET + 8 * argument as u32),
        skip_unless(comparison, value, 1),
        then,
        otherwise,
    ]
}

fn build_program(calls: impl Iterator<Item = &'static CallRule>) -> Vec<sock_filter> {
    let mut rules = vec![load(NUMBER_OFFSET)];
    for (number, _, condition) in calls {
        let decision = build_decision(*condition);
        rules.push(skip_unless(BPF_JEQ, *number as u32, decision.len()));
        rules.extend(decision);
    }
    let is_native = sock_filter {
        jt: 1,
        ..skip_unless(BPF_JEQ, ARCHITECTURE, 0)
    };
    [load(ARCHITECTURE_OFFSET), is_native, ALLOW]
        .into_iter()
        .chain(rules)
        .chain([ALLOW])
        .collect()
}

/// Returns the instructions of the filter that stops at writes to standard error, as they are in memory.
#[cfg(target_arch = "x86_64")]
pub(super) fn encode_error_filter() -> Vec<u8> {
    build_program(super::calls::PRINTING_CALLS.iter())
        .into_iter()
        .flat_map(|sock_filter { code, jt, jf, k }| {
            [&code.to_ne_bytes()[..], &[jt, jf], &k.to_ne_bytes()].concat()
        })
        .collect()
}

/// Installs the filter for this process and all its descendants. Returns true if they may still gain privileges.
#[expect(
    unsafe_code,
    reason = "no safe crate installs a filter without giving up privileges first"
)]
pub(super) fn install() -> io::Result<bool> {
    let mut instructions = build_program(list_calls());
    let program = sock_fprog {
        len: instructions.len() as u16,
        filter: instructions.as_mut_ptr(),
    };

    let try_install = || {
        // SAFETY: the kernel copies the program, which lives until the end of this function.
        let result = unsafe {
            libc::syscall(
                libc::SYS_seccomp,
                libc::SECCOMP_SET_MODE_FILTER,
                INSTALL_FLAGS,
                &raw const program,
            )
        };
        if result == 0 {
            Ok(())
        } else {
            Err(io::Error::last_os_error())
        }
    };

    if try_install().is_ok() {
        return Ok(true);
    }
    rustix::thread::set_no_new_privs(true)?;
    try_install().map(|()| false)
}
