//! Changes a temporary copy of a chart, where `helm template` has no option.

use std::{
    fs::{self, File},
    io,
    path::{Component, Path, PathBuf},
};

use task_model::Revision;
use tempfile::TempDir;
use walkdir::WalkDir;

use crate::chart_files::{is_archive, open_archive};

/// Beginnings of the values that replace random ones: of a text, and of a number.
pub(super) const FIXED_VALUES: [&str; 2] = ["qqqq", "7777"];
/// Helm renders the deepest template first, also among those of subcharts.
const FIRST_TEMPLATE_DEPTH: usize = 40;

/// Functions with a salt or a clock, and replacements that take the same arguments.
const REPLACEMENTS: [(&str, &str); 5] = [
    ("bcrypt", "printf `%x`"),
    ("htpasswd", "printf `%s:%x`"),
    ("encryptAES", "printf `%x%x`"),
    ("shuffle", "toString"),
    ("now", "(toDate `2006` `2000`)"),
];
/// Functions that take a length and return a random text.
const RANDOM_TEXTS: [&str; 5] = [
    "randAlphaNum",
    "randAlpha",
    "randNumeric",
    "randAscii",
    "randBytes",
];

/// Copy of a chart in a private folder.
pub(super) struct ChartCopy(TempDir);

impl ChartCopy {
    /// Copies a folder, or unpacks an archive, into an empty folder.
    pub(super) fn new(chart: &Path, folder: TempDir) -> io::Result<Self> {
        if chart.is_file() {
            unpack_archive(chart, folder.path())?;
            return Ok(Self(folder));
        }

        for file in list_files(chart)? {
            let inner = file.strip_prefix(chart).map_err(io::Error::other)?;
            io::copy(
                &mut File::open(&file)?,
                &mut create_file(&folder.path().join(inner))?,
            )?;
        }
        Ok(Self(folder))
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }

    /// Adds a template that sets `.Release.Revision`. All templates share the map `.Release`.
    pub(super) fn set_revision(&self, revision: Revision) -> io::Result<()> {
        let folder = self
            .path()
            .join("templates")
            .join("z/".repeat(FIRST_TEMPLATE_DEPTH));
        fs::create_dir_all(&folder)?;

        let template = format!("{{{{- $_ := set .Release \"Revision\" {revision} -}}}}");
        fs::write(folder.join("revision.yaml"), template)
    }

    /// Lets the random functions return constants, and the call with the number `changed` another one. Returns the
    /// number of calls.
    pub(super) fn fix_random_functions(&self, changed: Option<usize>) -> io::Result<usize> {
        for archive in list_files(self.path())? {
            if is_archive(&archive)
                && archive
                    .parent()
                    .is_some_and(|folder| folder.ends_with("charts"))
            {
                unpack_archive(&archive, &archive.with_extension(""))?;
                fs::remove_file(archive)?;
            }
        }

        let mut calls = 0;
        for file in list_files(self.path())? {
            if let Ok(text) = String::from_utf8(fs::read(&file)?)
                && text.contains("{{")
            {
                fs::write(file, fix_template(&text, changed, &mut calls))?;
            }
        }
        Ok(calls)
    }
}

fn fix_template(text: &str, changed: Option<usize>, calls: &mut usize) -> String {
    let mut fixed = String::new();
    let mut is_action = false;
    let mut previous = "";
    for piece in text.split_inclusive(|c: char| c.is_whitespace() || "{}()|".contains(c)) {
        let word = piece.trim_end_matches(|c: char| c.is_whitespace() || "{}()|".contains(c));
        match (previous.chars().last(), piece) {
            (Some('{'), "{") => is_action = true,
            (Some('}'), "}") => is_action = false,
            _ => {}
        }
        previous = piece;

        let letter = match (word, changed == Some(*calls)) {
            ("randNumeric", false) => '7',
            ("randNumeric", true) => '8',
            (_, false) => 'q',
            (_, true) => 'r',
        };
        let replacement = match REPLACEMENTS.iter().find(|(name, _)| *name == word) {
            _ if !is_action => word.to_owned(),
            Some((_, replacement)) => (*replacement).to_owned(),
            None if RANDOM_TEXTS.contains(&word) => {
                *calls += 1;
                format!("printf `%.[2]*[1]s` (repeat 4096 `{letter}`)")
            }
            None if word == "uuidv4" => {
                *calls += 1;
                format!("(replace `x` `{letter}` `xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx`)")
            }
            None => word.to_owned(),
        };
        fixed.extend([&replacement, &piece[word.len()..]]);
    }
    fixed
}

fn list_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = WalkDir::new(folder)
        .follow_links(true)
        .sort_by_file_name()
        .into_iter();

    let mut files = vec![];
    for entry in entries.filter_entry(|entry| entry.file_name() != ".git") {
        let entry = entry?;
        if entry.file_type().is_file() {
            files.push(entry.into_path());
        }
    }
    Ok(files)
}

/// Writes the regular files of an archive, without its top folder.
fn unpack_archive(archive: &Path, folder: &Path) -> io::Result<()> {
    for entry in tar::Archive::new(open_archive(archive)?).entries()? {
        let mut entry = entry?;
        let inner: PathBuf = entry.path()?.components().skip(1).collect();
        if inner
            .components()
            .any(|part| !matches!(part, Component::Normal(_)))
        {
            return Err(io::Error::other(
                "the archive has a file outside its folder",
            ));
        }
        if entry.header().entry_type().is_file() {
            io::copy(&mut entry, &mut create_file(&folder.join(inner))?)?;
        }
    }
    Ok(())
}

fn create_file(path: &Path) -> io::Result<File> {
    path.parent().map(fs::create_dir_all).transpose()?;
    File::create(path)
}
