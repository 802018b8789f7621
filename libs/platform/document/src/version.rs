//! The version that a service prints, and the format of what it stores.

/// Format of everything that services store or leave in queues. Raise it with each change that a build of the current
/// format would misread, or must not run beside. `k8s/check` then names the manifests that repeat it.
pub const STORED_FORMAT: u32 = 8;

/// Adds the commit that the variable `SOURCE_COMMIT` named during the build, as it does for images. Asking Git instead
/// would compile every service again after each commit.
pub fn add_commit(version: &str) -> String {
    let commit = option_env!("SOURCE_COMMIT").filter(|commit| !commit.is_empty());
    commit.map_or_else(
        || version.to_owned(),
        |commit| format!("{version} ({commit:.8})"),
    )
}
