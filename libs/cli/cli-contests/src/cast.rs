//! `cast`: sends a file of ballots. A ballot without an id gets one from a digest of the file's bytes and its position
//! in the file, so that it counts once however often it is sent. A journal next to the file lists the accepted rows,
//! and the server recognizes the file without it.

mod changed;
pub(crate) mod columns;
mod content;
mod earlier_casts;
pub(crate) mod exported;
mod file_rows;
mod heading;
mod journal;
pub(crate) mod notation;
mod places;
mod print;
pub(crate) mod problems;
mod progress;
mod read_ahead;
pub(crate) mod records;
mod refused;
mod request;
pub(crate) mod rounding;
mod row_numbers;
mod send;
pub mod values;
mod voter_case;
mod workbook;

use std::path::{Path, PathBuf};

use clap::ValueEnum as _;
use cli_base::{
    CommandResult,
    connect::RETRY_TIME,
    failure::Failure,
    report,
    shell::{quote_path, quote_text},
    text_file::{self as text, TextFile, unreadable},
    ui::Ui,
};
use client::{Client, Contest};
use document::amounts::{choose_form, format_phrase};
use serde_json::{Map, Value, json};

use crate::{
    options::{CastOptions, FileFormat, ReadingOptions, RowSelection},
    requests::{check_answer, find_similar_contest, read_contest},
};
use columns::ExpectedColumns;
use earlier_casts::CastRecorder;
use file_rows::FileRows;
use journal::{Journal, PreviousCast};
pub(crate) use print::check_ballots;
use records::Records;
use refused::RefusedRows;
use row_numbers::RowNumbers;
use send::BallotSender;

/// The fields of a ballot.
pub(crate) type Fields = Map<String, Value>;

/// A file of ballots, and how to read it.
#[derive(Clone, Copy)]
struct BallotFile<'a> {
    file: &'a TextFile,
    format: FileFormat,
    expected: &'a ExpectedColumns<'a>,
}

impl BallotFile<'_> {
    fn open(self) -> Result<Records, Failure> {
        Records::open(self.file, self.format, self.expected)
    }
}

/// The result of a cast.
#[derive(Default)]
pub(crate) struct Summary {
    pub accepted: u64,
    pub rejected: u64,
    /// Rows that were skipped because an earlier cast got them accepted.
    pub cast_before: u64,
    /// Number of records processed before the cast was interrupted.
    pub resumed_at: u64,
    /// True if ids were generated for ballots.
    pub gave_ids: bool,
    /// The file of refused rows.
    pub rejected_file: Option<PathBuf>,
}

impl Summary {
    /// True if the file had no ballot at all.
    pub fn is_empty(&self) -> bool {
        self.accepted + self.rejected + self.cast_before == 0
    }
}

/// Runs the command `cast`.
pub async fn run(client: &Client, options: &CastOptions, ui: &mut Ui) -> CommandResult {
    if options.file == Path::new("-") {
        return Err(stdin_failure());
    }
    let name = contest_name(options)?;
    if let Some(path) = options
        .rejected
        .as_deref()
        .filter(|path| workbook::is_workbook(path))
    {
        return Err(Failure::usage(format!(
            "refused rows cannot be written to a workbook such as {}",
            path.display()
        ))
        .hint("those of a workbook are written as CSV: --rejected refused.csv"));
    }
    let (file, format) = read_file(&options.file, &options.reading, "cast")?;
    let contest = find_contest(client, &name, options).await?;
    let installation = contest
        .as_ref()
        .and_then(Contest::installation)
        .unwrap_or_default()
        .to_owned();
    let expected = ExpectedColumns {
        contest: contest.as_ref(),
        ignored: &options.reading.ignored_columns,
        decimal_mark: options.reading.decimal_mark,
    };
    let records = Records::open(&file, format, &expected)?;
    records.report_title(&file);
    if options.print {
        rounding::check_rounding(&file, format, &expected)?;
        return print::print_ballots(&file, format, records, &expected, ui);
    }
    let refused = options
        .rejected
        .as_deref()
        .map(|path| RefusedRows::new(path, &records))
        .transpose()?;
    // After the votes were cleared, the file counts as never cast.
    let log = contest
        .as_ref()
        .map_or_else(|| name.clone(), |contest| contest.gate().name_log(&name));
    let mut journal = Journal::open(&file, &log, &installation)?;
    if options.rows != Some(RowSelection::All)
        && let Some(cast_before) = journal.count_cast_before(&file)?
    {
        return print_summary(
            &name,
            &Summary {
                cast_before,
                ..Summary::default()
            },
            ui,
        );
    }
    let row_numbers = RowNumbers::find(&file, format, &expected, records.id_column())?;
    if !options.keep_ids
        && let Some(numbers) = &row_numbers
        && !continues_last_cast(&journal, &file, format, &expected)?
    {
        numbers.refuse_used_ids(client, &name, &file).await?;
    }
    voter_case::check_letter_case(&file, format, &expected)?;
    rounding::check_rounding(&file, format, &expected)?;

    let retrying = client.clone().retry_for(RETRY_TIME);
    let source = BallotFile {
        file: &file,
        format,
        expected: &expected,
    };
    let rows = FileRows::read(source)?;
    rows.refuse_shared_ids(source)?;
    if options.rows != Some(RowSelection::All) {
        rows.refuse_changed_ids(source, &journal)?;
    }
    let mut recorder = CastRecorder::new(&retrying, source, rows);
    begin_cast(&retrying, &mut journal, &mut recorder, source, options).await?;

    let mut casting = BallotSender::new(
        retrying.clone(),
        &name,
        contest.clone(),
        &file,
        &records,
        journal,
        refused,
    )?;
    let sent = casting.cast_all(records).await;
    recorder
        .record_end(casting.count_accepted(sent.is_ok())?)
        .await;
    sent?;

    check_installation(client, &name, &installation, &log).await?;
    let summary = casting.finish()?;
    if summary.is_empty() {
        return Err(empty_file(&options.file, format));
    }
    if summary.accepted > 0
        && let Some(numbers) = row_numbers
    {
        numbers.wait_for_log(client, &name).await;
    }
    print_summary(&name, &summary, ui)?;
    match summary.rejected {
        0 => Ok(()),
        _ => Err(suggest_correction(&summary, &name, format, options)),
    }
}

/// Reads a file as text. A sheet of a workbook becomes a table. `participle` is the verb for messages, such as "cast".
pub(crate) fn read_file(
    path: &Path,
    options: &ReadingOptions,
    participle: &str,
) -> Result<(TextFile, FileFormat), Failure> {
    if options.format.is_none() && workbook::is_workbook(path) {
        return Ok((
            workbook::read_sheet(path, options, participle)?,
            FileFormat::Csv,
        ));
    }

    if options.sheet.is_some() {
        return Err(Failure::usage(
            "--sheet needs an .xlsx file, and no --format",
        ));
    }

    // Before the format is checked: a missing file should be reported as missing.
    let file = TextFile::examine(path, options.encoding, participle)?;
    let format = options
        .format
        .or_else(|| find_format(path))
        .ok_or_else(|| {
            Failure::usage(format!("the format of {} is not known", path.display()))
                .hint("name it: --format ndjson, csv (any table) or json")
        })?;
    Ok((file, format))
}

/// Returns true if the file is that of its last cast, perhaps with further rows.
fn continues_last_cast(
    journal: &Journal,
    file: &TextFile,
    format: FileFormat,
    expected: &ExpectedColumns<'_>,
) -> Result<bool, Failure> {
    match journal.compare_with_last_cast(file)? {
        PreviousCast::Nothing => Ok(false),
        PreviousCast::SameText => Ok(true),
        PreviousCast::OtherText => changed::keeps_accepted_rows(
            file.path(),
            Records::open(file, format, expected)?,
            expected.contest,
            journal,
        ),
    }
}

fn stdin_failure() -> Failure {
    Failure::usage("a cast needs a file: it is read twice, and its journal is written next to it")
        .hint("save the ballots to a file and cast that; for a Kafka topic, run kafka-bridge (docs/contests/kafka.md)")
}

pub(crate) fn empty_file(path: &Path, format: FileFormat) -> Failure {
    let heading = if format == FileFormat::Csv {
        " below its header row, the names of the fields"
    } else {
        ""
    };
    Failure::usage(format!("{} holds no ballots{heading}", path.display()))
}

/// Begins a cast, or resumes the last one if the file and the selected rows are the same. Fails before any row can count
/// twice.
async fn begin_cast(
    client: &Client,
    journal: &mut Journal,
    recorder: &mut CastRecorder<'_>,
    source: BallotFile<'_>,
    options: &CastOptions,
) -> CommandResult {
    let BallotFile { file, expected, .. } = source;
    let previous = journal.compare_with_last_cast(file)?;
    if previous == PreviousCast::SameText && journal.cast.can_resume(options.rows) {
        recorder.record_start(journal, previous, options).await?;
        return journal.resume(file, options.rows, options.rejected.is_some());
    }

    let rows = if previous == PreviousCast::Nothing {
        let accepted = journal.count_accepted_elsewhere(file)?;
        if accepted > 0 {
            let ballots = format_phrase(
                accepted,
                "ballot of this file was",
                "ballots of this file were",
            );
            report!(
                "note: starting from the first row: {ballots} cast before, on another server, or on \
                 this one before its data was deleted (installation ids differ)"
            );
        }
        options.rows.unwrap_or(RowSelection::All)
    } else {
        let rows = changed::choose_rows(
            file.path(),
            source.open()?,
            expected.contest,
            journal,
            options.rows,
        )?;
        if rows == RowSelection::New {
            changed::refuse_corrected_rows(client, source, journal).await?;
        }
        rows
    };

    let digest = recorder.record_start(journal, previous, options).await?;
    journal.begin(file, &digest, rows)
}

fn print_summary(contest: &str, summary: &Summary, ui: &mut Ui) -> CommandResult {
    let Summary {
        accepted,
        rejected,
        cast_before,
        resumed_at,
        ..
    } = summary;
    let value = json!({
        "contest": contest, "accepted": accepted, "rejected": rejected, "resumed_at": resumed_at, "cast_before": cast_before,
    });

    if !ui.print_json_or_yaml(&value)? {
        let resumed = if *resumed_at > 0 {
            format!(" (resumed after {resumed_at})")
        } else {
            String::new()
        };
        let were = choose_form(*cast_before, "was", "were");
        let before = if *cast_before > 0 {
            format!(" ({cast_before} {were} cast before)")
        } else {
            String::new()
        };

        ui.print_line(match accepted + rejected {
            0 => format!(
                "nothing was sent: this file was cast before (ballots accepted then: {cast_before})"
            ),
            _ => format!("accepted {accepted}, rejected {rejected}{resumed}{before}"),
        })?;
    }
    Ok(())
}

/// Explains how to cast the refused rows after their correction.
fn suggest_correction(
    summary: &Summary,
    contest: &str,
    format: FileFormat,
    options: &CastOptions,
) -> Failure {
    let failure = Failure::reported();
    if let Some(path) = &summary.rejected_file {
        let mut command = format!("cast {} --contest {contest}", quote_path(path));

        if find_format(path) != Some(format)
            && let Some(format) = format.to_possible_value()
        {
            command += &format!(" --format {}", format.get_name());
        }
        let ignored = options.reading.ignored_columns.iter();
        command.extend(ignored.map(|name| format!(" --ignore-column {}", quote_text(name))));
        if let Some(mark) = options.reading.decimal_mark {
            command += &format!(" --decimal-mark {}", mark.to_char());
        }
        command.extend(options.keep_ids.then_some(" --keep-ids"));

        let shown = path.display();
        return failure.hint(format_args!(
            "correct the refused rows in {shown}, then cast them with `{{marea}} {command}`"
        ));
    }

    if summary.accepted + summary.cast_before > 0 && summary.gave_ids {
        return failure.hint(
            "correct the refused rows in the file, then run the same command with `--rows new`: it casts only them",
        );
    }
    failure
}

/// Fails if another installation answers now: each of the two has only a part of the file.
async fn check_installation(
    client: &Client,
    name: &str,
    installation: &str,
    log: &str,
) -> CommandResult {
    match client.contest(name).await {
        Ok(contest) if contest.installation().unwrap_or_default() != installation => {
            Err(Failure::failed("the server lost its records, or is another one, since the cast began")
                .hint("run the same command again: it starts from the first row"))
        }
        Ok(contest) if contest.gate().name_log(name) != log => Err(Failure::failed(
            "the votes were cleared during the cast, so the new round has only some of these ballots",
        )
        .hint("run the same command again: it starts from the first row")),
        // Every ballot was accepted; a server that stops answering now is no failure.
        _ => Ok(()),
    }
}

fn contest_name(options: &CastOptions) -> Result<String, Failure> {
    let stem = options
        .file
        .file_name()
        .unwrap_or_default()
        .to_string_lossy();
    let stem = stem.split('.').next().unwrap_or_default().to_owned();
    let name = options.contest.clone().unwrap_or(stem);
    if contests::definition::is_contest_name(&name) {
        return Ok(name);
    }
    Err(
        Failure::usage(format!("`{name}` cannot be a contest's name"))
            .hint("name it: --contest NAME"),
    )
}

/// Reads the contest. If it does not exist and its name came from the file's name, the hint says so.
async fn find_contest(
    client: &Client,
    name: &str,
    options: &CastOptions,
) -> Result<Option<Contest>, Failure> {
    let error = match read_contest(client, name).await {
        Err(error) if error.status() == Some(404) && options.contest.is_none() => error,
        answer => return check_answer(client, name, answer).await,
    };
    let advice = match find_similar_contest(client, name).await {
        Some(similar) => format!("did you mean `--contest {similar}`?"),
        None => "name it: --contest NAME;".to_owned(),
    };
    Err(Failure::from(error).hint(format_args!(
        "the contest's name was taken from the file's; {advice} `{{marea}} contest list` lists all contests"
    )))
}

/// Returns the format that the extension of a file stands for.
fn find_format(path: &Path) -> Option<FileFormat> {
    let extension = path
        .extension()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    match extension.as_str() {
        "ndjson" | "jsonl" => Some(FileFormat::Ndjson),
        "csv" | "tsv" | "tab" => Some(FileFormat::Csv),
        "json" => Some(FileFormat::Json),
        _ => None,
    }
}
