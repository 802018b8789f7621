//! A notebook, calls in batches and at once, and a pipeline with groups, in real containers.

use std::process::Command;

use serde_json::json;
use testkit::{PYTHON_IMAGE, cache_folder};

use super::{User, assert_says};
use crate::program::{Ran, ok};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const FUNCTIONS: &str = r#"
import asyncio, os, threading, time

def double(numbers: list[int], out):
    if 7 in numbers:
        raise ValueError("not seven")
    return [2 * number for number in numbers]

running = most = 0
async def wait(number: int):
    global running, most
    running += 1
    most = max(most, running)
    await asyncio.sleep(600 if number == 77 else 0.2)
    running -= 1
    return most

def crash(number, out):
    time.sleep(0.05)
    (out / number).write_text(number)
    return os._exit(9) if number == "3" else number
"#;

/// Runs a shell script that finds `marea`, and a Python with the package and with Jupyter.
async fn run_script(user: &User<'_>, text: &str) -> Ran {
    let programs = std::path::Path::new(env!("CARGO_BIN_EXE_marea"))
        .parent()
        .expect("in a folder");
    let mut shell: Command = testkit_base::user::prepare_program("sh", &user.installation.url);
    shell
        .args(["-ec", text])
        .env("PYTHONPATH", format!("{ROOT}/python:{ROOT}/python/tests"));
    shell.env(
        "PATH",
        format!(
            "{}:{}/notebook/bin:/usr/bin:/bin",
            programs.display(),
            cache_folder().display()
        ),
    );
    shell.env("PYTHONDONTWRITEBYTECODE", "1");
    user.spawn(shell).finish().await
}

pub async fn a_notebook_gives_the_results_of_a_loop(user: &mut User<'_>) {
    // These are the versions of the kernel.
    let pinned = std::fs::read_to_string(format!("{ROOT}/python/tests/pool/requirements.txt"))
        .expect("read");
    let needed = pinned
        .lines()
        .filter(|line| line.starts_with("numpy") || line.starts_with("pandas"));
    user.write("requirements.txt", needed.collect::<Vec<_>>().join("\n"));
    let options = json!({"image": PYTHON_IMAGE, "requirements": user.path("requirements.txt")});
    user.variables.push(("POOL_OPTIONS", options.to_string()));
    // Each test starts several runs on the cluster. Together, they would exceed the time that one command may take.
    let tests = std::fs::read_to_string(format!("{ROOT}/python/tests/pool/test_notebook.py"))
        .expect("read");
    let names: Vec<_> = tests
        .split("def test_")
        .skip(1)
        .filter_map(|rest| rest.split('(').next())
        .collect();
    assert!(!names.is_empty());

    for name in names {
        let command = format!(
            "python -m unittest discover -s {ROOT}/python/tests/pool -k NotebookTest.test_{name}"
        );
        let ran = run_script(user, &command).await;
        assert_says(&ran.err, "Ran 1 test");
        ok(ran);
    }
}

pub async fn the_first_example_of_the_guide_runs_with_an_image(user: &User<'_>) {
    let guide =
        std::fs::read_to_string(format!("{ROOT}/docs/computations/python.md")).expect("read");
    let mut blocks = guide
        .split("```")
        .filter_map(|block| block.strip_prefix("python\n"));
    let example = blocks
        .find(|block| block.contains("marea.map(count_words"))
        .expect("an example");
    let example = example.replace("workers=4", &format!("workers=2, image='{PYTHON_IMAGE}'"));
    user.write("count.py", format!("{example}    print(counts)\n"));
    user.write("texts/a", "one two");
    user.write("texts/b", "three");
    assert_eq!(ok(run_script(user, "python count.py").await), "[2, 1]\n");
    user.write("texts/b", "three four five");
    let ran = run_script(user, "python count.py").await;
    assert_says(&ran.err, "1 reused");
    assert_eq!(ok(ran), "[2, 3]\n");
    let script =
        "import marea\nK = 1\ndef scale(n): return n * K\nif __name__ == '__main__':\n    K = 10\n";
    user.write(
        "scale.py",
        format!("{script}    print(marea.map(scale, [1, 2], image='{PYTHON_IMAGE}'))"),
    );
    assert_eq!(ok(run_script(user, "python scale.py").await), "[10, 20]\n");
}

pub async fn calls_in_batches_and_at_once_fail_and_are_reused_per_piece(user: &User<'_>) {
    user.write("work.py", FUNCTIONS);
    let run = async |words: &str| {
        user.run(
            &format!("run {words} --image {PYTHON_IMAGE} --workers 1"),
            &[],
        )
        .await
    };
    let ran = run("batches --range 1..9 --call work.py:double --batch 4").await;
    assert_says(&ran.err, "failed: 7: ValueError: not seven");
    assert_eq!(
        user.run("result batches", &[]).await.out,
        "2\n4\n6\n8\n10\n12\n16\n18\n"
    );
    let ran = run("batches --range 0..2 --call work.py:double --batch 4").await;
    assert_says(&ran.err, "2 reused");
    assert_eq!(ok(ran), "0\n2\n4\n");

    let ran =
        run("waits --range 1..300 --call work.py:wait --concurrency 50 --piece-time-limit 3s")
            .await;
    assert_says(&ran.err, "299 of 300 pieces done");
    assert_says(&ran.err, "failed: 77: ");
    let most = user
        .run("result waits", &[])
        .await
        .out
        .lines()
        .filter_map(|line| line.parse::<u32>().ok())
        .max();
    assert_eq!(most, Some(50));

    let ran = run("crashes --range 1..6 --call work.py:crash --concurrency 6 --save saved").await;
    assert_says(&ran.err, "failed: 3: exit code 9");
    assert_eq!(user.run("result crashes", &[]).await.out, "1\n2\n4\n5\n6\n");
    assert_eq!(user.read("saved/5"), b"5");
}

pub async fn only_the_sample_of_a_changed_or_dropped_lane_is_merged_again(user: &User<'_>) {
    user.installation.node.load_system_programs(
        "bio:1",
        &["/usr/bin/bwa".into(), "/usr/bin/samtools".into()],
    );
    let count =
        "for bam in bams/*.bam; do echo $(basename $bam .bam) $(samtools view -c -F 4 $bam); done";
    let pipeline = format!("{ROOT}/docs/samples/align/pipeline.sh --image bio:1 --workers 2");
    let run =
        async |before: &str| run_script(user, &format!("{before}\n{pipeline}\n{count}")).await;
    assert_eq!(
        ok(run(&format!("python {ROOT}/docs/samples/align/simulate.py")).await),
        "ash 200\noak 200\n"
    );
    let changed = run("sed -i 1,4d reads/oak_L1_R?.fastq").await;
    assert_says(&changed.err, "4 pieces done, 3 reused");
    assert_says(&changed.err, "2 pieces done, 1 reused");
    assert_eq!(ok(changed), "ash 200\noak 198\n");
    let dropped = run("sed -i /ash/d lanes.csv; sed -i /L2/d lanes.csv").await;
    assert_eq!(
        dropped.err.matches("1 of 1 piece done, 1 reused").count(),
        2,
        "{}",
        dropped.err
    );
    assert_eq!(ok(dropped), "oak 98\n");
}
