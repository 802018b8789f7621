//! `--prune-saved` and `marea clean`.

use std::fs;

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

#[test]
fn only_unchanged_files_of_earlier_results_are_pruned() {
    let user = User::new(PROGRAM);
    let run = |options: &str| {
        user.run_shell(
            &format!("run r --save saved {options}"),
            "expr {} > {out}/{}.txt",
        )
    };
    ok(run("--range 1..3"));
    user.write("saved/3.txt", "edited");
    user.write("saved/notes.txt", "");
    assert_reports(&run("--range 1..1"), 0, &["saved/2.txt", "--prune-saved"]);
    // The piece 0 fails, and an incomplete result replaces nothing.
    assert_eq!(run("--range 0..1 --prune-saved").code, 1);
    assert_eq!(user.list("saved").len(), 4);
    assert_reports(
        &run("--range 1..1 --prune-saved"),
        0,
        &["removed 1 file of earlier results: saved/2.txt"],
    );
    assert_eq!(user.list("saved"), ["1.txt", "3.txt", "notes.txt"]);
}

#[test]
fn a_run_of_the_same_name_in_another_folder_keeps_its_files() {
    let user = User::new(PROGRAM);
    let save = |folder: &str, range: &str| {
        let options = format!("--range {range} --save ../shared --prune-saved");
        ok(user.run_script(&format!(
            "mkdir -p {folder}; cd {folder}; marea run r {options} -- touch {{out}}/{{}}"
        )));
        user.list("shared").concat()
    };
    assert_eq!(
        [
            save("one", "1..2"),
            save("two", "3..4"),
            save("one", "1..1")
        ],
        ["12", "1234", "134"]
    );
}

#[test]
fn earlier_editions_and_runs_of_deleted_folders_are_freed_only_with_yes() {
    let user = User::new(PROGRAM);
    let run = |size: u32| {
        user.run_shell(
            "run big --range 1..2",
            &format!("head -c {size} /dev/zero > {{out}}/{{}}"),
        )
    };
    ok(run(2_000_000));
    ok(run(1_000_000));
    user.write("gone/file", "");
    let mut elsewhere = user.prepare("run orphan --once -- echo", &[]);
    ok(elsewhere
        .current_dir(user.locate("gone"))
        .output()
        .expect("started")
        .into());
    fs::remove_dir_all(user.locate("gone")).expect("removed");
    let measure = || {
        let sizes = ok(user.run_shell(
            "run size --once --again",
            "du -sk $XDG_STATE_HOME | cut -f 1",
        ));
        sizes.trim().parse::<u32>().expect("KiB") * 1024 / 1_000_000
    };

    let listed = ok(user.run("clean"));
    assert!(
        listed.contains("big") && listed.contains("orphan"),
        "{listed}"
    );
    assert_eq!(measure(), 6);
    ok(user.run("clean --yes"));
    assert_eq!(measure(), 2);
    assert!(!ok(user.run("clean")).contains("orphan"));
    assert_reports(&run(1_000_000), 0, &["2 reused"]);
    ok(user.run("result big --local --save saved"));
    assert_eq!(user.read("saved/2").len(), 1_000_000);
}
