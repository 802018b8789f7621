//! The environment variables of the commands in a pod, and their Python packages.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
};

use computation::{
    INDEX_VARIABLE, PROGRAM_FOLDER, RUNNER_FOLDER, SECRET_PREFIX, SERVER_VARIABLES, SIZE_VARIABLE, SPEC_VARIABLE,
};
use piece_engine::{PythonEnvironment, share_threads};

use crate::{install::restore_certificates, task::Task};

/// Returns the place of the packages. It outlasts a restart of the container.
pub fn describe_python() -> PythonEnvironment {
    PythonEnvironment {
        folder: Path::new(RUNNER_FOLDER).join("packages"),
        uv: Path::new(PROGRAM_FOLDER).join("uv"),
        is_in_image: true,
        default_index: env::var(INDEX_VARIABLE).ok(),
    }
}

/// Returns the changes of the image's environment for the commands. Later ones replace earlier ones.
pub fn list_variables(task: &Task, home: PathBuf, working_folder: PathBuf) -> Vec<(OsString, Option<OsString>)> {
    let run = &task.spec.run;
    let private =
        SERVER_VARIABLES.into_iter().chain([SPEC_VARIABLE, SIZE_VARIABLE, INDEX_VARIABLE]).map(OsString::from);
    let secrets = env::vars_os().map(|(name, _)| name).filter(|name| name.to_string_lossy().starts_with(SECRET_PREFIX));
    let mut variables: Vec<_> = private.chain(secrets).map(|name| (name, None)).collect();
    variables.extend(restore_certificates());
    variables.extend([("HOME", home), ("PWD", working_folder)].map(|(name, path)| (name.into(), Some(path.into()))));
    // The image may have no entry for the user, without which Python's `getpass.getuser` fails.
    let user = if run.options.user == Some(0) { "root" } else { "marea" };
    let unset = ["USER", "LOGNAME"].into_iter().filter(|name| env::var_os(name).is_none_or(|value| value.is_empty()));
    variables.extend(unset.map(|name| (name.into(), Some(user.into()))));
    let set = run.options.collect_variables();
    variables.extend(share_threads(run.count_cores(), |name| set.contains_key(name)));
    let given = set.keys().chain(&run.options.secret);
    variables.extend(given.map(|name| (name.into(), task.read_user_variable(name).map(Into::into))));
    if task.spec.has_packages {
        let path = task.read_user_variable("PATH").map(Into::into).or_else(|| env::var_os("PATH"));
        variables.extend(describe_python().list_variables(path));
    }
    variables
}
