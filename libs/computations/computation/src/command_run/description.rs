//! Converts between a request of the HTTP interface and the description of a run.

use pieces::{CommandLine, RawText, RunDescription, Source, Work};
use task_model::TaskName;

use super::CommandRun;
use crate::FileRole;

impl CommandRun {
    /// Returns a run in the form of the HTTP interface. Fails with a text that is not UTF-8.
    pub fn from_description(
        run: &RunDescription,
        name: TaskName,
        image: String,
    ) -> Result<Self, RawText> {
        let decode = |text: &RawText| String::from_utf8(text.0.clone()).map_err(|_| text.clone());
        let mut options = run.options.clone();
        // The command line ignores this option where the HTTP interface refuses it.
        options.null &= run.source != Source::Grid;

        if let Work::Command(command) | Work::Batch(command, _) | Work::Persistent(command) =
            &run.work
        {
            match command {
                CommandLine::Words(words) => {
                    options.command = words.iter().map(decode).collect::<Result<_, _>>()?
                }
                CommandLine::Shell(text) => options.shell = Some(decode(text)?),
            }
        }

        Ok(Self {
            name,
            image,
            options,
        })
    }

    /// Returns what a computation without problems does. `source` is the role of the files that give the pieces.
    pub fn describe(&self, source: Option<FileRole>) -> RunDescription {
        let options = &self.options;
        let command = match &options.shell {
            Some(text) => CommandLine::Shell(text.as_str().into()),
            None => CommandLine::Words(
                options
                    .command
                    .iter()
                    .map(|word| word.as_str().into())
                    .collect(),
            ),
        };
        let files = source.map(|role| match role {
            FileRole::Lines => Source::Lines(options.separator()),
            FileRole::Rows => Source::Rows,
            FileRole::Chunks => Source::Chunks(options.chunk_rules()),
            _ => Source::Files,
        });
        RunDescription::new(self.name.to_string(), options.clone(), command, files)
    }
}
