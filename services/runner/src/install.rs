//! Copies the runner, its root certificates and uv into the volume that a worker's container shares.

use std::{
    env,
    ffi::OsString,
    fs,
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::Path,
    process::Command,
};

use anyhow::{Context as _, Result};
use computation::{PROGRAM_FOLDER, RUNNER_FOLDER};

/// Root certificates in the runner's image. The user's image may have none.
const CERTIFICATES: &str = "/etc/ssl/certs/ca-certificates.crt";
/// The static program uv in the runner's image.
const UV: &str = "/bin/uv";
const CERTIFICATE_VARIABLE: &str = "SSL_CERT_FILE";
/// Keeps the value that the image has for that variable; empty if it has none.
const IMAGE_CERTIFICATE_VARIABLE: &str = "MAREA_IMAGE_SSL_CERT_FILE";

pub fn install(needs_uv: bool) -> Result<()> {
    let folder = Path::new(RUNNER_FOLDER);
    copy_file(&env::current_exe()?, &folder.join("runner"), 0o555)?;
    // Without it, the worker reports that uv is missing.
    if needs_uv && Path::new(UV).exists() {
        copy_file(Path::new(UV), &folder.join("uv"), 0o555)?;
    }
    copy_file(
        Path::new(CERTIFICATES),
        &folder.join("certificates.pem"),
        0o444,
    )
}

/// Starts this program again with its own certificates, unless it has them. Only unsafe code could set the variable.
pub fn use_own_certificates() -> Result<()> {
    if env::var_os(IMAGE_CERTIFICATE_VARIABLE).is_some() {
        return Ok(());
    }
    let mut command = Command::new(env::current_exe()?);
    command.args(env::args_os().skip(1));
    command.env(
        IMAGE_CERTIFICATE_VARIABLE,
        env::var_os(CERTIFICATE_VARIABLE).unwrap_or_default(),
    );
    command.env(
        CERTIFICATE_VARIABLE,
        Path::new(PROGRAM_FOLDER).join("certificates.pem"),
    );
    Err(command.exec()).context("cannot start the runner again")
}

/// Returns the changes that give a command the certificates of its image.
pub fn restore_certificates() -> [(OsString, Option<OsString>); 2] {
    let own = env::var_os(IMAGE_CERTIFICATE_VARIABLE).filter(|path| !path.is_empty());
    [
        (CERTIFICATE_VARIABLE.into(), own),
        (IMAGE_CERTIFICATE_VARIABLE.into(), None),
    ]
}

fn copy_file(from: &Path, to: &Path, mode: u32) -> Result<()> {
    // An init container runs again after a restart of its node.
    let new = to.with_extension("new");
    let _ = fs::remove_file(&new);
    let copied = fs::copy(from, &new)
        .and_then(|_| fs::set_permissions(&new, fs::Permissions::from_mode(mode)));
    copied
        .and_then(|()| fs::rename(&new, to))
        .with_context(|| format!("cannot copy {} to {}", from.display(), to.display()))
}
