//! Decides from what a chart has looked up whether its output can be trusted. Pure.

use std::{cmp::Reverse, collections::BTreeMap, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use cli_base::failure::Failure;
use serde_json::Value;
use task_model::{
    Problem,
    api::{LookupAnswer, LookupRequest, READ_PERMISSION, Withheld},
};

use super::{ProgramOutput, RenderedFile, parse_documents};

/// Shorter values, such as `true` or `5`, would be masked in the wrong places.
const MIN_MASKED_LENGTH: usize = 4;

/// Calls of `lookup` during a rendering.
#[derive(Default)]
pub(super) struct Lookups {
    pub answers: BTreeMap<LookupRequest, LookupAnswer>,
    /// Namespace of the objects that name none.
    pub namespace: String,
    /// Beginning of the value that Helm has got for each key of a Secret that it may not read, but that is never updated.
    pub stand_in: String,
    /// Key of the endpoint, which Helm's errors may quote.
    pub key: String,
}

impl Lookups {
    /// Hides the key and the values of Secrets in Helm's output, and adds the remedy if a Secret was withheld.
    pub(super) fn explain_failure(&self, failure: Failure) -> Failure {
        let mut hidden = vec![self.key.clone()];
        let secrets = self
            .answers
            .iter()
            .filter(|(request, _)| request.kind == "Secret");
        for value in secrets
            .flat_map(|(_, answer)| &answer.objects)
            .flat_map(list_encoded_values)
        {
            hidden.extend(
                decode_value(value)
                    .lines()
                    .map(|line| line.trim().to_owned()),
            );
            hidden.push(value.to_owned());
        }
        hidden.retain(|text| text.len() >= MIN_MASKED_LENGTH);
        hidden.sort_by_key(|text| Reverse(text.len()));

        // The summary has only Marea's own words and paths, in which a mask would give a value away.
        let summary = failure.summary().to_owned();
        let masked = failure.map_text(|text| {
            let (own, output) = text.split_once(": ").unwrap_or((text, ""));
            let output = hidden.iter().fold(output.to_owned(), |rest, secret| {
                rest.replace(secret, "***")
            });
            if output.is_empty() {
                own.to_owned()
            } else {
                format!("{own}: {output}")
            }
        });
        let masked = masked.with_summary(summary);

        match self
            .list_withheld()
            .find(|(request, _)| request.kind == "Secret")
        {
            Some((request, reason)) => {
                let obstacle = self.describe_obstacle(request, reason);
                masked.map_text(|text| {
                    format!(
                        "{text}{}the chart {obstacle}",
                        if text.contains('\n') { "\n" } else { "; " }
                    )
                })
            }
            None => masked,
        }
    }

    /// Fails if an object has the stand-in, or a value that is computed from it, such as a hash. Only the Secrets that
    /// keep their values may have one.
    pub(super) fn refuse_copies(
        &self,
        chart: &Path,
        output: &ProgramOutput,
    ) -> Result<(), Failure> {
        let Some(other) = &output.with_other_stand_in else {
            return Ok(());
        };
        let Some((request, _)) = self
            .answers
            .iter()
            .find(|(_, answer)| answer.kept_keys.is_some())
        else {
            return Ok(());
        };
        let [first, again, other] = [
            &output.files,
            output.again.as_ref().unwrap_or(&output.files),
            other,
        ]
        .map(|files| list_compared(files));

        let is_copy = |object: &Value| {
            self.quotes_stand_in(object) || (again.contains(object) && !other.contains(object))
        };
        if first
            .iter()
            .any(|object| !self.has_stand_in(object) && is_copy(object))
        {
            return Err(self.refuse_output(chart, request, Withheld::Scope));
        }
        Ok(())
    }

    /// Returns a warning for each `lookup` that has seen less than an administrator would.
    ///
    /// # Errors
    /// If the objects would replace a value of a Secret that the chart may not read.
    pub(super) fn judge_output(
        &self,
        chart: &Path,
        files: &[RenderedFile],
        varies: bool,
    ) -> Result<Vec<Problem>, Failure> {
        let mut warnings = vec![];
        for (request, reason) in self.list_withheld() {
            let mut objects = files.iter().flat_map(|file| parse_documents(&file.content));
            if self.answers[request].kept_keys.is_some()
                || objects.any(|object| {
                    self.is_named(&object, request) && manifests::is_never_updated(&object)
                })
            {
                continue;
            }
            if request.kind == "Secret" && varies {
                return Err(self.refuse_output(chart, request, reason));
            }

            let text = format!("the chart {}", self.describe_obstacle(request, reason));
            warnings.push(Problem {
                file: chart.display().to_string(),
                ..Problem::warning("lookup_withheld", text)
            });
        }
        Ok(warnings)
    }

    fn refuse_output(&self, chart: &Path, request: &LookupRequest, reason: Withheld) -> Failure {
        let obstacle = self.describe_obstacle(request, reason);
        Failure::failed(format!(
            "nothing was sent, because values would be wrong: {} {obstacle}",
            chart.display()
        ))
    }

    /// Returns true for a Secret for whose values Helm has got the stand-in.
    pub(super) fn has_stand_in(&self, object: &Value) -> bool {
        self.answers
            .iter()
            .any(|(request, answer)| answer.kept_keys.is_some() && self.is_named(object, request))
    }

    /// Returns true if the chart has looked for this object, which does not exist yet or is never updated.
    pub(super) fn will_keep(&self, object: &Value) -> bool {
        self.answers
            .iter()
            .any(|(request, answer)| self.is_named(object, request) && answer.objects.is_empty())
    }

    fn list_withheld(&self) -> impl Iterator<Item = (&LookupRequest, Withheld)> {
        self.answers
            .iter()
            .filter_map(|(request, answer)| Some((request, answer.withheld?)))
    }

    fn is_named(&self, object: &Value, request: &LookupRequest) -> bool {
        let metadata = &object["metadata"];
        let namespace = metadata["namespace"]
            .as_str()
            .filter(|own| !own.is_empty())
            .unwrap_or(&self.namespace);
        object["kind"] == *request.kind
            && metadata["name"] == *request.name
            && namespace == request.namespace
    }

    fn quotes_stand_in(&self, object: &Value) -> bool {
        let is_quote = |text: &str| {
            text.contains(&self.stand_in) || text.contains(&STANDARD.encode(&self.stand_in))
        };
        is_quote(&object.to_string())
            || list_encoded_values(object).any(|value| is_quote(&decode_value(value)))
    }

    /// Returns what a `lookup` could not see, and the remedy. The words "the chart" come before it.
    fn describe_obstacle(&self, request: &LookupRequest, reason: Withheld) -> String {
        let LookupRequest {
            kind,
            namespace,
            name,
            ..
        } = request;
        match reason {
            Withheld::Scope if self.answers[request].kept_keys.is_some() => {
                format!("needs the values of Secret/{name}; use a token with the scope `secrets`")
            }
            Withheld::Scope => format!(
                "may not read Secret/{name}; use a token with the scope `secrets`, or keep its values with `kubectl \
                 annotate -n {namespace} secret {name} marea.dev/update=never`"
            ),
            Withheld::Permission => format!(
                "may not read Secret/{name}, which is not the task's; ask an operator to add it to the annotation \
                 {READ_PERMISSION} or marea.dev/take-over of the Namespace {namespace}, and use a token with the scope \
                 `secrets`"
            ),
            Withheld::SecretList => {
                "lists Secrets, but can read them only by name; set its values with --values"
                    .to_owned()
            }
            Withheld::Kind => {
                format!("looks up the kind {kind}, and finds none, because no task may contain it")
            }
            Withheld::Namespace => format!(
                "looks up the kind {kind} beyond the tenant's namespaces, and finds none there; set its values with --values"
            ),
        }
    }
}

/// Returns the objects without the annotations of their pods. A checksum there only replaces the pods.
fn list_compared(files: &[RenderedFile]) -> Vec<Value> {
    let mut objects: Vec<_> = files
        .iter()
        .flat_map(|file| parse_documents(&file.content))
        .collect();
    for object in &mut objects {
        if let Some(annotations) = object.pointer_mut("/spec/template/metadata/annotations") {
            annotations.take();
        }
    }
    objects
}

fn list_encoded_values(secret: &Value) -> impl Iterator<Item = &str> {
    secret["data"]
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(|(_, value)| value.as_str())
}

fn decode_value(value: &str) -> String {
    String::from_utf8_lossy(
        &STANDARD
            .decode(value.replace(['\n', '\r'], ""))
            .unwrap_or_default(),
    )
    .into_owned()
}
