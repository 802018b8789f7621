//! Finds out from the words of a chart which features it may use. That saves most charts a second rendering, or the
//! requests to the cluster.

use std::{fs, io::Read as _, path::PathBuf};

use manifests::StandIn;
use sha2::{Digest as _, Sha256};
use walkdir::WalkDir;

use crate::chart_files::{self, is_archive, open_archive};

/// Beginnings of the names of all template functions whose results vary.
const VARYING_FUNCTIONS: [&str; 12] = [
    "rand",
    "gen",
    "uuid",
    "now",
    "ago",
    "date",
    "shuffle",
    "htpasswd",
    "bcrypt",
    "encryptAES",
    "keys",
    "getHost",
];

/// Features that the files of a chart name.
#[derive(Debug, Default)]
pub struct ChartUsage {
    /// True if a file is an archive or cannot be read, so that it may use anything.
    is_unknown: bool,
    varies: bool,
    /// True for `.Capabilities.KubeVersion`, and for `kubeVersion` in Chart.yaml.
    reads_version: bool,
    /// True for any other use of `.Capabilities`.
    reads_apis: bool,
    reads_files: bool,
    /// True for the function `lookup`.
    looks_up: bool,
    /// True for the function `now`.
    pub reads_clock: bool,
    /// True for `.Release.Revision`.
    pub reads_revision: bool,
    /// A file that is only a pointer of Git LFS.
    pub pointer: Option<PathBuf>,
    /// Hash of the contents, without the paths, which differ between checkouts.
    inputs: Sha256,
}

impl ChartUsage {
    /// Reads files and folders, and options with values.
    pub fn scan(paths: &[PathBuf], options: &[String]) -> Self {
        let mut usage = Self::default();
        for option in options {
            usage.add_text(option);
            if !option.starts_with("--values=") && !option.starts_with("--set-file=") {
                usage.inputs.update(option);
            }
        }

        for path in paths {
            for entry in WalkDir::new(path)
                .follow_links(true)
                .sort_by_file_name()
                .into_iter()
                .filter_entry(|entry| entry.file_name() != ".git")
            {
                match entry {
                    Ok(entry) if entry.file_type().is_dir() => {}
                    Ok(entry) if entry.file_type().is_file() => usage.add_file(entry.into_path()),
                    // Helm also reads values from addresses and pipes.
                    _ => usage.is_unknown = true,
                }
            }
        }
        usage
    }

    fn add_file(&mut self, path: PathBuf) {
        let content = if is_archive(&path) {
            let mut bytes = vec![];
            open_archive(&path)
                .and_then(|mut archive| archive.read_to_end(&mut bytes))
                .map(|_| bytes)
        } else {
            fs::read(&path)
        };
        let Ok(bytes) = content else {
            self.is_unknown = true;
            return;
        };

        let text = String::from_utf8_lossy(&bytes);
        self.add_text(&text);
        self.inputs.update(&bytes);
        self.is_unknown |= is_archive(&path);
        self.reads_version |=
            path.ends_with(chart_files::FILE_NAME) && text.contains("kubeVersion");
        if text.starts_with("version ") && StandIn::find(&bytes) == Some(StandIn::LfsPointer) {
            self.pointer = Some(path);
        }
    }

    fn add_text(&mut self, text: &str) {
        if !text.contains("{{") {
            return;
        }

        let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '.');
        self.looks_up |= words.clone().any(|word| word == "lookup");
        self.varies |= words.any(|word| {
            VARYING_FUNCTIONS
                .iter()
                .any(|start| word.starts_with(start))
        });
        for rest in text.split("Capabilities").skip(1) {
            let is_version = rest.starts_with(".KubeVersion");
            self.reads_version |= is_version;
            self.reads_apis |= !is_version;
        }
        self.reads_clock |= ["now |", "now|", "now)", "now }", "now}", "now.Unix"]
            .iter()
            .any(|call| text.contains(call));
        self.reads_files |= text.contains("Files");
        self.reads_revision |= text.contains(".Revision") || text.contains("\"Revision\"");
    }

    /// Returns a hash of all that was read.
    pub fn hash_inputs(self) -> Vec<u8> {
        self.inputs.finalize().to_vec()
    }

    /// Returns false if two renderings are certain to be equal.
    pub fn may_vary(&self) -> bool {
        self.is_unknown || self.varies
    }

    /// Returns false if the objects are the same on every cluster.
    pub fn may_read_cluster(&self) -> bool {
        self.may_look_up() || self.reads_version || self.reads_apis
    }

    /// Returns true if the objects may depend on the version of the cluster, and on nothing else of it.
    pub fn reads_only_version(&self) -> bool {
        self.reads_version && !self.reads_apis && !self.may_look_up()
    }

    pub fn may_look_up(&self) -> bool {
        self.is_unknown || self.looks_up
    }

    /// Returns false if only the templates and the values of the chart count.
    pub fn may_read_files(&self) -> bool {
        self.is_unknown || self.reads_files
    }
}
