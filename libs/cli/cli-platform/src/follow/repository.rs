//! Keeps a temporary clone of a repository, with the history of the followed branches.
//!
//! Only the commands that reach the repository get the user's settings of Git, for logins and transport.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use cli_base::{CommandResult, failure::Failure};
use task_model::provenance::is_commit_id;
use tempfile::TempDir;
use tokio::{process::Command, sync::Mutex};

use crate::{
    program::{create_private_folder, prepare_program, run_program, run_with_input},
    repository_address::Address,
};

/// Name of the repository in the clone. Its address is never written to disk, because it may have a login.
const REMOTE: &str = "followed";
/// Settings of each fetch. Git must not leave a process behind that tidies up.
const FETCH_SETTINGS: [&str; 4] = [
    "core.hooksPath=/dev/null",
    "gc.autoDetach=false",
    "maintenance.autoDetach=false",
    "remote.lfsDefault=followed",
];
/// Variables with further settings, or with another place for the objects.
const SETTING_VARIABLES: [&str; 5] = [
    "GIT_CONFIG_COUNT",
    "GIT_CONFIG_PARAMETERS",
    "GIT_ATTR_SOURCE",
    "GIT_LITERAL_PATHSPECS",
    "GIT_ICASE_PATHSPECS",
];

/// A repository and its clone.
pub(super) struct Repository {
    pub address: Address,
    clone: TempDir,
    /// True for a submodule, whose address a commit has chosen.
    is_submodule: bool,
    /// Commits with which each name was last fetched; `None` until the clone exists.
    fetched: Mutex<Option<BTreeMap<String, String>>>,
}

/// Branches and tags of a repository, with their commits.
pub(super) struct References(BTreeMap<String, String>);

/// A branch or a tag, with its newest commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Reference {
    name: String,
    pub commit: String,
}

impl Reference {
    /// Returns the same branch at an earlier commit.
    pub(super) fn go_back_to(&self, commit: &str) -> Self {
        Self {
            name: self.name.clone(),
            commit: commit.to_owned(),
        }
    }
}

impl References {
    /// Returns a branch, a tag, or the commit with this full id; for `None`, the default branch.
    pub(super) fn find(
        &self,
        wanted: Option<&str>,
        repository: &Repository,
    ) -> Result<Reference, Failure> {
        let names = match wanted {
            Some(name) => vec![
                format!("refs/heads/{name}"),
                format!("refs/tags/{name}"),
                name.to_owned(),
            ],
            None => vec!["HEAD".to_owned()],
        };
        for name in names {
            // An annotated tag has an id of its own.
            if let Some(commit) = self.0.get(&format!("{name}^{{}}")).or(self.0.get(&name)) {
                return Ok(Reference {
                    name,
                    commit: commit.clone(),
                });
            }
        }

        if let Some(id) = wanted.filter(|name| is_commit_id(name)) {
            return Ok(Reference {
                name: id.to_owned(),
                commit: id.to_owned(),
            });
        }

        let address = repository.address.describe();
        Err(Failure::failed(match wanted {
            Some(name)
                if name.len() >= 7 && name.bytes().all(|digit| digit.is_ascii_hexdigit()) =>
            {
                format!("{address} has no branch or tag `{name}`; a commit needs its full id")
            }
            Some(name) => format!("{address} has no branch or tag `{name}`"),
            None => {
                format!("{address} has no commit on its default branch; name another with --branch")
            }
        }))
    }
}

impl Repository {
    pub(super) fn new(address: Address) -> Result<Arc<Self>, Failure> {
        Ok(Arc::new(Self {
            address,
            clone: create_private_folder()?,
            is_submodule: false,
            fetched: Mutex::default(),
        }))
    }

    /// Downloads one commit of a submodule.
    pub(super) async fn fetch_submodule(
        address: Address,
        commit: &str,
    ) -> Result<Arc<Self>, Failure> {
        let submodule = Self {
            address,
            clone: create_private_folder()?,
            is_submodule: true,
            fetched: Mutex::default(),
        };
        submodule.create_clone(commit).await?;

        // Not every server sends a commit by its id.
        if submodule
            .fetch(&["--depth=1", REMOTE, commit], &[])
            .await
            .is_err()
        {
            submodule
                .fetch(
                    &[
                        REMOTE,
                        "+refs/heads/*:refs/heads/*",
                        "+refs/tags/*:refs/tags/*",
                    ],
                    &[],
                )
                .await?;
        }
        Ok(Arc::new(submodule))
    }

    pub(super) async fn list_references(&self) -> Result<References, Failure> {
        let mut git = prepare_program("git");
        let listed = self
            .ask_remote(git.args(["ls-remote", "--", &self.address.0]), &[])
            .await?;

        let listed = String::from_utf8_lossy(&listed);
        let references = listed
            .lines()
            .filter_map(|line| line.split_once('\t'))
            .filter(|(id, _)| is_commit_id(id));
        Ok(References(
            references
                .map(|(id, name)| (name.to_owned(), id.to_owned()))
                .collect(),
        ))
    }

    /// Downloads the history of a branch or a tag, unless the clone has it. The contents of files come later, if the
    /// server can leave them out.
    pub(super) async fn fetch_history(&self, reference: &Reference) -> CommandResult {
        let Reference { name, commit } = reference;
        let mut fetched = self.fetched.lock().await;
        if fetched.is_none() {
            self.create_clone(commit).await?;
        }
        let fetched = fetched.get_or_insert_default();
        if fetched.values().any(|known| known == commit) {
            return Ok(());
        }

        // One level of names, because a branch `a` may follow a branch `a/b`.
        let names = format!(
            "+{name}:refs/followed/{}",
            name.replace('%', "%25").replace('/', "%2F")
        );
        let whole = self
            .fetch(
                &["--update-shallow", "--filter=blob:none", REMOTE, &names],
                &[],
            )
            .await;
        // Not every server sends a commit by its id.
        let whole = match whole {
            Err(_) if name == commit => {
                self.fetch(
                    &[
                        "--filter=blob:none",
                        REMOTE,
                        "+refs/heads/*:refs/heads/*",
                        "+refs/tags/*:refs/tags/*",
                    ],
                    &[],
                )
                .await
            }
            whole => whole,
        };
        // The history may be too large, or a partial clone may lack it. Releases then name the oldest commit in reach.
        if whole.is_err()
            && self
                .fetch(&["--depth=1", REMOTE, &names], &[])
                .await
                .is_err()
        {
            return whole;
        }

        self.read(&["cat-file", "-e", commit]).await.map_err(|_| {
            let cause = if name == commit {
                "has no such commit"
            } else {
                "has changed while it was read"
            };
            Failure::failed(format!("{} {cause}", self.address.describe()))
        })?;
        fetched.insert(name.clone(), commit.clone());
        Ok(())
    }

    /// Downloads the contents of a commit's files that the clone lacks. Git would fetch them one by one.
    pub(super) async fn fetch_files(&self, commit: &str) -> CommandResult {
        let _turn = self.fetched.lock().await;
        let listed = self
            .read(&[
                "rev-list",
                "--objects",
                "--no-object-names",
                "--missing=print",
                "--no-walk",
                commit,
            ])
            .await?;
        let missing: BTreeSet<_> = listed
            .lines()
            .filter_map(|line| line.strip_prefix('?'))
            .collect();
        if missing.is_empty() {
            return Ok(());
        }

        let ids: String = missing.into_iter().flat_map(|id| [id, "\n"]).collect();
        self.fetch(&["--filter=blob:none", "--stdin", REMOTE], ids.as_bytes())
            .await
    }

    /// Returns the file that a pointer of Git LFS stands for.
    pub(super) async fn fetch_large_file(&self, pointer: &[u8]) -> Result<Vec<u8>, Failure> {
        let mut git = self.prepare_remote_git();
        self.ask_remote(
            git.env_remove("GIT_LFS_SKIP_SMUDGE")
                .args(["lfs", "smudge"]),
            pointer,
        )
        .await
    }

    async fn create_clone(&self, commit: &str) -> CommandResult {
        let format = if commit.len() == 64 {
            "--object-format=sha256"
        } else {
            "--object-format=sha1"
        };
        self.read(&["init", "--quiet", "--bare", "--template=", format])
            .await
            .map(drop)
    }

    async fn fetch(&self, arguments: &[&str], input: &[u8]) -> CommandResult {
        let mut git = self.prepare_remote_git();
        if !input.is_empty() {
            // Otherwise the server assumes that the clone has the files of its commits.
            git.args(["-c", "fetch.negotiationAlgorithm=noop"]);
        }

        git.args([
            "fetch",
            "--quiet",
            "--no-tags",
            "--no-write-fetch-head",
            "--recurse-submodules=no",
        ])
        .args(arguments);
        self.ask_remote(&mut git, input).await.map(drop)
    }

    fn prepare_remote_git(&self) -> Command {
        let mut git = prepare_program("git");
        git.env("GIT_DIR", self.clone.path())
            .arg("-c")
            .arg(format!("remote.{REMOTE}.url={}", self.address.0));
        git.args(FETCH_SETTINGS.iter().flat_map(|setting| ["-c", setting]));
        // For the missing parents in a shallow repository, each fetch would start another one.
        git.env("GIT_NO_LAZY_FETCH", "1");
        if self.is_submodule {
            // As in `git submodule`, the address may then not be a folder of this computer.
            git.env("GIT_PROTOCOL_FROM_USER", "0");
        }
        git
    }

    async fn ask_remote(&self, git: &mut Command, input: &[u8]) -> Result<Vec<u8>, Failure> {
        let shown = self.address.describe();
        let asked = run_with_input(git, input, &format!("read {shown}")).await;

        asked.map_err(|failure| match self.address.find_login() {
            // Git would quote parts of it as the host and the port.
            login if login.contains('/') => Failure::failed(format!(
                "git cannot read {shown}: write each / in the password as %2F"
            )),
            login if !login.is_empty() => failure.map_text(|text| text.replace(login, "")),
            _ if self.address.is_plain_folder() => Failure::failed(format!(
                "{shown} is not the top folder of a Git repository"
            ))
            .hint("name the top folder, or apply files without Git: `{marea} apply -f FILE`"),
            _ => failure,
        })
    }

    /// Prepares a command on the clone, whose result depends only on the commits.
    pub(super) fn prepare_git(&self) -> Command {
        let mut git = prepare_program("git");
        for variable in SETTING_VARIABLES {
            git.env_remove(variable);
        }

        git.envs(
            [
                "GIT_CONFIG_NOSYSTEM",
                "GIT_ATTR_NOSYSTEM",
                "GIT_NO_LAZY_FETCH",
            ]
            .map(|variable| (variable, "1")),
        );
        git.envs(
            ["GIT_CONFIG_GLOBAL", "HOME", "XDG_CONFIG_HOME"]
                .map(|variable| (variable, "/dev/null")),
        );
        git.env("GIT_DIR", self.clone.path());
        git
    }

    /// Runs such a command.
    pub(super) async fn run_git(
        &self,
        git: &mut Command,
        input: &[u8],
    ) -> Result<Vec<u8>, Failure> {
        run_with_input(
            git,
            input,
            &format!("read the clone of {}", self.address.describe()),
        )
        .await
    }

    /// Returns the output of such a command as text.
    pub(super) async fn read(&self, arguments: &[&str]) -> Result<String, Failure> {
        let output = self
            .run_git(self.prepare_git().args(arguments), &[])
            .await?;
        Ok(String::from_utf8_lossy(&output).into_owned())
    }

    /// Returns the address of the repository from which a folder on this computer was cloned.
    pub(super) async fn find_origin(&self) -> Option<Address> {
        let mut git = prepare_program("git");
        git.args([
            "-C",
            self.address.0.trim_start_matches("file://"),
            "config",
            "--get",
            "remote.origin.url",
        ]);
        run_program(&mut git, "read the origin")
            .await
            .ok()
            .map(|address| Address(address.trim().to_owned()))
    }
}

/// Creates a repository with one empty commit, whose id is always the same. It stands in for that of a followed chart.
pub(super) async fn create_empty_repository() -> Result<Arc<Repository>, Failure> {
    let clone = create_private_folder()?;
    let address = Address(clone.path().display().to_string());
    let repository = Repository {
        address,
        clone,
        is_submodule: false,
        fetched: Mutex::default(),
    };
    repository.create_clone("").await?;

    let stream = "commit refs/heads/main\ncommitter Marea <marea@localhost> 0 +0000\ndata 0\n";
    repository
        .run_git(
            repository.prepare_git().args(["fast-import", "--quiet"]),
            stream.as_bytes(),
        )
        .await?;
    repository
        .read(&["symbolic-ref", "HEAD", "refs/heads/main"])
        .await?;
    Ok(Arc::new(repository))
}

/// Fails if Git is missing.
pub(super) async fn require_git() -> CommandResult {
    run_program(
        prepare_program("git").arg("--version"),
        "follow a repository",
    )
    .await
    .map(drop)
}
