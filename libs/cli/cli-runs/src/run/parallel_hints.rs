//! Hints for people who give `run` the options of GNU parallel.

/// Spellings of an option, and Marea's way to do the same.
const HINTS: [(&[&str], &str); 24] = [
    (
        &[":::", ":::+"],
        "give the values before `--`: `--each *.txt`, `--range 1..9`, or `--grid size=s,m,l` for {size}",
    ),
    (
        &["::::", "::::+", "-a", "--arg-file"],
        "to read the values from a file, use `--lines FILE`",
    ),
    (
        &["--tag", "--tagstring", "--tag-string", "--ctag"],
        "after the run, `{marea} result NAME --table csv` prints each output next to its value",
    ),
    (
        &["-k", "--keep-order"],
        "the outputs are always in the order of the pieces",
    ),
    (
        &["--joblog"],
        "after the run, `{marea} result NAME --table csv` prints the exit code and time of each piece",
    ),
    (
        &["--resume", "--resume-failed", "--retry-failed"],
        "run the same command again; only the failed and unfinished pieces run",
    ),
    (
        &["--halt", "--halt-on-error"],
        "to stop at the first failure, use `--fail-fast`",
    ),
    (
        &["-C", "--colsep", "--csv", "--header", "--link", "--xapply"],
        "use `--rows TABLE.csv`, and {COLUMN} for a cell",
    ),
    (
        &["--pipe", "--pipepart", "--pipe-part"],
        "use `--chunks FILE`, or `--chunks -` for standard input",
    ),
    (
        &["--block", "--block-size"],
        "use `--chunk-size SIZE` with `--chunks`",
    ),
    (
        &["-n", "-N", "-L", "-m", "-X", "--max-args", "--xargs"],
        "to give one command several values, use `--batch N`",
    ),
    (&["-P", "--max-procs"], "use `--workers N`, or `-j N`"),
    (
        &["--delay"],
        "to limit how often pieces start, use `--rate 2/s`",
    ),
    (
        &["--bar", "--eta", "--progress"],
        "a terminal always shows the progress and the remaining time",
    ),
    (
        &["-u", "--ungroup", "--line-buffer", "--linebuffer", "--lb"],
        "`--stream` prints the outputs as pieces end, and `{marea} logs NAME --piece P -f` follows one piece",
    ),
    (
        &["--results", "--files"],
        "Marea keeps all outputs for `{marea} result`; for files, use {out} and `--save DIR`",
    ),
    (
        &["-S", "--sshlogin", "--sshloginfile", "--slf"],
        "to use other computers, run on a cluster with `--image IMAGE`",
    ),
    (&["--dryrun"], "use `--dry-run`"),
    (
        &["--env"],
        "local pieces get your environment; for a cluster, use `--set NAME=VALUE` or `--secret NAME`",
    ),
    (
        &["--memfree", "--memsuspend"],
        "`--memory 2Gi` lowers the number of workers to what fits into the free memory",
    ),
    (
        &["--workdir", "--wd"],
        "pieces run in the working folder; to change that, use `--shell 'cd FOLDER && …'`",
    ),
    (
        &["-q", "--quote"],
        "no shell reads the words after `--`, so they need no further quotes",
    ),
    (
        &["--shuf"],
        "pieces start in the order of their list, so shuffle that: `shuf list | {marea} run NAME --lines - …`",
    ),
    (
        &["-I", "--replace"],
        "the placeholder for the value is always {}",
    ),
];

/// Returns Marea's way to do what an option of GNU parallel does.
pub fn find_parallel_hint(option: &str) -> Option<&'static str> {
    HINTS
        .iter()
        .find(|(spellings, _)| spellings.contains(&option))
        .map(|(_, hint)| *hint)
}

/// Finds a separator such as `:::` among some arguments, and returns it with its hint.
pub fn find_value_separator<'w>(
    mut words: impl Iterator<Item = &'w std::ffi::OsStr>,
) -> Option<(&'w str, &'static str)> {
    words.find_map(|word| {
        let separator = word.to_str().filter(|word| word.starts_with(":::"))?;
        Some((separator, find_parallel_hint(separator)?))
    })
}
