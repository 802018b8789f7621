//! Reads a computation back from its manifests, so that a form can show it again.

use std::{collections::BTreeSet, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use document::duration;
use manifests::{
    annotations::{COMPUTATION, DEPENDS_ON, MAX_REPLICAS, NEEDS},
    parse_objects,
};
use serde_json::Value;
use task_model::{SourceFile, TaskName, TaskServer};

use crate::{
    Computation, InputFile, JobStart, Part, PartContainer, Workers, join_arguments,
    manifest_files::NO_PROGRESS_DEADLINE,
    pod::{RUN_VARIABLE, START_VARIABLE},
    scaling_rule::{IDLE_TIME, write_pace},
    write_next_run,
};

/// Returns the computation that has exactly these manifests. Returns `None` if a person has edited them in a way that
/// no field of a computation expresses.
pub fn read_manifests(files: &[SourceFile]) -> Option<Computation> {
    let mut objects = list_objects(files);
    upgrade_workers(&mut objects);
    let computation = ManifestReader { objects: &objects }.read()?;
    let written = write_next_run(&computation, files, JobStart::default()).ok()?;
    (list_objects(&written) == objects).then_some(computation)
}

/// Changes workers without the annotation [`COMPUTATION`], as stored tasks may have them, to today's form.
fn upgrade_workers(objects: &mut [Value]) {
    let Some(worker) = objects.iter_mut().find(|object| {
        object["kind"] == "Deployment" && object["metadata"]["annotations"][COMPUTATION].is_null()
    }) else {
        return;
    };

    if ![
        &worker["spec"],
        &worker["metadata"],
        &worker["metadata"]["annotations"],
    ]
    .into_iter()
    .all(|value| value.is_object() || value.is_null())
    {
        return;
    }

    worker["metadata"]["annotations"][COMPUTATION] = "programs".into();
    worker["spec"]["progressDeadlineSeconds"] = NO_PROGRESS_DEADLINE.into();
    if let Some(pod) = worker
        .pointer_mut("/spec/template/spec")
        .and_then(Value::as_object_mut)
    {
        pod.insert("shareProcessNamespace".to_owned(), true.into());
    }

    for rules in objects
        .iter_mut()
        .filter_map(|object| object.pointer_mut("/data/rules.yaml"))
    {
        *rules = rules
            .as_str()
            .unwrap_or_default()
            .replace("scale_down: {wait: 1m}", &write_pace(IDLE_TIME))
            .into();
    }
}

/// Returns true if the files contain all parts of the computation `name`, also if a person has edited them.
pub fn is_computation(name: &TaskName, files: &[SourceFile]) -> bool {
    let objects = list_objects(files);
    let has = |kind: &str, role: &str| {
        let name = format!("{name}-{role}");
        objects
            .iter()
            .any(|object| object["kind"] == kind && object["metadata"]["name"] == name)
    };
    has("Job", "splitter") && has("Deployment", "worker") && has("Job", "joiner")
}

/// Returns the id of the run in these manifests, and the start of its Jobs.
pub(crate) fn read_last_start(files: &[SourceFile]) -> Option<(String, JobStart)> {
    let objects = list_objects(files);
    let reader = ManifestReader { objects: &objects };
    let splitter = reader.find("splitter")?;
    let container = &splitter["spec"]["template"]["spec"]["containers"][0];

    let read = |name: &str| {
        let variable = container["env"]
            .as_array()?
            .iter()
            .find(|variable| variable["name"] == name)?;
        variable["value"].as_str().map(str::to_owned)
    };

    let dependency = splitter["metadata"]["annotations"][DEPENDS_ON].as_str();
    let after_workers = dependency.is_some_and(|dependency| dependency.ends_with("-worker"));
    Some((
        read(RUN_VARIABLE)?,
        JobStart {
            text: read(START_VARIABLE),
            after_workers,
        },
    ))
}

/// Returns the servers that the last run has asked for.
pub(crate) fn read_last_needs(files: &[SourceFile]) -> Option<BTreeSet<TaskServer>> {
    ManifestReader {
        objects: &list_objects(files),
    }
    .read_needs()
}

/// Returns all objects, sorted by name, because a person may have sorted or joined the files.
fn list_objects(files: &[SourceFile]) -> Vec<Value> {
    let mut objects: Vec<Value> = files
        .iter()
        .flat_map(|file| parse_objects(file).objects)
        .collect();
    objects.sort_by_cached_key(|object| object["metadata"]["name"].to_string());
    objects
}

struct ManifestReader<'o> {
    objects: &'o [Value],
}

impl ManifestReader<'_> {
    fn read(&self) -> Option<Computation> {
        let settings = self.find("settings")?;
        let splitter = &self.find("splitter")?["spec"];
        let container = &splitter["template"]["spec"]["containers"][0];
        let image = container["image"].as_str()?;
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let seconds = splitter["activeDeadlineSeconds"].as_u64();

        Some(Computation {
            name: settings["metadata"]["name"]
                .as_str()?
                .strip_suffix("-settings")?
                .parse()
                .ok()?,
            image: image.to_owned(),
            split: self.read_part("splitter", image)?,
            work: self.read_part("worker", image)?,
            join: self.read_part("joiner", image)?,
            workers: self.read_workers()?,
            set: serde_json::from_value(settings["data"].clone()).ok()?,
            cpu: text(&container["resources"]["requests"]["cpu"]),
            memory: text(&container["resources"]["requests"]["memory"]),
            gpu: self.read_gpus()?,
            time_limit: seconds.map(|seconds| duration::format(Duration::from_secs(seconds))),
            retries: splitter["backoffLimit"].as_u64()?.try_into().ok()?,
            needs: Some(self.read_needs()?),
            executable_inputs:
                splitter["template"]["spec"]["volumes"][0]["configMap"]["defaultMode"].is_number(),
            inputs: self.read_inputs()?,
        })
    }

    /// Returns the object whose name ends with a hyphen and the role.
    fn find(&self, role: &str) -> Option<&Value> {
        self.objects.iter().find(|object| {
            let name = object["metadata"]["name"].as_str();
            name.and_then(|name| name.rsplit_once('-'))
                .is_some_and(|(_, end)| end == role)
        })
    }

    fn read_part(&self, role: &str, default_image: &str) -> Option<Part> {
        let container = &self.find(role)?["spec"]["template"]["spec"]["containers"][0];
        let words = |key: &str| {
            serde_json::from_value::<Vec<String>>(container[key].clone()).unwrap_or_default()
        };
        let image = container["image"].as_str()?;
        let command = words("command");
        let args = words("args");
        if image == default_image && command.is_empty() && !args.is_empty() {
            return join_arguments(&args).map(Part::Arguments);
        }
        Some(Part::Container(PartContainer {
            image: image.to_owned(),
            command,
            args,
        }))
    }

    /// Returns the minimum, which is in the Deployment, and the maximum, which is in the scaling rule or an annotation.
    fn read_workers(&self) -> Option<Workers> {
        let worker = self.find("worker")?;
        let min = worker["spec"]["replicas"].as_u64()?.try_into().ok()?;
        let rule = self
            .find("scaling")
            .and_then(|map| map["data"]["rules.yaml"].as_str());
        let max = match rule {
            Some(rule) => rule.split_once(" max: ")?.1.split(',').next(),
            None => worker["metadata"]["annotations"][MAX_REPLICAS].as_str(),
        };
        Workers::new(min, max.map_or(Some(min), |max| max.parse().ok())?).ok()
    }

    fn read_gpus(&self) -> Option<u16> {
        let container = &self.find("worker")?["spec"]["template"]["spec"]["containers"][0];
        container["resources"]["limits"]["nvidia.com/gpu"]
            .as_u64()
            .unwrap_or_default()
            .try_into()
            .ok()
    }

    fn read_needs(&self) -> Option<BTreeSet<TaskServer>> {
        let needs = self.find("splitter")?["metadata"]["annotations"][NEEDS]
            .as_str()
            .unwrap_or_default();
        needs
            .split(',')
            .map(str::trim)
            .filter(|need| !need.is_empty())
            .map(|need| need.parse().ok())
            .collect()
    }

    fn read_inputs(&self) -> Option<Vec<InputFile>> {
        let Some(map) = self.find("input") else {
            return Some(vec![]);
        };
        let entries = |key: &str| map[key].as_object().into_iter().flatten();
        let texts =
            entries("data").map(|(name, text)| Some((name, text.as_str()?.as_bytes().to_vec())));
        let binaries = entries("binaryData")
            .map(|(name, text)| Some((name, STANDARD.decode(text.as_str()?).ok()?)));
        let inputs = texts.chain(binaries);
        inputs
            .map(|input| {
                input.map(|(name, content)| InputFile {
                    name: name.clone(),
                    content,
                })
            })
            .collect()
    }
}
