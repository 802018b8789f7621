//! The manifests of a generated application.

use serde_json::{Value, json};

pub const HOTFIX_IMAGE: &str = "web:hotfix";
pub const HOTFIX_MODE: &str = "hotfix";
/// Variable that is set by hand, and by the files.
pub const VARIABLE: &str = "MAINTENANCE";

#[derive(Debug, Clone, Copy)]
pub struct Application {
    pub origin: Origin,
    pub rollout: Rollout,
    pub hook: Hook,
    pub has_database: bool,
    pub has_schedule: bool,
    pub has_ingress: bool,
    pub has_autoscaler: bool,
    pub has_check: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    New,
    /// Helm has installed it, and the first revision takes it over.
    HelmTemplate,
    /// The same, but the first revision lacks the hooks.
    HelmManifest,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rollout {
    Rolling,
    Canary,
    ManualCanary,
    BlueGreen,
}

/// The Job `migrate`, which runs before each release. With it comes `seed`, which runs after the installation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hook {
    None,
    Plain,
    WithTtl,
    /// Also has `marea.dev/run: each-revision`, which changes nothing for a hook.
    EachRevision,
    /// The same, and the Job `warm` runs after each release.
    AroundEachRevision,
}

/// Change of the files. Those that name a part add or remove it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Nothing,
    Image,
    Password,
    MailKey,
    Mode,
    /// A variable, and the key `BANNER` of the settings.
    Variable,
    /// Copies the edits by hand into the files.
    AdoptEdits,
    /// The Ingress keeps the first name.
    ServiceName,
    /// A ConfigMap that another task needs.
    SharedSetting,
    /// A ConfigMap that the pods read if it exists.
    OptionalSetting,
    /// A second Deployment with a volume claim.
    Worker,
}

impl Change {
    pub const ALL: &[Self] = &[
        Self::Nothing,
        Self::Image,
        Self::Image,
        Self::Password,
        Self::MailKey,
        Self::Mode,
        Self::Variable,
        Self::AdoptEdits,
        Self::ServiceName,
        Self::SharedSetting,
        Self::OptionalSetting,
        Self::Worker,
    ];
}

/// Mistake that only one revision has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    BadImage,
    FailingHook,
    /// The hook fails for a cause outside its spec.
    MissingKey,
}

/// The parts of the files that change.
#[derive(Debug, Clone)]
pub struct Files {
    pub image: String,
    pub mode: String,
    pub has_variable: bool,
    pub has_hooks: bool,
    changes: u32,
    password: u32,
    mail_key: u32,
    has_banner: bool,
    is_renamed: bool,
    has_shared: bool,
    has_optional: bool,
    has_worker: bool,
}

impl Files {
    pub fn new() -> Self {
        Self {
            image: "web:0".to_owned(),
            mode: "mode-0".to_owned(),
            has_variable: false,
            has_hooks: true,
            changes: 0,
            password: 0,
            mail_key: 0,
            has_banner: false,
            is_renamed: false,
            has_shared: true,
            has_optional: true,
            has_worker: true,
        }
    }

    pub fn change(&mut self, change: Change) {
        self.changes += 1;
        match change {
            Change::Nothing | Change::AdoptEdits => {}
            Change::Image => self.image = format!("web:{}", self.changes),
            Change::Password => self.password = self.changes,
            Change::MailKey => self.mail_key = self.changes,
            Change::Mode => self.mode = format!("mode-{}", self.changes),
            Change::Variable => {
                self.has_variable ^= true;
                self.has_banner = self.has_variable;
            }
            Change::ServiceName => self.is_renamed ^= true,
            Change::SharedSetting => self.has_shared ^= true,
            Change::OptionalSetting => self.has_optional ^= true,
            Change::Worker => self.has_worker ^= true,
        }
    }
}

fn build_object(api_version: &str, kind: &str, name: &str, field: &str, content: Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, field: content})
}

fn build_template(app: &str, image: &str, env: Value) -> Value {
    let container = json!({"name": "main", "image": image, "env": env, "resources": {"requests": {"cpu": "10m"}}});
    json!({"metadata": {"labels": {"app": app}}, "spec": {"containers": [container]}})
}

fn build_workload(kind: &str, name: &str, template: Value) -> Value {
    build_object(
        "apps/v1",
        kind,
        name,
        "spec",
        json!({"selector": {"matchLabels": {"app": name}}, "template": template}),
    )
}

fn build_job_spec(name: &str, image: &str, env: Value) -> Value {
    let mut template = build_template(name, image, env);
    template["spec"]["restartPolicy"] = "Never".into();
    json!({"backoffLimit": 0, "activeDeadlineSeconds": 15, "template": template})
}

fn build_service(name: &str, app: &str) -> Value {
    build_object(
        "v1",
        "Service",
        name,
        "spec",
        json!({"selector": {"app": app}, "ports": [{"port": 80}]}),
    )
}

/// Builds a CronJob that is not due during any history.
pub fn build_schedule(name: &str, setting: &str) -> Value {
    let job = build_job_spec(
        name,
        "tool:1",
        json!([read_key("configMapKeyRef", setting, "MODE")]),
    );
    build_object(
        "batch/v1",
        "CronJob",
        name,
        "spec",
        json!({"schedule": "0 0 29 2 *", "jobTemplate": {"spec": job}}),
    )
}

fn read_key(source: &str, name: &str, key: &str) -> Value {
    json!({"name": key, "valueFrom": {source: {"name": name, "key": key}}})
}

fn read_password() -> Value {
    read_key("secretKeyRef", "login", "PASSWORD")
}

impl Application {
    pub fn build_manifests(
        &self,
        files: &Files,
        fault: Option<Fault>,
        namespace: &str,
    ) -> Vec<Value> {
        let setting = |name, data| build_object("v1", "ConfigMap", name, "data", data);
        let login = json!({"PASSWORD": format!("password-{}", files.password), "MAIL_KEY": format!("key-{}", files.mail_key)});
        let mut settings = json!({"MODE": files.mode});
        if files.has_banner {
            settings["BANNER"] = "on".into();
        }

        let mut all = vec![
            self.build_web(files, fault),
            build_service(
                if files.is_renamed {
                    "storefront"
                } else {
                    "web"
                },
                "web",
            ),
            setting("settings", settings),
            build_object("v1", "Secret", "login", "stringData", login),
        ];
        all.extend(
            files
                .has_shared
                .then(|| setting("shared", json!({"MODE": "shared"}))),
        );
        all.extend(
            files
                .has_optional
                .then(|| setting("flags", json!({"FLAG": "on"}))),
        );
        all.extend(
            self.has_schedule
                .then(|| build_schedule("nightly", "settings")),
        );
        if files.has_worker {
            let mut template = build_template(
                "worker",
                "worker:1",
                json!([read_key("secretKeyRef", "login", "MAIL_KEY")]),
            );
            template["spec"]["volumes"] =
                json!([{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]);
            all.push(build_workload("Deployment", "worker", template));
            all.push(build_object(
                "v1",
                "PersistentVolumeClaim",
                "files",
                "spec",
                build_claim_spec(),
            ));
        }
        if self.has_database {
            let mut database = build_workload(
                "StatefulSet",
                "db",
                build_template("db", "db:1", json!([read_password()])),
            );
            database["spec"]["serviceName"] = "db".into();
            database["spec"]["volumeClaimTemplates"] =
                json!([{"metadata": {"name": "data"}, "spec": build_claim_spec()}]);
            all.extend([database, build_service("db", "db")]);
        }
        if self.has_ingress {
            let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
            let rule = json!({"host": "shop.example.test", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}});
            all.push(build_object(
                "networking.k8s.io/v1",
                "Ingress",
                "shop",
                "spec",
                json!({"rules": [rule]}),
            ));
        }
        if self.has_autoscaler {
            let cpu =
                json!({"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}});
            let spec = json!({"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
                "minReplicas": 1, "maxReplicas": 4, "metrics": [{"type": "Resource", "resource": cpu}],
                "behavior": {"scaleDown": {"stabilizationWindowSeconds": 10}}});
            all.push(build_object(
                "autoscaling/v2",
                "HorizontalPodAutoscaler",
                "web",
                "spec",
                spec,
            ));
        }
        if self.has_check {
            let mut check = build_object(
                "batch/v1",
                "Job",
                "smoke",
                "spec",
                build_job_spec("smoke", "tool:1", json!([])),
            );
            check["metadata"]["annotations"] =
                json!({"marea.dev/role": "check", "marea.dev/depends-on": "Deployment/web"});
            all.push(check);
        }
        if self.hook != Hook::None {
            all.push(setting(
                "database",
                json!({if fault == Some(Fault::MissingKey) { "HOTS" } else { "HOST" }: "db"}),
            ));
            if files.has_hooks {
                all.extend(self.build_hooks(files, fault));
            }
        }
        all.iter_mut()
            .for_each(|object| object["metadata"]["namespace"] = namespace.into());
        all
    }

    fn build_web(&self, files: &Files, fault: Option<Fault>) -> Value {
        let variable = files
            .has_variable
            .then(|| json!({"name": VARIABLE, "value": "on"}));
        let mut template = build_template(
            "web",
            &files.image,
            [read_password()].into_iter().chain(variable).collect(),
        );
        template["spec"]["containers"][0]["envFrom"] = json!([{"configMapRef": {"name": "settings"}}, {"configMapRef": {"name": "flags", "optional": true}}]);
        if fault == Some(Fault::BadImage) {
            template["metadata"]["annotations"] =
                json!({sandbox::names::OUTCOME: "ImagePullBackOff"});
        }
        let mut web = build_workload("Deployment", "web", template);
        // With an autoscaler, an update takes long enough for it to shrink an idle Deployment.
        web["spec"][if self.has_autoscaler {
            "minReadySeconds"
        } else {
            "replicas"
        }] = if self.has_autoscaler { 10 } else { 2 }.into();
        web["metadata"]["annotations"] = match self.rollout {
            Rollout::Rolling => json!({}),
            Rollout::Canary => json!({"marea.dev/rollout": "canary", "marea.dev/canary-for": "5s"}),
            Rollout::ManualCanary => {
                json!({"marea.dev/rollout": "canary", "marea.dev/canary-for": "manual"})
            }
            Rollout::BlueGreen => json!({"marea.dev/rollout": "blue-green"}),
        };
        web
    }

    fn build_hooks(&self, files: &Files, fault: Option<Fault>) -> Vec<Value> {
        let env = json!([
            read_password(),
            read_key("configMapKeyRef", "database", "HOST")
        ]);
        let mut spec = build_job_spec("migrate", &files.image, env);
        if fault == Some(Fault::FailingHook) {
            spec["template"]["metadata"]["annotations"] =
                json!({sandbox::names::OUTCOME: "OOMKilled"});
        }
        if self.hook == Hook::WithTtl {
            spec["ttlSecondsAfterFinished"] = 30.into();
        }
        let mut migrate = build_object("batch/v1", "Job", "migrate", "spec", spec);
        migrate["metadata"]["annotations"] = json!({"helm.sh/hook": "pre-install,pre-upgrade"});
        if matches!(self.hook, Hook::EachRevision | Hook::AroundEachRevision) {
            migrate["metadata"]["annotations"]["marea.dev/run"] = "each-revision".into();
        }
        let mut seed = build_object(
            "batch/v1",
            "Job",
            "seed",
            "spec",
            build_job_spec("seed", "tool:1", json!([])),
        );
        seed["metadata"]["annotations"] = json!({"helm.sh/hook": "post-install"});
        if self.hook != Hook::AroundEachRevision {
            return vec![migrate, seed];
        }

        let mut warm = build_object(
            "batch/v1",
            "Job",
            "warm",
            "spec",
            build_job_spec("warm", "tool:1", json!([])),
        );
        warm["metadata"]["annotations"] =
            json!({"helm.sh/hook": "post-install,post-upgrade", "marea.dev/run": "each-revision"});
        vec![migrate, seed, warm]
    }
}

fn build_claim_spec() -> Value {
    json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
}
