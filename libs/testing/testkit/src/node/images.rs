//! Makes images from folders, and loads them into a node. No registry is needed.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};

use super::{Node, programs_folder, run_command};
use crate::{Folder, cache_folder};

/// Image with only Debian's static busybox.
pub const BUSYBOX_IMAGE: &str = "busybox:1";
/// Stand-in for a stock image with Python: busybox, and the machine's `/usr/bin/python3` with its libraries.
pub const PYTHON_IMAGE: &str = "python:3-slim";
/// Image that holds the namespaces of each pod.
pub(super) const PAUSE_IMAGE: &str = "pause:1";
/// Program of the machine in [`PYTHON_IMAGE`].
const PYTHON: &str = "/usr/bin/python3";

impl Node {
    /// Loads an image with one layer per folder. `config` has the keys of an OCI image, such as `Entrypoint` and `User`.
    ///
    /// # Panics
    /// If a folder cannot be read, or containerd refuses the image.
    pub fn load_image(&self, name: &str, config: &Value, layers: &[&Path]) {
        let work = Folder::new("image");
        let mut files = vec![];
        let mut digests = vec![];
        for (number, layer) in layers.iter().enumerate() {
            let file = format!("{number}.tar");
            run_command(
                Command::new("tar")
                    .arg("-C")
                    .arg(layer)
                    .arg("-cf")
                    .arg(work.path().join(&file))
                    .arg("."),
            );
            let sum = run_command(Command::new("sha256sum").arg(work.path().join(&file)));
            digests.push(format!("sha256:{}", &sum[..64]));
            files.push(file);
        }

        let architecture = if cfg!(target_arch = "aarch64") {
            "arm64"
        } else {
            "amd64"
        };
        let image = json!({"architecture": architecture, "os": "linux", "config": config, "rootfs": {"type": "layers", "diff_ids": digests}});
        work.write("config.json", &image.to_string());
        work.write(
            "manifest.json",
            &json!([{"Config": "config.json", "RepoTags": [name], "Layers": files}]).to_string(),
        );

        run_command(
            Command::new("tar")
                .current_dir(work.path())
                .args(["-cf", "image.tar", "config.json", "manifest.json"])
                .args(files),
        );
        self.load_archive(&work.path().join("image.tar"));
    }

    /// Loads the images of an archive in the format of `docker save`.
    pub(super) fn load_archive(&self, archive: &Path) {
        run_command(
            self.enter()
                .args(["ctr", "--namespace", "k8s.io", "images", "import"])
                .arg(archive),
        );
    }

    /// Gives an image another name. Both names must include the host, such as `localhost/`.
    pub fn tag_image(&self, name: &str, other: &str) {
        run_command(self.enter().args([
            "ctr",
            "--namespace",
            "k8s.io",
            "images",
            "tag",
            "--force",
            name,
            other,
        ]));
    }

    /// Returns an empty folder for a layer.
    fn create_layer(&self, name: &str) -> PathBuf {
        let layer = self
            .folder
            .path()
            .join("layers")
            .join(name.replace(['/', ':'], "-"));
        fs::create_dir_all(layer.join("bin")).expect("a folder of our own is writable");
        layer
    }

    pub(super) fn load_busybox(&self) {
        let layer = self.create_layer(BUSYBOX_IMAGE);
        let places = ["debian/bin/busybox", "debian/usr/bin/busybox"]
            .map(|path| programs_folder().join(path));
        let busybox = places
            .iter()
            .find(|path| path.exists())
            .expect("the package has the program");
        fs::copy(busybox, layer.join("bin/busybox")).expect("a folder of our own is writable");

        for program in run_command(Command::new(busybox).arg("--list"))
            .lines()
            .filter(|name| *name != "busybox")
        {
            symlink("busybox", layer.join("bin").join(program))
                .expect("a folder of our own is writable");
        }

        self.load_image(
            PAUSE_IMAGE,
            &json!({"Entrypoint": ["/bin/sleep", "2147483647"], "User": "65535"}),
            &[&layer],
        );
        self.load_image(
            BUSYBOX_IMAGE,
            &json!({"Cmd": ["/bin/sh"], "Env": ["PATH=/bin"]}),
            &[&layer],
        );
    }

    /// Loads [`BUSYBOX_IMAGE`] under another name, with a variable such as `BUILD=2`.
    pub fn load_busybox_with(&self, name: &str, variable: &str) {
        let config = json!({"Env": ["PATH=/bin", variable]});
        self.load_image(name, &config, &[&self.create_layer(BUSYBOX_IMAGE)]);
    }

    /// Loads [`PYTHON_IMAGE`].
    pub fn load_python(&self) {
        let layer = self.create_layer(PYTHON_IMAGE);

        let library = run_command(Command::new(PYTHON).args([
            "-c",
            "import os; print(os.path.dirname(os.__file__), end='')",
        ]));
        let modules = fs::read_dir(Path::new(&library).join("lib-dynload"))
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path());
        let programs: Vec<PathBuf> = modules.chain([PYTHON.into()]).collect();

        copy_into(
            &layer,
            list_libraries(&programs)
                .iter()
                .map(Path::new)
                .chain([Path::new(PYTHON), Path::new(&library)]),
        );
        copy_base_libraries(&layer);

        let config = json!({"Cmd": ["python3"], "Env": ["PATH=/usr/bin:/bin", "LANG=C.UTF-8"]});
        self.load_image(
            PYTHON_IMAGE,
            &config,
            &[&self.create_layer(BUSYBOX_IMAGE), &layer],
        );
    }

    /// Loads [`PYTHON_IMAGE`], and under another name with what desktop distributions add: the module `myhostname` for
    /// names of hosts, and a variable for certificates.
    pub fn load_desktop_python(&self, name: &str) {
        self.load_python();
        let layer = self.create_layer(name);

        let find = ["-name", "libnss_myhostname.so.2"];
        let module = PathBuf::from(
            run_command(
                Command::new("find")
                    .arg(programs_folder().join("debian"))
                    .args(find),
            )
            .trim(),
        );

        copy_into(
            &layer,
            list_libraries(std::slice::from_ref(&module))
                .iter()
                .map(Path::new),
        );

        let folder = layer.join(format!("lib/{}-linux-gnu", std::env::consts::ARCH));
        fs::copy(&module, folder.join(find[1])).expect("a folder of our own is writable");
        fs::create_dir_all(layer.join("etc")).expect("a folder of our own is writable");
        fs::write(
            layer.join("etc/nsswitch.conf"),
            "hosts: myhostname files dns\n",
        )
        .expect("a folder of our own is writable");

        let config =
            json!({"Env": ["PATH=/usr/bin:/bin", "LANG=C.UTF-8", "SSL_CERT_FILE=/etc/own.pem"]});
        self.load_image(
            name,
            &config,
            &[
                &self.create_layer(BUSYBOX_IMAGE),
                &self.create_layer(PYTHON_IMAGE),
                &layer,
            ],
        );
    }

    /// Loads [`PYTHON_IMAGE`] under another name, with a virtual environment whose package `own` has a program that needs
    /// `xxhash`, and with a script in the folder where GKE mounts NVIDIA's driver.
    pub fn load_lab_python(&self, name: &str) {
        self.load_python();
        let layer = self.create_layer(name);

        run_command(
            Command::new(PYTHON)
                .args(["-m", "venv", "--without-pip"])
                .arg(layer.join("opt/venv")),
        );
        let script = "cd opt/venv/lib/*/site-packages; mkdir own-1.0.dist-info
            echo 'def main(): import xxhash; print(__name__)' >own.py
            printf '[console_scripts]\\nown = own:main\\n' >own-1.0.dist-info/entry_points.txt
            printf 'Metadata-Version: 2.1\\nName: own\\nVersion: 1.0\\n' >own-1.0.dist-info/METADATA; cd -
            mkdir -p usr/local/nvidia/bin usr/local/nvidia/lib64; cd usr/local/nvidia/bin
            printf '#!/bin/sh\\necho $LD_LIBRARY_PATH\\n' >nvidia-smi; chmod +x nvidia-smi";
        run_command(Command::new("sh").args(["-ec", script]).current_dir(&layer));

        let config = json!({"Env": ["PATH=/opt/venv/bin:/usr/bin:/bin", "LANG=C.UTF-8"]});
        self.load_image(
            name,
            &config,
            &[
                &self.create_layer(BUSYBOX_IMAGE),
                &self.create_layer(PYTHON_IMAGE),
                &layer,
            ],
        );
    }

    /// Loads an image with busybox, and with programs of the machine and their libraries.
    pub fn load_system_programs(&self, name: &str, programs: &[PathBuf]) {
        let layer = self.create_layer(name);
        copy_into(
            &layer,
            list_libraries(programs)
                .iter()
                .map(Path::new)
                .chain(programs.iter().map(PathBuf::as_path)),
        );
        copy_base_libraries(&layer);
        self.load_image(
            name,
            &json!({"Env": ["PATH=/usr/bin:/bin"]}),
            &[&self.create_layer(BUSYBOX_IMAGE), &layer],
        );
    }

    /// Loads an image like those of `docker/Dockerfile`: one program, its libraries, and root certificates. That of the
    /// runner also has uv.
    pub fn load_program(&self, name: &str, program: &Path) {
        let layer = self.create_layer(name);
        if program.ends_with("runner") {
            fs::copy(cache_folder().join("bin/uv"), layer.join("bin/uv"))
                .expect("servers/install.sh installs uv");
        }
        fs::copy(program, layer.join("bin/program"))
            .unwrap_or_else(|e| panic!("{}: {e}", program.display()));

        let libraries = list_libraries(&[program.to_owned()]);
        copy_into(
            &layer,
            libraries
                .iter()
                .map(Path::new)
                .chain([Path::new("/etc/ssl/certs/ca-certificates.crt")]),
        );

        self.load_image(
            name,
            &json!({"Entrypoint": ["/bin/program"], "User": "65532:65532"}),
            &[&layer],
        );
    }
}

/// Returns the shared libraries of programs, and the loader's index, which finds those outside the usual folders.
fn list_libraries(programs: &[PathBuf]) -> Vec<String> {
    // Fails for a static program, which has none.
    let listed = Command::new("ldd")
        .args(programs)
        .output()
        .expect("glibc has ldd")
        .stdout;
    let listed = String::from_utf8_lossy(&listed);
    let mut paths: Vec<String> = listed
        .split_whitespace()
        .filter(|word| word.starts_with('/') && !word.ends_with(':'))
        .map(str::to_owned)
        .collect();
    paths.push("/etc/ld.so.cache".to_owned());
    paths.sort();
    paths.dedup();
    paths
}

/// Copies libraries that every Debian image has, and that programs load only while they run.
fn copy_base_libraries(layer: &Path) {
    let paths = [
        "libpthread.so.0",
        "libdl.so.2",
        "librt.so.1",
        "libgcc_s.so.1",
        "libstdc++.so.6",
    ]
    .map(|name| format!("/lib/{}-linux-gnu/{name}", std::env::consts::ARCH));
    copy_into(layer, paths.iter().map(Path::new));
}

/// Copies files and folders of the machine to the same paths in a layer.
fn copy_into<'p>(layer: &Path, paths: impl Iterator<Item = &'p Path>) {
    run_command(
        Command::new("cp")
            .args(["--recursive", "--dereference", "--parents"])
            .args(paths)
            .arg(layer),
    );
}
