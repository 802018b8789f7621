//! A team's day: commits, charts and overlays, the history, lifetimes, and events for a receiver on loopback.

mod application_trees;
mod applications;
mod argo_rules;
mod chart_repository;
mod charts;
mod checkouts;
mod cluster_wide;
mod cluster_wide_rights;
mod error_rate;
mod events;
mod follow;
mod hand_over;
mod helm_parity;
mod kept_data;
pub mod receiver;
mod recovery;
mod secrets;
mod true_status;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use serde_json::Value;
use tempfile::TempDir;
use testkit::Kubernetes;

use crate::program::{Ran, Up, command, ok};

/// Longest wait for anything. Other tests share the two cores.
const PATIENCE: Duration = Duration::from_secs(120);

/// `marea up`, by default with a simulated cluster, and a working folder.
struct Team {
    up: Up,
    folder: TempDir,
    /// Value of `PATH` for the commands.
    path: String,
    /// Further variables for the commands.
    variables: Vec<(&'static str, PathBuf)>,
}

impl Team {
    fn start(variables: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let variables = [&[("MAREA_NOTIFY_HOSTS", "127.0.0.1")], variables].concat();
        let up = Up::with_variables(&variables, &folder.path().join("up"));
        fs::create_dir(folder.path().join("work")).expect("made");
        Self {
            up,
            folder,
            path: std::env::var("PATH").expect("set"),
            variables: vec![],
        }
    }

    /// Starts it for a real cluster, with the real `helm` and `kubectl`.
    fn on_cluster(cluster: &Kubernetes, options: &[&str]) -> Option<Self> {
        let programs = testkit::find_programs(["helm", "kubectl"])?;
        let folder = tempfile::tempdir().expect("a folder");
        let up = Up::on_cluster_with(&cluster.kubeconfig(), &folder.path().join("up"), options);
        fs::create_dir(folder.path().join("work")).expect("made");

        let variables = vec![
            ("KUBECONFIG", cluster.kubeconfig()),
            ("HOME", folder.path().to_owned()),
        ];
        Some(Self {
            up,
            folder,
            path: prepend_programs(&programs),
            variables,
        })
    }

    /// Starts a server whose tenant may apply every kind, for a user with Helm and kubectl.
    fn cluster_wide() -> Option<Self> {
        let programs = testkit::find_programs(["helm", "kubectl"])?;
        let folder = tempfile::tempdir().expect("a folder");
        let up = Up::start(&folder.path().join("up"), &["--cluster-wide"]);
        fs::create_dir(folder.path().join("work")).expect("made");

        let variables = vec![("HOME", folder.path().to_owned())];
        Some(Self {
            up,
            folder,
            path: prepend_programs(&programs),
            variables,
        })
    }

    fn locate(&self, name: &str) -> PathBuf {
        self.folder.path().join("work").join(name)
    }

    fn write(&self, name: &str, content: &str) {
        let path = self.locate(name);
        fs::create_dir_all(path.parent().expect("inside the folder")).expect("made");
        fs::write(path, content).expect("written");
    }

    /// Runs `marea` with words that spaces separate.
    fn run(&self, words: &str) -> Ran {
        self.prepare(command(&self.up.server), words)
            .output()
            .expect("started")
            .into()
    }

    /// Does the same for another program.
    fn run_tool(&self, program: &str, words: &str) -> Ran {
        self.prepare(Command::new(program), words)
            .output()
            .expect("started")
            .into()
    }

    fn prepare(&self, mut program: Command, words: &str) -> Command {
        program
            .current_dir(self.locate(""))
            .env("PATH", &self.path)
            .envs(self.variables.clone());
        program.args(words.split(' '));
        program
    }

    fn read_json(&self, words: &str) -> Value {
        serde_json::from_str(&ok(self.run(&format!("{words} -o json")))).expect("JSON")
    }

    fn commit(&self, message: &str) -> String {
        commit_all(&self.locate(""), message)
    }
}

/// Runs `git` without the settings of this computer's user.
pub fn run_git(folder: &Path, arguments: &[&str]) -> String {
    let mut git = Command::new("git");
    git.current_dir(folder)
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_NOSYSTEM", "1");
    git.args([
        "-c",
        "user.name=tester",
        "-c",
        "user.email=tester@git.example",
    ])
    .args(arguments);
    ok(git.output().expect("git is installed").into())
}

/// Commits everything in a folder, which becomes a repository if it is none. Returns the id of the commit.
pub fn commit_all(folder: &Path, message: &str) -> String {
    run_git(folder, &["init", "--quiet", "--initial-branch", "main"]);
    run_git(folder, &["add", "--all"]);
    run_git(
        folder,
        &["commit", "--quiet", "--allow-empty", "--message", message],
    );
    run_git(folder, &["rev-parse", "HEAD"]).trim().to_owned()
}

/// Returns `PATH` with the folders of these programs in front.
pub fn prepend_programs(programs: &[PathBuf]) -> String {
    let folders = programs
        .iter()
        .map(|program| program.parent().expect("a folder").display().to_string());
    folders
        .chain(std::env::var("PATH"))
        .collect::<Vec<_>>()
        .join(":")
}

fn write_deployment(image: &str, annotations: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: web, annotations: {{{annotations}}}}}\nspec:\n  \
         selector: {{matchLabels: {{app: web}}}}\n  template:\n    metadata: {{labels: {{app: web}}}}\n    spec:\n      \
         containers: [{{name: web, image: '{image}'}}]\n"
    )
}

fn write_settings(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: '{name}'}}\ndata: {{value: '{value}'}}\n"
    )
}

fn write_chart_file(name: &str, dependencies: &str) -> String {
    format!("{{apiVersion: v2, name: {name}, version: 1.0.0, dependencies: [{dependencies}]}}")
}

#[track_caller]
fn assert_says(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

#[test]
fn the_history_has_commits_messages_and_images_and_a_diff_begins_with_its_effects() {
    let team = Team::start(&[]);
    team.write("shop/web.yaml", &write_deployment("shop:1", ""));
    let first = team.commit("First");
    team.write("notes.txt", "outside the files");
    ok(team.run("apply -f shop --wait --message Opening"));
    team.write(
        "shop/web.yaml",
        &write_deployment(
            "shop:2",
            "marea.dev/rollout: canary, marea.dev/canary-for: manual",
        ),
    );
    let summary = "objects  1 changed\nimages   shop:1 → 2\npods     replaced in Deployment/web\njobs     none run\n\
                   trial    canary for Deployment/web until `marea approve`\n\n";
    let diff = ok(team.run("diff -f shop"));
    assert!(diff.starts_with(summary), "{diff}");

    team.write("shop/web.yaml", &write_deployment("shop:2", ""));
    ok(team.run("apply -f shop --wait"));
    ok(team.run("revert shop --wait --message Slow"));
    let history = team.read_json("history shop");
    let row = |entry: &Value| {
        let fields = [
            "revision",
            "action",
            "state",
            "live",
            "uncommitted",
            "message",
        ]
        .map(|key| entry[key].to_string());
        assert_eq!(entry["commit"], first);
        format!(
            "{} {} {}",
            fields.join(" "),
            entry["images"][0]["from"],
            entry["images"][0]["to"]
        )
        .replace('"', "")
    };
    assert_eq!(
        history["revisions"]
            .as_array()
            .expect("a list")
            .iter()
            .map(row)
            .collect::<Vec<_>>(),
        [
            "3 revert to revision 1 DONE true null Slow shop:2 shop:1",
            "2 apply DONE false true null shop:1 shop:2",
            "1 apply DONE false null Opening null shop:1"
        ]
    );
    assert_says(
        &ok(team.run("history shop")),
        &[
            &format!("{}+changes", &first[..8]),
            "DONE, live",
            "shop:1 → 2",
        ],
    );
}

#[tokio::test]
async fn only_an_apply_changes_a_lifetime_and_its_end_is_an_ordinary_delete() {
    let team = Team::start(&[]);
    let read_expiry = |task: &str| team.read_json(&format!("status {task}"))["delete_at"].clone();
    for task in ["kept", "preview"] {
        team.write(
            &format!("{task}.yaml"),
            &write_deployment("shop:1", "").replace("web", task),
        );
        ok(team.run(&format!("apply -f {task}.yaml --wait --delete-after 1h")));
    }
    let first = read_expiry("kept");
    assert!(first.is_string());
    for change in ["restart kept", "revert kept --to 1", "promote preview kept"] {
        ok(team.run(&format!("{change} --wait")));
        assert_eq!(read_expiry("kept"), first, "{change}");
    }
    assert_says(
        &ok(team.run("status kept")),
        &["expires   ", first.as_str().expect("a time")],
    );
    ok(team.run("apply -f kept.yaml --delete-after 20s"));
    ok(team.run("apply -f kept.yaml --wait"));
    assert_eq!(read_expiry("kept"), Value::Null);

    ok(team.run("apply -f preview.yaml --delete-after 20s"));
    let client = client::Client::new(&team.up.server, None).expect("an address");
    let is_deleted = async || {
        let status = client.get_status("preview").await.expect("answered");
        (status.state == task_model::State::RolledBack)
            .then_some(status)
            .ok_or("it exists")
    };
    let deleted = testkit::until("the preview is deleted", PATIENCE, is_deleted)
        .await
        .expect("in time");
    assert_eq!(
        (deleted.revisions[0].actor.as_deref(), deleted.delete_at),
        (Some("expiry"), None)
    );
    assert_eq!(team.read_json("status kept")["state"], "DONE");
}
