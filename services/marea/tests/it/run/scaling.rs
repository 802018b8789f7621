//! The autoscaler next to a computation.
//!
//! The servers of a test are on loopback, which the rules of tenants cannot read. So the test copies the computation's
//! own rule, with the same Secret and login, into the administrator's file.

use std::time::Duration;

use kube::{
    Api,
    api::DynamicObject,
    core::{ApiResource, GroupVersionKind},
};
use serde_json::Value;
use testkit::{Folder, Service, http, until};

use crate::line::platform::Platform;

/// Time until all workers are gone, on a busy machine.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// A running autoscaler for the workers of one computation.
pub struct Autoscaler<'a> {
    line: &'a Platform,
    computation: &'static str,
    service: Service,
    _folder: Folder,
}

impl<'a> Autoscaler<'a> {
    /// Starts the service with the rule of a computation.
    pub async fn start(line: &'a Platform, computation: &'static str) -> Self {
        let (folder, s3) = (Folder::new("scaling"), &line.servers.s3);
        let rules = folder
            .write("rules.yaml", &copy_rule(line, computation).await)
            .display()
            .to_string();
        let (endpoint, key, secret, region) = (s3.url(), s3.key(), s3.secret(), s3.region());
        let options = format!(
            "aws_endpoint={endpoint},aws_access_key_id={key},aws_secret_access_key={secret},aws_region={region},\
             aws_allow_http=true"
        );
        let kubeconfig = line.servers.kube.kubeconfig().display().to_string();
        let variables = [
            ("MAREA_ACCESS", "local"),
            ("MAREA_BLOBS", "s3://marea"),
            ("MAREA_BLOBS_OPTIONS", options.as_str()),
            ("MAREA_KUBECONFIG", kubeconfig.as_str()),
            ("MAREA_SCALING_NAMESPACES", line.namespace),
            ("MAREA_SCALING_RULES", rules.as_str()),
        ];
        let service = Service::start("autoscaler", &variables).await;
        Self {
            line,
            computation,
            service,
            _folder: folder,
        }
    }

    /// Waits until the computation has no workers.
    pub async fn await_no_workers(&self) {
        let name = format!("{}-worker", self.computation);
        let are_gone = || async {
            let workers = read_object(self.line, "apps", "Deployment", &name).await?;
            let replicas = &workers["spec"]["replicas"];
            if *replicas == 0 {
                Ok(())
            } else {
                Err(format!("{replicas} workers"))
            }
        };
        let gone = until("the end of all workers", IDLE_TIMEOUT, are_gone).await;
        gone.unwrap_or_else(|e| panic!("{e}\n{}", self.service.process().tail()));
    }

    /// Returns the numbers of workers that the rule has set, oldest first.
    pub async fn read_steps(&self) -> Vec<u64> {
        let decisions = self
            .get(&format!("/scaling/{}/decisions", self.computation))
            .await;
        let decisions = decisions
            .as_array()
            .unwrap_or_else(|| panic!("{decisions}"))
            .iter()
            .rev();
        let steps = decisions
            .filter(|decision| decision["applied"] == true && decision["from"] != decision["to"]);
        steps
            .filter_map(|decision| decision["to"].as_u64())
            .collect()
    }

    /// Returns the problems of all rules, also of the original one, which belongs to the tenant.
    pub async fn read_problems(&self) -> Value {
        let all = self.get("/scaling").await;
        let names: Vec<_> = all["rules"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|rule| &rule["name"])
            .collect();
        let original = format!("{}/{}", self.line.namespace, self.computation);
        assert!(names.contains(&&Value::from(original)), "{all}");
        all["problems"].clone()
    }

    async fn get(&self, path: &str) -> Value {
        let answer = http()
            .get(format!("{}{path}", self.service.url()))
            .send()
            .await
            .expect("it answers");
        answer.json().await.expect("JSON")
    }
}

/// Returns the rule of a computation as an administrator writes it: with the namespace of the workload and the Secret.
async fn copy_rule(line: &Platform, computation: &str) -> String {
    let map = read_object(line, "", "ConfigMap", &format!("{computation}-scaling"))
        .await
        .expect("it was applied");
    let rule = map["data"]["rules.yaml"].as_str().expect("rules");
    rule.replace(
        "{name: ",
        &format!("{{namespace: {}, name: ", line.namespace),
    )
}

async fn read_object(
    line: &Platform,
    group: &str,
    kind: &str,
    name: &str,
) -> Result<Value, String> {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind));
    let api = Api::<DynamicObject>::namespaced_with(
        line.servers.kube.client().await,
        line.namespace,
        &resource,
    );
    api.get(name)
        .await
        .map(|object| object.data)
        .map_err(|error| error.to_string())
}
