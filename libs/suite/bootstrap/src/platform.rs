//! Settings of every service.

use std::{collections::BTreeMap, time::Duration};

use messaging::topology::DEFAULT_GROUPS;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use task_model::annotations::NEEDS;
use task_model::{Problem, Rendered, TaskServer, record::RenderedObject};

use crate::{MissingSettings, Secret};

/// Authentication of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccessMode {
    /// Every request needs a bearer token.
    #[default]
    Tokens,
    /// Requests without a token are allowed, but only from this computer.
    Local,
}

crate::settings! {
    /// Settings of every service.
    pub struct Platform {
        /// RabbitMQ, for example `amqp://user:password@host:5672/vhost`; several URLs are separated by commas.
        amqp: Secret = Secret::default(),
        /// Prefix for exchanges and queues, so that several installations can share a broker.
        amqp_prefix: String = String::new(),
        /// Queue groups that contest files may name besides `votes` and `scores`, the same in every service; by default
        /// `winners,losers`. If you remove a group, the ballots in its queues wait until you add it again.
        ballot_groups: Vec<String> = DEFAULT_GROUPS.map(str::to_owned).into(),
        /// Redis, for services that keep states or counters: `redis-cluster://user:password@host:6379?node=host:6379`,
        /// or `redis://` for a single server.
        redis: Secret = Secret::default(),
        /// Blob storage: `s3://bucket/prefix`, `gs://bucket/prefix` or `file:///folder`.
        blobs: String = String::new(),
        /// Options of the blob storage, named as in the Rust crate `object_store`, for example
        /// `aws_endpoint=http://127.0.0.1:7070`.
        blobs_options: BTreeMap<String, Secret> = BTreeMap::new(),
        /// Stored format that the manifests expect; they set it themselves. A build with another format does not start.
        /// 0 accepts any.
        stored_format: u32 = 0,
        /// Random text of at least 32 characters that protects the stored values of Secrets; if empty, Secrets and
        /// receivers are refused. For a rotation, several separated by commas: the first encrypts, and all decrypt.
        secrets_key: Secret = Secret::default(),
        /// URL under which pods reach the RabbitMQ for tasks, for example `amqp://rabbitmq.tasks:5672`. If empty, tasks
        /// cannot ask for it.
        task_rabbitmq: String = String::new(),
        /// URL under which pods reach the Redis for tasks, for example `redis-cluster://redis.tasks:6379`. Must not be
        /// the server that `redis` names. If empty, tasks cannot ask for it.
        task_redis: String = String::new(),
        /// Object storage for tasks, for example `s3://bucket/prefix`. If empty, tasks cannot ask for it.
        task_storage: String = String::new(),
        /// Authentication: `tokens`, or `local` to allow this computer without tokens.
        access: AccessMode = AccessMode::Tokens,
        /// Token (`mrt_<id>_<secret>`) with the scope admin, for creating the first tenant and token.
        admin_token: Secret = Secret::default(),
        /// Token that services use for each other's internal routes. For a rotation, several separated by commas: the
        /// first is sent, and all are accepted.
        internal_token: Secret = Secret::default(),
        /// Origins whose web pages may read contests and cast ballots, for example `https://board.example`.
        cors_origin: Vec<String> = vec![],
        /// Address at which phones reach Marea, for the QR codes of contests, such as `https://vote.example`. By default,
        /// the address at which the big screen was opened.
        public_url: String = String::new(),
        /// Log filter, for example `info` or `info,entrypoint=debug`.
        log: String = "info".into(),
        /// Log format: `json`, `pretty`, or `auto` for pretty on a terminal and JSON elsewhere.
        log_format: String = "auto".into(),
        /// Server that receives traces by OTLP/HTTP, for example `http://127.0.0.1:4318`; by default
        /// OTEL_EXPORTER_OTLP_ENDPOINT.
        otlp: String = String::new(),
        /// Seconds that stopping may take, after which running work is aborted.
        drain_seconds: u64 = 20,
        /// Seconds within which clients are asked to connect again, so that they reach new replicas; 0 for never.
        /// Running requests and streams continue.
        connection_seconds: u32 = 60,
    }
}

impl Platform {
    /// Adds `blobs` to the missing settings if it is empty.
    pub fn require_blobs(&self, missing: &mut MissingSettings) {
        missing.require("blobs", &self.blobs, "s3://bucket/prefix");
    }

    /// Adds `amqp` to the missing settings if it is empty.
    pub fn require_amqp(&self, missing: &mut MissingSettings) {
        missing.require("amqp", self.amqp.expose(), "amqp://user:password@host:5672");
    }

    /// Adds `redis` to the missing settings if it is empty.
    pub fn require_redis(&self, missing: &mut MissingSettings) {
        missing.require("redis", self.redis.expose(), "redis-cluster://host:6379");
    }

    /// Returns the maximum age of a client's connection, if there is one.
    pub fn max_connection_age(&self) -> Option<Duration> {
        (self.connection_seconds > 0).then(|| Duration::from_secs(self.connection_seconds.into()))
    }

    /// Returns the setting `public_url` without a slash at its end, unless it is empty.
    pub fn find_public_url(&self) -> Option<&str> {
        Some(self.public_url.trim_end_matches('/')).filter(|url| !url.is_empty())
    }

    /// Returns an error for each server that a revision needs although no setting names it.
    pub fn check_needs(&self, rendered: &Rendered) -> Vec<Problem> {
        let missing = rendered.needs.iter().filter(|need| !self.offers(**need));
        missing
            .map(|need| self.describe_missing_server(*need, rendered))
            .collect()
    }

    /// Returns true if tasks can ask for the server.
    pub fn offers(&self, server: TaskServer) -> bool {
        !self.task_server(server).1.is_empty()
    }

    /// Returns the setting with the address of a server for tasks, and its value.
    fn task_server(&self, server: TaskServer) -> (&'static str, &str) {
        match server {
            TaskServer::Rabbitmq => ("MAREA_TASK_RABBITMQ", &self.task_rabbitmq),
            TaskServer::Redis => ("MAREA_TASK_REDIS", &self.task_redis),
            TaskServer::Storage => ("MAREA_TASK_STORAGE", &self.task_storage),
        }
    }

    /// Returns the error for a server that no setting names, at the first object that asks for this server.
    fn describe_missing_server(&self, server: TaskServer, rendered: &Rendered) -> Problem {
        let (setting, _) = self.task_server(server);
        let text = format!(
            "tasks cannot use {server} here: remove it, or ask an administrator to set {setting} for all services"
        );
        let problem = Problem::error("service_not_configured", text)
            .at(format!("metadata.annotations[{NEEDS}]"));

        match rendered
            .objects
            .iter()
            .find(|object| asks_for(object, server))
        {
            Some(RenderedObject {
                manifest,
                file,
                line,
                ..
            }) => {
                let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
                let object = format!(
                    "{}/{}",
                    text(&manifest["kind"]),
                    text(&manifest["metadata"]["name"])
                );
                Problem {
                    file: file.clone(),
                    line: *line,
                    ..problem.on(object)
                }
            }
            None => problem,
        }
    }
}

fn asks_for(object: &RenderedObject, server: TaskServer) -> bool {
    let needs = object.manifest["metadata"]["annotations"][NEEDS]
        .as_str()
        .unwrap_or_default();
    needs.split(',').any(|name| name.trim() == server.as_str())
}
