//! The nodes on which workers run, and the volumes that they mount.

use std::{
    collections::HashSet,
    path::{Component, Path},
    str::FromStr,
};

use manifests::annotations::SPOT_LABELS;
use serde_json::{Value, json};
use task_model::Problem;

use super::{CommandRun, PROGRAM_FOLDER, RUNNER_FOLDER};

/// Time for which a pod stays on a node that Kubernetes has given up. The default is five minutes.
const LOST_NODE_SECONDS: u32 = 5;
/// Maximum number of volumes, and of labels of nodes.
const MAX_ITEMS: usize = 16;
/// Folders that a worker needs for itself.
const OWN_FOLDERS: [&str; 6] = [
    RUNNER_FOLDER,
    PROGRAM_FOLDER,
    "/tmp",
    "/dev",
    "/proc",
    "/sys",
];

/// The argument of `--mount`.
pub(super) struct Mount {
    pub claim: String,
    pub path: String,
    pub is_read_only: bool,
}

impl FromStr for Mount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = || {
            format!(
                "`{text}`: expected the name of a claim and an absolute path, such as datasets:/data"
            )
        };

        let (claim, path) = text
            .strip_suffix(":ro")
            .unwrap_or(text)
            .split_once(':')
            .ok_or_else(expected)?;

        let mut parts = Path::new(path).components();
        let is_folder = parts.next() == Some(Component::RootDir)
            && parts.clone().next().is_some()
            && parts.all(|part| matches!(part, Component::Normal(_)));
        if !is_object_name(claim) || !is_folder || path.len() > 1_000 || path.contains([':', '\0'])
        {
            return Err(expected());
        }

        match OWN_FOLDERS
            .iter()
            .find(|own| Path::new(path).starts_with(own))
        {
            Some(own) => Err(format!(
                "`{text}`: a worker needs {own} itself; choose another path"
            )),
            None => Ok(Self {
                claim: claim.to_owned(),
                path: path.to_owned(),
                is_read_only: text.ends_with(":ro"),
            }),
        }
    }
}

fn is_name(text: &str, max_bytes: usize, is_letter: fn(&char) -> bool, signs: &str) -> bool {
    let is_end = |end: Option<char>| end.is_some_and(|c| is_letter(&c) || c.is_ascii_digit());
    text.len() <= max_bytes
        && is_end(text.chars().next())
        && is_end(text.chars().last())
        && text.chars().all(|c| is_end(Some(c)) || signs.contains(c))
}

fn is_object_name(text: &str) -> bool {
    is_name(text, 253, char::is_ascii_lowercase, "-.")
}

fn is_label(key: &str, value: &str) -> bool {
    let is_part = |text| is_name(text, 63, char::is_ascii_alphabetic, "-._");
    let (domain, name) = key.split_once('/').unwrap_or(("a", key));
    is_object_name(domain) && is_part(name) && (value.is_empty() || is_part(value))
}

/// Returns the tolerations by which a pod leaves a lost node soon.
pub(super) fn list_lost_node_tolerations() -> Vec<Value> {
    [
        "node.kubernetes.io/unreachable",
        "node.kubernetes.io/not-ready",
    ]
    .map(|key| {
        json!({
            "key": key,
            "operator": "Exists",
            "effect": "NoExecute",
            "tolerationSeconds": LOST_NODE_SECONDS,
        })
    })
    .into()
}

impl CommandRun {
    pub(super) fn list_mounts(&self) -> impl Iterator<Item = Mount> {
        self.options
            .mount
            .iter()
            .filter_map(|text| text.parse().ok())
    }

    pub(super) fn find_placement_problems(&self) -> Vec<Problem> {
        let mut faults: Vec<(&str, String)> = vec![];
        faults.extend(
            self.options
                .mount
                .iter()
                .filter_map(|text| Some(("mount", text.parse::<Mount>().err()?))),
        );

        let mut paths = HashSet::new();
        let twice = self
            .list_mounts()
            .find(|mount| !paths.insert(Path::new(&mount.path).to_owned()));
        faults.extend(
            twice.map(|mount| ("mount", format!("two volumes have the path {}", mount.path))),
        );

        let wrong = self
            .options
            .node
            .iter()
            .filter(|(key, value)| !is_label(key, value));
        faults.extend(
            wrong.map(|(key, value)| ("node", format!("`{key}={value}` is not a label of a node"))),
        );

        let counts = [
            ("mount", self.options.mount.len()),
            ("node", self.options.node.len()),
        ]
        .into_iter();
        faults.extend(
            counts
                .filter(|(_, count)| *count > MAX_ITEMS)
                .map(|(field, _)| (field, format!("expected at most {MAX_ITEMS}"))),
        );

        if self
            .options
            .pull_secret
            .as_deref()
            .is_some_and(|name| !is_object_name(name))
        {
            faults.push((
                "pull_secret",
                "expected the name of a Secret in the tenant's namespace, not a login".to_owned(),
            ));
        }

        faults
            .into_iter()
            .map(|(field, message)| Problem::error("invalid_name", message).at(field))
            .collect()
    }

    /// Adds to the spec of a worker's pod where it may run.
    pub(super) fn place_worker(&self, pod: &mut Value, prefers_spot: bool) {
        let mut tolerations = list_lost_node_tolerations();
        let tolerate =
            |key: &str| json!({"key": key, "operator": "Exists", "effect": "NoSchedule"});
        tolerations.extend((self.options.gpu > 0).then(|| tolerate("nvidia.com/gpu")));

        let select = |operator: &str| {
            SPOT_LABELS
                .map(|(key, value)| json!({"key": key, "operator": operator, "values": [value]}))
        };
        match self.options.spot.or(prefers_spot.then_some(true)) {
            Some(true) => {
                tolerations.extend(SPOT_LABELS.map(|(key, _)| tolerate(key)));
                let terms = select("In")
                    .map(|term| json!({"weight": 100, "preference": {"matchExpressions": [term]}}));
                pod["affinity"]["nodeAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"] =
                    terms.to_vec().into();
            }
            Some(false) => {
                pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
                    json!({"nodeSelectorTerms": [{"matchExpressions": select("NotIn")}]});
            }
            None => {}
        }

        pod["tolerations"] = tolerations.into();
        if !self.options.node.is_empty() {
            pod["nodeSelector"] = self.options.node.iter().cloned().collect();
        }
    }
}
