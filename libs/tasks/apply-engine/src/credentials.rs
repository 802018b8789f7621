//! Credentials of a task on the servers for tasks (RabbitMQ, Redis and object storage), and their form in the cluster.
//! Pure.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use task_model::Revision;
use task_model::annotations::CREDENTIALS;

use crate::{desired::DesiredObject, view};

/// Credentials of a task on the servers for tasks. Without `Debug`, so that no log contains them.
#[derive(Clone)]
pub struct Credentials {
    /// Newest revision that asked for new credentials; 1 if none did.
    pub generation: Revision,
    /// Environment variables of the pods.
    pub variables: BTreeMap<String, String>,
}

impl Credentials {
    /// Builds the Secret. It has no task label, so lists, prunes and reports do not contain it, and the garbage
    /// collector deletes it with its owner.
    pub(crate) fn to_secret(&self, name: &str, namespace: &str, owner: &Value) -> Value {
        let encoded = self
            .variables
            .iter()
            .map(|(name, value)| (name.clone(), STANDARD.encode(value)));
        json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {
                "name": name, "namespace": namespace,
                "annotations": {CREDENTIALS: self.generation.to_string()},
                "ownerReferences": [owner],
            },
            "type": "Opaque",
            "data": encoded.collect::<BTreeMap<_, _>>(),
        })
    }

    /// Reads a live Secret. Skips values that are not text, which only somebody else can have written.
    pub(crate) fn from_secret(secret: &Value) -> Self {
        Self {
            generation: view::annotation(secret, CREDENTIALS)
                .parse()
                .unwrap_or_default(),
            variables: secret["data"]
                .as_object()
                .into_iter()
                .flatten()
                .filter_map(|(name, value)| {
                    let bytes = STANDARD.decode(value.as_str()?).ok()?;
                    Some((name.clone(), String::from_utf8(bytes).ok()?))
                })
                .collect(),
        }
    }

    /// Adds the generation to the pod template of a Deployment or StatefulSet.
    pub(crate) fn mark_template(&self, manifest: &mut Value) {
        let metadata = &mut manifest["spec"]["template"]["metadata"];
        metadata["annotations"][CREDENTIALS] = self.generation.to_string().into();
    }
}

/// Returns true if pods of the object read the Secret.
pub(crate) fn reads_secret(desired: &DesiredObject, secret: &str) -> bool {
    desired.kind.template.is_some() && view::contains_text(&desired.manifest["spec"], secret)
}
