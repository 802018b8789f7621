//! Output of the commands: formats, colors, and the program's name in hints.

use std::{
    env, fmt,
    io::{self, IsTerminal as _, Write},
};

pub use document::amounts::format_count;
use pieces::Phase;
use serde::Serialize;
use task_model::{Health, State};
use terminal_size::{Height, Width, terminal_size_of};
use unicode_width::UnicodeWidthStr as _;

use crate::options::{ColorWhen, OutputFormat};

/// Path of the program in its container image, where users call it as `marea` from outside.
const PATH_IN_IMAGE: &str = "/bin/program";
/// Moves the cursor to the top, and clears the screen.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[J";

/// Returns the program as it was called, so that printed commands can be copied.
pub fn called_program() -> String {
    let called = env::args_os()
        .next()
        .map(|name| name.to_string_lossy().into_owned());
    called
        .filter(|name| !name.is_empty() && name != PATH_IN_IMAGE)
        .unwrap_or_else(|| "marea".to_owned())
}

/// Adds the option `--server` to a program, so that printed commands reach the same server.
pub fn add_server(program: &str, server: &str) -> String {
    // The part before `@` may contain a password, which must not get into logs.
    if server.contains('@') {
        return format!("{program} --server URL");
    }
    if server
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || ":/.-_~%".contains(c))
    {
        return format!("{program} --server {server}");
    }
    // Some shells expand brackets, which surround IPv6 addresses.
    format!("{program} --server '{}'", server.replace('\'', "%27"))
}

/// Replaces `{marea}` in a text by the program. `up` does not call a server, so it gets no option `--server`.
pub fn insert_program(text: &str, program: &str) -> String {
    text.replace("{marea} up`", &format!("{} up`", called_program()))
        .replace("{marea}", program)
}

/// Meaning of a text, which sets its color.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    /// Normal text.
    Plain,
    /// Success.
    Good,
    /// In progress, or a warning.
    Busy,
    /// Failure.
    Bad,
    /// Less important.
    Dim,
}

impl From<State> for Tone {
    fn from(state: State) -> Self {
        match state {
            State::Done | State::RolledBack => Self::Good,
            State::Pending | State::ApplyingInCluster | State::RollingBack => Self::Busy,
            State::Rejected | State::Failed | State::RollbackBlocked => Self::Bad,
            State::Superseded => Self::Dim,
        }
    }
}

impl From<Health> for Tone {
    fn from(health: Health) -> Self {
        match health {
            Health::Healthy => Self::Good,
            Health::Progressing => Self::Busy,
            Health::Degraded => Self::Bad,
        }
    }
}

impl From<Phase> for Tone {
    fn from(phase: Phase) -> Self {
        match phase {
            Phase::Done => Self::Good,
            Phase::Failed => Self::Bad,
            _ => Self::Busy,
        }
    }
}

/// Size of a terminal.
#[derive(Debug, Clone, Copy)]
pub struct ScreenSize {
    /// Width.
    pub columns: usize,
    /// Height.
    pub lines: usize,
}

/// Output of a command.
pub struct Ui {
    /// Program as it was called, with the option `--server` if printed commands need it.
    pub program: String,
    /// Output format.
    pub format: OutputFormat,
    /// Width of the terminal; `None` if the output goes elsewhere.
    pub columns: Option<usize>,
    color: bool,
    has_printed: bool,
    out: Box<dyn Write + Send>,
}

impl Ui {
    /// Creates output to stdout. Colors are used on terminals only, and never with `NO_COLOR`.
    pub fn new(program: String, format: OutputFormat, color: ColorWhen) -> Self {
        let plain = env::var_os("NO_COLOR").is_some_and(|v| !v.is_empty())
            || env::var_os("TERM").is_some_and(|term| term == "dumb");
        let color = match color {
            ColorWhen::Always => true,
            ColorWhen::Never => false,
            ColorWhen::Auto => !plain && io::stdout().is_terminal(),
        };
        let columns =
            terminal_size_of(io::stdout()).map(|(Width(columns), _)| usize::from(columns));
        Self {
            program,
            format,
            columns,
            color,
            has_printed: false,
            out: Box::new(io::stdout()),
        }
    }

    /// Prints a line.
    pub fn print_line(&mut self, text: impl fmt::Display) -> io::Result<()> {
        writeln!(self.writer(), "{text}")?;
        self.out.flush()
    }

    /// Prints text unchanged.
    pub fn print_text(&mut self, text: &str) -> io::Result<()> {
        self.writer().write_all(text.as_bytes())?;
        self.out.flush()
    }

    /// Returns the stream for output in bytes.
    pub fn writer(&mut self) -> &mut dyn Write {
        self.has_printed = true;
        &mut self.out
    }

    /// Returns true if the command has written to its output.
    pub fn has_printed(&self) -> bool {
        self.has_printed
    }

    /// Prints a value if the format is JSON or YAML; otherwise returns `false`.
    pub fn print_json_or_yaml<T: Serialize>(&mut self, value: &T) -> io::Result<bool> {
        match self.format {
            OutputFormat::Json => {
                self.print_line(serde_json::to_string_pretty(value).map_err(io::Error::other)?)?
            }
            OutputFormat::Yaml => {
                let value = serde_json::to_value(value).map_err(io::Error::other)?;
                self.print_text(&manifests::to_yaml(&value))?;
            }
            OutputFormat::Table | OutputFormat::Wide | OutputFormat::Name => return Ok(false),
        }
        Ok(true)
    }

    /// Prints one of a series of values, as a line of JSON or a document of YAML. Returns `false` for other formats.
    pub fn print_next_value<T: Serialize>(&mut self, value: &T) -> io::Result<bool> {
        match self.format {
            OutputFormat::Json => {
                self.print_line(serde_json::to_string(value).map_err(io::Error::other)?)?
            }
            OutputFormat::Yaml => {
                self.print_line("---")?;
                self.print_json_or_yaml(value)?;
            }
            OutputFormat::Table | OutputFormat::Wide | OutputFormat::Name => return Ok(false),
        }
        Ok(true)
    }

    /// Clears the terminal for the next table of `--watch`, and returns its current size. Does nothing for other formats,
    /// or if the output goes elsewhere.
    pub fn clear_screen(&mut self) -> io::Result<Option<ScreenSize>> {
        if !io::stdout().is_terminal()
            || !matches!(self.format, OutputFormat::Table | OutputFormat::Wide)
        {
            return Ok(None);
        }
        self.print_text(CLEAR_SCREEN)?;

        let Some((Width(columns), Height(lines))) = terminal_size_of(io::stdout()) else {
            return Ok(None);
        };
        self.columns = Some(columns.into());
        Ok(Some(ScreenSize {
            columns: columns.into(),
            lines: lines.into(),
        }))
    }

    /// Prints the result of a command: a value, the name of the changed item, or a sentence, depending on the format.
    pub fn print_result<T: Serialize>(
        &mut self,
        value: &T,
        name: impl fmt::Display,
        sentence: impl fmt::Display,
    ) -> io::Result<()> {
        match self.format {
            OutputFormat::Json | OutputFormat::Yaml => self.print_json_or_yaml(value).map(drop),
            OutputFormat::Name => self.print_line(name),
            OutputFormat::Table | OutputFormat::Wide => self.print_line(sentence),
        }
    }

    /// Returns true if colors are on.
    pub fn has_colors(&self) -> bool {
        self.color
    }

    /// Colors a text, if colors are on.
    pub fn paint(&self, tone: Tone, text: impl fmt::Display) -> String {
        let code = match tone {
            Tone::Good => "32",
            Tone::Busy => "33",
            Tone::Bad => "31",
            Tone::Dim => "2",
            Tone::Plain => return text.to_string(),
        };
        if self.color {
            format!("\x1b[{code}m{text}\x1b[0m")
        } else {
            text.to_string()
        }
    }
}

/// Replaces the characters of a text from a server or file that could affect the terminal or the rest of the line.
pub fn escape_controls(text: &str) -> String {
    text.chars()
        .map(|c| {
            if task_model::text::is_disruptive(c) && c != '\t' {
                '\u{fffd}'
            } else {
                c
            }
        })
        .collect()
}

/// Pads a text with spaces to this many columns of a terminal. Wide characters, such as Chinese ones, take two.
pub fn pad_text(text: &str, columns: usize) -> String {
    let room = columns.saturating_sub(text.width());
    format!("{text}{:room$}", "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_to_start_a_server_names_no_other_server() {
        let text = insert_program(
            "start one with `{marea} up`, or see `{marea} list`",
            "marea --server http://a",
        );
        assert_eq!(
            text,
            format!(
                "start one with `{} up`, or see `marea --server http://a list`",
                called_program()
            )
        );
    }
}
