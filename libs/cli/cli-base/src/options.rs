//! Options that every command takes, and parsers of values that several take.

use std::{
    num::{IntErrorKind, ParseIntError},
    path::PathBuf,
    str::FromStr,
};

use clap::{
    Args, ValueEnum,
    builder::{EnumValueParser, PossibleValue, PossibleValuesParser, TypedValueParser},
};
use encoding_rs::Encoding;

/// Server that commands call if none is named.
pub const DEFAULT_SERVER: &str = "http://127.0.0.1:8080";

/// Parses a whole number that is not negative.
pub fn parse_number<T: FromStr<Err = ParseIntError>>(text: &str) -> Result<T, &'static str> {
    text.parse()
        .map_err(|error: ParseIntError| match error.kind() {
            IntErrorKind::PosOverflow => "the number is too large",
            _ if text.starts_with('-') => "expected 0 or more",
            _ => "expected a whole number",
        })
}

/// Parses a whole number above 0.
pub fn parse_positive(text: &str) -> Result<u32, &'static str> {
    match parse_number::<u32>(text)? {
        0 => Err("expected 1 or more"),
        number => Ok(number),
    }
}

/// Parses the maximum number of items to show, 0 for all.
pub fn parse_limit(text: &str) -> Result<usize, &'static str> {
    match parse_number::<usize>(text)? {
        0 => Ok(usize::MAX),
        limit => Ok(limit),
    }
}

/// Heading of the options that every command takes.
const GLOBAL_OPTIONS: &str = "Options of every command";

/// Returns the server in `MAREA_SERVER`, or the default one.
fn default_server() -> String {
    std::env::var("MAREA_SERVER")
        .ok()
        .filter(|named| !named.is_empty())
        .unwrap_or_else(|| DEFAULT_SERVER.to_owned())
}

/// Returns true if commands call this server without the option `--server`.
pub fn is_default_server(server: &str) -> bool {
    server == default_server()
}

/// Parses the name of an encoding.
pub fn parse_encoding(name: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(name.as_bytes()).ok_or_else(|| {
        "expected the name of an encoding, such as windows-1252, windows-1251, gbk or utf-16le"
            .to_owned()
    })
}

/// Options of every command.
#[derive(Debug, Args)]
pub struct GlobalOptions {
    /// URL of the server [env: MAREA_SERVER; token: MAREA_TOKEN].
    // Not clap's `env`: usage messages would show the option as required wherever the variable is set.
    #[arg(long, default_value_t = default_server(), value_name = "URL", global = true, help_heading = GLOBAL_OPTIONS)]
    // The part before `@` may contain a password.
    #[arg(hide_default_value = default_server().contains('@'))]
    pub server: String,
    /// Output format.
    #[arg(long, short, value_parser = EnumValueParser::<OutputFormat>::new().map(OutputTarget::Format), default_value = "table", global = true, value_name = "FORMAT", help_heading = GLOBAL_OPTIONS)]
    pub output: OutputTarget,
    /// When to use colors.
    #[arg(long, value_enum, default_value_t, global = true, value_name = "WHEN", help_heading = GLOBAL_OPTIONS)]
    pub color: ColorWhen,
}

/// Value of `--output`: a format, or a value that only some commands take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutputTarget {
    /// Format of the output.
    Format(OutputFormat),
    /// CSV, for commands about contests.
    Csv,
    /// File to write, for the command `result`.
    File(PathBuf),
}

impl OutputTarget {
    /// Returns the format of the output; tables for all other values.
    pub fn format(&self) -> OutputFormat {
        match self {
            Self::Format(format) => *format,
            Self::Csv | Self::File(_) => OutputFormat::Table,
        }
    }
}

/// Option `--output` of commands that also print CSV.
#[derive(Debug, Args)]
pub struct CsvOutput {
    /// Output format.
    // Takes the place of the global option, so the types of both must be the same.
    #[arg(long, short, value_name = "FORMAT", value_parser = build_csv_output_parser())]
    output: Option<OutputTarget>,
}

impl CsvOutput {
    /// Returns true if the user chose CSV.
    pub fn is_csv(&self) -> bool {
        self.output == Some(OutputTarget::Csv)
    }
}

fn build_csv_output_parser() -> impl TypedValueParser<Value = OutputTarget> {
    let formats = OutputFormat::value_variants()
        .iter()
        .filter_map(ValueEnum::to_possible_value);
    PossibleValuesParser::new(
        formats.chain([PossibleValue::new("csv").help("CSV with a header row")]),
    )
    .map(|name: String| {
        <OutputFormat as ValueEnum>::from_str(&name, false)
            .map_or(OutputTarget::Csv, OutputTarget::Format)
    })
}

/// Output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum OutputFormat {
    /// Tables.
    #[default]
    #[value(alias = "text")]
    Table,
    /// Tables with more columns.
    Wide,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
    /// Only names or ids, one per line.
    Name,
}

/// When to use colors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum ColorWhen {
    /// On a terminal, unless NO_COLOR is set.
    #[default]
    Auto,
    /// Always, even into a pipe or file.
    Always,
    /// Never.
    Never,
}
