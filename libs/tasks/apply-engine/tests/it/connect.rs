//! Connects to clusters through proxies and with exec plugins.

use std::{
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use apply_engine::{Engine, Limits, Source, connect};
use serde_json::{Value, json};
use testkit::{Folder, Kubernetes};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use crate::harness::SOON;

/// Returns the administrator's kubeconfig, changed by `edit`.
fn kubeconfig(cluster: &Kubernetes, folder: &Folder, edit: impl FnOnce(&mut Value)) -> Source {
    let mut config: Value =
        serde_json::from_slice(&fs::read(cluster.kubeconfig()).unwrap()).unwrap();
    edit(&mut config);
    Source::Kubeconfig {
        path: Some(folder.write("config", &config.to_string())),
        context: None,
    }
}

async fn engine(source: &Source) -> Engine {
    Engine::new(connect(source).await.unwrap().client, Limits::default())
}

/// Starts an HTTP proxy that requires credentials. Returns its URL, and the number of tunnels that it has opened.
async fn start_proxy() -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, tunnels) = (
        listener.local_addr().unwrap(),
        Arc::new(AtomicUsize::new(0)),
    );
    let counted = tunnels.clone();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(tunnel(client, counted.clone()));
        }
    });
    (format!("http://user:pass%40word@{address}"), tunnels)
}

async fn tunnel(client: TcpStream, tunnels: Arc<AtomicUsize>) {
    let mut client = BufReader::new(client);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert!(
            client.read_line(&mut head).await.unwrap() > 0,
            "the request ends early: {head}"
        );
    }
    // `user:pass@word` in base64, all in lower case.
    assert!(
        head.to_lowercase()
            .contains("proxy-authorization: basic dxnlcjpwyxnzqhdvcmq="),
        "{head}"
    );
    let target = head
        .strip_prefix("CONNECT ")
        .and_then(|rest| rest.split(' ').next())
        .unwrap();
    let mut server = TcpStream::connect(target).await.unwrap();
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
    tunnels.fetch_add(1, Ordering::SeqCst);
    let _closed = copy_bidirectional(&mut client, &mut server).await;
}

#[tokio::test]
#[ignore = "servers"]
async fn requests_go_through_the_proxy_that_the_kubeconfig_names() {
    let Some(cluster) = Kubernetes::shared().await else {
        return;
    };
    let folder = Folder::new("connect");
    let (proxy, tunnels) = start_proxy().await;
    let source = kubeconfig(cluster, &folder, |config| {
        config["clusters"][0]["cluster"]["proxy-url"] = json!(proxy)
    });
    engine(&source).await.check_ready().await.unwrap();
    assert!(tunnels.load(Ordering::SeqCst) > 0);
}

/// Configures a plugin that prints `credential.json` and records each run.
fn use_plugin(config: &mut Value, folder: &Path) {
    let script = "echo run >>runs; cat credential.json";
    config["users"][0]["user"] = json!({"exec": {
        "apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
        "command": "sh", "args": ["-c", format!("cd '{}'; {script}", folder.display())],
    }});
}

fn credential(status: &Value) -> String {
    json!({"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}).to_string()
}

/// Returns the administrator's certificate as a credential that expires in a minute.
fn certificate(cluster: &Kubernetes) -> Value {
    let config: Value = serde_json::from_slice(&fs::read(cluster.kubeconfig()).unwrap()).unwrap();
    let user = &config["users"][0]["user"];
    let read = |field: &str| fs::read_to_string(user[field].as_str().unwrap()).unwrap();
    let expiry = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(60);
    json!({
        "clientCertificateData": read("client-certificate"), "clientKeyData": read("client-key"),
        "expirationTimestamp": expiry.to_string(),
    })
}

#[tokio::test]
#[ignore = "servers"]
async fn a_plugins_certificate_is_renewed_before_it_expires() {
    let Some(cluster) = Kubernetes::shared().await else {
        return;
    };
    let folder = Folder::new("connect");
    folder.write("credential.json", &credential(&certificate(cluster)));
    let source = kubeconfig(cluster, &folder, |config| use_plugin(config, folder.path()));
    let engine = engine(&source).await;
    engine.check_ready().await.unwrap();
    let runs = || {
        fs::read_to_string(folder.path().join("runs"))
            .unwrap()
            .lines()
            .count()
    };
    let first = runs();
    let renewed = || async {
        engine.check_ready().await?;
        if runs() > first {
            Ok(())
        } else {
            Err("the plugin did not run again".to_owned())
        }
    };
    testkit::until("a renewed certificate", SOON, renewed)
        .await
        .unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn credentials_that_the_api_server_refuses_are_replaced() {
    let Some(cluster) = Kubernetes::shared().await else {
        return;
    };
    let folder = Folder::new("connect");
    folder.write("credential.json", &credential(&json!({"token": "revoked"})));
    let source = kubeconfig(cluster, &folder, |config| use_plugin(config, folder.path()));
    let engine = engine(&source).await;
    let refused = engine.check_ready().await.unwrap_err();
    assert!(refused.contains("401"), "{refused}");
    folder.write("credential.json", &credential(&certificate(cluster)));
    testkit::until("new credentials", SOON, || engine.check_ready())
        .await
        .unwrap();
}

#[tokio::test]
async fn an_invisible_character_in_a_kubeconfig_is_named_with_its_line() {
    let folder = Folder::new("kubeconfig");
    let path = folder.write(
        "config",
        "kind: Config\ncurrent-context:\u{a0}shop\nclusters: []\n",
    );
    let connected = connect(&Source::Kubeconfig {
        path: Some(path),
        context: None,
    })
    .await;
    let error = connected.map(drop).expect_err("no YAML").to_string();
    assert!(
        error.contains("line 2 of ") && error.contains("no-break space (U+00A0)"),
        "{error}"
    );
}
