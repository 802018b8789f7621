//! Plays a history: sends its commands as the command line would, and lets the services handle them.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use axum::body::Body;
use bootstrap::Context;
use cluster_applier::Clusters;
use http::{Method, Request};
use messaging::{Delivery, topology::YAML_MANAGER};
use serde_json::{Value, json};
use task_history::History;
use task_model::{
    Action, Command, OnFailure, Options, Outcome, Problem, Revision, SourceFile, TaskId, TaskKey, Tenant, annotations,
    record::Ending,
    status::compute_status,
    trial::{APPROVAL_NOTE, TRIAL_NOTE, TrialStep},
    undo,
};
use tower::ServiceExt as _;

use super::{
    application::{
        Application, Change, Fault, Files, HOTFIX_IMAGE, HOTFIX_MODE, Origin, Rollout, VARIABLE, build_schedule,
    },
    backend::Backend,
    objects::{
        Objects, count_ready_pods, has_condition, index_objects, items, name_object, of_kind, selects, text, view_pod,
        view_web,
    },
    rules::{Expectation, LATE_JOBS, Rule, Violation},
    script::{Act, Edit, Script, Step},
    services::{SERVERS, Stores},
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
    let id =
        if backend.sandbox.is_some() { "019a0000-0000-7000-8000-000000000001".parse().unwrap() } else { TaskId::new() };
    let mut player = Player {
        application: script.application,
        backend,
        stores,
        context,
        clusters,
        key: TaskKey { tenant: "local".parse().unwrap(), id },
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
                self.stores.effects_left.store(step.crash_after.unwrap_or_default(), Ordering::Relaxed);
                let crashes_before = self.trace.crashes;
                self.handle_messages(step.until).await?;
                let has_ended_after_crash = self.trace.crashes > crashes_before && !self.is_in_progress();
                if step.until.is_some() && has_ended_after_crash && self.read_trial_step().await.is_none() {
                    self.trace.ended_early.push(index);
                }
            }
            // No command follows a deletion.
            if self.sent.last().is_some_and(|last| last.manifests.is_empty()) {
                break;
            }
        }
        while self.is_in_progress() {
            self.approve().await;
            self.handle_messages(None).await?;
        }
        self.pass_time(PAUSE).await;
        let model = self.backend.model.lock();
        let own = model.objects.values().filter(|object| object["metadata"]["labels"][annotations::TASK].is_string());
        let lasting = own.filter(|object| !["Pod", "ReplicaSet", "Job"].contains(&text(&object["kind"])));
        let names = lasting.map(|object| name_object(object)).filter(|name| !name.contains("/marea-"));
        self.trace.lines.push(names.collect::<Vec<_>>().join(" "));
        self.trace.lines.push(format!(
            "{:?}",
            model.runs.iter().filter(|(name, _)| !LATE_JOBS.contains(&name.as_str())).collect::<Vec<_>>()
        ));
        model.violation.clone().map_or(Ok(()), Err)
    }

    /// Creates the CronJob of another task, and the objects of Helm.
    async fn prepare_cluster(&mut self) {
        let Self { backend, application, files, .. } = self;
        backend.create(&build_schedule("report", "shared"), "other-task").await;
        if application.origin != Origin::New {
            let permission = json!({"metadata": {"annotations": {"marea.dev/take-over": "*"}}});
            backend.send(Method::PATCH, &format!("/api/v1/namespaces/{}", backend.namespace), &permission).await;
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
        (1..=self.latest()).filter(|revision| self.get_sent(*revision).ending == Some(Ending::Applied))
    }

    fn get_sent(&self, revision: Revision) -> &Sent {
        &self.sent[revision as usize - 1]
    }

    fn find_live(&self) -> Option<Revision> {
        self.list_healthy().next_back()
    }

    /// Returns true if the services have something to do afterwards.
    async fn act(&mut self, act: Act) -> Result<bool, Violation> {
        let status = compute_status(self.stores.facts.lock().iter());
        let has_ended_as = |endings: &[Ending]| {
            self.sent.last().and_then(|last| last.ending).is_some_and(|last| endings.contains(&last))
        };
        match act {
            Act::Apply { change, fault, reverts, takes_over } => self.apply(change, fault, reverts, takes_over).await,
            Act::Revert => self.revert().await?,
            Act::Restart if has_ended_as(&[Ending::Applied, Ending::Reverted]) => {
                self.repeat(self.find_live().unwrap(), Options { restart: true, ..self.choose_options() }).await;
            }
            Act::Rerun if has_ended_as(&[Ending::Applied]) && self.runs_migration().await => {
                let options = Options { rerun: Some("Job/migrate".to_owned()), ..self.choose_options() };
                self.repeat(self.latest(), options).await;
            }
            Act::Approve => self.approve().await,
            Act::Edit(edit) => {
                self.edit(edit).await;
                return Ok(false);
            }
            Act::Undo if has_ended_as(&[Ending::Applied]) => match undo::suggest_command(&status.unwrap()).as_deref() {
                Some("delete shop") => self.delete(self.application.origin == Origin::New, false).await,
                Some("delete --keep-objects shop") => self.delete(false, true).await,
                Some(_) => self.revert().await?,
                None => return Ok(false),
            },
            Act::Delete => self.delete(true, false).await,
            Act::Restart | Act::Rerun | Act::Undo => return Ok(false),
        }
        Ok(true)
    }

    async fn runs_migration(&self) -> bool {
        let rendered = self.context.records.read_rendered(&self.key, self.latest()).await.unwrap().unwrap();
        rendered.objects.iter().any(|object| name_object(&object.manifest) == "Job/migrate")
    }

    /// Asks for a plan as `entrypoint` does.
    async fn is_upgrade(&self, files: &[SourceFile], options: &Options) -> bool {
        let tenant = Tenant::local();
        let body = json!({"tenant": tenant, "task": self.key.id, "files": files, "options": options});
        let request =
            Request::post("/internal/plan").header("host", "127.0.0.1").header("authorization", "Bearer between-us");
        let routes = cluster_applier::routes(&self.context, &self.clusters, &SERVERS);
        let router = bootstrap::app(&self.context, routes);
        let response = router.oneshot(request.body(Body::from(body.to_string())).unwrap()).await.unwrap();
        bootstrap::read_answer::<Value>(response).await.unwrap()["upgrade"] == true
    }

    fn choose_options(&self) -> Options {
        let ready_deadline_seconds = if self.application.has_autoscaler { 100 } else { 40 };
        Options { ready_deadline_seconds, confirm_prune: true, ..Options::default() }
    }

    async fn apply(&mut self, change: Change, fault: Option<Fault>, reverts: bool, takes_over: bool) {
        let is_moving_in = self.application.origin != Origin::New && self.find_live().is_none();
        self.files.has_hooks = self.application.origin != Origin::HelmManifest || !self.sent.is_empty();
        self.files.change(change);
        for edit in self.edits.iter().filter(|_| change == Change::AdoptEdits) {
            match edit {
                Edit::SetImage => HOTFIX_IMAGE.clone_into(&mut self.files.image),
                Edit::AddVariable | Edit::SetVariable => self.files.has_variable = true,
                Edit::SetMode => HOTFIX_MODE.clone_into(&mut self.files.mode),
            }
        }
        let manifests = self.application.build_manifests(&self.files, fault, &self.backend.namespace);
        let content = manifests.iter().map(Value::to_string).collect::<Vec<_>>().join("\n---\n");
        let sources = vec![SourceFile { name: "shop.yaml".to_owned(), content }];
        let on_failure = if reverts { OnFailure::Revert } else { OnFailure::Keep };
        let options = Options { on_failure, take_over: takes_over || is_moving_in, ..self.choose_options() };
        if options.take_over && !self.has_moved_in && self.find_live().is_none() {
            self.has_moved_in = self.is_upgrade(&sources, &options).await;
        }
        let options = Options { upgrade: self.has_moved_in, ..options };

        let migration = manifests.iter().find(|manifest| name_object(manifest) == "Job/migrate");
        let expected = Expectation {
            awaited_job: migration.map(|job| job["spec"].clone()),
            forbidden_jobs: if is_moving_in || self.find_live().is_some() { vec!["Job/seed"] } else { vec![] },
            ..Expectation::default()
        };
        let sent = Sent { manifests, is_good: fault.is_none(), ending: None, is_repeat: false };
        self.send(Action::Apply { sources }, options, sent, expected).await;
    }

    async fn revert(&mut self) -> Result<(), Violation> {
        let history = History::read(&self.context.records, &self.key).await.unwrap();
        let chosen = history.find_previous(manifests::have_same_objects).await.unwrap();
        let latest = self.sent.last().unwrap();
        // To revert a restart that has not succeeded is to give it up.
        let gives_up = latest.is_repeat && latest.ending != Some(Ending::Applied);
        let read_files = |revision| &self.get_sent(revision).manifests;
        if chosen.map(read_files)
            != self.list_healthy().map(read_files).rfind(|files| gives_up || **files != latest.manifests)
        {
            return Err(Rule::RevertGoesBack.broken(format!("revision {} is reverted to {chosen:?}", self.latest())));
        }
        if let Some(to) = chosen {
            self.repeat(to, self.choose_options()).await;
        }
        Ok(())
    }

    /// Applies a healthy revision again.
    async fn repeat(&mut self, to: Revision, options: Options) {
        let manifests = self.get_sent(to).manifests.clone();
        let is_good = self.get_sent(to).is_good;
        let sent = Sent { manifests, is_good, ending: None, is_repeat: options.restart || options.rerun.is_some() };
        let forbidden_jobs = if options.rerun.is_some() {
            vec!["Job/seed"]
        } else {
            vec!["Job/migrate", "Job/seed", "Job/smoke", "Job/warm"]
        };
        let expected = Expectation { forbidden_jobs, ..Expectation::default() };
        self.send(Action::Revert { to }, options, sent, expected).await;
    }

    async fn delete(&mut self, may_delete_data: bool, keep_objects: bool) {
        let sent = Sent { manifests: vec![], is_good: true, ending: None, is_repeat: false };
        let expected = Expectation { may_delete_all: !keep_objects, may_delete_data, ..Expectation::default() };
        self.send(Action::Delete, Options { keep_objects, ..Options::default() }, sent, expected).await;
    }

    async fn approve(&self) {
        if self.read_trial_step().await == Some(TrialStep::Canary) {
            // A crash at this effect is dropped, because it would stop the player itself.
            let _ = self.stores.effects_left.compare_exchange(1, 0, Ordering::Relaxed, Ordering::Relaxed);
            self.context.records.put_note(&self.key, self.latest(), APPROVAL_NOTE, &"local").await.unwrap();
        }
    }

    async fn edit(&mut self, edit: Edit) {
        // During a revision, the result would depend on the moment.
        let web = self.backend.model.lock().objects.get("Deployment/web").cloned();
        let Some(web) = web.filter(|_| !self.is_in_progress()) else { return };
        let mut container = web["spec"]["template"]["spec"]["containers"][0].clone();
        let position = items(&container["env"]).position(|variable| variable["name"] == VARIABLE);
        let edit = if edit == Edit::SetVariable && position.is_none() { Edit::AddVariable } else { edit };
        match edit {
            Edit::SetVariable => {
                container["env"][position.unwrap()]["value"] = "off".into();
                let has_banner = self.backend.model.lock().objects["ConfigMap/settings"]["data"]["BANNER"].is_string();
                if has_banner {
                    self.backend
                        .patch("ConfigMap", "settings", "kubectl-edit", &json!({"data": {"BANNER": "off"}}))
                        .await;
                }
            }
            Edit::SetImage => container["image"] = HOTFIX_IMAGE.into(),
            Edit::AddVariable if position.is_some() => return,
            Edit::AddVariable => {
                container["env"].as_array_mut().unwrap().push(json!({"name": VARIABLE, "value": "on"}));
                self.has_added_variable = true;
            }
            Edit::SetMode => {
                self.backend
                    .patch("ConfigMap", "settings", "kubectl-edit", &json!({"data": {"MODE": HOTFIX_MODE}}))
                    .await;
            }
        }
        self.backend.model.lock().expect(Expectation::default());
        let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
        self.backend.patch("Deployment", "web", "kubectl-set", &patch).await;
        self.edits.push(edit);
        self.at_rest = None;
        // The new pods start.
        self.pass_time(Duration::from_secs(if self.application.has_autoscaler { 60 } else { 6 })).await;
    }

    async fn send(&mut self, action: Action, options: Options, sent: Sent, mut expected: Expectation) {
        if let Some(last) = self.sent.last_mut().filter(|last| last.ending.is_none()) {
            last.ending = Some(Ending::Superseded);
        }
        if action != Action::Delete {
            expected.checked_view = view_web(&index_objects(sent.manifests.clone()));
            let objects = &self.backend.model.lock().objects;
            let replicas =
                objects.get("Deployment/web").and_then(|web| web["spec"]["replicas"].as_u64()).unwrap_or_default();
            for service in of_kind(objects, "Service").filter(|service| service["metadata"]["name"] != "db") {
                let ready = count_ready_pods(service, objects).min(usize::try_from(replicas).unwrap());
                expected
                    .ready_pods
                    .extend((service["metadata"]["name"] != "web-trial").then(|| (name_object(service), ready)));
            }
        }
        self.backend.model.lock().expect(expected);
        self.sent.push(sent);
        let command = Command {
            tenant: self.key.tenant.clone(),
            task: self.key.id,
            name: "shop".parse().unwrap(),
            revision: self.latest(),
            action,
            options,
            created: self.backend.clock()(),
            actor: "local".to_owned(),
            traceparent: None,
            idempotency: None,
        };
        assert!(self.context.records.create_command(&command).await.unwrap());
        task_history::publish_command(&*self.context.bus, &command).await.unwrap();
    }

    async fn read_trial_step(&self) -> Option<TrialStep> {
        let trial: Option<apply_engine::Trial> =
            self.context.records.read_note(&self.key, self.latest(), TRIAL_NOTE).await.unwrap();
        trial.filter(|trial| trial.is_applied).map(|trial| trial.step)
    }

    async fn has_note(&self, name: &str) -> bool {
        self.context.records.read_note::<Value>(&self.key, self.latest(), name).await.unwrap().is_some()
    }

    /// Delivers messages until the latest command has ended, waits for a person, or has come to `until`.
    async fn handle_messages(&mut self, until: Option<TrialStep>) -> Result<(), Violation> {
        let mut writes_at_end = None;
        for _ in 0..MAX_MESSAGES {
            let has_delivered = self.deliver_next().await;
            if self.has_note("revert").await {
                self.backend.model.lock().await_no_job();
            }
            self.backend.model.lock().violation.clone().map_or(Ok(()), Err)?;
            let writes = self.stores.cluster_writes.load(Ordering::Relaxed);
            if let Some(outcome) = self.context.records.read_outcome(&self.key, self.latest()).await.unwrap() {
                if writes_at_end.is_none() {
                    self.check_outcome(outcome).await?;
                }
                if *writes_at_end.get_or_insert(writes) != writes {
                    return Err(Rule::WritesStop.broken(format!("revision {} writes after its end", self.latest())));
                }
                if self.stores.messages.lock().is_empty() {
                    return Ok(());
                }
            } else if has_delivered && self.has_note("row").await && !self.has_note("revert").await {
                let step = self.read_trial_step().await;
                let is_manual = self.application.rollout == Rollout::ManualCanary && step == Some(TrialStep::Canary);
                let has_come = until.is_some_and(|until| step.is_none_or(|step| step >= until));
                if has_come || (is_manual && !self.has_note(APPROVAL_NOTE).await) {
                    self.at_rest = None;
                    self.backend.model.lock().reach.see_interruption(self.application.rollout, step);
                    return Ok(());
                }
            }
        }
        Err(Rule::CommandsEnd.broken(format!("revision {} does not end", self.latest())))
    }

    /// Returns false after a crash, and if there is no message.
    async fn deliver_next(&mut self) -> bool {
        let next = {
            let mut messages = self.stores.messages.lock();
            // A new command is validated first, so that the model knows from when it supersedes the one before.
            let order = |(_, (due, queue, _)): &(_, &(_, &str, _))| (*queue != YAML_MANAGER.name, *due);
            let first = messages.iter().enumerate().min_by_key(order).map(|(index, _)| index);
            first.map(|index| messages.remove(index))
        };
        let Some((due, queue, delivery)) = next else { return false };
        self.pass_time(self.backend.clock()().duration_until(due).try_into().unwrap_or_default()).await;
        if self.stores.deliver(queue, delivery.clone()).await {
            return true;
        }
        self.trace.crashes += 1;
        self.backend.model.lock().reach.see_crash(self.application.rollout);
        (self.context, self.clusters) = self.stores.start_services(&self.backend).await;
        self.stores
            .messages
            .lock()
            .insert(0, (due, queue, Delivery { redeliveries: 1, maybe_repeated: true, ..delivery }));
        false
    }

    /// Lets time pass. The load keeps three pods busy, and the autoscaler sees that a pod without requests is idle.
    async fn pass_time(&self, time: Duration) {
        if self.application.has_autoscaler {
            let objects = self.backend.model.lock().objects.clone();
            let pods = of_kind(&objects, "Pod").filter(|pod| pod["metadata"]["labels"]["app"] == "web");
            let pods: Vec<_> = pods.filter(|pod| has_condition(pod, "Ready")).collect();
            for pod in &pods {
                let is_selected = of_kind(&objects, "Service").any(|service| selects(service, pod));
                let cpu = if is_selected { Value::Null } else { "0%".into() };
                if pod["metadata"]["annotations"][sandbox::names::CPU] != cpu {
                    let patch = json!({"metadata": {"annotations": {sandbox::names::CPU: cpu}}});
                    self.backend.patch("Pod", text(&pod["metadata"]["name"]), "metrics", &patch).await;
                }
            }
            if self.sent.len() == 1 && !self.is_in_progress() && objects["Deployment/web"]["spec"]["replicas"] == 1 {
                self.backend
                    .patch("Deployment", "web/scale", "kube-controller-manager", &json!({"spec": {"replicas": 3}}))
                    .await;
                self.backend.pass_time(Duration::from_secs(15)).await;
            }
        }
        self.backend.pass_time(time).await;
    }

    async fn check_outcome(&mut self, mut outcome: Outcome) -> Result<(), Violation> {
        self.backend.model.lock().reach.see_outcome(&outcome);
        let revision = self.latest();
        let errors: Vec<_> = outcome.problems.iter().filter(|problem| problem.is_error()).collect();
        let objects: Vec<_> = errors.iter().map(|error| &error.object).collect();
        self.trace.lines.push(format!("{revision}: {:?} {objects:?}", outcome.ending));
        let sent = self.sent.last_mut().unwrap();
        sent.ending = Some(outcome.ending);
        let is_excused =
            |error: &&Problem| error.code == "job_running" || (error.code == "conflict" && !self.edits.is_empty());
        if sent.is_good && !errors.is_empty() && !errors.iter().any(is_excused) {
            return Err(Rule::GoodFilesSucceed.broken(format!("revision {revision} fails: {}", errors[0])));
        }
        let is_repeat = sent.is_repeat;
        let before = self.at_rest.take();
        if outcome.ending != Ending::Applied {
            return Ok(());
        }
        self.edits.retain(|edit| *edit == Edit::AddVariable);
        let rendered = self.context.records.read_rendered(&self.key, revision).await.unwrap().unwrap();
        let files = index_objects(rendered.objects.iter().map(|object| object.manifest.clone()));

        // A variable that the files have adopted must leave with them, so no warning excuses it.
        if view_web(&files).contains_key(VARIABLE) {
            self.has_added_variable = false;
        }
        outcome.problems.retain(|problem| problem.code != "field_added" || self.has_added_variable);

        let mut fresh = BTreeMap::new();
        for (name, manifest) in files.iter().filter(|(_, manifest)| manifest["kind"] != "Job") {
            fresh.insert(name.clone(), self.backend.install_afresh(manifest).await);
        }
        self.backend.pass_time(Duration::ZERO).await;
        let model = self.backend.model.lock();
        model.check_installation(&rendered, &files, &fresh, &outcome.problems)?;
        let (earlier_files, earlier_objects) = before.filter(|_| !is_repeat).unwrap_or_default();
        for (name, earlier) in
            earlier_files.iter().filter(|(name, _)| name.starts_with("Deployment/") || *name == "StatefulSet/db")
        {
            let describe = |files: &Objects, workload: &Value| {
                let template = &workload["spec"]["template"];
                (template.clone(), view_pod(&template["spec"], files))
            };
            let is_same = files.get(name).is_some_and(|now| describe(&files, now) == describe(&earlier_files, earlier));
            if is_same && model.objects[name]["spec"]["template"] != earlier_objects[name]["spec"]["template"] {
                return Err(Rule::PodsStay.broken(format!("revision {revision} replaces the pods of {name}")));
            }
        }
        self.at_rest = Some((files, model.objects.clone()));
        Ok(())
    }
}
