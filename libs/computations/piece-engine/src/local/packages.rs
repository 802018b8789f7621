//! The Python packages of a run on this computer.

use std::{fs, path::PathBuf};

use pieces::{Result, RunDescription, hash_value, local::RunFolder};

use crate::{Executor, PythonEnvironment};

/// Requirements, and the place where they are installed.
pub struct LocalPackages {
    pub(super) requirements: String,
    pub(super) environment: PythonEnvironment,
    folder: RunFolder,
}

impl LocalPackages {
    /// Describes the packages of the run in a folder. Nothing is installed yet.
    pub fn new(requirements: String, uv: PathBuf, folder: &RunFolder) -> Self {
        let environment = PythonEnvironment {
            folder: folder.join("packages"),
            uv,
            is_in_image: false,
            default_index: None,
        };
        Self {
            requirements,
            environment,
            folder: folder.clone(),
        }
    }

    /// Installs the versions that an earlier start has chosen, because its results may be reused.
    pub(super) fn install(
        &self,
        run: &RunDescription,
        executor: &Executor,
        announce: impl FnOnce(),
    ) -> Result<bool> {
        let lock = self.folder.lock(&run.name)?;
        let name = format!("packages/pins-{:016x}", hash_value(&self.requirements));
        let pins = fs::read_to_string(self.folder.join(&name)).ok();
        if pins
            .as_ref()
            .is_some_and(|pins| self.environment.has(&self.requirements, pins))
        {
            return Ok(true);
        }

        announce();
        let installed = self
            .environment
            .install(executor, &self.requirements, pins.as_deref());
        if let Ok(Some(pins)) = &installed {
            self.folder.replace_file(&name, pins.as_bytes(), true)?;
        } else if !self.folder.exists() {
            // The first error is the one to report.
            let _ = self.folder.remove_locked(lock);
        }
        installed.map(|pins| pins.is_some())
    }
}
