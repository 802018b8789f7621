//! Converts a sheet of an Excel workbook to CSV, which is then cast like any table. Line numbers are row numbers.

use std::{
    fs::{self, File},
    io::BufReader,
    iter,
    path::{Path, PathBuf},
};

use calamine::{DataRef, ExcelDateTime, Reader as _, SheetType, SheetVisible, Xlsx, XlsxError};
use cli_base::{failure::Failure, report, ui::escape_controls};
use contests::spelling::join_lines;
use document::csv::{csv_line, escape_formula};

use super::{text::TextFile, unreadable};
use crate::options::ReadingOptions;

#[cfg(test)]
mod tests;

/// Maximum size of a workbook in MiB, because its texts are unpacked into memory.
const MAX_WORKBOOK_MIB: u64 = 64;
/// Maximum size of a sheet as CSV in MiB.
const MAX_TABLE_MIB: usize = 256;
/// Number of rows that a sheet has in Excel.
const MAX_ROWS: u32 = 1 << 20;
/// Number of columns that a sheet has in Excel.
const MAX_COLUMNS: u32 = 1 << 14;
/// Smallest number that has more than the 15 digits that spreadsheets keep.
const MIN_ROUNDED_NUMBER: f64 = 1e15;
const SECONDS_PER_DAY: f64 = 86_400.0;
/// Extensions of the workbooks that can be read.
const EXTENSIONS: [&str; 2] = ["xlsx", "xlsm"];
/// Extensions of other workbooks.
const OTHER_EXTENSIONS: [&str; 4] = ["xls", "xlsb", "ods", "numbers"];

type Workbook = Xlsx<BufReader<File>>;

/// Returns true if the extension of a file is that of any workbook.
pub fn is_workbook(path: &Path) -> bool {
    has_extension(path, &EXTENSIONS) || has_extension(path, &OTHER_EXTENSIONS)
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension().is_some_and(|own| {
        extensions
            .iter()
            .any(|extension| own.eq_ignore_ascii_case(extension))
    })
}

/// Reads the chosen sheet. Its path is `FILE#SHEET`, so that each sheet has a journal of its own.
pub fn read_sheet(
    path: &Path,
    options: &ReadingOptions,
    participle: &str,
) -> Result<TextFile, Failure> {
    check_workbook(path, options)?;
    let mut workbook: Workbook =
        calamine::open_workbook(path).map_err(|e| damaged_workbook(path, &e))?;
    let sheet = choose_sheet(&workbook, path, options)?;
    let table = convert_sheet(&mut workbook, &sheet, path)?;
    let mut name = path.as_os_str().to_owned();
    name.push(format!(
        "#{}",
        sheet.replace(|c: char| !c.is_alphanumeric() && !" -.".contains(c), "_")
    ));
    TextFile::from_text(PathBuf::from(name), &table, participle)
}

fn check_workbook(path: &Path, options: &ReadingOptions) -> Result<(), Failure> {
    let shown = path.display();
    let bytes = fs::metadata(path).map_err(|e| unreadable(path, &e))?.len();
    if !has_extension(path, &EXTENSIONS) {
        return Err(
            Failure::usage(format!("{shown} is a kind of workbook that cannot be read"))
                .hint("in the spreadsheet, save it as .xlsx or as `CSV UTF-8`, and use that file"),
        );
    }
    if bytes > MAX_WORKBOOK_MIB << 20 {
        return Err(too_large(path));
    }
    if options.encoding.is_some() {
        return Err(
            Failure::usage("a workbook has no encoding to choose").hint("leave out --encoding")
        );
    }
    Ok(())
}

/// Returns the name of the sheet that `--sheet` names, or of the first visible one.
fn choose_sheet(
    workbook: &Workbook,
    path: &Path,
    options: &ReadingOptions,
) -> Result<String, Failure> {
    let sheets = || {
        workbook
            .sheets_metadata()
            .iter()
            .filter(|sheet| sheet.typ == SheetType::WorkSheet)
    };
    let found = match &options.sheet {
        Some(name) => sheets().find(|sheet| sheet.name.to_lowercase() == name.to_lowercase()),
        None => sheets().find(|sheet| sheet.visible == SheetVisible::Visible),
    };

    let names = escape_controls(
        &sheets()
            .map(|sheet| format!("`{}`", sheet.name))
            .collect::<Vec<_>>()
            .join(", "),
    );

    let Some(found) = found else {
        let wanted = options
            .sheet
            .as_ref()
            .map_or("visible sheet".to_owned(), |name| format!("sheet `{name}`"));
        return Err(
            Failure::usage(format!("{} has no {wanted}", path.display()))
                .hint(format_args!("choose one of {names} with --sheet NAME")),
        );
    };

    if options.sheet.is_none() && sheets().count() > 1 {
        let name = escape_controls(&found.name);
        report!(
            "note: reading only the sheet `{name}` of {names}; choose another with --sheet NAME"
        );
    }
    Ok(found.name.clone())
}

/// Reads cell by cell, because a range would take memory for every empty cell before the last used one.
fn convert_sheet(workbook: &mut Workbook, sheet: &str, path: &Path) -> Result<String, Failure> {
    let mut cells = workbook
        .worksheet_cells_reader(sheet)
        .map_err(|e| damaged_workbook(path, &e))?;
    let mut table = String::new();
    let mut last_row = 0;
    let mut last_column = None::<u32>;

    while let Some(cell) = cells.next_cell().map_err(|e| damaged_workbook(path, &e))? {
        let (row, column) = cell.get_position();
        let text = format_cell(cell.get_value());
        if text.is_empty() {
            continue;
        }

        if row >= MAX_ROWS
            || column >= MAX_COLUMNS
            || (row, Some(column)) <= (last_row, last_column)
        {
            return Err(damaged_workbook(
                path,
                &XlsxError::Unexpected("a cell is out of place"),
            ));
        }

        let first_column = if row == last_row {
            last_column.unwrap_or(0)
        } else {
            0
        };
        table.extend(iter::repeat_n('\n', (row - last_row) as usize));
        table.extend(iter::repeat_n(',', (column - first_column) as usize));
        table += &csv_line([text.as_str()]);

        (last_row, last_column) = (row, Some(column));
        if table.len() > MAX_TABLE_MIB << 20 {
            return Err(too_large(path));
        }
    }
    Ok(table + "\n")
}

/// Returns the value of a cell on one line. For a formula, that is the result which the spreadsheet saved.
fn format_cell(value: &DataRef<'_>) -> String {
    // Refused rows are saved as they are here, and reading a table removes the escapes.
    let format_text = |text: &str| escape_formula(&join_lines(text.trim().into())).into_owned();
    match value {
        DataRef::Empty => String::new(),
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => format_number(*number),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            format_text(text)
        }
        DataRef::SharedString(text) => format_text(text),
        DataRef::Bool(flag) => flag.to_string().to_uppercase(),
        DataRef::DateTime(time) => format_time(time),
        DataRef::Error(error) => error.to_string(),
    }
}

/// Formats a number with at most 15 digits, as spreadsheets do: `0.1 + 0.2` is `0.3`.
fn format_number(number: f64) -> String {
    if number.abs() >= MIN_ROUNDED_NUMBER {
        // This notation is refused for ids and voters, whose last digits are lost.
        return format!("{number:.5E}").replace('E', "E+");
    }
    format!("{number:.14e}")
        .parse::<f64>()
        .unwrap_or(number)
        .to_string()
}

/// Formats a date as `2026-03-02`, with the time unless it is midnight, and a time or a duration as `9:05:00`
/// or `0:00:58.31`.
fn format_time(time: &ExcelDateTime) -> String {
    if time.is_duration() || time.as_f64() < 1.0 {
        let milliseconds = (time.as_f64() * SECONDS_PER_DAY * 1_000.0).round() as i64;
        let (seconds, fraction) = (
            milliseconds / 1_000,
            format!(".{:03}", milliseconds.abs() % 1_000),
        );
        let fraction = fraction.trim_end_matches('0').trim_end_matches('.');
        return format!(
            "{}:{:02}:{:02}{fraction}",
            seconds / 3_600,
            seconds / 60 % 60,
            seconds % 60
        );
    }

    match time.to_ymd_hms_milli() {
        (year, month, day, 0, 0, 0, _) => format!("{year:04}-{month:02}-{day:02}"),
        (year, month, day, hour, minute, second, _) => {
            format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
        }
    }
}

fn damaged_workbook(path: &Path, error: &XlsxError) -> Failure {
    Failure::usage(escape_controls(&format!(
        "cannot read {} as a workbook: {error}",
        path.display()
    )))
    .hint("in the spreadsheet, save it again as .xlsx without a password, or as `CSV UTF-8`")
}

fn too_large(path: &Path) -> Failure {
    let limits =
        format!("at most {MAX_WORKBOOK_MIB} MiB, and a sheet at most {MAX_TABLE_MIB} MiB of text");
    Failure::usage(format!(
        "{} is too large: a workbook may have {limits}",
        path.display()
    ))
    .hint("save it as `CSV UTF-8`, which has no limit")
}
