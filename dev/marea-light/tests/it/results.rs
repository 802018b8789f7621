//! The result: order, `--join`, conflicts and `--save`.

use std::os::unix::fs::symlink;

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

#[test]
fn the_output_has_the_order_of_the_pieces_although_the_first_ends_last() {
    let user = User::new(PROGRAM);
    let text = "if [ {} = 1 ]; then until [ -e 3 ]; do sleep 0.02; done; fi; echo {}; touch {}";
    assert_eq!(
        ok(user.run_shell(
            "run order --range 1..3 --workers 2 --time-limit 1m --ignore 3",
            text
        )),
        "1\n2\n3\n"
    );
    assert_eq!(ok(user.run("result order --local")), "1\n2\n3\n");
}

#[test]
fn the_join_reads_outputs_and_files_and_replaces_them_as_the_result() {
    let user = User::new(PROGRAM);
    let more = [
        "cat - {results}/* > {out}/all; echo joined",
        "--shell",
        "echo out{}; echo file{} > {out}/{}",
    ];
    assert_eq!(
        ok(user.run_with("run sum --range 1..2 --save saved --join", &more)),
        "joined\n"
    );
    assert_eq!(user.list("saved"), ["all"]);
    assert_eq!(user.read("saved/all"), "out1\nout2\nfile1\nfile2\n");
    assert_eq!(ok(user.run("result sum --local")), "joined\n");
}

#[test]
fn two_pieces_that_write_one_name_are_reported_and_both_files_are_kept() {
    let user = User::new(PROGRAM);
    let ran = user.run_shell(
        "run clash --range 1..2 --save saved",
        "echo {} > {out}/same",
    );
    assert_reports(&ran, 1, &["both wrote same", "same.piece-1"]);
    assert_eq!(
        [user.read("saved/same"), user.read("saved/same.piece-1")],
        ["1\n", "2\n"]
    );
}

#[test]
fn saving_replaces_its_own_files_and_others_only_when_told_to() {
    let user = User::new(PROGRAM);
    let text = "echo $WORD > {out}/{}";
    ok(user.run_shell("run word --range 1..2 --set WORD=old --save saved", text));
    user.write("saved/2", "edited by hand\n");
    let ran = user.run_shell("run word --range 1..2 --set WORD=new --save saved", text);
    assert_reports(
        &ran,
        1,
        &["saved/2 exists with other content", "--overwrite"],
    );
    assert_eq!(
        [user.read("saved/1"), user.read("saved/2")],
        ["new\n", "edited by hand\n"]
    );
    ok(user.run("result word --local --save saved --overwrite"));
    assert_eq!(user.read("saved/2"), "new\n");
}

#[test]
fn saving_never_writes_through_a_link() {
    let user = User::new(PROGRAM);
    user.write("outside/file", "mine\n");
    user.write("saved/other", "");
    symlink("../outside/file", user.locate("saved/file")).expect("linked");
    symlink("../outside", user.locate("saved/folder")).expect("linked");
    let text = "mkdir {out}/folder; echo {} | tee {out}/file > {out}/folder/new";
    let ran = user.run_shell("run links --range 1..1 --save saved", text);
    assert_reports(
        &ran,
        1,
        &["saved/file is a link", "saved/folder/new is below a link"],
    );
    assert_reports(
        &user.run("result links --local --save saved --overwrite"),
        1,
        &["is below a link"],
    );
    assert_eq!(user.list("outside"), ["file"]);
    assert_eq!(
        [user.read("outside/file"), user.read("saved/file")],
        ["mine\n", "1\n"]
    );
}

#[test]
fn saved_files_do_not_become_pieces() {
    let user = User::new(PROGRAM);
    user.write("photo", "pixels");
    let line = "run copy --each . --save saved -- cp {} {out}/{name}";
    assert_reports(&user.run(line), 0, &["1 of 1 piece done, 0 reused"]);
    assert_reports(&user.run(line), 0, &["1 of 1 piece done, 1 reused"]);
    assert_eq!(user.read("saved/photo"), "pixels");
}
