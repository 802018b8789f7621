//! What a person does: sends commands as the command line would, and edits objects by hand.

use std::{sync::atomic::Ordering, time::Duration};

use axum::body::Body;
use http::Request;
use serde_json::{Value, json};
use task_history::History;
use task_model::{
    Action, Command, OnFailure, Options, Revision, SourceFile, Tenant,
    annotations::GENERATED,
    record::Ending,
    status::compute_status,
    trial::{APPROVAL_NOTE, TrialStep},
    undo,
};
use tower::ServiceExt as _;

use super::{Player, Sent};
use crate::histories::{
    application::{Change, Fault, HOTFIX_IMAGE, HOTFIX_MODE, Origin, VARIABLE},
    objects::{count_ready_pods, index_objects, items, name_object, of_kind, view_web},
    rules::{Expectation, Rule, Violation},
    script::{Act, Edit},
    services::SERVERS,
};

impl Player {
    /// Returns true if the services have something to do afterwards.
    pub(super) async fn act(&mut self, act: Act) -> Result<bool, Violation> {
        let status = compute_status(self.stores.facts.lock().iter());
        let has_ended_as = |endings: &[Ending]| {
            self.sent
                .last()
                .and_then(|last| last.ending)
                .is_some_and(|last| endings.contains(&last))
        };
        match act {
            Act::Apply {
                change,
                fault,
                reverts,
                takes_over,
            } => self.apply(change, fault, reverts, takes_over).await,
            Act::Revert => self.revert().await?,
            Act::Restart if has_ended_as(&[Ending::Applied, Ending::Reverted]) => {
                self.repeat(
                    self.find_live().unwrap(),
                    Options {
                        restart: true,
                        ..self.choose_options()
                    },
                )
                .await;
            }
            Act::Rerun if has_ended_as(&[Ending::Applied]) && self.runs_migration().await => {
                let options = Options {
                    rerun: Some("Job/migrate".to_owned()),
                    ..self.choose_options()
                };
                self.repeat(self.latest(), options).await;
            }
            Act::Approve => self.approve().await,
            Act::Edit(edit) => {
                self.edit(edit).await;
                return Ok(false);
            }
            Act::Undo if has_ended_as(&[Ending::Applied]) => {
                match undo::suggest_command(&status.unwrap()).as_deref() {
                    Some("delete shop") => self.delete(false, false).await,
                    Some("delete --keep-objects shop") => self.delete(false, true).await,
                    Some(_) => self.revert().await?,
                    None => return Ok(false),
                }
            }
            // The number of earlier commands stands in for a further choice of the generator.
            Act::Delete => self.delete(self.latest().is_multiple_of(2), false).await,
            Act::Restart | Act::Rerun | Act::Undo => return Ok(false),
        }
        Ok(true)
    }

    async fn runs_migration(&self) -> bool {
        let rendered = self
            .context
            .records
            .read_rendered(&self.key, self.latest())
            .await
            .unwrap()
            .unwrap();
        rendered
            .objects
            .iter()
            .any(|object| name_object(&object.manifest) == "Job/migrate")
    }

    /// Asks for a plan as `entrypoint` does.
    async fn is_upgrade(&self, files: &[SourceFile], options: &Options) -> bool {
        let tenant = Tenant::local();
        let body =
            json!({"tenant": tenant, "task": self.key.id, "files": files, "options": options});
        let request = Request::post("/internal/plan")
            .header("host", "127.0.0.1")
            .header("authorization", "Bearer between-us");
        let routes = cluster_applier::routes(&self.context, &self.clusters, &SERVERS);
        let router = bootstrap::app(&self.context, routes);
        let response = router
            .oneshot(request.body(Body::from(body.to_string())).unwrap())
            .await
            .unwrap();
        bootstrap::read_answer::<Value>(response).await.unwrap()["upgrade"] == true
    }

    fn choose_options(&self) -> Options {
        let ready_deadline_seconds = if self.application.has_autoscaler {
            100
        } else {
            40
        };
        Options {
            ready_deadline_seconds,
            confirm_prune: true,
            ..Options::default()
        }
    }

    async fn apply(
        &mut self,
        change: Change,
        fault: Option<Fault>,
        reverts: bool,
        takes_over: bool,
    ) {
        let is_moving_in = self.application.origin != Origin::New && self.find_live().is_none();
        self.files.has_hooks =
            self.application.origin != Origin::HelmManifest || !self.sent.is_empty();
        self.files.change(change);
        if change == Change::AdoptEdits {
            for edit in &self.edits {
                match edit {
                    Edit::SetImage => HOTFIX_IMAGE.clone_into(&mut self.files.image),
                    Edit::AddVariable | Edit::SetVariable => self.files.has_variable = true,
                    Edit::SetMode => HOTFIX_MODE.clone_into(&mut self.files.mode),
                }
            }
        }
        let mut manifests =
            self.application
                .build_manifests(&self.files, fault, &self.backend.namespace);
        if manifests
            .iter()
            .any(|manifest| name_object(manifest) == "PersistentVolumeClaim/files")
        {
            let metadata = json!({"name": "files-key", "namespace": self.backend.namespace, "annotations": {GENERATED: "KEY"}});
            manifests.push(json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"KEY": "generated"}}));
        }
        let content = manifests
            .iter()
            .map(Value::to_string)
            .collect::<Vec<_>>()
            .join("\n---\n");
        let sources = vec![SourceFile {
            name: "shop.yaml".to_owned(),
            content,
        }];
        let on_failure = if reverts {
            OnFailure::Revert
        } else {
            OnFailure::Keep
        };
        let options = Options {
            on_failure,
            take_over: takes_over || is_moving_in,
            ..self.choose_options()
        };
        if options.take_over && !self.has_moved_in && self.find_live().is_none() {
            self.has_moved_in = self.is_upgrade(&sources, &options).await;
        }
        let options = Options {
            upgrade: self.has_moved_in,
            ..options
        };

        let migration = manifests
            .iter()
            .find(|manifest| name_object(manifest) == "Job/migrate");
        let expected = Expectation {
            awaited_job: migration.map(|job| job["spec"].clone()),
            forbidden_jobs: if is_moving_in || self.find_live().is_some() {
                vec!["Job/seed"]
            } else {
                vec![]
            },
            ..Expectation::default()
        };
        let sent = Sent {
            manifests,
            is_good: fault.is_none(),
            ending: None,
            is_repeat: false,
        };
        self.send(Action::Apply { sources }, options, sent, expected)
            .await;
    }

    async fn revert(&mut self) -> Result<(), Violation> {
        let history = History::read(&self.context.records, &self.key)
            .await
            .unwrap();
        let chosen = history
            .find_previous(manifests::have_same_objects)
            .await
            .unwrap();
        let latest = self.sent.last().unwrap();
        // To revert a restart that has not succeeded is to give it up.
        let gives_up = latest.is_repeat && latest.ending != Some(Ending::Applied);
        let read_files = |revision| &self.get_sent(revision).manifests;
        if chosen.map(read_files)
            != self
                .list_healthy()
                .map(read_files)
                .rfind(|files| gives_up || **files != latest.manifests)
        {
            return Err(Rule::RevertGoesBack.broken(format!(
                "revision {} is reverted to {chosen:?}",
                self.latest()
            )));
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
        let sent = Sent {
            manifests,
            is_good,
            ending: None,
            is_repeat: options.restart || options.rerun.is_some(),
        };
        let forbidden_jobs = if options.rerun.is_some() {
            vec!["Job/seed"]
        } else {
            vec!["Job/migrate", "Job/seed", "Job/smoke", "Job/warm"]
        };
        let expected = Expectation {
            forbidden_jobs,
            ..Expectation::default()
        };
        self.send(Action::Revert { to }, options, sent, expected)
            .await;
    }

    async fn delete(&mut self, prune_volumes: bool, keep_objects: bool) {
        let sent = Sent {
            manifests: vec![],
            is_good: true,
            ending: None,
            is_repeat: false,
        };
        let expected = Expectation {
            may_delete_all: !keep_objects,
            may_delete_data: prune_volumes,
            ..Expectation::default()
        };
        self.send(
            Action::Delete,
            Options {
                keep_objects,
                prune_volumes,
                ..Options::default()
            },
            sent,
            expected,
        )
        .await;
    }

    pub(super) async fn approve(&self) {
        if self.read_trial_step().await == Some(TrialStep::Canary) {
            // A crash at this effect is dropped, because it would stop the player itself.
            let _ = self.stores.effects_left.compare_exchange(
                1,
                0,
                Ordering::Relaxed,
                Ordering::Relaxed,
            );
            self.context
                .records
                .put_note(&self.key, self.latest(), APPROVAL_NOTE, &"local")
                .await
                .unwrap();
        }
    }

    async fn edit(&mut self, edit: Edit) {
        // During a revision, the result would depend on the moment.
        let web = self
            .backend
            .model
            .lock()
            .objects
            .get("Deployment/web")
            .cloned();
        let Some(web) = web else {
            return;
        };
        if self.is_in_progress() {
            return;
        }
        let mut container = web["spec"]["template"]["spec"]["containers"][0].clone();
        let position = items(&container["env"]).position(|variable| variable["name"] == VARIABLE);
        let edit = if edit == Edit::SetVariable && position.is_none() {
            Edit::AddVariable
        } else {
            edit
        };
        match edit {
            Edit::SetVariable => {
                container["env"][position.unwrap()]["value"] = "off".into();
                let has_banner =
                    self.backend.model.lock().objects["ConfigMap/settings"]["data"]["BANNER"]
                        .is_string();
                if has_banner {
                    self.backend
                        .patch(
                            "ConfigMap",
                            "settings",
                            "kubectl-edit",
                            &json!({"data": {"BANNER": "off"}}),
                        )
                        .await;
                }
            }
            Edit::SetImage => container["image"] = HOTFIX_IMAGE.into(),
            Edit::AddVariable if position.is_some() => return,
            Edit::AddVariable => {
                container["env"]
                    .as_array_mut()
                    .unwrap()
                    .push(json!({"name": VARIABLE, "value": "on"}));
                self.has_added_variable = true;
            }
            Edit::SetMode => {
                self.backend
                    .patch(
                        "ConfigMap",
                        "settings",
                        "kubectl-edit",
                        &json!({"data": {"MODE": HOTFIX_MODE}}),
                    )
                    .await;
            }
        }
        self.backend.model.lock().expect(Expectation::default());
        let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
        self.backend
            .patch("Deployment", "web", "kubectl-set", &patch)
            .await;
        self.edits.push(edit);
        self.at_rest = None;
        // The new pods start.
        self.pass_time(Duration::from_secs(if self.application.has_autoscaler {
            60
        } else {
            6
        }))
        .await;
    }

    async fn send(
        &mut self,
        action: Action,
        options: Options,
        sent: Sent,
        mut expected: Expectation,
    ) {
        if let Some(last) = self.sent.last_mut().filter(|last| last.ending.is_none()) {
            last.ending = Some(Ending::Superseded);
        }
        if action != Action::Delete {
            expected.checked_view = view_web(&index_objects(sent.manifests.clone()));
            let objects = &self.backend.model.lock().objects;
            let replicas = objects
                .get("Deployment/web")
                .and_then(|web| web["spec"]["replicas"].as_u64())
                .unwrap_or_default();
            for service in
                of_kind(objects, "Service").filter(|service| service["metadata"]["name"] != "db")
            {
                let ready =
                    count_ready_pods(service, objects).min(usize::try_from(replicas).unwrap());
                expected.ready_pods.extend(
                    (service["metadata"]["name"] != "web-trial")
                        .then(|| (name_object(service), ready)),
                );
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
            no_rotation_since: None,
        };
        assert!(self.context.records.create_command(&command).await.unwrap());
        task_history::publish_command(&*self.context.bus, &command)
            .await
            .unwrap();
    }
}
