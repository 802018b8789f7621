//! moto, which stands in for S3, IAM and STS of AWS. It checks neither signatures nor permissions.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use reqwest::{Certificate, Client};
use serde_json::Value;
use tokio::net::TcpStream;

use crate::http::client_builder;
use crate::kubernetes::pki::Pki;
use crate::node::assert_own_network;
use crate::{Folder, Process, programs};

/// Starts in a few seconds on an idle machine.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// File in which moto records all requests.
const RECORDING: &str = "requests";
/// moto's own server takes a request to STS for one to S3 if its action is in the query, where `object_store` puts it.
const SERVER: &str = "
import sys
from moto.server import DomainDispatcherApplication, create_backend_app, run_simple
sts, others = create_backend_app('sts'), DomainDispatcherApplication(create_backend_app)
def serve(request, respond):
    return (sts if request['HTTP_HOST'].startswith('sts.') else others)(request, respond)
run_simple('127.0.0.1', 443, serve, threaded=True, ssl_context=tuple(sys.argv[1:]))
";

/// The three services under the names that they have at AWS, without buckets and users.
#[derive(Debug)]
pub struct Moto {
    /// File that replaces `/etc/hosts` for clients.
    pub hosts: PathBuf,
    /// File of the authority that signed the server's certificate.
    pub authority: PathBuf,
    /// Client that needs neither file.
    pub http: Client,
    _process: Process,
    folder: Folder,
}

impl Moto {
    /// Region of the server.
    pub const REGION: &str = "us-east-1";
    /// Host of S3.
    pub const S3: &str = "s3.us-east-1.amazonaws.com";
    /// Host of IAM.
    pub const IAM: &str = "iam.amazonaws.com";
    const STS: &str = "sts.us-east-1.amazonaws.com";

    /// Starts the services on port 443 of loopback, within [`in_own_network`](crate::in_own_network). Returns `None`, and reports
    /// a skipped test, if `servers/further.sh` has not installed moto.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start() -> Option<Self> {
        assert_own_network();
        let [python] = programs::find_programs_of("further.sh", ["moto-python"])?;
        let folder = Folder::new("moto");
        let (s3, iam, sts) = (Self::S3, Self::IAM, Self::STS);
        let hosts = folder.write("hosts", &format!("127.0.0.1 localhost {s3} {iam} {sts}\n"));

        let pki = Pki::create(folder.path());
        pki.sign_certificate(
            "moto",
            "/CN=moto",
            &format!("subjectAltName=DNS:{s3},DNS:{iam},DNS:{sts}"),
        );
        let authority = pki.file("ca.crt");

        let mut command = Command::new(python);
        command
            .args(["-c", SERVER])
            .args([pki.file("moto.crt"), pki.file("moto.key")])
            .current_dir(folder.path());
        command
            .env("MOTO_ENABLE_RECORDING", "true")
            .env("MOTO_RECORDER_FILEPATH", RECORDING);
        let process = Process::start("moto", command, &folder.path().join("log"));
        let address = SocketAddr::from(([127, 0, 0, 1], 443));
        process
            .await_ready(START_TIMEOUT, || TcpStream::connect(address))
            .await;

        let pem = std::fs::read(&authority).expect("openssl wrote it");
        let client =
            client_builder().tls_certs_only([Certificate::from_pem(&pem).expect("a certificate")]);
        let http = client
            .resolve(s3, address)
            .resolve(iam, address)
            .build()
            .expect("a client with one authority");
        Some(Self {
            hosts,
            authority,
            http,
            _process: process,
            folder,
        })
    }

    /// Returns the headers and the body of the first request whose body has this text.
    pub fn find_request(&self, text: &str) -> Option<(Value, String)> {
        let recording = std::fs::read_to_string(self.folder.path().join(RECORDING)).ok()?;

        recording.lines().find_map(|line| {
            let mut request: Value = serde_json::from_str(line).ok()?;
            let body =
                String::from_utf8(BASE64_STANDARD.decode(request["body"].as_str()?).ok()?).ok()?;
            body.contains(text)
                .then(|| (request["headers"].take(), body))
        })
    }
}
