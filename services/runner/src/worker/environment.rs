//! The environment variables of the commands in a pod, and their Python packages.
//!
//! Commands do not get the runner's own credentials.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
};

use computation::{
    INDEX_VARIABLE, PROGRAM_FOLDER, RUNNER_FOLDER, SECRET_PREFIX, SERVER_VARIABLES, SIZE_VARIABLE,
    SPEC_VARIABLE,
};
use piece_engine::{PythonEnvironment, share_threads};

use crate::{install::restore_certificates, task::Task};

/// Folder in which GKE mounts NVIDIA's driver. Only images that are made for GPUs search it.
const GPU_DRIVER_FOLDER: &str = "/usr/local/nvidia";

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
pub fn list_variables(
    task: &Task,
    home: PathBuf,
    working_folder: PathBuf,
) -> Vec<(OsString, Option<OsString>)> {
    let run = &task.spec.run;
    let private = SERVER_VARIABLES
        .into_iter()
        .chain([SPEC_VARIABLE, SIZE_VARIABLE, INDEX_VARIABLE])
        .map(OsString::from);
    let secrets = env::vars_os()
        .map(|(name, _)| name)
        .filter(|name| name.to_string_lossy().starts_with(SECRET_PREFIX));
    let mut variables: Vec<_> = private.chain(secrets).map(|name| (name, None)).collect();

    variables.extend(restore_certificates());
    variables.extend(
        [("HOME", home), ("PWD", working_folder)]
            .map(|(name, path)| (name.into(), Some(path.into()))),
    );

    // The image may have no entry for the user, without which Python's `getpass.getuser` fails.
    let user = if run.options.user == Some(0) {
        "root"
    } else {
        "marea"
    };
    let unset = ["USER", "LOGNAME"]
        .into_iter()
        .filter(|name| env::var_os(name).is_none_or(|value| value.is_empty()));
    variables.extend(unset.map(|name| (name.into(), Some(user.into()))));

    let set = run.options.collect_variables();
    variables.extend(share_threads(run.count_cores(), |name| {
        set.contains_key(name)
    }));
    let given = set.keys().chain(&run.options.secret);
    variables
        .extend(given.map(|name| (name.into(), task.read_user_variable(name).map(Into::into))));

    let read = |name: &str| {
        task.read_user_variable(name)
            .map(Into::into)
            .or_else(|| env::var_os(name))
    };
    let mut path = read("PATH");
    if run.options.gpu > 0 {
        let driver = Path::new(GPU_DRIVER_FOLDER);
        path = append_folder(path, &driver.join("bin"));
        let libraries = append_folder(read("LD_LIBRARY_PATH"), &driver.join("lib64"));
        variables.extend([
            ("PATH".into(), path.clone()),
            ("LD_LIBRARY_PATH".into(), libraries),
        ]);
    }

    if task.spec.has_packages {
        variables.extend(describe_python().list_variables(path));
    }
    variables
}

/// Adds a folder to the end of a search path, if it exists.
fn append_folder(list: Option<OsString>, folder: &Path) -> Option<OsString> {
    if !folder.is_dir() {
        return list;
    }
    // An empty entry would stand for the working folder.
    let mut folders = list
        .filter(|list| !list.is_empty())
        .map_or_else(OsString::new, |list| {
            [list, ":".into()].into_iter().collect()
        });
    folders.push(folder);
    Some(folders)
}
