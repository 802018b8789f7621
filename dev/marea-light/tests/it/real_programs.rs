//! With real programs, a second start runs nothing, and the result after an edit equals that of `--again`.

use std::process::Command;

use testkit_base::{
    programs::{cache_folder, find_programs_of},
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

/// Checks a command for the pieces 1 and 2. `prepare` is a text for a shell that reads `$V`, which changes from 1 to 2.
fn assert_follows(files: &[(&str, &str)], prepare: &str, text: &str) {
    let programs = cache_folder().join("programs/bin");
    let Some(_) = find_programs_of(
        "further.sh",
        [programs.join("magick").to_str().expect("UTF-8")],
    ) else {
        return;
    };
    let mut user = User::new(PROGRAM);
    user.write("../home/.profile", "");
    user.variables.push((
        "HOME",
        user.locate("../home")
            .canonicalize()
            .expect("exists")
            .display()
            .to_string(),
    ));
    user.variables
        .push(("PATH", format!("{}:/usr/bin:/bin", programs.display())));
    files
        .iter()
        .for_each(|(path, content)| user.write(path, content));
    let edit = |value| {
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", prepare])
            .env("V", value)
            .envs(user.variables.clone())
            .current_dir(user.locate("."));
        ok(shell.output().expect("sh runs").into());
    };
    let run = |options| user.run_shell(&format!("run r --range 1..2 --workers 2 {options}"), text);
    let assert_reuses = || {
        let ran = run("");
        assert_reports(&ran, 0, &[" 2 reused"]);
        assert!(!ran.err.contains("observe"), "{}", ran.err);
    };
    edit("1");
    let first = ok(run(""));
    assert_reuses();
    pieces::remove_folder(&user.locate("../home/.cache"));
    user.write("notes.py", "");
    assert_reuses();
    edit("2");
    let second = ok(run(""));
    assert_reuses();
    assert_ne!(second, first);
    assert_eq!(second, ok(run("--again")));
}

#[test]
#[ignore = "long"]
fn scikit_learn_with_its_pool_of_processes() {
    let script = "import sys\nfrom sklearn import datasets, model_selection, tree\n\
                  model = tree.DecisionTreeClassifier(max_depth=int(open('depth').read()), random_state=int(sys.argv[1]))\n\
                  print(model_selection.cross_val_score(model, *datasets.load_iris(return_X_y=True), n_jobs=2).mean())";
    assert_follows(
        &[("fit.py", script)],
        "echo $V > depth",
        "python3 fit.py {}",
    );
}

#[test]
#[ignore = "long"]
fn matplotlib_with_its_cache_and_settings() {
    let script = "import sys\nfrom matplotlib import pyplot\npyplot.plot([0, 1])\npyplot.savefig(f'{sys.argv[1]}.png')";
    let prepare = "[ $V = 1 ] || echo 'lines.linewidth: 9' > matplotlibrc";
    assert_follows(
        &[("plot.py", script)],
        prepare,
        "python3 plot.py {} && cksum {}.png",
    );
}

#[test]
#[ignore = "long"]
fn node_with_a_module() {
    let script = "require('fs').promises.readFile('job.js').then(() => console.log(require('solver'), process.argv[2]))";
    let prepare =
        "mkdir -p node_modules/solver; echo \"module.exports = $V\" > node_modules/solver/index.js";
    assert_follows(&[("job.js", script)], prepare, "node job.js {}");
}

#[test]
#[ignore = "long"]
fn imagemagick_with_a_frame_of_a_file() {
    let text = "magick 'logo.png[0]' -resize {}00% -strip ppm:big-{} && cksum big-{}";
    assert_follows(&[], "magick -size $V\"x4\" xc:red logo.png", text);
}

#[test]
#[ignore = "long"]
fn sqlite_with_a_database_that_it_opens_for_writing() {
    for mode in ["delete", "wal"] {
        let prepare = format!(
            "sqlite3 data.db \"pragma journal_mode={mode}; create table if not exists t (n); insert into t values ($V)\""
        );
        assert_follows(
            &[(
                "query.sh",
                "sqlite3 -cmd '.timeout 9000' data.db \"select sum(n) * $1 from t\"",
            )],
            &prepare,
            "sh query.sh {}",
        );
    }
}

#[test]
#[ignore = "long"]
fn samtools_with_an_index_that_it_builds_and_one_that_it_finds() {
    let prepare = r#"printf '>c\nACGTACGT\n' > ref.fa; samtools faidx ref.fa
        printf '@SQ\tSN:c\tLN:8\nr\t0\tc\t%s\t60\t4M\t*\t0\t0\tACGT\t*\n' $V | samtools sort -o reads.bam; samtools index reads.bam"#;
    let script = "samtools view -b reads.bam c:1-8 | samtools sort -o $1.bam; samtools index $1.bam; samtools mpileup -f ref.fa $1.bam";
    assert_follows(&[("job.sh", script)], prepare, "sh job.sh {}");
}
