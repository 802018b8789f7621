//! Finds the program of a command, and explains why it cannot start.

use std::{
    ffi::{OsStr, OsString},
    io,
    path::PathBuf,
    process::Stdio,
};

use pieces::{Error, Invocation, IoContext as _, RawText, Result, Template, template::BASH};
use rustix::io::Errno;

use super::Executor;
use crate::follow::{is_executable, search_program};

impl Executor {
    /// Checks that the program of a command exists, so that its absence is reported once and not for each piece.
    pub fn check_program(&self, template: &Template) -> Result<()> {
        self.check_program_with_hint(template, "check its spelling, and that it is installed")
    }

    /// Does the same, with another hint for a program that is not in `PATH`.
    pub fn check_program_with_hint(&self, template: &Template, not_in_path: &str) -> Result<()> {
        self.check_shell(template)?;
        self.refuse_functions(template)?;
        let Some(name) = template.program() else {
            return Ok(());
        };

        let found = if name.0.contains(&b'/') {
            Some(name.as_path().to_owned())
        } else {
            self.search_path(&name)
        };
        match found.filter(|path| is_executable(path)) {
            Some(path) => self.programs.lock().push((name.as_path().into(), path)),
            None if template.is_shell() && self.is_known_to_shell(template, &name) => {}
            None if template.is_shell() => {
                let hint = format!(
                    "{not_in_path}; a function or an alias of your shell is unknown here, so put it into a script"
                );
                return Err(refuse_program(&name, &hint));
            }
            None => return Err(refuse_program(&name, not_in_path)),
        }
        Ok(())
    }

    /// Fails if a command calls a function that bash has exported, but is not run by bash.
    fn refuse_functions(&self, template: &Template) -> Result<()> {
        for name in list_exported_functions() {
            let name = RawText::from(name.as_str());
            let is_unknown = template.list_programs().any(|program| program == name)
                && self.search_path(&name).is_none()
                && !(template.is_shell() && self.is_known_to_shell(template, &name));
            if is_unknown {
                let message = format!("`{name}` is an exported function, which only bash can call");
                return Err(Error::invalid(
                    message,
                    format!("give the command as: -- bash -c '{name} \"$1\"' _ {{}}"),
                ));
            }
        }
        Ok(())
    }

    /// Returns the first program of a command that has been checked.
    pub(crate) fn locate_program(&self, template: &Template) -> Option<PathBuf> {
        let name = template.program()?;
        self.programs
            .lock()
            .iter()
            .find(|(known, _)| known == name.as_path())
            .map(|(_, path)| path.clone())
    }

    /// Checks that bash exists, if the command has its syntax.
    pub(crate) fn check_shell(&self, template: &Template) -> Result<()> {
        if let Some(syntax) = template.bash_syntax()
            && self.search_path(&BASH.into()).is_none()
        {
            return Err(Error::invalid(
                format!(
                    "the command needs bash because of `{}`, and bash is not installed",
                    RawText::from(syntax)
                ),
                "install bash, or write the command for /bin/sh",
            ));
        }
        Ok(())
    }

    /// Finds a program in the `PATH` of the commands.
    pub fn search_path(&self, name: &RawText) -> Option<PathBuf> {
        search_program(
            name.as_path(),
            self.read_variable("PATH")
                .unwrap_or_default()
                .as_encoded_bytes(),
        )
    }

    /// Returns true for a keyword or built-in command of the shell.
    fn is_known_to_shell(&self, template: &Template, name: &RawText) -> bool {
        let words = template
            .list_shell_words()
            .iter()
            .chain(&["command -v -- \"$0\""])
            .map(OsString::from);
        let words = words.chain([name.as_path().into()]).collect();
        let mut command = self.create_command(&Invocation {
            words,
            ..Invocation::default()
        });
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        // Without a shell, starting the first piece reports that.
        !name.0.contains(&b'/') && self.relatives.run_to_end(&mut command).unwrap_or(true)
    }

    /// Returns why one piece could not start. Fails if no other piece could start either.
    pub(super) fn explain_start(
        &self,
        template: &Template,
        invocation: &Invocation,
        error: io::Error,
    ) -> Result<String> {
        let program = RawText::from(
            invocation
                .words
                .first()
                .map_or(OsStr::new(""), |word| word)
                .to_owned(),
        );
        let is_own_program = !template.is_shell() && template.program().is_none();

        let (fault, hint) = match Errno::from_io_error(&error) {
            Some(Errno::TOOBIG) => return Ok("the command is too long for the system".to_owned()),
            Some(Errno::NOENT) if is_own_program => {
                return Ok(format!(
                    "the program `{program}` does not exist; give text for a shell to --shell, and if each line is a \
                     whole command, use --commands"
                ));
            }
            Some(Errno::NOEXEC | Errno::ACCESS) if is_own_program => {
                return Ok(format!("`{program}` cannot start: {}", error.kind()));
            }
            Some(Errno::NOENT) if template.is_shell() => (
                "this system has no shell",
                "give the command as words after --",
            ),
            Some(Errno::NOENT) => (
                "the program that its first line names does not exist",
                "correct the line that begins with #!; it must not end with a carriage return, as on Windows",
            ),
            Some(Errno::NOEXEC) => (
                "it is no program for this system",
                "a script needs a first line such as #!/bin/sh",
            ),
            // The observer has been killed, so the attempt runs again without it.
            None if error.kind() == io::ErrorKind::Other => return Ok(error.to_string()),
            _ => return Err(error).during(&format!("start `{program}`")),
        };

        Err(Error::invalid(
            format!("`{program}` cannot start: {fault}"),
            hint,
        ))
    }
}

fn refuse_program(name: &RawText, not_in_path: &str) -> Error {
    let quoted = name.quote();
    let (fault, hint) = match (name.as_path().is_file(), name.0.contains(&b'/')) {
        (true, true) => (
            "is not executable",
            format!("run `chmod +x {quoted}`, or name its interpreter in front of it"),
        ),
        (true, false) => (
            "is not in PATH",
            format!("for the file in this folder, write ./{quoted}, or name its interpreter"),
        ),
        _ if name.0.contains(&b' ') => (
            "does not exist",
            "leave out the quotes around the command, or use --shell".to_owned(),
        ),
        (false, true) => ("does not exist", String::new()),
        (false, false) => ("does not exist", not_in_path.to_owned()),
    };
    Error::invalid(format!("the program `{name}` {fault}"), hint)
}

/// Returns the names of the functions that bash has exported to Marea with `export -f`, as it does for GNU parallel.
fn list_exported_functions() -> impl Iterator<Item = String> {
    std::env::vars_os().filter_map(|(variable, _)| {
        let name = variable.to_str()?.strip_prefix("BASH_FUNC_")?;
        // Apple's bash ends the name with `()`.
        Some(name.trim_end_matches(['%', '(', ')']).to_owned())
    })
}
