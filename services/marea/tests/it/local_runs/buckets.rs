//! `--each s3://…` and `--save s3://…`, with a real server.

use std::{fs, thread, time::Duration};

use testkit::{Folder, S3, until};
use testkit_base::user::{User, assert_reports};
use tokio::{runtime::Handle, task::block_in_place};

use super::PROGRAM;

/// Creates the bucket `lab`, and a user with its key.
pub(super) fn create_user_with_bucket(s3: &S3) -> User {
    s3.create_bucket("lab");
    let mut user = User::new(PROGRAM);
    user.variables = vec![
        ("AWS_ACCESS_KEY_ID", s3.key().to_owned()),
        ("AWS_SECRET_ACCESS_KEY", s3.secret().to_owned()),
        ("AWS_ENDPOINT_URL", s3.url().to_owned()),
    ];
    user
}

#[tokio::test]
#[ignore = "servers"]
async fn objects_are_pieces_by_their_version_and_only_own_objects_are_replaced() {
    let Some(s3) = S3::start().await else { return };
    let mut user = create_user_with_bucket(&s3);
    let read = |key: &str| fs::read_to_string(s3.data().join("lab").join(key)).expect("saved");
    let fill = |options: &str| {
        user.run_shell(
            &format!("run fill --each here --save s3://lab/in {options}"),
            "cp {} {out}/{name}",
        )
    };
    user.write("here/a b.txt", "alpha\n");
    user.write("here/ü#.txt", "beta\n");
    assert_reports(&fill(""), 0, &["saved 2 files in s3://lab/in"]);

    let upper = |name: &str, options: &str| {
        user.run_shell(
            &format!("run {name} --each s3://lab/in --save s3://lab/out {options}"),
            "tr a-z A-Z < {} | tee {out}/{name}",
        )
    };
    assert_eq!(upper("upper", "").out, "ALPHA\nBETA\n");
    user.write("here/a b.txt", "gamma\n");
    assert_reports(&fill(""), 0, &["1 reused"]);
    let ran = upper("upper", "");
    assert_reports(&ran, 0, &["1 reused"]);
    assert_eq!([ran.out, read("out/a b.txt")], ["GAMMA\nBETA\n", "GAMMA\n"]);

    let other = |options: &str| {
        user.run_shell(
            &format!("run other --each s3://lab/in/a* --save s3://lab/out {options}"),
            "cp {} {out}/{name}",
        )
    };
    assert_reports(
        &other(""),
        1,
        &["s3://lab/out/a b.txt exists with other content, which this run did not write"],
    );
    assert_eq!(read("out/a b.txt"), "GAMMA\n");
    assert_reports(&other("--overwrite"), 0, &["saved 1 file"]);
    assert_eq!(read("out/a b.txt"), "gamma\n");

    assert_reports(
        &user.run("run gone --each s3://absent/in -- cat"),
        2,
        &["has no such bucket"],
    );
    let lost = user.run_shell(
        "run lost --range 1..1 --save s3://absent/out",
        "touch began{}",
    );
    assert_reports(
        &lost,
        2,
        &["cannot save in s3://absent/out", "has no such bucket"],
    );
    assert_reports(
        &user.run("run loop --each s3://lab/in --save s3://lab/in -- cat"),
        2,
        &["would become inputs"],
    );
    assert_reports(
        &user.run("run loop --each s3://lab/in/**/*.txt --save s3://lab/in -- cat"),
        2,
        &["would become inputs"],
    );
    assert_reports(
        &user.run("run typo --each s3://lab/i -- cat"),
        2,
        &["has no objects"],
    );
    assert_reports(
        &user.run("run typo --each here --save gs://lab/out -- cat"),
        2,
        &[
            "Write s3://lab/out",
            "gcloud storage hmac create",
            "AWS_ENDPOINT_URL=https://storage.googleapis.com",
        ],
    );
    let ran = user.run_shell(
        "run loud --each s3://lab/in/ü#.txt",
        "echo $AWS_SECRET_ACCESS_KEY >&2; cat {}",
    );
    assert!(
        ran.out == "beta\n" && ran.err.contains("****") && !ran.err.contains(s3.secret()),
        "{}",
        ran.err
    );
    assert_eq!(
        user.list("."),
        ["here"],
        "copies of objects stay in the working folder"
    );
    user.variables[1].1 = "wrong".to_owned();
    assert_reports(
        &user.run("run gone --each s3://lab/in -- cat"),
        2,
        &["refuses this key"],
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_run_ends_when_its_bucket_stays_out_of_reach_and_continues_later() {
    let Some(s3) = S3::start().await else { return };
    let mut user = create_user_with_bucket(&s3);
    let marks = Folder::new("marks");
    user.variables
        .push(("MARKS", marks.path().display().to_string()));
    let lines: Vec<String> = (10..30).map(|number| format!("{number}\n")).collect();
    for line in &lines {
        user.write(format!("here/{}.txt", line.trim()), line);
    }
    assert_reports(
        &user.run_shell(
            "run fill --each here --save s3://lab/in",
            "cp {} {out}/{name}",
        ),
        0,
        &[],
    );

    let copy = || {
        user.run_shell(
            "run copy --each s3://lab/in --workers 1 --rate 2/s",
            "touch $MARKS/ran; cat {}",
        )
    };
    let has_begun = async || marks.path().join("ran").metadata();
    let ran = thread::scope(|scope| {
        let run = scope.spawn(copy);
        let begun = until("a piece runs", Duration::from_secs(60), has_begun);
        block_in_place(|| Handle::current().block_on(begun)).expect("in time");
        s3.kill();
        run.join().expect("the run ends")
    });
    assert_reports(
        &ran,
        2,
        &[
            "error: cannot fetch the objects of --each: ",
            "cannot be reached",
            "only what is missing",
        ],
    );

    s3.restart().await;
    let ran = copy();
    assert_reports(&ran, 0, &["20 of 20 pieces done"]);
    assert!(!ran.err.contains(" 0 reused"), "{}", ran.err);
    assert_eq!(ran.out, lines.concat());
}
