//! A registry of images that needs a login.

use std::{process::Command, time::Duration};

use serde_json::json;

use super::{Node, programs_folder, run_command};
use crate::{Folder, Process, free_port, http};

/// The password of [`Registry::LOGIN`], by bcrypt.
const USERS: &str = "reader:$2b$04$abcdefghijklmnopqrstuuXcjcm5avyCiJoD2uS24xa2lb6fjMB3G\n";

/// Debian's `docker-registry`. containerd speaks plain HTTP with its host, `localhost`.
#[derive(Debug)]
pub struct Registry {
    /// Host and port, with which the names of its images begin.
    pub host: String,
    _process: Process,
    _folder: Folder,
}

impl Registry {
    /// User and password.
    pub const LOGIN: (&str, &str) = ("reader", "open-sesame");

    /// Starts it in the test's network. It is installed with the node.
    pub async fn start() -> Self {
        let program = programs_folder().join("debian/usr/bin/docker-registry");
        let folder = Folder::new("registry");
        let port = free_port();
        let settings = json!({
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": folder.path()}},
            "http": {"addr": format!("127.0.0.1:{port}")},
            "auth": {"htpasswd": {"realm": "test", "path": folder.write("users", USERS)}},
        });

        let mut command = Command::new(program);
        command
            .arg("serve")
            .arg(folder.write("settings.json", &settings.to_string()));
        let process = Process::start("registry", command, &folder.path().join("log"));
        process
            .await_ready(Duration::from_secs(60), || {
                http().get(format!("http://127.0.0.1:{port}/v2/")).send()
            })
            .await;

        Self {
            host: format!("localhost:{port}"),
            _process: process,
            _folder: folder,
        }
    }

    /// Moves an image, whose name begins with [`Registry::host`], from a node into the registry.
    pub fn take_image(&self, node: &Node, name: &str) {
        let (user, password) = Self::LOGIN;
        let images = ["ctr", "--namespace", "k8s.io", "images"];
        run_command(node.enter().args(images).args([
            "push",
            "--plain-http",
            "--user",
            &format!("{user}:{password}"),
            name,
        ]));
        run_command(node.enter().args(images).args(["remove", name]));
    }
}
