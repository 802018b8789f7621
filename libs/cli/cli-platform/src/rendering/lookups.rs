//! Decides from what a chart has looked up whether its output can be trusted. Pure.

use std::{cmp::Reverse, collections::BTreeMap, path::Path};

use bstr::ByteSlice as _;
use cli_base::failure::Failure;
use jiff::Timestamp;
use manifests::{
    REDACTED, SecretCopies,
    annotations::{KEEP_VALUES, REPLACE_VALUES},
    is_never_updated, list_places,
};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use task_model::api::{LookupAnswer, LookupRequest, READ_PERMISSION, Withheld};

use super::objects::{
    add_to_annotation, align_objects, find_key, is_checksum, is_time, list_forms, mark_generated,
    read_text, read_text_by_path,
};

/// Shorter values, such as `true` or `5`, would be masked in the wrong places.
pub(super) const MIN_MASKED_LENGTH: usize = 4;

/// Remedies for a Secret that the task may not read.
pub(super) const FOREIGN_SECRET: &str = "it is not the task's. If a live task has it, change it there, or give yours \
    another name. If a deleted task has kept it, add --take-over. Otherwise ask an operator to list it in the annotation \
    marea.dev/take-over of its Namespace";

/// Calls of `lookup` during a rendering.
#[derive(Default)]
pub(super) struct Lookups {
    pub answers: BTreeMap<LookupRequest, LookupAnswer>,
    /// Namespace of the objects that name none.
    pub namespace: String,
    /// Beginning of each value that Helm has got instead of that of a Secret.
    pub stand_in: String,
    /// Key of the endpoint, which Helm's errors may quote.
    pub key: String,
    /// Time of the rendering.
    pub now: Timestamp,
}

/// Returns the value that Helm gets instead of that of a Secret's key.
pub(super) fn write_stand_in(beginning: &str, secret: &LookupRequest, key: &str) -> String {
    let hash = Sha256::digest(format!("{}/{}/{key}", secret.namespace, secret.name));
    format!("{beginning}{}", hex::encode(&hash[..6]))
}

/// Returns true if the answer may lack an object that Helm would find with an administrator's rights. The tenant's
/// namespaces count as the whole cluster, and the server decides about the task's own Namespace.
pub(super) fn is_incomplete(
    request: &LookupRequest,
    answer: &LookupAnswer,
    namespace: &str,
) -> bool {
    match answer.withheld {
        Some(Withheld::Namespace) => !request.namespace.is_empty(),
        Some(Withheld::Kind) => {
            (request.kind.as_str(), request.name.as_str()) != ("Namespace", namespace)
        }
        withheld => withheld.is_some(),
    }
}

impl Lookups {
    /// Hides the key and the values of Secrets in Helm's output, and adds the remedy if a Secret was withheld.
    pub(super) fn explain_failure(&self, failure: Failure) -> Failure {
        let read = self.list_read_values();
        let mut hidden = vec![self.key.clone()];
        for value in read
            .iter()
            .map(|(_, value)| &value[..])
            .chain(self.list_copied_values())
        {
            for form in list_forms(value) {
                hidden.extend(
                    form.to_str_lossy()
                        .lines()
                        .map(|line| line.trim().to_owned()),
                );
            }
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
                let obstacle = describe_obstacle(request, reason);
                masked.map_text(|text| {
                    let separator = if text.contains('\n') { "\n" } else { "; " };
                    format!("{text}{separator}the chart {obstacle}")
                })
            }
            None => masked,
        }
    }

    /// Returns true if a `lookup` has seen less than an administrator would.
    pub(super) fn is_incomplete(&self) -> bool {
        self.list_withheld().next().is_some()
    }

    /// Returns true if Helm has got stand-ins for the values of a Secret.
    pub(super) fn has_stand_ins(&self) -> bool {
        self.answers.values().any(|answer| answer.keys.is_some())
    }

    /// Fails if the objects depend on something that `lookup` has not seen. `guessed` comes from a rendering with other
    /// guesses about that; `None` if it has failed. Only a Secret that passes its own values on may differ.
    pub(super) fn refuse_guesses(
        &self,
        chart: &Path,
        objects: &[Value],
        again: &[Value],
        guessed: Option<&[Value]>,
    ) -> Result<(), Failure> {
        let is_independent = guessed.is_some_and(|guessed| {
            let aligned = align_objects(objects, guessed);
            guessed.len() == objects.len()
                && (0..objects.len()).all(|index| {
                    self.is_independent(&objects[index], &again[index], &aligned[index])
                })
        });
        if is_independent {
            return Ok(());
        }

        let obstacles: Vec<_> = self
            .list_withheld()
            .map(|(request, reason)| describe_obstacle(request, reason))
            .collect();
        Err(Failure::failed(format!(
            "nothing was sent, because values would be wrong: {} {}",
            chart.display(),
            obstacles.join(". It also ")
        )))
    }

    fn is_independent(&self, object: &Value, again: &Value, guessed: &Value) -> bool {
        let own = self.find_own_secret(object);
        if own.is_some_and(|(_, answer)| answer.kept_keys.is_some() || is_never_updated(object)) {
            return true;
        }

        let places = list_places(object);
        places.len() == list_places(guessed).len()
            && places.iter().all(|place| {
                let text = read_text(object, &place.pointer).unwrap_or_default();
                let is_passed_on =
                    own.zip(find_key(object, place))
                        .is_some_and(|((request, _), key)| {
                            text == write_stand_in(&self.stand_in, request, key).as_bytes()
                        });
                let [first, again, guessed] =
                    [object, again, guessed].map(|version| version.pointer(&place.pointer));

                is_passed_on
                    || is_checksum(object, place)
                    || self.differs_by_time(first, guessed)
                    || (!self.quotes_stand_in(&text) && (first == guessed || first != again))
            })
    }

    /// Fails if the chart has copied a value that the server has hidden from it.
    pub(super) fn refuse_hidden_copies(
        &self,
        chart: &Path,
        objects: &[Value],
    ) -> Result<(), Failure> {
        let is_hidden = |object: &Value| object.to_string().contains(REDACTED);
        if self.list_objects().any(is_hidden) && objects.iter().any(is_hidden) {
            return Err(Failure::failed(format!(
                "nothing was sent, because {} copies the value of a Secret from another object, where it is hidden; look \
                 that object up by name, and use a token with the scope `secrets`",
                chart.display()
            )));
        }
        Ok(())
    }

    /// Marks the keys that a Secret passes on from its live version as generated, and returns true if there are any. `disguised`
    /// has the objects with stand-ins for the values that were read.
    pub(super) fn mark_passed_keys(&self, objects: &mut [Value], disguised: &[Value]) -> bool {
        let mut has_marked = false;
        for (object, disguised) in objects.iter_mut().zip(disguised) {
            let Some((request, answer)) = self.find_own_secret(object) else {
                continue;
            };

            for place in list_places(object) {
                let Some((key, text)) =
                    find_key(object, &place).zip(read_text(object, &place.pointer))
                else {
                    continue;
                };

                let stand_in = write_stand_in(&self.stand_in, request, key).into_bytes();
                let is_passed_on =
                    match (answer.objects.first(), read_text(disguised, &place.pointer)) {
                        (None, _) => text == stand_in,
                        (Some(_), Some(disguised)) => disguised == stand_in,
                        (Some(live), None) => {
                            read_text_by_path(live, &place).as_ref() == Some(&text)
                        }
                    };

                if is_passed_on {
                    let treatment = if answer.keys.is_some() {
                        KEEP_VALUES
                    } else {
                        REPLACE_VALUES
                    };
                    mark_generated(object, key);
                    add_to_annotation(object, treatment, key);
                    has_marked = true;
                } else if self.quotes_stand_in(&text) {
                    // No revert may apply a stand-in, even if the Secret is no longer marked as never updated.
                    add_to_annotation(object, KEEP_VALUES, key);
                }
            }
        }
        has_marked
    }

    /// Returns the values of the Secrets that the chart has read, each after its stand-in.
    pub(super) fn list_read_values(&self) -> Vec<(String, Vec<u8>)> {
        let mut values = vec![];
        for (request, answer) in self
            .answers
            .iter()
            .filter(|(request, _)| request.kind == "Secret")
        {
            for secret in &answer.objects {
                for key in secret["data"]
                    .as_object()
                    .into_iter()
                    .flat_map(|data| data.keys())
                {
                    let value = read_text(secret, &format!("/data/{key}")).unwrap_or_default();
                    values.push((write_stand_in(&self.stand_in, request, key), value));
                }
            }
        }
        values
    }

    /// Returns the values of Secrets that the chart has read from copies in other objects.
    pub(super) fn list_copied_values(&self) -> Vec<&[u8]> {
        let mut values = vec![];
        for object in self.list_objects() {
            values.extend(
                SecretCopies::read(object)
                    .unwrap_or_default()
                    .list_values(object),
            );
        }
        values.into_iter().map(str::as_bytes).collect()
    }

    /// Returns the values of the Secrets that the chart reads and does not define; `None` if one is withheld.
    pub(super) fn join_foreign_values(&self, objects: &[Value]) -> Option<Vec<u8>> {
        let mut values = vec![];
        for (request, answer) in self
            .answers
            .iter()
            .filter(|(request, _)| request.kind == "Secret")
        {
            if objects.iter().any(|object| self.is_named(object, request)) {
                continue;
            }
            if answer.keys.is_some() {
                return None;
            }

            values.extend(
                answer
                    .objects
                    .iter()
                    .flat_map(|secret| secret["data"].to_string().into_bytes()),
            );
        }
        Some(values)
    }

    /// Returns the lookups of the Secrets that the chart defines itself.
    pub(super) fn list_own_secrets(&self, objects: &[Value]) -> Vec<LookupRequest> {
        let own = objects
            .iter()
            .filter_map(|object| self.find_own_secret(object));
        own.map(|(request, _)| request.clone()).collect()
    }

    pub(super) fn list_secrets(&self) -> Vec<LookupRequest> {
        let requests = self.answers.keys();
        let secrets = requests.filter(|request| request.kind == "Secret");
        secrets.cloned().collect()
    }

    /// Returns true if two values differ only because a second has passed between the renderings.
    pub(super) fn differs_by_time(&self, one: Option<&Value>, other: Option<&Value>) -> bool {
        let [one, other] =
            [one, other].map(|value| value.map(Value::to_string).unwrap_or_default());
        one != other
            && !self.quotes_stand_in(one.as_bytes())
            && is_time(one.as_bytes(), other.as_bytes(), self.now)
    }

    pub(super) fn quotes_stand_in(&self, text: &[u8]) -> bool {
        !self.stand_in.is_empty()
            && list_forms(self.stand_in.as_bytes())
                .iter()
                .any(|form| text.contains_str(form))
    }

    fn find_own_secret(&self, object: &Value) -> Option<(&LookupRequest, &LookupAnswer)> {
        self.answers
            .iter()
            .find(|(request, _)| request.kind == "Secret" && self.is_named(object, request))
    }

    fn list_objects(&self) -> impl Iterator<Item = &Value> {
        self.answers.values().flat_map(|answer| &answer.objects)
    }

    fn list_withheld(&self) -> impl Iterator<Item = (&LookupRequest, Withheld)> {
        self.answers
            .iter()
            .filter(|(request, answer)| is_incomplete(request, answer, &self.namespace))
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
}

/// Returns what a `lookup` could not see, and the remedy. The words "the chart" come before it.
fn describe_obstacle(request: &LookupRequest, reason: Withheld) -> String {
    let LookupRequest {
        kind,
        namespace,
        name,
        ..
    } = request;
    let other_way = "set the result with --values, or apply the output of `helm template`";

    match reason {
        Withheld::Scope => {
            format!("needs the values of Secret/{name}; use a token with the scope `secrets`")
        }
        Withheld::Permission => format!(
            "may not read Secret/{name}: {FOREIGN_SECRET}, or in {READ_PERMISSION} to let the chart only read it"
        ),
        Withheld::SecretList => {
            format!("lists Secrets, but can read them only by name; {other_way}")
        }
        Withheld::Kind => {
            format!("looks up the kind {kind}, which no task may contain; {other_way}")
        }
        Withheld::Namespace => {
            format!(
                "looks up the kind {kind} in `{namespace}`, which is not a namespace of the tenant; {other_way}"
            )
        }
    }
}
