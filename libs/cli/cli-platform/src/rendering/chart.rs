//! Renders a chart with `helm template`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use cli_base::{CommandResult, failure::Failure};
use serde_json::Value;
use task_model::Problem;
use walkdir::WalkDir;

use super::{RenderedFile, add_document, parse_documents, read_main_file};
use crate::{
    options::ChartOptions,
    program::{prepare_program, run_program},
};

/// File that makes a folder a chart.
pub(super) const FILE_NAME: &str = "Chart.yaml";
/// Beginning of each document in Helm's output. The path of the template follows.
const SOURCE_MARK: &str = "\n---\n# Source: ";
/// Beginnings of the names of all template functions whose results vary.
const VARYING_FUNCTIONS: [&str; 12] =
    ["rand", "gen", "uuid", "now", "ago", "date", "shuffle", "htpasswd", "bcrypt", "encryptAES", "keys", "getHost"];
/// Codes of the warnings about a Secret, and about another object, that differs between two renderings.
const SECRET_VARIES: &str = "secret_varies";
const OBJECT_VARIES: &str = "object_varies";

/// Values of `.Release`.
#[derive(Clone, Copy)]
pub(super) struct Release<'a> {
    pub name: &'a str,
    /// Applies unless the options name another.
    pub namespace: &'a str,
    pub is_upgrade: bool,
}

pub(super) fn is_chart(path: &Path) -> bool {
    path.join(FILE_NAME).is_file() || (path.is_file() && is_archive(path))
}

fn is_archive(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tgz")
}

/// Downloads the dependencies of a chart that has none of them. Does nothing for other folders.
pub async fn build_dependencies(folder: &Path) -> CommandResult {
    if read_main_file(&folder.join(FILE_NAME))["dependencies"][0].is_null() || folder.join("charts").exists() {
        return Ok(());
    }
    let mut helm = prepare_program("helm");
    run_program(helm.args(["dependency", "build", "--"]).arg(folder), "get the dependencies of the chart")
        .await
        .map(drop)
}

/// Returns the charts on this computer that [`build_dependencies`] would pack.
pub fn list_local_dependencies(folder: &Path) -> Vec<PathBuf> {
    let main_file = read_main_file(&folder.join(FILE_NAME));
    let dependencies = main_file["dependencies"].as_array().into_iter().flatten();
    let paths = dependencies.filter_map(|dependency| dependency["repository"].as_str()?.strip_prefix("file://"));
    paths.map(|path| folder.join(path)).filter(|path| is_chart(path)).collect()
}

/// Returns the values of `--set`, and those in files with an absolute path.
pub fn list_outside_values(options: &ChartOptions) -> Vec<String> {
    let pairs = options.set.iter().flat_map(|pairs| pairs.split(','));
    let mut values: Vec<_> =
        pairs.map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value).to_owned()).collect();
    let files = options.values.iter().filter(|file| file.is_absolute() && file.is_file());
    let mut open: Vec<_> = files.map(|file| read_main_file(file)).collect();
    while let Some(value) = open.pop() {
        match value {
            Value::Object(fields) => open.extend(fields.into_values()),
            Value::Array(items) => open.extend(items),
            Value::String(text) => values.push(text),
            other => values.push(other.to_string()),
        }
    }
    values
}

/// Returns true if the warnings of a rendering say that the next one gives other objects.
pub fn varies(warnings: &[Problem]) -> bool {
    warnings.iter().any(|warning| [SECRET_VARIES, OBJECT_VARIES].contains(&warning.code.as_str()))
}

/// Returns the objects of a chart by template.
pub(super) async fn render_chart(
    chart: &Path,
    release: &Release<'_>,
    options: &ChartOptions,
    warnings: &mut Vec<Problem>,
) -> Result<Vec<RenderedFile>, Failure> {
    let files = run_helm(chart, release, options).await?;
    if chart.join("crds").is_dir() {
        let text =
            "CustomResourceDefinitions are left out, because no task may contain them; ask an operator to apply them";
        warnings.push(Problem {
            file: chart.join("crds").display().to_string(),
            ..Problem::warning("crds_left_out", text)
        });
    }
    if may_vary(chart, options) {
        let again = run_helm(chart, release, options).await?;
        let again: Vec<_> = list_updated_objects(&again).map(|(_, object)| object).collect();
        warnings.extend(
            list_updated_objects(&files).filter(|(_, object)| !again.contains(object)).map(describe_varying_object),
        );
    }
    Ok(files)
}

async fn run_helm(chart: &Path, release: &Release<'_>, options: &ChartOptions) -> Result<Vec<RenderedFile>, Failure> {
    let namespace = options.namespace.as_deref().unwrap_or(release.namespace);
    let mut helm = prepare_program("helm");
    // Without a namespace, Helm would take that of the user's kubeconfig.
    helm.args(["template", "--skip-tests", "--namespace", if namespace.is_empty() { "default" } else { namespace }]);
    helm.args(release.is_upgrade.then_some("--is-upgrade"));
    for values in &options.values {
        // Helm reads the option as a row of CSV.
        helm.arg(format!("--values=\"{}\"", values.to_string_lossy().replace('"', "\"\"")));
    }
    helm.args(options.set.iter().map(|pair| format!("--set={pair}"))).args(["--", release.name]).arg(chart);
    let output = run_program(&mut helm, &format!("render the chart in {}", chart.display())).await;
    Ok(split_output(chart, &output.map_err(|failure| locate_templates(chart, failure))?))
}

/// Replaces the name of the chart in an error by its folder.
fn locate_templates(chart: &Path, failure: Failure) -> Failure {
    let Some(name) = read_main_file(&chart.join(FILE_NAME))["name"].as_str().map(str::to_owned) else { return failure };
    let own = format!("{}/", chart.join("templates").display());
    let located = [" ", "(", "\""].iter().fold(failure.message().to_owned(), |message, before| {
        message.replace(&format!("{before}{name}/templates/"), &format!("{before}{own}"))
    });
    if located == failure.message() { failure } else { Failure::failed(located) }
}

fn split_output(chart: &Path, output: &str) -> Vec<RenderedFile> {
    let mut files = Vec::new();
    for part in format!("\n{output}").split(SOURCE_MARK).skip(1) {
        let (source, document) = part.split_once('\n').unwrap_or((part, ""));
        // The first folder is the name of the chart.
        let name = source.split_once('/').map_or(source, |(_, name)| name).trim();
        // The mark has taken the line break of the last line, which belongs to a block scalar at the end.
        add_document(&mut files, name, chart.join(name), &format!("{document}\n"));
    }
    files
}

/// Returns the objects that a later revision would change, with their templates.
fn list_updated_objects(files: &[RenderedFile]) -> impl Iterator<Item = (&Path, Value)> {
    let objects = files
        .iter()
        .flat_map(|file| parse_documents(&file.content).into_iter().map(|object| (file.path.as_path(), object)));
    objects.filter(|(_, object)| !manifests::is_never_updated(object))
}

/// Returns false if no file names a function whose result varies. That saves most charts a second rendering.
fn may_vary(chart: &Path, options: &ChartOptions) -> bool {
    let names_function = |text: &str| {
        let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '.');
        text.contains("{{") && words.any(|word| VARYING_FUNCTIONS.iter().any(|start| word.starts_with(start)))
    };
    let may_name_function = |path: &Path| {
        // Helm also reads values from addresses and pipes.
        !path.is_file()
            || is_archive(path)
            || fs::read(path).map_or(true, |bytes| names_function(&String::from_utf8_lossy(&bytes)))
    };
    let mut entries =
        WalkDir::new(chart).follow_links(true).into_iter().filter_entry(|entry| entry.file_name() != ".git");
    options.set.iter().any(|pair| names_function(pair))
        || options.values.iter().any(|path| may_name_function(path))
        || entries
            .any(|entry| entry.map_or(true, |entry| !entry.file_type().is_dir() && may_name_function(entry.path())))
}

fn describe_varying_object((template, object): (&Path, Value)) -> Problem {
    let [kind, name] = [&object["kind"], &object["metadata"]["name"]].map(|text| text.as_str().unwrap_or_default());
    let problem = match kind {
        "Secret" => Problem::warning(
            SECRET_VARIES,
            "its values differ between two renderings, so every revision would change them; to keep the first ones, add \
             the annotation `marea.dev/update: never`, or set them with --values",
        ),
        _ => Problem::warning(
            OBJECT_VARIES,
            "it differs between two renderings, so every revision would change it; remove random values and times from \
             the template, because Marea replaces pods by itself when their settings change",
        ),
    };
    Problem { file: template.display().to_string(), ..problem.on(format_args!("{kind}/{name}")) }
}
