//! Removes byte-order marks at the start of documents.
//!
//! Some Windows editors write a mark at the start of a file. The marks remain when such files are joined with `---`.
//! YAML 1.2 (section 5.2) allows a mark at the start of every document.

use std::borrow::Cow;

use task_model::encoding::BYTE_ORDER_MARK;

/// Removes byte-order marks at the start of documents. Marks within a document are kept because they are mistakes or
/// part of a quoted string.
pub fn remove_byte_order_marks(text: &str) -> Cow<'_, str> {
    if !text.contains(BYTE_ORDER_MARK) {
        return Cow::Borrowed(text);
    }

    let mut kept = String::with_capacity(text.len());
    // True while only comments, blank lines and directives have followed the last document.
    let mut before_content = true;
    for line in text.split_inclusive('\n') {
        let rest = line.trim_start_matches(BYTE_ORDER_MARK);
        let marker = Marker::of(rest);
        kept.push_str(if before_content || marker.is_some() {
            rest
        } else {
            line
        });
        before_content = match marker {
            Some(Marker::Alone) => true,
            Some(Marker::WithContent) => false,
            None => before_content && is_prefix(rest),
        };
    }

    Cow::Owned(kept)
}

/// A line that ends a document.
enum Marker {
    /// Only a comment may follow on the line.
    Alone,
    /// The next document starts on the same line.
    WithContent,
}

impl Marker {
    fn of(line: &str) -> Option<Self> {
        let rest = line
            .strip_prefix("---")
            .or_else(|| line.strip_prefix("..."))?;
        let alone = is_blank_or_comment(rest);
        (rest.is_empty() || rest.starts_with(char::is_whitespace)).then_some(if alone {
            Self::Alone
        } else {
            Self::WithContent
        })
    }
}

fn is_prefix(line: &str) -> bool {
    line.starts_with('%') || is_blank_or_comment(line)
}

fn is_blank_or_comment(text: &str) -> bool {
    let text = text.trim();
    text.is_empty() || text.starts_with('#')
}
