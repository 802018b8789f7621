//! Changes a pipeline of several runs at random: its sources, caches, links and results, with failed attempts in between.
//! The result is that of a fresh folder, or a step fails, and its remedy leads there.

use std::{fs, os::unix::fs::symlink, process::Command};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports},
};

use crate::PROGRAM;

/// Uses a cache, an index that the first piece builds, a checkpoint, and a program behind a link.
const PREPARE: &str = r#"[ -e .cache/table ] || { mkdir -p .cache; cp raw .cache/table; }
[ $1 != a ] || cp base index
[ -e state.$1 ] || { cp start state.$1; [ "$CRASH" != $1 ] || exit 1; }
{ cat in/$1 .cache/table index state.$1; current/bin/tool; } > mid/$1
rm state.$1
"#;
const TOOL: &str = "#!/bin/sh\ncat \"$(dirname \"$0\")/../model\"\n";
/// The steps after the first, of which each project has some: one reads the files, one edits them, one packs them.
const LATER_STEPS: [(&str, &str); 4] = [
    ("early --once", "cat weights mid/* > first"),
    ("mark --each in", "sed -i \"s/^/$(cat mark)/\" mid/{name}"),
    ("late --once", "cat weights mid/* > total"),
    (
        "pack --each in",
        "cat label mid/{name} > packed/{name} && rm mid/{name}",
    ),
];
const SOURCES: [&str; 12] = [
    "in/a", "in/b", "in/c", "in/d", "raw", "base", "start", "weights", "mark", "label", "r1/model",
    "r2/model",
];
const MADE: [&str; 9] = [
    ".cache", "index", "mid/a", "mid/b", "packed/a", "packed/c", "first", "total", "state.b",
];
/// Number of times that the steps are started until they must have the right result.
const MAX_PASSES: usize = 6;

struct Pipeline {
    user: User,
    steps: Vec<(&'static str, &'static str)>,
}

impl Pipeline {
    fn new(steps: Vec<(&'static str, &'static str)>) -> Self {
        let user = User::new(PROGRAM);
        ["mid", "packed"]
            .iter()
            .for_each(|folder| fs::create_dir(user.locate(folder)).expect("created"));
        ["r1", "r2"]
            .iter()
            .for_each(|release| user.write_program(&format!("{release}/bin/tool"), TOOL));
        user.write("prepare.sh", PREPARE);
        Self { user, steps }
    }

    fn link(&self, release: &str) {
        let _ = fs::remove_file(self.user.locate("current"));
        symlink(release, self.user.locate("current")).expect("linked");
    }

    fn prepare_step(&self, (line, text): (&str, &str)) -> Command {
        self.user
            .prepare(&format!("run {line} --workers 1 --shell"), &[text])
    }

    /// Starts the steps until one fails. Returns their messages, and true if all have succeeded.
    fn start(&self) -> (String, bool) {
        let mut messages = String::new();
        let has_succeeded = self.steps.iter().all(|step| {
            let ran = Ran::from(self.prepare_step(*step).output().expect("started"));
            messages += &format!("{}:\n{}", step.0, ran.err);
            ran.code == 0
        });
        print!("{messages}");
        (messages, has_succeeded)
    }

    fn read_result(&self) -> Vec<(String, Option<String>)> {
        let names = self.user.list("in");
        let files = names
            .iter()
            .flat_map(|name| [format!("mid/{name}"), format!("packed/{name}")]);
        let paths = files.chain(["first", "total"].map(String::from));
        paths
            .map(|path| {
                (
                    path.clone(),
                    fs::read_to_string(self.user.locate(path)).ok(),
                )
            })
            .collect()
    }

    /// Returns the result of a folder that has only the sources.
    fn compute_fresh(&self) -> Vec<(String, Option<String>)> {
        let fresh = Self::new(self.steps.clone());
        for path in SOURCES
            .into_iter()
            .filter(|path| self.user.locate(path).exists())
        {
            fresh.user.write(path, self.user.read(path));
        }
        fresh.link(
            fs::read_link(self.user.locate("current"))
                .expect("a link")
                .to_str()
                .expect("UTF-8"),
        );
        for (line, text) in &self.steps {
            let names = if line.ends_with("--once") {
                vec![String::new()]
            } else {
                fresh.user.list("in")
            };
            for name in names {
                let mut command = Command::new("sh");
                command
                    .args(["-c", &text.replace("{name}", &name)])
                    .current_dir(fresh.user.locate("."));
                assert!(command.status().expect("started").success());
            }
        }
        fresh.read_result()
    }

    fn change(&self, random: &mut StdRng) {
        let source = SOURCES.choose(random).expect("some");
        let made = MADE.choose(random).expect("some");
        let action = random.random_range(0..10);
        println!("action {action} with {source} and {made}");
        match action {
            0 => self.link(["r1", "r2"].choose(random).expect("some")),
            1 | 2 => pieces::remove_folder(&self.user.locate(made)),
            3 => {
                let name = ["b", "c"].choose(random).expect("some");
                self.user.write(
                    format!("in/{name}"),
                    format!("{}\n", random.random_range(3..1_000)),
                );
                let ran = self
                    .prepare_step(self.steps[0])
                    .env("CRASH", name)
                    .output()
                    .expect("started");
                print!("{}", Ran::from(ran).err);
            }
            4 => ["in/d", "mid/d", "packed/d"]
                .iter()
                .for_each(|path| pieces::remove_folder(&self.user.locate(path))),
            _ => self
                .user
                .write(source, format!("{}\n", random.random_range(0..3))),
        }
    }

    /// Starts the steps, and follows the remedies until the result is right.
    fn complete(&self) {
        let expected = self.compute_fresh();
        for _ in 0..MAX_PASSES {
            let (messages, has_succeeded) = self.start();
            if has_succeeded {
                return assert_eq!(self.read_result(), expected);
            }

            assert!(messages.contains("the result is stale"), "{messages}");
            if messages.contains(".cache/table") && messages.contains("delete") {
                pieces::remove_folder(&self.user.locate(".cache"));
            }
        }
        panic!("the failures do not end");
    }
}

#[test]
fn after_any_changes_a_pipeline_has_the_result_of_a_fresh_folder_or_a_failure_leads_there() {
    require_linux!("observing");
    let chosen = std::env::var("TESTKIT_SEED")
        .ok()
        .map(|seed| seed.parse().expect("a number"));
    // The bits of a seed choose the later steps.
    for seed in chosen.map_or(vec![4, 7, 9, 15], |seed: u64| vec![seed]) {
        println!("again with TESTKIT_SEED={seed}");
        let mut random = StdRng::seed_from_u64(seed);
        let later = (0..)
            .zip(LATER_STEPS)
            .filter(|(bit, _)| seed >> bit & 1 == 1)
            .map(|(_, step)| step);
        let pipeline = Pipeline::new(
            [("prepare --each in", "sh prepare.sh {name}")]
                .into_iter()
                .chain(later)
                .collect(),
        );
        SOURCES
            .iter()
            .filter(|path| **path != "in/d")
            .for_each(|path| pipeline.user.write(path, format!("{}\n", path.len())));
        pipeline.user.write("r2/model", "other\n");
        pipeline.link("r1");
        for _ in 0..12 {
            pipeline.complete();
            for step in &pipeline.steps {
                let ran = Ran::from(pipeline.prepare_step(*step).output().expect("started"));
                assert_reports(&ran, 0, &[]);
                assert_eq!(crate::count_remarks(&ran), 1, "{}: {}", step.0, ran.err);
            }
            (0..random.random_range(1..4)).for_each(|_| pipeline.change(&mut random));
        }
    }
}
