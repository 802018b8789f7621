//! Names of tasks as arguments, and lists of names for other commands.

use std::process::{Command, Stdio};

use crate::program::{CONFIG, Ran, Up, command, folder, ok};

fn up() -> (tempfile::TempDir, Up) {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    (dir, up)
}

fn apply(up: &Up, name: &str) {
    let (_files, path) = folder(name, &CONFIG.replace("settings", name));
    ok(up.run(&["apply", "-f", &path, "--wait"]));
}

/// Runs `marea list … -o name | xargs marea delete --wait` in a shell.
fn delete_listed(up: &Up, listed: &str) {
    let script = format!("\"$MAREA\" list {listed} -o name | xargs \"$MAREA\" delete --wait");
    let mut shell = Command::new("sh");
    shell
        .args(["-c", &script])
        .env("MAREA", env!("CARGO_BIN_EXE_marea"))
        .env("MAREA_SERVER", &up.server);
    let output = shell.stdin(Stdio::null()).output().expect("a shell");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

#[test]
fn listed_names_can_be_deleted_and_a_list_says_if_there_are_more() {
    let (_dir, up) = up();
    ["shop", "shop-eu", "shop-us", "blog"]
        .iter()
        .for_each(|name| apply(&up, name));
    let listed = up.run(&["list", "--limit", "2", "-o", "name"]);
    assert_eq!(listed.out, "blog\nshop-us\n");
    assert!(
        listed.err.contains("newest 2 tasks") && listed.err.contains("add `--limit 0`"),
        "{}",
        listed.err
    );
    assert!(up.run(&["list", "-o", "name"]).err.is_empty());
    assert_eq!(
        ok(up.run(&["list", "shop", "-o", "name"])),
        "shop-us\nshop-eu\nshop\n"
    );
    delete_listed(&up, "shop");
    assert_eq!(
        ok(up.run(&["list", "--state", "done", "-o", "name"])),
        "blog\n"
    );
    let nothing = up.run(&["delete"]);
    assert!(
        nothing.code == 2 && nothing.err.contains("xargs -r"),
        "{}",
        nothing.err
    );
}

#[test]
fn the_name_of_a_deleted_task_never_deletes_a_newer_task_of_that_name() {
    let (_dir, up) = up();
    apply(&up, "shop");
    ok(up.run(&["delete", "shop", "--wait"]));
    apply(&up, "shop");
    delete_listed(&up, "--state rolled-back");
    assert_eq!(
        ok(up.run(&["list", "--state", "done", "-o", "name"])),
        "shop\n"
    );
    let all = ok(up.run(&["list", "-o", "name"]));
    assert!(
        all.starts_with("shop\n") && all.lines().nth(1).is_some_and(|id| id.len() == 36),
        "{all}"
    );
}

#[test]
fn deleted_tasks_can_be_hidden() {
    let (_dir, up) = up();
    ["shop", "blog", "wiki"]
        .iter()
        .for_each(|name| apply(&up, name));
    ok(up.run(&["delete", "wiki", "--wait"]));
    let all = ok(up.run(&["list"]));
    assert!(
        all.contains("wiki") && all.contains("list --hide-deleted"),
        "{all}"
    );
    let rest = ok(up.run(&["list", "--hide-deleted"]));
    assert!(
        rest.contains("shop") && !rest.contains("wiki") && !rest.contains("ROLLED_BACK"),
        "{rest}"
    );
    // Hidden tasks do not count towards the limit.
    let newest = up.run(&["list", "--hide-deleted", "--limit", "1", "-o", "name"]);
    assert!(
        newest.out == "blog\n" && newest.err.contains("--limit 0"),
        "{}{}",
        newest.out,
        newest.err
    );
    let both = up.run(&["list", "--hide-deleted", "--limit", "2", "-o", "name"]);
    assert_eq!((both.out.as_str(), both.err.as_str()), ("blog\nshop\n", ""));
}

#[test]
fn part_of_a_name_changes_nothing_and_lists_similar_names() {
    let (_dir, up) = up();
    ["shop-eu", "shop-us"]
        .iter()
        .for_each(|name| apply(&up, name));
    for command in [
        &["delete", "shop"][..],
        &["revert", "shop"],
        &["status", "shop"],
    ] {
        let refused = up.run(command);
        assert_eq!(refused.code, 1, "{command:?}");
        assert!(
            refused.err.contains("did you mean `shop-us` or `shop-eu`?"),
            "{}",
            refused.err
        );
    }
    let mistyped = up.run(&["status", "shpo-eu"]);
    assert!(
        mistyped.err.contains("did you mean `shop-eu`?"),
        "{}",
        mistyped.err
    );
    let unlike = up.run(&["status", "blog"]);
    assert!(
        unlike.err.contains("list tasks with") && !unlike.err.contains("did you mean"),
        "{}",
        unlike.err
    );
    assert_eq!(
        ok(up.run(&["list", "--state", "done", "-o", "name"])),
        "shop-us\nshop-eu\n"
    );
    // Many newer tasks of one name do not hide the other name.
    for _ in 0..6 {
        ok(up.run(&["delete", "shop-eu", "--wait"]));
        apply(&up, "shop-eu");
    }
    let refused = up.run(&["status", "shop"]);
    assert!(
        refused.err.contains("did you mean `shop-eu` or `shop-us`?"),
        "{}",
        refused.err
    );
}

#[test]
fn bash_completes_the_names_of_tasks() {
    let (_dir, up) = up();
    ["shop-eu", "shop-us", "shop-old", "blog"]
        .iter()
        .for_each(|name| apply(&up, name));
    ok(up.run(&["delete", "shop-old", "--wait"]));
    let complete = |words: &str, last: &str| {
        let script = format!(
            "eval \"$(\"$MAREA\" completion bash)\"; COMP_WORDS=(\"$MAREA\" {words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); \
             _marea_with_tasks \"$MAREA\" {last} \"${{COMP_WORDS[COMP_CWORD - 1]}}\"; echo \"${{COMPREPLY[@]}}\""
        );
        let mut shell = Command::new("bash");
        shell
            .args(["-c", &script])
            .env("MAREA", env!("CARGO_BIN_EXE_marea"))
            .env("MAREA_SERVER", &up.server);
        String::from_utf8(shell.stdin(Stdio::null()).output().expect("bash").stdout).expect("UTF-8")
    };
    assert_eq!(complete("status shop", "shop"), "shop-us shop-eu\n");
    assert_eq!(complete("delete shop-eu bl", "bl"), "blog\n");
    assert!(complete("status --wa", "--wa").contains("--watch"));
}

#[test]
fn a_folder_can_be_applied_again_whatever_its_name() {
    let (_dir, up) = up();
    let (_files, path) = folder("магазин", CONFIG);
    let first = ok(up.run(&["apply", "-f", &path, "--wait", "-o", "name"]));
    assert_eq!(
        ok(up.run(&["apply", "-f", &path, "--wait", "-o", "name"])),
        first
    );
    let (_files, path) = folder("2026-shop", &CONFIG.replace("settings", "shop"));
    let shortened = up.run(&["apply", "-f", &path, "--wait"]);
    assert!(
        shortened
            .err
            .contains("the task of `2026-shop` is named `shop`"),
        "{}",
        shortened.err
    );
    let named = up.run(&["apply", "-f", &path, "--name", "shop", "--wait"]);
    assert!(
        named.code == 0 && !named.err.contains("is named"),
        "{}",
        named.err
    );
}

#[test]
fn a_mistyped_name_of_a_local_run_gets_a_suggestion() {
    let (dir, up) = up();
    let run = |server: &str, arguments: &[&str]| -> Ran {
        let mut marea = command(server);
        marea
            .env("XDG_STATE_HOME", dir.path().join("state"))
            .current_dir(dir.path());
        marea.args(arguments).output().expect("started").into()
    };
    ok(run(
        &up.server,
        &["run", "words", "--grid", "n=1", "--", "echo", "{n}"],
    ));
    for server in [&up.server, "http://127.0.0.1:1"] {
        let mistyped = run(server, &["result", "wrods"]);
        assert!(
            mistyped.code != 0 && mistyped.err.contains("did you mean the run `words`"),
            "{}",
            mistyped.err
        );
    }
}
