//! Shows the planner the files of an upload. The coordinator and `--dry-run` use the same code.

use pieces::{
    ListedPiece, PieceCommands, PieceKind, RawText, RunDescription, SeenPath, hash_value,
    packages::PACKAGES_PART,
    plan::{Basis, FileView},
};

use crate::{
    CommandRun, FileRole, FileUpload, PieceFiles, PiecePathFinder, UploadFile, list_seen_paths,
};

/// The files of a computation on a cluster.
pub struct UploadedFiles<'u> {
    upload: &'u FileUpload,
    pieces: PieceFiles,
}

/// Returns the first folder of a file's path. An input may have thousands of files, which share one name.
fn name_group(file: &UploadFile) -> String {
    let group: std::path::PathBuf = file
        .path
        .as_path()
        .iter()
        .take(file.count_parent_steps() + 1)
        .collect();
    RawText::from(&*group).to_string()
}

impl<'u> UploadedFiles<'u> {
    /// Opens an upload.
    pub fn new(upload: &'u FileUpload, finder: PiecePathFinder) -> Self {
        Self {
            upload,
            pieces: PieceFiles::new(upload, finder),
        }
    }

    /// Returns what all pieces depend on, in the image with this digest.
    pub fn sign(
        &self,
        run: &RunDescription,
        commands: &PieceCommands,
        kind: &PieceKind,
        fields: &CommandRun,
        digest: &str,
    ) -> Basis {
        let mut signature = run.sign(commands, kind);
        signature.add("the digest of the image", &digest);
        if !fields.options.mount.is_empty() {
            signature.add(
                "--mount",
                &fields
                    .list_mounts()
                    .map(|mount| (mount.claim, mount.path))
                    .collect::<Vec<_>>(),
            );
        }

        self.upload
            .find_requirements()
            .iter()
            .for_each(|file| signature.add(PACKAGES_PART, &file.parts));
        for file in self.upload.select(FileRole::Input) {
            signature.add(&name_group(file), &(&file.path, &file.parts));
        }
        for file in self.upload.select(FileRole::Source) {
            signature.add(&file.path.to_string(), &file.parts);
        }

        Basis {
            signature,
            settings: None,
            variables: 0,
        }
    }

    /// Returns a hash of the command of `--join` and its files.
    pub fn sign_join(&self, run: &RunDescription) -> u64 {
        let tools: Vec<_> = self
            .upload
            .select(FileRole::Tool)
            .map(|file| (&file.path, &file.parts))
            .collect();
        hash_value(&(run.options.join.as_deref().map(RawText::from), tools))
    }
}

impl FileView for UploadedFiles<'_> {
    fn read_named(&self, listed: &ListedPiece, _: &[SeenPath]) -> Vec<SeenPath> {
        list_seen_paths(self.pieces.select(listed))
    }

    fn stamp_format1(&self, listed: &ListedPiece) -> u64 {
        self.pieces
            .find_own(listed)
            .map_or(0, |file| hash_value(&(&file.parts, file.executable)))
    }
}
