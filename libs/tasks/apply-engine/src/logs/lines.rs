//! Splits logs into lines. Pure.

#[cfg(test)]
mod tests;

use jiff::Timestamp;

/// Longest line that is kept together. Longer lines are split.
const MAX_LINE_BYTES: usize = 64 << 10;

/// Collects the parts of a log until a line is complete.
#[derive(Debug, Default)]
pub(super) struct LineBuffer(Vec<u8>);

impl LineBuffer {
    /// Adds a part of the log. Returns all lines that are now complete.
    pub(super) fn add(&mut self, part: &[u8]) -> Vec<u8> {
        self.0.extend_from_slice(part);
        let end = match self.0.iter().rposition(|byte| *byte == b'\n') {
            Some(last) => last + 1,
            None if self.0.len() > MAX_LINE_BYTES => self.0.len(),
            None => 0,
        };
        self.0.drain(..end).collect()
    }

    /// Returns the last line if it has no line break.
    pub(super) fn take_rest(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.0)
    }
}

/// Lines of a log that is requested with timestamps and may be opened several times. Removes the timestamps, and lines
/// that were already returned.
#[derive(Debug, Default)]
pub(super) struct TimedLines {
    buffer: LineBuffer,
    /// Time of the last line.
    last: Option<Timestamp>,
    /// Time of the last line before the log was opened again.
    last_before: Option<Timestamp>,
    /// True if the current line is left out, for example because it was already returned.
    is_skipped: bool,
}

impl TimedLines {
    /// Prepares for opening the log again. Returns the time to continue from; `None` if there were no lines.
    pub(super) fn resume(&mut self) -> Option<Timestamp> {
        // Text before the first timestamp is not from the container: the API server explains why there are no lines.
        // This explanation is left out if the container has already written lines.
        let is_skipped = self.last.is_some();
        *self = Self {
            last: self.last,
            last_before: self.last,
            is_skipped,
            ..Self::default()
        };
        self.last
    }

    /// Returns true if there were new lines since the log was opened.
    pub(super) fn has_new(&self) -> bool {
        self.last > self.last_before
    }

    /// Adds a part of the log. Returns all lines that are now complete.
    pub(super) fn add(&mut self, part: &[u8]) -> Vec<u8> {
        let lines = self.buffer.add(part);
        self.select_new(&lines)
    }

    /// Returns the last line if it has no line break.
    pub(super) fn take_rest(&mut self) -> Vec<u8> {
        let rest = self.buffer.take_rest();
        self.select_new(&rest)
    }

    fn select_new(&mut self, lines: &[u8]) -> Vec<u8> {
        let mut new = vec![];
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            let (time, text) = split_timestamp(line);
            // Without a timestamp, this is the rest of a very long line.
            if time.is_some() {
                self.is_skipped = time <= self.last_before;
                self.last = self.last.max(time);
            }
            if !self.is_skipped {
                new.extend_from_slice(text);
            }
        }
        new
    }
}

fn split_timestamp(line: &[u8]) -> (Option<Timestamp>, &[u8]) {
    let end = line.iter().position(|byte| *byte == b' ').unwrap_or(0);
    match std::str::from_utf8(&line[..end])
        .ok()
        .and_then(|text| text.parse().ok())
    {
        Some(time) => (Some(time), &line[end + 1..]),
        None => (None, line),
    }
}

/// Adds the prefix to each line, and a line break to the last line if it has none. Text after a carriage return gets the
/// prefix, too, because a terminal shows it as a line of its own.
pub(super) fn prefix_lines(lines: &[u8], prefix: &str) -> Vec<u8> {
    let mut prefixed = Vec::with_capacity(lines.len() + prefix.len() + 1);
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        let is_blank = |text: &[u8]| text.iter().all(|byte| matches!(byte, b'\r' | b'\n'));
        for (index, part) in line.split_inclusive(|byte| *byte == b'\r').enumerate() {
            if !is_blank(part) || (index == 0 && is_blank(line)) {
                prefixed.extend_from_slice(prefix.as_bytes());
            }
            prefixed.extend_from_slice(part);
        }
    }
    if prefixed.last().is_some_and(|last| *last != b'\n') {
        prefixed.push(b'\n');
    }
    prefixed
}
