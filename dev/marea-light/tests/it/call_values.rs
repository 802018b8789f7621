//! The values that a function of `--call` gets and returns.

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

fn call(source: &str, options: &str) -> String {
    let user = User::new(PROGRAM);
    user.write("f.py", source);
    user.write("gaps.jsonl", "{\"augment\": true}\n{\"width\": 2}\n");
    ok(user.run(&format!("run r --call f.py:f {options}")))
}

#[test]
fn defaults_and_annotations_behind_a_decorator_give_the_types() {
    let source = "def f(augment=False, width=1): return [augment, width * 2]";
    assert_eq!(
        call(source, "--grid augment=False --grid width=3"),
        "[false, 6]\n"
    );
    assert_eq!(call(source, "--rows gaps.jsonl"), "[true, 2]\n[false, 4]\n");
    let source = "def timed(inner):\n    return lambda *given, **named: inner(*given, **named)\n\
                  @timed\ndef f(width: int): return width * 2";
    assert_eq!(call(source, "--grid width=3"), "6\n");
}

#[test]
fn numbers_and_lists_arrive_as_people_write_them() {
    let source = "from typing import Optional\ndef f(depth: Optional[int]): return repr(depth)";
    assert_eq!(
        call(source, "--grid depth=3.0,None,null"),
        "3\nNone\nNone\n"
    );
    assert_eq!(
        call(
            "def f(layers: list): return sum(layers)",
            "--grid layers=[64,32],[128]"
        ),
        "96\n128\n"
    );
}

#[test]
fn infinities_stay_apart_from_none() {
    let output = call("def f(_): return [1e999, -1e999, None]", "--range 1..1");
    assert_eq!(output, "[\"Infinity\", \"-Infinity\", null]\n");
}

#[test]
fn each_piece_keeps_the_log_that_it_opens_in_out() {
    let user = User::new(PROGRAM);
    let source = "import logging\ndef f(seed, out):\n    logging.basicConfig(filename=out / seed, format='%(message)s')\n    \
                  logging.error(seed)";
    user.write("f.py", source);
    ok(user.run("run r --range 1..2 -j 1 --call f.py:f --save saved"));
    assert_eq!(user.read("saved/1") + &user.read("saved/2"), "1\n2\n");
}

#[test]
fn a_seed_that_all_workers_share_gets_a_warning() {
    let user = User::new(PROGRAM);
    user.write(
        "f.py",
        "import random\nrandom.seed(7)\ndef f(_): return random.random()",
    );
    assert_reports(
        &user.run("run r --range 1..4 -j 2 --call f.py:f"),
        0,
        &["seed"],
    );
}

#[test]
fn a_function_finds_its_package_and_the_classes_of_its_pickles() {
    let user = User::new(PROGRAM);
    user.write("lab/__init__.py", "");
    user.write("lab/words.py", "TEXT = 'found'");
    let source = "import pickle\nfrom .words import TEXT\nclass Model: text = TEXT\n\
                  def f(_): return pickle.loads(b'c__main__\\nModel\\n.').text";
    user.write("lab/f.py", source);
    assert_eq!(
        ok(user.run("run r --range 1..1 --call lab/f.py:f")),
        "found\n"
    );
}
