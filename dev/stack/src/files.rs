//! Finds the servers' programs, and derives their configuration from the shipped files.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

/// Returns the path of a server's program.
pub fn find_program(name: &str) -> Result<PathBuf> {
    let found = testkit::find_programs_of("install.sh --scaling", [name]);
    let [program] = found.with_context(|| format!("{name} is not installed"))?;
    Ok(program)
}

/// Reads a file of the repository, and replaces texts in it. Fails if the file no longer has one of them.
pub fn read_adapted(path: &str, replacements: &[(&str, String)]) -> Result<String> {
    let text = std::fs::read_to_string(testkit::workspace().join(path));
    let mut text = text
        .with_context(|| format!("cannot read {path}"))?
        .replace("\r\n", "\n");

    for (from, to) in replacements {
        ensure!(text.contains(from), "cannot find `{from}` in {path}");
        text = text.replace(from, to);
    }
    Ok(text)
}

/// Replaces a file that a server may read at any time, unless it has this text already.
pub fn update_file(path: &Path, text: &str) -> Result<()> {
    if std::fs::read_to_string(path).is_ok_and(|known| known == text) {
        return Ok(());
    }

    let partial = path.with_extension("new");
    std::fs::write(&partial, text)?;
    Ok(std::fs::rename(partial, path)?)
}
