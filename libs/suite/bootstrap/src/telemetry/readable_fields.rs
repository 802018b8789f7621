//! Formats the fields of logs for people. Differs from the default only for texts: Rust's `Debug` would write combining
//! marks and joiners as escapes, which makes Hindi, Thai or Persian unreadable.

use std::{error::Error, fmt};

use task_model::text::is_disruptive;
use tracing::field::{Field, Visit};
use tracing_subscriber::{
    field::{RecordFields, VisitOutput as _},
    fmt::format::{DefaultVisitor, FormatFields, Writer},
};

/// Formatter of the fields.
pub(super) struct ReadableFields;

impl<'writer> FormatFields<'writer> for ReadableFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut visitor = ReadableVisitor(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

struct ReadableVisitor<'writer>(DefaultVisitor<'writer>);

impl Visit for ReadableVisitor<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "message" {
            self.0.record_str(field, value);
        } else {
            self.0
                .record_debug(field, &format_args!("\"{}\"", escape_text(value)));
        }
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.0.record_error(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.record_debug(field, value);
    }
}

/// Escapes the characters that could end the field or the line, or affect the terminal.
fn escape_text(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if is_disruptive(c) || matches!(c, '"' | '\\') {
            escaped.extend(c.escape_debug())
        } else {
            escaped.push(c)
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_in_any_script_is_logged_unchanged() {
        assert_eq!(escape_text("हिन्दी می\u{200c}روم"), "हिन्दी می\u{200c}روم");
        assert_eq!(escape_text("a\"\n\u{1b}\u{202e}"), r#"a\"\n\u{1b}\u{202e}"#);
    }
}
