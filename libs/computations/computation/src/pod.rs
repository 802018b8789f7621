//! Pods of a computation.

use manifests::to_yaml;
use serde_json::{Map, Value, json};

use crate::{Computation, PartContainer};

/// Environment variable with the id of a run.
pub(crate) const RUN_VARIABLE: &str = "MAREA_RUN";
/// Environment variable that makes a Job run again.
pub(crate) const START_VARIABLE: &str = "MAREA_START";

/// Pod template of a part.
pub(crate) struct PodTemplate<'c> {
    pub computation: &'c Computation,
    /// Id of the run. Another one makes Kubernetes start the pods again.
    pub run: &'c str,
    /// Value of [`START_VARIABLE`], if the pod has it.
    pub start: Option<&'c str>,
    /// Name of the container.
    pub role: &'static str,
    pub container: &'c PartContainer,
    /// Setting that only this kind of pod has, as a line of YAML.
    pub setting: &'static str,
    /// Number of GPUs.
    pub gpus: u16,
}

impl PodTemplate<'_> {
    /// Returns the `spec` of the template as YAML.
    pub(crate) fn write_spec(&self) -> String {
        let Self {
            computation,
            run,
            role,
            container,
            setting,
            ..
        } = self;

        let name = &computation.name;
        let image = write_scalar(&container.image);
        let run = write_scalar(run);

        let words = [("command", &container.command), ("args", &container.args)];
        let words = words.into_iter().filter(|(_, words)| !words.is_empty());
        let program: String = words
            .map(|(key, words)| write_lines(&json!({key: words}), 8))
            .collect();

        let resources = self.write_resources();
        let (mounts, volumes) = self.write_volumes();
        let start = self.start.map(write_start).unwrap_or_default();

        format!(
            "    spec:
      {setting}
      securityContext:
        runAsNonRoot: true
        # Remove this line if the image has a user of its own.
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: {role}
        image: {image}
{program}        env:
        # Id of the run. Change it in all pods together with a program, a setting or an input file, so that they run
        # again and do not find the results of the last run.
        - name: {RUN_VARIABLE}
          value: {run}
{start}        envFrom:
        - configMapRef:
            name: {name}-settings
{resources}        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
{mounts}{volumes}"
        )
    }

    fn write_resources(&self) -> String {
        let resources = encode_resources(
            self.computation.cpu.as_deref(),
            self.computation.memory.as_deref(),
            self.gpus,
        );
        if resources.is_empty() {
            String::new()
        } else {
            write_lines(&json!({"resources": resources}), 8)
        }
    }

    /// Returns the mount of the input files, and its volume.
    fn write_volumes(&self) -> (String, String) {
        if self.computation.inputs.is_empty() {
            return (String::new(), String::new());
        }
        let mut volume = json!({"name": "input", "configMap": {"name": format!("{}-input", self.computation.name)}});
        if self.computation.executable_inputs {
            volume["configMap"]["defaultMode"] = 0o755.into();
        }
        let mount = json!({"name": "input", "mountPath": "/input"});
        (
            write_lines(&json!({"volumeMounts": [mount]}), 8),
            write_lines(&json!({"volumes": [volume]}), 6),
        )
    }
}

/// Returns the resources of a container. CPU has no limit, so that a pod can use what others leave.
pub(crate) fn encode_resources(
    cpu: Option<&str>,
    memory: Option<&str>,
    gpus: u16,
) -> Map<String, Value> {
    let amounts = [("cpu", cpu), ("memory", memory)];
    let requests = amounts
        .into_iter()
        .filter_map(|(key, amount)| Some((key.to_owned(), json!(amount?))));
    let requests: Map<String, Value> = requests.collect();

    let mut limits: Map<String, Value> = memory
        .iter()
        .map(|amount| ("memory".to_owned(), json!(amount)))
        .collect();
    if gpus > 0 {
        limits.insert("nvidia.com/gpu".to_owned(), json!(gpus));
    }

    let groups = [("requests", requests), ("limits", limits)]
        .into_iter()
        .filter(|(_, group)| !group.is_empty());
    groups
        .map(|(key, group)| (key.to_owned(), group.into()))
        .collect()
}

fn write_start(start: &str) -> String {
    let value = write_scalar(start);
    format!(
        "        # Another text makes this Job run again with the same values.
        - name: {START_VARIABLE}
          value: {value}
"
    )
}

/// Returns a map as YAML, with this number of spaces in front of each line.
pub(crate) fn write_lines(map: &Value, indent: usize) -> String {
    to_yaml(map)
        .split_terminator('\n')
        .map(|line| {
            if line.is_empty() {
                "\n".to_owned()
            } else {
                format!("{:indent$}{line}\n", "")
            }
        })
        .collect()
}

/// Returns a text as YAML on one line.
fn write_scalar(text: &str) -> String {
    to_yaml(&text.into()).trim_end_matches('\n').to_owned()
}
