//! Turns an ApplicationSet with the generators `list`, `git` and `matrix` into its Applications.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use cli_base::failure::Failure;
use futures::future::LocalBoxFuture;
use globset::{GlobBuilder, GlobMatcher};
use serde_json::{Value, json};

use super::{GitRevision, ReadingRules, Skip, TemplateCache, list_fields, merge_patch};
use crate::documents::parse_documents;

/// Maximum number of results of one generator.
const MAX_RESULTS: usize = 1_000;

/// The files of repositories, for the generator `git`.
pub trait GitFiles {
    /// Returns the paths of all files.
    fn list_files<'a>(
        &'a self,
        revision: &'a GitRevision,
    ) -> LocalBoxFuture<'a, Result<Vec<PathBuf>, Failure>>;

    /// Returns the first document of each file.
    fn read_files<'a>(
        &'a self,
        revision: &'a GitRevision,
        paths: &'a [PathBuf],
    ) -> LocalBoxFuture<'a, Result<Vec<Value>, Failure>>;
}

struct Expansion<'a> {
    spec: &'a Value,
    rules: &'a ReadingRules<'a>,
    files: &'a dyn GitFiles,
    templates: &'a mut TemplateCache,
}

/// Returns the Applications of a set.
///
/// # Errors
/// If Marea cannot give the same ones as Argo CD.
pub async fn expand_set(
    set: &Value,
    rules: &ReadingRules<'_>,
    files: &dyn GitFiles,
    templates: &mut TemplateCache,
) -> Result<Vec<Value>, Failure> {
    let spec = &set["spec"];
    if spec["strategy"]["type"] == "RollingSync" {
        return Err(refuse(
            "`strategy: RollingSync`; order its Applications with sync waves",
        ));
    }
    if ["create-only", "create-delete"]
        .iter()
        .any(|policy| spec["syncPolicy"]["applicationsSync"] == *policy)
    {
        return Err(refuse("an `applicationsSync` that forbids updates"));
    }

    let mut expansion = Expansion {
        spec,
        rules,
        files,
        templates,
    };
    let mut applications = vec![];
    for generator in items(&spec["generators"]) {
        let parameters = expansion.generate(generator).await?;
        let mut template = spec["template"].clone();
        for (_, fields) in list_fields(generator) {
            merge_set_fields(&mut template, &fields["template"]);
        }

        let both = json!([template, spec["templatePatch"]]);
        for mut filled in expansion.templates.fill(spec, &both, &parameters).await? {
            let mut application =
                json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application"});
            merge_set_fields(&mut application, &filled[0].take());
            if let Some(patch) = filled[1].as_str().filter(|patch| !patch.trim().is_empty()) {
                merge_patch(&mut application, parse_map(patch, "templatePatch")?);
            }
            applications.push(application);
        }
    }

    Ok(applications)
}

impl Expansion<'_> {
    /// Returns the sets of parameters of a generator.
    async fn generate(&mut self, generator: &Value) -> Result<Vec<Value>, Failure> {
        let parameters = match list_fields(generator).collect::<Vec<_>>()[..] {
            [("list", list)] => list_elements(list)?,
            [("git", git)] => self.generate_from_git(git).await?,
            [("matrix", matrix)] => Box::pin(self.combine(items(&matrix["generators"]))).await?,
            _ => {
                let keys: Vec<_> = generator
                    .as_object()
                    .into_iter()
                    .flat_map(|fields| fields.keys().map(String::as_str))
                    .collect();
                return Err(refuse(&format!(
                    "the generator `{}`; it knows list, git and matrix, without a selector",
                    keys.join(", ")
                )));
            }
        };

        check_count(parameters.len())?;
        Ok(parameters)
    }

    /// The second generator may use the parameters of the first, which take precedence.
    async fn combine(&mut self, generators: &[Value]) -> Result<Vec<Value>, Failure> {
        let [first, second] = generators else {
            return Err(Failure::failed("a matrix needs exactly two generators"));
        };
        let firsts = self.generate(first).await?;

        // These are filled in later, with the generator's own parameters.
        let mut second = second.clone();
        let values = second.pointer_mut("/git/values").map(Value::take);
        let seconds = self.templates.fill(self.spec, &second, &firsts).await?;

        let mut combined = vec![];
        for (first, mut second) in firsts.into_iter().zip(seconds) {
            if let Some(values) = &values {
                second["git"]["values"] = values.clone();
            }
            for mut parameters in self.generate(&second).await? {
                merge_patch(&mut parameters, first.clone());
                combined.push(parameters);
            }
            check_count(combined.len())?;
        }
        Ok(combined)
    }

    async fn generate_from_git(&mut self, git: &Value) -> Result<Vec<Value>, Failure> {
        let revision = GitRevision::read(git, "/revision", self.rules)
            .map_err(|(Skip::Idle(reason) | Skip::Unsupported(reason))| Failure::failed(reason))?;
        let files = self.files.list_files(&revision).await?;

        let mut found = vec![];
        if items(&git["directories"]).is_empty() {
            let paths = select_paths(files.iter().map(PathBuf::as_path), &git["files"], false)?;
            for (path, content) in paths
                .iter()
                .zip(self.files.read_files(&revision, &paths).await?)
            {
                let mut place = describe_folder(path.parent().unwrap_or(path));
                let name = path.file_name().unwrap_or_default().to_string_lossy();
                merge_patch(
                    &mut place,
                    json!({"filename": name, "filenameNormalized": normalize(&name)}),
                );
                let contents = content
                    .as_array()
                    .map_or(std::slice::from_ref(&content), Vec::as_slice);
                found.extend(
                    contents
                        .iter()
                        .map(|content| (content.clone(), place.clone())),
                );
            }
        } else {
            let folders: BTreeSet<_> = files
                .iter()
                .flat_map(|file| file.ancestors().skip(1))
                .filter(|folder| is_visible(folder))
                .collect();
            let paths = select_paths(folders.into_iter(), &git["directories"], true)?;
            found.extend(
                paths
                    .iter()
                    .map(|folder| (json!({}), describe_folder(folder))),
            );
        }

        let mut parameters = vec![];
        for (mut content, place) in found {
            let place = match git["pathParamPrefix"].as_str() {
                None | Some("") => json!({"path": place}),
                Some(prefix) => json!({prefix: {"path": place}}),
            };
            merge_patch(&mut content, place);
            parameters.push(content);
        }

        if git["values"].is_object() {
            let values = self
                .templates
                .fill(self.spec, &git["values"], &parameters)
                .await?;
            for (parameters, values) in parameters.iter_mut().zip(values) {
                parameters["values"] = values;
            }
        }
        Ok(parameters)
    }
}

/// Returns whether `folder` is below the root, and no part of it begins with a dot.
fn is_visible(folder: &Path) -> bool {
    !folder.as_os_str().is_empty()
        && !folder
            .iter()
            .any(|part| part.to_string_lossy().starts_with('.'))
}

fn list_elements(list: &Value) -> Result<Vec<Value>, Failure> {
    let mut elements = items(&list["elements"]).to_vec();
    if let Some(text) = list["elementsYaml"].as_str() {
        let indented: String = text.lines().flat_map(|line| ["  ", line, "\n"]).collect();
        elements.extend_from_slice(items(
            &parse_map(&format!("elements:\n{indented}"), "elementsYaml")?["elements"],
        ));
    }
    Ok(elements)
}

/// Returns the paths that match an entry, and no entry with `exclude`. For folders, `*` matches no `/`.
fn select_paths<'p>(
    paths: impl Iterator<Item = &'p Path>,
    entries: &Value,
    are_folders: bool,
) -> Result<Vec<PathBuf>, Failure> {
    let mut patterns: Vec<(GlobMatcher, bool)> = vec![];
    for entry in items(entries) {
        let glob = GlobBuilder::new(&super::plain_files::join_stars(
            entry["path"].as_str().unwrap_or_default(),
        ))
        .literal_separator(are_folders)
        .build();
        patterns.push((
            glob.map_err(Failure::failed)?.compile_matcher(),
            entry["exclude"] == true,
        ));
    }

    let matches = |path: &Path, excludes| {
        patterns
            .iter()
            .any(|(glob, own)| *own == excludes && glob.is_match(path))
    };
    let selected: Vec<_> = paths
        .filter(|path| matches(path, false) && !matches(path, true))
        .map(Path::to_owned)
        .collect();
    check_count(selected.len())?;
    Ok(selected)
}

fn describe_folder(folder: &Path) -> Value {
    let path = if folder.as_os_str().is_empty() {
        ".".into()
    } else {
        folder.to_string_lossy()
    };
    let segments: Vec<_> = path.split('/').collect();
    let basename = segments[segments.len() - 1];
    json!({"path": path, "basename": basename, "basenameNormalized": normalize(basename), "segments": segments})
}

fn normalize(name: &str) -> String {
    let name = name
        .to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
    name.trim_matches(['-', '.']).to_owned()
}

/// Merges the fields that are not empty. A generator's template has to name some that it does not mean to change.
fn merge_set_fields(target: &mut Value, patch: &Value) {
    for (key, value) in patch.as_object().into_iter().flatten() {
        match value {
            Value::Object(_) if target[key].is_object() => {
                merge_set_fields(&mut target[key], value)
            }
            Value::Null => {}
            _ if value == "" => {}
            _ => merge_patch(target, json!({key: value})),
        }
    }
}

fn parse_map(text: &str, field: &str) -> Result<Value, Failure> {
    let parsed = parse_documents(text).pop().filter(Value::is_object);
    parsed.ok_or_else(|| {
        Failure::failed(format!(
            "its `{field}` is no valid YAML once it is filled in"
        ))
    })
}

fn check_count(count: usize) -> Result<(), Failure> {
    if count > MAX_RESULTS {
        Err(Failure::failed(format!(
            "a generator has more than {MAX_RESULTS} results; split it"
        )))
    } else {
        Ok(())
    }
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn refuse(what: &str) -> Failure {
    Failure::failed(format!("Marea cannot honor {what}"))
}
