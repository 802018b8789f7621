//! Reads a repository with `git`. Each commit gets a new temporary folder, so nothing is left to become stale or to grow.

use std::path::{Path, PathBuf};

use cli_base::{CommandResult, failure::Failure};
use task_model::{
    Provenance,
    provenance::{is_commit_id, shorten_text},
};
use tempfile::TempDir;
use walkdir::WalkDir;

use crate::program::{prepare_program, run_program};

/// A branch of a repository.
pub(super) struct Repository<'a> {
    address: &'a str,
    /// `None` for the default branch.
    branch: Option<&'a str>,
}

/// The files of one commit.
pub(super) struct Checkout {
    _folder: TempDir,
    root: PathBuf,
    /// Links that were removed because they lead out of the repository.
    outward_links: Vec<PathBuf>,
    /// Id, author and subject of the commit.
    pub provenance: Provenance,
}

impl<'a> Repository<'a> {
    pub(super) fn new(address: &'a str, branch: Option<&'a str>) -> Self {
        Self { address, branch }
    }

    /// Returns the address without a login, or the whole path of a folder.
    pub(super) fn describe(&self) -> String {
        match self.address.split_once("://") {
            Some((scheme, rest)) => format!("{scheme}://{}", &rest[self.find_login().len()..]),
            None => Path::new(self.address)
                .canonicalize()
                .map_or(self.address.to_owned(), |path| path.display().to_string()),
        }
    }

    /// Returns the login in the address, with its `@`.
    fn find_login(&self) -> &str {
        let rest = self.address.split_once("://").map_or("", |(_, rest)| rest);
        let authority = rest.split('/').next().unwrap_or_default();
        // A password with a slash looks like a port that is no number.
        let after_host = authority.rsplit(['@', ']']).next().unwrap_or_default().split_once(':');
        let login = if after_host.is_some_and(|(_, port)| port.parse::<u16>().is_err()) { rest } else { authority };
        login.rfind('@').map_or("", |end| &login[..=end])
    }

    pub(super) async fn require_git(&self) -> CommandResult {
        run_program(prepare_program("git").arg("--version"), "follow a repository").await.map(drop)
    }

    /// Returns the id of the newest commit.
    pub(super) async fn find_head(&self) -> Result<String, Failure> {
        let wanted = self.branch.map_or("HEAD".to_owned(), |branch| format!("refs/heads/{branch}"));
        let listed = self.run_git(&["ls-remote", "--", self.address, &wanted]).await?;
        let mut references = listed.lines().filter_map(|line| line.split_once('\t'));
        let found = references.find(|(id, name)| *name == wanted && is_commit_id(id));
        found.map(|(id, _)| id.to_owned()).ok_or_else(|| match self.branch {
            Some(branch) => Failure::failed(format!("{} has no branch `{branch}`", self.describe())),
            None => Failure::failed(format!(
                "{} has no commit on its default branch; name another with --branch",
                self.describe()
            )),
        })
    }

    /// Downloads the newest commit.
    pub(super) async fn check_out(&self) -> Result<Checkout, Failure> {
        let no_folder = |error| Failure::failed(format!("cannot create a temporary folder: {error}"));
        let folder = tempfile::Builder::new().prefix("marea-follow-").tempdir().map_err(no_folder)?;
        let root = folder.path().canonicalize().map_err(no_folder)?;
        let target = root.to_string_lossy();
        let mut clone = vec!["clone", "--quiet", "--depth=1", "--recurse-submodules"];
        clone.extend(self.branch.iter().flat_map(|branch| ["--branch", branch]));
        self.run_git(&[&clone[..], &["--", self.address, &target]].concat()).await?;
        let log = ["-C", &target, "log", "-1", "--no-show-signature", "--encoding=UTF-8", "--format=%H%n%an%n%s"];
        let described = self.run_git(&log).await?;
        let mut lines = described.lines().map(shorten_text);
        let [commit, author, message] = [(); 3].map(|()| lines.next().unwrap_or_default());
        let outward_links =
            remove_outward_links(&root).map_err(|error| Failure::failed(format!("cannot read the commit: {error}")))?;
        let provenance = Provenance { commit, author, message, ..Provenance::default() };
        Ok(Checkout { _folder: folder, root, outward_links, provenance })
    }

    async fn run_git(&self, arguments: &[&str]) -> Result<String, Failure> {
        let ran = run_program(prepare_program("git").args(arguments), &format!("read {}", self.describe())).await;
        ran.map_err(|failure| match self.find_login() {
            // Git would quote parts of it as the host and the port.
            login if login.contains('/') => {
                Failure::failed(format!("git cannot read {}: write each / in the password as %2F", self.describe()))
            }
            login if !login.is_empty() && failure.message().contains(login) => {
                Failure::failed(failure.message().replace(login, ""))
            }
            _ if self.is_plain_folder() => {
                Failure::failed(format!("{} is not the top folder of a Git repository", self.describe()))
                    .hint("name the top folder, or apply files without Git: `{marea} apply -f FILE`")
            }
            _ => failure,
        })
    }

    /// Returns true for a folder that is neither a clone nor a bare repository.
    fn is_plain_folder(&self) -> bool {
        let folder = Path::new(self.address);
        folder.is_dir() && [".git", "HEAD"].iter().all(|name| !folder.join(name).exists())
    }
}

impl Checkout {
    /// Removes the temporary folder from the paths in a text.
    pub(super) fn shorten_paths(&self, text: &str) -> String {
        text.replace(&format!("{}/", self.root.display()), "")
    }

    /// Returns the place of a file or folder of the repository.
    pub(super) fn locate(&self, relative: &Path) -> Result<PathBuf, Failure> {
        let path = self.root.join(relative);
        if let Some(link) = self.outward_links.iter().find(|link| link.starts_with(&path) || path.starts_with(link)) {
            return Err(Failure::failed(format!(
                "the link {} leads to no file of the repository; remove it",
                link.display()
            )));
        }
        if !path.exists() {
            return Err(Failure::failed(format!("the repository has no path `{}`", relative.display())));
        }
        Ok(path)
    }
}

/// Removes links by which a commit could put files of this computer into its manifests, and returns their paths.
fn remove_outward_links(root: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut links = Vec::new();
    for entry in WalkDir::new(root).into_iter().filter_entry(|entry| entry.file_name() != ".git") {
        let entry = entry?;
        let is_inner = |target: PathBuf| target.starts_with(root) && !target.iter().any(|part| part == ".git");
        if entry.path_is_symlink() && !entry.path().canonicalize().is_ok_and(is_inner) {
            links.push(entry.into_path());
        }
    }
    links.iter().try_for_each(std::fs::remove_file)?;
    // Its configuration has the address with the login.
    std::fs::remove_dir_all(root.join(".git"))?;
    Ok(links)
}
