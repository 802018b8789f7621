//! Shows progress on stderr: a bar on a terminal, and a line now and then in a log.

use std::{
    io::{self, IsTerminal as _, Write as _},
    time::{Duration, Instant},
};

use cli_base::ui::escape_controls;
use pieces::{
    FailedPiece, Phase, RunStatus, RunningPiece,
    format::{format_count, format_number, format_rate, format_seconds},
};
use terminal_size::{Height, Width, terminal_size_of};
use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

/// Minimum time between two updates on a terminal.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(80);
/// Time between two lines in a log.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Width of a bar, if the terminal has room.
const BAR_COLUMNS: usize = 30;

/// Maximum number of running pieces below the bar.
const MAX_SHOWN_PIECES: usize = 8;
/// Age in seconds from which a piece is shown there. Shorter ones would only flicker.
const MIN_SHOWN_SECONDS: f64 = 1.0;
/// Maximum number of causes of failures that are printed before the summary.
const MAX_EARLY_CAUSES: usize = 3;
/// Time before the first of them.
const SHORT_RUN: Duration = Duration::from_secs(2);

/// A line that shows progress, with details below it. On a terminal it is replaced, and removed when it is dropped.
pub struct StatusLine {
    is_terminal: bool,
    updated: Instant,
    is_shown: bool,
    /// Lines below it. A log gets only the first.
    details: Vec<String>,
}

impl StatusLine {
    pub fn new() -> Self {
        let is_terminal = io::stderr().is_terminal()
            && std::env::var_os("TERM").is_none_or(|term| term != "dumb");
        Self {
            is_terminal,
            updated: Instant::now(),
            is_shown: false,
            details: vec![],
        }
    }

    /// Shows a text, behind a bar unless `total` is 0, if the last update was long enough ago.
    pub fn show_bar(&mut self, done: u64, total: u64, text: impl FnOnce() -> String) {
        if self.updated.elapsed()
            < if self.is_terminal {
                TERMINAL_INTERVAL
            } else {
                LOG_INTERVAL
            }
        {
            return;
        }

        self.updated = Instant::now();
        let text = escape_controls(&text());
        if !self.is_terminal {
            let detail = self
                .details
                .first()
                .map(|detail| format!("; {}", detail.trim_start()))
                .unwrap_or_default();
            return self.print(&format!("{text}{detail}"));
        }

        let (Width(columns), Height(rows)) =
            terminal_size_of(io::stderr()).unwrap_or((Width(80), Height(24)));
        // A line that fills the terminal would wrap, and could not be replaced.
        let room = usize::from(columns).saturating_sub(1);
        let width = BAR_COLUMNS.min(room.saturating_sub(text.width() + 1));
        let filled = if width >= 5 {
            (u128::from(done.min(total)) * width as u128).checked_div(total.into())
        } else {
            None
        };

        let bar = filled.map(|filled| {
            format!(
                "{}{} ",
                "█".repeat(filled as usize),
                "░".repeat(width - filled as usize)
            )
        });

        let details = self
            .details
            .iter()
            .take(usize::from(rows).saturating_sub(2))
            .map(|line| escape_controls(line));
        let lines: Vec<String> = [bar.unwrap_or_default() + &text]
            .into_iter()
            .chain(details)
            .map(|line| cut_line(&line, room))
            .collect();

        // The cursor returns to the first line, so that clearing needs no count.
        let back = if lines.len() > 1 {
            format!("\x1b[{}A", lines.len() - 1)
        } else {
            String::new()
        };

        self.is_shown = true;
        // Progress that cannot be shown is no reason to end the work.
        let _ =
            io::stderr().write_all(format!("\r{}\x1b[J{back}", lines.join("\x1b[K\n")).as_bytes());
    }

    /// Prints a line that stays.
    pub fn print(&mut self, text: &str) {
        self.clear();
        let _ = writeln!(io::stderr(), "{}", escape_controls(text));
    }

    fn clear(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            let _ = write!(io::stderr(), "\r\x1b[J");
        }
    }
}

fn cut_line(line: &str, mut room: usize) -> String {
    line.chars()
        .take_while(|c| {
            room.checked_sub(c.width().unwrap_or(0))
                .map(|left| room = left)
                .is_some()
        })
        .collect()
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Shows the progress of a run.
pub struct RunProgress {
    pub line: StatusLine,
    /// Where the pieces run, until the first line has said it.
    place: Option<String>,
    /// What the run waited for at the last update.
    waiting: String,
    /// The first failed piece with each cause that was printed.
    causes: Vec<FailedPiece>,
    began: Instant,
    printed_notes: usize,
    has_bar: bool,
}

impl RunProgress {
    pub fn new(place: String) -> Self {
        Self {
            line: StatusLine::new(),
            place: Some(place),
            waiting: String::new(),
            causes: vec![],
            began: Instant::now(),
            printed_notes: 0,
            has_bar: true,
        }
    }

    /// Leaves out the bar if the outputs go to the terminal, too. With `is_growing`, the number of pieces is unknown.
    pub fn beside_output(mut self, is_growing: bool) -> Self {
        self.has_bar = !io::stdout().is_terminal();
        self.place.take_if(|_| is_growing);
        self
    }

    /// Shows a status.
    pub fn show(&mut self, status: &RunStatus) {
        status
            .notes
            .iter()
            .skip(self.printed_notes)
            .for_each(|note| self.line.print(note));
        self.printed_notes = self.printed_notes.max(status.notes.len());

        if let Some(place) = self.place.take_if(|_| status.total > 0) {
            let missing = status.total - status.reused.min(status.total);
            if missing > 0 {
                let reused = if status.reused > 0 {
                    format!(" ({} reused)", format_number(status.reused))
                } else {
                    String::new()
                };
                self.line.print(&format!(
                    "running {} {place}{reused}",
                    format_count(missing, "piece")
                ));
            }
        }

        if let Some(waiting) = status
            .waiting
            .as_ref()
            .filter(|waiting| **waiting != self.waiting)
        {
            self.line.print(waiting);
            self.waiting.clone_from(waiting);
        }

        if !status.phase.has_ended() {
            self.print_new_causes(&status.failures);
        }

        let ended = u64::from(status.done) + u64::from(status.failed);
        let shown = status
            .running
            .iter()
            .filter(|piece| piece.seconds >= MIN_SHOWN_SECONDS)
            .take(MAX_SHOWN_PIECES);
        self.line.details = shown
            .map(|piece| format!("  {}", describe_running(piece)))
            .collect();
        if self.has_bar {
            self.line
                .show_bar(ended, status.total.into(), || describe_progress(status));
        }
    }

    /// Says why pieces fail while others still run. A short run says so only in its summary.
    fn print_new_causes(&mut self, failures: &[FailedPiece]) {
        if self.began.elapsed() <= SHORT_RUN {
            return;
        }

        for failed in failures {
            if self.causes.len() < MAX_EARLY_CAUSES
                && !self.causes.iter().any(|known| known.is_like(failed))
            {
                let line = failed
                    .last_lines
                    .last()
                    .map(|line| format!(": {}", line.trim()))
                    .unwrap_or_default();
                self.line.print(&format!(
                    "piece {} has failed: {}{line}",
                    failed.label, failed.reason
                ));
                self.causes.push(failed.clone());
            }
        }
    }
}

/// Returns the numbers of a run in progress: `120/200 done, 1 failed, 14/s, 6 s left`.
pub fn describe_progress(status: &RunStatus) -> String {
    let counts = format!(
        "{}/{} done, {} failed",
        format_number(status.done),
        format_number(status.total),
        format_number(status.failed)
    );

    match (status.phase, status.rate.zip(status.seconds_left)) {
        _ if status.waiting.is_some()
            && status
                .workers
                .last()
                .is_none_or(|sample| sample.workers == 0) =>
        {
            if status.total == 0 {
                "waiting".to_owned()
            } else {
                format!("{counts}, waiting")
            }
        }
        (Phase::Starting, _) => format!("starting, {}", format_seconds(status.seconds)),
        (Phase::Joining, _) => format!("{counts}, joining"),
        (_, Some((rate, left))) => format!(
            "{counts}, {}, {} left",
            format_rate(rate),
            format_seconds(left)
        ),
        (_, None) => counts,
    }
}

/// Returns a running piece in one line: `#3 a.wav, 12 s: epoch 4`.
pub fn describe_running(piece: &RunningPiece) -> String {
    let line = if piece.last_line.is_empty() {
        String::new()
    } else {
        format!(": {}", piece.last_line)
    };
    format!(
        "#{} {}, {}{line}",
        piece.index,
        piece.label,
        format_seconds(piece.seconds)
    )
}
