//! Fills in the templates of an ApplicationSet. Helm runs those in Go's language, because it has the same functions.

use std::collections::BTreeMap;

use cli_base::failure::Failure;
use serde_json::{Value, json};

use crate::{
    documents::parse_documents,
    program::{
        create_private_folder, describe_file_error, prepare_without_cluster, run_program,
        write_temporary_file,
    },
};

/// What Go prints for a key that is missing.
const NO_VALUE: &str = "<no value>";

/// Results of Helm by their input. Keeps those that the last round has used.
#[derive(Debug, Default)]
pub struct TemplateCache {
    current: BTreeMap<String, Vec<Vec<String>>>,
    earlier: BTreeMap<String, Vec<Vec<String>>>,
}

impl TemplateCache {
    pub fn begin_round(&mut self) {
        self.earlier = std::mem::take(&mut self.current);
    }

    /// Returns a copy of `template` for each set of parameters, with all keys and texts filled in. `spec` is the set's.
    pub(super) async fn fill(
        &mut self,
        spec: &Value,
        template: &Value,
        parameters: &[Value],
    ) -> Result<Vec<Value>, Failure> {
        let mut texts = vec![];
        map_texts(template, &mut |text| {
            texts.push(text.to_owned());
            String::new()
        });

        let filled = if texts.is_empty() || spec["goTemplate"] != true {
            let flat = parameters.iter().map(flatten);
            flat.map(|flat| texts.iter().map(|text| fill_plain(text, &flat)).collect())
                .collect()
        } else {
            let key = json!([texts, parameters]).to_string();
            let filled = match self
                .earlier
                .remove(&key)
                .or_else(|| self.current.remove(&key))
            {
                Some(known) => known,
                None => fill_with_helm(&texts, parameters).await?,
            };
            self.current.entry(key).or_insert(filled).clone()
        };

        let options = spec["goTemplateOptions"].as_array();
        if options.is_some_and(|options| options.contains(&"missingkey=error".into()))
            && let Some((text, _)) = filled
                .iter()
                .flat_map(|filled| texts.iter().zip(filled))
                .find(|(_, filled)| filled.contains(NO_VALUE))
        {
            return Err(Failure::failed(format!(
                "its generator lacks a key that `{text}` uses"
            )));
        }

        let mut copies = vec![];
        for mut texts in filled.into_iter().map(Vec::into_iter) {
            copies.push(map_texts(template, &mut |_| {
                texts.next().unwrap_or_default()
            }));
        }
        Ok(copies)
    }
}

/// Replaces each key and text that has a placeholder.
fn map_texts(value: &Value, replace: &mut dyn FnMut(&str) -> String) -> Value {
    match value {
        Value::String(text) if text.contains("{{") => replace(text).into(),
        Value::Array(items) => items.iter().map(|item| map_texts(item, replace)).collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(key, field)| {
                (
                    if key.contains("{{") {
                        replace(key)
                    } else {
                        key.clone()
                    },
                    map_texts(field, replace),
                )
            })
            .collect(),
        other => other.clone(),
    }
}

/// Returns parameters under the names that templates without `goTemplate` use: `a.b`, `path` and `path[0]`.
fn flatten(parameters: &Value) -> BTreeMap<String, String> {
    let mut flat = BTreeMap::new();
    let mut open: Vec<_> = parameters
        .as_object()
        .into_iter()
        .flatten()
        .map(|(key, value)| (key.clone(), value))
        .collect();

    while let Some((name, value)) = open.pop() {
        match value {
            Value::Array(items) => match name
                .strip_suffix(".segments")
                .filter(|path| path.ends_with("path"))
            {
                Some(path) => open.extend(
                    items
                        .iter()
                        .enumerate()
                        .map(|(i, item)| (format!("{path}[{i}]"), item)),
                ),
                None => open.extend(
                    items
                        .iter()
                        .enumerate()
                        .map(|(i, item)| (format!("{name}.{i}"), item)),
                ),
            },
            Value::Object(fields) => {
                open.extend(
                    fields
                        .iter()
                        .map(|(key, field)| (format!("{name}.{key}"), field)),
                );
                if fields.contains_key("basenameNormalized") {
                    open.push((name, &value["path"]));
                }
            }
            Value::String(text) => drop(flat.insert(name, text.clone())),
            other => drop(flat.insert(name, other.to_string())),
        }
    }

    flat
}

/// An unknown placeholder stays, as in Argo CD.
fn fill_plain(mut text: &str, parameters: &BTreeMap<String, String>) -> String {
    let mut filled = String::new();

    while let Some((before, rest)) = text.split_once("{{")
        && let Some((name, after)) = rest.split_once("}}")
    {
        filled.push_str(before);
        filled.push_str(
            &parameters
                .get(name.trim())
                .cloned()
                .unwrap_or_else(|| format!("{{{{{name}}}}}")),
        );
        text = after;
    }

    filled + text
}

async fn fill_with_helm(
    texts: &[String],
    parameters: &[Value],
) -> Result<Vec<Vec<String>>, Failure> {
    let mut definitions = String::new();
    for (i, text) in texts.iter().enumerate() {
        definitions.extend([
            r#"{{ define ""#,
            &i.to_string(),
            r#"" }}"#,
            text,
            "{{ end }}\n",
        ]);
    }
    let output = r#"{{- $all := list }}
{{- range $parameters := .Values.parameters }}{{ $one := list }}
{{- range $i := until (int $.Values.count) }}{{ $one = append $one (include (toString $i) $parameters) }}{{ end }}
{{- $all = append $all $one }}{{ end }}
{{ toJson (dict "filled" $all) }}"#;

    let chart = create_private_folder()?;
    std::fs::create_dir(chart.path().join("templates")).map_err(describe_file_error)?;
    for (name, content) in [
        (
            "Chart.yaml",
            "{apiVersion: v2, name: template, version: 1.0.0}",
        ),
        (
            "values.yaml",
            &json!({"parameters": parameters, "count": texts.len()}).to_string(),
        ),
        ("templates/_texts.tpl", &definitions),
        ("templates/filled.yaml", output),
    ] {
        write_temporary_file(&chart.path().join(name), content.as_bytes())?;
    }

    let mut helm = prepare_without_cluster("helm");
    let printed = run_program(
        helm.arg("template").arg(chart.path()),
        "fill in its template",
    )
    .await;
    // The template sees no secret, so everybody may read the cause.
    let printed = printed
        .map_err(|failure| Failure::failed(task_model::text::join_lines(failure.message())))?;
    let filled = parse_documents(&printed).pop().unwrap_or_default()["filled"].take();
    serde_json::from_value(filled)
        .map_err(|_| Failure::failed("its template has an `end` without a beginning"))
}
