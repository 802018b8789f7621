//! Renders a chart with `helm template`.

use std::path::Path;

use cli_base::failure::Failure;
use manifests::StandIn;
use serde_json::Value;

use super::{
    Pass, ProgramOutput, RenderedFile, add_document,
    chart_copy::ChartCopy,
    definitions::{
        DefinitionRule, is_definition_file, list_missing_resources, list_resources,
        select_definitions,
    },
    helm::{Release, list_cluster_options},
    values::ChartValues,
};
use crate::{
    chart_files,
    documents::{parse_documents, read_main_file},
    program::{create_private_folder, prepare_without_cluster, run_program},
};

/// Beginning of each document in Helm's output. The path of the template follows.
const SOURCE_MARK: &str = "\n---\n# Source: ";

/// A run of `helm template`.
struct HelmCall<'a> {
    chart: &'a Path,
    /// The chart, or a copy of it.
    folder: &'a Path,
    release: Release<'a>,
    values: &'a ChartValues,
    pass: Pass,
    /// Replaces the cluster of the release.
    kube_version: Option<&'a str>,
    may_look_up: bool,
}

/// Returns the objects of a chart by template.
pub(super) async fn render_chart(
    chart: &Path,
    release: &Release<'_>,
    values: &ChartValues,
    pass: Pass,
) -> Result<ProgramOutput, Failure> {
    let usage = values.scan_chart(chart);
    let mut output = ProgramOutput {
        may_vary: usage.may_vary(),
        reads_clock: usage.reads_clock,
        counts_revisions: usage.reads_revision,
        ..ProgramOutput::default()
    };

    // With a cluster, Helm takes three times as long.
    let kube_version = match release.cluster {
        Some(cluster) if usage.reads_only_version() => {
            find_plain_version(&cluster.read_capabilities().await?.version)
        }
        _ => None,
    };
    let mut own = *release;
    if kube_version.is_some() || !usage.may_read_cluster() {
        own.cluster = None;
    }

    let cannot_copy = |error| {
        Failure::failed(format!(
            "cannot copy the chart in {}: {error}",
            chart.display()
        ))
    };
    let mut copy = None;
    if let Pass::Fixed { changed_call } = pass {
        let copy =
            copy.insert(ChartCopy::new(chart, create_private_folder()?).map_err(cannot_copy)?);
        output.random_calls = copy
            .fix_random_functions(changed_call)
            .map_err(cannot_copy)?;
        own.is_upgrade = false;
    } else if usage.reads_revision && release.revision > 1 {
        let copy =
            copy.insert(ChartCopy::new(chart, create_private_folder()?).map_err(cannot_copy)?);
        copy.set_revision(release.revision).map_err(cannot_copy)?;
    }

    let call = HelmCall {
        chart,
        folder: copy.as_ref().map_or(chart, ChartCopy::path),
        release: own,
        values,
        pass,
        kube_version,
        may_look_up: usage.may_look_up(),
    };
    output.files = match (Box::pin(call.run_with_definitions()).await, &usage.pointer) {
        (Err(failure), Some(pointer)) => {
            let cause = format!("{} {}", pointer.display(), StandIn::LfsPointer.describe());
            return Err(failure.map_text(|text| format!("{text}; {cause}")));
        }
        (rendered, _) => rendered?,
    };

    let definitions: Vec<_> = output
        .files
        .extract_if(.., |file| is_definition_file(&file.name))
        .collect();
    let capabilities = match release.cluster {
        Some(cluster) if !definitions.is_empty() => Some(cluster.read_capabilities().await?),
        _ => None,
    };
    output.definitions = select_definitions(
        chart,
        definitions,
        release.definitions,
        capabilities,
        &mut output.warnings,
    )?;
    Ok(output)
}

impl HelmCall<'_> {
    /// Renders the chart for a cluster that has the definitions in its folders `crds`, as `helm install` does.
    ///
    /// Helm also refuses kinds that a template or another task is about to define. The server decides about those.
    async fn run_with_definitions(&self) -> Result<Vec<RenderedFile>, Failure> {
        let release = &self.release;
        loop {
            let rendered = self.run().await;
            let Some(cluster) = release.cluster else {
                return rendered;
            };

            let resources = match &rendered {
                _ if matches!(release.definitions, DefinitionRule::Require) => return rendered,
                Ok(_) if release.is_upgrade => return rendered,
                Ok(files) => {
                    let definitions = files.iter().filter(|file| is_definition_file(&file.name));
                    list_resources(
                        &definitions
                            .flat_map(|file| parse_documents(&file.content))
                            .collect::<Vec<_>>(),
                    )
                }
                Err(failure) => list_missing_resources(failure.message()),
            };
            if !cluster.expect_resources(resources).await? {
                return rendered;
            }
        }
    }

    async fn run(&self) -> Result<Vec<RenderedFile>, Failure> {
        let Self {
            chart,
            folder,
            release,
            values,
            ..
        } = *self;
        let namespace = if release.namespace.is_empty() {
            "default"
        } else {
            release.namespace
        };

        let mut helm = prepare_without_cluster("helm");
        helm.args(["template", &format!("--namespace={namespace}")]);
        helm.args((self.pass == Pass::First).then_some("--include-crds"));
        helm.args(release.is_upgrade.then_some("--is-upgrade"));
        helm.args(
            self.kube_version
                .map(|version| format!("--kube-version={version}")),
        );
        if let Some(cluster) = release.cluster {
            helm.args(list_cluster_options().await?);
            cluster.connect(&mut helm, self.may_look_up).await?;
        }
        helm.args(&values.arguments)
            .args(["--", release.name])
            .arg(folder);

        match run_program(
            &mut helm,
            &format!("render the chart in {}", chart.display()),
        )
        .await
        {
            Ok(output) => Ok(split_output(chart, &output)),
            Err(failure) => {
                let failure = failure.map_text(|text| {
                    text.replace(&*folder.to_string_lossy(), &chart.to_string_lossy())
                });
                Err(locate_failure(chart, values, failure))
            }
        }
    }
}

/// Returns the version of a cluster if it gives a chart the same `.Capabilities.KubeVersion` as an option. Helm rewrites
/// those with a suffix.
fn find_plain_version(version: &Value) -> Option<&str> {
    let whole = version["gitVersion"].as_str()?;
    let start = format!(
        "v{}.{}.",
        version["major"].as_str()?,
        version["minor"].as_str()?
    );
    whole
        .strip_prefix(&start)?
        .bytes()
        .all(|byte| byte.is_ascii_digit())
        .then_some(whole)
}

/// Replaces the name of the chart in an error by its folder, and adds the file and the line to the summary.
fn locate_failure(chart: &Path, values: &ChartValues, mut failure: Failure) -> Failure {
    if let Some(name) = read_main_file(&chart.join(chart_files::FILE_NAME))["name"].as_str() {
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

/// Returns true for a hook that is only a test. `--skip-tests` would also drop one that has further events.
fn is_test(document: &str) -> bool {
    document.contains("helm.sh/hook") && parse_documents(document).iter().any(has_only_tests)
}

/// Returns whether `object` is a hook whose events are all tests.
fn has_only_tests(object: &Value) -> bool {
    let events = object["metadata"]["annotations"]["helm.sh/hook"].as_str();
    events.is_some_and(|events| {
        events
            .split(',')
            .all(|event| event.trim().starts_with("test"))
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
        if is_test(document) {
            continue;
        }
        // The mark has taken the line break of the last line, which belongs to a block scalar at the end.
        add_document(&mut files, name, chart.join(name), &format!("{document}\n"));
    }
    files
}
