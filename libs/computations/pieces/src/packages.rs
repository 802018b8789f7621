//! The Python packages of a run, as part of its description.

/// Maximum size of the requirements, and of their pinned versions.
pub const MAX_REQUIREMENTS_BYTES: usize = 1 << 20;
/// Beginning of a line of the requirements that names the versions of Python, as in a script's metadata.
pub const PYTHON_VERSION_PREFIX: &str = "# requires-python: ";
/// Beginning of a line with an option for uv, from the metadata of a script.
pub const UV_OPTION_PREFIX: &str = "# uv: ";
/// Beginning of a line that limits the versions of a package, if it is needed.
pub const CONSTRAINT_PREFIX: &str = "# constraint: ";
/// Beginning of a line that replaces what other packages say about the versions of one.
pub const OVERRIDE_PREFIX: &str = "# override: ";
/// Name of the requirements in a signature.
pub const PACKAGES_PART: &str = "the list of packages";
