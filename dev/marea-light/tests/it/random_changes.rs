//! Changes a project at random and kills starts. The result is always current, and nothing runs without a change.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::PermissionsExt as _,
    process::Stdio,
    time::{Duration, SystemTime},
};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use testkit_base::{
    processes::has_process_in,
    require_linux,
    user::{User, assert_reports, ok, prepare_kill},
};

use crate::PROGRAM;

/// Each piece reads its file, a file named after it, a settings file, a folder and a chain of scripts. It prints, and
/// writes an output of its own, one into a shared folder, one into `{out}`, and a log.
const TEXT: &str = "sh work.sh {} extra/{name} settings model > res/{name}; cp res/{name} copies/; \
                    tee {out}/{name} < res/{name}; echo {} >> run.log";
const SCRIPT: &str = ". ./lib.sh; echo $1 >> started; echo $WORD $STAGE; cat $1 $2 $3 $4/* 2>/dev/null; sleep 0.0$PAUSE\n";
/// The same through programs that choose their own files: Python with its modules, and a static program.
const OWN_FILES_TEXT: &str = "./python -S chooser.py {name}; ./static {name} {out}";
const CHOOSER: &str = "import glob, os, sys, time
name = sys.argv[1]
print(name, file=open('started', 'a'))
paths = ['in/' + name, 'settings', 'words.sh', *sorted(glob.glob('model/*'))]
paths += ['extra/' + name] * os.path.exists('extra/' + name)
open('tmp-' + name, 'w').write(''.join(open(path).read() for path in paths) + os.environ.get('STAGE', ''))
time.sleep(float('0.0' + os.environ.get('PAUSE', '')))
os.rename('tmp-' + name, 'res/' + name)
";
const STATIC_SOURCE: &str = r#"#include <stdio.h>
static FILE *open_in(const char *folder, const char *name, const char *mode) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    return fopen(path, mode);
}
int main(int count, char **words) {
    FILE *inputs[] = {open_in("res", words[1], "r"), fopen("work.sh", "r")};
    FILE *outputs[] = {open_in("copies", words[1], "w"), open_in(words[2], words[1], "w"), stdout};
    for (int input = 0; input < 2; input++)
        for (int byte; (byte = getc(inputs[input])) != EOF;)
            for (int output = 0; output < 3; output++) putc(byte, outputs[output]);
}
"#;
/// Folders whose files are edited, added, renamed, touched and deleted.
const FOLDERS: [&str; 5] = ["in", "extra", "model", "res", "copies"];

struct Project {
    user: User,
    random: StdRng,
    /// The options of each start.
    line: &'static str,
    text: &'static str,
}

impl Project {
    fn new(seed: u64, line: &'static str, text: &'static str) -> Self {
        let user = User::new(PROGRAM);
        for path in [
            "in/a", "in/b", "in/c", "in/d", "extra/a", "model/a", "settings",
        ] {
            user.write(path, path);
        }
        user.write("work.sh", SCRIPT);
        user.write("lib.sh", ". ./words.sh\n");
        user.write("words.sh", "WORD=0\n");
        ["res", "copies"]
            .iter()
            .for_each(|folder| fs::create_dir(user.locate(folder)).expect("created"));
        if text == OWN_FILES_TEXT {
            user.write("chooser.py", CHOOSER);
            // The starter of a version manager would take longer than the piece.
            let link = "import os, sys; os.symlink(os.path.realpath(sys.executable), 'python')";
            ok(std::process::Command::new("python3")
                .args(["-c", link])
                .current_dir(user.locate("."))
                .output()
                .expect("runs")
                .into());
            crate::obstacles::compile(&user, "static", STATIC_SOURCE, "-static");
        }
        Self {
            user,
            random: StdRng::seed_from_u64(seed),
            line,
            text,
        }
    }

    fn change(&mut self) {
        let Self { user, random, .. } = self;
        let folder = *FOLDERS.choose(random).expect("some");
        let name = |random: &mut StdRng| format!("{folder}/{}", random.random_range('a'..='f'));
        let path = user.locate(name(random));
        // Few values of one length, so that edits keep the size and return to earlier contents.
        let value = random.random_range(0..3);
        let may_remove = path.exists() && user.list(folder).len() > 1;
        let action = random.random_range(0..10);
        println!("action {action} on {} with {value}", path.display());
        match action {
            0 => user.write("words.sh", format!("WORD={value}\n")),
            1 => user.write("work.sh", format!("{SCRIPT}echo {value}\n")),
            2 => user.write("settings", value.to_string()),
            9 => user.variables = vec![("STAGE", value.to_string())],
            3 if may_remove => fs::remove_file(&path).expect("removed"),
            4 if may_remove => fs::rename(&path, user.locate(name(random))).expect("renamed"),
            5 if path.exists() => {
                fs::set_permissions(&path, fs::Permissions::from_mode(0o660)).expect("changed")
            }
            6 if path.exists() => fs::File::open(&path)
                .and_then(|file| file.set_modified(SystemTime::now()))
                .expect("touched"),
            _ => {
                let modified = fs::metadata(&path).and_then(|about| about.modified());
                user.write(&path, value.to_string());
                // As `cp -p` would.
                if let (7, Ok(modified)) = (action, modified) {
                    fs::File::open(&path)
                        .and_then(|file| file.set_modified(modified))
                        .expect("restored");
                }
            }
        }
    }

    /// Starts the run with slow pieces, and ends it by a signal.
    async fn kill_start(&mut self) {
        let mut command = self
            .user
            .prepare(&format!("{} --workers 2 --shell", self.line), &[self.text]);
        let mut child = command
            .env("PAUSE", "99")
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("started");
        tokio::time::sleep(Duration::from_millis(self.random.random_range(0..500))).await;
        let signal = *["-KILL", "-INT"].choose(&mut self.random).expect("some");
        println!("start with {signal}");
        prepare_kill()
            .args([signal, &child.id().to_string()])
            .status()
            .expect("sent");
        child.wait().expect("ended");
        // The pieces outlive `kill -9`. Their working folder shows them.
        let folder = self.user.locate(".");
        let has_ended = || {
            std::future::ready(if has_process_in(&folder) {
                Err("a piece runs")
            } else {
                Ok(())
            })
        };
        testkit_base::until(
            "the pieces have ended",
            testkit_base::user::TIMEOUT,
            has_ended,
        )
        .await
        .expect("in time");
    }

    /// Completes a start. Returns its output, and the files that its pieces have written.
    fn complete(&self, user: &User, options: &str) -> (String, BTreeMap<String, String>) {
        pieces::remove_folder(&user.locate("saved"));
        let ran = user.run_shell(
            &format!("{} --workers 2 --save saved {options}", self.line),
            self.text,
        );
        print!("{}", ran.err);
        let output = ok(ran);
        let paths = user
            .list("in")
            .into_iter()
            .flat_map(|name| ["res", "copies", "saved"].map(|folder| format!("{folder}/{name}")));
        (
            output,
            paths.map(|path| (path.clone(), user.read(path))).collect(),
        )
    }

    /// Returns the result of `--again` in a copy of the project, so that the run keeps its own history.
    fn compute_again(&self) -> (String, BTreeMap<String, String>) {
        let mut copy = User::new(PROGRAM);
        copy.variables.clone_from(&self.user.variables);
        let copied = std::process::Command::new("cp")
            .arg("-R")
            .arg(self.user.locate("."))
            .arg(copy.locate(""))
            .status();
        assert!(copied.expect("cp runs").success());
        self.complete(&copy, "--again")
    }
}

#[tokio::test]
async fn after_any_changes_and_kills_the_result_is_that_of_again_and_the_next_start_runs_nothing() {
    change_at_random("run r --each in --ignore PAUSE --ignore started", TEXT).await;
}

#[tokio::test]
async fn the_same_holds_for_programs_that_choose_their_own_files() {
    change_at_random(
        "run r --each in --ignore PAUSE --ignore started",
        OWN_FILES_TEXT,
    )
    .await;
}

#[tokio::test]
async fn the_same_holds_for_named_files_without_observing() {
    change_at_random(
        "run r --each in --ignore PAUSE --ignore started --no-observe",
        TEXT,
    )
    .await;
}

async fn change_at_random(line: &'static str, text: &'static str) {
    require_linux!("finding the pieces of a killed run");
    let chosen = std::env::var("TESTKIT_SEED")
        .ok()
        .map(|seed| seed.parse().expect("a number"));
    for seed in chosen.map_or(0..=1, |seed| seed..=seed) {
        println!("again with TESTKIT_SEED={seed}");
        let mut project = Project::new(seed, line, text);
        for _ in 0..15 {
            for _ in 0..project.random.random_range(1..4) {
                project.change();
                if project.random.random_bool(0.15) {
                    project.kill_start().await;
                }
            }
            let result = project.complete(&project.user, "");
            assert_eq!(result, project.compute_again());
            project.user.write("started", "");
            let ran = project.user.run_shell(line, text);
            assert_reports(&ran, 0, &[]);
            assert_eq!(project.user.read("started"), "", "{}", ran.err);
            assert_eq!(ran.out, result.0);
        }
    }
}
