//! The interface on systems where nothing can be observed.

use std::{
    ffi::OsStr,
    io,
    process::{Command, ExitCode},
};

use crate::{Child, HelperStarter, Trace};

/// Returns `None`, because this system has no helper processes.
pub fn run_helper() -> Option<ExitCode> {
    None
}

/// Returns false.
pub fn is_observed() -> bool {
    false
}

/// Cannot be started on this system.
pub enum Tracer {}

impl Tracer {
    /// Fails with the reason.
    pub fn start(_: HelperStarter<'_>) -> Result<Self, String> {
        Err("that needs Linux on x86-64 or ARM64".to_owned())
    }

    /// Cannot be called.
    pub fn spawn(&self, _: &Command, _: &OsStr, _: bool) -> io::Result<Child> {
        match *self {}
    }

    /// Cannot be called.
    pub fn take_trace(&self) -> Trace {
        match *self {}
    }

    /// Cannot be called.
    pub fn has_ended(&mut self) -> bool {
        match *self {}
    }

    /// Cannot be called.
    pub fn keeps_privileges(&self) -> bool {
        match *self {}
    }
}
