//! Files, ports and process of one node.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Process, free_port};

/// Restricts Erlang's distribution to loopback, and disables busy waiting, because tests share few cores.
const ERLANG_ARGUMENTS: &str =
    "-kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none";
/// Milliseconds after which a delayed message that its target queue rejected is sent again, as in the deployment. The
/// default is 3 minutes.
const ADVANCED_CONFIG: &str =
    "[{rabbit, [{dead_letter_worker_publisher_confirm_timeout, 10000}]}].\n";

#[derive(Debug)]
pub(super) struct Node {
    /// `amqp://user:password@host:port`
    pub amqp: String,
    /// `http://user:password@host:port`
    pub management: String,
    /// `http://host:port` of the Prometheus metrics; `None` for a broker from the environment.
    pub metrics: Option<String>,
    pub process: Option<Process>,
}

/// Settings that the nodes of one broker share.
pub(super) struct Cluster {
    server: PathBuf,
    folder: PathBuf,
    epmd: u16,
    names: Vec<String>,
    /// Additional lines for `rabbitmq.conf`.
    settings: String,
}

impl Cluster {
    pub fn new(server: PathBuf, folder: &Path, epmd: u16, nodes: usize, settings: &str) -> Self {
        // Otherwise each node creates this file, and another one may find it before it has its permissions.
        write_file(
            folder,
            ".erlang.cookie",
            &rand::random::<u128>().to_string(),
        );
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o400);
        std::fs::set_permissions(folder.join(".erlang.cookie"), private)
            .expect("a file of our own");

        let names = (0..nodes)
            .map(|number| format!("r{number}@localhost"))
            .collect();
        Self {
            server,
            folder: folder.to_owned(),
            epmd,
            names,
            settings: settings.to_owned(),
        }
    }

    /// Starts a node. The nodes form a cluster by themselves.
    pub fn start(&self, number: usize) -> Node {
        let folder = self.folder.join(format!("r{number}"));
        std::fs::create_dir_all(&folder).expect("a folder of our own is writable");

        let amqp = free_port();
        let management = free_port();
        let metrics = free_port();
        write_file(
            &folder,
            "rabbitmq.conf",
            &self.node_config(amqp, management, metrics),
        );
        write_file(&folder, "advanced.config", ADVANCED_CONFIG);
        write_file(
            &folder,
            "enabled_plugins",
            "[rabbitmq_management,rabbitmq_prometheus].\n",
        );

        let process = Process::start(
            &self.names[number],
            self.node_command(number, &folder),
            &folder.join("log"),
        );
        Node {
            amqp: format!("amqp://guest:guest@127.0.0.1:{amqp}"),
            management: format!("http://guest:guest@127.0.0.1:{management}"),
            metrics: Some(format!("http://127.0.0.1:{metrics}")),
            process: Some(process),
        }
    }

    fn node_command(&self, number: usize, folder: &Path) -> Command {
        let mut command = Command::new(&self.server);
        command
            // A crashing node writes a dump to its current folder.
            .current_dir(folder)
            .env("HOME", &self.folder)
            .env("ERL_EPMD_PORT", self.epmd.to_string())
            .env("ERL_EPMD_ADDRESS", "127.0.0.1")
            .env("RABBITMQ_NODENAME", &self.names[number])
            .env("RABBITMQ_DIST_PORT", free_port().to_string())
            .env("RABBITMQ_CONF_ENV_FILE", folder.join("none"))
            .env("RABBITMQ_CONFIG_FILE", folder.join("rabbitmq.conf"))
            // Otherwise the machine's own files in /etc/rabbitmq/conf.d apply.
            .env("RABBITMQ_CONFIG_FILES", folder.join("conf.d/*.conf"))
            .env(
                "RABBITMQ_ADVANCED_CONFIG_FILE",
                folder.join("advanced.config"),
            )
            .env(
                "RABBITMQ_ENABLED_PLUGINS_FILE",
                folder.join("enabled_plugins"),
            )
            .env("RABBITMQ_MNESIA_BASE", folder.join("mnesia"))
            .env("RABBITMQ_LOG_BASE", folder.join("logs"))
            .env("RABBITMQ_PID_FILE", folder.join("pid"))
            .env("RABBITMQ_LOGS", "-")
            // Otherwise all brokers bind their first scheduler to the first core, and compete for it.
            .env("RABBITMQ_SCHEDULER_BIND_TYPE", "u")
            .env("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", ERLANG_ARGUMENTS);
        command
    }

    fn node_config(&self, amqp: u16, management: u16, metrics: u16) -> String {
        let mut config = format!(
            "listeners.tcp.1 = 127.0.0.1:{amqp}\n\
             management.tcp.ip = 127.0.0.1\n\
             management.tcp.port = {management}\n\
             prometheus.tcp.ip = 127.0.0.1\n\
             prometheus.tcp.port = {metrics}\n\
             management_agent.disable_metrics_collector = true\n\
             management.disable_stats = true\n\
             management.enable_queue_totals = true\n\
             cluster_formation.peer_discovery_backend = classic_config\n\
             cluster_partition_handling = pause_minority\n\
             net_ticktime = 15\n"
        );

        for (number, name) in self.names.iter().enumerate() {
            writeln!(
                config,
                "cluster_formation.classic_config.nodes.{} = {name}",
                number + 1
            )
            .expect("a String takes all that is written");
        }

        config + &self.settings
    }
}

fn write_file(folder: &Path, name: &str, content: &str) {
    std::fs::write(folder.join(name), content).expect("a folder of our own is writable");
}
