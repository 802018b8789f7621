//! Marea on stores as providers offer them. Servers with names run in a network without a route out.

use std::{fs, path::Path, process::Command};

use serde_json::Value;
use testkit::{
    Folder, HANG_TIMEOUT, Kubernetes, KubernetesOptions, Mongo, Moto, Process, RedisServer,
    in_own_network, until,
};
use testkit_base::user::prepare_program;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use crate::program::{Up, command, folder, ok};

const VOTE: [&str; 6] = [
    "vote",
    "bands",
    "name=Alux Nahual",
    "album=Leyenda",
    "year=1989",
    "rank=5",
];

async fn await_one_counted(server: &str) {
    let is_counted = async || {
        let standings = ok(command(server)
            .args(["contest", "standings", "bands", "-o", "json"])
            .output()?
            .into());
        let counted = serde_json::from_str::<Value>(&standings)?["totals"]["counted"].take();
        if counted == 1 {
            Ok(())
        } else {
            Err(std::io::Error::other(standings))
        }
    };
    until("the vote is counted", HANG_TIMEOUT, is_counted)
        .await
        .expect("counted");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_redis_that_hides_its_eviction_policy_is_used_with_a_warning() {
    let Some(redis) = RedisServer::start().await else {
        return;
    };
    let proxy = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("redis://{}", proxy.local_addr().expect("bound"));
    tokio::spawn(hide_policy(proxy, redis.port()));

    let dir = Folder::new("hosted");
    let log = dir.path().join("log");
    let up = Up::with_log_file(&log, &["--redis", &url]);
    ok(up.run(&VOTE));

    await_one_counted(&up.server).await;
    assert!(
        fs::read_to_string(log)
            .expect("written")
            .contains("Redis hides its eviction policy")
    );
}

/// Passes connections on to Redis, and renames the policy in its answers.
async fn hide_policy(proxy: TcpListener, port: u16) -> std::io::Result<()> {
    const FIELD: &[u8] = b"maxmemory_policy:";

    loop {
        let (mut from_client, mut to_client) = proxy.accept().await?.0.into_split();
        let (mut from_redis, mut to_redis) =
            TcpStream::connect(("127.0.0.1", port)).await?.into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_redis).await });

        tokio::spawn(async move {
            let mut answer = Vec::with_capacity(1 << 20);
            while from_redis.read_buf(&mut answer).await? > 0 {
                if let Some(start) = answer
                    .windows(FIELD.len())
                    .position(|window| window == FIELD)
                {
                    answer[start] = b'_';
                }
                to_client.write_all(&answer).await?;
                answer.clear();
            }
            std::io::Result::Ok(())
        });
    }
}

#[test]
#[ignore = "long"]
fn an_address_like_that_of_atlas_is_looked_up_as_soon_as_the_name_server_answers() {
    in_own_network(async || {
        let host = "db-0.cluster.marea.test";
        let (mongo, authority) = Mongo::start_with_tls("secret", host).await?;
        let dir = Folder::new("hosted");

        // The address has neither port nor options: TLS is implied, and the rest comes from the name server.
        let url = format!(
            "mongodb+srv://marea:secret@cluster.marea.test/votes?tlsCAFile={}",
            authority.display()
        );
        let marea = start_with_own_resolver(&dir, &url);
        let names_cause = async || {
            let log = marea.tail();
            if log.contains("cannot look up the SRV and TXT records") {
                Ok(())
            } else {
                Err(log)
            }
        };
        marea.await_ready(HANG_TIMEOUT, names_cause).await;

        let _name_server = start_name_server(&dir, host, mongo.port());
        let read_address = async || fs::read_to_string(dir.path().join("ready"));
        let server = marea.await_ready(HANG_TIMEOUT, read_address).await;
        ok(command(server.trim())
            .args(VOTE)
            .output()
            .expect("started")
            .into());
        await_one_counted(server.trim()).await;

        let login = mongo.url("votes").replace("://", "://marea:secret@") + "&authSource=admin";
        let client = Box::pin(mongodb::Client::with_uri_str(login))
            .await
            .expect("a URL");
        let ballots = client
            .database("votes")
            .collection::<mongodb::bson::Document>("ballots");
        assert_eq!(
            ballots
                .count_documents(mongodb::bson::doc! {})
                .await
                .expect("answered"),
            1
        );
        assert!(
            !fs::read_to_string(marea.log())
                .expect("written")
                .contains("secret")
        );
        Some(())
    });
}

/// Returns the command `marea`, for which alone `file` replaces one of the system.
fn prepare_with_file(file: &Path, replaced: &str) -> Command {
    let mut command = prepare_program("unshare", "http://127.0.0.1:1");
    command.args([
        "--mount",
        "sh",
        "-c",
        r#"mount --bind "$0" "$1" && shift && exec "$@""#,
    ]);
    command
        .arg(file)
        .args([replaced, env!("CARGO_BIN_EXE_marea")]);
    command
        .env("XDG_STATE_HOME", file.with_file_name("state"))
        .env("NO_PROXY", "*");
    command
}

fn start_with_own_resolver(dir: &Folder, mongo: &str) -> Process {
    let resolver = dir.write(
        "resolv.conf",
        "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n",
    );
    let mut command = prepare_with_file(&resolver, "/etc/resolv.conf");
    command.args(["up", "--listen", "127.0.0.1:0", "--ready-file", "ready"]);
    command.env("MAREA_MONGO", mongo).current_dir(dir.path());
    Process::start("marea up", command, &dir.path().join("marea.log"))
}

fn start_name_server(dir: &Folder, host: &str, port: u16) -> Process {
    let records = [
        "marea.test. 60 IN SOA dns.marea.test. admin.marea.test. 1 60 60 60 60",
        &format!("_mongodb._tcp.cluster.marea.test. 60 IN SRV 0 0 {port} {host}."),
        r#"cluster.marea.test. 60 IN TXT "authSource=admin&replicaSet=marea""#,
        &format!("{host}. 60 IN A 127.0.0.1\n"),
    ];
    dir.write("zone", &records.join("\n"));
    dir.write(
        "Corefile",
        "marea.test:53 {\n  bind 127.0.0.1\n  file zone\n}\n",
    );

    let mut command = Command::new(testkit::cache_folder().join("node/conda/bin/coredns"));
    command.current_dir(dir.path());
    Process::start("coredns", command, &dir.path().join("coredns.log"))
}

const BOUNDARY: &str = "arn:aws:iam::123456789012:policy/marea-tasks";
const WORKER: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, annotations: {marea.dev/needs: storage}}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec: {containers: [{name: worker, image: 'busybox:1'}]}
";

#[test]
#[ignore = "long"]
fn with_web_identity_a_task_gets_a_key_of_its_own_and_never_the_role() {
    in_own_network(async || {
        let moto = Moto::start().await?;
        let kube = Kubernetes::start(KubernetesOptions::default()).await?;
        let dir = Folder::new("hosted");
        for bucket in ["records", "tasks"] {
            ask_s3(&moto, reqwest::Method::PUT, bucket).await;
        }

        let mut shared = prepare_role(&moto, &dir, &kube.kubeconfig());
        let refused = shared
            .args(["up", "--ephemeral", "--kube-context", "test"])
            .output()
            .expect("started");
        let reason = String::from_utf8_lossy(&refused.stderr);
        assert!(
            !refused.status.success()
                && reason.contains("`task_storage_iam` is required with a role"),
            "{reason}"
        );

        let mut separate = prepare_role(&moto, &dir, &kube.kubeconfig());
        separate
            .env("MAREA_TASK_STORAGE_IAM", format!("https://{}", Moto::IAM))
            .env("MAREA_TASK_STORAGE_BOUNDARY", BOUNDARY);
        let up = Up::spawn(
            separate,
            &dir.path().join("up"),
            &["--ephemeral", "--kube-context", "test"],
        );
        let (_files, path) = folder("work", WORKER);
        ok(up.run(&["apply", "-f", &path, "--wait"]));
        assert!(
            ask_s3(&moto, reqwest::Method::GET, "records")
                .await
                .contains("/000001/command")
        );

        let variables = read_task_variables(&kube);
        let user = variables["STORAGE_PREFIX"]
            .as_str()
            .expect("set")
            .trim_end_matches('/');
        let key = variables["AWS_ACCESS_KEY_ID"].as_str().expect("set");
        assert!(
            ask_iam(&moto, &format!("ListAccessKeys&UserName={user}"))
                .await
                .contains(key),
            "{variables}"
        );

        let (headers, creation) = moto.find_request("Action=CreateUser").expect("recorded");
        assert!(
            creation.contains("PermissionsBoundary=arn") && creation.ends_with("marea-tasks"),
            "{creation}"
        );
        let role_token = headers["X-Amz-Security-Token"]
            .as_str()
            .expect("signed with the role");
        assert!(
            !headers["Authorization"].to_string().contains(key)
                && !variables.to_string().contains(role_token)
        );

        ask_s3(
            &moto,
            reqwest::Method::PUT,
            &format!("tasks/{user}/result.txt"),
        )
        .await;
        ok(up.run(&["delete", "work", "--wait"]));
        assert!(!ask_iam(&moto, "ListUsers").await.contains(user));
        assert!(
            !ask_s3(&moto, reqwest::Method::GET, "tasks")
                .await
                .contains(user)
        );
        Some(())
    });
}

/// Returns the command `marea` with the variables that EKS gives a pod, and without any key.
fn prepare_role(moto: &Moto, dir: &Folder, kubeconfig: &Path) -> Command {
    let mut command = prepare_with_file(&moto.hosts, "/etc/hosts");
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("AWS_")) {
        command.env_remove(name);
    }
    command.env(
        "AWS_WEB_IDENTITY_TOKEN_FILE",
        dir.write("token", "token-of-the-service-account"),
    );
    command
        .env("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/marea")
        .env("AWS_REGION", Moto::REGION);

    command
        .env("SSL_CERT_FILE", &moto.authority)
        .env("KUBECONFIG", kubeconfig)
        .env("MAREA_STABLE_SECONDS", "0");
    command
        .env("MAREA_BLOBS", "s3://records")
        .env("MAREA_TASK_STORAGE", "s3://tasks");
    command
}

/// Returns the variables in the only Secret of the cluster's tasks.
fn read_task_variables(kube: &Kubernetes) -> Value {
    let template = r#"{ {{range .items}}{{range $name, $value := .data}}"{{$name}}": "{{$value | base64decode}}",{{end}}{{end}} "": "" }"#;
    let mut kubectl = kube.kubectl().expect("installed with the cluster");
    let printed = kubectl
        .args([
            "get",
            "secrets",
            "--output",
            "go-template",
            "--template",
            template,
        ])
        .output();
    serde_json::from_str(&ok(printed.expect("started").into())).expect("values without quotes")
}

async fn ask_s3(moto: &Moto, method: reqwest::Method, path: &str) -> String {
    send_unsigned(
        moto.http
            .request(method, format!("https://{}/{path}", Moto::S3)),
        "s3",
    )
    .await
}

async fn ask_iam(moto: &Moto, action: &str) -> String {
    let request = moto
        .http
        .post(format!("https://{}", Moto::IAM))
        .header("content-type", "application/x-www-form-urlencoded");
    send_unsigned(
        request.body(format!("Version=2010-05-08&Action={action}")),
        "iam",
    )
    .await
}

/// moto refuses anonymous requests, but does not check a signature.
async fn send_unsigned(request: reqwest::RequestBuilder, service: &str) -> String {
    let signature =
        format!("AWS4-HMAC-SHA256 Credential=test/20270101/us-east-1/{service}/aws4_request");
    let answer = request
        .header("authorization", signature)
        .send()
        .await
        .expect("moto answers");
    answer
        .error_for_status()
        .expect("moto agrees")
        .text()
        .await
        .expect("text")
}
