//! Encrypted sources whose certificate comes from an authority of their own.

use std::{process::Command, sync::Arc};

use rustls::{
    RootCertStore, ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
};
use scaling::{Measurement, Query};
use serde_json::json;
use testkit::{Folder, RedisCluster, RedisServer, find_programs};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
};
use tokio_rustls::TlsAcceptor;

use super::{
    external_scaler::{scaler_query, start_scaler},
    find_error, measure,
    mock::Mock,
    open, query,
};

/// Creates a certificate for loopback. Returns `None`, and reports a skipped test, if openssl is not installed.
fn create_certificate(folder: &Folder) -> Option<()> {
    // With the system's configuration it would be an authority, which servers cannot use.
    let config = folder.write("openssl.cnf", "[req]\ndistinguished_name = none\n[none]\n");
    let [openssl] = find_programs(["openssl"])?;
    let mut command = Command::new(openssl);
    command.args([
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:prime256v1",
        "-nodes",
        "-days",
        "2",
    ]);
    command.args([
        "-subj",
        "/CN=localhost",
        "-addext",
        "subjectAltName=IP:127.0.0.1,DNS:localhost",
    ]);
    command
        .args(["-addext", "basicConstraints=critical,CA:FALSE"])
        .arg("-config")
        .arg(config);
    command
        .arg("-keyout")
        .arg(folder.path().join("key.pem"))
        .arg("-out")
        .arg(folder.path().join("certificate.pem"));
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Some(())
}

/// Starts a server that decrypts connections and forwards them to a port on loopback. Returns its own port.
async fn start_tls(folder: &Folder, to: u16) -> u16 {
    start_tls_with(folder, to, WebPkiClientVerifier::no_client_auth()).await
}

async fn start_tls_with(folder: &Folder, to: u16, clients: Arc<dyn ClientCertVerifier>) -> u16 {
    let certificate = CertificateDer::from_pem_file(folder.path().join("certificate.pem")).unwrap();
    let key = PrivateKeyDer::from_pem_file(folder.path().join("key.pem")).unwrap();
    let provider = Arc::new(::tls::create_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap();
    let config = config
        .with_client_cert_verifier(clients)
        .with_single_cert(vec![certificate], key)
        .unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            tokio::spawn(async move {
                // Fails if the client does not trust the certificate.
                let mut encrypted = acceptor.accept(socket).await?;
                copy_bidirectional(
                    &mut encrypted,
                    &mut TcpStream::connect(("127.0.0.1", to)).await?,
                )
                .await
            });
        }
    });
    port
}

/// Checks that a source answers with the certificate as `ca`, and only then.
async fn check_trust(folder: &Folder, source: &str, query: Query, expected: f64) {
    let ca = folder.path().join("certificate.pem");
    let trusting = open(&format!(
        "sources: {{source: {{{source}, ca: {{file: '{}'}}}}}}",
        ca.display()
    ));
    assert_eq!(
        measure(&trusting, query.clone()).await,
        Measurement::Value(expected)
    );
    let error = find_error(&open(&format!("sources: {{source: {{{source}}}}}")), query).await;
    assert!(error.contains("certificate"), "{error}");
}

#[tokio::test]
#[ignore = "servers"]
async fn an_http_source_accepts_its_own_authority() {
    let folder = Folder::new("tls");
    let Some(()) = create_certificate(&folder) else {
        return;
    };
    let server = Mock::constant(json!(7)).await;
    let port = start_tls(
        &folder,
        server.url.rsplit(':').next().unwrap().parse().unwrap(),
    )
    .await;
    let source = format!("type: http, url: 'https://localhost:{port}'");
    check_trust(&folder, &source, query(&[("json_path", "$")]), 7.0).await;
}

#[tokio::test]
#[ignore = "servers"]
async fn a_redis_source_accepts_its_own_authority() {
    let folder = Folder::new("tls");
    let Some(()) = create_certificate(&folder) else {
        return;
    };
    let Some(redis) = RedisCluster::shared().await else {
        return;
    };
    let master = redis.master_of("sources:tls").await.unwrap();
    redis
        .ask(master, &["SET", "sources:tls", "7"])
        .await
        .unwrap();
    let port = start_tls(&folder, redis.port(master)).await;
    let source = format!("type: redis, url: 'rediss://127.0.0.1:{port}'");
    check_trust(
        &folder,
        &source,
        query(&[("key", "sources:tls"), ("measure", "number")]),
        7.0,
    )
    .await;
}

#[tokio::test]
#[ignore = "servers"]
async fn redis_and_rabbitmq_sources_present_a_client_certificate() {
    let Some((redis, url, files)) = RedisServer::start_with_tls().await else {
        return;
    };
    let (certificate, key) = (files.certificate.display(), files.key.display());
    let identity = format!("client_cert: {{file: '{certificate}'}}, client_key: {{file: '{key}'}}");
    let check = async |source: String, query: Query| {
        let presenting = open(&format!("sources: {{source: {{{source}, {identity}}}}}"));
        assert_eq!(
            measure(&presenting, query.clone()).await,
            Measurement::Value(7.0)
        );
        find_error(&open(&format!("sources: {{source: {{{source}}}}}")), query).await;
    };
    redis.ask(&["SET", "jobs", "7"]).await.unwrap();
    let source = format!(
        "type: redis, url: '{url}', ca: {{file: '{}'}}",
        files.authority.display()
    );
    check(source, query(&[("key", "jobs"), ("measure", "number")])).await;

    let folder = Folder::new("tls");
    let Some(()) = create_certificate(&folder) else {
        return;
    };
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_file(&files.authority).unwrap())
        .unwrap();
    let provider = Arc::new(::tls::create_provider());
    let clients = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
        .build()
        .unwrap();
    let broker = Mock::constant(
        json!([{"name": "work", "messages_ready": 7, "messages_unacknowledged": 0}]),
    )
    .await;
    let port = start_tls_with(
        &folder,
        broker.url.rsplit(':').next().unwrap().parse().unwrap(),
        clients,
    )
    .await;
    let ca = folder.path().join("certificate.pem");
    let source = format!(
        "type: rabbitmq, url: 'https://localhost:{port}', ca: {{file: '{}'}}",
        ca.display()
    );
    check(source, query(&[("queue", "work")])).await;
}

#[tokio::test]
#[ignore = "servers"]
async fn an_external_scaler_accepts_its_own_authority() {
    let folder = Folder::new("tls");
    let Some(()) = create_certificate(&folder) else {
        return;
    };
    let port = start_tls(
        &folder,
        start_scaler(7)
            .await
            .rsplit(':')
            .next()
            .unwrap()
            .parse()
            .unwrap(),
    )
    .await;
    let source = format!("type: external_scaler, url: 'https://127.0.0.1:{port}'");
    check_trust(&folder, &source, scaler_query("value"), 7.0).await;
}
