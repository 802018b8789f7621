//! Parses YAML to [`YamlNode`]s with the semantics of kubectl.
//!
//! Limits are enforced before values are built, and parsing continues after a broken document so that one run reports
//! all problems.

use document::CopyBudget;
use granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, Span, StrInput};
use task_model::{Problem, SourceFile, limits};

use crate::{
    byte_order_marks,
    node::{Position, YamlNode},
    report::Report,
};

mod build;
mod cost;
mod invisible;
mod map;
mod scalar;
#[cfg(test)]
mod tests;

use build::DocumentBuilder;

/// Number of syntax errors per file whose cause is looked for. Each search reads the file again.
const MAX_EXPLAINED_ERRORS: usize = 20;

/// A document without errors.
#[derive(Debug)]
pub struct Document {
    /// Index of the document in the file, from 0; empty documents count.
    pub index: u32,
    /// Value of the document.
    pub root: YamlNode,
}

/// Remaining budget of the limits that all files of a task share.
#[derive(Debug)]
pub struct ParseBudget {
    /// Documents.
    pub documents: usize,
    /// Nodes, after aliases are expanded.
    pub nodes: usize,
    /// Bytes of text, after aliases are expanded.
    pub bytes: usize,
    /// Copies for anchors and aliases.
    pub copies: CopyBudget,
}

impl Default for ParseBudget {
    fn default() -> Self {
        Self {
            documents: limits::MAX_DOCUMENTS,
            nodes: limits::MAX_YAML_NODES,
            bytes: limits::MAX_BODY_BYTES,
            copies: CopyBudget::default(),
        }
    }
}

impl ParseBudget {
    /// Returns true if a limit was reached. Later files are then skipped.
    pub fn is_spent(&self) -> bool {
        self.documents == 0 || self.nodes == 0 || self.bytes == 0
    }
}

/// Returns true if YAML 1.1 and 1.2 parsers both read the unquoted text as a string.
pub fn is_plain_text(text: &str) -> bool {
    let resolved = scalar::resolve_scalar(scalar::Tag::None, text, ScalarStyle::plain());
    // Parsers disagree about numbers such as 0o17, 1_000 and 1:30. A letter that occurs in no such number makes the
    // text a string for all of them.
    let number_like = text.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '+' | '.'))
        && !text.contains('/');
    let letters = text
        .contains(|c: char| c.is_ascii_alphabetic() && !matches!(c, 'e' | 'E' | 'x' | 'o' | 'b'));
    matches!(resolved, Ok(crate::node::Data::String(_)))
        && (!number_like || letters)
        && !text.starts_with("0x")
}

/// Error that ends parsing of the whole file (limits) or of one document.
enum Stop {
    File(Position, Box<Problem>),
    Document(Position, Box<Problem>),
}

fn parser_options() -> granit_parser::Options {
    let mut options = granit_parser::options! {
        emit_unresolved_aliases: true,
        flow_nesting_limit: limits::MAX_YAML_DEPTH,
        block_nesting_limit: limits::MAX_YAML_DEPTH,
    };
    options.set_emit_comments(false);
    options
}

/// Parses the documents of a file. Empty ones are omitted.
pub fn parse_documents(
    file: &SourceFile,
    budget: &mut ParseBudget,
    report: &mut Report,
) -> Vec<Document> {
    let text = byte_order_marks::remove_byte_order_marks(&file.content);
    budget.copies.allow_for(&text);
    let mut reader = Reader {
        text: &text,
        parser: Parser::new_from_str_with_options(&text, parser_options()),
        template: file.content.contains("{{"),
        builder: DocumentBuilder::new(budget),
        documents: Vec::new(),
        index: 0,
        syntax_errors: 0,
    };
    reader.read_events(report);
    reader.documents
}

struct Reader<'i, 'b> {
    text: &'i str,
    parser: Parser<'i, StrInput<'i>>,
    /// True if the file contains `{{`, like a template that is not rendered yet.
    template: bool,
    builder: DocumentBuilder<'b>,
    documents: Vec<Document>,
    index: u32,
    syntax_errors: usize,
}

impl Reader<'_, '_> {
    fn read_events(&mut self, report: &mut Report) {
        loop {
            let step = match self.parser.next_event() {
                None => return,
                Some(Ok((event, span))) => self.handle_event(event, &span, report),
                Some(Err(error)) => Err(self.explain_error(&error)),
            };

            match step {
                Ok(()) => {}
                Err(Stop::File(at, problem)) => return report.push(at, *problem),
                Err(Stop::Document(at, problem)) => {
                    report.push(at, *problem);
                    self.builder.discard_document();
                    self.index += 1;
                    if !matches!(self.parser.proceed_next_document(), Ok(true)) {
                        return;
                    }
                }
            }
        }
    }

    fn handle_event(
        &mut self,
        event: Event<'_>,
        span: &Span,
        report: &mut Report,
    ) -> Result<(), Stop> {
        if let Some((text, ScalarStyle::Plain { .. })) = event.scalar() {
            invisible::check_plain_scalar(text, span_start(span), report);
        }

        match event {
            Event::DocumentStart { .. } => self.builder.begin_document(span_start(span)),
            Event::DocumentEnd { .. } => {
                if let Some(root) = self.builder.end_document().filter(|root| !root.is_null()) {
                    self.documents.push(Document {
                        index: self.index,
                        root,
                    });
                }
                self.index += 1;
                Ok(())
            }
            event => self.builder.handle_event(event, span, report),
        }
    }

    fn explain_error(&mut self, error: &ScanError) -> Stop {
        let at = new_position(error.marker().line(), error.marker().col());
        if matches!(error.kind(), ErrorKind::RecursionLimitExceeded) {
            return Stop::File(at, depth_problem().into());
        }

        self.syntax_errors += 1;
        if self.syntax_errors > MAX_EXPLAINED_ERRORS {
            let message = format!("not valid YAML: {}", error.info());
            return Stop::Document(at, Problem::error("yaml_syntax", message).into());
        }

        // A byte-order mark has better advice below.
        if !matches!(error.kind(), ErrorKind::BomInsideDocument)
            && let Some(cause) = invisible::find_cause(self.text, at.line)
        {
            let problem = Problem::error(
                "yaml_syntax",
                format!("not valid YAML: this line has {}", cause.description),
            );
            return Stop::Document(
                Position {
                    line: cause.line,
                    column: cause.column,
                },
                problem.into(),
            );
        }
        let template = if self.template {
            "; if this is a template, render it first"
        } else {
            ""
        };
        // The file may contain a Secret, so the message must not quote it. `error.info()` names single characters at
        // most.
        let advice =
            find_markdown_fence(self.text, at.line).unwrap_or_else(|| suggest_fix(error.kind()));
        let message = format!("not valid YAML: {}{advice}{template}", error.info());
        Stop::Document(at, Problem::error("yaml_syntax", message).into())
    }
}

/// Returns advice if a Markdown fence is near a line. It remains in text that was copied from a web page or chat.
fn find_markdown_fence(text: &str, line: u32) -> Option<&'static str> {
    let last = usize::try_from(line).ok()?;
    let mut near = text.lines().take(last).skip(last.saturating_sub(2));
    near.any(|line| line.trim_start().starts_with("```"))
        .then_some("; remove the lines with ```, which are Markdown")
}

/// Returns the fix for common mistakes.
fn suggest_fix(kind: &ErrorKind) -> &'static str {
    match kind {
        ErrorKind::TabNotAllowed
        | ErrorKind::TabInBlockIndentation
        | ErrorKind::TabInIndentation
        | ErrorKind::TabAtBlockScalarStart => "; indent with spaces",
        ErrorKind::MappingValueNotAllowed | ErrorKind::InvalidColonPlacement => {
            "; indent the keys of a map equally, and quote values that contain `: `"
        }
        ErrorKind::ExpectedBlockMappingKey | ErrorKind::InvalidIndentation => {
            "; indent the keys of a map equally"
        }
        ErrorKind::SimpleKeyExpected => "; write a colon and a space after the key",
        ErrorKind::UnexpectedCharacter { .. } => "; quote the value",
        ErrorKind::BomInsideDocument => {
            "; delete the invisible U+FEFF, or if another file starts here, put `---` on a line before it"
        }
        ErrorKind::ExpectedDocumentStart => {
            "; if another object starts here, put `---` on a line before it"
        }
        ErrorKind::UnclosedQuotedScalar => "; close it with the same quotation mark",
        _ => "",
    }
}

fn depth_problem() -> Problem {
    Problem::error(
        "too_deep",
        format!(
            "nested more than {} levels deep; Kubernetes objects need about 30",
            limits::MAX_YAML_DEPTH
        ),
    )
}

fn new_position(line: usize, column: usize) -> Position {
    let narrow = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    Position {
        line: narrow(line.max(1)),
        column: narrow(column).saturating_add(1),
    }
}

fn span_start(span: &Span) -> Position {
    new_position(span.start.line(), span.start.col())
}
