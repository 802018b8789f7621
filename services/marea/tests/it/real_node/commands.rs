//! What a command finds in its container, and what comes back.

use std::{
    ffi::OsStr,
    fs::{self, Permissions},
    os::unix::{ffi::OsStrExt as _, fs::PermissionsExt as _},
    path::{Path, PathBuf},
};

use rand::Rng as _;
use reqwest::multipart::{Form, Part};
use testkit::BUSYBOX_IMAGE;

use super::{User, assert_says, await_some};
use crate::program::ok;

pub async fn pieces_are_split_run_and_joined_without_credentials(user: &User<'_>) {
    let piece = "set -e; touch ~/own own; if touch /bin/x || touch /marea-runner/x || cat /proc/$PPID/environ; then exit 1; fi; \
                 echo {} $(id -u) $COLOR; echo {index} > {out}/{}.txt; \
                 env | grep -v _CHECKSUM_ | grep -e AWS -e AMQP -e RABBITMQ -e OF_THE_USER || true";
    let texts = [
        "--split",
        "echo a; echo b; echo c",
        "--join",
        "tac; cat {results}/* > {out}/all",
        "--shell",
        piece,
    ];
    let words = format!(
        "run plain --image {BUSYBOX_IMAGE} --user 4321 --set COLOR=red --workers 1..2 --save saved"
    );
    user.installation.node.refuse_connections(true);
    let run = user.start(&words, &texts);
    let find_worker = || user.installation.node.find_processes("runner work").pop();
    await_some(
        "a worker runs while its connections are refused",
        find_worker,
    )
    .await;
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    user.installation.node.refuse_connections(false);

    assert_eq!(
        ok(run.finish().await),
        "c 4321 red\nb 4321 red\na 4321 red\n"
    );
    assert_eq!(user.read("saved/all"), b"0\n1\n2\n");
    assert_eq!(
        ok(user.run("result plain", &[]).await),
        "c 4321 red\nb 4321 red\na 4321 red\n"
    );
    assert_says(
        &ok(user.run("logs plain --piece b", &[]).await),
        "Read-only file system",
    );
    user.await_no_live_pods("plain").await;
}

pub async fn loaded_files_are_sent_and_followed_and_earlier_results_stay(user: &User<'_>) {
    user.write("../in/deep/a.txt", "a\n");
    user.write(
        "src/work.sh",
        ". src/words.sh; echo $WORD; umask 077; cp $1 $2; chmod 600 $2; mkdir $3/empty\n",
    );
    let line = format!("run follow --image {BUSYBOX_IMAGE} --each ../in --workers 1");
    let run = async |word: &str, options: &str| {
        user.write("src/words.sh", format!("WORD={word}\n"));
        user.run(
            &format!("{line} {options} -- sh src/work.sh {{}} {{out}}/{{.}}.copy {{out}}"),
            &[],
        )
        .await
    };
    let first = run("old", "--save saved").await;
    assert_says(&first.err, "src/words.sh (");
    assert_eq!(ok(first), "old\n");
    let saved = fs::metadata(user.path("saved/in/deep/a.copy")).expect("saved");
    assert!(saved.permissions().mode() & 0o777 == 0o600 && user.path("saved/empty").is_dir());

    assert_says(&run("old", "--dry-run").await.err, "would run 0 of 1 piece");
    assert_says(
        &run("new", "--dry-run").await.err,
        "everything runs again, because src/words.sh has changed",
    );
    assert_eq!(ok(run("new", "--retries 0").await), "new\n");
    let back = run("old", "--retries 0").await;
    assert_says(&back.err, "1 reused");
    assert_eq!(ok(back), "old\n");

    user.write("jobs", "echo 'one\ntwo' | tac\0echo x &> log\0");
    let listed = user
        .run(
            &format!(
                "run follow --image {BUSYBOX_IMAGE} --lines jobs --null --commands --workers 1"
            ),
            &[],
        )
        .await;
    assert_says(&listed.err, "needs bash because of `&>`");
    assert_eq!(user.run("result follow", &[]).await.out, "two\none\n");
    user.delete("follow").await;
}

pub async fn a_late_line_of_a_persistent_command_fails_the_run(user: &User<'_>) {
    // Because of `cat`, Marea cannot see when the loop is done with a piece, and takes `more` for the second answer.
    let text =
        "cat | while read x; do echo out$x; [ $x != 1 ] || { sleep 1; echo more; sleep 1; }; done";
    let words = format!("run late --image {BUSYBOX_IMAGE} --persistent --workers 1 --range");
    let shifted = user.run(&words, &["1..2", "--shell", text]).await;
    assert_says(&shifted.err, "is out of step");
    assert_eq!(shifted.code, 1);

    let second = user.run(&words, &["2..2", "--shell", text]).await;
    assert_eq!(ok(second), "out2\n");
    user.delete("late").await;
}

pub async fn the_form_on_the_page_starts_a_run(user: &User<'_>) {
    let fields = [
        ("name", "form"),
        ("image", BUSYBOX_IMAGE),
        ("shell", "rev {}"),
        ("min_workers", "1"),
        ("max_workers", "1"),
    ];
    let form = fields
        .into_iter()
        .fold(Form::new(), |form, (name, text)| form.text(name, text));
    let form = form.part("each", Part::text("desserts\n").file_name("word.txt"));
    let sent = testkit::http()
        .post(format!("{}/upload/command", user.installation.url))
        .multipart(form)
        .send()
        .await;
    sent.and_then(reqwest::Response::error_for_status)
        .expect("accepted");
    ok(user.run("status form --watch", &[]).await);
    assert_says(&user.read_page("/tasks/form").await, "stressed");
    user.delete("form").await;
}

pub async fn a_missing_program_is_reported_once(user: &User<'_>) {
    let ran = user
        .run(
            &format!("run missing --image {BUSYBOX_IMAGE} --range 1..50 --workers 2 -- nosuch"),
            &[],
        )
        .await;
    assert_eq!(
        (ran.code, ran.err.matches("`nosuch` does not exist").count()),
        (1, 1),
        "{}",
        ran.err
    );
    user.await_no_live_pods("missing").await;
}

pub async fn files_of_any_size_and_name_travel_once_and_end_with_their_task(user: &User<'_>) {
    let names: [&[u8]; 6] = [
        b"a b",
        b"it's \"x\"",
        b"$(touch bad)",
        b"-n",
        b"two\nlines",
        b"caf\xe9",
    ];
    let names = names.map(|name| Path::new(OsStr::from_bytes(name)));
    for name in names {
        user.write(Path::new("in").join(name), name.as_os_str().as_bytes());
    }
    let mut large = vec![0; 9_000_000];
    rand::rng().fill_bytes(&mut large);
    user.write("in/deep/large", &large);
    user.write("tables/end", "!");
    user.write("bin/copy", "#!/bin/sh\ncat \"$1\" tables/end > \"$2\"\n");
    fs::set_permissions(user.path("bin/copy"), Permissions::from_mode(0o755)).expect("ours");
    let run = async |name: &str| {
        let options =
            format!("--image {BUSYBOX_IMAGE} --each in --input tables --save {name} --workers 1");
        let ran = user
            .run(
                &format!("run {name} {options} -- bin/copy {{}} {{out}}/{{name}}"),
                &[],
            )
            .await;
        assert_eq!(ran.code, 0, "{}", ran.err);
        ran.err
    };
    let list_parts = || {
        let files = list_files(
            &user
                .installation
                .s3
                .data()
                .join("tasks/marea-uploads/local/parts"),
        );
        files
            .into_iter()
            .map(|file| {
                (
                    file.metadata().and_then(|known| known.modified()).ok(),
                    file,
                )
            })
            .collect::<Vec<_>>()
    };

    assert_says(&run("first").await, "7 files of --each");
    for name in names {
        assert_eq!(
            user.read(Path::new("first").join(name)),
            [name.as_os_str().as_bytes(), b"!"].concat()
        );
    }
    assert!(user.read("first/large") == [&large[..], b"!"].concat());

    let parts = list_parts();
    assert!(parts.len() >= 3, "{parts:?}");
    run("second").await;
    assert_eq!(list_parts(), parts, "nothing is sent twice");
    user.delete("first").await;
    assert_eq!(list_parts(), parts, "another task still uses them");

    user.write("in/a b", "changed");
    assert_says(&run("second").await, "7 of 7 pieces done, 6 reused");
    assert_eq!(user.read("second/a b"), b"changed!");
    user.delete("second").await;
    assert_eq!(list_parts(), []);
}

fn list_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    let mut files: Vec<_> = entries
        .flat_map(|path| {
            if path.is_dir() {
                list_files(&path)
            } else {
                vec![path]
            }
        })
        .collect();
    files.sort();
    files
}
