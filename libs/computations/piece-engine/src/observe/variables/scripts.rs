//! Distinguishes the user's own scripts from data and from installed software.

use std::{fs::File, io::Read as _, path::Path};

use crate::observe::places::Places;

/// Extensions of files that a program may run without a separate build, in lower case.
const EXTENSIONS: [&str; 41] = [
    "awk", "bash", "bats", "cjs", "clj", "cmake", "env", "exs", "fish", "go", "groovy", "ipynb",
    "java", "jl", "jq", "js", "ksh", "kts", "lua", "m", "mak", "mjs", "mk", "mts", "nf", "pbs",
    "php", "pl", "pm", "ps1", "py", "qmd", "r", "rb", "rmd", "sbatch", "sh", "slurm", "smk", "ts",
    "zsh",
];
/// Ends of the names of scripts without an extension, in lower case.
const NAME_ENDINGS: [&str; 5] = ["makefile", "rakefile", "snakefile", "justfile", ".rprofile"];
/// Folders with the software of the system and of package managers.
const INSTALLED_FOLDERS: [&str; 16] = [
    "/bin",
    "/etc",
    "/lib",
    "/lib64",
    "/nix",
    "/opt/homebrew",
    "/sbin",
    "/snap",
    "/usr/bin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/local/lib",
    "/usr/local/share",
    "/usr/sbin",
    "/usr/share",
];
/// Parts of the paths of installed packages, wherever they are. The last is Marea's own, which may be in `PYTHONPATH`.
const PACKAGE_PARTS: [&str; 8] = [
    "/site-packages/",
    "/dist-packages/",
    "/node_modules/",
    "/lib/python3.",
    "/lib/R/",
    "/lib/perl5/",
    "/lib/ruby/",
    "/marea/_",
];
/// Entries at the top of a virtual environment.
const ENVIRONMENT_MARKS: [&str; 2] = ["pyvenv.cfg", "conda-meta"];
/// Only the beginning of a longer script is searched.
const MAX_SCRIPT_BYTES: u64 = 4 << 20;

/// Returns true if the absolute path of a file shows that it is installed software.
pub(super) fn has_installed_path(path: &Path, places: &Places) -> bool {
    if places.is_foreign(path)
        && INSTALLED_FOLDERS
            .iter()
            .any(|folder| path.starts_with(folder))
    {
        return true;
    }

    let own_part = places.strip_common_folders(path);
    let is_package = |part: &&str| {
        memchr::memmem::find(own_part, part.as_bytes()).is_some()
            || own_part.starts_with(&part.as_bytes()[1..])
    };
    PACKAGE_PARTS.iter().any(is_package) || places.is_tool_of_home(path)
}

/// Returns true if the name of a file is that of a script.
pub(super) fn has_script_name(path: &Path) -> bool {
    let name = path
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .to_ascii_lowercase();
    NAME_ENDINGS.iter().any(|ending| name.ends_with(ending))
        || name
            .rsplit_once('.')
            .is_some_and(|(_, extension)| EXTENSIONS.contains(&extension))
}

/// Returns the text of a script, unless it belongs to a virtual environment. With `needs_interpreter`, it must begin
/// with `#!`.
pub(super) fn read_script(
    path: &Path,
    needs_interpreter: bool,
    places: &Places,
) -> Option<Vec<u8>> {
    let mut file = File::open(path).ok()?;
    let mut text = vec![];
    file.by_ref().take(4).read_to_end(&mut text).ok()?;
    if pieces::is_binary(&text) || (needs_interpreter && !text.starts_with(b"#!")) {
        return None;
    }

    let mut folders = path
        .ancestors()
        .skip(1)
        .take_while(|folder| !places.contains_working_folder(folder));
    if folders.any(|folder| {
        ENVIRONMENT_MARKS
            .iter()
            .any(|mark| folder.join(mark).exists())
    }) {
        return None;
    }

    file.take(MAX_SCRIPT_BYTES).read_to_end(&mut text).ok()?;
    Some(text)
}
