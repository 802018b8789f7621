//! The version that a service prints.

/// Adds the commit that the variable `SOURCE_COMMIT` named during the build, as it does for images. Asking Git instead
/// would compile every service again after each commit.
pub fn add_commit(version: &str) -> String {
    let commit = option_env!("SOURCE_COMMIT").filter(|commit| !commit.is_empty());
    commit.map_or_else(|| version.to_owned(), |commit| format!("{version} ({commit:.8})"))
}
