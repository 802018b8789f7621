//! Turns the server's answer to a `lookup` into the one that Helm gets. Pure.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Map, Value, json};
use task_model::api::{LookupAnswer, LookupRequest};

use crate::{
    options::RegenerateTarget,
    rendering::lookups::{is_incomplete, write_stand_in},
};

/// Change to the answers, whose effect on the output shows what depends on them.
#[derive(Default)]
pub(in crate::rendering) enum Disguise {
    #[default]
    None,
    /// Withheld Secrets have other stand-ins, and all that the chart may not see exists.
    OtherGuesses,
    /// The Secrets that the chart may read have stand-ins too.
    StandIns,
    /// These objects do not exist.
    Without(Vec<LookupRequest>),
}

/// Removes the values that the chart has to generate again.
pub(super) fn remove_regenerated(
    request: &LookupRequest,
    answer: &mut LookupAnswer,
    targets: &[RegenerateTarget],
) {
    let name = format!("{}/{}", request.kind, request.name);
    if targets.iter().any(|target| target.covers(&name, None)) {
        *answer = LookupAnswer::default();
    }

    let is_kept = |key: &str| !targets.iter().any(|target| target.covers(&name, Some(key)));
    if let Some(keys) = &mut answer.keys {
        keys.retain(|key| is_kept(key));
    }
    if let Some(Value::Object(data)) = answer
        .objects
        .first_mut()
        .and_then(|object| object.get_mut("data"))
    {
        data.retain(|key, _| is_kept(key));
    }
}

/// Returns the object or the list. A withheld Secret has stand-ins, which begin with `stand_in`, because some charts
/// refuse an upgrade without values. `own_namespace` is that of the release.
pub(super) fn write_answer(
    request: &LookupRequest,
    mut answer: LookupAnswer,
    disguise: &Disguise,
    stand_in: &str,
    own_namespace: &str,
) -> Option<Value> {
    let LookupRequest {
        api_version,
        kind,
        namespace,
        name,
        ..
    } = request;
    let is_guess = matches!(disguise, Disguise::OtherGuesses);
    let write_data = |keys: Vec<String>| {
        let beginning = if is_guess {
            stand_in.chars().rev().collect()
        } else {
            stand_in.to_owned()
        };
        let values = keys.into_iter().map(|key| {
            let value = STANDARD.encode(write_stand_in(&beginning, request, &key));
            (key, Value::from(value))
        });
        Value::from(values.collect::<Map<_, _>>())
    };

    match (disguise, answer.keys.take()) {
        (Disguise::Without(absent), _) if absent.contains(request) => return None,
        (_, Some(keys)) => {
            let metadata = json!({"name": name, "namespace": namespace});
            return Some(
                json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "data": write_data(keys)}),
            );
        }
        (Disguise::OtherGuesses, None) if is_incomplete(request, &answer, own_namespace) => {
            // Texts instead of maps, so that a template fails if it reads a field.
            let guess = json!({"apiVersion": api_version, "kind": kind, "metadata": "?", "data": "?", "spec": "?", "status": "?"});
            answer.objects.push(guess);
        }
        (Disguise::StandIns, None) if kind == "Secret" => {
            for secret in &mut answer.objects {
                let keys = secret["data"]
                    .as_object()
                    .into_iter()
                    .flat_map(|data| data.keys().cloned());
                secret["data"] = write_data(keys.collect());
            }
        }
        _ => {}
    }

    if name.is_empty() {
        Some(
            json!({"apiVersion": api_version, "kind": format!("{kind}List"), "metadata": {}, "items": answer.objects}),
        )
    } else {
        answer.objects.into_iter().next()
    }
}
