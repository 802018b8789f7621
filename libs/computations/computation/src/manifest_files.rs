//! Writes the manifests, in the order and with the comments that help a person to continue by hand.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use manifests::annotations::{COMPUTATION, DEPENDS_ON, NEEDS, REPLACE};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use task_model::{SourceFile, TaskServer, text::is_invisible};

use crate::{
    Computation, InputFile, JobStart, PartContainer,
    part::PartContainers,
    pod::{PodTemplate, write_lines},
    scaling_rule::{write_scaling_annotations, write_scaling_rule},
};

/// Files of every computation.
pub(crate) const FILE_NAMES: [&str; 4] = [
    "settings.yaml",
    "splitter.yaml",
    "worker.yaml",
    "joiner.yaml",
];
/// File with the input files.
const INPUT_FILE_NAME: &str = "input.yaml";
/// Value of `progressDeadlineSeconds` that Kubernetes treats as no deadline. Workers may wait for room for any time.
pub(crate) const NO_PROGRESS_DEADLINE: i32 = i32::MAX;
/// Bytes of the hash that identifies a run.
const RUN_ID_BYTES: usize = 4;

/// Writes the manifests of one computation.
pub(crate) struct ManifestWriter<'c> {
    computation: &'c Computation,
    parts: &'c PartContainers,
    run: String,
    start: JobStart,
}

impl<'c> ManifestWriter<'c> {
    /// Creates a writer for a computation without problems. `choose_start` receives the id of the run.
    pub(crate) fn new(
        computation: &'c Computation,
        parts: &'c PartContainers,
        choose_start: impl FnOnce(&str) -> JobStart,
    ) -> Self {
        let run = identify_run(computation, parts);
        Self {
            computation,
            parts,
            start: choose_start(&run),
            run,
        }
    }

    /// Returns all files.
    pub(crate) fn write_files(&self) -> Vec<SourceFile> {
        let contents = [
            self.write_settings(),
            self.write_splitter(),
            self.write_worker(),
            self.write_joiner(),
        ];
        let files = FILE_NAMES
            .into_iter()
            .zip(contents)
            .chain(self.write_inputs().map(|text| (INPUT_FILE_NAME, text)));
        files
            .map(|(name, content)| SourceFile {
                name: name.to_owned(),
                content,
            })
            .collect()
    }

    fn write_settings(&self) -> String {
        let Computation { name, set, .. } = self.computation;
        let data = write_lines(&json!({"data": set}), 0);
        format!(
            "# Settings: environment variables of all pods. After a change, the computation runs again only if you also
# change MAREA_RUN in the other files.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {name}-settings
{data}"
        )
    }

    /// Returns the splitter, which waits for the workers of the last run if [`JobStart::after_workers`] is set.
    fn write_splitter(&self) -> String {
        let dependency = format!("{DEPENDS_ON}: Deployment/{}-worker", self.computation.name);
        let (advice, annotation) = if self.start.after_workers {
            let reason = "The splitter waits for new workers, because those of the last run could take its pieces";
            (
                String::new(),
                format!("    # {reason}.\n    {dependency}\n"),
            )
        } else {
            let reason = "Otherwise, workers of the last run could take new pieces";
            let advice = format!(
                "# Before you change these files, add the annotation `{dependency}`.\n# {reason}.\n"
            );
            (advice, String::new())
        };
        let job = self.write_job("splitter", &self.parts.split, &annotation);
        format!(
            "# Splitter: divides the work into pieces, with one message per piece in the queue `work`.\n{advice}{job}"
        )
    }

    fn write_joiner(&self) -> String {
        let dependency = format!("    {DEPENDS_ON}: Job/{}-splitter\n", self.computation.name);
        let job = self.write_job("joiner", &self.parts.join, &dependency);
        format!(
            "# Joiner: waits for the results of all pieces, and stores the result of the computation as `result`
# with any extension. The task is DONE when the joiner has ended.
{job}"
        )
    }

    /// Returns a Job. `annotations` are further lines of its annotations.
    fn write_job(
        &self,
        role: &'static str,
        container: &PartContainer,
        annotations: &str,
    ) -> String {
        let Computation {
            name,
            retries,
            time_limit,
            ..
        } = self.computation;

        let seconds = time_limit
            .as_deref()
            .and_then(document::duration::parse_positive)
            .map(|limit| limit.as_secs());
        let deadline = seconds
            .map(|n| format!("  activeDeadlineSeconds: {n}\n"))
            .unwrap_or_default();

        // Each attempt gets a new pod, so that the logs of a failed one remain.
        let template = self.template(role, container, "restartPolicy: Never", 0);
        let pod = PodTemplate {
            start: self.start.text.as_deref(),
            ..template
        }
        .write_spec();
        let needs = self.write_needs();

        format!(
            "apiVersion: batch/v1
kind: Job
metadata:
  name: {name}-{role}
  annotations:
{needs}{annotations}    # A new revision replaces the Job while it runs.
    {REPLACE}: \"true\"
spec:
  backoffLimit: {retries}
{deadline}  # A pod that its node had to stop does not count as a failed attempt.
  podFailurePolicy:
    rules:
    - action: Ignore
      onPodConditions:
      - type: DisruptionTarget
        status: \"True\"
  template:
{pod}"
        )
    }

    fn write_worker(&self) -> String {
        let Computation {
            name, workers, gpu, ..
        } = self.computation;

        let rule = write_scaling_rule(self.computation);
        let scaling = write_scaling_annotations(self.computation);
        let annotations = self.write_needs() + &scaling;

        // Enough for most pieces of work. RabbitMQ gives those of a killed worker to another one.
        let grace = "terminationGracePeriodSeconds: 60
      # As process 1, a program without a handler would ignore SIGTERM, and keep its room for the whole grace period.
      shareProcessNamespace: true";
        let pod = self
            .template("worker", &self.parts.work, grace, *gpu)
            .write_spec();
        let replicas = workers.min();

        format!(
            "# Workers: take pieces of work, and acknowledge each one when its result is stored. After SIGTERM, a
# worker has the grace period to finish its piece.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}-worker
  annotations:
    # A full cluster means waiting, and a failure stops all pods.
    {COMPUTATION}: programs
{annotations}spec:
  replicas: {replicas}
  progressDeadlineSeconds: {NO_PROGRESS_DEADLINE}
  # The workers of one run end before those of the next one start.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: {name}-worker
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {name}-worker
{pod}{rule}"
        )
    }

    fn template<'t>(
        &'t self,
        role: &'static str,
        container: &'t PartContainer,
        setting: &'static str,
        gpus: u16,
    ) -> PodTemplate<'t> {
        PodTemplate {
            computation: self.computation,
            run: &self.run,
            start: None,
            role,
            container,
            setting,
            gpus,
        }
    }

    /// Returns the annotation with the servers that Marea provides.
    fn write_needs(&self) -> String {
        let needs = self.computation.list_needs();
        let names: Vec<&str> = needs.into_iter().map(TaskServer::as_str).collect();
        if names.is_empty() {
            String::new()
        } else {
            format!("    {NEEDS}: {}\n", names.join(", "))
        }
    }

    /// Returns the ConfigMap with the input files. Text stays readable.
    fn write_inputs(&self) -> Option<String> {
        let Computation { name, inputs, .. } = self.computation;
        let mut data = Map::new();
        let mut binary = Map::new();

        for InputFile { name, content } in inputs {
            match std::str::from_utf8(content)
                .ok()
                .filter(|text| is_readable(text))
            {
                Some(text) => data.insert(name.clone(), text.into()),
                None => binary.insert(name.clone(), STANDARD.encode(content).into()),
            };
        }

        let maps = [("data", data), ("binaryData", binary)]
            .into_iter()
            .filter(|(_, map)| !map.is_empty());
        let maps: String = maps
            .map(|(key, map)| write_lines(&json!({key: map}), 0))
            .collect();

        let text = format!(
            "# Input files, which all pods find in the folder /input.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {name}-input
{maps}"
        );
        (!inputs.is_empty()).then_some(text)
    }
}

fn is_readable(text: &str) -> bool {
    text.chars()
        .all(|c| matches!(c, '\n' | '\r' | '\t') || !is_invisible(c))
}

/// Returns the id of the run: a hash of everything that may change the result.
pub(crate) fn identify_run(computation: &Computation, parts: &PartContainers) -> String {
    let PartContainers { split, work, join } = parts;
    let program: Value = json!([split, work, join, computation.set]);
    let mut hasher = Sha256::new_with_prefix(program.to_string());
    let mut inputs: Vec<&InputFile> = computation.inputs.iter().collect();
    // The order in which they were passed changes nothing.
    inputs.sort_unstable_by_key(|input| &input.name);
    for InputFile { name, content } in inputs {
        hasher.update(name);
        hasher.update(content.len().to_le_bytes());
        hasher.update(content);
    }
    hex::encode(&hasher.finalize()[..RUN_ID_BYTES])
}
