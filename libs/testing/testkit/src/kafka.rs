//! Kafka, as a single node with two listeners: one without a login, and one with TLS and SCRAM.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tokio::net::TcpStream;

use crate::node::run_command;
use crate::{Folder, Process, TlsFiles, free_port, programs};

/// Starts in seven seconds of CPU time.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// A Kafka broker without topics.
#[derive(Debug)]
pub struct Kafka {
    starter: PathBuf,
    port: u16,
    tls_port: u16,
    tls: TlsFiles,
    process: Process,
    _folder: Folder,
}

impl Kafka {
    /// User of the listener with TLS.
    pub const USER: &str = "marea";
    /// Password of that user, for SCRAM-SHA-512.
    pub const PASSWORD: &str = "test-password";

    /// Starts a broker for one test. Returns `None`, and reports a skipped test, if `servers/further.sh` has not
    /// installed Kafka.
    ///
    /// # Panics
    /// If the broker does not start.
    pub async fn start() -> Option<Self> {
        let [starter] = programs::find_programs_of("further.sh", ["kafka-class"])?;
        let folder = Folder::new("kafka");
        let tls = TlsFiles::create(folder.path());
        let (port, tls_port) = (free_port(), free_port());
        let settings = write_settings(&folder, &tls, port, tls_port);

        let user = format!(
            "SCRAM-SHA-512=[name={},password={}]",
            Self::USER,
            Self::PASSWORD
        );
        let mut format = Command::new(&starter);
        format.args([
            "kafka.tools.StorageTool",
            "format",
            "--cluster-id",
            "bWFyZWEtdGVzdC1rYWZrYQ",
        ]);
        run_command(
            format
                .args(["--add-scram", &user, "--config"])
                .arg(&settings),
        );

        let mut command = Command::new(&starter);
        command.arg("kafka.Kafka").arg(&settings);
        let process = Process::start("kafka", command, &folder.path().join("log"));
        let kafka = Self {
            starter,
            port,
            tls_port,
            tls,
            process,
            _folder: folder,
        };
        kafka.await_ready().await;
        Some(kafka)
    }

    /// Returns `host:port` of the listener without a login.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns `host:port` of the listener with TLS and SCRAM.
    pub fn tls_address(&self) -> String {
        format!("localhost:{}", self.tls_port)
    }

    /// Returns the file of the authority that signed the broker's certificate.
    pub fn authority(&self) -> &Path {
        &self.tls.authority
    }

    /// Returns the command of a class in `org.apache.kafka.tools`, such as `TopicCommand`, for this broker.
    pub fn tool(&self, class: &str) -> Command {
        let mut command = Command::new(&self.starter);
        command
            .arg(format!("org.apache.kafka.tools.{class}"))
            .args(["--bootstrap-server", &self.address()]);
        command
    }

    /// Returns the process id; `None` if the broker was killed.
    pub fn pid(&self) -> Option<u32> {
        self.process.pid()
    }

    /// Kills the broker by SIGKILL, starts it again on its data, and waits until it listens.
    pub async fn restart(&self) {
        self.process.restart();
        self.await_ready().await;
    }

    async fn await_ready(&self) {
        self.process
            .await_ready(START_TIMEOUT, || TcpStream::connect(self.address()))
            .await;
    }
}

fn write_settings(folder: &Folder, tls: &TlsFiles, port: u16, tls_port: u16) -> PathBuf {
    let read = |file| std::fs::read_to_string(file).expect("it was just written");
    let keystore = folder.write(
        "keystore.pem",
        &(read(&tls.server_key) + &read(&tls.server_certificate)),
    );
    let (keystore, data, controller_port) =
        (keystore.display(), folder.path().join("data"), free_port());

    let settings = format!(
        "process.roles=broker,controller
        node.id=1
        log.dirs={}
        controller.quorum.voters=1@127.0.0.1:{controller_port}
        controller.listener.names=CONTROLLER
        listeners=PLAINTEXT://127.0.0.1:{port},SASL_SSL://127.0.0.1:{tls_port},CONTROLLER://127.0.0.1:{controller_port}
        advertised.listeners=PLAINTEXT://127.0.0.1:{port},SASL_SSL://localhost:{tls_port}
        listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
        sasl.enabled.mechanisms=SCRAM-SHA-512
        listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
        ssl.keystore.type=PEM
        ssl.keystore.location={keystore}
        auto.create.topics.enable=false
        group.initial.rebalance.delay.ms=0
        log.cleaner.dedupe.buffer.size=8388608
        offsets.topic.num.partitions=1
        offsets.topic.replication.factor=1
        transaction.state.log.num.partitions=1
        transaction.state.log.replication.factor=1
        transaction.state.log.min.isr=1
        ",
        data.display()
    );
    folder.write("server.properties", &settings)
}
