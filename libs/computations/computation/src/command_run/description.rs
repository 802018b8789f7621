//! Converts between the fields of the HTTP interface and the description of a run.

use domain::TaskName;
use pieces::{
    Attempts, CommandLine, ExitCodes, RawText, Reuse, RunDescription, Source, Work,
    sources::{ChunkRules, DEFAULT_CHUNK_BYTES, Grid, Separator},
};

use super::CommandRun;
use crate::FileRole;

impl CommandRun {
    /// Returns a run in the form of the HTTP interface. Fails with a text that is not UTF-8.
    pub fn from_description(run: &RunDescription, name: TaskName, image: String) -> Result<Self, RawText> {
        let decode = |text: &RawText| String::from_utf8(text.0.clone()).map_err(|_| text.clone());
        let mut encoded = Self {
            join: run.join.as_ref().map(decode).transpose()?,
            set: run.variables.clone(),
            secret: run.secrets.clone(),
            time_limit: run.time_limit.map(document::duration::format),
            piece_time_limit: run.attempts.time_limit.map(document::duration::format),
            retries: run.attempts.retries,
            fail_fast: run.fails_fast,
            again: run.reuse == Reuse::Nothing,
            keep_results: run.reuse == Reuse::DespiteChanges,
            null: matches!(run.source, Source::Lines(Separator::Null) | Source::Split(_, Separator::Null)),
            grid: run.grid.0.iter().map(ToString::to_string).collect(),
            output_heading: run.has_output_heading,
            rate: run.rate.as_ref().map(ToString::to_string),
            ok_exit: run.attempts.ok_exits.list(),
            persistent: matches!(run.work, Work::Persistent(_)),
            batch: if let Work::Batch(_, size) = run.work { Some(size) } else { None },
            ..Self::new(name, image)
        };
        match &run.work {
            Work::Command(command) | Work::Batch(command, _) | Work::Persistent(command) => match command {
                CommandLine::Words(words) => encoded.command = words.iter().map(decode).collect::<Result<_, _>>()?,
                CommandLine::Shell(text) => encoded.shell = Some(decode(text)?),
            },
            Work::Call(function) => encoded.call = Some(function.to_string()),
            Work::Listed => encoded.commands = true,
        }
        match &run.source {
            Source::Range(range) => encoded.range = Some(range.to_string()),
            Source::Split(text, _) => encoded.split = Some(decode(text)?),
            Source::Objects(address) => encoded.each = Some(address.to_string()),
            Source::Earlier(name) => encoded.from = Some(name.clone()),
            Source::Chunks(rules) => {
                encoded.chunk_size = Some(rules.bytes);
                encoded.chunk_group = Some(rules.group_lines);
                encoded.heading = rules.has_heading;
            }
            Source::Files | Source::Lines(_) | Source::Rows | Source::Grid => {}
        }
        Ok(encoded)
    }

    /// Returns what a computation without problems does. `source` is the role of the files that give the pieces.
    pub fn describe(&self, source: Option<FileRole>) -> RunDescription {
        let separator = if self.null { Separator::Null } else { Separator::Line };
        let range = self.range.as_deref().and_then(|range| range.parse().ok()).map(Source::Range);
        let split = self.split.as_deref().map(|text| Source::Split(text.into(), separator));
        let objects = self.each.as_deref().and_then(|address| address.parse().ok()).map(Source::Objects);
        let parse_limit = |text: &Option<String>| text.as_deref().and_then(document::duration::parse);
        RunDescription {
            name: self.name.to_string(),
            source: range.or(split).or(objects).or(self.from.clone().map(Source::Earlier)).unwrap_or(match source {
                Some(FileRole::Lines) => Source::Lines(separator),
                Some(FileRole::Rows) => Source::Rows,
                Some(FileRole::Chunks) => Source::Chunks(ChunkRules {
                    bytes: self.chunk_size.unwrap_or(DEFAULT_CHUNK_BYTES),
                    group_lines: self.chunk_group.unwrap_or(1),
                    has_heading: self.heading,
                }),
                None if !self.grid.is_empty() => Source::Grid,
                _ => Source::Files,
            }),
            grid: Grid(self.grid.iter().filter_map(|axis| axis.parse().ok()).collect()),
            work: self.describe_work(),
            has_output_heading: self.output_heading,
            rate: self.rate.as_deref().and_then(|rate| rate.parse().ok()),
            join: self.join.as_deref().map(RawText::from),
            variables: self.set.clone(),
            secrets: self.secret.clone(),
            attempts: Attempts {
                retries: self.retries,
                time_limit: parse_limit(&self.piece_time_limit),
                ok_exits: ExitCodes::new(&self.ok_exit),
            },
            time_limit: parse_limit(&self.time_limit),
            fails_fast: self.fail_fast,
            reuse: match (self.again, self.keep_results) {
                (true, _) => Reuse::Nothing,
                (false, true) => Reuse::DespiteChanges,
                (false, false) => Reuse::Unchanged,
            },
        }
    }

    fn describe_work(&self) -> Work {
        let command = match &self.shell {
            Some(text) => CommandLine::Shell(text.as_str().into()),
            None => CommandLine::Words(self.command.iter().map(|word| word.as_str().into()).collect()),
        };
        match (self.call.as_deref().and_then(|call| call.parse().ok()), self.batch) {
            _ if self.commands => Work::Listed,
            (Some(function), _) => Work::Call(function),
            _ if self.persistent => Work::Persistent(command),
            (None, Some(size)) => Work::Batch(command, size),
            (None, None) => Work::Command(command),
        }
    }
}
