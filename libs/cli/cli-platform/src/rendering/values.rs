//! Collects the values of a chart: those of Argo CD's files, and then those of the command line.

use std::{
    fs,
    path::{Path, PathBuf},
};

use cli_base::failure::Failure;
use manifests::StandIn;
use task_model::Problem;
use tempfile::TempDir;

use super::usage::ChartUsage;
use crate::{
    argo::{SourceSettings, list_override_files},
    commit::find_root,
    options::ChartOptions,
    program::{create_private_folder, write_temporary_file},
};

/// Values for Helm.
#[derive(Default)]
pub(super) struct ChartValues {
    pub arguments: Vec<String>,
    /// Files that the arguments name.
    pub files: Vec<PathBuf>,
    /// Has the file with the inline values of an Application.
    folder: Option<TempDir>,
}

impl ChartValues {
    /// # Errors
    /// If a file is encrypted, only a pointer, or outside a followed repository.
    pub(super) fn new(
        chart: &Path,
        settings: &SourceSettings,
        options: &ChartOptions,
        checkout: &super::CheckoutContext,
    ) -> Result<Self, Failure> {
        let whole = chart.canonicalize().unwrap_or_default();
        let root = checkout.root.as_deref().or_else(|| find_root(&whole));
        let locate = |file: &Path| {
            let referenced = crate::argo::split_reference(file)
                .and_then(|(name, inner)| Some(checkout.references.get(name)?.join(inner)));
            referenced.unwrap_or_else(|| match (file.strip_prefix("/"), root) {
                (Ok(inner), Some(root)) => root.join(inner),
                _ => chart.join(file),
            })
        };

        // A commit must not read the files of this computer.
        if let Some(root) = &checkout.root {
            let tops: Vec<_> = checkout
                .references
                .values()
                .chain([root])
                .filter_map(|top| top.canonicalize().ok())
                .collect();
            for file in settings.list_files() {
                if let Ok(found) = locate(file).canonicalize()
                    && !tops.iter().any(|top| found.starts_with(top))
                {
                    return Err(Failure::failed(format!(
                        "`{}` leads out of the repository",
                        file.display()
                    )));
                }
            }
        }

        let mut values = Self::default();
        for file in settings.value_files.iter().map(|file| locate(file)) {
            if file.exists() || !settings.ignores_missing_files {
                values.add_file(file);
            }
        }
        if !settings.values.is_empty() {
            let file = values
                .folder
                .insert(create_private_folder()?)
                .path()
                .join("values-of-the-application.yaml");
            write_temporary_file(&file, settings.values.as_bytes())?;
            values.add_file(file);
        }
        options
            .values
            .iter()
            .for_each(|file| values.add_file(file.clone()));
        values
            .files
            .iter()
            .chain([&chart.join("values.yaml")])
            .try_for_each(|file| refuse_stand_in(file))?;

        // Helm applies --set-string after --set, whatever their order.
        for parameter in &settings.parameters {
            let key = parameter.split('=').nth(1).unwrap_or_default();
            let is_replaced = options
                .set
                .iter()
                .flat_map(|pairs| pairs.split(','))
                .any(|pair| pair.split('=').next() == Some(key));
            if !is_replaced {
                values.arguments.push(parameter.clone());
            }
        }
        values
            .arguments
            .extend(settings.helm_options.iter().cloned());
        values
            .arguments
            .extend(options.set.iter().map(|pair| format!("--set={pair}")));
        for (key, file) in &settings.file_parameters {
            let file = locate(file);
            let escaped = file
                .to_string_lossy()
                .replace('\\', "\\\\")
                .replace(',', "\\,");
            values.arguments.push(format!("--set-file={key}={escaped}"));
            values.files.push(file);
        }
        Ok(values)
    }

    /// Reads the chart and these values.
    pub(super) fn scan_chart(&self, chart: &Path) -> ChartUsage {
        ChartUsage::scan(
            &[&[chart.to_owned()], &self.files[..]].concat(),
            &self.arguments,
        )
    }

    fn add_file(&mut self, file: PathBuf) {
        // Helm reads the option as a row of CSV.
        self.arguments.push(format!(
            "--values=\"{}\"",
            file.to_string_lossy().replace('"', "\"\"")
        ));
        self.files.push(file);
    }
}

/// The server only sees a stand-in that a template copies. One that it hashes or tests would go unnoticed.
fn refuse_stand_in(file: &Path) -> Result<(), Failure> {
    // Reading a pipe would empty it.
    let bytes = if file.is_file() {
        fs::read(file).unwrap_or_default()
    } else {
        vec![]
    };
    let text = String::from_utf8_lossy(&bytes);

    // Values may contain a whole encrypted file for the pods, whose keys are then indented.
    let is_whole_file = text
        .lines()
        .any(|line| line.starts_with("sops:") || line.starts_with("\t\"sops\":"));
    match StandIn::find(&bytes) {
        Some(stand_in) if stand_in != StandIn::Sops || is_whole_file => Err(Failure::failed(
            format!("{} {}", file.display(), stand_in.describe()),
        )),
        _ => Ok(()),
    }
}

/// Returns a warning for each file of Argo CD that changes the values of a chart.
pub(super) fn describe_overrides(chart: &Path, name: &str) -> impl Iterator<Item = Problem> {
    list_override_files(chart, name)
        .into_iter()
        .filter(|file| file.is_file())
        .map(|file| Problem {
            file: file.display().to_string(),
            ..Problem::warning(
                "values_overridden",
                "this file overrides values of the chart, as it does in Argo CD",
            )
        })
}
