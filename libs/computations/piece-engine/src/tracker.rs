//! Computes the status of a run from the records of its pieces.

mod seams;

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use jiff::Timestamp;
use pieces::{
    FailedPiece, LargePieces, ListedPiece, Phase, PipeErrors, RawText, Record, Result, ResultFile,
    RunOptions, RunStatus, RunningPiece, Start, Step, WorkerSample,
    format::{format_count, format_number, format_seconds},
    hash_value,
    results::{RunData, visit_files},
};

use self::seams::Seams;
use crate::clock::read_clock;

/// Maximum number of failed pieces and of conflicts in a status.
const MAX_REPORTED_FAILURES: usize = 20;
/// Maximum number of running pieces in a status.
pub const MAX_REPORTED_RUNNING: usize = 20;
/// Number of failures before any success that ends a run whose pieces share their processes. It is multiplied by
/// `--concurrency`, because failures are often faster than successes.
const MAX_EARLY_FAILURES: u32 = 20;
/// Maximum number of notes in a status that come from records.
const MAX_RECORD_NOTES: usize = 5;
/// Maximum number of files in a status.
const MAX_REPORTED_FILES: usize = 100;
/// Maximum number of files in a status that pieces have left outside `{out}`.
pub const MAX_STRAY_FILES: usize = 5;
/// Maximum number of paths in a status that pieces have looked for in vain.
pub const MAX_SOUGHT_FILES: usize = 200;
/// Maximum number of characters of the map.
const MAX_CELLS: u32 = 400;
/// Maximum number of samples of the workers. Every other one is dropped then.
const MAX_WORKER_SAMPLES: usize = 240;
/// The rate covers at least this many seconds and this many pieces, if there are as many.
const RATE_WINDOW: (f64, u32) = (20.0, 20);

/// Status of a run in progress.
#[derive(Clone)]
pub struct Tracker {
    /// The status, as of the last call of [`Tracker::update`].
    pub status: RunStatus,
    /// Done and failed pieces of each character of the map.
    cells: Vec<(u32, u32)>,
    pieces_per_cell: u32,
    /// Ranges of pieces that have ended after an unfinished one: the first index, and that after the last.
    ended: BTreeMap<u32, u32>,
    /// Seconds since the start, and the number of pieces that had ended then.
    progress: VecDeque<(f64, u32)>,
    /// Hash of the successful pieces, with their indexes and the starts in which they ran.
    results: u64,
    /// The latest start in which one of them ran.
    pub newest_start: Start,
    /// Number of the notes that come from records.
    record_notes: usize,
    seams: Seams,
    /// Time of the oldest reused result whose piece had connected to a server, in milliseconds since 1970.
    oldest_answer: Option<u64>,
}

impl Tracker {
    /// Begins the status of a start.
    pub fn new(name: &str, command: String, start: Start) -> Self {
        let status = RunStatus {
            name: name.to_owned(),
            command,
            start,
            ..RunStatus::default()
        };
        Self {
            status,
            cells: vec![],
            pieces_per_cell: 1,
            ended: BTreeMap::new(),
            progress: VecDeque::new(),
            results: 0,
            newest_start: 0,
            record_notes: 0,
            seams: Seams::default(),
            oldest_answer: None,
        }
    }

    /// Sets the number of pieces, which may grow.
    pub fn set_total(&mut self, total: u32) {
        self.status.total = total;
        self.status.earlier = None;

        let factor = total
            .div_ceil(self.pieces_per_cell)
            .div_ceil(MAX_CELLS)
            .max(1);
        if factor > 1 {
            self.cells = self
                .cells
                .chunks(factor as usize)
                .map(|cells| {
                    cells
                        .iter()
                        .fold((0, 0), |sum, cell| (sum.0 + cell.0, sum.1 + cell.1))
                })
                .collect();
            self.pieces_per_cell *= factor;
        }

        self.cells
            .resize(total.div_ceil(self.pieces_per_cell) as usize, (0, 0));
    }

    /// Sets the pieces that run.
    pub fn set_running(&mut self, mut running: Vec<RunningPiece>) {
        running.sort_unstable_by(|a, b| b.seconds.total_cmp(&a.seconds));
        running.truncate(MAX_REPORTED_RUNNING);
        self.status.running = running;
    }

    fn mark_ended(&mut self, index: u32) {
        let end = self.ended.remove(&(index + 1)).unwrap_or(index + 1);
        match self.ended.range_mut(..index).next_back() {
            _ if index == self.status.ended_in_order => self.status.ended_in_order = end,
            Some((_, before)) if *before == index => *before = end,
            _ => _ = self.ended.insert(index, end),
        }
    }

    /// Counts the record of a piece. Call it once per piece.
    pub fn add_piece(&mut self, listed: &ListedPiece, record: &Record) {
        let cell = (listed.index / self.pieces_per_cell) as usize;
        self.mark_ended(listed.index);
        self.add_usage(record);
        self.add_findings(Step::Piece(listed.index), || listed.piece.label(), record);
        self.status.memory_bytes = self.status.memory_bytes.max(record.memory_kib << 10);

        if !record.is_success() {
            self.status.failed += 1;
            self.cells[cell].1 += 1;
            return self.add_failure(listed.index, listed.piece.label(), record);
        }

        self.status.done += 1;
        if record.start != self.status.start {
            self.status.reused += 1;
            self.oldest_answer = self.oldest_answer.into_iter().chain(record.connected).min();
        }
        self.cells[cell].0 += 1;

        self.add_outputs(listed.index, record);
        self.seams.add(listed, record);
        self.add_size(|| listed.piece.label(), record);
        let numbers = [listed.index.into(), listed.id.to_number(), record.start];
        self.results ^= xxhash_rust::xxh3::xxh3_64(numbers.map(u64::to_le_bytes).as_flattened());
        self.add_error_output(Step::Piece(listed.index), || listed.piece.label(), record);
    }

    /// Returns the stamp of `--join` for the pieces so far. `command` is a hash of that command.
    pub fn stamp_join(&self, command: u64) -> u64 {
        hash_value(&(command, self.results))
    }

    fn add_error_output(&mut self, step: Step, label: impl FnOnce() -> String, record: &Record) {
        if record.stderr_bytes == 0 {
            return;
        }

        let output = self.status.error_output.get_or_insert_default();
        let index = if let Step::Piece(index) = step {
            Some(index)
        } else {
            None
        };
        if index.is_some() {
            output.pieces += 1;
        }
        output.has_join |= index.is_none();

        let is_first = output.line.is_empty() || index.is_some_and(|index| index < output.index);
        if is_first && let Some(line) = record.last_lines.last() {
            output.index = index.unwrap_or_default();
            output.label = label();
            output.line.clone_from(line);
        }
    }

    /// Adds when a result was computed, and what observing it has found.
    fn add_findings(&mut self, step: Step, label: impl FnOnce() -> String, record: &Record) {
        let status = &mut self.status;
        add_new(
            &mut status.sought_files,
            &record.sought_files,
            MAX_SOUGHT_FILES,
        );

        for note in &record.notes {
            if self.record_notes < MAX_RECORD_NOTES && !status.notes.contains(note) {
                self.record_notes += 1;
                status.notes.push(note.clone());
            }
        }

        if !record.is_success() {
            return;
        }
        add_new(
            &mut status.stray_files,
            &record.stray_files,
            MAX_STRAY_FILES,
        );

        // A reused record of `--join` has the start that reuses it.
        if step != Step::Join {
            let time = record.find_computed();
            status.computed = Some(
                status
                    .computed
                    .map_or([time; 2], |[first, last]| [first.min(time), last.max(time)]),
            );
            self.newest_start = self.newest_start.max(record.start);
        }

        if let Some(reason) = &record.refusal {
            let note = format!(
                "the pods cannot observe their pieces, because {reason}; so Marea notices neither missing files nor failures within pipes"
            );
            if !status.notes.contains(&note) {
                status.notes.push(note);
            }
        }

        let Some(error) = record.pipe_error.clone() else {
            return;
        };
        let index = u32::from(step);
        let pieces = status
            .pipe_errors
            .as_ref()
            .map_or(0, |errors| errors.pieces)
            + 1;
        let first = status
            .pipe_errors
            .take()
            .filter(|first| first.index < index);
        let first = first.unwrap_or_else(|| PipeErrors {
            pieces,
            index,
            label: label(),
            error,
        });
        status.pipe_errors = Some(PipeErrors { pieces, ..first });
    }

    fn add_size(&mut self, label: impl FnOnce() -> String, record: &Record) {
        let Some(memory) = &record.worker_memory else {
            return;
        };
        match self
            .status
            .large_pieces
            .iter_mut()
            .find(|large| large.memory == *memory)
        {
            Some(large) => large.pieces += 1,
            None => self.status.large_pieces.push(LargePieces {
                memory: memory.clone(),
                pieces: 1,
                label: label(),
            }),
        }
    }

    fn add_usage(&mut self, record: &Record) {
        self.status.stored_bytes += record.count_bytes();
        if record.start == self.status.start {
            self.status.cpu_seconds += record.cpu_micros as f64 / 1e6;
        }
    }

    fn add_outputs(&mut self, index: u32, record: &Record) {
        let status = &mut self.status;
        status.output_bytes +=
            record.stdout.bytes - status.heading_piece.map_or(0, |_| record.heading_bytes);
        if record.heading_bytes > 0 {
            status.heading_piece =
                Some(status.heading_piece.map_or(index, |first| first.min(index)));
        }

        status.file_count += record.files.len() as u64;
        status.folder_count += record.folders.len() as u64;
        let files = record
            .list_files()
            .take(MAX_REPORTED_FILES - status.files.len());
        let at = status.files.partition_point(|file| file.index < index);
        let files = files.map(|(file, place)| ResultFile {
            path: file.path.to_string(),
            bytes: file.bytes,
            index,
            place,
        });
        status.files.splice(at..at, files);
    }

    fn add_failure(&mut self, index: u32, label: String, record: &Record) {
        let failures = &mut self.status.failures;
        let reason = record.ending.to_string();
        let last_lines = record.last_lines.clone();
        let at = failures.partition_point(|failure| failure.index < index);
        failures.insert(
            at,
            FailedPiece {
                index,
                label,
                reason,
                attempts: record.attempts,
                last_lines,
            },
        );
        failures.truncate(MAX_REPORTED_FAILURES);
    }

    /// Ends the run because the command of `--split` or `--join` has failed.
    pub fn fail_command(&mut self, step: Step, record: &Record) {
        self.add_failure(0, step.to_string(), record);
        self.status.end(
            Phase::Failed,
            match step {
                Step::Packages => format!("the packages cannot be installed: {}", record.ending),
                _ => format!("the command of {step} has failed: {}", record.ending),
            },
        );
    }

    /// Notes that the record of `--join` is that of an earlier start.
    pub fn note_reused_join(&mut self, record: &Record) {
        if let (Some(time), None) = (record.connected, self.oldest_answer) {
            let age = describe_age(time);
            self.status.notes.push(format!(
                "--join had connected to a server, and its reused result is {age} old; for a current answer, use --again"
            ));
        }
    }

    /// Ends the run with the record of `--join`.
    pub fn add_join(&mut self, record: &Record) {
        self.add_usage(record);
        self.add_findings(Step::Join, || Step::Join.to_string(), record);
        if !record.is_success() {
            return self.fail_command(Step::Join, record);
        }
        let status = &mut self.status;
        status.phase = Phase::Done;
        status.joined = true;
        status.output_bytes = 0;
        status.file_count = 0;
        status.folder_count = 0;
        status.files.clear();
        self.add_error_output(Step::Join, || Step::Join.to_string(), record);
        self.add_outputs(0, record);
        self.add_size(|| Step::Join.to_string(), record);
    }

    /// Ends the run at the first failure, for `--fail-fast`.
    pub fn fail_fast(&mut self) {
        self.status.end(
            Phase::Failed,
            "a piece has failed, and --fail-fast has stopped the others",
        );
    }

    /// Returns true if so many pieces have failed before any success that the others would fail, too.
    pub fn has_only_failures(&self, options: &RunOptions) -> bool {
        self.status.done == 0 && self.status.failed >= MAX_EARLY_FAILURES * options.count_calls()
    }

    /// Ends such a run, and keeps only the failures of the most common kind.
    pub fn give_up(&mut self, options: &RunOptions) {
        let failures = &mut self.status.failures;
        let count = |failed: &&FailedPiece| {
            failures
                .iter()
                .filter(|other| other.is_like(failed))
                .count()
        };
        if let Some(common) = failures.iter().rev().max_by_key(count).cloned() {
            failures.retain(|other| other.is_like(&common));
        }
        let count = format_number(MAX_EARLY_FAILURES * options.count_calls());
        self.status.end(
            Phase::Failed,
            format!("{count} pieces failed before any succeeded, so the run was stopped"),
        );
    }

    /// Ends the run for `marea stop`.
    pub fn stop(&mut self) {
        self.status.end(Phase::Interrupted, pieces::STOPPED);
    }

    /// Ends the run at its time limit.
    pub fn time_out(&mut self, limit: Duration) {
        let limit = document::duration::format(limit);
        self.status.end(
            Phase::Failed,
            format!("the run has reached its time limit of {limit}"),
        );
    }

    /// Checks the outcome when no piece runs any more. The run has failed if a piece has, or if two wrote the same file
    /// or different headings. Otherwise it is done, or continues with `--join`.
    pub fn end_pieces(&mut self, data: &dyn RunData, has_join: bool) -> Result<()> {
        let conflicts = if self.status.file_count > 0 {
            self.list_merged_files(data)?
        } else {
            0
        };
        if let Some(time) = self.oldest_answer {
            let age = describe_age(time);
            self.status.notes.push(format!(
                "reused pieces had connected to a server, and their results are up to {age} old; for current answers, use --again"
            ));
        }

        let status = &mut self.status;
        status.notes.extend(self.seams.warn_about_glued_lines());
        let skipped = if has_join {
            ", so --join did not run"
        } else {
            ""
        };
        if status.failed > 0 {
            let failed = format_number(status.failed);
            let total = format_count(status.total, "piece");
            status.end(
                Phase::Failed,
                format!("{failed} of {total} failed{skipped}"),
            );
        } else if conflicts > 0 {
            let files = format_count(conflicts, "file");
            let advice = "give each piece its own names, for example with {index}, or keep a tree with {out}/{}";
            status.end(
                Phase::Failed,
                format!("{files} had a name that another piece wrote, too{skipped}; {advice}"),
            );
        } else if let Some([first, second]) = self.seams.find_different_headings() {
            status.end(
                Phase::Failed,
                format!(
                    "the pieces `{first}` and `{second}` printed different headings{skipped}; for one table, print the \
                     same header row in each piece, and for other outputs, leave out --output-heading"
                ),
            );
        } else if !status.phase.has_ended() {
            status.phase = if has_join {
                Phase::Joining
            } else {
                Phase::Done
            };
        }
        Ok(())
    }

    /// Lists the first files under their final names, and returns the number of conflicts.
    fn list_merged_files(&mut self, data: &dyn RunData) -> Result<u64> {
        let mut files = vec![];
        let mut conflicts = vec![];
        let mut count = 0;
        visit_files(data, &mut |file| {
            if let Some(conflict) = &file.conflict {
                count += 1;
                if conflicts.len() < MAX_REPORTED_FAILURES {
                    conflicts.push(format!("{conflict}; the second is kept as {}", file.path));
                }
            }
            files.extend((files.len() < MAX_REPORTED_FILES).then(|| file.describe()));
            Ok(())
        })?;
        self.status.files = files;
        self.status.conflicts = conflicts;
        Ok(count)
    }

    /// Brings time, rate, map and workers up to date, and returns the status.
    pub fn update(&mut self, workers: u32) -> &RunStatus {
        let seconds = Timestamp::now()
            .duration_since(self.status.started())
            .as_secs_f64()
            .max(self.status.seconds);
        self.status.seconds = seconds;
        self.update_rate(seconds);

        let size = self.pieces_per_cell;
        let total = self.status.total;
        self.status.map = self
            .cells
            .iter()
            .enumerate()
            .map(|(at, cell)| match *cell {
                (_, 1..) => '!',
                (0, _) => '.',
                (done, _) if done < size.min(total - at as u32 * size) => '+',
                _ => '#',
            })
            .collect();

        let samples = &mut self.status.workers;
        if samples.len() == MAX_WORKER_SAMPLES {
            *samples = samples.iter().copied().step_by(2).collect();
        }
        if samples.last().is_none_or(|last| last.workers != workers) {
            samples.push(WorkerSample { seconds, workers });
        }
        &self.status
    }

    fn update_rate(&mut self, seconds: f64) {
        let status = &mut self.status;
        if status.phase != Phase::Running {
            status.seconds_left = None;
            return;
        }

        let ended = status.done + status.failed;
        if self
            .progress
            .back()
            .is_none_or(|(_, before)| *before != ended)
        {
            self.progress.push_back((seconds, ended));
        }
        while self
            .progress
            .get(1)
            .is_some_and(|(at, then)| seconds - at > RATE_WINDOW.0 && ended - then > RATE_WINDOW.1)
        {
            self.progress.pop_front();
        }

        let (since, before) = self.progress[0];
        status.rate = (ended > before && seconds > since)
            .then(|| f64::from(ended - before) / (seconds - since));
        status.seconds_left = status
            .rate
            .map(|rate| f64::from(status.count_unfinished()) / rate);
    }
}

/// Takes a time in milliseconds since 1970.
fn describe_age(time: u64) -> String {
    format_seconds((read_clock() / 1_000).saturating_sub(time) as f64 / 1e3)
}

/// Adds the paths that a list lacks, up to a limit.
fn add_new(known: &mut Vec<RawText>, paths: &[RawText], limit: usize) {
    for path in paths {
        if known.len() < limit && !known.contains(path) {
            known.push(path.clone());
        }
    }
}
