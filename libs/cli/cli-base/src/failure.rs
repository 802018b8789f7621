//! Failure of a command: an exit code, a message, and a hint.

use std::{fmt, io, process::ExitCode};

use serde_json::json;
use task_model::Problem;

use crate::{
    report,
    ui::{Ui, insert_program},
};

/// Exit codes, which scripts rely on; 0 is success.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Failed or rejected.
    Failed = 1,
    /// Wrong usage.
    Usage = 2,
    /// Not finished in time; the work may continue.
    TimedOut = 3,
    /// No server, or one that is not ready.
    Unreachable = 4,
    /// Ended by Ctrl-C, as shells report it.
    Interrupted = 130,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit as u8)
    }
}

/// Failure of a command.
#[derive(Debug)]
pub struct Failure {
    exit: Option<Exit>,
    message: String,
    hint: String,
    /// Last line, or empty.
    note: &'static str,
    /// Signal by which the program ends, as its sender expects.
    signal: Option<i32>,
    details: Option<Box<Details>>,
}

/// Parts that few failures have.
#[derive(Debug, Default)]
struct Details {
    /// Code of the server's error, or empty.
    code: String,
    /// Shown only in JSON and YAML, like the code.
    problems: Vec<Problem>,
    /// The message without the output of another program, if it has any.
    summary: Option<String>,
}

impl Failure {
    /// Creates a failure with an exit code and a message.
    pub fn new(exit: Exit, message: impl fmt::Display) -> Self {
        Self {
            exit: Some(exit),
            message: message.to_string(),
            hint: String::new(),
            note: "",
            signal: None,
            details: None,
        }
    }

    /// Creates a failure with exit code 1.
    pub fn failed(message: impl fmt::Display) -> Self {
        Self::new(Exit::Failed, message)
    }

    /// Creates a failure for wrong usage.
    pub fn usage(message: impl fmt::Display) -> Self {
        Self::new(Exit::Usage, message)
    }

    /// Creates a failure whose details have already been printed.
    pub fn reported() -> Self {
        Self::failed("")
    }

    /// Returns true if the user ended the command.
    pub fn is_interrupt(&self) -> bool {
        self.exit == Some(Exit::Interrupted)
    }

    /// Returns the message.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns the part of the message that may leave this computer. The output of Git, Helm or kustomize can quote
    /// secrets.
    pub fn summary(&self) -> &str {
        self.details
            .as_ref()
            .and_then(|details| details.summary.as_deref())
            .unwrap_or(&self.message)
    }

    /// Sets that part.
    #[must_use]
    pub fn with_summary(mut self, summary: impl fmt::Display) -> Self {
        self.details.get_or_insert_default().summary = Some(summary.to_string());
        self
    }

    /// Changes the text of the message and of its summary.
    #[must_use]
    pub fn map_text(mut self, change: impl Fn(&str) -> String) -> Self {
        self.message = change(&self.message);
        if let Some(summary) = self
            .details
            .as_mut()
            .and_then(|details| details.summary.as_mut())
        {
            *summary = change(summary);
        }
        self
    }

    /// Returns the exit code; `None` if the command ends quietly.
    pub fn exit(&self) -> Option<Exit> {
        self.exit
    }

    /// Succeeds if only the reader of the output has left.
    pub fn ignore_closed_output(self) -> Result<(), Self> {
        if self.exit.is_none() {
            Ok(())
        } else {
            Err(self)
        }
    }

    /// Removes the hint to list tasks, for a request in which something else may be missing.
    #[must_use]
    pub fn without_list_hint(self) -> Self {
        if self.exit == Some(Exit::Failed) {
            self.hint("")
        } else {
            self
        }
    }

    /// Adds a hint, in which `{marea}` stands for the program, as in [`insert_program`].
    #[must_use]
    pub fn hint(mut self, hint: impl fmt::Display) -> Self {
        self.hint = hint.to_string();
        self
    }

    /// Lets the program end by the signal that has caused the failure. Only then does a shell leave its loop or script.
    #[must_use]
    pub fn by_signal(self, signal: Option<i32>) -> Self {
        Self { signal, ..self }
    }

    /// Adds the problems that have caused the failure, which people have already been shown.
    #[must_use]
    pub fn with_problems(self, problems: Vec<Problem>) -> Self {
        Self {
            details: Some(Box::new(Details {
                problems,
                ..Details::default()
            })),
            ..self
        }
    }

    /// Prints the failure to the output if that is for programs, which would otherwise have nothing to parse.
    pub fn print_document(&self, ui: &mut Ui) {
        let Some(exit) = self.exit else { return };
        let none = Details::default();
        let Details { code, problems, .. } = self.details.as_deref().unwrap_or(&none);
        let hint = insert_program(&self.hint, &ui.program);
        let document = json!({"error": self.message, "hint": hint, "exit_code": exit as u8, "code": code, "problems": problems});
        // The exit code still says that the command has failed.
        let _ = ui.print_json_or_yaml(&document);
    }

    /// Adds a line below the hint.
    #[must_use]
    pub fn note(self, note: &'static str) -> Self {
        Self { note, ..self }
    }

    /// Converts the error of a request about an item that is not a task, such as a token. If the item does not exist,
    /// the hint names the command that lists such items, for example `token list`.
    pub fn with_list_hint(error: client::Error, list: &str) -> Self {
        let absent = error.status() == Some(404) || matches!(error, client::Error::Name { .. });
        let failure = Self::from(error);
        if absent {
            failure.hint(format_args!("list them with `{{marea}} {list}`"))
        } else {
            failure
        }
    }

    /// Prints the failure to stderr, and returns the exit code.
    pub fn report(&self, program: &str) -> ExitCode {
        if !self.message.is_empty() {
            report!("error: {}", self.message);
        }
        if !self.hint.is_empty() {
            report!("hint: {}", insert_program(&self.hint, program));
        }
        if !self.note.is_empty() {
            report!("note: {}", self.note);
        }
        if let Some(signal) = self.signal {
            // Returns only if that is not possible.
            let _ = signal_hook::low_level::emulate_default_handler(signal);
        }
        self.exit.map_or(ExitCode::SUCCESS, ExitCode::from)
    }
}

/// Ends the command quietly if nobody reads the output any more, as in `marea list | head -1`.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self {
                exit: None,
                ..Self::reported()
            },
            _ => Self::failed(format!("cannot write the output: {error}")),
        }
    }
}

impl From<pieces::Error> for Failure {
    fn from(error: pieces::Error) -> Self {
        match error {
            _ if error.is_broken_pipe() => io::Error::from(io::ErrorKind::BrokenPipe).into(),
            pieces::Error::Invalid { message, hint } => Self::usage(message).hint(hint),
            pieces::Error::Io { .. } | pieces::Error::ShiftedAnswers(_) => {
                Self::failed(&error).hint(error.hint())
            }
        }
    }
}

impl From<client::Error> for Failure {
    fn from(error: client::Error) -> Self {
        use client::Error;
        let exit = match &error {
            Error::Server { .. } | Error::Name { .. } | Error::Token => Exit::Usage,
            Error::Unreachable { .. } => Exit::Unreachable,
            Error::Refused(refusal) if refusal.body.status == 504 => Exit::TimedOut,
            // A proxy answers 502 for a server that does not run.
            Error::Refused(refusal) if matches!(refusal.body.status, 502 | 503) => {
                Exit::Unreachable
            }
            Error::Refused(_) | Error::OlderServer { .. } | Error::Unexpected { .. } => {
                Exit::Failed
            }
        };

        let hint = match (&error, error.status()) {
            (Error::Name { .. }, _) => {
                "expected an id, a name, or the end of an id; list tasks with `{marea} list`"
            }
            (Error::Token, _) => {
                "set MAREA_TOKEN to the token alone, mrt_<id>_<secret>, without a line break at its end"
            }
            (Error::Unreachable { .. }, _) => {
                "start a server with `{marea} up`, or name one: --server URL or MAREA_SERVER=URL; for runs on this \
                 computer, add --local"
            }
            (_, Some(401 | 403)) => suggest_token(&error).unwrap_or_default(),
            (_, Some(404)) => "list your tasks with `{marea} list`",
            (_, Some(502 | 503)) => "the server is not ready; see why with `{marea} doctor`",
            _ => "",
        };

        let failure = Self::new(exit, describe_error(&error)).hint(hint);
        let Error::Refused(refusal) = error else {
            return failure;
        };

        let code = refusal
            .body
            .kind
            .rsplit(':')
            .next()
            .unwrap_or_default()
            .to_owned();
        Self {
            details: Some(Box::new(Details {
                code,
                problems: refusal.body.errors,
                summary: None,
            })),
            ..failure
        }
    }
}

/// Returns the message of an error without the advice for users of HTTP.
pub fn describe_error(error: &client::Error) -> String {
    HTTP_ADVICE
        .iter()
        .fold(error.to_string(), |message, advice| {
            message.replace(advice, "")
        })
}

/// Returns how to get a suitable token, if the server refused the request because of its token. Other responses with
/// status 403 are about limits, for example, and explain themselves.
pub fn suggest_token(error: &client::Error) -> Option<&'static str> {
    match error.status() {
        Some(401) if error.has_code("login-refused") => None,
        Some(401) => Some(
            "log in with `{marea} login`, or set MAREA_TOKEN to a token; an administrator creates one with `{marea} token create`",
        ),
        Some(403) if error.has_code("missing-scope") => Some(
            "an administrator creates a token that has it with `{marea} token create --tenant NAME --scope SCOPE`; \
             tasks need the scopes read and write, and a tenant, which \
             `{marea} tenant set NAME --namespace NAMESPACE` creates",
        ),
        _ => None,
    }
}

/// Advice in the server's answers for HTTP clients. The command line gives hints of its own.
const HTTP_ADVICE: [&str; 6] = [
    "; GET /status lists yours",
    "; GET /contests lists all",
    "; GET /scaling lists all",
    "; GET /versions lists all",
    "; `errors` lists the problems",
    "; ask an administrator for one that has it",
];
