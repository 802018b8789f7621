//! Shows the output of commands on a terminal, so that it cannot control the terminal.

use std::io::{self, Write};

use cli_base::ui::escape_controls;

/// Length at which a line without an end is printed.
const MAX_LINE_BYTES: usize = 4 << 10;

/// Writes text line by line, with control characters replaced. After `lines_left` lines it acts like a closed pipe.
pub struct TerminalText<W> {
    output: W,
    line: Vec<u8>,
    lines_left: usize,
    is_whole: bool,
}

impl<W: Write> TerminalText<W> {
    pub fn new(output: W, lines: usize) -> Self {
        Self {
            output,
            line: vec![],
            lines_left: lines,
            is_whole: true,
        }
    }

    /// Prints the last line. Returns false if lines were left out.
    pub fn finish(mut self) -> io::Result<bool> {
        if !self.line.is_empty() {
            self.print_line()?;
        }
        self.output.flush().map(|()| self.is_whole)
    }

    fn print_line(&mut self) -> io::Result<()> {
        self.lines_left = self.lines_left.saturating_sub(1);
        let line = std::mem::take(&mut self.line);
        let line = String::from_utf8_lossy(&line);
        // A progress bar separates its states by carriage returns.
        let mut states = line.trim_matches('\r').split('\r');
        states.try_for_each(|state| writeln!(self.output, "{}", escape_controls(state)))
    }
}

impl<W: Write> Write for TerminalText<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for byte in bytes {
            if self.lines_left == 0 {
                self.is_whole = false;
                return Err(io::ErrorKind::BrokenPipe.into());
            }
            // A long line is not broken within a character.
            if *byte == b'\n'
                || (self.line.len() >= MAX_LINE_BYTES && !(0x80..0xc0).contains(byte))
                || self.line.len() >= 2 * MAX_LINE_BYTES
            {
                self.print_line()?;
            }
            self.line.extend(Some(*byte).filter(|byte| *byte != b'\n'));
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}
