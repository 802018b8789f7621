//! Shows the standings of the sample contests and the scaling of the sample task, one line each: updated in place on a
//! terminal, otherwise printed every few seconds.

use std::{
    collections::VecDeque,
    io::{self, IsTerminal as _},
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use bootstrap::telemetry;
use cli_base::{
    CommandResult,
    ui::{Ui, escape_controls, pad_text},
};
use client::{Client, RuleStatus};
use contests::{Standings, standings::RankingRow};
use terminal_size::{Width, terminal_size_of};
use unicode_width::UnicodeWidthStr as _;

#[cfg(test)]
mod tests;

/// Time between two updates on a terminal.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two updates elsewhere, where each one adds lines.
const PRINT_INTERVAL: Duration = Duration::from_secs(10);
/// Period over which a rate is averaged.
const RATE_PERIOD: Duration = Duration::from_secs(5);
/// Width of the totals, in characters.
const TOTALS_WIDTH: usize = 24;
/// Column of the totals: near the right edge of the terminal, but not too far from the rows.
const TOTALS_COLUMNS: RangeInclusive<usize> = 76..=110;
/// Spaces between two rows.
const GAP: usize = 3;
/// Width if there is no terminal.
const DEFAULT_WIDTH: usize = 120;

/// Scaling rule of the sample task.
const RULE: &str = "default/worker";

/// Line of one contest.
pub struct Board {
    contest: &'static str,
    tally: &'static str,
    /// Formats a row of the ranking.
    row: fn(&RankingRow) -> String,
    counted: VecDeque<(Instant, u64)>,
}

impl Board {
    fn new(contest: &'static str, tally: &'static str, row: fn(&RankingRow) -> String) -> Self {
        Self {
            contest,
            tally,
            row,
            counted: VecDeque::new(),
        }
    }

    async fn read_line(&mut self, client: &Client, columns: usize) -> Option<String> {
        // A failed request is repeated at the next update; `/readyz` has the reason.
        let standings = client
            .standings(self.contest, &[("tally", self.tally), ("top", "3")])
            .await
            .ok()?;
        Some(self.format_line(&standings, Instant::now(), columns))
    }

    /// Returns as many rows as fit, and the totals.
    fn format_line(&mut self, standings: &Standings, now: Instant, columns: usize) -> String {
        let counted = standings.totals.counted;
        self.counted.push_back((now, counted));
        let sums = format!("{counted} {}, {}/s", standings.kind, self.rate(now));
        let sums_at = columns
            .saturating_sub(TOTALS_WIDTH)
            .clamp(*TOTALS_COLUMNS.start(), *TOTALS_COLUMNS.end());
        let sums_at = sums_at.min(columns.saturating_sub(sums.len() + 1));

        let rows = standings
            .tallies
            .get(self.tally)
            .map(|ranking| ranking.rows.as_slice())
            .unwrap_or_default();

        let mut text = format!("{:<9} ", self.contest);
        for row in rows.iter().filter(|row| !row.is_only_listed) {
            let row = escape_controls(&(self.row)(row));
            if text.width() + row.width() + GAP > sums_at {
                break;
            }
            text = text + &row + &" ".repeat(GAP);
        }

        pad_text(&text, sums_at) + &sums
    }

    fn rate(&mut self, now: Instant) -> u64 {
        while self.counted.len() > 2
            && self
                .counted
                .get(1)
                .is_some_and(|(at, _)| now.duration_since(*at) >= RATE_PERIOD)
        {
            self.counted.pop_front();
        }
        let (Some((then, before)), Some((_, counted))) =
            (self.counted.front(), self.counted.back())
        else {
            return 0;
        };
        let more = counted.saturating_sub(*before);
        let millis = now.duration_since(*then).as_millis().max(1);
        u64::try_from((u128::from(more) * 1_000 + millis / 2) / millis).unwrap_or(u64::MAX)
    }
}

fn boards() -> [Board; 2] {
    [
        Board::new("bands", "bands", |row| {
            format!(
                "{} {} {}",
                row.format_place(),
                row.key.join(", "),
                row.format_value()
            )
        }),
        Board::new("olympics", "faculties", |row| {
            format!("{} {} medals", row.key.join(", "), row.format_value())
        }),
    ]
}

/// Shows the standings above the lines `below`, until it is dropped.
pub async fn show(client: &Client, below: &[String], ui: &mut Ui) -> CommandResult {
    let terminal = io::stdout().is_terminal();
    let mut boards = boards();
    // The first request only sets the start of the rates.
    read_lines(&mut boards, client).await;
    tokio::time::sleep(REFRESH_INTERVAL).await;

    let mut shown = read_lines(&mut boards, client).await;
    shown
        .iter()
        .chain(below)
        .try_for_each(|line| ui.print_line(line))?;

    let mut logged = count_logged_lines();
    loop {
        tokio::time::sleep(if terminal {
            REFRESH_INTERVAL
        } else {
            PRINT_INTERVAL
        })
        .await;
        let lines = read_lines(&mut boards, client).await;
        if lines == shown {
            continue;
        }

        if !terminal {
            lines.iter().try_for_each(|line| ui.print_line(line))?;
            shown = lines;
        } else if lines.len() == shown.len() {
            // Skipped if a contest is missing, because the cursor would be one line off. If something was logged in
            // between, new lines are printed below it.
            let was = std::mem::replace(&mut logged, count_logged_lines());
            if logged == was {
                ui.print_text(&redraw(&lines, below, terminal_width()))?;
            } else {
                lines
                    .iter()
                    .chain(below)
                    .try_for_each(|line| ui.print_line(line))?;
            }
            shown = lines;
        }
    }
}

/// Returns the number of lines logged to the terminal.
fn count_logged_lines() -> u64 {
    if io::stderr().is_terminal() {
        telemetry::count_logged_lines()
    } else {
        0
    }
}

async fn read_lines(boards: &mut [Board], client: &Client) -> Vec<String> {
    let columns = terminal_width();
    let mut lines = Vec::new();
    for board in boards {
        lines.extend(board.read_line(client, columns).await);
    }
    // The autoscaler reads the rule some seconds after the task was applied.
    let rule = client.scaling_rule(RULE).await.ok();
    lines.push(shorten_text(
        &describe_scaling(rule.as_ref(), client.is_simulated()),
        columns,
    ));
    lines
}

/// Returns the latest decision on the sample task's worker.
fn describe_scaling(rule: Option<&RuleStatus>, is_simulated: bool) -> String {
    let decision = rule
        .and_then(|rule| rule.last_decision.as_ref())
        .map(|recorded| recorded.decision.to_string());
    let text = decision.map_or_else(
        || "no decision yet".to_owned(),
        |decision| escape_controls(&decision),
    );
    format!(
        "{:<9} {}worker {text}",
        "scaling",
        if is_simulated { "simulated " } else { "" }
    )
}

/// Returns the width of the terminal, or a default.
fn terminal_width() -> usize {
    terminal_size_of(io::stdout())
        .map_or(DEFAULT_WIDTH, |(Width(columns), _)| usize::from(columns))
        .max(2)
}

/// Shortens a line to the width of the terminal.
fn cut_line(line: &str, columns: usize) -> &str {
    let ends = line
        .char_indices()
        .map(|(start, character)| start + character.len_utf8());
    // Some characters change the width of the one before them, so the widths of single characters are not added up.
    let end = ends
        .take_while(|end| line[..*end].width() < columns)
        .last()
        .unwrap_or_default();
    &line[..end]
}

/// Shortens a text to the width of the terminal, after a whole word.
fn shorten_text(text: &str, columns: usize) -> String {
    if text.width() < columns {
        return text.to_owned();
    }
    let start = cut_line(text, columns - 1);
    let words = start.rsplit_once(' ').map_or(start, |(words, _)| words);
    format!("{}…", words.trim_end())
}

/// Moves the cursor up to the standings, overwrites them, and moves it back below the lines that follow.
fn redraw(lines: &[String], below: &[String], columns: usize) -> String {
    let down: usize = below
        .iter()
        .map(|text| text.width().max(1).div_ceil(columns))
        .sum();
    let up = down + lines.len();
    let lines: String = lines
        .iter()
        .map(|line| format!("{}\x1b[K\n", cut_line(line, columns)))
        .collect();
    format!("\x1b[{up}A\r{lines}\x1b[{down}B\r")
}
