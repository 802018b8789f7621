//! Everyday programs get no warning, are reused, and run again after an edit.

use testkit_base::{
    programs::{cache_folder, find_programs_of},
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

/// Creates a repository whose index Git will refresh.
const REPOSITORY: &str =
    "repository() { git init -q $1; for n in a b c d; do echo old > $1/$n.txt; done; git -C $1 add .
    git -C $1 -c user.name=t -c user.email=t@example.org commit -qm first; touch -t 202001010000 $1/*.txt; }";

/// A job for the pieces a, b, c and d. All fields are texts for a shell.
struct Job {
    /// Runs once for each piece, with its name in `$n`.
    prepare: &'static str,
    command: &'static str,
    /// Makes the word `edited` appear in the output.
    edit: &'static str,
}

const JOBS: [Job; 12] = [
    Job {
        prepare: r#"printf 'def test_it(tmp_path):\n    (tmp_path / "x.txt").write_text("1")\n' > test_$n.py"#,
        command: "python3 -m pytest -qs test_{x}.py",
        edit: "echo '    print(\"edited\")' >> test_b.py",
    },
    Job { prepare: "repository $n", command: "git -C {x} status --short", edit: "echo > b/edited" },
    Job {
        prepare: "[ -e .git ] || repository .",
        command: "git diff --cached -- {x}.txt; git status --short {x}.txt",
        edit: "echo edited | git hash-object -w --stdin | xargs -I % git update-index --cacheinfo 100644,%,b.txt",
    },
    Job {
        prepare: r"mkdir $n; echo old | tee $n/x.txt > $n/y.txt
            printf 'all: x.copy y.copy\n\tcat $^ > $@\n%%.copy: %%.txt\n\tcp $< $@\n' > $n/Makefile",
        command: "make -s -C {x} && cat {x}/all",
        edit: "touch -t 202001010000 b/x.copy; echo edited > b/x.txt",
    },
    Job {
        prepare: r#"printf '#include <stdio.h>\nint main(void) { puts("old"); }\n' > $n.c"#,
        command: "cc -c {x}.c && cc {x}.o -o {x} && ./{x}",
        edit: "sed -i s/old/edited/ b.c",
    },
    Job {
        prepare: "echo 'x = 1' > $n.py",
        command: "ruff check --exit-zero {x}.py",
        edit: "echo 'import edited' >> b.py",
    },
    Job {
        prepare: r#"echo old > $n.txt
            echo 'import sys; from matplotlib import pyplot; pyplot.title(open(sys.argv[1]).read()); pyplot.savefig(sys.argv[2])' > plot.py"#,
        command: "python3 plot.py {x}.txt {x}.svg && grep '<!--' {x}.svg",
        edit: "echo edited > b.txt",
    },
    Job {
        prepare: "sqlite3 data.db \"create table if not exists t (n, w); insert into t values ('$n', 'old')\"
            echo \"select w from t where n = '$n'\" > $n.sql",
        command: "sqlite3 -cmd '.timeout 9000' data.db < {x}.sql",
        edit: "sqlite3 data.db \"update t set w = 'edited'\"",
    },
    Job { prepare: "seq 5000 > $n.txt", command: "sort -S 1k {x}.txt", edit: "echo edited >> b.txt" },
    Job { prepare: "mkdir $n; seq 99 > $n/x.txt", command: "tar -cf - {x}", edit: "echo > b/edited" },
    Job {
        prepare: "echo old > $n.txt; echo 'console.log(require(\"fs\").readFileSync(process.argv[2], \"utf8\"))' > show.js",
        command: "node show.js {x}.txt",
        edit: "echo edited > b.txt",
    },
    Job {
        prepare: "magick -size 64x64 xc:'#c8c8c8' $n.png",
        command: "magick {x}.png -depth 8 rgb:-",
        edit: "printf edited | magick -size 2x1 -depth 8 rgb:- b.png",
    },
];

#[test]
#[ignore = "long"]
fn ordinary_programs_get_no_warning_and_are_reused_until_an_edit() {
    let programs = cache_folder().join("programs/bin");
    let pytest = programs.join("pytest").display().to_string();
    let Some(_) = find_programs_of("further.sh", [&pytest, "git", "make", "cc"]) else {
        return;
    };

    for Job {
        prepare,
        command,
        edit,
    } in JOBS
    {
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
        ok(user.run_script(&format!(
            "{REPOSITORY}\nfor n in a b c d; do {prepare}; done"
        )));

        let run = || {
            let ran = user.run_shell("run r --grid x=a,b,c,d --workers 2", command);
            assert!(
                ran.code == 0 && !ran.err.contains("warning"),
                "{command}: {}",
                ran.err
            );
            ran
        };
        let assert_reuses_quietly = || {
            let ran = run();
            assert_reports(&ran, 0, &[" 4 reused"]);
            assert_eq!(ran.err.lines().count(), 1, "{command}: {}", ran.err);
        };

        assert!(!run().out.contains("edited"), "{command}");
        run();
        assert_reuses_quietly();

        ok(user.run_script(edit));
        assert!(run().out.contains("edited"), "{command}");
        run();
        assert_reuses_quietly();
    }
}

#[test]
#[ignore = "long"]
fn programs_that_check_their_caches_succeed_after_any_edit() {
    let programs = cache_folder().join("programs/bin");
    let pytest = programs.join("pytest").display().to_string();
    let Some([_, go]) = find_programs_of("further.sh", [&pytest, "go"]) else {
        return;
    };
    let go = go.parent().expect("in a folder").display();

    let jobs = [
        (
            "main.go",
            "package main\nimport \"fmt\"\nfunc main() { fmt.Println(\"old\") }\n",
            "go run main.go > /dev/null; go build -o $1.app main.go; ./$1.app",
        ),
        (
            "plot.py",
            "from matplotlib import pyplot\npyplot.title('old')\nprint(pyplot.gca().get_title())\n",
            "python3 plot.py",
        ),
    ];
    for (path, source, command) in jobs {
        let user = User::new(PROGRAM);
        user.write("../home/.profile", "");
        user.write(path, source);
        user.write("job.sh", format!("{command}\n"));
        let run = |edit: &str| {
            let environment = format!(
                "export HOME=$(realpath ../home) PATH=$PATH:{go}; PATH=$0:{}:$PATH",
                programs.display()
            );
            let ran = user.run_script(&format!(
                "{environment}; {edit}; marea run r --range 1..2 -- sh job.sh"
            ));
            ok(ran)
        };

        assert_eq!(run(":"), "old\nold\n");
        for edit in [
            &format!("sed -i s/old/new/ {path}"),
            "echo '# edited' >> job.sh",
            "export STAGE=other",
        ] {
            assert_eq!(run(edit), "new\nnew\n", "{command}: {edit}");
        }
    }
}
