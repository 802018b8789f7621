//! Installs the Python packages of a worker.

use anyhow::{Context as _, Result};
use computation::FileRole;
use piece_engine::MemoryLimit as _;
use pieces::Record;

use super::{WorkState, Workspace};
use crate::worker::environment::describe_python;

impl Workspace {
    /// Installs the newest packages that fit. The output of the record has their versions.
    pub(super) fn choose_packages(&self, state: &mut WorkState) -> Result<Option<Record>> {
        let Some(pins) = self.install_packages(None, state)? else {
            return Ok(None);
        };
        let stdout = pieces::Extent {
            bytes: pins.len() as u64,
            ..state.bundle.end()
        };
        state.bundle.append(pins.as_bytes())?;
        Ok(Some(Record {
            stdout,
            attempts: 1,
            ..Record::default()
        }))
    }

    /// Installs the packages in the chosen versions, unless they are. Returns false if the worker has to end.
    pub(super) fn provide_packages(&self, state: &mut WorkState) -> Result<bool> {
        if state.has_packages {
            return Ok(true);
        }
        let key = self.task.identify_packages(&self.upload);
        let Some(key) = self.runtime.block_on(key)? else {
            return Ok(true);
        };
        let pins = self
            .runtime
            .block_on(self.task.store.read_pins(key))?
            .context("the versions are missing")?;
        state.has_packages = self.install_packages(Some(&pins), state)?.is_some();
        Ok(state.has_packages)
    }

    fn install_packages(
        &self,
        pins: Option<&str>,
        state: &mut WorkState,
    ) -> Result<Option<String>> {
        // The requirements may name a wheel among them.
        self.fetch_shared(&[FileRole::Input], state)?;

        let mut text = vec![];
        for part in self
            .upload
            .find_requirements()
            .iter()
            .flat_map(|file| &file.parts)
        {
            text.extend(self.runtime.block_on(self.task.uploads.read_part(part))?);
        }

        let python = describe_python();
        if !python.uv.exists() {
            let hint = "ask an administrator for the image that docker/Dockerfile builds";
            return Err(pieces::Error::invalid(
                "the runner's image has no /bin/uv to install packages",
                hint,
            )
            .into());
        }

        let installed = python.install(&self.executor, &String::from_utf8_lossy(&text), pins);
        Ok(installed.map_err(|error| match self.memory.take_excess() {
            Some(reason) => {
                pieces::Error::invalid(format!("the packages cannot be installed: {reason}"), "")
            }
            None => error,
        })?)
    }
}
