//! `contest init`, `check` and `generate`, which need no server.

use std::{
    fs::{self, OpenOptions},
    io::{self, IsTerminal as _, Write as _},
    path::{Path, PathBuf},
};

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    shell::quote_path,
    ui::{Ui, format_count},
};
use cli_platform::{check::print_verdict, sources::Sources};
use contests::{
    Definition,
    definition::{RESERVED_NAME, is_contest_name},
    generate::{GeneratedLine, Generator, csv_columns},
    samples,
};
use serde_json::json;
use task_model::{Problem, SourceFile};

use super::fit::fit_contest;
use crate::options::{FileFormat, GenerateOptions, InitOptions, KindName, ReadingOptions};

const VOTES_TEMPLATE: &str = include_str!("votes.yaml");
const SCORES_TEMPLATE: &str = include_str!("scores.yaml");
/// Number of invalid ballots per thousand with `--hostile`.
const INVALID_PER_THOUSAND: u16 = 100;

pub fn init(options: &InitOptions, ui: &mut Ui) -> CommandResult {
    let name = &options.name;
    if !is_contest_name(name) {
        return Err(
            Failure::usage(format!("`{name}` cannot be a contest's name"))
                .hint("use 1 to 40 lower case letters, digits and inner hyphens"),
        );
    }
    if name == RESERVED_NAME {
        return Err(
            Failure::usage(format!("`{name}` is reserved for Marea itself"))
                .hint("choose another name"),
        );
    }

    let can_ask = io::stdin().is_terminal() && io::stderr().is_terminal();
    let fitted = options
        .from
        .as_deref()
        .map(|ballots| fit_contest(ballots, options, can_ask, ui))
        .transpose()?;
    let text = match (&fitted, options.kind) {
        (Some(fitted), _) => fitted.text.clone(),
        (None, _) if options.reading != ReadingOptions::default() => {
            return Err(Failure::usage(
                "--format, --sheet, --encoding, --ignore-column and --decimal-mark need --from FILE",
            ));
        }
        (None, KindName::Votes) => fill_template(VOTES_TEMPLATE, name),
        (None, KindName::Scores) => fill_template(SCORES_TEMPLATE, name),
    };
    if options.print {
        // Only the file goes to stdout.
        if let Some(fitted) = &fitted {
            report!("{}", fitted.describe_ranking());
            fitted.create_table().report(ui);
        }
        return Ok(ui.print_text(&text)?);
    }

    let path = format!("{name}.yaml");
    let written = OpenOptions::new()
        .write(true)
        .create_new(true)
        .open(&path)
        .and_then(|mut f| f.write_all(text.as_bytes()));
    match written {
        Ok(()) => {
            let mut result = json!({ "files": [path] });
            if let Some(fitted) = &fitted {
                result["ranking"] = json!(fitted.ranking);
                if matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) {
                    ui.print_line(fitted.describe_ranking())?;
                    fitted.create_table().print(ui)?;
                }
            }

            let sentence = match options.from {
                Some(_) => format!(
                    "wrote {path}; create the contest with `{} contest apply {path}`",
                    ui.program
                ),
                None => format!(
                    "wrote {path}; check it with `{} contest check {path}`",
                    ui.program
                ),
            };
            Ok(ui.print_result(&result, &path, sentence)?)
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            Err(Failure::usage(format!("{path} exists already"))
                .hint("remove it, choose another name, or print the file: --print"))
        }
        Err(error) => Err(Failure::failed(format!("cannot write {path}: {error}"))),
    }
}

/// Returns the template with the contest's name, in quotes if YAML would read it as another type, such as `2026`.
fn fill_template(template: &str, name: &str) -> String {
    let plain = template.replace("NAME", name);
    if contests::Definition::parse(&plain).is_ok() {
        return plain;
    }
    template
        .replace(": NAME", &format!(": \"{name}\""))
        .replace("NAME", name)
}

pub fn check(files: &[PathBuf], ui: &mut Ui) -> CommandResult {
    let sources = Sources::read(files, false).map_err(|failure| {
        failure
            .hint("give a contest file or a folder of them; `{marea} contest init NAME` writes one")
    })?;

    let mut problems = sources.problems.clone();
    let definitions = Vec::from_iter(
        sources
            .files
            .iter()
            .filter_map(|file| Definition::parse(&file.content).ok()),
    );
    problems.extend(
        sources
            .files
            .iter()
            .flat_map(|file| find_problems(file, &definitions)),
    );
    let problems: Vec<Problem> = problems.into_iter().map(|p| sources.locate(p)).collect();

    let ok = !problems.iter().any(Problem::is_error);
    let files = sources.files.len() + sources.problems.len();
    if !ui.print_json_or_yaml(&json!({ "ok": ok, "files": files, "problems": problems }))? {
        print_verdict(&problems, &format_count(files, "file"), "", ui)?;
    }
    if ok { Ok(()) } else { Err(Failure::reported()) }
}

/// Returns the errors and warnings about a file, which must be named after its contest. Its parts in other contests are
/// checked if these are among `all`.
fn find_problems(file: &SourceFile, all: &[Definition]) -> Vec<Problem> {
    let named = |problem: Problem| Problem {
        file: file.name.clone(),
        ..problem
    };
    let (definition, warnings) = match Definition::parse_with_warnings(&file.content) {
        Ok(parsed) => parsed,
        Err(_) if is_manifest(file) => {
            let message =
                "this is a Kubernetes manifest, not a contest file; check it with `marea check`";
            return vec![named(Problem::error("not_a_contest", message))];
        }
        Err(problems) => return problems.into_iter().map(named).collect(),
    };

    let stem = Path::new(&file.name)
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy();
    let misnamed = (stem != definition.name && stem != "stdin").then(|| {
        let message = format!(
            "the file of contest `{0}` must be called {0}.yaml",
            definition.name
        );
        Problem::error("file_name", message).at("name")
    });

    let in_parts =
        definition.check_other_parts(|name| all.iter().find(|other| other.name == name), false);
    misnamed
        .into_iter()
        .chain(warnings)
        .chain(in_parts)
        .map(named)
        .collect()
}

/// Returns true if the file has an object of Kubernetes.
fn is_manifest(file: &SourceFile) -> bool {
    manifests::parse_objects(file)
        .objects
        .iter()
        .any(|object| object.get("apiVersion").is_some())
}

pub fn generate(options: &GenerateOptions, ui: &mut Ui) -> CommandResult {
    let definition = read_definition(&options.contest)?;
    let hostile = if options.hostile {
        INVALID_PER_THOUSAND
    } else {
        0
    };
    let count = usize::try_from(options.count).unwrap_or(usize::MAX);

    // A JSON array with an element that is not JSON would be unreadable as a whole.
    let lines = Generator::new(&definition, options.seed, hostile)
        .filter(|line| {
            options.format != FileFormat::Json || !matches!(line, GeneratedLine::Broken(_))
        })
        .take(count);

    let columns = csv_columns(&definition);
    if options.format == FileFormat::Csv {
        ui.print_line(document::csv::csv_line(columns.iter().copied()))?;
    }

    let mut out = io::BufWriter::new(ui.writer());
    for (i, line) in lines.enumerate() {
        match options.format {
            FileFormat::Ndjson => out.write_all(&line.to_json())?,
            FileFormat::Csv => out.write_all(&line.to_csv(&columns))?,
            FileFormat::Json => {
                out.write_all(&[if i == 0 { b"[" } else { &b",\n"[..] }, &line.to_json()].concat())?
            }
        }
        if options.format != FileFormat::Json {
            out.write_all(b"\n")?;
        }
    }

    if options.format == FileFormat::Json {
        out.write_all(if count == 0 { b"[]\n" } else { b"]\n" })?;
    }
    Ok(out.flush()?)
}

/// Returns the sample contest of this name, or reads a contest file.
fn read_definition(name: &str) -> Result<Definition, Failure> {
    if let Some(sample) = samples::all().into_iter().find(|d| d.name == name) {
        return Ok(sample);
    }

    let bytes = fs::read(name).map_err(|e| {
        let samples = samples::all().map(|sample| sample.name).join(", ");
        Failure::usage(format!(
            "`{name}` is neither a sample ({samples}) nor a file that can be read: {e}"
        ))
        .hint("for a contest on a server, give its contest file")
    })?;

    let text = document::decode(&bytes).map_err(|problem| vec![problem]);
    text.and_then(|text| Definition::parse(&text))
        .map_err(|problems| {
            let first = problems
                .first()
                .map(ToString::to_string)
                .unwrap_or_default();
            Failure::failed(format!("{name} is not a valid contest: {first}")).hint(format_args!(
                "see every problem with `{{marea}} contest check {}`",
                quote_path(Path::new(name))
            ))
        })
}
