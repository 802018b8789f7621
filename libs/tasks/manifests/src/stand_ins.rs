//! Recognizes content that only stands for the real thing, because a tool should have replaced it.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use schema::kinds::Kind;

use crate::{
    field::Field,
    object::Object,
    policy::annotations::{ENCRYPTED, SECRET_COPIES},
    redaction_mark::REDACTED,
    report::Report,
};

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

/// Reports a value that was hidden before it was sent.
pub fn report_redacted_value(field: &Field<'_>, report: &mut Report) {
    let message = format!(
        "{REDACTED} stands for a value that `marea get` has hidden, or that the server cannot decrypt; send the real \
         value"
    );
    report.error(field, "redacted_value", message);
}

fn refuse_redacted_copies(field: &Field<'_>, report: &mut Report) {
    if field.text().is_some_and(|text| text.contains(REDACTED)) {
        report_redacted_value(field, report);
    }
    for child in field.entries().map(|(_, child)| child).chain(field.items()) {
        refuse_redacted_copies(&child, report);
    }
}

/// Reports the first stand-in of an object, and its hidden copies of a Secret's values.
pub fn check(object: &Object, report: &mut Report) {
    if object.annotation(SECRET_COPIES).is_some() {
        refuse_redacted_copies(&object.root(), report);
    }

    // The controllers of extra kinds may decrypt, as that of a SopsSecret does.
    let may_be_encrypted = object.kind.is_extra
        || object
            .annotation(ENCRYPTED)
            .is_some_and(|mark| mark.text() == Some("true"));
    let is_refused = |stand_in: StandIn| stand_in == StandIn::LfsPointer || !may_be_encrypted;

    for (key, field) in object.root().entries() {
        let is_base64 = key == "binaryData" || (key == "data" && object.kind.id == Kind::Secret);
        let Some((field, stand_in)) = search_field(&field, is_base64, &is_refused) else {
            continue;
        };

        let mut message = format!("the value {}", stand_in.describe());
        if stand_in != StandIn::LfsPointer {
            message +=
                &format!("; if the pods decrypt it, add the annotation `{ENCRYPTED}: \"true\"`");
        }
        return report.error(&field, "stand_in", message);
    }
}

fn search_field<'n>(
    field: &Field<'n>,
    is_base64: bool,
    is_refused: &dyn Fn(StandIn) -> bool,
) -> Option<(Field<'n>, StandIn)> {
    let Some(text) = field.text() else {
        let mut children = field.entries().map(|(_, child)| child).chain(field.items());
        return children.find_map(|child| search_field(&child, is_base64, is_refused));
    };

    let decoded = if is_base64 {
        STANDARD.decode(text.replace(['\n', '\r'], "")).ok()
    } else {
        None
    };
    let stand_in = StandIn::find(decoded.as_deref().unwrap_or(text.as_bytes()))?;
    is_refused(stand_in).then(|| (field.clone(), stand_in))
}
