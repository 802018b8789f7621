//! Checks the fields of a computation that consists of one command.

use pieces::{
    CommandLine, Origin, Parsed, PieceKind, RawText, Source, Template, sources::BucketAddress,
};
use task_model::Problem;

use super::{CommandRun, MAX_CLUSTER_PIECES, MAX_RETRIES};
use crate::{FileRole, check, upload::is_digest};

/// Maximum number of patterns of `collect`. The runner gets them in an environment variable.
const MAX_COLLECT_PATTERNS: usize = 20;
/// The same for the columns of `group_by`, and the length of their names.
const MAX_GROUP_COLUMNS: usize = 20;
const MAX_NAME_BYTES: usize = 1_000;

impl CommandRun {
    /// Returns every problem, each with its field. `source` is the role of the uploaded files that give the pieces.
    pub fn find_problems(&self, source: Option<FileRole>) -> Vec<Problem> {
        let options = &self.options;
        let mut problems = check::find_setting_problems(
            &options.collect_variables(),
            options.cpu.as_deref(),
            None,
        );
        problems.extend(
            [
                self.find_amount_problems(),
                self.find_placement_problems(),
                self.find_secret_problems(),
            ]
            .concat(),
        );
        problems.extend(check::find_image_problem(&self.image).map(|problem| problem.at("image")));
        problems.extend(check::find_duration_problem(
            "time_limit",
            options.time_limit.as_deref(),
        ));
        problems.extend(check::find_duration_problem(
            "piece_time_limit",
            options.piece_time_limit.as_deref(),
        ));

        let mut add = |field: &str, code, message: String| {
            problems.push(Problem::error(code, message).at(field))
        };
        if options.attempts().retries > MAX_RETRIES {
            add(
                "retries",
                "out_of_range",
                format!("expected at most {MAX_RETRIES} retries"),
            );
        }
        if options
            .user
            .is_some_and(|user| i32::try_from(user).is_err())
        {
            add(
                "user",
                "out_of_range",
                format!("expected at most {}", i32::MAX),
            );
        }
        if options.upload.as_deref().is_some_and(|id| !is_digest(id)) {
            add(
                "upload",
                "upload",
                "expected the id of an upload".to_owned(),
            );
        }

        if !options.has_one_source(source.iter().len()) {
            let expected = "expected exactly one source of pieces: `range`, `split`, `from`, `each`, `grid`, `once`, or files as `each`, \
                            `lines`, `rows` or `chunks`";
            add("range", "pieces", expected.to_owned());
        }
        for (field, message) in self.find_value_problems(source) {
            add(field, "pieces", message);
        }
        if let Some(Err(error)) = options
            .range
            .as_ref()
            .and_then(Parsed::value)
            .map(|range| range.check(MAX_CLUSTER_PIECES))
        {
            add("range", "pieces", error.describe());
        }

        let has_list = options.split.is_some() || source == Some(FileRole::Lines);
        for (field, _) in [("commands", options.commands), ("null", options.null)]
            .into_iter()
            .filter(|(_, is_set)| *is_set && !has_list)
        {
            add(
                field,
                "pieces",
                "expected `split`, or a file as `lines`".to_owned(),
            );
        }

        if options.again && options.keep_results {
            add(
                "keep_results",
                "command",
                "expected either `again` or `keep_results`".to_owned(),
            );
        }
        if options.pipefail && options.no_observe {
            add(
                "pipefail",
                "command",
                "expected either `pipefail` or `no_observe`".to_owned(),
            );
        }

        if options.collect.len() > MAX_COLLECT_PATTERNS {
            add(
                "collect",
                "out_of_range",
                format!("expected at most {MAX_COLLECT_PATTERNS} patterns"),
            );
        }
        if options
            .origin
            .as_ref()
            .is_some_and(|origin| origin.clone().shorten() != *origin)
        {
            add(
                "origin",
                "out_of_range",
                format!("expected texts of at most {} bytes", Origin::MAX_BYTES),
            );
        }

        for (field, message) in self.find_command_problems(source) {
            add(field, "command", message);
        }
        problems
    }

    /// Checks the texts and numbers that shape the pieces.
    fn find_value_problems(&self, source: Option<FileRole>) -> Vec<(&'static str, String)> {
        let options = &self.options;
        let mut problems = options.list_invalid();
        for (field, address) in [("each", &options.each), ("save", &options.save)] {
            problems.extend(
                address
                    .iter()
                    .filter_map(|address| Some((field, address.parse::<BucketAddress>().err()?))),
            );
        }

        if options
            .from
            .as_ref()
            .and_then(Parsed::value)
            .is_some_and(|name| name.to_task_name() == self.name)
        {
            problems.push((
                "from",
                "a run cannot continue itself; give this step another name".to_owned(),
            ));
        }

        if options.group_by.len() > MAX_GROUP_COLUMNS
            || options
                .group_by
                .iter()
                .any(|name| name.len() > MAX_NAME_BYTES)
        {
            problems.push((
                "group_by",
                format!("expected at most {MAX_GROUP_COLUMNS} names of {MAX_NAME_BYTES} bytes"),
            ));
        }

        let run = self.describe(source);
        let grid = run
            .grid
            .check_size(1, MAX_CLUSTER_PIECES)
            .and_then(|()| run.grid.extend_kind(None));
        problems.extend(grid.err().map(|error| {
            (
                "grid",
                error
                    .describe()
                    .replace("--grid: ", "")
                    .replace("--grid", "it"),
            )
        }));

        match run.source {
            Source::Chunks(rules) => problems.extend(rules.check().err()),
            _ if options.chunk_size.is_some()
                || options.chunk_group.is_some()
                || options.heading =>
            {
                problems.push((
                    "chunk_size",
                    "`chunk_size`, `chunk_group` and `heading` need a file as `chunks`".to_owned(),
                ));
            }
            _ => {}
        }
        problems
    }

    fn find_command_problems(&self, source: Option<FileRole>) -> Vec<(&'static str, String)> {
        let options = &self.options;
        let field = if options.shell.is_some() {
            "shell"
        } else {
            "command"
        };

        let count = |flags: [bool; 4]| flags.into_iter().filter(|is| *is).count();
        if count([
            options.shell.is_some(),
            !options.command.is_empty(),
            options.commands,
            options.call.is_some(),
        ]) != 1
        {
            return vec![(
                field,
                "expected either `command`, `shell`, `commands` or `call`".to_owned(),
            )];
        }

        let is_batch = options.batch.is_some() && options.call.is_none();
        if count([
            options.persistent,
            is_batch,
            options.commands,
            options.call.is_some(),
        ]) > 1
        {
            let expected = "expected at most one of `persistent`, `batch`, `commands` and `call`, or `call` with `batch`";
            return vec![(field, expected.to_owned())];
        }

        if options
            .command
            .iter()
            .chain(&options.shell)
            .chain(&options.split)
            .chain(&options.join)
            .any(|text| text.contains('\0'))
        {
            return vec![(field, "a command cannot contain a zero byte".to_owned())];
        }

        let shell = |text: &String| CommandLine::Shell(RawText::from(text.as_str()));
        let run = self.describe(source);
        let kind = match run.source {
            // Only the runner reads the table or the earlier run, and so knows the columns.
            Source::Rows | Source::Earlier(_) => None,
            Source::Grid => run.grid.extend_kind(None).ok(),
            Source::Chunks(_) => run.grid.extend_kind(Some(&PieceKind::Chunks)).ok(),
            _ => run.grid.extend_kind(Some(&PieceKind::Lines)).ok(),
        };

        let piece = Some(kind.map_or_else(
            || run.check_combination(),
            |kind| run.check_commands(&kind).map(drop),
        ));
        let split = options
            .split
            .as_ref()
            .map(|text| Template::for_split(&shell(text)).map(drop));
        let join = options
            .join
            .as_ref()
            .map(|text| Template::for_join(&shell(text)).map(drop));

        let checked = [(field, piece), ("split", split), ("join", join)].into_iter();
        checked
            .filter_map(|(field, template)| Some((field, template?.err()?.describe())))
            .collect()
    }
}
