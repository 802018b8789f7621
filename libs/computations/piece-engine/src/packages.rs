//! Installs the Python packages of a run with uv, into an environment of its own.

use std::{
    ffi::OsString,
    fs,
    io::Read as _,
    path::{Path, PathBuf},
};

use pieces::{
    BundleWriter, CommandLine, Error, Folders, IoContext as _, RawText, Result, Template,
    find_last_lines, hash_value, open_whole,
    packages::{
        CONSTRAINT_PREFIX, MAX_REQUIREMENTS_BYTES, OVERRIDE_PREFIX, PYTHON_VERSION_PREFIX,
        UV_OPTION_PREFIX,
    },
    remove_folder,
};

use crate::{Executor, Job};

/// Lines of uv's output in an error.
const ERROR_LINES: usize = 15;
/// Variables by which a user names an index.
const INDEX_VARIABLES: [&str; 2] = ["UV_DEFAULT_INDEX", "UV_INDEX_URL"];
const IMAGE_HELPER: &str = include_str!("packages/image_packages.py");

/// The place of the packages, and how they get there.
pub struct PythonEnvironment {
    /// Folder for the environment and its lists.
    pub folder: PathBuf,
    /// The program uv.
    pub uv: PathBuf,
    /// True in a pod: the image's packages stay visible and count as installed, and uv keeps no cache.
    pub is_in_image: bool,
    /// Index for requirements that name none.
    pub default_index: Option<String>,
}

impl PythonEnvironment {
    fn locate(&self) -> PathBuf {
        self.folder.join("env")
    }

    /// Returns the variables with which commands find the environment first. `path` is their `PATH` without it.
    pub fn list_variables(&self, path: Option<OsString>) -> [(OsString, Option<OsString>); 2] {
        let mut folders = self.locate().join("bin").into_os_string();
        folders.extend(path.into_iter().flat_map(|path| [":".into(), path]));
        [
            ("PATH".into(), Some(folders)),
            ("VIRTUAL_ENV".into(), Some(self.locate().into())),
        ]
    }

    /// Returns true if exactly these packages are installed.
    pub fn has(&self, requirements: &str, pins: &str) -> bool {
        let installed = fs::read_to_string(self.folder.join("installed"));
        installed.is_ok_and(|stamp| stamp == stamp_packages(requirements, pins))
            && self.locate().join("bin/python3").exists()
    }

    /// Installs the packages in the versions of `pins`, or else in the newest ones that fit. Returns the versions;
    /// `None` if the executor was stopped.
    pub fn install(
        &self,
        executor: &Executor,
        requirements: &str,
        pins: Option<&str>,
    ) -> Result<Option<String>> {
        if let Some(pins) = pins.filter(|pins| self.has(requirements, pins)) {
            return Ok(Some(pins.to_owned()));
        }

        let write = |name: &str, text: &str| {
            let path = self.folder.join(name);
            fs::create_dir_all(&self.folder)
                .and_then(|()| fs::write(&path, text))
                .on_path("write", &path)
                .map(|()| path)
        };
        write("installed", "")?;
        remove_folder(&self.locate());
        // Ends uv's search for the settings of a project, which `--project` begins here and not in the working folder.
        write("uv.toml", "")?;

        let select = |prefix| {
            requirements
                .lines()
                .filter_map(move |line| line.strip_prefix(prefix))
        };
        let write_lines = |name, prefix| {
            write(
                name,
                &select(prefix)
                    .map(|line| format!("{line}\n"))
                    .collect::<String>(),
            )
        };

        let call = UvCall {
            environment: self,
            executor,
            requirements,
        };

        let mut python = select(PYTHON_VERSION_PREFIX)
            .next()
            .unwrap_or("python3")
            .to_owned();
        let visible = if self.is_in_image {
            " --system-site-packages"
        } else {
            ""
        };
        if self.is_in_image {
            // Unlike `uv venv`, this prefers the image's virtual environment to its base.
            let find = "python find --no-project --no-python-downloads";
            let Some(path) = call.run_uv(find, &[python.as_ref()])? else {
                return Ok(None);
            };
            path.trim().clone_into(&mut python);
        }

        let create =
            format!("venv --no-project --relocatable --no-python-downloads{visible} --python");
        let folder = self.locate();
        let helper = write("image_packages.py", IMAGE_HELPER)?;
        let run_helper = |step: &str| {
            if self.is_in_image {
                call.run_program(&[python.as_ref(), &helper, step.as_ref(), &folder])
            } else {
                Ok(Some(String::new()))
            }
        };

        let files = [
            ("-r", write("requirements.txt", requirements)?),
            ("-c", write_lines("constraints.txt", CONSTRAINT_PREFIX)?),
            ("-c", write("pins.txt", pins.unwrap_or_default())?),
            (
                "--overrides",
                write_lines("overrides.txt", OVERRIDE_PREFIX)?,
            ),
        ];
        let files = files
            .iter()
            .flat_map(|(option, file)| [option.as_ref(), file.as_path()]);
        let arguments: Vec<&Path> = [&*folder]
            .into_iter()
            .chain(files)
            .chain(select(UV_OPTION_PREFIX).map(Path::new))
            .collect();

        if call.run_uv(&create, &[python.as_ref(), &folder])?.is_none()
            || run_helper("announce")?.is_none()
            || call.run_uv("pip install --python", &arguments)?.is_none()
            || run_helper("withdraw")?.is_none()
        {
            return Ok(None);
        }

        let pins = match pins {
            Some(pins) => Some(pins.to_owned()),
            None => call.run_uv("pip freeze --python", &[&folder])?,
        };
        let Some(pins) = pins else { return Ok(None) };
        write("installed", &stamp_packages(requirements, &pins)).map(|_| Some(pins))
    }
}

fn stamp_packages(requirements: &str, pins: &str) -> String {
    hash_value(&(requirements, pins)).to_string()
}

struct UvCall<'c> {
    environment: &'c PythonEnvironment,
    executor: &'c Executor,
    requirements: &'c str,
}

impl UvCall<'_> {
    /// Runs uv with words that spaces separate, and further arguments. Returns its output.
    fn run_uv(&self, words: &str, arguments: &[&Path]) -> Result<Option<String>> {
        let PythonEnvironment {
            folder,
            uv,
            is_in_image,
            ..
        } = self.environment;

        // This option also silences the answers of the other commands.
        let quiet =
            (words.starts_with("venv") || words.starts_with("pip install")).then_some("--quiet");
        let options = ["--color=never"]
            .into_iter()
            .chain(quiet)
            .chain(is_in_image.then_some("--no-cache"));

        let mut command = vec![uv.as_path(), "--project".as_ref(), folder];
        command.extend(
            options
                .chain(words.split(' '))
                .map(Path::new)
                .chain(arguments.iter().copied()),
        );
        self.run_program(&command)
    }

    fn run_program(&self, words: &[&Path]) -> Result<Option<String>> {
        let folder = &self.environment.folder;
        let command = words.iter().map(|word| RawText::from(*word)).collect();
        let template = Template::for_split(&CommandLine::Words(command))?;

        let variables = self.list_variables();
        let job = Job {
            variables: &variables,
            ..Job::once(
                &template,
                Folders {
                    out: folder,
                    results: folder,
                },
            )
        };

        let mut bundle = BundleWriter::create(&folder.join("log"), 0)?;
        let Some(record) = self.executor.run(job, &mut bundle)? else {
            return Ok(None);
        };

        let mut text = vec![];
        let output = open_whole(
            bundle.file(),
            if record.is_success() {
                record.stdout
            } else {
                record.stderr()
            },
        );
        let limit = MAX_REQUIREMENTS_BYTES as u64 + 1;
        output
            .and_then(|output| output.take(limit).read_to_end(&mut text))
            .during("read the output of uv")?;

        if !record.is_success() {
            let lines: String = find_last_lines(&text, ERROR_LINES)
                .iter()
                .map(|line| format!("\n    {line}"))
                .collect();
            let is_locked = self.requirements.contains(CONSTRAINT_PREFIX);
            let hint = if is_locked {
                "if the script has an outdated lock file, run `uv lock --script` for it"
            } else {
                ""
            };
            return Err(Error::invalid(
                format!(
                    "the packages cannot be installed (uv: {}){lines}",
                    record.ending
                ),
                hint,
            ));
        }

        if text.len() > MAX_REQUIREMENTS_BYTES {
            return Err(Error::invalid(
                "the list of packages with their versions exceeds 1 MiB",
                "",
            ));
        }
        Ok(Some(String::from_utf8_lossy(&text).into_owned()))
    }

    fn list_variables(&self) -> Vec<(String, OsString)> {
        let names_index = self.requirements.lines().any(|line| {
            ["-i", "--index-url"]
                .iter()
                .any(|option| line.trim_start().starts_with(option))
        });
        let is_chosen = names_index
            || INDEX_VARIABLES
                .iter()
                .any(|name| self.executor.read_variable(name).is_some());
        let mut variables = vec![];
        if !is_chosen && let Some(index) = &self.environment.default_index {
            variables.push((INDEX_VARIABLES[0].to_owned(), index.into()));
        }
        // The commands' variable names the environment that does not exist yet.
        variables.push(("VIRTUAL_ENV".to_owned(), OsString::new()));
        variables
    }
}
