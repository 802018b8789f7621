//! `marea up` over a real broker, a Redis Cluster and a folder of records, with one tenant and one contest.

use std::{fs, path::PathBuf, time::Duration};

use serde_json::Value;
use tempfile::TempDir;
use testkit::{RabbitMq, RedisCluster, until};

use super::broker::TracedVhost;
use crate::program::{Ran, Up, command, ok};

/// Far above the moment that counting takes.
const COUNTED_WITHIN: Duration = Duration::from_secs(60);

pub struct Installation {
    pub up: Up,
    pub tenant: &'static str,
    pub vhost: TracedVhost,
    pub redis: RedisCluster,
    folder: TempDir,
    admin_token: String,
    tenant_token: String,
}

impl Installation {
    /// Starts it with a tenant, and with a contest given as name and file. The vhost has the tenant's name. Returns
    /// `None`, with a message, if a server is not installed.
    pub async fn start(tenant: &'static str, contest: (&str, &str), more: &[&str]) -> Option<Self> {
        // On a shared Redis, another installation may hold the lease without which `_compared` is not written.
        let (broker, redis) = RabbitMq::shared().await.zip(RedisCluster::start().await)?;
        let vhost = TracedVhost::create(broker, tenant).await;
        let folder = tempfile::tempdir().expect("a folder");
        let [records, contests] = ["records", "contests"].map(|part| folder.path().join(part));
        fs::create_dir(&records).expect("created");
        fs::create_dir(&contests).expect("created");
        fs::write(contests.join(format!("{}.yaml", contest.0)), contest.1).expect("written");
        let (_, admin) =
            bootstrap::issue_token("root".parse().expect("a name"), [], None, String::new());
        let (redis_url, blobs) = (redis.url(), format!("file://{}", records.display()));
        let servers = [
            "--amqp", &vhost.url, "--redis", &redis_url, "--blobs", &blobs,
        ];
        let access = [
            "--contests",
            contests.to_str().expect("UTF-8"),
            "--admin-token",
            admin.expose(),
        ];
        let up = Up::start(
            &folder.path().join("data"),
            &[&servers[..], &access, more].concat(),
        );
        let (admin_token, tenant_token) = (admin.expose().to_owned(), String::new());
        let installation = Self {
            up,
            tenant,
            vhost,
            redis,
            folder,
            admin_token,
            tenant_token,
        };
        Some(Self {
            tenant_token: installation.create_tenant(),
            ..installation
        })
    }

    /// Creates the tenant, and returns a token for it.
    fn create_tenant(&self) -> String {
        ok(self.run_as_admin(&[
            "tenant",
            "set",
            self.tenant,
            "--namespace",
            "default",
            "--service-account",
            "runner",
        ]));
        let scopes = ["--scope", "read", "--scope", "write", "--scope", "ballots"];
        let token = ok(self
            .run_as_admin(&[&["token", "create", "--tenant", self.tenant][..], &scopes].concat()));
        token.trim().to_owned()
    }

    /// Runs a command as the tenant.
    pub fn run(&self, arguments: &[&str]) -> Ran {
        self.run_with(&self.tenant_token, arguments)
    }

    pub fn run_as_admin(&self, arguments: &[&str]) -> Ran {
        self.run_with(&self.admin_token, arguments)
    }

    fn run_with(&self, token: &str, arguments: &[&str]) -> Ran {
        command(&self.up.server)
            .env("MAREA_TOKEN", token)
            .args(arguments)
            .output()
            .expect("started")
            .into()
    }

    /// Waits until these numbers of ballots are counted, duplicate, conflicting and over the limit. Conflicting ones
    /// are duplicates, too.
    pub async fn await_verdicts(&self, contest: &str, expected: [u64; 4]) {
        let has_verdicts = || async {
            let ran = self.run(&["contest", "audit", contest, "-o", "json"]);
            let audit: Value =
                serde_json::from_str(&ran.out).map_err(|e| format!("{e}: {}", ran.err))?;
            let found = ["counted", "duplicate", "conflicting", "over_limit"]
                .map(|verdict| audit[verdict].as_u64());
            // A ballot that was sent again adds a duplicate, but never counts twice.
            if found[0] == Some(expected[0]) {
                crate::deadlines::assert_no_late_ballots(&self.up.server).await;
            }
            if found == expected.map(Some) {
                Ok(())
            } else {
                Err(audit.to_string())
            }
        };
        until("counted ballots", COUNTED_WITHIN, has_verdicts)
            .await
            .unwrap_or_else(|e| panic!("{e}"));
    }

    /// Writes a file to upload, and returns its path.
    pub fn write_file(&self, name: &str, content: &str) -> String {
        let path = self.folder.path().join(name);
        fs::write(&path, content).expect("written");
        path.display().to_string()
    }

    /// Returns the folder of records.
    pub fn records(&self) -> PathBuf {
        self.folder.path().join("records")
    }

    /// Returns the folder of contest files.
    pub fn contests(&self) -> PathBuf {
        self.folder.path().join("contests")
    }

    /// Returns the data folder.
    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }
}
