//! Why a piece runs, although its run has been started before.

use crate::RawText;

/// Kind of a reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CauseKind {
    /// The content of a path differs.
    Changed,
    /// A file that is too large to compare has another modification time.
    Touched,
    /// The size or a timestamp of a file differs from that in a record of format 1.
    Format1,
    /// A path exists that did not.
    Appeared,
    /// A folder that the piece has listed has a new entry.
    NewEntry,
    /// A file may be executed now.
    Executable,
    /// A path no longer exists.
    Gone,
    /// A path has changed while the piece ran.
    ChangedMeanwhile,
    /// A file was outdated, missing or overwritten by another piece when the piece needed it.
    Tainted,
    /// The command or one of its settings differs.
    Settings,
    /// `LD_LIBRARY_PATH` leads to another library of this name, or to none.
    OtherLibrary,
    /// `PATH` leads to another program of this name, or to none.
    OtherProgram,
    /// A variable is new, gone or different.
    Variable,
    /// The same for several, whose names are listed in place of a path.
    Variables,
    /// An earlier version of Marea has not recorded the variables.
    UnknownVariables,
    /// A file of the working folder was edited, which an unobserved piece may have read.
    Edited,
    /// The working folder of an unobserved piece has too many files to compare.
    LargeFolder,
    /// The list of the paths that the piece has used is lost.
    Unrecorded,
    /// This Marea is observed by another, which must see what the piece uses.
    Unobserved,
    /// An output no longer exists.
    OutputGone,
    /// An output is no longer as the piece left it.
    OutputChanged,
    /// The chunk or the earlier result that the piece reads differs.
    InputChanged,
    /// Another piece of its batch runs or is gone, or a new one is among them.
    BatchChanged,
    /// Its exit code no longer counts as a success.
    ExitCode,
    /// An error within its pipe no longer counts as a success.
    PipeError,
    /// The piece has failed.
    Failed,
    /// The piece has no record.
    New,
}

/// Why a piece runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// What has happened.
    pub kind: CauseKind,
    /// The path to which it has happened; empty if there is none.
    pub path: RawText,
}

impl Cause {
    /// Returns a reason that concerns a path.
    pub fn new(kind: CauseKind, path: &RawText) -> Self {
        let path = path.clone();
        Self { kind, path }
    }

    /// Returns a reason that concerns no path.
    pub fn without_path(kind: CauseKind) -> Self {
        Self::new(kind, &RawText::default())
    }

    /// Returns true if the piece wrote the path.
    pub fn is_about_output(&self) -> bool {
        matches!(self.kind, CauseKind::OutputGone | CauseKind::OutputChanged)
    }

    /// Returns true if it concerns the values of variables.
    pub fn is_about_variables(&self) -> bool {
        matches!(self.kind, CauseKind::Variable | CauseKind::Variables)
    }

    /// Returns the reason as a clause. With `is_example`, the same has happened to further paths.
    pub fn describe(&self, is_example: bool) -> String {
        let noun = if self.is_about_output() {
            "output"
        } else {
            "file"
        };
        let (subject, has, is) = match (is_example, self.is_about_output()) {
            (true, _) => (format!("{noun}s such as {}", self.path), "have", "are"),
            (false, true) => (format!("the output {}", self.path), "has", "is"),
            (false, false) => (self.path.to_string(), "has", "is"),
        };

        match self.kind {
            CauseKind::Changed | CauseKind::OutputChanged => format!("{subject} {has} changed"),
            CauseKind::Touched => {
                format!("{subject} {has} a new modification time, and {is} too large to compare")
            }
            CauseKind::Format1 => format!("{subject} {has} another size or timestamp"),
            CauseKind::Appeared => format!("{subject} {is} new"),
            CauseKind::Gone | CauseKind::OutputGone => format!("{subject} {is} gone"),
            CauseKind::ChangedMeanwhile => format!("{subject} changed during the last attempt"),
            CauseKind::NewEntry => {
                format!("{subject} {is} new in a folder that was listed; --ignore leaves files out")
            }
            CauseKind::Executable => format!("{subject} {is} executable now"),
            CauseKind::Unobserved => {
                "the Marea that has started this one must see which files are used".to_owned()
            }
            CauseKind::OtherProgram => {
                format!("PATH now leads to another `{}`, or to none", self.path)
            }
            CauseKind::Tainted => format!("{subject} could not be trusted in the last attempt"),
            CauseKind::Settings => "the command or its settings have changed".to_owned(),
            CauseKind::OtherLibrary => format!(
                "LD_LIBRARY_PATH now leads to another {}, or to none",
                self.path
            ),
            CauseKind::Variable => format!("the variable {} has changed", self.path),
            CauseKind::Variables => format!("the variables {} have changed", self.path),
            CauseKind::UnknownVariables => {
                "an earlier version of Marea has not recorded the variables".to_owned()
            }
            CauseKind::Edited => {
                format!("{subject} {has} changed, and Marea has not seen which files were read")
            }
            CauseKind::LargeFolder => format!(
                "Marea has not seen which files were read, and the working folder has more than {}",
                self.path
            ),
            CauseKind::Unrecorded => "the list of the files that were used is lost".to_owned(),
            CauseKind::PipeError => {
                "a program in a pipe has failed, and --pipefail is given".to_owned()
            }
            CauseKind::InputChanged => "the input has changed".to_owned(),
            CauseKind::BatchChanged => {
                "a neighbor in the same batch is new, has changed or is gone".to_owned()
            }
            CauseKind::ExitCode => "--ok-exit does not name the last exit code".to_owned(),
            CauseKind::Failed => "the last attempt failed".to_owned(),
            CauseKind::New => "no earlier start has finished them".to_owned(),
        }
    }
}
