//! The rules of a history, and the model that checks them on each change of the cluster and after each `DONE`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde_json::Value;
use task_model::{Problem, Rendered};

use super::{
    application::VARIABLE,
    objects::{
        Objects, PodView, count_ready_pods, extract_content, has_condition, is_terminating,
        name_object, needs, of_kind, selects, text, view_pod,
    },
    reach::Reach,
    status::is_own,
};

/// The check and the hook that wait for the new pods.
pub const LATE_JOBS: [&str; 2] = ["Job/smoke", "Job/warm"];

/// Secret with a generated value, which comes and goes with the claim `files`.
pub const GENERATED_SECRET: &str = "Secret/files-key";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// After `DONE`, objects equal those of a first installation, or a warning names them.
    ObjectsAsInstalled,
    /// The same for the images and variables of pods.
    PodsAsInstalled,
    /// The same for those that each Job has last succeeded with.
    JobsAsInstalled,
    /// No pod sees a revision's image or settings before the Jobs that it waits for have succeeded.
    JobsComeFirst,
    /// A check or a hook after the release starts only when pods with the image and settings of its revision are ready.
    LateJobsSeeNewPods,
    /// A trial never leaves a Service with fewer ready pods than a rolling update would.
    ServicesKeepPods,
    /// A Service selects both sets of pods before it drops one.
    ServicesOverlap,
    /// No warning says that a Job ran before a change that it has seen.
    WarningsAreTrue,
    /// Nothing that a live object needs is deleted unasked.
    NeededObjectsStay,
    /// No volume claim and no generated value goes unless somebody has asked for it.
    DataStays,
    /// `prune_volumes` leaves neither.
    DataGoesWhenAsked,
    /// Whenever a command has ended or waits for a person, the status lists exactly the task's objects.
    StatusListsObjects,
    CrashChangesNothing,
    WritesStop,
    CommandsEnd,
    /// Good files become `DONE`, unless they meet an edit that no revision has adopted.
    GoodFilesSucceed,
    /// A revision replaces no pods that would see the same things again.
    PodsStay,
    /// A revert goes to the last healthy revision with other files.
    RevertGoesBack,
    /// Only new files and `rerun` run a Job, and a hook for installing never runs against a live application.
    JobsRunWhenAsked,
}

#[derive(Debug, Clone)]
pub struct Violation {
    pub rule: Rule,
    pub detail: String,
}

impl Rule {
    pub fn broken(self, detail: impl Into<String>) -> Violation {
        Violation {
            rule: self,
            detail: detail.into(),
        }
    }
}

/// What the command in progress may do.
#[derive(Default)]
pub struct Expectation {
    /// Spec of the Job that the new pods wait for.
    pub awaited_job: Option<Value>,
    /// What the pods see that [`LATE_JOBS`] wait for.
    pub checked_view: PodView,
    /// Number of ready pods that a rolling update would leave to each Service.
    pub ready_pods: BTreeMap<String, usize>,
    pub may_delete_all: bool,
    pub may_delete_data: bool,
    pub forbidden_jobs: Vec<&'static str>,
}

#[derive(Default)]
pub struct Model {
    pub objects: Objects,
    pub violation: Option<Violation>,
    pub reach: Reach,
    expected: Expectation,
    /// What each pod has seen at its start, by uid.
    views: BTreeMap<String, PodView>,
    /// Templates of pods that existed before the command. Kubernetes may start such pods at any time.
    earlier_templates: BTreeSet<String>,
    /// What each Job has last succeeded with, by [`identify_job`].
    results: BTreeMap<String, PodView>,
    /// Number of Jobs that were created, by name.
    pub runs: BTreeMap<String, u32>,
    has_seen_copy: bool,
    /// Specs of `migrate` that have started since the last change of the settings that it reads, by [`identify_job`].
    current_migrations: BTreeSet<String>,
}

fn identify_job(spec: &Value) -> String {
    let template = &spec["template"];
    let outcome = &template["metadata"]["annotations"][sandbox::names::OUTCOME];
    format!(
        "{} {} {outcome}",
        template["metadata"]["labels"]["app"], template["spec"]["containers"][0]["image"]
    )
}

fn identify_template(pod: &Value) -> String {
    format!(
        "{} {}",
        pod["metadata"]["labels"]["pod-template-hash"],
        pod["metadata"]["labels"]["controller-revision-hash"]
    )
}

fn is_of_job(pod: &Value) -> bool {
    pod["spec"]["restartPolicy"] == "Never"
}

impl Model {
    pub fn expect(&mut self, expected: Expectation) {
        self.earlier_templates = of_kind(&self.objects, "Pod")
            .map(identify_template)
            .collect();
        self.has_seen_copy = false;
        self.expected = expected;
    }

    fn report(&mut self, rule: Rule, detail: String) {
        self.violation.get_or_insert(rule.broken(detail));
    }

    /// Takes the objects of a real cluster. They show no order, so only the rules about results apply.
    pub fn see_list(&mut self, objects: Objects) {
        let earlier = std::mem::replace(&mut self.objects, objects.clone());
        for (name, object) in objects.iter().rev() {
            self.note_run(object, earlier.get(name).map(|earlier| &**earlier));
        }
    }

    pub fn see_change(&mut self, name: &str, object: Option<Arc<Value>>) {
        let earlier = match &object {
            Some(object) => self.objects.insert(name.to_owned(), object.clone()),
            None => self.objects.remove(name),
        };
        if let (Some(earlier), Some(object)) = (&earlier, &object) {
            self.see_update(name, earlier, object);
        }
        match object.filter(|object| !is_terminating(object)) {
            Some(object) if self.note_run(&object, earlier.as_deref()) => {
                self.check_start(name, &object)
            }
            Some(_) => {}
            None => self.check_removal(name),
        }
        self.has_seen_copy |= name == "Deployment/web-trial";
        if self.has_seen_copy && (name.starts_with("Pod/") || name.starts_with("Service/")) {
            self.check_services();
        }
    }

    fn see_update(&mut self, name: &str, earlier: &Value, object: &Value) {
        if name == GENERATED_SECRET && earlier["data"] != object["data"] {
            self.report(Rule::DataStays, format!("{name} gets another value"));
        }
        if ["Secret/login", "ConfigMap/database"].contains(&name)
            && earlier["data"] != object["data"]
        {
            self.current_migrations.clear();
        }

        if self.expected.ready_pods.contains_key(name)
            && count_ready_pods(earlier, &self.objects) > 0
        {
            let keeps_pod = of_kind(&self.objects, "Pod")
                .any(|pod| selects(earlier, pod) && selects(object, pod));
            if !keeps_pod {
                self.report(
                    Rule::ServicesOverlap,
                    format!("{name} swaps all its pods at once"),
                );
            }
        }
    }

    /// Returns true if the object is a pod that has just started, or a new Job.
    fn note_run(&mut self, object: &Value, earlier: Option<&Value>) -> bool {
        let uid = text(&object["metadata"]["uid"]);
        if object["kind"] == "Job" {
            let is_new = earlier.is_none_or(|earlier| earlier["metadata"]["uid"] != uid);
            *self.runs.entry(name_object(object)).or_default() += u32::from(is_new);
            if has_condition(object, "Complete") {
                self.results.extend(
                    self.views
                        .get(uid)
                        .map(|view| (identify_job(&object["spec"]), view.clone())),
                );
            }
            return is_new;
        }
        let has_started = object["kind"] == "Pod"
            && matches!(text(&object["status"]["phase"]), "Running" | "Succeeded");
        let uid = if is_of_job(object) {
            text(&object["metadata"]["ownerReferences"][0]["uid"])
        } else {
            uid
        };
        let is_new = has_started && !self.views.contains_key(uid);
        if is_new {
            self.views
                .insert(uid.to_owned(), view_pod(&object["spec"], &self.objects));
        }
        is_new
    }

    fn check_start(&mut self, name: &str, object: &Value) {
        if name == "Job/migrate" {
            self.current_migrations
                .insert(identify_job(&object["spec"]));
        }
        if self.expected.forbidden_jobs.contains(&name) {
            self.report(Rule::JobsRunWhenAsked, format!("{name} runs"));
        }
        if LATE_JOBS.contains(&name) && !self.has_ready_pod(&self.expected.checked_view) {
            self.report(
                Rule::LateJobsSeeNewPods,
                format!(
                    "{name} starts, but no pod has {:?}",
                    self.expected.checked_view
                ),
            );
        }
        if object["kind"] == "Pod" {
            let is_copy = name.starts_with("Pod/web-trial");
            self.reach.see_start(if is_copy {
                "copy"
            } else {
                text(&object["metadata"]["labels"]["app"])
            });
        }

        let is_new = object["kind"] == "Pod"
            && !is_of_job(object)
            && !self.earlier_templates.contains(&identify_template(object));
        if is_new
            && self
                .expected
                .awaited_job
                .as_ref()
                .is_some_and(|job| !self.results.contains_key(&identify_job(job)))
        {
            self.report(
                Rule::JobsComeFirst,
                format!("{name} starts before the migration has succeeded"),
            );
        }
    }

    /// Returns true if a ready pod sees this. It may also have a variable that somebody has added.
    fn has_ready_pod(&self, wanted: &PodView) -> bool {
        let ready = of_kind(&self.objects, "Pod").filter(|pod| has_condition(pod, "Ready"));
        let mut views = ready.filter_map(|pod| self.views.get(text(&pod["metadata"]["uid"])));
        views.any(|view| {
            view == wanted || view.iter().filter(|(key, _)| *key != VARIABLE).eq(wanted)
        })
    }

    /// Called when a deletion has ended.
    pub fn check_deletion(&self) -> Result<(), Violation> {
        let mut remaining = self
            .objects
            .iter()
            .filter(|(_, object)| !is_terminating(object));
        match remaining.find(|(name, _)| {
            name.starts_with("PersistentVolumeClaim/data-db-") || *name == GENERATED_SECRET
        }) {
            Some((name, _)) if self.expected.may_delete_data => {
                Err(Rule::DataGoesWhenAsked.broken(format!("{name} stays")))
            }
            _ => Ok(()),
        }
    }

    /// Called when the revision has failed. The pods of a revert wait for the Jobs of the live revision.
    pub fn await_no_job(&mut self) {
        self.expected.awaited_job = None;
    }

    fn check_removal(&mut self, name: &str) {
        // Without a volume, a generated value protects no data.
        let has_volume = of_kind(&self.objects, "PersistentVolumeClaim").count() > 0;
        let is_data =
            name.starts_with("PersistentVolumeClaim/") || (name == GENERATED_SECRET && has_volume);
        if is_data && !self.expected.may_delete_data {
            self.report(Rule::DataStays, format!("{name} is deleted"));
        }
        let mut users = ["Deployment", "StatefulSet", "CronJob", "Ingress"]
            .into_iter()
            .flat_map(|kind| of_kind(&self.objects, kind));
        let user = users
            .find(|user| !self.expected.may_delete_all && needs(&user["spec"], name))
            .map(name_object);
        drop(users);
        if let Some(user) = user {
            self.report(
                Rule::NeededObjectsStay,
                format!("{name} is deleted, but {user} needs it"),
            );
        }
    }

    fn check_services(&mut self) {
        let short = self.expected.ready_pods.iter().find_map(|(name, wanted)| {
            let ready = count_ready_pods(self.objects.get(name)?, &self.objects);
            (ready < *wanted).then(|| format!("{name} has {ready} ready pods instead of {wanted}"))
        });
        short
            .into_iter()
            .for_each(|detail| self.report(Rule::ServicesKeepPods, detail));
    }

    /// Compares the cluster with a first installation: `files` are the rendered objects, and `fresh` their contents.
    pub fn check_installation(
        &self,
        rendered: &Rendered,
        files: &Objects,
        fresh: &BTreeMap<String, Value>,
        warnings: &[Problem],
    ) -> Result<(), Violation> {
        let stale = warnings.iter().find(|warning| {
            warning.object == "Job/migrate" && warning.message.contains("ran before")
        });
        if let Some(warning) = stale
            && self
                .current_migrations
                .contains(&identify_job(&files["Job/migrate"]["spec"]))
        {
            return Err(Rule::WarningsAreTrue.broken(warning.to_string()));
        }

        let check = |rule: Rule, name: &str, difference: Option<String>| {
            let is_named = warnings
                .iter()
                .any(|warning| warning.object == name || warning.message.contains(name));
            if let Some(difference) = difference
                && !is_named
            {
                return Err(rule.broken(format!("{name}: {difference}")));
            }
            Ok(())
        };
        for (name, wanted) in fresh {
            let live = self
                .objects
                .get(name)
                .map(|live| extract_content(live))
                .unwrap_or_default();
            check(
                Rule::ObjectsAsInstalled,
                name,
                (live != *wanted).then(|| format!("{live} instead of {wanted}")),
            )?;
        }
        for (name, live) in &self.objects {
            let is_known = files.contains_key(name)
                || rendered
                    .left_out
                    .iter()
                    .any(|hook| hook.to_string() == *name);
            // The claims of a StatefulSet are in no file.
            let is_left = is_own(live) && !is_known && !name.contains("/data-db-");
            check(
                Rule::ObjectsAsInstalled,
                name,
                is_left.then(|| "is left over".to_owned()),
            )?;
        }
        for (name, manifest) in files
            .iter()
            .filter(|(_, manifest)| manifest["spec"]["template"].is_object())
        {
            let template = &manifest["spec"]["template"];
            let wanted = view_pod(&template["spec"], files);
            let describe = |seen: Option<&PodView>| {
                (seen != Some(&wanted)).then(|| format!("{seen:?} instead of {wanted:?}"))
            };
            if manifest["kind"] != "Job" {
                let pods = of_kind(&self.objects, "Pod").filter(|pod| {
                    pod["metadata"]["labels"]["app"] == template["metadata"]["labels"]["app"]
                });
                let views: Vec<_> = pods
                    .map(|pod| self.views.get(text(&pod["metadata"]["uid"])))
                    .collect();
                let difference = if views.is_empty() {
                    describe(None)
                } else {
                    views.into_iter().find_map(describe)
                };
                check(Rule::PodsAsInstalled, name, difference)?;
            } else if name != "Job/smoke" {
                check(
                    Rule::JobsAsInstalled,
                    name,
                    describe(self.results.get(&identify_job(&manifest["spec"]))),
                )?;
            }
        }
        Ok(())
    }
}
