//! Reads the `source` of an Application of Argo CD, and the files next to the manifests that override it.

mod allowed;
mod application;
mod fields;
mod generators;
mod kustomize;
mod object_rules;
mod plain_files;
mod reading;
mod source;
mod templates;
#[cfg(test)]
mod tests;

use std::path::{Component, Path, PathBuf};

use cli_base::failure::Failure;
use serde_json::Value;

pub use self::{
    allowed::is_allowed,
    application::{Application, name_task, read_application},
    fields::Pruning,
    generators::{GitFiles, expand_set},
    kustomize::edit_kustomization,
    object_rules::ObjectRules,
    plain_files::FileFilter,
    plain_files::read_plain_files,
    reading::{ReadingRules, Skip},
    source::{GitRevision, Origin, Source},
    templates::TemplateCache,
};
use crate::sources::read_documents;

/// What a source changes about the rendering of its folder.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceSettings {
    /// True if it has settings for Helm, which make the folder a chart.
    pub has_helm: bool,
    /// True if the chart's definitions may be missing in the cluster.
    pub skips_crds: bool,
    /// Name of the release, if it is not that of the task.
    pub release_name: Option<String>,
    /// Files with values, relative to the folder. An absolute path begins at the top of the repository.
    pub value_files: Vec<PathBuf>,
    /// True if those of them that do not exist are left out.
    pub ignores_missing_files: bool,
    /// YAML that overrides these files.
    pub values: String,
    /// Options for Helm that override both.
    pub parameters: Vec<String>,
    /// Further options for Helm.
    pub helm_options: Vec<String>,
    /// Keys whose values are the contents of files.
    pub file_parameters: Vec<(String, PathBuf)>,
    /// True if subfolders count, which makes the folder one of plain files.
    pub recursive: bool,
    /// Patterns for the files of such a folder.
    pub filter: FileFilter,
    /// Options of kustomize, which make the folder an overlay; null without any.
    pub kustomize: Value,
    /// Fields without which the objects would differ from those of Argo CD.
    pub unsupported: Vec<String>,
}

/// Returns the files that override the source of an application, in the order in which Argo CD applies them.
pub fn list_override_files(folder: &Path, name: &str) -> [PathBuf; 2] {
    [
        folder.join(".argocd-source.yaml"),
        folder.join(format!(".argocd-source-{name}.yaml")),
    ]
}

/// Returns the settings of a source after the files in its folder have overridden it.
///
/// # Errors
/// If such a file is not valid, or has a field that Marea cannot honor.
pub fn read_settings(folder: &Path, name: &str, source: &Value) -> Result<SourceSettings, Failure> {
    let mut source = source.clone();
    for file in list_override_files(folder, name)
        .iter()
        .filter(|file| file.is_file())
    {
        let Some(patch) = read_documents(file)?.into_iter().next() else {
            continue;
        };

        // Outside `follow`, the kustomization is the user's own file, which Marea does not edit.
        let mut settings = parse_source(&patch);
        settings.unsupported.extend(
            list_fields(&settings.kustomize).map(|(field, _)| format!("kustomize.{field}")),
        );
        if let Some(field) = settings.unsupported.first() {
            return Err(Failure::failed(format!(
                "{} overrides `{field}`, which Marea cannot honor; move that into the manifests, and delete the file",
                file.display()
            )));
        }

        merge_patch(&mut source, patch);
    }
    Ok(parse_source(&source))
}

/// Applies a JSON merge patch, which replaces lists as a whole.
fn merge_patch(target: &mut Value, patch: Value) {
    match (target, patch) {
        (Value::Object(fields), Value::Object(patches)) => {
            for (key, patch) in patches {
                merge_patch(fields.entry(key).or_insert(Value::Null), patch);
            }
        }
        (target, patch) => *target = patch,
    }
}

/// Returns the settings of a source by itself.
pub fn parse_source(source: &Value) -> SourceSettings {
    let mut settings = SourceSettings::default();
    for (key, value) in list_fields(source) {
        match key.to_lowercase().as_str() {
            "repourl" | "path" | "chart" | "targetrevision" | "name" | "ref" => {}
            "helm" if value.is_object() => settings.add_helm(value),
            "kustomize" if value.is_object() => {
                settings
                    .unsupported
                    .extend(kustomize::list_unsupported(value));
                if list_fields(value).next().is_some() {
                    settings.kustomize = value.clone();
                }
            }
            "directory" if value.is_object() => settings.add_directory(value),
            _ => settings.unsupported.push(key.to_owned()),
        }
    }

    if settings.has_helm && settings.has_directory() {
        settings
            .unsupported
            .push("directory together with helm".to_owned());
    }
    if !settings.kustomize.is_null() && (settings.has_helm || settings.has_directory()) {
        settings
            .unsupported
            .push("kustomize together with helm or directory".to_owned());
    }
    // Even an empty one selects a plugin.
    if source["plugin"]
        .as_object()
        .is_some_and(|plugin| plugin.is_empty())
    {
        settings.unsupported.push("plugin".to_owned());
    }
    settings
}

impl SourceSettings {
    /// Returns the files that Helm reads for it.
    pub fn list_files(&self) -> impl Iterator<Item = &Path> {
        self.value_files
            .iter()
            .chain(self.file_parameters.iter().map(|(_, file)| file))
            .map(PathBuf::as_path)
    }

    /// Returns true if it has settings that make the folder one of plain files.
    pub fn has_directory(&self) -> bool {
        self.recursive || self.filter != FileFilter::default()
    }

    fn add_directory(&mut self, directory: &Value) {
        for (field, value) in list_fields(directory) {
            match (field, value) {
                ("recurse", Value::Bool(true)) => self.recursive = true,
                ("include", Value::String(pattern)) if FileFilter::is_valid(pattern) => {
                    self.filter.include.clone_from(pattern)
                }
                ("exclude", Value::String(pattern)) if FileFilter::is_valid(pattern) => {
                    self.filter.exclude.clone_from(pattern)
                }
                _ => self.unsupported.push(format!("directory.{field}")),
            }
        }
    }
    fn add_helm(&mut self, helm: &Value) {
        for (key, value) in list_fields(helm) {
            self.has_helm = true;
            if self.add_helm_field(key, value).is_none() {
                self.unsupported.push(format!("helm.{key}"));
            }
        }
    }

    /// Returns `None` if the field is unknown, or has a value that Marea cannot honor.
    fn add_helm_field(&mut self, key: &str, value: &Value) -> Option<()> {
        // Argo CD ignores the case of keys, and its Image Updater relies on that.
        match key.to_lowercase().as_str() {
            "releasename" => self.release_name = Some(value.as_str()?.to_owned()),
            "ignoremissingvaluefiles" => self.ignores_missing_files = value.as_bool()?,
            // `valuesObject` comes later, and replaces it.
            "values" => self.values = value.as_str()?.to_owned(),
            "valuesobject" => self.values = Value::from(value.as_object()?.clone()).to_string(),
            "valuefiles" => {
                for file in value.as_array()? {
                    self.value_files.push(parse_path(file)?);
                }
            }
            "parameters" => {
                for parameter in value.as_array()? {
                    self.parameters.push(format_parameter(parameter)?);
                }
            }
            "fileparameters" => {
                for parameter in value.as_array()? {
                    let name = parameter["name"]
                        .as_str()
                        .filter(|name| !name.contains([',', '=']))?;
                    self.file_parameters
                        .push((name.to_owned(), parse_path(&parameter["path"])?));
                }
            }
            "skipcrds" => self.skips_crds = value.as_bool()?,
            "version" if value == "v3" || value == "v4" => {}
            "skipschemavalidation" => self
                .helm_options
                .push("--skip-schema-validation".to_owned()),
            // Without these, a rendering may fail, but it gives no other objects.
            "skiptests" | "passcredentials" => {}
            _ => return None,
        }
        Some(())
    }
}

/// Returns the `ref` of another source and the path in it, for `$REF/PATH`.
pub fn split_reference(file: &Path) -> Option<(&str, &str)> {
    file.to_str()?.strip_prefix('$')?.split_once('/')
}

/// Removes each `..` with the name before it, whether that is a link or not.
pub fn remove_parents(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir && plain.file_name().is_some() {
            plain.pop();
        } else if part != Component::CurDir {
            plain.push(part);
        }
    }
    plain
}

/// Returns `None` for an address, a pattern, a variable, or a path that may lead out of another source.
fn parse_path(value: &Value) -> Option<PathBuf> {
    let path = value.as_str()?;
    let reference = split_reference(Path::new(path));
    let own = reference.map_or(path, |(_, inner)| inner);
    if own.contains("://") || own.contains(['$', '*']) {
        return None;
    }

    let Some((name, inner)) = reference else {
        return Some(path.into());
    };
    let inner = remove_parents(Path::new(inner));
    (inner.is_relative() && !inner.starts_with(".."))
        .then(|| Path::new(&format!("${name}")).join(inner))
}

/// Returns the option for Helm; `None` if the value needs a variable of Argo CD.
fn format_parameter(parameter: &Value) -> Option<String> {
    let name = parameter["name"].as_str()?;
    let value = match &parameter["value"] {
        Value::Null => "",
        value => value.as_str()?,
    };

    if value.split("$$").any(has_variable) {
        return None;
    }
    let mut value = value.replace("$$", "$");
    // Braces enclose a list.
    if !(value.starts_with('{') && value.ends_with('}')) {
        value = value.replace("\\,", ",").replace(',', "\\,");
    }

    let is_string = list_fields(parameter)
        .any(|(key, flag)| key.eq_ignore_ascii_case("forceString") && flag == true);
    Some(format!(
        "--set{}={name}={value}",
        if is_string { "-string" } else { "" }
    ))
}

/// Returns whether `part` has a `$` that begins a variable.
fn has_variable(part: &str) -> bool {
    part.split('$')
        .skip(1)
        .any(|rest| rest.starts_with(|c: char| c == '{' || c == '_' || c.is_alphanumeric()))
}

/// Returns the fields of a map, without those that are empty or false.
fn list_fields(map: &Value) -> impl Iterator<Item = (&str, &Value)> {
    map.as_object()
        .into_iter()
        .flatten()
        .filter(|(_, value)| is_set(value))
        .map(|(key, value)| (key.as_str(), value))
}

/// Returns whether `value` is neither null, false nor empty.
fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        Value::Bool(true) | Value::Number(_) => true,
    }
}
