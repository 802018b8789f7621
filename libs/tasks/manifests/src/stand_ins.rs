//! Recognizes content that only stands for the real thing, because a tool should have replaced it.

const SOPS_VALUE: &[u8] = b"ENC[AES256_GCM,data:";
const GIT_CRYPT_HEADER: &[u8] = b"\0GITCRYPT\0";
const LFS_HEADER: &[u8] = b"version https://git-lfs.github.com/spec/";
/// Git LFS writes no longer pointers.
const MAX_POINTER_BYTES: usize = 1_024;

/// Content in place of the real one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StandIn {
    /// Text that SOPS has encrypted.
    Sops,
    /// File that git-crypt has encrypted.
    GitCrypt,
    /// Pointer of Git LFS.
    LfsPointer,
}

impl StandIn {
    /// Examines a file or a value.
    pub fn find(content: &[u8]) -> Option<Self> {
        if content.starts_with(LFS_HEADER) && content.len() <= MAX_POINTER_BYTES {
            Some(Self::LfsPointer)
        } else if content.starts_with(GIT_CRYPT_HEADER) {
            Some(Self::GitCrypt)
        } else {
            content
                .windows(SOPS_VALUE.len())
                .any(|part| part == SOPS_VALUE)
                .then_some(Self::Sops)
        }
    }

    /// Returns the cause and the remedy. The name of the file or the value comes before it.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Sops => {
                "has text that SOPS has encrypted, and Marea decrypts nothing; decrypt it with `sops -d`"
            }
            Self::GitCrypt => {
                "is encrypted by git-crypt, and Marea decrypts nothing; run `git-crypt unlock`"
            }
            Self::LfsPointer => {
                "is only a pointer of Git LFS; install git-lfs, or commit the file without it"
            }
        }
    }
}
