//! Turns the inline metadata of a script (PEP 723), with its settings for uv and its lock file, into requirements.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use pieces::packages::{
    CONSTRAINT_PREFIX, OVERRIDE_PREFIX, PYTHON_VERSION_PREFIX, UV_OPTION_PREFIX,
};
use task_model::encoding::decode_text;
use toml::{Table, Value};

use super::check_line;

const METADATA_START: &str = "# /// script";
/// A lock file lists the files of each package for all systems.
const MAX_LOCK_BYTES: u64 = 16 << 20;
/// Settings that are also options of `uv pip install`.
const PLAIN_SETTINGS: [&str; 7] = [
    "exclude-newer",
    "exclude-newer-package",
    "fork-strategy",
    "index-strategy",
    "prerelease",
    "resolution",
    "torch-backend",
];

/// Lines of requirements, and the settings that Marea cannot apply.
#[derive(Debug, Default)]
pub(super) struct ScriptPackages {
    pub text: String,
    pub ignored: Vec<String>,
}

/// Returns the requirements in the metadata of a script; empty if it names no package.
pub(super) fn read_metadata(source: &str) -> Result<ScriptPackages, String> {
    let lines = source
        .trim_start_matches('\u{feff}')
        .split(['\n', '\r'])
        .filter(|line| !line.is_empty())
        .map(str::trim_end);
    let mut from_start = lines.skip_while(|line| *line != METADATA_START);
    if from_start.next().is_none() {
        return Ok(ScriptPackages::default());
    }

    let comments: Vec<&str> = from_start
        .map_while(|line| line.strip_prefix("# ").or((line == "#").then_some("")))
        .collect();
    let end = comments
        .iter()
        .position(|line| *line == "///")
        .ok_or("has no end; expected a line `# ///`")?;
    let table: Table = comments[..end]
        .join("\n")
        .parse()
        .map_err(|error: toml::de::Error| format!("is not valid TOML: {}", error.message()))?;

    let Some(dependencies) = table.get("dependencies") else {
        return Ok(ScriptPackages::default());
    };
    let packages = read_lines(dependencies)
        .ok_or("is not valid: expected a list of texts after `dependencies =`")?;

    let uv = table.get("tool").and_then(|tool| tool.get("uv"));
    if ["sources", "index"]
        .iter()
        .any(|key| uv.is_some_and(|uv| uv.get(key).is_some()))
    {
        return Err(
            "names sources under [tool.uv]; write them as `NAME @ URL`, or use --requirements"
                .to_owned(),
        );
    }

    packages.iter().try_for_each(|line| {
        check_line(line).map_err(|reason| format!("is not usable: `{line}` {reason}"))
    })?;
    if packages.is_empty() {
        return Ok(ScriptPackages::default());
    }

    let mut lines = Vec::from_iter(
        table
            .get("requires-python")
            .and_then(read_line)
            .map(|versions| format!("{PYTHON_VERSION_PREFIX}{versions}")),
    );
    lines.extend(packages);

    let mut ignored = vec![];
    for (name, value) in uv.and_then(Value::as_table).into_iter().flatten() {
        match translate_setting(name, value) {
            Some(translated) => lines.extend(translated),
            None => ignored.push(format!("`{name}` under [tool.uv]")),
        }
    }

    Ok(ScriptPackages {
        text: lines.into_iter().map(|line| line + "\n").collect(),
        ignored,
    })
}

fn read_line(value: &Value) -> Option<String> {
    let text = value
        .as_str()
        .map(str::to_owned)
        .or_else(|| value.as_datetime().map(ToString::to_string));
    text.filter(|text| !text.contains(['\n', '\r']))
}

fn read_lines(list: &Value) -> Option<Vec<String>> {
    list.as_array()?.iter().map(read_line).collect()
}

/// Returns the lines of the requirements that stand for a setting of uv, if there are such.
fn translate_setting(name: &str, value: &Value) -> Option<Vec<String>> {
    let prefix = match name {
        "constraint-dependencies" => CONSTRAINT_PREFIX.to_owned(),
        "override-dependencies" => OVERRIDE_PREFIX.to_owned(),
        "no-binary-package" => "--no-binary ".to_owned(),
        "no-build-package" => "--only-binary ".to_owned(),
        "index-url" | "extra-index-url" | "find-links" => format!("--{name} "),
        "no-build" | "no-index" => {
            return Some(Vec::from_iter(
                value
                    .as_bool()?
                    .then(|| format!("{UV_OPTION_PREFIX}--{name}")),
            ));
        }
        _ if PLAIN_SETTINGS.contains(&name) => format!("{UV_OPTION_PREFIX}--{name}="),
        _ => return None,
    };

    let values = match value {
        Value::Array(_) => read_lines(value)?,
        Value::Table(pairs) => pairs
            .iter()
            .map(|(key, value)| read_line(&format!("{key}={}", read_line(value)?).into()))
            .collect::<Option<_>>()?,
        _ => vec![read_line(value)?],
    };

    if !prefix.starts_with(UV_OPTION_PREFIX) {
        let checked_prefix = if prefix.starts_with('#') { "" } else { &prefix };
        for value in &values {
            check_line(&format!("{checked_prefix}{value}")).ok()?;
        }
    }

    Some(
        values
            .iter()
            .map(|value| format!("{prefix}{value}"))
            .collect(),
    )
}

/// Returns the versions in the lock file of a script as constraints; none without such a file.
pub(super) fn read_lock_file(script: &Path) -> Result<ScriptPackages, String> {
    let file = match File::open(script.with_added_extension("lock")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Ok(ScriptPackages::default());
        }
        file => file.map_err(|error| format!("cannot be read: {error}"))?,
    };
    let mut bytes = vec![];
    file.take(MAX_LOCK_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| format!("cannot be read: {error}"))?;
    if bytes.len() as u64 > MAX_LOCK_BYTES {
        return Err("has more than 16 MiB".to_owned());
    }
    let text = decode_text(&bytes).map_err(|error| format!("cannot be read: {error}"))?;
    read_locked_versions(&text.replace("\r\n", "\n").replace('\r', "\n"))
}

pub(super) fn read_locked_versions(text: &str) -> Result<ScriptPackages, String> {
    let invalid = |reason: &str| {
        format!("is not a lock file of uv: {reason}; write it again with `uv lock --script`")
    };
    let table: Table = text
        .trim_start_matches('\u{feff}')
        .parse()
        .map_err(|error: toml::de::Error| invalid(error.message()))?;

    let mut locked = ScriptPackages::default();
    for package in table
        .get("package")
        .and_then(Value::as_array)
        .ok_or_else(|| invalid("it has no packages"))?
    {
        let name = package
            .get("name")
            .and_then(read_line)
            .ok_or_else(|| invalid("a package has no name"))?;

        if package
            .get("source")
            .is_some_and(|source| source.get("git").is_some())
        {
            locked
                .ignored
                .push(format!("the commit of {name} in the lock file"));
        } else if let Some(version) = package.get("version").and_then(read_line) {
            // A package may have another version for each Python or system.
            let markers = package
                .get("resolution-markers")
                .and_then(read_lines)
                .filter(|markers| !markers.is_empty());
            let condition = markers
                .map(|markers| format!(" ; ({})", markers.join(") or (")))
                .unwrap_or_default();
            locked
                .text
                .extend([CONSTRAINT_PREFIX, &name, "==", &version, &condition, "\n"]);
        }
    }

    Ok(locked)
}
