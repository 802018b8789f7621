//! The Python packages of a run, as part of its description.

/// Maximum size of the requirements, and of their pinned versions.
pub const MAX_REQUIREMENTS_BYTES: usize = 1 << 20;
/// Beginning of a line of the requirements that names the versions of Python, as in a script's metadata.
pub const PYTHON_VERSION_PREFIX: &str = "# requires-python: ";
/// Name of the requirements in a signature.
pub const PACKAGES_PART: &str = "the list of packages";
