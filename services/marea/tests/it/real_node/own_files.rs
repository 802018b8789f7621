//! A command gives on a cluster what it gives on this computer, or Marea says what is missing.

use testkit::BUSYBOX_IMAGE;

use super::{User, assert_says};
use crate::program::ok;

pub async fn files_outside_out_and_files_that_were_not_sent_are_named(user: &User<'_>) {
    user.write("job.sh", "mkdir -p results; cat config.yaml > results/$1.csv 2>/dev/null || echo 4 > results/$1.csv\n");
    user.write("config.yaml", "40\n");
    user.write("unrelated.txt", "");
    let run = async |options: &str| {
        user.run(
            &format!(
                "run own --image {BUSYBOX_IMAGE} --range 1..3 --workers 1 {options} -- sh job.sh"
            ),
            &[],
        )
        .await
    };
    let first = run("--retries 0").await;
    for text in [
        "not part of the result: results/1.csv; add --collect results",
        "add --input config.yaml",
    ] {
        assert_says(&first.err, text);
    }
    assert!(!first.err.contains("unrelated"), "{}", first.err);
    let status = ok(user.run("status own", &[]).await);
    [
        "started   marea run own --image",
        "computed  20",
        "--collect results",
    ]
    .iter()
    .for_each(|text| assert_says(&status, text));

    let second = run("--input config.yaml --collect results --save kept").await;
    assert!(
        second.code == 0 && !second.err.contains("warning"),
        "{}",
        second.err
    );
    assert_eq!(
        ["1", "2", "3"].map(|name| user.read(format!("kept/results/{name}.csv"))),
        [b"40\n"; 3]
    );

    let line = format!("run own --image {BUSYBOX_IMAGE} --range 1..1 --workers 1 --shell");
    assert_says(
        &user
            .run(&line, &["sh -c 'kill -9 $$' | wc -l; : {}"])
            .await
            .err,
        "within a pipe was killed",
    );
    user.delete("own").await;
}

pub async fn files_that_pieces_name_travel_with_them_and_repeat_only_them(user: &User<'_>) {
    for path in [
        "reads/a.txt",
        "reads/b.txt",
        "notes/a_1.md",
        "index/x.table",
        ".env",
        "../outside",
    ] {
        user.write(path, format!("{path}\n"));
    }
    std::os::unix::fs::symlink("../outside", user.path("link")).expect("linked");
    user.write(
        "jobs.csv",
        "id,path\na,reads/a.txt\nb,reads/b.txt\nc,.env\nd,link\n",
    );
    let line = format!(
        "run named --image {BUSYBOX_IMAGE} --rows jobs.csv --grid genome=x --workers 1 --shell"
    );
    let run = async || {
        user.run(
            &line,
            &["cat {path} notes/{id}_*.md index/{genome}.table 2>/dev/null; true"],
        )
        .await
    };
    let first = run().await;
    let texts = [
        "4 files that pieces name (index/x.table, notes/a_1.md, reads/a.txt, reads/b.txt;",
        "such as .env",
        "such as link",
    ];
    texts.iter().for_each(|text| assert_says(&first.err, text));
    assert_eq!(
        ok(first).replace("index/x.table\n", "x\n"),
        "reads/a.txt\nnotes/a_1.md\nx\nreads/b.txt\nx\nx\nx\n"
    );
    user.write("reads/b.txt", "new\n");
    let second = run().await;
    [
        "1 piece runs again, because reads/b.txt has changed",
        "3 reused",
    ]
    .iter()
    .for_each(|text| assert_says(&second.err, text));
    assert!(second.out.contains("new\n"), "{}", second.out);

    // The result of an earlier run on this computer is sent, because the command names it.
    let edited = user
        .run(&line, &["echo {genome} > reads/{id}.txt; : {path}"])
        .await;
    // A worker names only the files of its first such piece, and either may run first.
    let is_named = |file| {
        edited
            .err
            .contains(&format!("not part of the result: reads/{file}.txt"))
    };
    assert!(is_named("a") || is_named("b"), "{}", edited.err);
    user.delete("named").await;
}
