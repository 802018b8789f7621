//! The files of one commit in a clone, and the commits that have changed some of them.
//!
//! A revision names the last commit that has changed its files. If a shallow clone lacks that commit, the revision
//! names the clone's oldest one.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    fs,
    ops::Bound,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use cli_base::{CommandResult, failure::Failure};
use manifests::StandIn;
use task_model::{Provenance, provenance::shorten_text};
use tempfile::TempDir;
use tokio::sync::OnceCell;

use super::repository::{Reference, Repository};
use crate::{
    program::{create_private_folder, describe_file_error},
    repository_address::Address,
};

/// Pointers of Git LFS are smaller.
const MAX_POINTER_BYTES: u64 = 1_024;

/// Entry of a commit that is not a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TreeEntry {
    File,
    /// Has the id of the link's text.
    Link(String),
    /// Has the id of the submodule's commit.
    Submodule(String),
}

/// The list of a commit's files.
pub(super) struct Snapshot {
    pub repository: Arc<Repository>,
    commit: String,
    entries: BTreeMap<PathBuf, TreeEntry>,
    /// Has Git's index of the commit.
    folder: TempDir,
}

/// Newest commit of a branch or a tag. All tasks that follow it share one, which downloads it only on demand.
pub(super) struct Head {
    repository: Arc<Repository>,
    reference: Reference,
    snapshot: OnceCell<Arc<Snapshot>>,
}

/// Last commit that has changed some files.
#[derive(Debug, Clone)]
pub(super) struct LastChange {
    /// Id, author and subject.
    pub provenance: Provenance,
    /// Time of the commit, in seconds.
    pub time: i64,
}

impl Head {
    pub(super) fn new(repository: &Arc<Repository>, reference: Reference) -> Arc<Self> {
        Arc::new(Self {
            repository: repository.clone(),
            reference,
            snapshot: OnceCell::new(),
        })
    }

    pub(super) fn commit(&self) -> &str {
        &self.reference.commit
    }

    pub(super) async fn read_snapshot(&self) -> Result<Arc<Snapshot>, Failure> {
        self.snapshot
            .get_or_try_init(|| async {
                self.repository.fetch_history(&self.reference).await?;
                self.repository.fetch_files(self.commit()).await?;
                Snapshot::read(&self.repository, self.commit()).await
            })
            .await
            .cloned()
    }

    /// Returns those commits from an earlier one to the head that have the head's files with these pathspecs. Is empty if
    /// a forced push has removed the earlier one.
    pub(super) async fn list_equal_commits(
        &self,
        earlier: &str,
        pathspecs: &[String],
    ) -> Result<BTreeSet<String>, Failure> {
        let head = self.commit();
        if earlier == head {
            return Ok(BTreeSet::from([head.to_owned()]));
        }
        self.repository.fetch_history(&self.reference).await?;

        // Git may have dropped a removed commit already.
        let later = self
            .repository
            .read(&["rev-list", "--ancestry-path", &format!("{earlier}..{head}")])
            .await;
        let mut commits: BTreeSet<_> = later
            .unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect();
        if commits.is_empty() {
            return Ok(commits);
        }
        commits.insert(earlier.to_owned());

        // A merge may have undone a change on the way. Git prints the commits that differ.
        let pairs: String = commits
            .iter()
            .flat_map(|commit| [commit, " ", head, "\n"])
            .collect();
        let mut git = self.repository.prepare_git();
        git.args(["diff-tree", "--stdin", "-r", "--no-patch", "--"])
            .args(pathspecs);
        for different in
            String::from_utf8_lossy(&self.repository.run_git(&mut git, pairs.as_bytes()).await?)
                .lines()
        {
            commits.remove(different);
        }
        Ok(commits)
    }

    /// Returns the last commit that has changed these files; the head itself if none has.
    pub(super) async fn find_last_change(
        &self,
        pathspecs: &[String],
    ) -> Result<LastChange, Failure> {
        let log = [
            "log",
            "-1",
            "--encoding=UTF-8",
            "--format=%H%n%ct%n%an%n%s",
            self.commit(),
        ];
        let mut described = self.read_matching(&log, pathspecs).await?;
        if described.is_empty() {
            described = self.read_matching(&log, &[]).await?;
        }

        let mut lines = described.lines().map(shorten_text);
        let [commit, time, author, message] = [(); 4].map(|()| lines.next().unwrap_or_default());
        let provenance = Provenance {
            commit,
            author,
            message,
            ..Provenance::default()
        };
        Ok(LastChange {
            provenance,
            time: time.parse().unwrap_or_default(),
        })
    }

    /// Returns true if the clone has a commit.
    pub(super) async fn knows_commit(&self, commit: &str) -> Result<bool, Failure> {
        self.repository.fetch_history(&self.reference).await?;
        Ok(self
            .repository
            .read(&["cat-file", "-e", commit])
            .await
            .is_ok())
    }

    /// Returns this commit, or an earlier one of its branch; `None` if the branch does not have it.
    pub(super) async fn find_ancestor(
        self: &Arc<Self>,
        commit: &str,
    ) -> Result<Option<Arc<Self>>, Failure> {
        if commit == self.commit() {
            return Ok(Some(self.clone()));
        }

        self.repository.fetch_history(&self.reference).await?;
        let is_ancestor = self
            .repository
            .read(&["merge-base", "--is-ancestor", commit, self.commit()])
            .await
            .is_ok();
        Ok(is_ancestor.then(|| Self::new(&self.repository, self.reference.go_back_to(commit))))
    }

    async fn read_matching(
        &self,
        command: &[&str],
        pathspecs: &[String],
    ) -> Result<String, Failure> {
        let arguments = command
            .iter()
            .copied()
            .chain(["--"])
            .chain(pathspecs.iter().map(String::as_str));
        self.repository.read(&arguments.collect::<Vec<_>>()).await
    }
}

impl Snapshot {
    async fn read(repository: &Arc<Repository>, commit: &str) -> Result<Arc<Self>, Failure> {
        let listed = repository
            .run_git(
                repository
                    .prepare_git()
                    .args(["ls-tree", "-r", "-z", commit]),
                &[],
            )
            .await?;
        let entries = listed
            .split(|byte| *byte == 0)
            .filter_map(parse_entry)
            .collect();

        // Git refuses names such as `..` and `.git` here.
        let folder = create_private_folder()?;
        let mut git = repository.prepare_git();
        repository
            .run_git(
                git.env("GIT_INDEX_FILE", folder.path().join("index"))
                    .args(["read-tree", commit]),
                &[],
            )
            .await?;
        Ok(Arc::new(Self {
            repository: repository.clone(),
            commit: commit.to_owned(),
            entries,
            folder,
        }))
    }

    /// Returns the entry with this path, or those in the folder with this path.
    pub(super) fn list_entries<'a>(
        &'a self,
        path: &'a Path,
    ) -> impl Iterator<Item = (&'a PathBuf, &'a TreeEntry)> {
        let from = self
            .entries
            .range::<Path, _>((Bound::Included(path), Bound::Unbounded));
        from.take_while(move |(inner, _)| inner.starts_with(path))
    }

    /// Returns the names and ids of the files with these pathspecs.
    pub(super) async fn describe_files(&self, pathspecs: &[String]) -> Result<Vec<u8>, Failure> {
        let mut git = self.repository.prepare_git();
        git.env("GIT_INDEX_FILE", self.folder.path().join("index"))
            .args(["ls-files", "--stage", "--"])
            .args(pathspecs);
        self.repository.run_git(&mut git, &[]).await
    }

    pub(super) async fn read_link(&self, id: &str) -> Result<PathBuf, Failure> {
        self.repository
            .read(&["cat-file", "blob", id])
            .await
            .map(PathBuf::from)
    }

    /// Returns the address of the submodule at a path.
    pub(super) async fn find_submodule(&self, path: &Path) -> Result<Address, Failure> {
        let blob = format!("--blob={}:.gitmodules", self.commit);
        let listed = self
            .repository
            .read(&["config", &blob, "--null", "--list"])
            .await
            .unwrap_or_default();
        let settings: BTreeMap<_, _> = listed
            .split('\0')
            .filter_map(|setting| setting.split_once('\n'))
            .collect();

        let mut paths = settings
            .iter()
            .filter(|(_, value)| Path::new(value) == path);
        let address = paths
            .find_map(|(key, _)| settings.get(&*format!("{}.url", key.strip_suffix(".path")?)));
        let address = address.ok_or_else(|| {
            Failure::failed(format!(
                ".gitmodules has no address for the submodule {}",
                path.display()
            ))
        })?;
        Ok(self.repository.address.resolve(address))
    }

    pub(super) async fn read_submodule(
        address: Address,
        commit: &str,
    ) -> Result<Arc<Self>, Failure> {
        let submodule = Repository::fetch_submodule(address, commit).await?;
        Self::read(&submodule, commit).await
    }

    /// Writes files below `folder`, with the attributes of the commit.
    pub(super) async fn write_files(&self, folder: &Path, files: &[&Path]) -> CommandResult {
        if files.is_empty() {
            return Ok(());
        }
        fs::create_dir_all(folder).map_err(describe_file_error)?;

        let names: Vec<_> = files
            .iter()
            .flat_map(|file| [file.as_os_str().as_bytes(), b"\0"])
            .flatten()
            .copied()
            .collect();
        let mut git = self.repository.prepare_git();
        git.env("GIT_INDEX_FILE", self.folder.path().join("index"))
            .current_dir(folder);
        self.repository
            .run_git(
                git.args([
                    "--work-tree=.",
                    "checkout-index",
                    "--force",
                    "-z",
                    "--stdin",
                ]),
                &names,
            )
            .await?;

        for file in files.iter().map(|file| folder.join(file)) {
            if !file
                .symlink_metadata()
                .is_ok_and(|found| found.is_file() && found.len() <= MAX_POINTER_BYTES)
            {
                continue;
            }
            let content = fs::read(&file).map_err(describe_file_error)?;
            // A pointer that stays is refused if the objects use it.
            if StandIn::find(&content) == Some(StandIn::LfsPointer)
                && let Ok(whole) = self.repository.fetch_large_file(&content).await
            {
                fs::write(&file, whole).map_err(describe_file_error)?;
            }
        }
        Ok(())
    }
}

/// Parses `MODE TYPE ID`, a tab, and the path.
fn parse_entry(line: &[u8]) -> Option<(PathBuf, TreeEntry)> {
    let (fields, path) = line.split_at(line.iter().position(|byte| *byte == b'\t')?);
    let fields = std::str::from_utf8(fields).ok()?;
    let id = fields.rsplit(' ').next()?.to_owned();

    let entry = match fields.split(' ').next()? {
        "120000" => TreeEntry::Link(id),
        "160000" => TreeEntry::Submodule(id),
        _ => TreeEntry::File,
    };
    Some((OsStr::from_bytes(&path[1..]).into(), entry))
}
