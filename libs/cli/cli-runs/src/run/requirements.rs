//! Reads the Python packages of a run, from `--requirements` or from the inline metadata of its script (PEP 723).

mod script;
#[cfg(test)]
mod tests;

use std::{
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use cli_base::{failure::Failure, ui::escape_controls};
use piece_engine::follow::NamedFiles;
use pieces::{PieceCommands, RawText, RunDescription, packages::MAX_REQUIREMENTS_BYTES};
use task_model::encoding::decode_text;

use self::script::{ScriptPackages, read_lock_file, read_metadata};
use crate::options::ComputationOptions;

/// Maximum depth of files that include each other.
const MAX_DEPTH: usize = 8;

/// Packages, in the format of pip.
pub struct Requirements {
    /// Without comments, so that a changed comment makes no piece run again.
    pub text: String,
    /// The script whose metadata names them.
    pub script: Option<RawText>,
}

pub fn find_requirements(
    run: &RunDescription,
    commands: Option<&PieceCommands>,
    options: &ComputationOptions,
) -> Result<Option<Requirements>, Failure> {
    let search = NamedFiles::new(run.list_followed_variables());
    let started = commands
        .and_then(PieceCommands::shared)
        .map(|template| search.find_started(template))
        .unwrap_or_default();
    let requirements = read_requirements(&started, options)?;

    if requirements.is_some()
        && let Some(python) = started
            .first()
            .and_then(|program| find_fixed_python(program))
    {
        super::warn(format!(
            "the command starts {python}, which lacks the packages; write `python3`, or `#!/usr/bin/env python3`"
        ));
    }

    if requirements.is_some()
        && let Some(file) = find_project_settings()
    {
        super::warn(format!(
            "the settings for uv in {file} do not apply to the packages of a run; name versions and indexes in its list of packages"
        ));
    }
    Ok(requirements)
}

/// Returns the file in the working folder that uv would follow, if it were started by hand.
fn find_project_settings() -> Option<&'static str> {
    if std::env::var_os("UV_CONFIG_FILE").is_some() {
        return None;
    }
    ["uv.toml", "pyproject.toml"]
        .into_iter()
        .find(|file| has_uv_settings(file))
}

fn has_uv_settings(file: &str) -> bool {
    match std::fs::read_to_string(file)
        .ok()
        .and_then(|text| text.parse::<toml::Table>().ok())
    {
        Some(table) if file == "uv.toml" => !table.is_empty(),
        table => table.is_some_and(|table| {
            table
                .get("tool")
                .is_some_and(|tool| tool.get("uv").is_some())
        }),
    }
}

/// Returns the interpreter of a program if that is a Python which does not come from `PATH`.
fn find_fixed_python(program: &Path) -> Option<String> {
    let source = read_beginning(program).unwrap_or_default();
    let line = source
        .strip_prefix(b"#!")
        .and_then(|rest| std::str::from_utf8(rest.split(|byte| *byte == b'\n').next()?).ok());
    let interpreter = line.and_then(|line| line.split_whitespace().next());
    program
        .to_str()
        .into_iter()
        .chain(interpreter)
        .find(|path| {
            path.rsplit_once('/')
                .is_some_and(|(_, name)| name.starts_with("python"))
        })
        .map(escape_controls)
}

fn read_requirements(
    started: &[PathBuf],
    options: &ComputationOptions,
) -> Result<Option<Requirements>, Failure> {
    if let Some(path) = &options.pieces.requirements {
        let mut text = String::new();
        add_file(path, 0, &mut text)
            .map_err(|message| Failure::usage(format!("--requirements: {message}")))?;
        return Ok((!text.is_empty()).then_some(Requirements { text, script: None }));
    }

    for path in started {
        let source = read_beginning(path)
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default();
        let first_line = source.lines().next().unwrap_or_default();
        let has_shebang = |word: &str| first_line.starts_with("#!") && first_line.contains(word);

        // These install the packages themselves.
        if ["uv", "uvx", "pipx", "hatch", "pdm"]
            .iter()
            .any(|tool| path.ends_with(tool) || has_shebang(&format!("{tool} run")))
        {
            return Ok(None);
        }

        if path.extension().is_some_and(|extension| extension == "py") || has_shebang("python") {
            let script = RawText::from(&**path);
            let ScriptPackages {
                mut text,
                mut ignored,
            } = read_metadata(&source)
                .map_err(|message| Failure::usage(format!("the metadata of {script} {message}")))?;
            if !text.is_empty() {
                let locked = read_lock_file(path)
                    .map_err(|message| Failure::usage(format!("{script}.lock {message}")))?;
                text += &locked.text;
                ignored.extend(locked.ignored);
                if !ignored.is_empty() {
                    let ignored = escape_controls(&ignored.join(", "));
                    super::warn(format!(
                        "{script}: Marea ignores {ignored}; to apply all settings, start it with `uv run`"
                    ));
                }

                return Ok(Some(Requirements {
                    text,
                    script: Some(script),
                }));
            }
        }
    }
    Ok(None)
}

/// Reads one byte more than requirements may have.
fn read_beginning(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = vec![];
    File::open(path)?
        .take(MAX_REQUIREMENTS_BYTES as u64 + 1)
        .read_to_end(&mut bytes)
        .map(|_| bytes)
}

/// Adds the lines of a file, and those of the files that it includes.
fn add_file(path: &Path, depth: usize, all: &mut String) -> Result<(), String> {
    let name = RawText::from(path);
    if path.extension().is_some_and(|extension| {
        ["toml", "lock", "yml", "yaml"]
            .iter()
            .any(|other| extension == *other)
    }) {
        return Err(format!(
            "{name} is not in the format of pip; write one with `uv export --no-emit-project` or `pip freeze`"
        ));
    }

    let bytes = read_beginning(path).map_err(|error| format!("cannot read {name}: {error}"))?;
    if bytes.len() + all.len() > MAX_REQUIREMENTS_BYTES {
        return Err(format!("{name} has more than 1 MiB"));
    }

    let text = decode_text(&bytes).map_err(|error| format!("cannot read {name}: {error}"))?;
    for line in text
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n")
        .replace('\r', "\n")
        .replace("\\\n", " ")
        .lines()
    {
        let words: Vec<&str> = line
            .split_whitespace()
            .take_while(|word| !word.starts_with('#'))
            .collect();
        let line = words.join(" ");

        match find_argument(&line, ["--requirement", "-r"]) {
            Some(_) if depth == MAX_DEPTH => {
                return Err(format!(
                    "{name} includes itself, or too many levels of files"
                ));
            }
            Some(other) => add_file(&path.with_file_name(other), depth + 1, all)?,
            None if line.is_empty() => {}
            None => {
                check_line(&line).map_err(|reason| format!("{name}: `{line}` {reason}"))?;
                all.extend([&line, "\n"]);
            }
        }
    }
    Ok(())
}

fn find_argument<'l>(line: &'l str, names: [&str; 2]) -> Option<&'l str> {
    if line.starts_with("--require-hashes") {
        return None;
    }
    names
        .into_iter()
        .find_map(|name| Some(line.strip_prefix(name)?.trim_start_matches([' ', '='])))
}

/// Refuses lines that depend on other files, whose changes would go unnoticed.
fn check_line(line: &str) -> Result<(), &'static str> {
    let named =
        find_argument(line, ["--editable", "-e"]).or(find_argument(line, ["--find-links", "-f"]));
    let package = named.unwrap_or(line);
    let place = package
        .split_once(" @ ")
        .map_or(package, |(_, place)| place)
        .split([' ', ';'])
        .next()
        .unwrap_or_default();

    let is_path = place.starts_with('.')
        || place.contains('/')
        || [".whl", ".tar.gz", ".zip"]
            .iter()
            .any(|end| place.ends_with(end));
    let is_remote = (place.contains("://") && !place.contains("file:")) || place.contains("${");

    if find_argument(line, ["--constraint", "-c"]).is_some() {
        Err(
            "names a file of constraints; put their versions into this file, for example with `uv pip compile`",
        )
    } else if (is_path || named.is_some()) && !is_remote {
        Err(
            "names packages on this computer; remove it, because a script can import code from the working folder",
        )
    } else {
        Ok(())
    }
}
