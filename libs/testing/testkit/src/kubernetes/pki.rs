//! The cluster's certificate authority, certificates and kubeconfigs.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;

use crate::programs;

/// Extensions of the certificates.
const AUTHORITY_EXTENSION: &str = "basicConstraints=critical,CA:TRUE";
const LEAF_EXTENSION: &str = "basicConstraints=critical,CA:FALSE";
const SERVER_EXTENSION: &str = "subjectAltName=IP:127.0.0.1,IP:172.30.0.1,IP:10.96.0.1,DNS:localhost,DNS:kubernetes.default.svc";
const CLIENT_EXTENSION: &str = "extendedKeyUsage=clientAuth";

/// Certificates in a folder.
#[derive(Debug)]
pub(crate) struct Pki {
    folder: PathBuf,
    openssl: PathBuf,
}

impl Pki {
    /// Creates the authority, the API server's certificate, and the key that signs tokens of ServiceAccounts.
    pub fn create(cluster: &Path) -> Self {
        let pki = Self::open(cluster);
        std::fs::create_dir_all(&pki.folder).expect("a folder of our own is writable");
        // With the system's configuration every certificate would be an authority.
        write_atomically(
            &pki.file("openssl.cnf"),
            "[req]\ndistinguished_name = none\n[none]\n",
        );

        pki.run_openssl(
            "ca",
            "/CN=marea-test-ca",
            &[
                "-addext",
                AUTHORITY_EXTENSION,
                "-addext",
                "keyUsage=keyCertSign,digitalSignature",
            ],
        );

        pki.sign_certificate("server", "/CN=kube-apiserver", SERVER_EXTENSION);
        pki.sign_certificate("service-accounts", "/CN=service-accounts", CLIENT_EXTENSION);
        pki.sign_certificate("front-proxy", "/CN=front-proxy", CLIENT_EXTENSION);
        pki
    }

    /// Opens the authority that [`Pki::create`] created.
    pub fn open(cluster: &Path) -> Self {
        let [openssl] = programs::find_programs(["openssl"])
            .expect("the cluster was started with openssl installed");
        Self {
            folder: cluster.join("pki"),
            openssl,
        }
    }

    /// Returns the path of a certificate or key.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Returns a kubeconfig with a client certificate for the user. It is created once.
    pub fn kubeconfig(&self, server: &str, user: &str, groups: &[&str]) -> PathBuf {
        let name: String = user
            .chars()
            .map(|c| if c.is_ascii_alphanumeric() { c } else { '-' })
            .collect();
        let name = if groups.is_empty() {
            name
        } else {
            format!("{name}.{}", groups.join("+").replace(':', "-"))
        };

        let path = self.file(&format!("{name}.kubeconfig"));
        if !path.exists() {
            let organizations: String = groups.iter().map(|group| format!("/O={group}")).collect();
            // Several tests may create it at once; each pair of certificate and key has a name of its own.
            let certificate = format!("{name}.{}", unique_suffix());
            self.sign_certificate(
                &certificate,
                &format!("{organizations}/CN={user}"),
                CLIENT_EXTENSION,
            );
            write_atomically(&path, &self.kubeconfig_text(server, &certificate));
        }

        path
    }

    fn kubeconfig_text(&self, server: &str, name: &str) -> String {
        let authority = self.file("ca.crt");
        let certificate = self.file(&format!("{name}.crt"));
        let key = self.file(&format!("{name}.key"));
        // JSON is YAML.
        let config = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": {"server": server, "certificate-authority": authority}}],
            "users": [{"name": "test", "user": {"client-certificate": certificate, "client-key": key}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        });
        config.to_string()
    }

    /// Creates a certificate and its key.
    pub fn sign_certificate(&self, name: &str, subject: &str, extension: &str) {
        let authority = self.file("ca.crt");
        let key = self.file("ca.key");
        let authority = authority.to_string_lossy();
        let key = key.to_string_lossy();
        self.run_openssl(
            name,
            subject,
            &[
                "-CA",
                &authority,
                "-CAkey",
                &key,
                "-addext",
                LEAF_EXTENSION,
                "-addext",
                extension,
            ],
        );
    }

    fn run_openssl(&self, name: &str, subject: &str, arguments: &[&str]) {
        let mut command = Command::new(&self.openssl);
        command.args([
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:prime256v1",
            "-nodes",
        ]);
        command.arg("-config").arg(self.file("openssl.cnf"));
        command
            .args(["-days", "7", "-subj", subject])
            .args(arguments);
        command
            .arg("-keyout")
            .arg(self.file(&format!("{name}.key")));
        command.arg("-out").arg(self.file(&format!("{name}.crt")));

        let output = command
            .output()
            .expect("openssl was found and is executable");
        assert!(
            output.status.success(),
            "no certificate {name}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

/// Returns a text that no other thread or process uses.
fn unique_suffix() -> String {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    format!(
        "{}-{}",
        std::process::id(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    )
}

/// Writes a file by rename, because other tests may check for it at any time.
fn write_atomically(path: &Path, text: &str) {
    let partial = path.with_extension(unique_suffix());
    let written = std::fs::write(&partial, text).and_then(|()| std::fs::rename(&partial, path));
    written.expect("a folder of our own is writable");
}
