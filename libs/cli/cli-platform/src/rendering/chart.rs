//! Renders a chart with `helm template`.

use std::path::Path;

use cli_base::failure::Failure;
use manifests::StandIn;
use task_model::Problem;

use super::{
    ProgramOutput, RenderedFile, add_document,
    helm::{Release, list_cluster_options, prepare_without_cluster},
    read_main_file,
    usage::ChartUsage,
    values::ChartValues,
};
use crate::program::run_program;

/// File that makes a folder a chart.
pub const FILE_NAME: &str = "Chart.yaml";
/// Beginning of each document in Helm's output. The path of the template follows.
const SOURCE_MARK: &str = "\n---\n# Source: ";

pub(super) fn is_chart(path: &Path) -> bool {
    path.join(FILE_NAME).is_file() || (path.is_file() && is_archive(path))
}

pub(super) fn is_archive(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tgz")
}

/// Returns the objects of a chart by template.
pub(super) async fn render_chart(
    chart: &Path,
    release: &Release<'_>,
    values: &ChartValues,
) -> Result<ProgramOutput, Failure> {
    let usage = ChartUsage::scan(
        &[&[chart.to_owned()], &values.files[..]].concat(),
        &values.arguments,
    );
    let release = Release {
        cluster: if usage.may_read_cluster() {
            release.cluster
        } else {
            None
        },
        ..*release
    };

    let files = match (run_helm(chart, &release, values).await, &usage.pointer) {
        (Err(failure), Some(pointer)) => {
            let cause = format!("{} {}", pointer.display(), StandIn::LfsPointer.describe());
            return Err(failure.map_text(|text| format!("{text}; {cause}")));
        }
        (rendered, _) => rendered?,
    };
    let again = if usage.may_vary() {
        Some(run_helm(chart, &release, values).await?)
    } else {
        None
    };

    let mut warnings = vec![];
    let mut warn = |file: &Path, code, text| {
        warnings.push(Problem {
            file: file.display().to_string(),
            ..Problem::warning(code, text)
        });
    };
    if chart.join("crds").is_dir() {
        let text = "CustomResourceDefinitions are left out, because no task may contain them; ask an operator to apply them";
        warn(&chart.join("crds"), "crds_left_out", text);
    }
    if usage.reads_revision && release.is_upgrade {
        let text = "`.Release.Revision` is always 1; for a Job that runs in each revision, add the annotation \
                    `marea.dev/run: each-revision`";
        warn(chart, "revision_is_fixed", text);
    }
    Ok(ProgramOutput {
        files,
        again,
        warnings,
        with_other_stand_in: None,
    })
}

async fn run_helm(
    chart: &Path,
    release: &Release<'_>,
    values: &ChartValues,
) -> Result<Vec<RenderedFile>, Failure> {
    let mut helm = prepare_without_cluster("helm");
    let namespace = if release.namespace.is_empty() {
        "default"
    } else {
        release.namespace
    };
    helm.args([
        "template",
        "--skip-tests",
        &format!("--namespace={namespace}"),
    ]);
    helm.args(release.is_upgrade.then_some("--is-upgrade"));
    if let Some(cluster) = release.cluster {
        helm.args(list_cluster_options().await?);
        cluster.connect(&mut helm).await?;
    }
    helm.args(&values.arguments)
        .args(["--", release.name])
        .arg(chart);

    match run_program(
        &mut helm,
        &format!("render the chart in {}", chart.display()),
    )
    .await
    {
        Ok(output) => Ok(split_output(chart, &output)),
        Err(failure) => Err(locate_failure(chart, values, failure)),
    }
}

/// Replaces the name of the chart in an error by its folder, and adds the file and the line to the summary.
fn locate_failure(chart: &Path, values: &ChartValues, mut failure: Failure) -> Failure {
    if let Some(name) = read_main_file(&chart.join(FILE_NAME))["name"].as_str() {
        failure = failure.map_text(|text| {
            let mut text = text.to_owned();
            for (before, folder) in [" ", "(", "\""]
                .iter()
                .flat_map(|mark| [(mark, "templates"), (mark, "charts")])
            {
                let own = format!("{before}{}/", chart.join(folder).display());
                text = text.replace(&format!("{before}{name}/{folder}/"), &own);
            }
            text
        });
    }

    let output = failure
        .message()
        .strip_prefix(failure.summary())
        .unwrap_or_default();
    match find_place(output, chart, values) {
        Some(place) => {
            let summary = format!("{}: see {place}", failure.summary());
            failure.with_summary(summary)
        }
        None => failure,
    }
}

/// Returns the first file that Helm's output names, with its line. Any other word could be a secret.
fn find_place(output: &str, chart: &Path, values: &ChartValues) -> Option<String> {
    output
        .split(|c: char| c.is_whitespace() || "()\"".contains(c))
        .find_map(|word| {
            let (file, rest) = word.split_once(':').unwrap_or((word, ""));
            let path = if file.contains('/') {
                file.into()
            } else {
                chart.join(file)
            };
            if !path.is_file() || !(path.starts_with(chart) || values.files.contains(&path)) {
                return None;
            }

            // For a template, the line after these words is one of its output.
            let in_yaml = output.split_once("yaml: line ").map(|(_, rest)| rest);
            let is_template = path.iter().any(|part| part == "templates");
            let line = if is_template {
                rest
            } else {
                in_yaml.unwrap_or_default()
            };
            Some(
                match line
                    .split(':')
                    .next()
                    .and_then(|line| line.parse::<u32>().ok())
                {
                    Some(line) => format!("{}:{line}", path.display()),
                    None => path.display().to_string(),
                },
            )
        })
}

fn split_output(chart: &Path, output: &str) -> Vec<RenderedFile> {
    let mut files = Vec::new();
    for part in format!("\n{output}").split(SOURCE_MARK).skip(1) {
        let (source, document) = part.split_once('\n').unwrap_or((part, ""));
        // The first folder is the name of the chart.
        let name = source
            .split_once('/')
            .map_or(source, |(_, name)| name)
            .trim();
        // The mark has taken the line break of the last line, which belongs to a block scalar at the end.
        add_document(&mut files, name, chart.join(name), &format!("{document}\n"));
    }
    files
}
