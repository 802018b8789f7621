//! Plays a history: lets the services handle each of its acts, and checks the outcome.

mod acts;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bootstrap::Context;
use cluster_applier::Clusters;
use http::Method;
use messaging::{Delivery, topology::YAML_MANAGER};
use serde_json::{Value, json};
use task_model::{
    Outcome, Problem, Revision, TaskId, TaskKey, annotations,
    record::Ending,
    status::compute_status,
    trial::{APPROVAL_NOTE, TRIAL_NOTE, TrialStep},
};

use super::{
    application::{Application, Files, Origin, Rollout, VARIABLE, build_schedule},
    backend::Backend,
    objects::{
        Objects, has_condition, index_objects, name_object, of_kind, selects, text, view_pod,
        view_web,
    },
    rules::{LATE_JOBS, Rule, Violation},
    script::{Edit, Script, Step},
    services::Stores,
    status::check_listed_objects,
    trace::Trace,
};

/// Far more than any command needs.
const MAX_MESSAGES: usize = 300;
/// Time between two acts, and between a crash and the next delivery.
const PAUSE: Duration = Duration::from_secs(2);

/// Command as the model knows it.
struct Sent {
    manifests: Vec<Value>,
    is_good: bool,
    ending: Option<Ending>,
    /// True if it only repeats the revision before it.
    is_repeat: bool,
}

struct Player {
    application: Application,
    backend: Backend,
    stores: Arc<Stores>,
    context: Context,
    clusters: Clusters,
    key: TaskKey,
    files: Files,
    has_moved_in: bool,
    /// Commands by their number, less one.
    sent: Vec<Sent>,
    /// Edits by hand since the last `DONE`.
    edits: Vec<Edit>,
    /// True from the edit that adds the variable until a revision that has it, too, is `DONE`.
    has_added_variable: bool,
    /// Files and objects after the last command, if it is `DONE` and nothing has happened since.
    at_rest: Option<(Objects, Objects)>,
    trace: Trace,
}

pub async fn play(script: &Script, backend: Backend) -> Result<Trace, Violation> {
    let stores = Stores::new(&backend);
    let (context, clusters) = stores.start_services(&backend).await;
    // With the same id, simulated histories share the results of `install_afresh`.
    let id = if backend.sandbox.is_some() {
        "019a0000-0000-7000-8000-000000000001".parse().unwrap()
    } else {
        TaskId::new()
    };
    let mut player = Player {
        application: script.application,
        backend,
        stores,
        context,
        clusters,
        key: TaskKey {
            tenant: "local".parse().unwrap(),
            id,
        },
        files: Files::new(),
        has_moved_in: false,
        sent: vec![],
        edits: vec![],
        has_added_variable: false,
        at_rest: None,
        trace: Trace::default(),
    };
    let played = Box::pin(player.play_steps(&script.steps)).await;
    player.stores.stop_services();
    player.trace.situations = std::mem::take(&mut player.backend.model.lock().reach.situations);
    played.map(|()| player.trace)
}

impl Player {
    async fn play_steps(&mut self, steps: &[Step]) -> Result<(), Violation> {
        self.prepare_cluster().await;
        for (index, step) in steps.iter().enumerate() {
            self.pass_time(PAUSE).await;
            self.stores.effects_left.store(0, Ordering::Relaxed);
            let revision_before = self.latest();
            let continues = self.act(step.act).await?;
            if self.latest() > revision_before {
                self.backend.model.lock().reach.see_command(step.act);
            }

            if continues && self.is_in_progress() {
                self.stores
                    .effects_left
                    .store(step.crash_after.unwrap_or_default(), Ordering::Relaxed);
                let crashes_before = self.trace.crashes;
                self.handle_messages(step.until).await?;
                let has_ended_after_crash =
                    self.trace.crashes > crashes_before && !self.is_in_progress();
                if step.until.is_some()
                    && has_ended_after_crash
                    && self.read_trial_step().await.is_none()
                {
                    self.trace.ended_early.push(index);
                }
            }
            // No command follows a deletion.
            if self
                .sent
                .last()
                .is_some_and(|last| last.manifests.is_empty())
            {
                break;
            }
        }
        while self.is_in_progress() {
            self.approve().await;
            self.handle_messages(None).await?;
        }
        self.pass_time(PAUSE).await;
        let model = self.backend.model.lock();
        let own = model
            .objects
            .values()
            .filter(|object| object["metadata"]["labels"][annotations::TASK].is_string());
        let lasting =
            own.filter(|object| !["Pod", "ReplicaSet", "Job"].contains(&text(&object["kind"])));
        let names = lasting
            .map(|object| name_object(object))
            .filter(|name| !name.contains("/marea-"));
        self.trace.lines.push(names.collect::<Vec<_>>().join(" "));
        self.trace.lines.push(format!(
            "{:?}",
            model
                .runs
                .iter()
                .filter(|(name, _)| !LATE_JOBS.contains(&name.as_str()))
                .collect::<Vec<_>>()
        ));
        model.violation.clone().map_or(Ok(()), Err)
    }

    /// Creates the CronJob of another task, and the objects of Helm.
    async fn prepare_cluster(&mut self) {
        let Self {
            backend,
            application,
            files,
            ..
        } = self;
        backend
            .create(&build_schedule("report", "shared"), "other-task")
            .await;
        if application.origin != Origin::New {
            let permission = json!({"metadata": {"annotations": {"marea.dev/take-over": "*"}}});
            backend
                .send(
                    Method::PATCH,
                    &format!("/api/v1/namespaces/{}", backend.namespace),
                    &permission,
                )
                .await;
            for manifest in application.build_manifests(files, None, &backend.namespace) {
                if !["seed", "smoke", "warm"].contains(&text(&manifest["metadata"]["name"])) {
                    backend.create(&manifest, "helm").await;
                }
            }
            backend.pass_time(Duration::from_secs(15)).await;
        }
    }

    fn is_in_progress(&self) -> bool {
        self.sent.last().is_some_and(|last| last.ending.is_none())
    }

    fn latest(&self) -> Revision {
        Revision::try_from(self.sent.len()).unwrap()
    }

    fn list_healthy(&self) -> impl DoubleEndedIterator<Item = Revision> {
        (1..=self.latest())
            .filter(|revision| self.get_sent(*revision).ending == Some(Ending::Applied))
    }

    fn get_sent(&self, revision: Revision) -> &Sent {
        &self.sent[revision as usize - 1]
    }

    fn find_live(&self) -> Option<Revision> {
        self.list_healthy().next_back()
    }

    async fn read_trial_step(&self) -> Option<TrialStep> {
        let trial: Option<apply_engine::Trial> = self
            .context
            .records
            .read_note(&self.key, self.latest(), TRIAL_NOTE)
            .await
            .unwrap();
        trial
            .filter(|trial| trial.is_applied)
            .map(|trial| trial.step)
    }

    async fn has_note(&self, name: &str) -> bool {
        self.context
            .records
            .read_note::<Value>(&self.key, self.latest(), name)
            .await
            .unwrap()
            .is_some()
    }

    /// Delivers messages until the latest command has ended, waits for a person, or has come to `until`.
    async fn handle_messages(&mut self, until: Option<TrialStep>) -> Result<(), Violation> {
        let mut writes_at_end = None;
        for _ in 0..MAX_MESSAGES {
            let has_delivered = self.deliver_next().await;
            if self.has_note("revert").await {
                self.backend.model.lock().await_no_job();
            }
            self.backend
                .model
                .lock()
                .violation
                .clone()
                .map_or(Ok(()), Err)?;
            let writes = self.stores.cluster_writes.load(Ordering::Relaxed);
            if let Some(outcome) = self
                .context
                .records
                .read_outcome(&self.key, self.latest())
                .await
                .unwrap()
            {
                if writes_at_end.is_none() {
                    self.check_outcome(outcome).await?;
                }
                if *writes_at_end.get_or_insert(writes) != writes {
                    return Err(Rule::WritesStop
                        .broken(format!("revision {} writes after its end", self.latest())));
                }
                if self.stores.messages.lock().is_empty() {
                    return self.check_status().await;
                }
            } else if has_delivered && self.has_note("row").await && !self.has_note("revert").await
            {
                let step = self.read_trial_step().await;
                let is_manual = self.application.rollout == Rollout::ManualCanary
                    && step == Some(TrialStep::Canary);
                let has_come = until.is_some_and(|until| step.is_none_or(|step| step >= until));
                if has_come || (is_manual && !self.has_note(APPROVAL_NOTE).await) {
                    self.at_rest = None;
                    self.backend
                        .model
                        .lock()
                        .reach
                        .see_interruption(self.application.rollout, step);
                    return if is_manual {
                        self.check_status().await
                    } else {
                        Ok(())
                    };
                }
            }
        }
        Err(Rule::CommandsEnd.broken(format!("revision {} does not end", self.latest())))
    }

    async fn check_status(&self) -> Result<(), Violation> {
        self.backend.pass_time(Duration::ZERO).await;
        let status = compute_status(self.stores.facts.lock().iter()).unwrap();
        check_listed_objects(&status, &self.backend.model.lock().objects)
    }

    /// Returns false after a crash, and if there is no message.
    async fn deliver_next(&mut self) -> bool {
        let next = {
            let mut messages = self.stores.messages.lock();
            // A new command is validated first, so that the model knows from when it supersedes the one before.
            let order =
                |(_, (due, queue, _)): &(_, &(_, &str, _))| (*queue != YAML_MANAGER.name, *due);
            let first = messages
                .iter()
                .enumerate()
                .min_by_key(order)
                .map(|(index, _)| index);
            first.map(|index| messages.remove(index))
        };
        let Some((due, queue, delivery)) = next else {
            return false;
        };
        self.pass_time(
            self.backend.clock()()
                .duration_until(due)
                .try_into()
                .unwrap_or_default(),
        )
        .await;
        if self.stores.deliver(queue, delivery.clone()).await {
            return true;
        }
        self.trace.crashes += 1;
        self.backend
            .model
            .lock()
            .reach
            .see_crash(self.application.rollout);
        (self.context, self.clusters) = self.stores.start_services(&self.backend).await;
        self.stores.messages.lock().insert(
            0,
            (
                due,
                queue,
                Delivery {
                    redeliveries: 1,
                    maybe_repeated: true,
                    ..delivery
                },
            ),
        );
        false
    }

    /// Lets time pass. The load keeps three pods busy, and the autoscaler sees that a pod without requests is idle.
    async fn pass_time(&self, time: Duration) {
        if self.application.has_autoscaler {
            let objects = self.backend.model.lock().objects.clone();
            let pods =
                of_kind(&objects, "Pod").filter(|pod| pod["metadata"]["labels"]["app"] == "web");
            let pods: Vec<_> = pods.filter(|pod| has_condition(pod, "Ready")).collect();
            for pod in &pods {
                let is_selected = of_kind(&objects, "Service").any(|service| selects(service, pod));
                let cpu = if is_selected {
                    Value::Null
                } else {
                    "0%".into()
                };
                if pod["metadata"]["annotations"][sandbox::names::CPU] != cpu {
                    let patch = json!({"metadata": {"annotations": {sandbox::names::CPU: cpu}}});
                    self.backend
                        .patch("Pod", text(&pod["metadata"]["name"]), "metrics", &patch)
                        .await;
                }
            }
            if self.sent.len() == 1
                && !self.is_in_progress()
                && objects["Deployment/web"]["spec"]["replicas"] == 1
            {
                self.backend
                    .patch(
                        "Deployment",
                        "web/scale",
                        "kube-controller-manager",
                        &json!({"spec": {"replicas": 3}}),
                    )
                    .await;
                self.backend.pass_time(Duration::from_secs(15)).await;
            }
        }
        self.backend.pass_time(time).await;
    }

    async fn check_outcome(&mut self, mut outcome: Outcome) -> Result<(), Violation> {
        self.backend.model.lock().reach.see_outcome(&outcome);
        let revision = self.latest();
        let errors: Vec<_> = outcome
            .problems
            .iter()
            .filter(|problem| problem.is_error())
            .collect();
        let objects: Vec<_> = errors.iter().map(|error| &error.object).collect();
        self.trace
            .lines
            .push(format!("{revision}: {:?} {objects:?}", outcome.ending));
        let sent = self.sent.last_mut().unwrap();
        sent.ending = Some(outcome.ending);
        let is_excused = |error: &&Problem| error.code == "conflict" && !self.edits.is_empty();
        if sent.is_good && !errors.is_empty() && !errors.iter().any(is_excused) {
            return Err(
                Rule::GoodFilesSucceed.broken(format!("revision {revision} fails: {}", errors[0]))
            );
        }
        let is_repeat = sent.is_repeat;
        let before = self.at_rest.take();
        if outcome.ending == Ending::RolledBack {
            self.backend.pass_time(Duration::ZERO).await;
            return self.backend.model.lock().check_deletion();
        }
        if outcome.ending != Ending::Applied {
            return Ok(());
        }
        self.edits.retain(|edit| *edit == Edit::AddVariable);
        let rendered = self
            .context
            .records
            .read_rendered(&self.key, revision)
            .await
            .unwrap()
            .unwrap();
        let files = index_objects(
            rendered
                .objects
                .iter()
                .map(|object| object.manifest.clone()),
        );

        // A variable that the files have adopted must leave with them, so no warning excuses it.
        if view_web(&files).contains_key(VARIABLE) {
            self.has_added_variable = false;
        }
        outcome
            .problems
            .retain(|problem| problem.code != "field_added" || self.has_added_variable);

        let mut fresh = BTreeMap::new();
        for (name, manifest) in files
            .iter()
            .filter(|(_, manifest)| manifest["kind"] != "Job")
        {
            fresh.insert(name.clone(), self.backend.install_afresh(manifest).await);
        }
        self.backend.pass_time(Duration::ZERO).await;
        let model = self.backend.model.lock();
        model.check_installation(&rendered, &files, &fresh, &outcome.problems)?;
        let (earlier_files, earlier_objects) = if is_repeat {
            Default::default()
        } else {
            before.unwrap_or_default()
        };
        for (name, earlier) in earlier_files
            .iter()
            .filter(|(name, _)| name.starts_with("Deployment/") || *name == "StatefulSet/db")
        {
            let describe = |files: &Objects, workload: &Value| {
                let template = &workload["spec"]["template"];
                (template.clone(), view_pod(&template["spec"], files))
            };
            let is_same = files
                .get(name)
                .is_some_and(|now| describe(&files, now) == describe(&earlier_files, earlier));
            if is_same
                && model.objects[name]["spec"]["template"]
                    != earlier_objects[name]["spec"]["template"]
            {
                return Err(Rule::PodsStay
                    .broken(format!("revision {revision} replaces the pods of {name}")));
            }
        }
        self.at_rest = Some((files, model.objects.clone()));
        Ok(())
    }
}
