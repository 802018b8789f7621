//! The file `memory`: what a run remembers of its starts, apart from the records.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
};

use pieces::{
    Error, Fingerprint, IoContext as _, RawText, Result, Start,
    local::{Description, RunFolder},
    plan::History,
    stored::{Stored, decode_object, encode_object},
};
use serde::{Deserialize, Serialize};

use super::folder_files::FolderFiles;
use crate::{
    execute::Obstacles,
    follow::SharedFiles,
    observe::{VariableKey, WriteMemory},
};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Memory {
    pub history: History,
    pub shared: SharedFiles,
    /// A start whose writes into shared folders are not noted yet.
    pub unsettled: Option<Start>,
    pub writes: WriteMemory,
    pub obstacles: Obstacles,
    /// Hash of the commands and scripts for which the obstacles were found.
    pub obstacle_commands: u64,
    /// The Git commits of the latest starts.
    pub commits: BTreeMap<Start, String>,
    pub last_start: StartSettings,
    /// `None` until the first start.
    pub key: Option<VariableKey>,
    /// `None` until a piece has run unobserved.
    pub folder_files: Option<FolderFiles>,
}

/// Data for checking the results of a start without its command line.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StartSettings {
    /// The variables for the search of programs and modules that Marea has set.
    pub variables: BTreeMap<String, RawText>,
    /// The names of the variables of `--set` and `--secret`.
    pub given: BTreeSet<String>,
    /// The arguments of `--ignore`.
    pub ignored: Vec<RawText>,
    /// The arguments of `--each`.
    pub each: Vec<RawText>,
    /// The file of `--lines`, `--rows` or `--chunks`.
    pub list: Option<(RawText, Fingerprint)>,
    /// The argument of `--from`.
    pub earlier_run: Option<String>,
}

impl Stored for Memory {}

impl Memory {
    pub fn read(folder: &RunFolder, description: &Description) -> Result<Self> {
        let path = folder.join("memory");
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let mut memory = Self::default();
                if description.signature != Default::default() {
                    memory.history =
                        History::from_format1(description.signature.clone(), description.start);
                }
                Ok(memory)
            }
            bytes => decode_object(&bytes.on_path("read", &path)?).map_err(|_| {
                let message = format!("{} is damaged", RawText::from(&*path));
                Error::invalid(
                    message,
                    "save the result, and delete the run with `marea delete --local NAME`",
                )
            }),
        }
    }

    pub fn write(&self, folder: &RunFolder) -> Result<()> {
        folder.replace_file("memory", &encode_object(self), true)?;
        folder.sync_entries()
    }
}
