//! Builds the tree of a document from parser events, enforces limits, and expands aliases and merge keys.

use std::collections::HashMap;

use granit_parser::{Event, ScalarStyle, Span, Tag as ParsedTag};
use task_model::{Problem, limits};

use super::{
    ParseBudget, Stop,
    cost::Cost,
    depth_problem,
    map::{Key, OpenMap},
    scalar::{self, Tag},
    span_start,
};
use crate::{
    node::{Data, Position, YamlNode},
    report::Report,
};

/// Value of a completed anchor, and the cost of each alias that repeats it.
struct Anchor {
    node: YamlNode,
    cost: Cost,
}

/// A list or map that is still open.
struct Frame {
    at: Position,
    anchor: usize,
    cost: Cost,
    content: Content,
}

enum Content {
    List(Vec<YamlNode>),
    Map(OpenMap),
}

/// A parsed node.
struct Parsed {
    node: YamlNode,
    cost: Cost,
    /// Text, tag and style of a scalar, in case it is a map key.
    scalar: Option<(String, Tag, ScalarStyle)>,
}

/// Builds the documents of a file one after another.
pub struct DocumentBuilder<'b> {
    budget: &'b mut ParseBudget,
    frames: Vec<Frame>,
    anchors: HashMap<usize, Anchor>,
    aliases: usize,
    root: Option<YamlNode>,
    /// True if the document has an error. Such documents are reported but not returned.
    has_errors: bool,
}

impl<'b> DocumentBuilder<'b> {
    pub fn new(budget: &'b mut ParseBudget) -> Self {
        Self {
            budget,
            frames: vec![],
            anchors: HashMap::new(),
            aliases: 0,
            root: None,
            has_errors: false,
        }
    }

    /// Starts a document.
    pub fn begin_document(&mut self, at: Position) -> Result<(), Stop> {
        self.discard_document();
        let Some(left) = self.budget.documents.checked_sub(1) else {
            let message = format!(
                "the task has more than {} documents; split it",
                limits::MAX_DOCUMENTS
            );
            return Err(Stop::File(
                at,
                Problem::error("too_many_documents", message).into(),
            ));
        };
        self.budget.documents = left;
        Ok(())
    }

    /// Discards the current document.
    pub fn discard_document(&mut self) {
        self.frames.clear();
        self.anchors.clear();
        self.root = None;
        self.has_errors = false;
    }

    /// Ends a document. Returns the value, unless the document is empty or has an error.
    pub fn end_document(&mut self) -> Option<YamlNode> {
        let root = if self.has_errors {
            None
        } else {
            self.root.take()
        };
        self.discard_document();
        root
    }

    /// Handles an event within a document.
    pub fn handle_event(
        &mut self,
        event: Event<'_>,
        span: &Span,
        report: &mut Report,
    ) -> Result<(), Stop> {
        let here = span_start(span);
        match event {
            Event::Scalar {
                value,
                style,
                anchor_id,
                tag,
                ..
            } => {
                let tag = self.resolve_tag(tag.as_deref(), here, report);
                self.add_scalar(&value, tag, style, (anchor_id, here), report)
            }
            Event::SequenceStart { anchor_id, tag, .. } => {
                self.resolve_tag(tag.as_deref(), here, report);
                self.open_collection(Content::List(vec![]), anchor_id, here)
            }
            Event::MappingStart { anchor_id, tag, .. } => {
                self.resolve_tag(tag.as_deref(), here, report);
                self.open_collection(Content::Map(OpenMap::default()), anchor_id, here)
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => self.close_collection(report),
            Event::Alias { anchor_id, .. } => self.expand_alias(anchor_id, here, report),
            Event::UnresolvedAlias { .. } => {
                self.report_error(
                    here,
                    "unknown_alias",
                    "the alias refers to no earlier anchor; quote values that begin with `*`",
                    report,
                );
                self.add_parsed(Parsed::null(here), report)
            }
            _ => Ok(()),
        }
    }

    fn report_error(
        &mut self,
        at: Position,
        code: &str,
        message: impl Into<String>,
        report: &mut Report,
    ) {
        self.has_errors = true;
        report.push(at, Problem::error(code, message));
    }

    fn resolve_tag(&mut self, tag: Option<&ParsedTag>, here: Position, report: &mut Report) -> Tag {
        let Some(tag) = tag else { return Tag::None };
        let core = match tag.handle() {
            "tag:yaml.org,2002:" => Tag::of(tag.suffix()),
            _ if tag.original() == "!" => Some(Tag::Str),
            _ => None,
        };
        core.unwrap_or_else(|| {
            let message =
                "Kubernetes does not support this tag (a word that begins with `!`); remove it, or quote the value";
            self.report_error(here, "unknown_tag", message, report);
            Tag::Str
        })
    }

    fn spend_budget(&mut self, cost: Cost, here: Position) -> Result<(), Stop> {
        if self.frames.len() + cost.depth > limits::MAX_YAML_DEPTH {
            return Err(Stop::File(here, depth_problem().into()));
        }

        let nodes = self.budget.nodes.checked_sub(cost.nodes);
        let bytes = self.budget.bytes.checked_sub(cost.bytes);
        let (Some(nodes), Some(bytes)) = (nodes, bytes) else {
            // An empty budget makes the caller skip later files.
            self.budget.nodes = 0;
            let message = format!(
                "the task has more than {} values or {} bytes after aliases are expanded; split it",
                limits::MAX_YAML_NODES,
                limits::MAX_BODY_BYTES
            );
            return Err(Stop::File(
                here,
                Problem::error("too_many_values", message).into(),
            ));
        };

        (self.budget.nodes, self.budget.bytes) = (nodes, bytes);
        Ok(())
    }

    fn add_scalar(
        &mut self,
        text: &str,
        tag: Tag,
        style: ScalarStyle,
        (anchor, here): (usize, Position),
        report: &mut Report,
    ) -> Result<(), Stop> {
        let cost = Cost {
            nodes: 1,
            bytes: text.len(),
            depth: 0,
        };
        self.spend_budget(cost, here)?;

        let data = scalar::resolve_scalar(tag, text, style).unwrap_or_else(|reason| {
            self.report_error(here, "yaml_value", format!("the value {reason}"), report);
            Data::Null
        });
        let node = YamlNode { data, at: here };
        self.store_anchor(anchor, &node, cost)?;
        let scalar = self.awaits_key().then(|| (text.to_owned(), tag, style));
        self.add_parsed(Parsed { node, cost, scalar }, report)
    }

    fn open_collection(
        &mut self,
        content: Content,
        anchor: usize,
        here: Position,
    ) -> Result<(), Stop> {
        let cost = Cost {
            nodes: 1,
            bytes: 0,
            depth: 1,
        };
        self.spend_budget(cost, here)?;
        self.frames.push(Frame {
            at: here,
            anchor,
            cost,
            content,
        });
        Ok(())
    }

    fn close_collection(&mut self, report: &mut Report) -> Result<(), Stop> {
        let Some(Frame {
            at,
            anchor,
            cost,
            content,
        }) = self.frames.pop()
        else {
            return Ok(());
        };

        let data = match content {
            Content::List(items) => Data::List(items),
            Content::Map(map) => Data::Map(map.entries),
        };
        let node = YamlNode { data, at };
        self.store_anchor(anchor, &node, cost)?;
        self.add_parsed(
            Parsed {
                node,
                cost,
                scalar: None,
            },
            report,
        )
    }

    fn store_anchor(&mut self, anchor: usize, node: &YamlNode, cost: Cost) -> Result<(), Stop> {
        if anchor > 0 {
            self.spend_on_copy(cost, node.at)?;
            let node = node.clone();
            self.anchors.insert(anchor, Anchor { node, cost });
        }
        Ok(())
    }

    fn spend_on_copy(&mut self, cost: Cost, here: Position) -> Result<(), Stop> {
        if let Err(problem) = self.budget.copies.spend(cost.nodes, cost.bytes) {
            // An empty budget makes the caller skip later files.
            self.budget.nodes = 0;
            return Err(Stop::File(here, problem));
        }
        Ok(())
    }

    fn expand_alias(
        &mut self,
        anchor: usize,
        here: Position,
        report: &mut Report,
    ) -> Result<(), Stop> {
        self.aliases += 1;
        if self.aliases > limits::MAX_YAML_ALIASES {
            let message = format!(
                "the file has more than {} aliases; write out the values",
                limits::MAX_YAML_ALIASES
            );
            return Err(Stop::File(
                here,
                Problem::error("too_many_aliases", message).into(),
            ));
        }

        let Some(cost) = self.anchors.get(&anchor).map(|a| a.cost) else {
            self.report_error(
                here,
                "recursive_alias",
                "the alias is inside the value that it refers to; write out the value",
                report,
            );
            return self.add_parsed(Parsed::null(here), report);
        };

        self.spend_budget(cost, here)?;
        self.spend_on_copy(cost, here)?;
        let node = self.anchors[&anchor].node.clone();
        // The text of the anchor is resolved already. If the alias is a key, quotes keep it from being resolved again.
        let scalar = node
            .text()
            .map(|text| (text.to_owned(), Tag::Str, ScalarStyle::double_quoted()));
        self.add_parsed(Parsed { node, cost, scalar }, report)
    }

    fn awaits_key(&self) -> bool {
        matches!(
            self.frames.last(),
            Some(Frame {
                content: Content::Map(OpenMap { key: None, .. }),
                ..
            })
        )
    }

    fn add_parsed(&mut self, parsed: Parsed, report: &mut Report) -> Result<(), Stop> {
        if self.awaits_key() {
            let key = self.resolve_key(&parsed, report);
            if let Some(Frame {
                content: Content::Map(map),
                cost,
                ..
            }) = self.frames.last_mut()
            {
                map.key = Some(key);
                cost.include(parsed.cost);
            }
            return Ok(());
        }

        let Some(frame) = self.frames.last_mut() else {
            self.root = Some(parsed.node);
            return Ok(());
        };
        frame.cost.include(parsed.cost);
        let problem = match &mut frame.content {
            Content::List(items) => {
                items.push(parsed.node);
                None
            }
            Content::Map(map) => map.add_value(parsed.node),
        };

        if let Some((at, problem)) = problem {
            self.has_errors |= problem.is_error();
            report.push(at, problem);
        }
        Ok(())
    }

    fn resolve_key(&mut self, parsed: &Parsed, report: &mut Report) -> Key {
        let here = parsed.node.at;
        let Some((text, tag, style)) = &parsed.scalar else {
            self.report_error(
                here,
                "yaml_key",
                "a key must be text, not a list, map or null (templates with `{{…}}` must be rendered first)",
                report,
            );
            return Key::Invalid;
        };
        if text == "<<" && (style.is_plain() || *tag == Tag::Ignored) {
            return Key::Merge(here);
        }

        match scalar::resolve_key(*tag, text, *style) {
            Ok(key) => {
                if matches!(key.as_str(), "true" | "false") && key != *text {
                    let message = format!("YAML reads the key `{text}` as `{key}`; quote it");
                    report.push(here, Problem::warning("boolean_key", message));
                }
                Key::Text(key, here)
            }
            Err(reason) => {
                self.report_error(here, "yaml_key", format!("the key {reason}"), report);
                Key::Invalid
            }
        }
    }
}

impl Parsed {
    fn null(at: Position) -> Self {
        Self {
            node: YamlNode {
                data: Data::Null,
                at,
            },
            cost: Cost {
                nodes: 1,
                ..Cost::default()
            },
            scalar: None,
        }
    }
}
