//! Programs that need a bucket, packages, a secret, a private image, a volume, or more memory.

use std::{
    fs,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use testkit::{
    BUSYBOX_IMAGE, Folder, LOOPBACK_ADDRESS, PYTHON_IMAGE, Process, Registry, S3, assert_in_time,
    cache_folder, free_port,
};

use super::{User, assert_says};
use crate::program::ok;

const SECRET: &str = "sk-0f3a9c1e77b24d58";
const SCRIPT: &str = r#"
# /// script
# dependencies = ["xxhash"]
# ///
import getpass, os, pathlib, sys, time
import xxhash

def tag(path: pathlib.Path, out: pathlib.Path):
    key = os.environ["API_KEY"]
    print("signing with", key, "as", getpass.getuser())
    if "HOSTNAME" in os.environ and os.path.exists("/marea-runner"):
        assert os.environ["SSL_CERT_FILE"] == "/etc/own.pem"
        assert not [name for name in os.environ if name.startswith(("MAREA_SECRET", "RABBITMQ", "MAREA_PYTHON"))]
        shared = os.statvfs("/dev/shm")
        assert shared.f_blocks * shared.f_frsize > 64 << 20
        time.sleep(0.1)
    ballast = b"x" * (380_000_000 if path.name in ("117", "250", "399") else 1)
    digest = xxhash.xxh64(key.encode() + path.read_bytes()).hexdigest()
    (out / path.name).write_text(digest)
    return f"{path.name} {digest}"
"#;

/// An index with a few compiled packages.
pub struct PackageIndex {
    pub url: String,
    server: Process,
    _folder: Folder,
}

impl PackageIndex {
    pub async fn start() -> Self {
        let (folder, port) = (Folder::new("index"), free_port().to_string());
        for name in [
            "xxhash",
            "numpy",
            "pandas",
            "python-dateutil",
            "six",
            "tzdata",
        ] {
            std::os::unix::fs::symlink(cache_folder().join("wheels"), folder.path().join(name))
                .expect("linked");
        }
        let mut command = Command::new("/usr/bin/python3");
        command
            .args(["-m", "http.server", "--bind", "127.0.0.1", &port])
            .current_dir(folder.path());
        let server = Process::start("index", command, &folder.path().join("log"));
        let url = format!("http://{LOOPBACK_ADDRESS}:{port}/");
        server
            .await_ready(super::PATIENCE, || testkit::http().get(&url).send())
            .await;
        Self {
            url,
            server,
            _folder: folder,
        }
    }

    fn count_downloads(&self) -> usize {
        let log = fs::read_to_string(self.server.log()).expect("a log");
        log.lines()
            .filter(|line| line.contains("\"GET ") && line.contains(".whl "))
            .count()
    }
}

/// Returns the files below a folder that contain the secret, plainly or as Kubernetes encodes it.
fn search_files(folder: &Path) -> String {
    let mut grep = Command::new("grep");
    let found = grep
        .args(["-rlF", "-e", SECRET, "-e", "c2stMGYzYTljMWU3N2IyNGQ1"])
        .arg(folder)
        .output()
        .expect("started");
    String::from_utf8_lossy(&found.stdout).into_owned()
}

pub async fn everything_works_together(user: &mut User<'_>, index: &PackageIndex) {
    let (installation, registry) = (user.installation, Registry::start().await);
    let image = format!("{}/lab/python:1", registry.host);
    installation.node.load_desktop_python(&image);
    registry.take_image(&installation.node, &image);
    let s3 = S3::start()
        .await
        .expect("the installation has the same program");
    s3.create_bucket("lab");
    fs::create_dir(s3.data().join("lab/texts")).expect("created");
    for number in 100..400 {
        fs::write(
            s3.data().join(format!("lab/texts/{number}")),
            format!("text {number}\n"),
        )
        .expect("written");
    }
    user.write("tag.py", SCRIPT);
    user.variables = vec![
        ("API_KEY", SECRET.to_owned()),
        ("AWS_ACCESS_KEY_ID", s3.key().to_owned()),
        ("AWS_SECRET_ACCESS_KEY", s3.secret().to_owned()),
        (
            "AWS_ENDPOINT_URL",
            s3.url().replace("127.0.0.1", LOOPBACK_ADDRESS),
        ),
        ("UV_DEFAULT_INDEX", index.url.clone()),
        ("UV_NO_CACHE", "1".to_owned()),
        (
            "PATH",
            format!("/usr/bin:/bin:{}", cache_folder().join("bin").display()),
        ),
    ];
    let user = &*user;
    let words = "run tags --each s3://lab/texts --call tag.py:tag --secret API_KEY";
    let local = ok(user.run(&format!("{words} --save local"), &[]).await);
    assert_eq!(local.lines().count(), 300);

    let keys = "--secret AWS_ACCESS_KEY_ID --secret AWS_SECRET_ACCESS_KEY";
    let words = format!(
        "{words} {keys} --image {image} --workers 2 --memory 128Mi..1Gi --save s3://lab/tags"
    );
    let began = Instant::now();
    let denied = user.run(&words, &[]).await;
    assert_says(&denied.err, "name a login with --pull-secret");
    assert_eq!(denied.code, 1);
    assert_in_time("the refusal", began.elapsed(), Duration::from_secs(60));
    let (name, password) = Registry::LOGIN;
    let login = format!(
        "--docker-server {} --docker-username {name} --docker-password {password}",
        registry.host
    );
    user.kubectl(&format!("create secret docker-registry lab {login}"));
    let words = format!("{words} --pull-secret lab");
    assert_says(
        &user
            .run(&words.replace("python:1", "python:2"), &[])
            .await
            .err,
        "the registry has no image",
    );

    let mut run = user.start(&words, &[]);
    tokio::select! {
        _ = user.await_done_pieces("tags", 60) => {}
        _ = super::await_some("it ends", || run.child.try_wait().expect("asked")) => panic!("{}", run.read("err")),
    }
    let mut texts = vec![ok(user.run("logs tags Deployment/tags-worker", &[]).await)];
    assert_says(&ok(user.run("stop tags", &[]).await), "stopped tags");
    let stopped = run.finish().await;
    assert_says(&stopped.err, "the run was stopped");
    user.await_no_live_pods("tags").await;
    assert_says(&ok(user.run("list", &[]).await), "the run was stopped");
    let kept = user.run("result tags", &[]).await.out.lines().count();
    assert!((60..300).contains(&kept), "{kept}");

    let downloads = index.count_downloads();
    let ran = user.run(&words, &[]).await;
    println!("{}", ran.err);
    assert_says(&ran.err, "3 pieces (such as ");
    assert_says(&ran.err, "needed a worker with 512Mi");
    assert!(
        !ran.err.contains(", 0 reused") && !ran.err.contains("was stopped"),
        "{}",
        ran.err
    );
    assert!(
        index.count_downloads() - downloads < 20,
        "the packages were installed for pieces, not for workers"
    );
    texts.extend([stopped.err, ran.err.clone()]);
    assert!(ok(ran) == local);
    for number in 100..400 {
        assert_eq!(
            fs::read(s3.data().join(format!("lab/tags/{number}"))).expect("saved"),
            user.read(format!("local/{number}"))
        );
    }

    let log = ok(user.run("logs tags --piece #0", &[]).await);
    assert_says(
        &log,
        &format!("signing with {} as marea", "*".repeat(SECRET.len())),
    );
    for words in [
        "logs tags",
        "get tags",
        "status tags -o json",
        "status tags -o wide",
        "status tags --why",
        "result tags --table csv",
    ] {
        texts.push(ok(user.run(words, &[]).await));
    }
    for path in [
        "/tasks",
        "/tasks/tags",
        "/tasks/tags/manifests",
        "/swj/tags/progress",
        "/swj/tags/records",
        "/yaml/tags",
    ] {
        texts.push(user.read_page(path).await);
    }
    texts.push(user.kubectl("get all,configmaps,events --output json"));
    assert_eq!(texts.iter().find(|text| text.contains(SECRET)), None);
    let status = ok(user.run("status tags -o wide", &[]).await);
    assert!(!status.contains("warning"), "{status}");
    for folder in [
        installation.folder(),
        installation.s3.data(),
        installation.rabbit.folder(),
        s3.data(),
        user.folder.path(),
    ] {
        assert_eq!(search_files(folder), "");
    }
    let read_secrets = || {
        user.kubectl("get secrets --output go-template={{range.items}}{{range.data}}{{.|base64decode}}{{end}}{{end}}")
    };
    assert_says(&read_secrets(), SECRET);
    user.delete("tags").await;
    super::await_some("the Secret is gone", || {
        (!read_secrets().contains(SECRET)).then_some(())
    })
    .await;
}

pub async fn a_failed_installation_is_reported_once_and_keeps_the_result(user: &User<'_>) {
    let words = format!(
        "run hashes --range 1..20 --image {PYTHON_IMAGE} --workers 2 --requirements r.txt -- python3 -c"
    );
    user.write("r.txt", "xxhash\n");
    let result = ok(user
        .run(
            &words,
            &["import sys, xxhash; print(xxhash.xxh32_hexdigest(sys.argv[1]))"],
        )
        .await);
    user.write("r.txt", "xxhash\nabsent\n");
    let ran = user.run(&words, &["print()"]).await;
    assert_eq!(
        (
            ran.code,
            ran.err.matches("the packages cannot be installed").count()
        ),
        (1, 1),
        "{}",
        ran.err
    );
    let earlier = user.run("result hashes", &[]).await;
    assert_says(&earlier.err, "from an earlier start");
    assert_eq!((earlier.code, earlier.out), (1, result));
}

/// Creates a volume with these fields in its spec, and a claim for it.
fn create_claim(user: &User<'_>, name: &str, mode: &str, mut volume: Value) {
    let size = json!({"storage": "1Gi"});
    volume["capacity"] = size.clone();
    volume["accessModes"] = json!([mode]);
    let claim = json!({"resources": {"requests": size}, "accessModes": [mode], "storageClassName": "", "volumeName": name});
    let object = |kind: &str, spec| json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
    user.apply(&[
        object("PersistentVolume", volume),
        object("PersistentVolumeClaim", claim),
    ]);
}

pub async fn a_claim_is_mounted(user: &User<'_>) {
    let words = format!(
        "run mounted --range 1..2 --image {BUSYBOX_IMAGE} --mount data:/data:ro -- cat /data/{{}}"
    );
    assert_says(
        &user.run(&words, &[]).await.err,
        "the tenant has no PersistentVolumeClaim `data`",
    );
    user.write("volume/1", "one\n");
    user.write("volume/2", "two\n");
    create_claim(
        user,
        "data",
        "ReadWriteMany",
        json!({"hostPath": {"path": user.path("volume")}}),
    );
    assert_eq!(ok(user.run(&words, &[]).await), "one\ntwo\n");
}

/// Unlike a `hostPath`, a local volume gets its group from the kubelet, as a disk of a cloud does.
pub async fn a_new_volume_is_writable(user: &User<'_>) {
    fs::create_dir(user.path("disk")).expect("created");
    let anywhere =
        json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]});
    let volume = json!({"local": {"path": user.path("disk")}, "nodeAffinity": {"required": {"nodeSelectorTerms": [anywhere]}}});
    create_claim(user, "disk", "ReadWriteOnce", volume);
    let words =
        format!("run written --range 1..1 --image {BUSYBOX_IMAGE} --mount disk:/disk --shell");
    ok(user.run(&words, &["echo one > /disk/{}"]).await);
    assert_eq!(user.read("disk/1"), b"one\n");
}

/// The index lacks the package `own`, so it cannot be installed again.
pub async fn the_packages_of_an_image_and_the_driver_of_a_gpu_are_found(user: &User<'_>) {
    user.installation.node.load_lab_python("lab:1");
    let node = user.kubectl("get nodes --output name");
    let gpu = json!({"nvidia.com/gpu": "1"});
    let status = json!({"status": {"capacity": gpu, "allocatable": gpu}});
    user.kubectl(&format!(
        "patch {} --subresource status --type merge --patch {status}",
        node.trim()
    ));
    user.write("lab.txt", "own\nxxhash\n");
    let words = "run lab --range 1..1 --image lab:1 --gpu 1 --requirements lab.txt --shell";
    let printed = ok(user.run(words, &["own; nvidia-smi {}"]).await);
    assert_eq!(printed, "own\n/usr/local/nvidia/lib64\n");
}
