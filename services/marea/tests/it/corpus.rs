//! Posts manifests of other projects to `marea up`, over a real API server and over the sandbox. Each is either
//! applied, or refused with a message that a person can act on, as `libs/tasks/manifests/tests/corpus.tsv` says. A test
//! of that crate writes the file.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use client::{Client, Error, Upload};
use futures::{StreamExt as _, stream};
use manifests::{Defaults, render};
use serde_json::Value;
use task_model::{Problem, SourceFile, State, TaskId, TaskStatus, Tenant};
use tokio::sync::Mutex;

use crate::program::Up;

/// Number of concurrent tasks.
const CONCURRENT_TASKS: usize = 8;
/// Time limit for applying or deleting a task, which takes a second on an idle machine.
const TIMEOUT: Duration = testkit::HANG_TIMEOUT;
/// Time that a request waits for a change.
const POLL_TIME: Duration = Duration::from_secs(1);

/// File of the corpus, and its entry in the documentation.
struct CorpusFile {
    path: String,
    source: SourceFile,
    /// Number of objects to be applied; `None` if the file is refused.
    documented: Option<usize>,
    /// Objects in the file. Tasks that share an object are sent one after the other.
    objects: BTreeSet<String>,
}

impl CorpusFile {
    fn new(corpus: &Path, path: &str, verdict: &str) -> Self {
        let name = path
            .rsplit('/')
            .next()
            .expect("a path has a last part")
            .to_owned();
        let source = SourceFile {
            name,
            content: fs::read_to_string(corpus.join(path)).expect("UTF-8"),
        };
        let rendered = render(
            std::slice::from_ref(&source),
            &Tenant::local(),
            TaskId::new(),
            Defaults::Add,
        )
        .rendered;
        let objects = rendered.iter().flat_map(|r| &r.objects);
        let objects = objects.map(|o| object_name(&o.manifest)).collect();
        let documented = verdict
            .strip_prefix("accepted, ")
            .and_then(|rest| rest.split(' ').next()?.parse().ok());
        assert!(
            documented.is_some() || verdict.starts_with("refused, "),
            "{path}: {verdict}"
        );
        Self {
            path: path.to_owned(),
            source,
            documented,
            objects,
        }
    }

    /// Returns true for a Pod without a controller, which a Deployment of another file could adopt.
    fn holds_a_pod(&self) -> bool {
        self.objects.iter().any(|object| object.contains("/Pod/"))
    }
}

/// Returns `namespace/Kind/name`.
fn object_name(manifest: &Value) -> String {
    let part = |pointer| {
        manifest
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    [
        part("/metadata/namespace"),
        part("/kind"),
        part("/metadata/name"),
    ]
    .join("/")
}

/// Reads every file in the list of results.
fn files(corpus: &Path) -> Vec<CorpusFile> {
    let read = |path: &str| {
        fs::read_to_string(testkit::workspace().join(path)).expect("the results are there")
    };
    let (results, summary) = (
        read("libs/tasks/manifests/tests/corpus.tsv"),
        read("docs/corpus.md"),
    );
    let rows = results
        .lines()
        .map(|line| line.split('\t').collect::<Vec<_>>());
    let files = rows
        .map(|cells| CorpusFile::new(corpus, cells[0], cells[1]))
        .collect::<Vec<_>>();
    let accepted = files
        .iter()
        .filter(|file| file.documented.is_some())
        .count();
    let counts = [
        format!("**{accepted} accepted**"),
        format!("**{} refused**", files.len() - accepted),
    ];
    assert!(
        counts.iter().all(|count| summary.contains(count)),
        "the summary does not hold {counts:?}"
    );
    files
}

#[tokio::test]
#[ignore = "servers"]
async fn on_a_real_api_server_each_file_is_applied_or_refused_with_a_reason() {
    let Some(corpus) = testkit::corpus() else {
        return;
    };
    let Some(kube) = testkit::Kubernetes::start(testkit::KubernetesOptions::default()).await else {
        return;
    };
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::on_cluster(&kube.kubeconfig(), &dir.path().join("marea"));
    check_all(&up, &corpus).await;
}

#[tokio::test]
async fn in_the_sandbox_each_file_is_applied_or_refused_with_a_reason() {
    let Some(corpus) = testkit::corpus() else {
        return;
    };
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    check_all(&up, &corpus).await;
}

async fn check_all(up: &Up, corpus: &Path) {
    let client = Client::new(&up.server, None)
        .expect("an address")
        .retry_for(Duration::from_secs(30));
    check_voting_app(
        &client,
        &corpus.join("example-voting-app/k8s-specifications"),
    )
    .await
    .expect("the voting app");
    let (pods, rest): (Vec<_>, Vec<_>) =
        files(corpus).into_iter().partition(CorpusFile::holds_a_pod);
    let mut failures = check_each(&client, &pods).await;
    failures.extend(check_each(&client, &rest).await);
    assert!(
        failures.is_empty(),
        "{} of the files:\n{}",
        failures.len(),
        failures.join("\n")
    );
}

/// Applies the voting app as a single task, which becomes healthy.
async fn check_voting_app(client: &Client, folder: &Path) -> Result<(), String> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).expect("the corpus is readable") {
        let path = entry.expect("the corpus is readable").path();
        let name = path
            .file_name()
            .expect("a file")
            .to_string_lossy()
            .into_owned();
        files.push(SourceFile {
            name,
            content: fs::read_to_string(&path).expect("UTF-8"),
        });
    }
    let sent = files.len();
    let accepted = client
        .submit_task(&Upload {
            files,
            ..Upload::default()
        })
        .await
        .map_err(|e| e.to_string())?;
    let id = accepted.id.to_string();
    let status = wait_until(client, &id, |status| status.state.is_final()).await?;
    if (status.state, sent, status.objects.len()) != (State::Done, 9, 10) {
        return Err(describe_task(&status));
    }
    delete_task(client, &id).await
}

/// Sends each file as a task of its own. Returns the failures.
async fn check_each(client: &Client, files: &[CorpusFile]) -> Vec<String> {
    let names = files.iter().flat_map(|file| &file.objects);
    let locks: BTreeMap<_, _> = names.map(|name| (name, Arc::new(Mutex::new(())))).collect();
    let locks = &locks;
    let answers = stream::iter(files).map(async |file| {
        // Locked in the order of their names, which prevents deadlocks.
        let mut held = Vec::new();
        for name in &file.objects {
            held.push(locks[name].clone().lock_owned().await);
        }
        check_file(client, file)
            .await
            .err()
            .map(|why| format!("{}: {why}", file.path))
    });
    answers
        .buffer_unordered(CONCURRENT_TASKS)
        .filter_map(async |failure| failure)
        .collect()
        .await
}

async fn check_file(client: &Client, file: &CorpusFile) -> Result<(), String> {
    let upload = Upload {
        files: vec![file.source.clone()],
        ..Upload::default()
    };
    let id = match client.submit_task(&upload).await {
        Ok(accepted) => accepted.id.to_string(),
        Err(Error::Refused(refusal)) if matches!(refusal.body.status, 400 | 422) => {
            return check_refusal(file, &refusal.body.errors);
        }
        Err(error) => return Err(error.to_string()),
    };
    let status = wait_until(client, &id, |status| {
        status.state.is_final() || is_applied(status)
    })
    .await?;
    match status.state {
        State::Rejected => return check_refusal(file, &status.revisions[0].problems),
        State::ApplyingInCluster | State::Done if file.documented == Some(status.objects.len()) => {
        }
        _ => {
            return Err(format!(
                "documented: {:?} applied; {}",
                file.documented,
                describe_task(&status)
            ));
        }
    }
    delete_task(client, &id).await
}

/// Returns true if every object is in the cluster, healthy or not: some need hardware that is missing here.
fn is_applied(status: &TaskStatus) -> bool {
    status.state == State::ApplyingInCluster
        && !status.objects.is_empty()
        && status
            .objects
            .iter()
            .all(|object| object.reason != "Missing")
}

/// Checks that a refusal was expected, and that it names the place and the problem.
fn check_refusal(file: &CorpusFile, problems: &[Problem]) -> Result<(), String> {
    let of_text =
        |code: &str| ["yaml_syntax", "yaml_key", "duplicate_key", "empty"].contains(&code);
    let is_clear = |p: &Problem| {
        let placed =
            p.file == file.source.name && p.line > 0 && (of_text(&p.code) || !p.field.is_empty());
        placed && p.message.len() > 15
    };
    let mut errors = problems
        .iter()
        .filter(|problem| problem.is_error())
        .peekable();
    if file.documented.is_some() || errors.peek().is_none() || !errors.all(is_clear) {
        return Err(format!(
            "documented: {:?} applied; refused: {problems:?}",
            file.documented
        ));
    }
    Ok(())
}

async fn delete_task(client: &Client, id: &str) -> Result<(), String> {
    client
        .delete_task_with(
            id,
            client::DeletionOptions {
                prune_volumes: true,
                ..Default::default()
            },
        )
        .await
        .map_err(|error| error.to_string())?;
    let is_over =
        |status: &TaskStatus| matches!(status.state, State::RolledBack | State::RollbackBlocked);
    let status = wait_until(client, id, is_over).await?;
    if status.state == State::RolledBack {
        Ok(())
    } else {
        Err(describe_task(&status))
    }
}

async fn wait_until(
    client: &Client,
    id: &str,
    is_there: impl Fn(&TaskStatus) -> bool,
) -> Result<TaskStatus, String> {
    let (deadline, mut version) = (Instant::now() + TIMEOUT, 0);
    loop {
        let status = client
            .wait_for_status(id, version, POLL_TIME)
            .await
            .map_err(|error| error.to_string())?;
        if is_there(&status) {
            return Ok(status);
        }
        if Instant::now() > deadline {
            return Err(format!(
                "not within {TIMEOUT:?}: {}",
                describe_task(&status)
            ));
        }
        version = status.version;
    }
}

/// Formats a task on one line, for a failure.
fn describe_task(status: &TaskStatus) -> String {
    let problems = status
        .revisions
        .iter()
        .flat_map(|revision| &revision.problems);
    let problems = problems
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("; ");
    let objects = status
        .objects
        .iter()
        .map(|o| format!("{} {:?} {} {}", o.object, o.health, o.reason, o.message));
    format!(
        "{}: {problems} [{}]",
        status.state.as_str(),
        objects.collect::<Vec<_>>().join(", ")
    )
}
